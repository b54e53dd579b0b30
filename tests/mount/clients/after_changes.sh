#!/usr/bin/env bash
# after_changes.sh - when a change has returned on one machine, no server and no client answers from the state before it.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

[ "$(id -u)" = 0 ] || skip_all "calls of other users need root"
chmod 755 "$work"
cluster_up 3
mc up --clients 1 >"$work/up.log" 2>&1 || fail "no client: $(cat "$work/up.log")"

check() { "$SOURCE/tests/mount/clients/after_changes.py" "$cluster" "$1"; }

a_push_goes_to_the_queue_that_has_the_name() { check renamed_queue; }

touch_makes_a_removed_queue_again() { check removed_queue; }

a_queue_has_its_new_mode() { check mode_of_queue; }

a_lock_is_not_refused_for_its_old_mode() { check mode_of_lock; }

# Checks V13.
the_time_of_a_directory_changes_with_its_names() { check time_of_directory; }

python_imports_a_module_that_was_just_added() { check added_module; }

http_reads_in_the_directory_that_has_the_name() { check renamed_directory; }

# Checks V2.
http_changes_nothing_in_a_moved_directory() { check changes_in_renamed_directory; }

# The successor must not repeat a rename that only waits to be answered.
renames_of_a_queue_go_on_through_a_restart() {
	touch "$(queue 1 a)"
	while [ ! -e "$work/restarted" ]; do
		mv "$(queue 1 a)" "$(queue 1 b)"
		mv "$(queue 1 b)" "$(queue 1 a)"
	done &
	mc restart 1
	touch "$work/restarted"
	wait $!
}

the_time_of_cache_stays_through_touch_and_a_restart() {
	local before

	before=$(stat -c %y "$(mnt 1)/cache")
	touch "$(mnt 1)/cache"
	expect_equal "$before" "$(stat -c %y "$(mnt 1)/cache")" "the time after touch"
	mc restart c1
	expect_equal "${before%.*}" "$(stat -c %y "$(mnt c1)/cache" | cut -d. -f1)" "the time from a snapshot"
}

run_cases \
	a_push_goes_to_the_queue_that_has_the_name \
	touch_makes_a_removed_queue_again \
	a_queue_has_its_new_mode \
	a_lock_is_not_refused_for_its_old_mode \
	the_time_of_a_directory_changes_with_its_names \
	python_imports_a_module_that_was_just_added \
	http_reads_in_the_directory_that_has_the_name \
	http_changes_nothing_in_a_moved_directory \
	renames_of_a_queue_go_on_through_a_restart \
	the_time_of_cache_stays_through_touch_and_a_restart
