#!/usr/bin/env bash
# mount_cluster.sh - mount-cluster.sh does what its help says.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=etc/cluster/deps.sh
. "$SOURCE/etc/cluster/deps.sh"

cluster_up 3

pids() { cat "$cluster"/node*/coordd.pid | xargs; }

state_of() { mc status | awk -v node="$1" '$1 == node { print $3 }'; }

state_is() { [ "$(state_of "$1")" = "$2" ]; }

all_take_locks() {
	local i
	for i in 1 2 3; do
		within 5000 flock -w $((5 * SLOW)) "$(lock "$i" taken)" true
	done
}

up_again_leaves_a_healthy_cluster_alone() {
	local before
	before=$(pids)
	mc up
	expect_equal "$before" "$(pids)" "pids"
}

up_repairs_whatever_is_wrong() {
	mc kill 1
	mc pause 2
	wait_until 5 state_is 2 paused # before that, `up` takes it for running
	umount -l "$(mnt 3)" || fusermount3 -uz "$(mnt 3)"
	mc up
	all_take_locks
	mc stop 3
	mc up
	all_take_locks
}

status_has() { grep -q "$1" <<<"$(mc status)"; } # TEXT

status_tells_running_paused_and_dead() {
	expect_equal running "$(state_of 1)" "node 1"
	mc pause 2
	wait_until 5 state_is 2 paused # its threads stop one after the other
	mc kill 3
	expect_equal dead "$(state_of 3)" "node 3"
	mc resume 2
	expect_equal running "$(state_of 2)" "node 2"
	mc start 3
	expect_equal running "$(state_of 3)" "node 3"
	wait_until 10 status_has leader
}

a_taken_port_is_named() {
	local answer
	expect_status 1 "$SOURCE/mount-cluster.sh" up --dir "$work/second" --port "$port" 2>"$work/error"
	answer=$(grep "^mount-cluster.sh: port $port is taken" "$work/error")
	[ -n "$answer" ]
	expect_status 1 mc up --port $((port + 8))
}

# The system may have given the pid of a dead node to another process, which must not be signalled.
a_reused_pid_is_not_touched() {
	local bystander
	mc kill 1
	sleep infinity &
	bystander=$!
	echo "$bystander" >"$cluster/node1/coordd.pid"
	expect_equal dead "$(state_of 1)" "node 1"
	expect_status 1 mc kill 1
	expect_status 1 mc stop 1
	mc start 1
	kill -0 "$bystander"
	kill "$bystander"
}

a_callers_descriptors_do_not_live_on_in_a_node() {
	mc kill 2
	exec 9>"$(lock 1 callers)"
	flock 9
	mc start 2
	exec 9>&-
	within 2000 flock -w $((2 * SLOW)) "$(lock 3 callers)" true
}

logs_shows_the_log() {
	grep -q . <<<"$(mc logs 1)"
	expect_status 1 mc logs 9
}

the_demo_tells_its_story_and_mends_what_it_broke() {
	local begin
	mc kill 2 # the demo starts it, and kills it again
	begin=$(now_ms)
	"$SOURCE/mount-cluster.sh" demo --dir "$cluster" 2>"$work/said"
	expect_no_output "errors" cat "$work/said"
	note "the demo took $(($(now_ms) - begin)) ms"
	[ $(($(now_ms) - begin)) -le $((12000 * SLOW)) ] || fail "the demo took $(($(now_ms) - begin)) ms"
	all_take_locks
}

what_makes_no_sense_is_refused_and_help_is_everywhere() {
	local verb
	for verb in up down status stop start kill pause resume logs demo; do
		grep -q '^usage:' <<<"$(mc "$verb" --help)"
	done
	for verb in stop start kill pause resume logs; do
		expect_status 2 mc "$verb"
		expect_status 2 mc "$verb" none
		expect_status 1 mc "$verb" 7
	done
	expect_status 2 mc dance
	expect_status 2 mc up -n 0
	expect_status 2 mc up -n many
	expect_status 2 mc up --port 99999
	expect_status 2 mc up --dir
	expect_status 1 mc up -n 2
	expect_status 1 "$SOURCE/mount-cluster.sh" status --dir "$work/nowhere"
	[ ! -e "$work/nowhere" ]
}

# The ports of a second cluster. The default ports for HTTP may be those of another test.
second_http=(--http-port $((port + 24)))
second_ports=(--port $((port + 8)) "${second_http[@]}")

# Options may come before or after the verb, and a directory may have any name.
one_node_in_a_directory_with_spaces() {
	local dir="$work/a small cluster" first
	"$SOURCE/mount-cluster.sh" --dir "$dir" up -n 1 "${second_ports[@]}" >"$work/said"
	(cd "$SOURCE" && eval "$(grep -e 'jq ' -e 'sh status' "$work/said")")
	first=$(flock "$dir/mnt1/locks/x" getfattr -n user.coordfs.token --only-values "$dir/mnt1/locks/x")
	"$SOURCE/mount-cluster.sh" --dir "$dir" down
	expect_failure grep -F 'a\040small' /proc/self/mountinfo
	"$SOURCE/mount-cluster.sh" --dir "$dir"
	[ "$(flock "$dir/mnt1/locks/x" getfattr -n user.coordfs.token --only-values "$dir/mnt1/locks/x")" -gt "$first" ]
	"$SOURCE/mount-cluster.sh" down --dir "$dir"
}

