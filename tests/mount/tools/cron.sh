#!/usr/bin/env bash
# cron.sh - `coordctl cron` runs each line once for each of its times, and says when it does not.
#
#   COORDFS_CRON_JOBS  how many idle jobs must cost nothing (default 200)
# shellcheck disable=SC2016 # the shells of the jobs expand the variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"
# shellcheck source=tests/lib/cron.sh
. "$SOURCE/tests/lib/cron.sh"

# Checks L11.
each_time_has_one_run() {
	local time
	begin
	write crontab '# name: tick' '@every 1s echo $COORDFS_TIME >>times; mkdir running && sleep 0.1 && rmdir running'
	serve 1 && serve 2 && serve 3
	wait_until 20 has_lines_at_least times 6
	ctl cron pause tick
	wait_until 10 job_is tick '.last.result == "done" and .state == "paused"'
	stop 1 2 3
	expect_no_output "times with two runs" repeated_lines times
	ctl --json cron log tick >entries
	for time in $(seq "$(head -n 1 times)" "$(tail -n 1 times)"); do # a busy machine may be late
		grep -x "$time" times || jq -e -s "any(.result == \"missed\" and .time <= $time and $time < .until)" entries
	done
	jq -e -s 'all(.result == "done" or .result == "missed")' entries
}

a_job_gets_what_cron_gives_it() {
	begin
	write crontab 'SHELL=/bin/bash' 'WORD = "a b"' '# name: env' \
		"$NEVER"' { echo "$WORD $COORDFS_JOB ${BASH##*/} \%"; cat; } >got; echo out; echo err >&2%one%two'
	serve 1
	start env
	wait_until 10 job_is env '.last.result == "done"' # the log has the result before the record
	results_are env "done"
	lines_are got "a b env bash % one two"
	expect_equal "out err" "$(ctl --json cron log env | jq -r .output | xargs)" "the output"
	grep -x out said1
	ctl cron log env | grep -E '^([-0-9 ]*[0-9]{2}:[0-9]{2}:[0-9]{2} +){2}n1 +[0-9.]+s +done$'
	ctl cron list | grep -E '^0 0 30 2 \*.* n1 +done +- +well +env$'
	wait_until 10 metrics_show_success env
	expect_no_output "jobs of --once-per" ctl --json lock runs
}

# Until the record has a notification, a stop makes another machine repeat it.
has_told() { [ "$(ctl get "once-per-cron/$1" | tail -n 1 | jq -r '.told // "well"')" = "$2" ]; } # NAME REASON

a_failure_is_told_once_and_so_is_its_end() {
	begin
	write crontab "$NOTIFY" '# name: backup' '# retries: 1' '# retry-delay: 1s' "$NEVER test -e well || { echo no database; exit 3; }"
	serve 1 && serve 2 && serve 3
	start backup
	wait_until 10 test -s news
	appears 2 cron_job 'cron job backup: its last run failed'
	expect_status 1 ctl_on 2 status --check
	ctl status
	expect_equal "failed failed" "$(results backup)" "the runs"
	grep -x 'no database' news
	follow_advice 2 cron_job 'cron log' | grep 'no database'
	touch well
	ctl cron log once-per-cron/backup
	wait_until 10 follow_advice 2 cron_job 'cron run'
	wait_until 10 grep 'backup is well again' news
	goes 2 cron_job
	wait_until 10 has_told backup well
	stop 1 2 3
	lines_are told "backup failed backup well"
	becomes_well 1
	status_file 1 problems | jq -e '.total > 0' || ctl status --check # the kernel may lack something
}

# Checks L11, L27.
a_run_whose_machine_dies_is_repeated() {
	local first second
	begin
	write crontab '# name: long' "$NEVER"' echo $MACHINE $COORDFS_TIME >>runs; test -e enough || sleep 1000'
	serve 1 && serve 2 && serve 3
	start long
	wait_until 10 test -s runs
	read -r first _ <runs
	stop "$first"
	wait_until 10 has_lines_at_least runs 2
	read -r second _ < <(tail -n 1 runs)
	touch enough
	mc kill "$second"
	kill -KILL "${services[$second]}"
	wait_until 30 has_lines_at_least runs 3
	mc start "$second"
	wait_until 10 results_are long "stopped lost done"
	expect_equal "3 1" "$(cut -d ' ' -f 1 runs | sort -u | wc -l) $(cut -d ' ' -f 2 runs | sort -u | wc -l)" "machines and times"
}

