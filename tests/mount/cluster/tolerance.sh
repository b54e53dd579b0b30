#!/usr/bin/env bash
# tolerance.sh - how many servers may fail, a client that reaches only one, the lists of a node that is behind, and a server whose
# disk a queue has filled. The test has a network and an /etc/hosts of its own.

if [ "$(id -u)" = 0 ] && [ "${COORDFS_MOUNT_NAMESPACE:-}" = "" ]; then
	COORDFS_MOUNT_NAMESPACE=1 exec unshare --mount --net "$0" "$@"
fi

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

[ "$(id -u)" = 0 ] || skip_all "namespaces need root"
ip link set lo up

on() { "$BUILD/coordctl" --socket "$work/$1/http.sock" "${@:2}"; } # MACHINE ARGUMENT...

# Each case starts the machines that it needs: they end with it.
start_server() { # NUMBER
	coordd --dir "$work/n$1" --secret-file "$work/secret" --http off --ttl $((3 + 2 * SLOW))s --id "$1" \
		--peers "1=n1:$port,2=n2:$port,3=n3:$port" 2>>"$work/n$1.log" &
	pids[$1]=$!
}

stop_server() { kill "${pids[$1]}" && wait "${pids[$1]}"; } # NUMBER

start_servers() {
	local i
	for i in 1 2 3; do start_server "$i"; done
	for i in 1 2 3; do wait_until 30 report_on "$work/n$i" readyz; done
}

stop_servers() { stop_server 3 && stop_server 2 && stop_server 1; }

# spares MACHINE FIGURE SENTENCE
spares() {
	on "$1" members | grep -xF "$3" && status_on "$work/$1" | grep -xF "$3" &&
		report_on "$work/$1" metrics | grep -x "coordfs_failure_tolerance $2"
}

a_node_that_knows_nothing_lists_nothing() {
	local command
	start_server 1
	wait_until 20 report_on "$work/n1" version
	for command in 'lock list' 'queue list' '--json queue list' 'queue workers' clients; do
		# shellcheck disable=SC2086 # several words
		expect_status 125 on n1 $command >"$work/out" 2>"$work/said"
		grep 'knows nothing' "$work/said"
		[ ! -s "$work/out" ]
	done
	on n1 members 2>"$work/said" | grep -xF 'No server may fail now.'
	grep 'knows no leader' "$work/said"
	stop_server 1
}

warns_of_old_list() { on n1 queue list 2>"$work/said" | grep jobs && grep 'may be old' "$work/said"; }

# Checks C17.
a_node_that_is_cut_off_says_that_its_list_may_be_old() {
	start_servers
	on n1 queue push jobs job
	on n1 queue list 2>"$work/said" | grep jobs
	expect_failure grep warning "$work/said"
	spares n1 1 'Any one server may fail now.'
	stop_server 3
	wait_until 20 spares n1 0 'No server may fail now.'
	stop_server 2
	wait_until 20 warns_of_old_list
	stop_server 1
}

# A machine without systemd, on which two of the servers have wrong addresses. It runs until it is killed.
cat >"$work/machine" <<-SCRIPT
	mkdir -p "$work"/{prefix/{bin,sbin},etc,lib}
	cp "$BUILD/coordctl" "$work/prefix/bin/"
	ln -s "$BUILD/coordd" "$work/prefix/bin/"
	install "$SOURCE/etc/mount.coordfs.sh" "$work/prefix/sbin/mount.coordfs"
	cp -a /etc/{passwd,group,nsswitch.conf,alternatives,ld.so.cache} "$work/etc/"
	sed 's/\.1\([23]\) /.2\1 /' /etc/hosts >"$work/etc/hosts"
	mount --bind "$work/etc" /etc
	mount --bind "$work/lib" /var/lib
	for dir in /run /mnt /dev/shm; do mount -t tmpfs none \$dir; done
	PATH=$work/prefix/bin:\$PATH
	"\$@"
	sleep infinity
SCRIPT

a_client_that_reaches_only_one_server_is_a_problem() {
	local join machine
	need_mounts
	start_servers
	join=$(on n1 token --client)
	# shellcheck disable=SC2086 # it is a command
	unshare --mount --pid --fork --kill-child --mount-proc bash -e "$work/machine" $join >"$work/said" 2>&1 &
	machine=$!
	wait_until 30 grep 'This machine is a client' "$work/said"
	grep "cannot use n2:$port: .*refused" "$work/said"
	grep "cannot use n3:$port: .*refused" "$work/said"
	grep 'has reached only node 1' "$work/said"
	appears "$work/n2" single_server "cluster: .*reaches only one server.*it reaches node 1, but not n3:$port"
	expect_status 1 on lib/coordfs status --check
	spares lib/coordfs 1 'Any one server may fail now.'
	cat /etc/hosts >"$work/etc/hosts"
	wait_until 30 does_not_report "$work/lib/coordfs" single_server
	goes "$work/n2" single_server
	kill -KILL "$machine"
	stop_servers
}

has_ended_for_room() { status_on "$work/$1" | grep '^! node 3: coordd has ended for lack of room'; } # MACHINE

# The disk is too small for a file of the backlog, so the start finds none that it could remove. The last jobs leave a gap that the
# leader would close from its log, and not by a snapshot.
a_server_whose_disk_a_queue_has_filled_starts_after_the_purge() {
	rm -rf "$work"/n[123]
	mkdir -m 700 "$work/n3"
	mount -t tmpfs -o size=130m,mode=700 tmpfs "$work/n3"
	trap 'umount -l "$work/n3"; case_cleanup' EXIT
	start_server 1
	start_server 2
	wait_until 30 on n1 status # so node 3 does not lead, and refuses no push
	start_server 3
	wait_until 30 report_on "$work/n3" readyz
	head -c 900000 /dev/zero | tr '\0' x >"$work/job"
	until is_gone "${pids[3]}"; do on n1 queue push --whole long <"$work/job"; done
	expect_status 3 wait "${pids[3]}"
	wait_until 20 has_ended_for_room n1
	wait_until 20 has_ended_for_room n2
	for _ in {1..12}; do on n1 queue push --whole long <"$work/job"; done
	on n1 queue purge long
	start_server 3
	wait_until 40 report_on "$work/n3" readyz
	on n3 put key value
	wait_until 20 spares n1 1 'Any one server may fail now.'
	stop_servers
}

declare -a pids
port=7101
printf '127.0.0.%d %s\n' 1 localhost 11 n1 12 n2 13 n3 >"$work/hosts"
mount --bind "$work/hosts" /etc/hosts
(umask 077 && head -c 24 /dev/urandom | base64 >"$work/secret")
run_cases \
	a_node_that_knows_nothing_lists_nothing \
	a_node_that_is_cut_off_says_that_its_list_may_be_old \
	a_client_that_reaches_only_one_server_is_a_problem \
	a_server_whose_disk_a_queue_has_filled_starts_after_the_purge
