# shellcheck shell=bash
# guide.sh BLOCKS SERVICES BUILD - runs each long-running command of the guide under the guide's unit and a real systemd, and checks what
# it produces. BLOCKS has the blocks of the manual, and the file SERVICES names those that need a check here. service.sh runs this as the
# first process of a machine, and ends a wait that is too long. Exit status 77: systemd cannot run there.
# shellcheck disable=SC2016 # the stand-ins expand their arguments

blocks=$1
ip link set lo up
mount -t tmpfs none /run
mount -t tmpfs none /dev/shm
mount -t tmpfs none /usr/local/bin
mount -t cgroup2 none /sys/fs/cgroup || exit 77
export HOME=/run/home XDG_RUNTIME_DIR=/run/user/0 SYSTEMD_UNIT_PATH=/run/units COORDFS_SOCKET=/run/node/http.sock
export PATH=/usr/local/bin:/usr/bin:/bin
mkdir -p /run/{systemd/system,user/0,units,home,app,videos}
cd "$HOME" || exit
ln -s "$3/coordctl" /usr/local/bin/
trap 'tail -n 30 /run/*.log' EXIT

stand_in() { printf '#!/bin/sh\n%s\n' "$2" | install /dev/stdin "/usr/local/bin/$1"; } # PROGRAM CODE

await() { until "$@"; do sleep 0.05; done; } # COMMAND...

prints() { [ "$("${@:2}")" = "$1" ]; } # TEXT COMMAND...

# start NAME [LINES]: starts the guide's unit, with these lines in the place of its ExecStart. Units here need no other part of a system.
start() {
	{
		LINES_THERE=${2:-} awk '/^ExecStart=/ && ENVIRON["LINES_THERE"] { $0 = ENVIRON["LINES_THERE"] } 1' "$blocks/images.service"
		printf '%s\n' '[Unit]' DefaultDependencies=no '[Service]' "StandardOutput=append:/run/$1.log"
	} | sed 's,/etc/app,/run/app,' >"/run/units/${1%.service}.service"
	systemctl start "$1"
	echo "$1" >>started
}

start_command() { start "$1" "ExecStart=$(<"$blocks/$1")"; } # BLOCK

start_script() { # BLOCK [LINE]
	cp "$blocks/$1" /usr/local/bin/
	start "$1" "$(<"$blocks/script-lines")"$'\n'"${2:-}"
}

# --- the checks ---------------------------------------------------------------------------------

the_worker_resizes_images() {
	stand_in resize 'printf "%s\n" "$1" >>resized'
	bash -e "$blocks/images-queue"
	start images.service
	coordctl queue push --wait images 'a $b 100%.jpg'
	prints 'a $b 100%.jpg' cat resized
}

the_worker_transcodes_videos() {
	local name
	stand_in ffmpeg 'cp -- "$5" "$6"'
	for name in a 'b $c'; do
		echo "$name" >"/run/videos/$name.mov"
	done
	start_command transcode-worker
	videos=/run/videos bash -e "$blocks/transcode"
	prints $'a\nb $c' cat /run/videos/*.webm
	prints "$(du -h /run/videos/*.webm)" cat sizes.txt
}

the_leader_publishes_its_address() {
	stand_in my-scheduler 'coordctl lock write host-a:80 && exec sleep infinity'
	start_command leader
	await prints host-a:80 coordctl lock read leader
}

# The unit `app` notes what it would load.
the_watchers_reload_the_app() {
	stand_in app 'grep -qx "[0-9]*" "$2"'
	stand_in app-reload 'echo $(coordctl get app/conf) $(cat /run/app/limit) >loaded'
	printf '%s\n' '[Unit]' DefaultDependencies=no '[Service]' 'ExecStart=sleep infinity' ExecReload=app-reload >/run/units/app.service
	systemctl start app
	coordctl put app/conf first
	start_command reload
	await prints first cat loaded
	coordctl put app/conf second
	await prints second cat loaded
	systemctl stop reload
	start_command setting
	coordctl put app/limit 200
	await prints 'second 200' cat loaded
}

the_balancer_finds_the_server() {
	stand_in my-server 'exec sleep infinity'
	stand_in update-balancer 'echo "[$*]" >balanced'
	start_script register Environment=address=n1:80
	start_script discover
	await prints '[n1:80.json]' cat balanced
	prints '[{"targets": ["n1:80"]}]' coordctl get web/n1:80.json
	systemctl stop register
	await prints '[]' cat balanced
}

# --- the machine --------------------------------------------------------------------------------

(umask 077 && head -c 32 /dev/urandom | base64 >/run/secret)
"$3/coordd" --dir /run/node --secret-file /run/secret --id 1 --peers 1=127.0.0.1:7101 --ttl 60s --http off 2>/run/coordd.log &
stand_in systemctl 'exec /bin/systemctl --user "$@"'
printf '%s\n' '[Unit]' DefaultDependencies=no >/run/units/default.target
/lib/systemd/systemd --user --log-target=console &
until systemctl show-environment >/dev/null 2>&1; do
	kill -0 $! || exit 77
	sleep 0.05
done
await coordctl status

the_worker_resizes_images
the_worker_transcodes_videos
the_leader_publishes_its_address
the_watchers_reload_the_app
the_balancer_finds_the_server
LC_ALL=C sort started | diff "$2" -
