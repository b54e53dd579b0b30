#!/usr/bin/env bash
# crontabs.sh - names, owners and versions of crontabs, and what surrounds a run of `coordctl cron`.
# shellcheck disable=SC2016 # the shells of the jobs expand the variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"
# shellcheck source=tests/lib/cron.sh
. "$SOURCE/tests/lib/cron.sh"

jobs_are() { [ "$(ctl --json cron list | jq -r .name | sort | xargs)" = "$1" ]; } # NAMES

has_one_job() { [ "$(ctl ls "$1" | grep -c -v @)" = 1 ]; } # DIRECTORY

# Checks L11.
a_line_stays_one_job_through_its_name_and_its_edits() {
	local tick='@every 1s echo $COORDFS_TIME >>ticks; touch'
	begin
	write a "$tick first" && cp a b
	serve 1 a && serve 2 b
	wait_until 20 test -e first
	wait_until 10 machines_with '|600' 2
	write a CRONTAB_NAME=shop "$tick first"
	appears 3 cron_schedule 'crontab on n2: a crontab with a name has taken over'
	ticks_on
	cp a b
	goes 3 cron_schedule
	write a CRONTAB_NAME=shop "$tick second"
	appears 3 cron_schedule 'crontab shop on n2: the copies differ.* the copy on "n1"'
	wait_until 20 test -e second
	rm first
	stop 2 && serve 2 b # a restart is no edit
	ticks_on
	test ! -e first
	cp b a
	wait_until 20 test -e first
	goes 3 cron_schedule
	wait_until 20 has_one_job once-per-cron.shop
	expect_no_output "times with two runs" repeated_lines ticks
}

the_user_decides_where_the_pause_of_an_edited_line_goes() {
	local name other
	begin
	write crontab CRONTAB_NAME=shop "$NEVER echo purge" '# name: kept' "$NEVER true"
	serve 1
	wait_until 20 eval 'ctl cron list | grep shop/echo-'
	name=$(ctl cron list | grep -o 'shop/echo-.*')
	ctl cron pause "$name"
	write crontab CRONTAB_NAME=shop "$NOTIFY" "$NEVER echo other" "$NEVER echo purge more" '# name: kept' "$NEVER true again"
	appears 2 cron_schedule 'crontab shop on n1: a paused line was edited'
	status_file 2 problems | jq -e 'all(.problems[]; .advice | contains(" NAME`") | not)'
	name=$(job_with purge) other=$(job_with other)
	wait_until 10 grep "job $other is paused" news
	job_is "$name" '.state == "paused"'
	job_is "$other" '.state == "paused"'
	job_is shop/kept '.state == "well"'
	ctl cron pause "$name"
	ctl cron resume "$other"
	goes 2 cron_schedule
	write crontab CRONTAB_NAME=shop "$NOTIFY" '# name: purge' "$NEVER echo purge more" '# name: other' "$NEVER echo other"
	wait_until 20 jobs_are "shop/other shop/purge"
	wait_until 10 job_is shop/purge '.state == "paused"'
	job_is shop/other '.state == "well"'
}

equal_lines_are_told_apart_by_the_values_of_their_variables() {
	local line="$NEVER"' echo $DB >>runs' name
	begin
	write crontab CRONTAB_NAME=shop DB=b DB_PORT=1 "$line"
	serve 1
	wait_until 20 eval 'ctl cron list | grep shop/echo-'
	name=$(ctl cron list | grep -o 'shop/echo-.*')
	write crontab CRONTAB_NAME=shop DB_PORT=1 DB=a "$line" DB=b "$line"
	wait_until 20 job_is "$name-2" true
	start "$name"
	wait_until 10 test -s runs
	lines_are runs b
}

a_name_keeps_the_pause_and_the_log() {
	local -a job=('# name: backup' "$NEVER echo saved")
	begin
	write crontab "${job[@]}"
	serve 1
	start backup
	wait_until 10 job_is backup '.last.result == "done"'
	ctl cron pause backup
	write crontab CRONTAB_NAME=shop "${job[@]}"
	wait_until 20 job_is shop/backup true
	is_unknown once-per-cron/backup
	job_is shop/backup '.state == "paused"'
	ctl cron log backup | grep '^ *saved'
	wait_until 10 metrics_show_success shop/backup
	expect_no_output "jobs of --once-per" ctl --json lock runs
	write crontab CRONTAB_NAME=store "${job[@]}"
	appears 2 cron_schedule 'crontab shop on n1: its last edit is refused'
	ctl cron list | grep 'CRONTAB_NAME has changed'
	write crontab CRONTAB_NAME=shop "${job[@]}"
	goes 2 cron_schedule
}

