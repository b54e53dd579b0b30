# shellcheck shell=bash
# services.sh - installs the services of the guide on a machine with the tree, and checks that they work. Source it after blocks.sh.
# shellcheck disable=SC2016,SC2154 # the shells of the machines expand their commands; variables of blocks.sh

SERVICES=(app images leader setting reload register discover)

# --- installation -------------------------------------------------------------------------------

# unit MACHINE NAME LINES: saves the guide's unit, with these lines in the place of its ExecStart.
unit() {
	block images.service | LINES_THERE=$3 awk '/^ExecStart=/ { $0 = ENVIRON["LINES_THERE"] } 1' | write "$1" "/etc/systemd/system/$2.service"
}

# The job "BATCH-job NUMBER" lasts until finish_jobs.
install_worker() { # MACHINE
	stand_in "$1" resize 'until [ -e "/shared/go-${1%-*}" ]; do sleep 1; done; echo "$1" >>/shared/resized'
	save "$1" images.service
}

prepare_services() {
	at 1 mkdir -p /mnt/coord/cache/{app,web}
	run 1 images-queue
	run 1 change
}

install_services() { # MACHINE
	install_worker "$1"

	stand_in "$1" my-scheduler 'exec 9>/shared/leading; flock -n 9 || hostname >>/shared/second-leader; exec bash -c "exec -a leading sleep infinity"'
	unit "$1" leader "ExecStart=$(block leader)"

	stand_in "$1" app 'grep -qx "[0-9]*" "$2"'
	stand_in "$1" app-reload 'grep -hs . /etc/app/limit /mnt/coord/cache/app/conf | xargs >"/shared/loaded.$(hostname)"'
	printf '%s\n' '[Service]' 'ExecStart=sleep infinity' ExecReload=app-reload ConfigurationDirectory=app '[Install]' WantedBy=multi-user.target |
		write "$1" /etc/systemd/system/app.service
	unit "$1" setting "ExecStart=$(block setting)"
	unit "$1" reload "ExecStart=$(block reload)"

	stand_in "$1" my-server 'exec sleep infinity'
	save "$1" register /usr/local/bin/register
	unit "$1" register "$(block script-lines && block reload-line && echo "Environment=address=%H:80")"
	stand_in "$1" update-balancer 'echo "$@" >"/shared/balanced.$(hostname)"'
	save "$1" discover /usr/local/bin/discover
	unit "$1" discover "$(block script-lines)"

	at "$1" systemctl enable --now "${SERVICES[@]}"
}

# --- checks -------------------------------------------------------------------------------------

hosts_of() { # MACHINE...
	local i
	for i; do
		echo "${HOSTS[i]}"
	done
}

# all_have FILE PATTERN MACHINE...: waits until the stand-in on each machine has written this line.
all_have() {
	local host
	for host in $(hosts_of "${@:3}"); do
		wait_until 30 grep -x -e "$2" "$shared/$1.$host"
	done
}

# begin_jobs BATCH MACHINE...: the worker of each machine takes one job, and keeps it.
begin_jobs() {
	local host
	seq -f "$1-job %g" $(($# - 1)) | tee "$shared/batch-$1" | at "$2" sh -c 'cat >/mnt/coord/queues/images'
	for host in $(hosts_of "${@:2}"); do
		wait_until 30 grep "^$host $1-" "$shared/resize"
	done
}

finish_jobs() { # BATCH MACHINE
	touch "$shared/go-$1"
	at "$2" coordctl queue wait -w $((90 * SLOW)) images
	expect_no_output "jobs that are not done" lines_not_in "$shared/resized" "$shared/batch-$1"
}

workers_work() { # MACHINE...
	local batch
	batch=$(now_ms)
	begin_jobs "$batch" "$@"
	finish_jobs "$batch" "$1"
}

# Only the service `setting` installs a limit, and only `reload` notices a new conf.
settings_are_reloaded() { # MACHINE...
	local number
	number=$(now_ms)
	at "$1" sh -c "echo $number >/mnt/coord/cache/app/limit"
	all_have loaded "$number .*" "$@"
	at "$2" coordctl put app/conf "conf$number"
	all_have loaded "$number conf$number" "$@"
}

# One more instance comes, and takes the place of that of the last call. Sets $instances.
instances_are_discovered() { # MACHINE...
	local new
	new=x$(now_ms):80
	instances="$(hosts_of "$@" | sed 's/$/:80/' | xargs) $new"
	at "$1" sh -c 'rm -f /mnt/coord/cache/web/x*'
	at "$1" coordctl put "web/$new.json" "[{\"targets\": [\"$new\"]}]"
	all_have balanced "${instances//:80/:80.json}" "$@"
}

# The status names the machine on which the scheduler runs, and all others wait.
one_leads() { # MACHINE...
	local i leaders=
	for i; do
		! at "$i" pidof leading || leaders+=${HOSTS[i]}
	done
	at "$1" coordctl --json lock list |
		jq -e -s --arg host "$leaders" "any(.[].locks[]; .name == \"leader\" and [.holders[].host] == [\$host] and .n_waiters == $# - 1)"
}

services_work() { # MACHINE...
	instances_are_discovered "$@"
	settings_are_reloaded "$@"
	wait_until 30 one_leads "$@"
	absent "$shared/second-leader"
}

has_restarted() { [ "$(at "$1" systemctl show -P NRestarts "$2")" -gt "$3" ]; } # MACHINE UNIT BEFORE
