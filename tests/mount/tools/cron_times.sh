#!/usr/bin/env bash
# cron_times.sh - `coordctl cron --check` finds the right times. It needs no node.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

PATH=$BUILD:$PATH
python3 -c 'import croniter' 2>/dev/null || skip_all "no Python module croniter"

generated_schedules_have_the_times_of_croniter() { "$SOURCE/tests/mount/tools/cron_times.py" expressions "$SEED"; }

a_change_of_the_clocks_is_handled_as_by_cron() { "$SOURCE/tests/mount/tools/cron_times.py" changes "$SEED"; }

the_example_of_the_manual_prints_what_it_shows() {
	local command
	awk '/^```$/ && n { exit } n; /^```crontab jobs$/ { n = 1 }' "$SOURCE/docs/guide/cron.md" >"$work/crontab"
	awk '/^```$/ && n { exit } n; /^```console$/ { n = 1 }' "$SOURCE/docs/guide/cron.md" >"$work/example"
	command=$(sed -n "1 { s/^\$ //; s|/etc/cron.coordfs/root|$work/crontab|; p }" "$work/example")
	eval "$command" | diff <(tail -n +2 "$work/example") -
}

checked_names() { coordctl --json cron --check "$1" | jq -r .name | xargs; } # FILE

no_name_is_printed_that_depends_on_earlier_edits() {
	printf '%s\n' '# name: backup' '@daily true' '@daily fetch-orders' >"$work/names"
	expect_equal "backup fetch-orders-3dd5166b" "$(checked_names "$work/names")" "the names"
	sed -i 1iCRONTAB_NAME=shop "$work/names"
	expect_equal "shop/backup null" "$(checked_names "$work/names")" "the names in a named crontab"
}

a_wrong_line_is_named() {
	printf '%s\n' '@daily true' '@reboot true' >"$work/wrong"
	expect_status 2 coordctl cron --check "$work/wrong" 2>"$work/said"
	grep "wrong: line 2: @reboot" "$work/said"
	expect_status 2 coordctl --socket "$work/no-node" cron "$work/missing" 2>"$work/said"
	grep "missing: it cannot be read" "$work/said"
}

likely_mistakes_are_named() {
	printf '%s\n' '# max_time: 2h' '# note: none' '@daily dump | gzip' "@daily grep 'a|b' || true" '@daily root true' '@daily a' '@hourly a' \
		'# name: b' '@hourly /bin/a b' >"$work/odd"
	coordctl cron --check "$work/odd" 2>"$work/said"
	grep "line 1 sets nothing: is '# max-time:' meant" "$work/said"
	grep "line 3 has a pipe" "$work/said"
	grep "line 5 names a user" "$work/said"
	grep "lines 6 and 7 have the same command" "$work/said"
	grep "line 7 has the schedule and program of line 9" "$work/said"
	expect_equal 5 "$(wc -l <"$work/said")" "warnings"
	printf '%s\n' '@daily root true' '@daily nobody true' >"$work/system"
	expect_status 2 coordctl cron --check "$work/system" 2>"$work/said"
	grep "names a user in each line.*full path" "$work/said"
}

a_last_line_without_a_newline_counts_with_a_warning() {
	printf '@daily true\n@daily clean /srv' >"$work/cut"
	coordctl cron --check "$work/cut" >"$work/shown" 2>"$work/said"
	grep "line 2: @daily clean /srv" "$work/shown"
	grep "line 2 ends without a newline" "$work/said"
}

variables_without_their_effect_are_named() {
	# shellcheck disable=SC2016 # the job expands it
	printf '%s\n' CRON_NOTFY=page CRONTAB_NAM=shop CRON_SECRET=1 TZ=Asia/Tokyo '@daily echo "$CRON_SECRET"%say "so"' CRON_NOTIFY=page >"$work/odd"
	coordctl cron --check "$work/odd" >"$work/shown" 2>"$work/said"
	grep "CRON_NOTFY is only passed on" "$work/said"
	grep "CRONTAB_NAM is only passed on" "$work/said"
	grep "CRON_NOTIFY is below all jobs" "$work/said"
	grep "line 5 has TZ" "$work/said"
	expect_equal 4 "$(wc -l <"$work/said")" "warnings"
	grep '@daily echo ".CRON_SECRET"$' "$work/shown"
	grep -x ' *say "so"' "$work/shown"
	printf '%s\n' CRONTAB_NAME=shop CRON_NOTIFY=page TZ=UTC CRON_TZ=UTC '@daily true' >"$work/right"
	coordctl cron --check "$work/right" 2>"$work/said"
	test ! -s "$work/said"
}

# shellcheck disable=SC2016 # nothing is to expand them
each_mistake_of_a_setting_is_named() {
	local name
	printf '%s\n' CRONNOTIFY=page CRONTZ=UTC CRONTABNAME=shop CORN_TZ=UTC CRONITOR_KEY=1 'PATH=/opt/bin:$PATH' 'TOOLS=${PATH}:/opt' \
		'OTHER=$PATHS' 'CRON_NOTIFY=PATH=$PATH:/opt page' '# retrys: 2' '# graec: 1h' '@daily true' CRON_TZ=UTC >"$work/odd"
	coordctl cron --check "$work/odd" 2>"$work/said"
	for name in CRONNOTIFY CRONTZ CRONTABNAME CORN_TZ; do
		grep "$name is only passed on" "$work/said"
	done
	grep -F 'PATH has $PATH' "$work/said"
	grep -F 'TOOLS has $PATH' "$work/said"
	grep "line 10 sets nothing: is '# retries:' meant" "$work/said"
	grep "line 11 sets nothing: is '# grace:' meant" "$work/said"
	grep "CRON_TZ is below all jobs" "$work/said"
	expect_equal 9 "$(wc -l <"$work/said")" "warnings"
}

run_cases generated_schedules_have_the_times_of_croniter a_change_of_the_clocks_is_handled_as_by_cron \
	the_example_of_the_manual_prints_what_it_shows a_wrong_line_is_named likely_mistakes_are_named \
	no_name_is_printed_that_depends_on_earlier_edits variables_without_their_effect_are_named each_mistake_of_a_setting_is_named \
	a_last_line_without_a_newline_counts_with_a_warning