different_lines_with_one_name_are_a_problem_until_their_crontabs_have_names() {
	local -a job=('# name: dump' "$NEVER"' touch $DB; false')
	begin
	write a DB=shop "${job[@]}" && write b DB=crm "${job[@]}"
	serve 1 a && serve 2 b
	appears 3 cron_schedule 'crontab on n.: it shares a cron job'
	ctl cron list | grep 'line 4 is the job dump'
	write a CRONTAB_NAME=shop DB=shop "${job[@]}"
	goes 3 cron_schedule
	wait_until 20 jobs_are "dump shop/dump"
	ctl cron run dump 2>said
	grep 'write shop/dump' said
	wait_until 10 results_are dump failed
	rm crm
	write b CRONTAB_NAME=crm DB=crm "${job[@]}"
	wait_until 20 jobs_are "crm/dump shop/dump"
	goes 3 cron_schedule
	expect_status 2 ctl cron run dump
	start crm/dump
	appears 3 cron_job 'cron job crm/dump: its last run failed'
	wait_until 10 test -e crm
	test ! -e shop
}

# Checks L24.
an_edit_counts_when_its_machine_returns() {
	begin
	write b CRONTAB_NAME=shop '# name: save' "$NEVER touch older"
	sed s/older/newer/ b >a
	serve 1 a
	wait_until 10 job_is shop/save true
	serve 2 b
	appears 3 cron_schedule 'crontab shop on n1: the copies differ.* the copy on "n2"'
	cp a b
	goes 3 cron_schedule
	start shop/save
	wait_until 10 test -e newer
}

copies_that_differ_are_a_problem() {
	begin
	write crontab "$NEVER echo old"
	serve 1
	wait_until 10 machines_with '|600' 1
	kill -STOP "${services[1]}" # it does not see the edit
	write crontab "$NEVER echo new"
	serve 2
	appears 3 cron_schedule 'crontab on n2: another machine has a different copy'
	kill -CONT "${services[1]}"
	goes 3 cron_schedule
}

as_user() { setpriv --reuid "$1" --regid "$1" --clear-groups ./coordctl --socket "$cluster/node1/http.sock" "${@:2}"; } # UID ARGUMENT...

a_crontab_belongs_to_one_user() {
	[ "$(id -u)" = 0 ] || skip "not root"
	begin
	chmod a+x "$work" "$cluster" "$cluster/node1"
	chmod a+rwx .
	cp "$BUILD/coordctl" .
	write crontab CRONTAB_NAME=ann '# name: own' "$NEVER id -u"
	setpriv --reuid 4711 --regid 4711 --clear-groups ./coordctl --socket "$cluster/node1/http.sock" cron --machine ann crontab &
	services[1]=$!
	wait_until 10 job_is ann/own .command
	serve 2
	appears 3 cron_schedule 'crontab on n2: another user controls its name'
	start ann/own
	wait_until 10 results_are ann/own "done"
	expect_equal 4711 "$(ctl --json cron log ann/own | jq -r .output)" "the user of the run"
	expect_equal "id -u" "$(as_user 4711 --json cron list | jq -r .command)" "the command for its user"
	expect_equal null "$(as_user 4712 --json cron list | jq .command)" "the command for others"
	expect_equal null "$(as_user 4712 --json cron log ann/own | jq .output)" "the output for others"
	expect_status 125 as_user 4712 cron pause ann/own
	expect_status 125 as_user 4712 put once-per-cron.ann/next@output x

	grep "chown -R" said2
	stop 1
	chown -R root "$cluster/mnt1/cache/once-per-cron.ann"
	goes 3 cron_schedule
	start ann/own
	wait_until 20 eval '[ "$(ctl --json cron log ann/own | jq -r .output | sort | xargs)" = "0 4711" ]'
}