# As if the job's record had been written a day ago.
age_by_a_day() { # NAME
	local record
	record=$(ctl get "once-per-cron/$1")
	ctl put "once-per-cron/$1" "$(head -n 1 <<<"$record" && tail -n 1 <<<"$record" | jq -c '(.from, .next, .due) -= 86400')"
}

# The jobs have never run. Their time has just passed when the service starts, so no run races with its stop.
# Checks L11.
a_miss_is_noticed_while_nothing_runs() {
	local daily
	begin
	daily=$(date -u -d '1 minute ago' '+%-M %-H * * *')
	write crontab CRON_TZ=UTC "$NOTIFY" '# name: missed' '# grace: 1s' "$daily touch wrong" '# name: late' '# grace: 1d' "$daily echo >>made-up"
	serve 1
	wait_until 10 job_is late .next
	stop 1
	age_by_a_day missed && age_by_a_day late
	appears 2 cron_job 'cron job missed: it has missed its time'
	job_is missed '.state == "missed"'
	serve 2 && serve 3
	wait_until 10 grep 'missed has missed its time' news
	wait_until 10 results_are late "done"
	wait_until 10 has_told missed missed
	stop 2 3
	lines_are told "missed missed"
	expect_equal "missed 1" "$(results missed) $(wc -l <made-up)" "the log, and the runs of the other job"
	test ! -e wrong
	reports 2 cron_job 'cron job missed'
	follow_advice 2 cron_job 'cron forget'
	goes 2 cron_job
}

a_run_that_hangs_is_told_and_has_a_limit() {
	begin
	write crontab "$NOTIFY" '# name: hangs' '# grace: 1s' '@every 1s echo >>runs; sleep 1000' \
		'# name: limited' '# max-time: 1s' "$NEVER sleep 1000"
	serve 1
	start limited
	wait_until 10 grep 'an earlier run has not ended' news
	wait_until 10 grep -x 'limited failed' told
	wait_until 10 test -s runs
	expect_equal "max-time 1" "$(results limited) $(wc -l <runs)" "the result, and the runs of the other job"
}

a_stop_during_a_notice_starts_no_run() {
	begin
	write crontab 'CRON_NOTIFY=touch telling; sleep 1000' '# name: hangs' "# grace: ${SLOW}s" '@every 1s echo >>runs; sleep 1000'
	serve 1
	wait_until 10 test -e telling
	stop 1
	expect_equal 1 "$(wc -l <runs)" "runs"
}

a_record_from_a_cluster_with_larger_tokens_counts() {
	begin
	write crontab '# name: copied' "$NEVER true"
	serve 1
	start copied
	wait_until 10 job_is copied '.last.result == "done"'
	stop 1
	ctl get once-per-cron/copied | sed -E 's/"token":"[0-9]+"/"token":"9000000000000000000"/' | ctl put once-per-cron/copied
	serve 1
	start copied
	wait_until 10 results_are copied "done done"
}

an_edit_takes_effect_unless_it_is_broken() {
	begin
	write a '# name: kept' "$NEVER echo old >>ran" '# name: dropped' "$NEVER true"
	cp a b
	serve 1 a && serve 2 b
	wait_until 10 machines_with dropped 2
	stop 2
	write a '# name: kept' '61 * * * * echo broken >>ran'
	wait_until 10 grep 'line 3: the minute.*go on as before' said1
	start kept
	wait_until 10 lines_are ran old
	write a '# name: kept' "$NEVER echo new >>ran"
	wait_until 10 machines_with dropped 1
	start kept
	wait_until 10 lines_are ran "old new"
	job_is dropped true # the machine that is down has it
	cp a b
	serve 2 b
	wait_until 10 is_unknown dropped
}

machines_that_disagree_are_a_problem() {
	begin
	write crontab '# name: backup' '0 2 * * * true'
	TZ=Asia/Tokyo serve 1
	wait_until 10 job_is backup '.zone == "Asia/Tokyo"'
	TZ=UTC serve 2
	appears 3 cron_schedule 'cron job backup: its machines disagree'
	follow_advice 3 cron_schedule 'cron list' | grep '^backup: the crontab or the time zone of n1 '
	write crontab CRON_TZ=Europe/Berlin '# name: backup' '0 2 * * * true'
	wait_until 10 machines_with Berlin 2
	goes 3 cron_schedule
	job_is backup '.zone == "Europe/Berlin"'
}

