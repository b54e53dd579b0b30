#!/usr/bin/env bash
# defaults.sh - a server and a client without options have the limits that the manual states, and so have their successors.
# Other tests shorten times and sizes, so each folder must also have a test in CI that gives no option.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/mount/lists.sh
. "$SOURCE/tests/mount/lists.sh"

[ -z "${COORDFS_STORE:-}${COORDFS_ON_CLIENTS:-}" ] || skip_all "it needs a cluster without options"
cluster_up 1
mc up --clients 1 >"$work/up.log" 2>&1 || fail "no client: $(cat "$work/up.log")"

GIB=$((1 << 30))

# inotify/ needs a short --worry-after. The tests of watchers/ get the same events.
each_folder_has_a_test_in_ci_without_options() {
	local folder

	printf '%s\n' "$RELEASE $APART $NAME" | xargs -n 1 >"$work/left-out"
	for folder in "$SOURCE"/tests/mount/*/; do
		[[ $folder != */inotify/ ]] || continue
		matching_lines -l -x -E 'cluster_up [0-9]+' "$folder"*.sh | sed 's|.*/||; s/\.sh$//' >"$work/plain"
		[ -n "$(lines_not_in "$work/left-out" "$work/plain")" ] || fail "each test of CI in $folder gives coordd an option"
	done
}

options_of() { tr '\0' '\n' <"/proc/$(node_pid "$1")/cmdline" | grep '^-' | sort | xargs; } # MACHINE

the_fixture_gives_only_places_and_secrets() {
	expect_equal "--dir --http --id --listen --mount --peers --secret-file" "$(options_of 1)" "the options of a server"
	expect_equal "--client-token --connect --dir --mount" "$(options_of c1)" "the options of a client"
}

# with_successors CHECK: checks the server and the client, and again after a restart and after a kill of each.
with_successors() {
	local machine

	for machine in 1 c1; do
		"$1" "$machine"
		ctl_on "$machine" restart
		"$1" "$machine"
		kill_coordd_of "$machine"
		mc start "$machine"
		"$1" "$machine"
	done
}

reported() { status_file "$1" "$2" | jq -c "$3"; } # MACHINE REPORT FILTER

has_the_default_limits() { # MACHINE
	expect_equal "[5000]" "$(reported "$1" sessions '[.sessions[].ttl_ms] | unique')" "the TTL of the server"
	expect_equal "[5000]" "$(reported "$1" clients '[.clients[].ttl_ms] | unique')" "the TTL of the client"
	expect_equal "$GIB" "$(reported "$1" queues .store_quota)" "the quota"
	expect_equal $((256 << 20)) "$(reported "$1" cache .cache_size)" "the size of the cache"
}

the_reports_have_the_default_limits() { with_successors has_the_default_limits; }

push_mib() { # COUNT
	head -c "$1M" /dev/zero | tr '\0' x | fold -w 65535 | dd of="$(queue 1 long)" bs=512k iflag=fullblock status=none
}

has_snapshot() { [ "$(raft 1 .snapshot)" -gt "$1" ]; } # INDEX

quota_has_moved() { [ "$(reported "$1" queues ".store_quota != $GIB")" = true ]; } # MACHINE

quota_follows_the_disk() { wait_until 10 quota_has_moved "$1"; } # MACHINE

a_long_queue_goes_to_disk_and_the_quota_follows() {
	local before

	before=$(raft 1 .applied)
	push_mib 60
	expect_failure has_snapshot "$before"
	push_mib 5
	wait_until 20 has_snapshot "$before"
	[ "$(du -sm "$cluster/node1/backlog" | cut -f 1)" -ge 32 ] || fail "the queue is not on disk"
	with_successors quota_follows_the_disk
	expect_equal $((65 << 20)) "$(tr -d '\n' <"$(queue 1 long@drain)" | wc -c)" "the bytes of the jobs"
}

run_cases \
	each_folder_has_a_test_in_ci_without_options \
	the_fixture_gives_only_places_and_secrets \
	the_reports_have_the_default_limits \
	a_long_queue_goes_to_disk_and_the_quota_follows