the_rules_of_the_manual_cover_one_crontab() {
	local -a team=(env -u COORDFS_SOCKET coordctl --url "http://127.0.0.1:$((port + 16))" --token-file "$work/team" cron)
	begin
	write a CRONTAB_NAME=shop '# name: own' "$NEVER true" && write b CRONTAB_NAME=shopping '# name: other' "$NEVER true"
	write c '# name: own' "$NEVER date"
	serve 3 c
	wait_until 10 job_is own true
	"${team[@]}" a &
	serve 2 b
	wait_until 20 jobs_are "own shop/own shopping/other"
	"${team[@]}" run own
	wait_until 10 results_are shop/own "done"
	"${team[@]}" list | grep ' shop/own$'
	expect_failure grep access.denied "$cluster/node1/coordd.log"
	expect_status 125 "${team[@]}" run shopping/other
	wait_until 10 grep access.denied "$cluster/node1/coordd.log"
	expect_status 125 "${team[@]}" log shopping/other
}

a_stop_lets_a_run_finish() {
	begin
	write crontab '# name: deploy' "$NEVER"' echo >>runs; until [ -e go ]; do sleep 0.1; done'
	serve 1 crontab --grace 10m
	start deploy
	wait_until 10 test -s runs
	start deploy
	kill "${services[1]}"
	wait_until 10 has_one_child "${services[1]}"
	touch go
	wait "${services[1]}"
	expect_equal "done 1" "$(results deploy) $(wc -l <runs)" "the log and the runs"
}

has_one_child() { [ "$(pgrep -c -P "$1")" = 1 ]; } # PID

a_job_without_its_home_fails_and_says_so() {
	begin
	write crontab "HOME=$PWD/missing" "CRON_NOTIFY=cat >$PWD/news" '# name: prune' "$NEVER touch $PWD/ran"
	serve 1
	start prune
	wait_until 10 grep 'cannot enter HOME' news
	test ! -e ran
}

a_slow_notification_holds_up_no_run() {
	begin
	write crontab 'CRON_NOTIFY=echo >>told; sleep 1000' '@every 1s echo >>ticks; false'
	serve 1
	wait_until 10 test -s told
	ticks_on
	has_lines told 1
}

a_mail_that_fails_is_a_problem_and_is_repeated() {
	begin
	mkdir bin
	printf '#!/bin/sh\ncd %s && test -e up && cat >>mails\n' "$PWD" >bin/sendmail
	chmod +x bin/sendmail
	write crontab MAILTO=ann@example.com '# name: report' "$NEVER echo figures" '# name: bad' "$NEVER false" \
		'# name: late' "$NEVER { until [ -e go ]; do sleep 0.1; done; echo afterwards; } &"
	PATH=$PWD/bin:$PATH serve 1
	start report
	appears 2 cron_job 'cron job report: its notification or mail has failed'
	results_are report "done"
	wait_until 10 grep -x figures said1
	touch up
	ctl cron resume report # any change is a reason to try again
	goes 2 cron_job
	grep -x figures mails
	start bad
	wait_until 10 grep -x 'Subject: Cron job bad has failed' mails
	start late
	wait_until 10 grep 'job late: done' said1
	touch go
	wait_until 10 grep -x afterwards mails
}

a_file_that_is_refused_at_the_start_is_a_problem() {
	begin
	expect_status 2 ctl cron --machine n1 ./crontab
	appears 2 cron_schedule 'crontab on n1: the file is refused'
	write crontab CRONTAB_NAME=shop '61 * * * * true'
	expect_status 2 ctl cron --machine n1 crontab
	wait_until 10 eval "ctl cron list | grep '^crontab shop on n1: .*line 3: the minute'"
	write crontab CRONTAB_NAME=shop "$NEVER true"
	serve 1
	goes 2 cron_schedule
}

output_is_not_written_into_the_value_of_another_user() {
	[ "$(id -u)" = 0 ] || skip "not root"
	begin
	chmod a+x "$work" "$cluster" "$cluster/node1" .
	cp "$BUILD/coordctl" .
	as_user 4711 put once-per-cron/books@output '[]'
	write crontab '# name: books' "$NEVER echo figures"
	serve 1
	start books
	wait_until 10 results_are books "done"
	expect_equal '[]' "$(as_user 4711 get once-per-cron/books@output)" "what that user reads"
}

a_name_keeps_the_age_of_a_failure() {
	begin
	write crontab '# name: backup' "$NEVER false"
	serve 1
	start backup
	wait_until 10 job_is backup '.state == "failed"'
	stop 1
	ctl get once-per-cron/backup | sed -E "s/(\"began\":)[0-9]+/\1$((EPOCHSECONDS - 5 * 3600 - 600))000/" | ctl put once-per-cron/backup
	write crontab CRONTAB_NAME=shop '# name: backup' "$NEVER false"
	serve 1
	appears 2 cron_job 'cron job shop/backup: its last run failed 5 ?h'
}

