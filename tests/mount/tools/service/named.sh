# shellcheck shell=bash
# named.sh INSTALLED WORK - a node joins a second cluster as a client: first without systemd, then under a real one.
# service.sh runs this as the first process of a machine: namespaces of its own. Exit status 77: that cannot be done here.

ip link set lo up
mount -t tmpfs none "$2"
mkdir "$2"/{upper,work,bin}
mount -t overlay none -o "lowerdir=/etc,upperdir=$2/upper,workdir=$2/work" /etc || exit 77
mkdir -p /etc/coordfs
for dir in /var/lib /mnt /run /dev/shm /etc/coordfs; do mount -t tmpfs none $dir; done
mount -t cgroup2 none /sys/fs/cgroup || exit 77
export PATH=$2/bin:$1/bin:$PATH
unset COORDFS_SOCKET COORDFS_URL COORDFS_CLUSTER
trap 'tail -n 20 /run/*.log' EXIT

# refused STATUS TEXT COMMAND...
refused() {
	local status=0

	"${@:3}" 2>/run/said.log || status=$?
	[ $status = "$1" ]
	grep -e "$2" /run/said.log
}

# The server of the other cluster stands for another machine, so coordctl must not find it by itself.
(umask 077 && head -c 32 /dev/urandom | base64 >/run/secret)
mkdir /run/far
unshare -m sh -c 'mount -t tmpfs none /run/far &&
	exec coordd --dir /run/far --secret-file /run/secret --id 1 --peers 1=127.0.0.1:7201 --listen 0.0.0.0:7201 --http off' 2>/run/far.log &
far=(nsenter -m -t $! coordctl --socket /run/far/http.sock)
until "${far[@]}" queue push where far; do kill -0 $! && sleep 0.05; done
read -r _ _ _ server token < <("${far[@]}" token --client)

coordctl init --address 127.0.0.1 2>/run/said.log
if grep "cannot reach" /run/said.log; then exit 1; fi
coordctl queue push where near
refused 125 "use --name" coordctl join --client "$server" "$token"
refused 2 "--name needs --client" coordctl join --name b "$server" "$token"
refused 2 "letters, digits" coordctl join --client --name ../b "$server" "$token"
refused 125 "no cluster of the name b" coordctl --cluster b status
coordctl join --client --name b "$server" "$token" | grep /mnt/coord-b
coordctl join --client --name b "$server" "$token" 2>/run/said.log # can be repeated
[ ! -s /run/said.log ]

# change_token TOKEN: the command that `join` advises makes the running client use it.
change_token() {
	coordctl join --client --name b "$server" "$1" 2>/run/said.log
	sh -ec "$(grep -o 'coordctl --cluster .* restart$' /run/said.log)"
}

change_token "$("${far[@]}" --json token --client --name narrow --allow read:cache/ | jq -r .token)"
refused 125 "no rule" coordctl --cluster b queue push other job
change_token "$token"

# correct_address NAME: the client runs with an address at which no server listens.
correct_address() {
	coordctl join --client --name "$1" 127.0.0.1:7209 "$token" &
	until [ -e "/mnt/coord-$1/status/raft" ]; do kill -0 $! && sleep 0.05; done
	kill $!
	coordctl join --client --name "$1" "$server" "$token"
}

correct_address mistyped
umount /mnt/coord-mistyped

# A client with a session keeps running, although the addresses in its file lead nowhere.
pid=$(cat /var/lib/coordfs-clusters/b/coordd.pid)
sed -i s/:7201/:7209/ /etc/coordfs/b.client
coordctl join --client --name b "$server" "$token"
[ "$(cat /var/lib/coordfs-clusters/b/coordd.pid)" = "$pid" ]

# The server's address goes out of reach, and the client is told another one while it still has a lease.
ip route add unreachable 127.0.0.1 table 7
ip rule add pref 2 lookup local
ip rule add pref 1 to 127.0.0.1 ipproto tcp dport 7201 lookup 7
ip rule del pref 0
coordctl join --client --name b 127.0.0.2:7201 "$token"
flock -w 20 /mnt/coord-b/locks/x true
ip rule del pref 1

# where OPTION...: prints which cluster coordctl asks.
where() { coordctl "$@" --json queue peek where | grep -o -e near -e far -e demo; }

# A demo runs beside the machine's node.
coordd --dir /run/demo --secret-file /run/secret --id 1 --peers 1=127.0.0.1:7202 --http off 2>/run/demo.log &
demo=$!
until coordctl --socket /run/demo/http.sock queue push where demo; do kill -0 $demo && sleep 0.05; done

[ "$(where)" = near ]
[ "$(COORDFS_SOCKET=/run/demo/http.sock where)" = demo ]
[ "$(where --cluster /mnt/coord/)" = near ]
[ "$(where --cluster b)" = far ]
[ "$(cd /mnt && where --cluster ./coord-b)" = far ]
[ "$(COORDFS_CLUSTER=b where)" = far ]
[ "$(COORDFS_SOCKET=/var/lib/coordfs/http.sock where --cluster b)" = far ]
refused 125 "no tree is mounted at /mnt" coordctl --cluster /mnt status
flock /mnt/coord/locks/x flock -w 20 /mnt/coord-b/locks/x true
refused 1 "" flock /mnt/coord-b/locks/x coordctl --cluster b lock run -n x -- true
setpriv --reuid 65534 test -w /var/lib/coordfs-clusters/b/http.sock

# A command for the usual cluster never goes to the other one.
umount /mnt/coord
while [ -e /var/lib/coordfs/coordd.pid ]; do sleep 0.05; done
refused 125 "no node at /var/lib/coordfs/http.sock" coordctl lock run x -- true
mount -t tmpfs none /var/lib/coordfs # on a machine without a set-up, coordctl searches
[ "$(where)" = demo ]
kill $demo
wait $demo
refused 125 "choose one with --cluster" coordctl lock run x -- true
umount /var/lib/coordfs

# The limits need capabilities that a container may lack.
sed -i "/network-online/d; /^LimitNOFILE/d; /^OOMScoreAdjust/d; s|=[^ ]*/bin/coord|=$1/bin/coord|
	s|^\[Unit\]|&\nDefaultDependencies=no|; s|^\[Service\]|&\nStandardOutput=append:/run/unit.log|" \
	"$1/lib/systemd/system/coordd@.service"
export HOME=/run/home XDG_RUNTIME_DIR=/run/user/0
mkdir -p /run/{systemd/system,user/0,home/.config/systemd/user}
echo '[Unit]' >$HOME/.config/systemd/user/default.target
printf '#!/bin/sh\nexec %s --user "$@"\n' "$(command -v systemctl)" >"$2/bin/systemctl"
chmod +x "$2/bin/systemctl"
hash -r
/lib/systemd/systemd --user --log-target=console &
until systemctl show-environment >/dev/null 2>&1; do
	kill -0 $! || exit 77
	sleep 0.05
done
correct_address c-2
[ "$(systemctl is-enabled coordd@c-2)" = enabled ]
systemctl reload coordd@c-2
[ "$(where --cluster /mnt/coord-c-2)" = far ]
systemctl stop coordd@c-2
refused 125 "no node at" coordctl --cluster c-2 status
