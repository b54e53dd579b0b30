#!/usr/bin/env bash
# old_names.sh - a mount forgets the names that exist no more, and nothing that programs use.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

# The calls that raise inotify events would remove and rename names first.
cluster_up 2 --ttl $((20 * SLOW))s -o noinotify
HELPER=$SOURCE/tests/mount/cache/old_names.py

check() { python3 "$HELPER" "$1" "$(mnt 1)" "$(mnt 2)" "${@:2}"; } # CASE [ARGUMENT]

kib() { awk '$1 == "RssAnon:" { print $2 }' "/proc/$(node_pid 1)/status"; }

# Each name once took 600 bytes.
memory_does_not_grow_with_the_names_of_locks() {
	local before

	if grep -q 'lib[at]san\|__asan_init' "$COORDFS_COORDD"; then
		skip "a sanitizer keeps freed memory"
	fi
	python3 "$HELPER" churn "$(mnt 1)" 1000
	before=$(kib)
	python3 "$HELPER" churn "$(mnt 1)" 5000
	note "5,000 names have left $(($(kib) - before)) KiB"
	[ $(($(kib) - before)) -lt 1800 ]
}

names_that_another_node_has_removed_are_dropped() { check dropped; }

so_are_those_from_before_a_restart() { check dropped "'$BUILD/coordctl' --socket '$cluster/node1/http.sock' restart"; }

a_large_removed_value_is_dropped_without_new_names() { check bytes; }

names_in_a_forgotten_directory_leave_no_error_in_the_log() {
	check forgotten
	expect_failure grep '^fuse: ' "$cluster"/node*/coordd.log
}

open_files_working_directories_locks_and_watches_stay() { check used; }

mounts_in_the_tree_and_of_its_files_stay() {
	unshare --mount true || skip "no mount namespace can be made"
	unshare --mount python3 "$HELPER" mounted "$(mnt 1)" "$(mnt 2)"
}

run_cases \
	memory_does_not_grow_with_the_names_of_locks \
	names_that_another_node_has_removed_are_dropped \
	so_are_those_from_before_a_restart \
	a_large_removed_value_is_dropped_without_new_names \
	names_in_a_forgotten_directory_leave_no_error_in_the_log \
	open_files_working_directories_locks_and_watches_stay \
	mounts_in_the_tree_and_of_its_files_stay