a_name_that_changes_across_a_restart_is_a_problem() {
	begin
	write crontab CRONTAB_NAME=shop '# name: backup' "$NEVER true"
	serve 1
	wait_until 10 job_is shop/backup true
	stop 1
	sed -i s/=shop/=store/ crontab
	serve 1
	appears 2 cron_schedule 'crontab store on n1: its jobs also exist under its former'
	ctl cron forget shop/backup
	ctl cron resume store/backup # any change is a reason to check again
	goes 2 cron_schedule
}

a_second_rename_finds_the_job_behind_an_unfinished_one() {
	local version=once-per-cron.shop/current@version
	begin
	write crontab CRONTAB_NAME=shop '# name: a' "$NEVER true"
	serve 1
	start shop/a
	wait_until 10 job_is shop/a '.last.result == "done"'
	stop 1
	# A machine has renamed the job, and has died before it made the record.
	ctl get $version | sed s,shop/a,shop/b,g | jq '.version = 1 | .predecessors = {"shop/b": "shop/a"}' | ctl put $version
	write crontab CRONTAB_NAME=shop '# name: c' "$NEVER true"
	serve 1
	wait_until 20 job_is shop/c '.last.result == "done"'
}

an_abandoned_rename_does_not_bring_back_an_old_state() {
	begin
	write crontab CRONTAB_NAME=shop '# name: a' "$NEVER true" && cp crontab old
	serve 1 && serve 2 old
	wait_until 10 eval "ctl ls once-per-cron.shop | grep 'n2-.*@version'"
	sed -i 's/name: a/name: b/' crontab
	start shop/b
	wait_until 10 job_is shop/b '.last.result == "done"'
	printf '\n{"from":1,"predecessor":"shop/a"}\n' | ctl put once-per-cron.shop/c
	sed -i 's/name: b/name: c/' crontab
	wait_until 20 job_is shop/c '.last.result == "done"'
}

a_full_disk_fails_no_job_and_loses_no_mail() {
	unshare -m true || skip "no mount namespace"
	begin
	mkdir bin full
	printf '#!/bin/sh\ncat >>%s/mails\n' "$PWD" >bin/sendmail
	chmod +x bin/sendmail
	write crontab MAILTO=ann@example.com '# name: report' "$NEVER echo figures"
	PATH=$PWD/bin:$PATH TMPDIR=$PWD/full unshare -m sh -c 'mount -t tmpfs -o size=1 none full && echo >full/all && exec "$@"' sh \
		"$BUILD/coordctl" --socket "$cluster/node1/http.sock" cron crontab &
	start report
	wait_until 10 grep -x figures mails
	grep 'No space left' mails
	results_are report "done"
}

a_miss_is_told_by_an_outdated_machine() {
	begin
	write a CRONTAB_NAME=shop "$NOTIFY" '# name: tick' '# grace: 1s' '@every 1s true' && cp a b
	serve 2 b
	wait_until 10 job_is shop/tick true
	stop 2
	sed -i 's/true/touch edited/; s/name: tick/name: tock/' a
	serve 1 a
	wait_until 20 test -e edited
	stop 1
	: >told
	ctl get once-per-cron.shop/tock | sed -E 's/,"missed":[0-9]+//' | ctl put once-per-cron.shop/tock # a slow run may have been told
	wait_until 10 job_is shop/tock '.next + 2 < now'
	serve 2 b
	wait_until 20 grep -x 'shop/tock missed' told
}

a_miss_is_told_while_another_program_has_the_lock() {
	begin
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" lock run cron-blocked -- sh -c 'touch held; sleep 1000' &
	wait_until 10 test -e held
	write crontab "$NOTIFY" '# name: blocked' '# grace: 1s' '@every 1s true'
	serve 1
	wait_until 70 grep -x 'blocked missed' told
}

a_name_that_has_reached_one_machine_can_be_taken_back() {
	begin
	write a '# name: back' "$NEVER true" && cp a b
	serve 1 a && serve 2 b
	wait_until 10 machines_with '|600' 2
	sed -i 1iCRONTAB_NAME=shop a
	wait_until 20 eval "ctl cron list | grep 'cron resume once-per-cron/back'"
	wait_until 10 job_is shop/back true # the old record is closed first
	stop 1
	ctl cron forget shop/back
	ctl cron resume once-per-cron/back
	start back
	wait_until 10 results_are back "done"
}

