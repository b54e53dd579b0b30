#!/usr/bin/env bash
# inotify_events.sh - inotify reports the changes of other machines, on a server and on a client, and is not in the way.

if [ "$(id -u)" = 0 ] && [ "${COORDFS_MOUNT_NAMESPACE:-}" = "" ]; then
	COORDFS_MOUNT_NAMESPACE=1 exec unshare --mount "$0" "$@"
fi

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

[ "$(id -u)" = 0 ] || skip_all "not root"
cluster_up 3 --ttl $((20 * SLOW))s --worry-after 3s
mc up --clients 1 >"$work/up.log" 2>&1 || fail "no client: $(cat "$work/up.log")"

in_python() { python3 -B "$SOURCE/tests/mount/inotify/inotify_events.py" "$1" "$cluster" "$2"; } # CASE MACHINE

on() { # MACHINE...
	local machine
	for machine; do
		in_python "${FUNCNAME[1]}" "$machine"
	done
}

# Checks V10.
changes_raise_the_events_of_a_local_disk() { on 2 c1; }

a_change_on_the_own_mount_is_reported_once() { on 2 c1; }

# Checks V10.
a_writer_is_heard_under_the_name_that_another_machine_gave() { on 2 c1; }

# Checks V10.
a_writer_that_came_before_the_event_is_heard_after_a_local_rename() { on 2 c1; }

the_last_event_of_a_name_fits_its_last_state() { on 2; }

# Checks V10.
a_read_after_an_event_is_not_older() { on 2 c1; }

a_watch_outlasts_a_reader_of_an_old_version() { on 2; }

# Checks V16.
a_flood_ends_with_the_last_state() { on c1; }

a_busy_directory_does_not_delay_a_quiet_one() { on 2; }

a_moved_directory_keeps_its_watches() { on 2; }

inotifywait_prints_the_new_path_of_a_moved_directory() { on c1; }

a_program_does_not_overtake_a_move() { on 2; }

a_program_does_not_overtake_the_new_directory_of_a_commit() { on 2; }

a_committed_value_has_not_moved() { on 2; }

an_event_in_a_forgotten_parent_makes_no_rename_fail() { on 2; }

a_move_waits_for_a_slow_request() { on 2; }

an_open_substitute_keeps_its_lock_and_takes_no_watch() { on 2; }

no_call_reaches_another_mount() {
	on 2
	goes 2 no_inotify
}

events_wait_while_the_mount_is_read_only() { on c1; }

a_restart_raises_the_waiting_events_first() { on c1; }

# Checks V16.
watches_survive_a_restart_and_a_kill() { on 2 c1; }

# Checks V10.
the_events_of_a_commit_survive_a_kill() { on c1; } # a commit may wait for a killed server

programs_run_and_keep_their_directory() {
	on 2
	grep 'guess="directory_not_entered"} [1-9]' "$(mnt 2)/status/metrics"
}

a_blocked_directory_does_not_block_others() { on c1; }

# Checks V16.
events_wait_while_the_mount_is_covered() {
	on 2 &
	appears "$cluster/node2" inotify_late 'machine: on node 2, '
	touch "$cluster/seen-late"
	wait $!
	goes 2 no_inotify
	goes 2 inotify_late
}

has_no_worker() { ! pgrep -P "$1" -x coordd-inotify; } # PID

a_machine_that_uses_no_value_starts_no_worker() {
	raft 3 .leader
	has_no_worker "$(node_pid 3)"
}

# with_client OPTION...: runs a further client at $work/tree, as the user that `as` makes, and sets $pid.
with_client() {
	local servers token
	read -r _ _ _ servers token < <("$BUILD/coordctl" --socket "$cluster/node1/http.sock" token --client | tail -n 1)
	mkdir -p "$work/tree" "$work/extra"
	: >"$work/extra.log"
	COORDFS_CLIENT_TOKEN=$token "${as[@]}" "$COORDFS_COORDD" --dir "$work/extra" --connect "$servers" --mount "$work/tree" \
		--ttl $((20 * SLOW))s "$@" 2>"$work/extra.log" &
	pid=$!
	trap 'kill "$pid" && wait "$pid"; case_cleanup' EXIT
	wait_until 20 grep -q session.live "$work/extra.log"
}

a_new_value_that_is_lost_is_deleted() {
	local -a as=()
	with_client --ttl $((2 + SLOW / 2))s
	TREE=$work/tree COORDD_PID=$(cat "$work/extra/coordd.pid") on extra
}

a_write_that_is_lost_in_a_kill_raises_an_event() {
	local -a as=()
	with_client --supervise --writeback 1h
	TREE=$work/tree COORDD_PID=$(cat "$work/extra/coordd.pid") on extra
	wait_until 10 grep 'cache.write_lost key=".*/d/g" why=killed' "$work/extra.log"
}

# Checks V10.
each_kind_of_lost_change_raises_an_event_each_time() {
	local -a as=()
	with_client --ttl $((4 + SLOW / 2))s --writeback 1h
	TREE=$work/tree COORDD_PID=$(cat "$work/extra/coordd.pid") on extra
}

