#!/usr/bin/env bash
# new_cluster.sh - a client whose cluster is set up anew, or restored. The end of week.sh does the same under systemd.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

need_fuse
port=$(free_port)
declare -A ports=([old]=$port [new]=$((port + 1)))

on() { coordctl --socket "$PWD/$1/http.sock" "${@:2}"; } # NAME ARGUMENT...

start_server() { # NAME [OPTION...]
	[ -e "$1.secret" ] || head -c 32 /dev/urandom | base64 >"$1.secret"
	coordd --dir "$PWD/$1" --secret-file "$1.secret" --http off "${@:2}" &
	process[$1]=$!
	wait_until 20 on "$1" put which "$1"
}

found_cluster() { # NAME
	start_server "$1" --id 1 --peers "1=127.0.0.1:${ports[$1]}"
	on "$1" --json token --client --name farm | jq -er .token >farm.token
}

start_client() { # [SERVERS]
	coordd --supervise --dir "$PWD/client" --mount "$PWD/tree" --connect "${1:-127.0.0.1:${ports[old]},127.0.0.1:${ports[new]}}" \
		--client-token "$PWD/farm.token" --ttl $((5 * SLOW))s 2>"$work/said" &
	process[client]=$!
}

follows() { [ "$(cat tree/cache/which)" = "$1" ]; } # SERVER

ends_with() { # NAME STATUS
	wait_until 30 is_gone "${process[$1]}"
	expect_status "$2" wait "${process[$1]}"
}

stop() { # NAME...
	local name
	for name; do
		kill "${process[$name]}"
		ends_with "$name" 0
	done
}

# The child of a supervisor is no job of the case.
end_case() {
	case_cleanup
	[ ! -e client/coordd.pid ] || kill -KILL "$(cat client/coordd.pid)" || true # it may have ended
	fusermount3 -quz tree || true                                               # likewise
}

begin() {
	in_new_dir
	umask 077
	trap end_case EXIT
	found_cluster old
	start_client
	wait_until 20 follows old
}

the_units_never_give_up_after_status_1() {
	local unit
	for unit in "$SOURCE"/etc/coordd{,@}.service.in; do
		expect_equal "StartLimitIntervalSec=0 Restart=on-failure RestartPreventExitStatus=3" \
			"$(grep -E '^(StartLimit|Restart=|RestartPrevent)' "$unit" | xargs)" "$unit"
	done
}

a_client_of_a_new_cluster_tells_its_holders_and_ends_to_be_started_again() {
	begin
	flock -F tree/locks/held sh -c 'echo $$ >pid; exec sleep infinity' &
	process[holder]=$!
	has_begun
	stop old
	found_cluster new
	ends_with client 1
	grep 'the servers have another state' "$work/said"
	ends_with holder 143
	start_client
	wait_until 20 follows new
	flock -w $((10 * SLOW)) tree/locks/held true
	stop client new
}

# The client can reach only the lost server, for which the lock is free.
after_the_steps_of_a_restore_no_client_joins_a_lost_server() {
	begin
	on old backup backup
	stop client old
	ctl restore backup --dir new --listen "127.0.0.1:${ports[new]}"
	start_server new
	python3 "$SOURCE/tests/lib/manual.py" show loss-token | COORDFS_SOCKET=$PWD/new/http.sock sh -e | grep -o 'cfc_[^ ]*' >farm.token
	on new lock acquire --lease deploy --ttl 1h held
	stop new
	start_server old
	start_client
	ends_with client 1
	grep "${ports[old]} refuses the token" "$work/said"
	start_server new
	start_client
	wait_until 20 follows new
	expect_status 1 flock -n tree/locks/held true
	stop client old new
}

# The copy has the second address of the client. `join` changes /etc, so it gets an empty one.
a_client_stays_out_of_a_copy_until_its_cluster_is_lost() {
	unshare -m true || skip "no mount namespaces here"
	begin
	on old backup backup
	ctl restore backup --dir new --listen "127.0.0.1:${ports[new]}"
	start_server new
	# shellcheck disable=SC2016 # the inner shell expands them
	expect_status 125 unshare -m bash -ec '
		for dir in /etc /var/lib /mnt /run; do mount -t tmpfs none $dir; done
		mkdir /etc/coordfs /var/lib/coordfs
		mount --bind client /var/lib/coordfs
		cp -p farm.token /etc/coordfs/client-token
		coordctl join --client "$0" "$(cat farm.token)"' "127.0.0.1:${ports[new]}" 2>refused
	grep 'works in another cluster' refused
	follows old
	stop old
	wait_until 20 follows new
	grep server.other_cluster "$work/said"
	stop client new
}

# The named address leads first to the original, as an alias does, and then to a copy.
# `join` gets a mount helper that fails, so that the case can start the client.
a_client_that_joins_anew_forgets_its_former_cluster() {
	local named=127.0.0.1:${ports[new]}
	unshare -m true || skip "no mount namespaces here"
	begin
	stop client old
	start_server old --listen "$named"
	start_client "$named"
	wait_until 20 follows old
	on old backup backup
	stop client old
	start_server old
	ctl restore backup --dir new --listen "$named"
	start_server new
	mkdir bin sbin
	cp "$BUILD/coordctl" bin/
	ln -s "$BUILD/coordd" bin/
	ln -s /bin/false sbin/mount.coordfs
	# shellcheck disable=SC2016 # the inner shell expands them
	expect_status 125 unshare -m bash -ec '
		for dir in /etc /var/lib /mnt /run; do mount -t tmpfs none $dir; done
		mkdir /var/lib/coordfs
		mount --bind client /var/lib/coordfs
		bin/coordctl join --client "$0" "$(cat farm.token)"' "$named" 2>ended
	grep 'coordd does not start' ended
	start_client "$named"
	wait_until 20 follows new
	stop client old new
}

run_cases \
	the_units_never_give_up_after_status_1 \
	a_client_of_a_new_cluster_tells_its_holders_and_ends_to_be_started_again \
	after_the_steps_of_a_restore_no_client_joins_a_lost_server \
	a_client_stays_out_of_a_copy_until_its_cluster_is_lost \
	a_client_that_joins_anew_forgets_its_former_cluster