jobs_run_although_nobody_reads_the_messages() {
	begin
	write crontab '# name: loud' "$NEVER echo words"
	mkfifo said1
	serve 1
	head -n 1 said1
	start loud
	wait_until 10 results_are loud "done"
}

jobs_run_and_are_told_while_the_log_stalls() {
	begin
	write crontab 'CRON_NOTIFY=cat >>news' '# name: quiet' "$NEVER true" \
		'# name: loud' '# max-time: 1s' "$NEVER seq 100000"
	mkfifo said1
	exec 7<>said1
	dd if=/dev/zero of=said1 bs=1 oflag=nonblock 2>dd.err || grep 'temporarily unavailable' dd.err
	serve 1 7>&-
	start quiet
	wait_until 20 results_are quiet "done"
	start loud
	wait_until 30 grep 'job loud has' news
	echo wrong >>./crontab
	wait_until 20 grep 'does not run as written' news
	cat said1 >drained 7>&- &
	wait_until 10 test -s drained
	start quiet
	wait_until 10 grep -a 'job quiet: done' drained
	stop 1
}

an_edit_since_the_backup_counts_after_a_restore() {
	local node
	begin
	write crontab CRONTAB_NAME=shop '# name: save' "$NEVER touch old"
	serve 1
	wait_until 10 job_is shop/save true
	stop 1
	ctl backup backup
	(umask 077 && head -c 32 /dev/urandom | base64 >secret)
	sed -i 's/touch old/touch new/' crontab
	"$BUILD/coordctl" --socket "$work/new/http.sock" cron --machine n1 crontab &
	for _ in 1 2; do # the service outlives the first of these clusters
		"$BUILD/coordctl" restore backup --dir "$work/new" --listen "127.0.0.1:$((port + 8))"
		"$BUILD/coordd" --dir "$work/new" --secret-file secret --http off &
		node=$!
		wait_until 20 "$BUILD/coordctl" --socket "$work/new/http.sock" cron run shop/save
		wait_until 70 rm new
		kill "$node"
		wait "$node"
		rm -r "$work/new"
	done
	test ! -e old
}

a_miss_is_told_when_an_edit_finds_no_room() {
	local -a small=("$BUILD/coordctl" --socket "$work/small/http.sock")
	local size n=0
	begin
	(umask 077 && head -c 32 /dev/urandom | base64 >secret)
	"$BUILD/coordd" --dir "$work/small" --id 1 --peers "1=127.0.0.1:$((port + 9))" --secret-file secret --http off --store-quota 1M &
	write crontab CRONTAB_NAME=shop '# name: tick' '# grace: 5s' '@every 1s touch ran'
	"${small[@]}" cron crontab 2>said &
	wait_until 20 test -e ran
	for size in 300000 300000 300000 60000 60000; do
		n=$((n + 1))
		head -c $size /dev/zero | "${small[@]}" put "v$n"
	done
	write crontab CRONTAB_NAME=shop "$NOTIFY" '# name: tick' '# grace: 1s' '@every 1s touch ran' "$(seq -f "$NEVER echo %g" 1000)"
	wait_until 20 grep 'current@version: a limit' said
	wait_until 30 grep -x 'shop/tick missed' told
}

a_crontab_that_has_shared_a_job_can_take_its_name_back() {
	begin
	write a '# name: dump' "$NEVER touch shop" && write b '# name: dump' "$NEVER touch crm"
	serve 1 a && serve 2 b
	appears 3 cron_schedule 'crontab on n.: it shares a cron job'
	sed -i 1iCRONTAB_NAME=shop a
	wait_until 20 grep 'takes over the job dump' said1
	stop 1 2
	ctl cron forget shop/dump
	sed -i 1d a
	serve 1 a
	wait_until 20 eval "ctl cron list | grep 'cron resume once-per-cron/dump'"
	ctl cron resume once-per-cron/dump
	start dump
	wait_until 10 test -e shop
}