a_reader_hears_that_the_write_of_another_machine_is_lost() { on 2; }

# gets_no_worker NAME: the client uses a directory, which then changes.
gets_no_worker() {
	mkdir "$(mnt 1)/cache/$1"
	ls "$work/tree/cache/$1"
	: >"$(mnt 1)/cache/$1/f"
	cat "$work/tree/cache/$1/f"
	has_no_worker "$(cat "$work/extra/coordd.pid")"
}

noinotify_turns_it_off() {
	local -a as=()
	with_client -o noinotify,ro
	gets_no_worker off
	does_not_report "$work/extra" no_inotify
}

a_read_only_mount_reports_that_it_has_no_events() {
	local -a as=()
	with_client -o ro
	gets_no_worker read-only
	appears "$work/extra" no_inotify 'kernel: on .*read-only'
	advised_status_names "$work/extra" no_inotify 'kernel: on .*read-only'
}

# Without these capabilities, the kernel checks root's rights as those of any user.
without_the_right_to_write_an_event_is_attrib() {
	local -a as=(setpriv --bounding-set "-dac_override,-fowner")
	local dir=cache/foreign
	with_client
	install -d -o nobody "$(mnt 1)/$dir"
	python3 -B - "$work/tree/$dir" "$(mnt 1)/$dir" <<-PYTHON
		import os, sys
		sys.path.insert(0, "$SOURCE/tests/mount/inotify")
		from watch import Watch
		watch = Watch(d=sys.argv[1])
		os.mknod(sys.argv[2] + "/f")
		watch.take("d ATTRIB f")
	PYTHON
	appears "$work/extra" no_inotify 'kernel: on .*only IN_ATTRIB'
}

events_come_without_openat2() {
	local -a as=(python3 -B "$SOURCE/tests/mount/inotify/refuse.py" openat2)
	with_client
	TREE=$work/tree in_python a_moved_directory_keeps_its_watches extra
	TREE=$work/tree in_python a_watch_outlasts_a_reader_of_an_old_version extra
	does_not_report "$work/extra" no_inotify
	TREE=$work/tree in_python no_call_reaches_another_mount extra
}

# Checks V25.
a_mount_without_in_modify_reports_that() {
	local -a as=(python3 -B "$SOURCE/tests/mount/inotify/refuse.py" fallocate)
	with_client
	mkdir "$work/tree/cache/unmodified"
	echo 1 >"$(mnt 1)/cache/unmodified/f"
	appears "$work/extra" no_inotify 'kernel: on .*no IN_MODIFY'
}

a_watcher_hears_of_the_unmount_of_an_unused_tree() {
	local -a as=()
	with_client
	inotifywait -m --format %e -e unmount "$work/tree/cache" >"$work/heard" 2>&1 &
	wait_until 10 grep established "$work/heard"
	trap case_cleanup EXIT
	kill "$pid"
	wait "$pid"
	wait_until 10 grep UNMOUNT "$work/heard"
}

run_cases \
	changes_raise_the_events_of_a_local_disk \
	a_change_on_the_own_mount_is_reported_once \
	a_writer_is_heard_under_the_name_that_another_machine_gave \
	a_writer_that_came_before_the_event_is_heard_after_a_local_rename \
	the_last_event_of_a_name_fits_its_last_state \
	a_read_after_an_event_is_not_older \
	a_watch_outlasts_a_reader_of_an_old_version \
	a_flood_ends_with_the_last_state \
	a_busy_directory_does_not_delay_a_quiet_one \
	a_moved_directory_keeps_its_watches \
	inotifywait_prints_the_new_path_of_a_moved_directory \
	a_program_does_not_overtake_a_move \
	a_program_does_not_overtake_the_new_directory_of_a_commit \
	a_committed_value_has_not_moved \
	an_event_in_a_forgotten_parent_makes_no_rename_fail \
	a_move_waits_for_a_slow_request \
	an_open_substitute_keeps_its_lock_and_takes_no_watch \
	no_call_reaches_another_mount \
	events_wait_while_the_mount_is_read_only \
	a_restart_raises_the_waiting_events_first \
	watches_survive_a_restart_and_a_kill \
	the_events_of_a_commit_survive_a_kill \
	programs_run_and_keep_their_directory \
	a_blocked_directory_does_not_block_others \
	events_wait_while_the_mount_is_covered \
	a_machine_that_uses_no_value_starts_no_worker \
	a_new_value_that_is_lost_is_deleted \
	a_write_that_is_lost_in_a_kill_raises_an_event \
	each_kind_of_lost_change_raises_an_event_each_time \
	a_reader_hears_that_the_write_of_another_machine_is_lost \
	noinotify_turns_it_off \
	a_read_only_mount_reports_that_it_has_no_events \
	without_the_right_to_write_an_event_is_attrib \
	events_come_without_openat2 \
	a_mount_without_in_modify_reports_that \
	a_watcher_hears_of_the_unmount_of_an_unused_tree
