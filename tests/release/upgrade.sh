#!/usr/bin/env bash
# upgrade.sh OLD.deb NEW.deb - three servers and two clients are set up with one package, and upgraded to the other under
# load, as docs/reference/stability.md says for machines without systemd. They must lose no lock and no job.
#
# Run it as root before a release. The suite has the same upgrade without packages: tests/mount/cluster/upgrade.sh.

# shellcheck disable=SC2016 # the shells of the machines expand their commands

if [ $# != 2 ] || [ "$(id -u)" != 0 ]; then
	echo "usage, as root: tests/release/upgrade.sh OLD.deb NEW.deb" >&2
	exit 2
fi
export COORDFS_BUILD=. # no program of a build is used
# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../lib/cluster.sh"
# shellcheck source=tests/lib/net.sh
. "$SOURCE/tests/lib/net.sh"
# shellcheck source=tests/lib/machines.sh
. "$SOURCE/tests/lib/machines.sh"

OLD=$(realpath -e "$1")
NEW=$(realpath -e "$2")
MACHINES=(1 2 3 4 5) # the last two are clients
shared=$work/shared  # /shared on every machine: the programs note there what they have done

# A skip must not pass for a tested release.
skip() { fail "$@"; }

end() {
	local i

	machines_down
	for i in "${MACHINES[@]}"; do
		! mountpoint -q "$work/root$i" || umount -R -l "$work/root$i"
	done
	cleanup
}
trap end EXIT

# Gives the machine programs of its own, so that it can be upgraded alone.
own_machine_up() { # NUMBER
	local own=$work/root$1

	mkdir "$own" "$own.upper" "$own.work"
	mount -t overlay overlay -o "lowerdir=$root,upperdir=$own.upper,workdir=$own.work" "$own"
	mount --bind --mkdir "$shared" "$own/shared"
	root=$own machine_up "$1"
}

runs() { # MACHINE PACKAGE
	[ "$(on "$1" cat /mnt/coord/status/version | jq -r .version)" = "$(dpkg-deb -f "$2" Version | sed 's/+debian[0-9]*//')" ]
}

the_old_package_makes_a_cluster() {
	local i join

	[ "$(dpkg-deb -f "$OLD" Version)" != "$(dpkg-deb -f "$NEW" Version)" ] || fail "the packages have the same version"
	make_system apt
	install_package "$OLD"
	mkdir "$shared"
	net_up 5
	for i in "${MACHINES[@]}"; do
		own_machine_up "$i"
	done
	join=$(on 1 coordctl init --address n1 | tail -n 1)
	for i in "${MACHINES[@]:1}"; do
		[ "$i" != 4 ] || join=$(on 1 coordctl token --client)
		# shellcheck disable=SC2086 # it is a command
		on "$i" $join
	done
	for i in "${MACHINES[@]}"; do
		runs "$i" "$OLD"
	done
}

# --- the load -----------------------------------------------------------------------------------

loops=()   # pids of programs that end with status 0 when /shared/stop exists
workers=() # pids of programs that never end

# begin MACHINE SCRIPT: starts bash in the tree, with the machine's number as $1.
begin() { on "$1" bash -ec "cd /mnt/coord; $2" bash "$1" & }

loop() { # MACHINE COMMANDS
	begin "$1" "for ((n = 0; ; n++)); do [ ! -e /shared/stop ] || exit 0; $2; sleep 0.05; done"
	loops+=($!)
}

worker() { # MACHINE SCRIPT
	begin "$@"
	workers+=($!)
}

is_held() { on 1 coordctl lock list | grep " $1\$"; } # LOCK

load_begins() { # MACHINE
	worker "$1" 'exec flock "locks/by-flock-$1" sleep infinity'
	worker "$1" 'exec coordctl lock run "by-coordctl-$1" -- sleep infinity'
	wait_until 10 is_held "by-flock-$1"
	wait_until 10 is_held "by-coordctl-$1"
	worker $(($1 % 5 + 1)) "flock locks/by-flock-$1 true"
	worker $(($1 % 5 + 1)) "flock locks/by-coordctl-$1 true"
	worker "$1" 'exec <queues/jobs; while read -r job; do echo "$job" >>/shared/done; done'
	worker "$1" 'exec coordctl queue run --line jobs -- sh -c "cat >>/shared/done"'
	loop "$1" 'echo "$1.$n" >queues/jobs; echo "$1.$n" >>"/shared/pushed$1"'
	loop "$1" '{ flock 9; count=$(cat cache/counter); echo $((count + 1)) >cache/counter; } 9>locks/counter
		echo >>"/shared/counted$1"'
}

lines() { cat "$@" | wc -l; } # FILE...

has_lines_above() { [ "$(lines "$1")" -gt "$2" ]; } # FILE COUNT

every_machine_works() {
	local file

	for file in "$shared"/{pushed,counted}{1..5} "$shared/done"; do
		wait_until 20 test -e "$file"
		wait_until 20 has_lines_above "$file" $(($(lines "$file") + 10))
	done
}

all_jobs_are_done() { on 1 coordctl queue wait -w 1 jobs; }

# --- the upgrade --------------------------------------------------------------------------------

upgrade() { # MACHINE
	root=$work/root$1 install_package "$NEW"
	runs "$1" "$OLD"
	wait_until 20 on "$1" coordctl restart # it is refused while the node is too busy
	wait_until 20 on "$1" coordctl status
	runs "$1" "$NEW"
}

# A new client works with old servers first, and an old client with new servers last.
the_upgrade_loses_no_lock_and_no_job() {
	local i pid

	on 1 sh -c 'echo 0 >/mnt/coord/cache/counter && touch /mnt/coord/queues/jobs'
	for i in "${MACHINES[@]}"; do
		load_begins "$i"
	done
	every_machine_works
	for i in 4 3 2 1 5; do
		upgrade "$i"
		every_machine_works
	done
	touch "$shared/stop"
	for pid in "${loops[@]}"; do
		wait "$pid" || fail "a call has failed"
	done
	wait_until 20 all_jobs_are_done
	for pid in "${workers[@]}"; do
		! is_gone "$pid" || fail "a holder or a worker has ended, or a waiter has got a held lock"
	done
	expect_equal "$(lines "$shared"/counted?)" "$(on 5 cat /mnt/coord/cache/counter)" "count under a lock"
	diff <(sort "$shared"/pushed?) <(sort "$shared/done") || fail "jobs were lost, or done twice"
	note "$(lines "$shared/done") jobs, $(lines "$shared"/counted?) counts under one lock"
}

run_cases the_old_package_makes_a_cluster the_upgrade_loses_no_lock_and_no_job