the_local_user_does_not_count_with_a_url() {
	local -a cron=(env -u COORDFS_SOCKET ./coordctl --url "http://127.0.0.1:$((port + 16))" cron)
	[ "$(id -u)" = 0 ] || skip "not root"
	begin
	chmod a+x "$work" .
	cp "$BUILD/coordctl" .
	install -o 4711 -m 600 "$work/all" token
	write a '# name: dump' "$NEVER true" && cp a b
	"${cron[@]}" --token-file "$work/all" --machine n1 a &
	services[1]=$!
	setpriv --reuid 4711 --regid 4711 --clear-groups "${cron[@]}" --token-file token --machine n2 b &
	services[2]=$!
	wait_until 10 eval '[ "$(ctl ls once-per-cron | grep -c @copy)" = 2 ]'
	sed -i 1iCRONTAB_NAME=shop a
	wait_until 20 jobs_are shop/dump
	stop 1 2
}

a_name_that_first_reaches_a_new_machine_is_a_problem() {
	local tab
	begin
	write a '# name: purge' "$NEVER true" '# name: save' "$NEVER true"
	serve 1 a
	wait_until 10 eval 'ctl ls once-per-cron | grep @copy'
	wait_until 10 job_is purge true
	ctl cron pause purge
	stop 1
	sed 1iCRONTAB_NAME=lines a >b
	sed -i 's/true/date/; 1iCRONTAB_NAME=path' a
	serve 2 a && serve 3 b
	for tab in path lines; do # that is what it has in common with the old one
		appears 1 cron_schedule "crontab $tab on n.: its jobs also exist in a crontab without a name"
		job_is $tab/purge '.state == "paused"'
		job_is $tab/save '.state == "well"'
	done
	wait_until 10 eval "ctl cron list | grep 'cron forget once-per-cron/purge'"
	ctl cron forget once-per-cron/purge && ctl cron forget once-per-cron/save
	ctl cron pause path/purge && ctl cron resume lines/purge
	goes 1 cron_schedule
}

a_failure_is_told_after_its_job_is_retired() {
	begin
	write crontab "$NOTIFY" '# name: old' "$NEVER touch began; until [ -e go ]; do sleep 0.1; done; echo broken; false"
	serve 1
	start old
	wait_until 10 test -e began
	write crontab "$NEVER true"
	wait_until 10 is_unknown old
	touch go
	wait_until 10 grep -x broken news
	lines_are told "old failed"
}

a_failure_is_told_although_its_job_has_a_new_record() {
	begin
	write crontab "$NOTIFY" '# name: back' "$NEVER mkdir began || exit 0; until [ -e go ]; do sleep 0.1; done; echo broken; false"
	serve 1
	start back
	wait_until 10 test -e began
	sed -i '$s/^/#/' crontab
	wait_until 10 is_unknown back
	ctl cron forget back
	sed -i '$s/^#//' crontab
	start back # this run begins as soon as the first has ended
	touch go
	wait_until 10 grep -x broken news
	wait_until 10 results_are back "done"
	lines_are told "back failed"
}

late_output_is_mailed_after_an_edit_and_at_a_stop() {
	local turn
	begin
	mkdir bin
	printf '#!/bin/sh\ncat >>%s/mails\n' "$PWD" >bin/sendmail
	chmod +x bin/sendmail
	mkfifo go words
	exec 7<>go 8<>words
	write crontab MAILTO=ann@example.com '# name: late' "$NEVER touch began; read -r _ <go; cat words &"
	PATH=$PWD/bin:$PATH serve 1 7>&- 8>&-
	start late
	wait_until 10 test -e began
	turn=$(child_with_children "${services[1]}")
	echo "$NEVER true" >>./crontab
	wait_until 10 grep 'has 2 jobs' said1
	echo >&7
	wait_until 10 grep 'job late: done' said1
	wait_until 10 defers_signals "$turn"
	timeout $((60 * SLOW)) seq 200000 >&8 # more than the pipes hold
	stop 1
	grep -x 1000 mails
}

child_with_children() { ps -o ppid= --ppid "$(pgrep -d , -P "$1")" | sort -u | xargs; } # PID

defers_signals() { [[ $(ps -o blocked= -p "$1") == *[1-9a-f]* ]]; } # PID

a_named_crontab_follows_the_zone_of_its_machine() {
	local zone
	begin
	write crontab CRONTAB_NAME=shop '# name: backup' '0 3 * * * true'
	for zone in UTC Asia/Tokyo; do
		TZ=$zone serve 1
		wait_until 10 job_is shop/backup ".zone == \"$zone\" and .differs == null"
		stop 1
	done
}