# mc2 VERB [OPTION...]: calls mount-cluster.sh for a second cluster, with its own directory and ports.
mc2() {
	local verb=$1
	shift
	"$SOURCE/mount-cluster.sh" "$verb" --dir "$work/second" "$@"
}

# Removes the second cluster. It may still run if an earlier case has failed.
forget_second() {
	if [ -e "$work/second/config" ]; then
		mc2 down
	fi
	rm -rf "$work/second"
}

ids2_are() { [ "$(jq -c '[.servers[].id]' "$work/second/mnt1/status/raft")" = "$1" ]; } # LIST

a_call_waits_for_another_one() {
	local call
	exec 8>"$cluster/turn"
	flock 8
	mc up >"$work/said" 8>&- &
	call=$!
	wait_until 10 grep -q "another mount-cluster.sh is at work" "$work/said"
	exec 8>&-
	wait "$call"
}

# With these settings, apt uses directories of this test and no server.
an_apt_that_is_at_work_is_waited_for() {
	local call
	[ "$(id -u)" = 0 ] || skip "needs root, as apt does"
	mkdir -p "$work/lists/partial"
	cat >"$work/apt.conf" <<TEXT
Dir::State::Lists "$work/lists";
Dir::Etc::SourceList "/dev/null";
Dir::Etc::SourceParts "/dev/null";
TEXT
	python3 -c "import fcntl, time
held = open('$work/lists/lock', 'w')
fcntl.lockf(held, fcntl.LOCK_EX)
open('$work/is_held', 'w')
time.sleep(600)" &
	wait_until 10 test -e "$work/is_held"
	APT_CONFIG=$work/apt.conf deps_apt update 2>"$work/said" &
	call=$!
	wait_until 10 grep -q "waiting for another apt" "$work/said"
	kill %1
	wait "$call"
}

# The call that comes second finds the settings of the first one.
two_first_calls_at_once_make_one_cluster() {
	local first second
	forget_second
	mc2 up -n 1 "${second_ports[@]}" &
	first=$!
	mc2 up -n 3 "${second_ports[@]}" &
	second=$!
	wait $first || true # if it came second, it asks for fewer nodes than there are, and fails
	wait $second
	wait_until 10 ids2_are '[1,2,3]'
	mc2 down
}

a_grown_cluster_goes_down_and_comes_up() {
	mc2 up -n 4
	mc2 down
	mc2 up
	wait_until 10 ids2_are '[1,2,3,4]'
}

remove() { # ID, through node 1
	curl -sf -m $((20 * SLOW)) -H "Authorization: Bearer $(cat "$work/second/secret")" \
		-d "{\"op\":\"remove\",\"id\":$1}" "http://127.0.0.1:$((port + 8))/members"
}

node_is_dead() { mc2 status | awk -v node="$1" '$1 == node { print $3 }' | grep -qx dead; }

a_removed_node_is_named_and_joins_again_without_its_directory() {
	local node
	for node in 4 2; do # a node that has joined, and a founder
		remove $node
		wait_until 20 node_is_dead $node
		within 30000 expect_status 1 mc2 up 2>"$work/error"
		grep -F "node $node was removed from the cluster" "$work/error"
		wipe "$work/second/node$node"
		mc2 up
	done
	wait_until 10 ids2_are '[1,3,5,6]'
	mc2 down
}

lines_above() { [ "$(grep -c "$2" "$1")" -gt "$3" ]; } # FILE PATTERN COUNT

# A coordd writes its pid only after it has read its log, which takes seconds on a busy disk.
a_removed_node_that_starts_slowly_is_stopped() {
	local call
	mkdir "$work/slow"
	ln -s "$BUILD/coordctl" "$work/slow/"
	install /dev/stdin "$work/slow/coordd" <<TEXT
#!/bin/bash
[[ \$* != *"$work/second/node2 "* ]] || while [ -e "$work/slow/hold" ]; do sleep 0.05; done
exec "$COORDFS_COORDD" "\$@"
TEXT
	mc2 up --coordd "$work/slow/coordd"
	remove 6
	wait_until 20 node_is_dead 2
	touch "$work/slow/hold"
	mc2 up >"$work/said" 2>&1 &
	call=$!
	wait_until 20 lines_above "$work/said" 'waiting for node\|was removed' 1
	rm "$work/slow/hold"
	expect_status 1 wait "$call"
	grep -F "node 2 was removed from the cluster" "$work/said"
	expect_failure pgrep -f -- "--dir $work/second/node2 "
	mc2 down
}