# The programs that would send the mail and the request are this test's own.
the_notices_of_the_manual_work() {
	local -a lines
	begin
	mkdir bin
	printf '#!/bin/sh\n{ echo "$*"; cat; } >>%s/${0##*/}.got\n' "$PWD" | tee bin/mail bin/curl >bin/sendmail
	chmod +x bin/*
	mapfile -t lines < <(grep '^CRON_NOTIFY=' "$SOURCE/docs/guide/cron.md")
	write crontab "${lines[0]}" '# name: a' "$NEVER echo 'no \"disk\"'; false" "${lines[1]}" '# name: b' "$NEVER echo 'no \"disk\"'; false" \
		CRON_NOTIFY= MAILTO=ann@example.com '# name: silent' "$NEVER true" '# name: report' "$NEVER seq 5000"
	PATH=$PWD/bin:$PATH serve 1
	start silent
	wait_until 10 results_are silent "done"
	start a && start b && start report
	wait_until 10 grep -x 'no "disk"' mail.got
	grep -x -e '-s cron job a: failed ops@example.com' mail.got
	wait_until 10 eval "tail -n +2 curl.got | jq -e '.job == \"b\" and .reason == \"failed\" and (.text | contains(\"no \\\"disk\\\"\"))'"
	wait_until 10 grep -x 5000 sendmail.got
	expect_equal "To: ann@example.com" "$(grep '^To: ' sendmail.got)" "the mails"
	expect_equal 5000 "$(grep -c -x '[0-9]\+' sendmail.got)" "lines of the output"
}

a_job_belongs_to_its_user() {
	local -a as_nobody=(setpriv --reuid 65534 --regid 65534 --clear-groups)
	[ "$(id -u)" = 0 ] || skip "not root"
	need_peer_credentials
	begin
	chmod a+x "$work" "$cluster" "$cluster/node1"
	chmod a+rwx .
	cp "$BUILD/coordctl" .
	write crontab '# name: own' "$NEVER echo secret"
	"${as_nobody[@]}" ./coordctl --socket "$cluster/node1/http.sock" cron crontab &
	wait_until 10 "${as_nobody[@]}" ./coordctl --socket "$cluster/node1/http.sock" cron run own
	wait_until 10 results_are own "done"
	as_nobody[2]=4711
	expect_status 125 "${as_nobody[@]}" ./coordctl --socket "$cluster/node1/http.sock" cron pause own
	"${as_nobody[@]}" ./coordctl --socket "$cluster/node1/http.sock" cron log own >entries
	expect_failure grep secret entries
	ctl cron pause own
	ctl cron log own | grep '^ *secret'
	ctl cron resume own
	job_is own '.state == "well"'
}

ticks_of() { awk '{ sum += $14 + $15 + $16 + $17 } END { print sum }' "/proc/$1/stat" "/proc/$(pgrep -P "$1")/stat"; } # PID

uses_no_processor() { # PID
	local before
	before=$(ticks_of "$1")
	sleep 3 # the time that is measured
	[ $(($(ticks_of "$1") - before)) -le 1 ]
}

idle_jobs_cost_nothing() {
	local jobs=${COORDFS_CRON_JOBS:-200}
	begin
	seq -f "$NEVER echo %g" "$jobs" >"crontab"
	serve 1
	wait_until 60 machines_with '|600' 1
	expect_equal "$jobs" "$(ctl --json cron list | wc -l)" "jobs"
	wait_until 10 uses_no_processor "${services[1]}"
	expect_equal 1 "$(pgrep -c -P "${services[1]}")" "child processes"
}

cluster_up 3
run_cases each_time_has_one_run a_job_gets_what_cron_gives_it a_failure_is_told_once_and_so_is_its_end \
	a_run_whose_machine_dies_is_repeated a_miss_is_noticed_while_nothing_runs a_run_that_hangs_is_told_and_has_a_limit \
	a_stop_during_a_notice_starts_no_run a_record_from_a_cluster_with_larger_tokens_counts \
	an_edit_takes_effect_unless_it_is_broken machines_that_disagree_are_a_problem the_notices_of_the_manual_work \
	a_job_belongs_to_its_user idle_jobs_cost_nothing
