# shellcheck shell=bash
# results.sh - the part of tests/run.sh that counts the results, and prints the summary.
# shellcheck disable=SC2154 # variables of run.sh

passed=0
failed=0
skipped=0
failures=()
skips=() # without those that need mounts
times=() # "SECONDS LABEL"
EXPECTED_SKIPS=${COORDFS_EXPECTED_SKIPS:-}
unset COORDFS_EXPECTED_SKIPS # some tests run this script

ok() {
	echo "ok $*"
	passed=$((passed + 1))
}

not_ok() {
	echo "not ok $*"
	failed=$((failed + 1))
	failures+=("$*")
}

skip() {
	if [ -n "$EXPECTED_SKIPS" ] && ! grep -q -E -f <(sed '/^#/d; /^$/d' "$EXPECTED_SKIPS") <<<"$*"; then
		not_ok "$* (skipped, for a reason that is not in $EXPECTED_SKIPS)"
		return
	fi
	echo "skip $*"
	skipped=$((skipped + 1))
	[[ $* == *": needs mounts ("* ]] || skips+=("$*")
}

report_skips() {
	[ "${#skips[@]}" = 0 ] || printf 'skipped: %s\n' "${skips[@]}"
	if [ "$skipped" != "${#skips[@]}" ]; then
		echo "skipped: $((skipped - ${#skips[@]})) tests and cases that need mounts, because $MOUNT_OBSTACLE."
	fi
}

indent() { sed 's/^/  /'; }

note_time() { times+=("$1 $2"); } # SECONDS LABEL

report_slowest() {
	[ "${#times[@]}" -gt 1 ] || return 0
	printf '%s\n' "${times[@]}" | sort -r -n | sed -n -E '1,5 s/^([^ ]+) (.*)/slow: \2 (\1 s)/p'
}

summary() {
	report_slowest
	report_skips
	[ "$failed" = 0 ] || printf 'failed: %s\n' "${failures[@]}"
	resume_report
	if [ "$skipped" != 0 ]; then
		echo "$passed passed, $failed failed, $skipped skipped"
	else
		echo "$passed passed, $failed failed"
	fi
}