# As after an `up` that was killed.
down_stops_a_node_that_has_not_written_its_pid_yet() {
	forget_second
	mc2 up -n 1 "${second_ports[@]}"
	mc2 stop 1
	echo 0 3000 0 10 >"$work/load"
	SLOW_LOAD=$work/load LD_PRELOAD=$TOOLS/mount_slow_load.so "$COORDFS_COORDD" --dir "$work/second/node1" \
		--secret-file "$work/second/secret" --http off &
	wait_until 10 grep -E "FLOCK .* $! " /proc/locks
	mc2 down
	is_gone $!
}

# held_port PORT: starts a process that listens at the port until the case ends.
held_port() {
	python3 -c "import socket, sys, time
s = socket.socket()
s.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
s.bind(('127.0.0.1', $1))
s.listen()
time.sleep(600)" &
	wait_until 10 taken "$1"
}

taken() { (: <>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# If the port of any node is taken, no node is started, so the user can still choose another one.
a_taken_port_leaves_the_choice_of_another() {
	forget_second
	held_port $((port + 10))
	expect_status 1 mc2 up "${second_ports[@]}" 2>"$work/error"
	grep "^mount-cluster.sh: port $((port + 10)) is taken" "$work/error"
	mc2 up --port $((port + 11)) "${second_http[@]}"
	mc2 down
	expect_status 1 mc2 up --port $((port + 8))
}

# In a network of its own, where the default ports are free. The first cluster is down when the third one starts.
further_clusters_find_ports_of_their_own() {
	[ "$(id -u)" = 0 ] || skip "not root"
	mkdir -p "$work/several/far"
	# shellcheck disable=SC2016 # the inner shell expands it
	env -u COORDFS_PORT unshare -m -n -p -f --kill-child --mount-proc bash -exc '
		ip link set lo up
		cd "$1"
		"$2" up -n 1 --dir a
		"$2" up -n 1 --dir far/b
		"$2" down --dir a
		"$2" up -n 1 --dir c
		"$3" --cluster far/b/mnt1 queue push only-here x
		[ -e far/b/mnt1/queues/only-here ]
		[ ! -e c/mnt1/queues/only-here ]
		"$2" down --dir far/b
		"$2" down --dir c' bash "$work/several" "$SOURCE/mount-cluster.sh" "$BUILD/coordctl"
	expect_equal "7101 7141 7181" "$(sed -n 's/^port=//p' "$work"/several/{a,far/b,c}/config | xargs)" "ports"
}

# The next call must complete the work of the killed one.
a_call_may_be_killed_at_any_moment() {
	local limit
	forget_second
	for limit in 0.1 0.2 0.3 0.4 0.5 0.6; do
		timeout -s KILL $limit "$SOURCE/mount-cluster.sh" up --dir "$work/second" \
			"${second_ports[@]}" || true # ignore its status: it was killed
	done
	mc2 up "${second_ports[@]}" # the killed calls may not have saved them
	for limit in 0.2 0.4 0.6 0.8; do
		timeout -s KILL $limit "$SOURCE/mount-cluster.sh" up -n 5 --dir "$work/second" || true
	done
	mc2 up -n 5
	wait_until 10 ids2_are '[1,2,3,4,5]'
}

a_process_inside_a_mount_does_not_hold_up_down() {
	(
		cd "$work/second/mnt1/locks"
		within 10000 mc2 down
	)
	expect_failure grep -F " $work/second/" /proc/self/mountinfo
}

the_name_of_a_directory_may_look_like_an_option() {
	(
		cd "$work"
		mkdir -p elsewhere/-odd
		export CDPATH=$work/elsewhere
		"$SOURCE/mount-cluster.sh" up -n 1 --dir -odd "${second_ports[@]}"
		mountpoint -q "$work/-odd/mnt1"
		"$SOURCE/mount-cluster.sh" down --dir -odd
	)
}

run_cases \
	up_again_leaves_a_healthy_cluster_alone \
	up_repairs_whatever_is_wrong \
	status_tells_running_paused_and_dead \
	a_taken_port_is_named \
	a_reused_pid_is_not_touched \
	a_callers_descriptors_do_not_live_on_in_a_node \
	logs_shows_the_log \
	the_demo_tells_its_story_and_mends_what_it_broke \
	what_makes_no_sense_is_refused_and_help_is_everywhere \
	one_node_in_a_directory_with_spaces \
	a_call_waits_for_another_one \
	an_apt_that_is_at_work_is_waited_for \
	two_first_calls_at_once_make_one_cluster \
	a_grown_cluster_goes_down_and_comes_up \
	a_removed_node_is_named_and_joins_again_without_its_directory \
	a_removed_node_that_starts_slowly_is_stopped \
	down_stops_a_node_that_has_not_written_its_pid_yet \
	a_taken_port_leaves_the_choice_of_another \
	further_clusters_find_ports_of_their_own \
	a_call_may_be_killed_at_any_moment \
	a_process_inside_a_mount_does_not_hold_up_down \
	the_name_of_a_directory_may_look_like_an_option
