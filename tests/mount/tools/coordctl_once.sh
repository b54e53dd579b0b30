#!/usr/bin/env bash
# coordctl_once.sh - a periodic job runs once in its period, and its record says how it went.
# shellcheck disable=SC2016 # inner shells expand the variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

TZ=$(noon_zone)
export TZ

daily() { ctl lock run --once-per day "$@"; }

field() { ctl --json lock runs | jq -r --arg name "$1" "select(.name == \$name).$2"; } # JOB FIELD

problem_of() { status_file 1 problems | jq -r --arg key "once-per-day/$1" '.problems[] | select(.name == $key).text'; } # JOB

a_failed_job_is_not_run_again_without_waiting() {
	expect_status 3 daily -n bill -- sh -c 'exit 3'
	expect_status 1 daily -n bill -- sh -c 'exit 4'
	expect_status 9 daily --no-retry -E 9 bill -- sh -c 'exit 4'
	ctl lock runs | grep -E "^[0-9:]+ +1 +$(uname -n) +[0-9.]+s +failed \(3\) +day +bill$"
	daily bill true
	expect_equal "done" "$(field bill result)" "the result"
}

a_job_that_is_cut_short_is_not_done() {
	in_new_dir
	coordctl lock run --once-per day short -- sh -c 'trap "exit 0" TERM; echo $$ >pid; while :; do sleep 0.05; done' &
	has_begun
	expect_equal running "$(field short result)" "the result"
	expect_no_output "problems of a job that runs" problem_of short
	kill $!
	wait $!
	expect_equal stopped "$(field short result)" "the result"
	wait_until 10 eval "problem_of short | grep 'its last run failed'"
	expect_status 1 daily --no-retry short true
	expect_status 5 daily -n short -- sh -c 'exit 5'
}

warns_of() { jq -e --arg key "once-per-1s/$1" 'any(.problems[]; .name == $key)' "${2:-$(mnt 1)/status/problems}"; } # JOB [REPORT]

# has_run JOB CODE: the command first copies the problems to the file JOB. It does not run in the second of a success.
has_run() {
	rm -f "$1"
	ctl lock run --once-per 1s "$1" -- sh -c 'cat "$0" >"$1"; '"$2" "$(mnt 1)/status/problems" "$1" || true # as CODE says
	[ -s "$1" ]
}

FAILURES=('exit 3' 'kill -KILL $$' 'kill -TERM $$')

# stays_in_trouble JOB CODE: after a run of CODE, the job fails or misses a period. Then random runs fail, and one succeeds.
stays_in_trouble() {
	local failures

	wait_until 10 has_run "$1" "$2"
	wait_until 10 warns_of "$1"
	for ((failures = RANDOM % 3; failures > 0; failures--)); do
		has_run "$1" "${FAILURES[RANDOM % ${#FAILURES[@]}]}"
		warns_of "$1" "$1" || fail "$1: no warning during a run"
		warns_of "$1" || fail "$1: no warning after a failure"
	done
	has_run "$1" true
	warns_of "$1" "$1" || fail "$1: no warning before the success"
}

only_a_success_ends_a_warning_each_time() {
	need_mounts
	local code job n=0

	in_new_dir
	for code in true "${FAILURES[@]}"; do
		job=troubled$((++n))
		(
			seed_random $n
			stays_in_trouble "$job" "$code"
			stays_in_trouble "$job" "$code"
			ctl rm "once-per-1s/$job"
		) &
		process[$job]=$!
	done
	for job in "${!process[@]}"; do
		wait "${process[$job]}"
	done
}

a_job_that_does_not_start_or_end_is_not_done() {
	expect_status 127 daily missing /none
	expect_equal "not started" "$(field missing result)" "the result"
	expect_status 124 daily --max-time 0.1 endless sleep 1000
	expect_equal max-time "$(field endless result)" "the result"
	ctl lock runs | grep -E ' max-time .*endless$'
	expect_status 5 daily missing -- sh -c 'exit 5'
	expect_status 5 daily endless -- sh -c 'exit 5'
}

