#!/usr/bin/env bash
# floods.sh - one team's costly requests are all served, and another team keeps its locks. No case judges a time:
# bench/flood.py does that, and tests/unit/node/permit_test.c counts the work.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

cluster_up 3 --ttl $((5 * SLOW))s

new_token() { (umask 077 && ctl --json token --name "$1" "${@:2}" | jq -r .token >"$work/$1"); } # NAME OPTION...

as() { api 1 "$2" -H "Authorization: Bearer $(cat "$work/$1")" -d "$3"; } # TOKEN PATH BODY

large() { python3 "$SOURCE/tests/mount/api/large_answers.py" "$1" "$(socket 1)"; } # WHAT

each_request_and_each_operation_of_the_mount_has_a_flood() {
	"$SOURCE/bench/flood.py" --list >"$work/floods"
	grep -x '/history/forget kept' "$work/floods"
	grep -x move_tree "$work/floods"
}

# Checks C24.
moves_and_erasures_at_once_are_all_served_and_cost_no_lock() {
	local node holder movers=() app
	app=$(value 1 app)
	mkdir -p "$app"/{1,2,3}/blue
	printf '%s\n' "$app"/{1,2,3}/blue/{1..100} | xargs -n 20 -P 15 mkdir
	ctl history --keep 1h app/
	new_token app --http --allow write:cache/app/
	exec {holder}>"$(lock 2 other-team)"
	flock "$holder"
	for node in 1 2 3; do
		(cd "$(value $node app/$node)" && for _ in 1 2 3; do mv blue green && mv green blue || exit; done) &
		movers+=($!)
	done
	curl -s -f -Z --parallel-immediate -H "Authorization: Bearer $(cat "$work/app")" -d '{"key":"app"}' \
		"$(url 1)/history/forget?[1-12]" >"$work/answers"
	for node in "${movers[@]}"; do wait "$node"; done
	expect_equal 12 "$(grep -c erased "$work/answers")" "erasures"
	answers 200 '.histories[0].entries == 3 * 6 * 2 * 101' post 3 /history/changes '{"key":"app"}'
	expect_failure flock -n "$(lock 3 other-team)" true
	exec {holder}>&-
	ctl history --keep 0 app/
}

# Checks V36.
the_histories_of_a_token_stay_within_its_quota() {
	mkdir "$(value 1 team-a)" "$(value 1 team-b)" "$(value 1 team-c)"
	new_token team --http --allow write:cache/team- --quota 10M
	answers 507 '.message | test("quota")' as team /history/set '{"key":"team-a","keep":60,"max_bytes":11000000}'
	answers 200 . as team /history/set '{"key":"team-a","keep":60,"max_bytes":4194304}'
	answers 200 . as team /history/set '{"key":"team-b","keep":60}'
	answers 200 '.histories[0].max_bytes == 6291456' as team /history/changes '{"key":"team-b"}'
	answers 507 . as team /history/set '{"key":"team-c","keep":60}'
	ctl history --keep 1h team-c/
	answers 200 '.histories[0].max_bytes == 67108864' as team /history/changes '{"key":"team-c"}'
}

a_listing_of_several_turns_is_whole_and_can_be_watched() { large listing; }

a_renewal_lists_all_locks_of_a_large_lease() { large renewal; }

run_cases \
	each_request_and_each_operation_of_the_mount_has_a_flood \
	moves_and_erasures_at_once_are_all_served_and_cost_no_lock \
	the_histories_of_a_token_stay_within_its_quota \
	a_listing_of_several_turns_is_whole_and_can_be_watched \
	a_renewal_lists_all_locks_of_a_large_lease