a_running_service_follows_the_zone_of_its_machine() {
	local tab
	unshare -m true || skip "no mount namespace"
	begin
	mkdir etc
	cp /etc/passwd etc
	ln -s /usr/share/zoneinfo/UTC etc/localtime
	write a '# name: backup' '0 3 * * * true'
	sed 's/backup/save/; 1iCRONTAB_NAME=shop' a >b
	for tab in a b; do
		env -u TZ unshare -m sh -c 'mount --bind etc /etc && exec "$@"' sh "$BUILD/coordctl" --socket "$cluster/node1/http.sock" cron $tab &
	done
	wait_until 10 jobs_are "backup shop/save"
	ln -sf /usr/share/zoneinfo/Asia/Tokyo etc/localtime
	wait_until 10 job_is backup '.next % 86400 == 18 * 3600'
	wait_until 10 job_is shop/save '.next % 86400 == 18 * 3600'
}

install_zone() { cp "/usr/share/zoneinfo/$1" zones/new && mv zones/new zones/City; } # RULES

# Without CRON_TZ, the C library keeps the rules that a process has read.
a_running_service_follows_an_update_of_the_zone_data() {
	begin
	mkdir zones
	install_zone Etc/UTC
	write a '# name: backup' '0 3 29 2 * true'
	write b CRONTAB_NAME=shop CRON_TZ=City '# name: save' '0 3 29 2 * true'
	TZDIR=$PWD/zones TZ=City serve 1 a
	TZDIR=$PWD/zones serve 2 b
	wait_until 10 jobs_are "backup shop/save"
	install_zone Asia/Tokyo
	wait_until 10 job_is backup '.next % 86400 == 18 * 3600 and .differs == null'
	wait_until 10 job_is shop/save '.next % 86400 == 18 * 3600 and .differs == null'
}

(
	umask 077
	echo team-0123456789abcdef >"$work/team"
	echo "work $(<"$work/team") $(grep -o 'lock:locks/cron\.shop\.\|write:cache/once-per-cron\.shop/' "$SOURCE/docs/reference/cron.md" | xargs)" >"$work/tokens"
	echo all-0123456789abcdef >"$work/all"
	echo "work $(<"$work/all") lock:locks/cron write:cache/once-per-cron" >>"$work/tokens"
)
cluster_up 3 --http-token "$work/tokens"
run_cases the_user_decides_where_the_pause_of_an_edited_line_goes \
	a_line_stays_one_job_through_its_name_and_its_edits a_name_keeps_the_pause_and_the_log \
	different_lines_with_one_name_are_a_problem_until_their_crontabs_have_names copies_that_differ_are_a_problem \
	a_crontab_belongs_to_one_user a_stop_lets_a_run_finish a_job_without_its_home_fails_and_says_so \
	a_slow_notification_holds_up_no_run a_mail_that_fails_is_a_problem_and_is_repeated the_rules_of_the_manual_cover_one_crontab \
	a_file_that_is_refused_at_the_start_is_a_problem \
	output_is_not_written_into_the_value_of_another_user \
	an_edit_counts_when_its_machine_returns \
	equal_lines_are_told_apart_by_the_values_of_their_variables \
	a_name_keeps_the_age_of_a_failure \
	a_name_that_changes_across_a_restart_is_a_problem \
	a_second_rename_finds_the_job_behind_an_unfinished_one \
	a_full_disk_fails_no_job_and_loses_no_mail \
	an_abandoned_rename_does_not_bring_back_an_old_state \
	a_miss_is_told_by_an_outdated_machine \
	a_miss_is_told_while_another_program_has_the_lock \
	a_name_that_has_reached_one_machine_can_be_taken_back \
	jobs_run_although_nobody_reads_the_messages \
	jobs_run_and_are_told_while_the_log_stalls \
	an_edit_since_the_backup_counts_after_a_restore \
	a_miss_is_told_when_an_edit_finds_no_room \
	a_crontab_that_has_shared_a_job_can_take_its_name_back \
	the_local_user_does_not_count_with_a_url \
	a_name_that_first_reaches_a_new_machine_is_a_problem \
	a_failure_is_told_after_its_job_is_retired \
	a_failure_is_told_although_its_job_has_a_new_record \
	late_output_is_mailed_after_an_edit_and_at_a_stop \
	a_named_crontab_follows_the_zone_of_its_machine \
	a_running_service_follows_the_zone_of_its_machine \
	a_running_service_follows_an_update_of_the_zone_data