a_record_of_an_older_release_counts() {
	daily other true
	echo "$(date -d 0:00 +%s) done $(date '+%F %T') on n7" | ctl put once-per-day/old
	daily old false
	expect_equal n7 "$(field old host)" "the host"
}

# A machine that was cut off records its success when another has already run the job for the next period.
a_late_success_leaves_the_next_period_alone() {
	local today tomorrow

	today=$(date -d 0:00 +%s)
	tomorrow=$((today + 86400))
	printf '%s\n' "$tomorrow done" "{\"period\":$tomorrow,\"token\":\"0\",\"result\":\"done\"}" |
		daily late coordctl put once-per-day/late
	expect_equal "$tomorrow done" "$(ctl get once-per-day/late | sed -n 1p)" "the last success"
	printf '%s\n' 0 "{\"period\":$tomorrow,\"token\":\"0\",\"result\":\"failed\"}" |
		daily later coordctl put once-per-day/later
	expect_equal failed "$(field later result)" "the result"
	daily later false
}

periods_have_one_name_and_begin_on_time() {
	ctl lock run --once-per 360m six true
	ctl lock run --once-per 6h six false
	expect_equal "$(date -d 12:00 +%s)" "$(field six period)" "the start"
	ctl lock run --once-per week weekly true
	expect_equal "Mon 00:00" "$(date -d "@$(field weekly period)" '+%a %R')" "the start"
	ctl lock run --once-per month monthly true
	ctl lock run --once-per month monthly false
	expect_equal "$(date -d "$(date +%Y-%m-01)" +%s)" "$(field monthly period)" "the start"
	expect_status 2 ctl lock run --once-per 2d bad true
	expect_status 2 ctl lock run --no-retry bad true
	expect_status 2 daily --shared bad true
	expect_status 2 daily --max 2 bad true
}

# In this zone, summer time ends today at 1:00, and the clocks go back to 0:00. It is a file, because a rule in TZ
# cannot have a change on every day of the year.
a_day_with_two_midnights_begins_at_the_first() {
	local east=$((-(${TZ#DAY}))) midnight
	midnight=$(date -d 0:00 +%s)
	printf '%s\n' "Zone Twice $east - STD 2000" "$east 1 DST $(date '+%Y %b %-d') 1:00" "$east - STD" |
		PATH=$PATH:/usr/sbin zic -d "$work" -
	TZ=$work/Twice daily twice true
	expect_equal $((midnight - 3600)) "$(field twice period)" "the start"
}

a_job_of_a_user_runs_once_or_is_refused() {
	need_mounts
	local -a user=(setpriv --reuid 4711 --regid 4711 --clear-groups "$work/coordctl" lock run --once-per day)
	[ "$(id -u)" = 0 ] || skip "needs root, to be another user"
	chmod a+x "$work" "$cluster"
	cp "$BUILD/coordctl" "$work"
	daily of_root true
	expect_equal ran "$("${user[@]}" mine echo ran)" "the first run"
	"${user[@]}" mine false
	chmod 755 "$(mnt 1)/cache/once-per-day"
	expect_status 125 "${user[@]}" refused echo ran >"$work/said" 2>&1
	grep 'chmod 1777' "$work/said"
	expect_failure grep -x ran "$work/said"
}

cluster_up 1 --ttl 20s
run_cases \
	a_failed_job_is_not_run_again_without_waiting \
	a_job_that_is_cut_short_is_not_done \
	only_a_success_ends_a_warning_each_time \
	a_job_that_does_not_start_or_end_is_not_done \
	a_record_of_an_older_release_counts \
	a_late_success_leaves_the_next_period_alone \
	periods_have_one_name_and_begin_on_time \
	a_day_with_two_midnights_begins_at_the_first \
	a_job_of_a_user_runs_once_or_is_refused
