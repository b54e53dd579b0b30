#!/usr/bin/env bash
# cron_edits.sh - what deploys do to the jobs of `coordctl cron`, and what the user is told. The unit tests cron_plan and
# cron_orders have the rules in full.
# shellcheck disable=SC2016 # the shells of the jobs expand the variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"
# shellcheck source=tests/lib/cron.sh
. "$SOURCE/tests/lib/cron.sh"

new_lines_wait_for_the_run_of_a_similar_one() {
	local old new
	begin
	write crontab CRONTAB_NAME=shop "$NOTIFY" "$NEVER $UNTIL_GO; echo old >>runs; false"
	serve 1
	wait_until 10 job_with old
	old=$(job_with old)
	start "$old"
	wait_until 10 test -e began
	write crontab CRONTAB_NAME=shop "$NOTIFY" "$NEVER touch pinged" "$NEVER touch x; echo new >>runs"
	wait_until 10 job_with new
	new=$(job_with new)
	start "$new"
	wait_until 10 is_awaited "cron.${old/\//.}"
	touch go
	wait_until 10 results_are "$new" "done"
	lines_are runs "old new"
	wait_until 10 grep -x "$old failed" told
}

# Checks L11.
a_job_is_renamed_twice_during_a_run_that_is_lost() {
	local name
	begin
	write a CRONTAB_NAME=shop "$NOTIFY" '# name: first' "$NEVER $UNTIL_GO"
	serve 1 a
	start shop/first
	wait_until 10 test -e began
	for name in second third; do
		write b CRONTAB_NAME=shop "$NOTIFY" "# name: $name" "$NEVER $UNTIL_GO"
		[ $name = third ] || serve 2 b
		wait_until 10 job_is shop/$name true
	done
	wait_until 10 is_awaited cron.shop.first
	ctl lock break cron.shop.first
	wait_until 30 job_is shop/third '.last.result == "running"'
	touch go
	wait_until 10 results_are third "lost done"
}

# Checks L11.
a_renamed_job_waits_for_its_run_when_another_gets_its_old_name() {
	local slow="$NEVER echo began >>runs; $UNTIL_GO; echo ended >>runs; false"
	begin
	write crontab CRONTAB_NAME=shop "$NOTIFY" '# name: a' "$slow" '# name: c' "$NEVER true"
	serve 1
	start shop/a
	wait_until 10 test -e began
	write crontab CRONTAB_NAME=shop "$NOTIFY" '# name: b' "$slow" '# name: c' "$NEVER true"
	wait_until 10 job_is shop/b true
	write crontab CRONTAB_NAME=shop "$NOTIFY" '# name: b' "$slow" '# name: a' "$NEVER true"
	wait_until 10 job_is shop/a '.command == "true"'
	start shop/b
	job_is shop/a '.last.result == "running"'
	touch go
	wait_until 20 grep -x 'shop/b failed' told
	wait_until 20 grep -x 'shop/a failed' told
	lines_are runs "began ended began ended"
	stop 1
}

a_paused_command_stays_paused_when_two_lines_swap_their_names() {
	begin
	write crontab CRONTAB_NAME=shop "$NOTIFY" '# name: a' "$NEVER touch purged" '# name: b' "$NEVER true"
	serve 1
	wait_until 10 job_is shop/b true
	wait_until 10 ctl cron pause shop/a
	write crontab CRONTAB_NAME=shop "$NOTIFY" '# name: b' "$NEVER touch purged" '# name: a' "$NEVER true"
	wait_until 20 grep 'job shop/b is paused' news
	job_is shop/b '.state == "paused"'
	start shop/b
	wait_until 10 test -e purged
	stop 1
}

a_failure_is_told_by_a_machine_that_is_outdated_meanwhile() {
	begin
	write a CRONTAB_NAME=shop "$NOTIFY" '# name: save' "$NEVER $UNTIL_GO; false"
	write b CRONTAB_NAME=shop
	serve 1 a
	start shop/save
	wait_until 10 test -e began
	serve 2 b
	wait_until 10 is_unknown shop/save
	touch go
	wait_until 10 grep -x 'shop/save failed' told
}

remove_line_during_run() {
	begin
	write a CRONTAB_NAME=shop "$NOTIFY" '# name: save' "$NEVER $UNTIL_GO"
	write b CRONTAB_NAME=shop "$NOTIFY"
	serve 1 a
	start shop/save
	wait_until 10 test -e began
	serve 2 b
	wait_until 10 is_unknown shop/save
}

a_stopped_run_without_a_line_is_told() {
	remove_line_during_run
	appears 2 cron_schedule 'crontab shop on n1: the copies differ'
	stop 1
	wait_until 70 grep 'on n1: stopped' news
	lines_are told "shop/save failed"
	goes 2 cron_schedule
}

a_lost_run_without_a_line_is_told() {
	local pids
	remove_line_during_run
	mapfile -t pids < <(pgrep -f "$cluster/node1/http.sock cron ")
	kill -STOP "${pids[@]}" || true # a short-lived child may have ended
	kill -KILL "${pids[@]}" || true
	touch go
	ctl lock break cron.shop.save || true # its lease may have ended
	# Bring the next round forward. An edit could interrupt the notification, which would then be repeated.
	ctl put once-per-cron.shop/@changes shop/save
	wait_until 70 grep 'on n1: lost' news
	lines_are told "shop/save failed"
}

a_job_returns_with_its_line() {
	begin
	write crontab CRONTAB_NAME=shop "$NOTIFY" '# name: send' "$NEVER true"
	serve 1
	start shop/send
	wait_until 10 job_is shop/send '.last.result == "done"'
	ctl cron pause send
	sed -i '$s/^/#/' crontab
	appears 2 cron_schedule 'crontab shop on n1: a line has gone'
	wait_until 10 grep 'paused job shop/send has gone' news
	expect_no_output "listed jobs" ctl --json cron list
	expect_failure grep shop/send <(status_file 1 metrics)
	expect_status 1 ctl cron run send
	expect_status 1 ctl cron log send >entries
	grep ' done$' entries
	sed -i '$s/^#//' crontab
	wait_until 10 job_is shop/send '.state == "paused"'
	results_are send "done"
	goes 2 cron_schedule
}

# Checks L24.
the_others_go_on_when_a_canary_leaves() {
	begin
	write a CRONTAB_NAME=shop "$NOTIFY" '# name: save' "$NEVER touch stable"
	sed s/stable/canary/ a >b
	serve 1 a
	wait_until 10 job_with stable
	serve 2 b
	wait_until 10 job_with canary
	stop 2
	start save
	wait_until 40 test -e stable
	wait_until 10 grep 'goes on with an older version' news
	job_with stable
	serve 2 b
	wait_until 10 job_with canary
}

# Checks L24.
the_others_go_on_while_a_canary_finishes_its_run() {
	begin
	write a CRONTAB_NAME=shop "$NOTIFY" '# name: save' "$NEVER touch stable" '# name: long' "$NEVER $UNTIL_GO"
	sed s/stable/canary/ a >b
	serve 1 a
	wait_until 10 job_with stable
	serve 2 b --grace 5m
	wait_until 10 job_with canary
	start long
	wait_until 10 test -e began
	kill "${services[2]}"
	wait_until 40 grep 'goes on with an older version' news
	start save
	wait_until 10 test -e stable
	touch go
	wait "${services[2]}"
	results_are long "done"
}

# Checks L24.
a_machine_that_undoes_a_deploy_is_told() {
	local version=once-per-cron.shop/current@version
	begin
	write a CRONTAB_NAME=shop "$NOTIFY" '# name: mailing' "$NEVER true" && cp a b
	serve 1 a
	wait_until 10 job_is shop/mailing true
	write a CRONTAB_NAME=shop "$NOTIFY" '# name: save' "$NEVER date"
	wait_until 10 job_is shop/save true
	serve 2 b
	wait_until 10 grep -x 'Jobs that start: shop/mailing.' news
	grep 'goes on with an older version: the copy on n2' news
	grep -x 'Jobs that stop: shop/save.' news
	appears 3 cron_schedule 'crontab shop on n1: the copies differ.* the copy on "n2"'
	wait_until 10 eval 'ctl get once-per-cron.shop/save | tail -n 1 | jq -e ".notices == null"'
	stop 1
	ctl get $version | jq -c '.at -= 600' | ctl put $version
	serve 1 a
	wait_until 10 grep 'on n1 does not run as written: another version has been current for 10 minutes' news
	lines_are told "shop/save missed $PWD/a missed"
}

a_notification_that_fails_waits_for_a_minute_on_all_machines() {
	local began=$SECONDS
	begin
	write crontab 'CRON_NOTIFY=echo >>tries; false' '# name: tick' '@every 1s echo >>ticks; false'
	serve 1 && serve 2
	wait_until 10 test -s tries
	ticks_on && ticks_on
	stop 1 2
	test "$(wc -l <tries)" -le $((1 + (SECONDS - began) / 59))
	ctl get once-per-cron/tick | sed -E "s/(\"notify_at\":)[0-9]+/\1$((EPOCHSECONDS + 2))/" | ctl put once-per-cron/tick
	rm tries
	serve 1
	wait_until 10 test -s tries
	stop 1
}

a_name_that_is_refused_is_told_and_can_be_taken_back() {
	begin
	write crontab "$NOTIFY" '# name: save' "$NEVER true"
	env -u COORDFS_SOCKET coordctl --url "http://127.0.0.1:$((port + 16))" --token-file "$work/token" cron crontab &
	services[1]=$!
	wait_until 10 job_is save true
	sed -i 1iCRONTAB_NAME=shop crontab
	wait_until 10 grep 'no rule that allows.*locks/cron.shop.' news
	sed -i s/=shop/=store/ crontab
	wait_until 10 grep 'no rule that allows.*cache/once-per-cron.store' news
	sed -i 1d crontab
	start save
	wait_until 10 results_are save "done"
	goes 2 cron_schedule
	stop 1
}

a_wrong_file_is_told() {
	begin
	write crontab "$NOTIFY" "$NEVER true"
	serve 1
	wait_until 10 job_with true
	write crontab "$NOTIFY" '61 * * * * true'
	wait_until 10 grep 'last edit is refused.*line 3' news
	stop 1
	rm told
	expect_status 2 ctl cron crontab
	expect_status 2 ctl cron crontab
	lines_are told "$PWD/crontab missed"
}

a_job_keeps_its_name_below_its_former_line() {
	begin
	write crontab CRONTAB_NAME=shop "$NOTIFY" '# name: backup' "$NEVER true"
	serve 1
	wait_until 10 job_is shop/backup true
	write crontab CRONTAB_NAME=shop "$NOTIFY" '# name: backup' "#$NEVER true" "$NEVER echo"
	wait_until 20 grep "last edit is refused.*line 6: the job 'backup' would lose its name" news
	job_is shop/backup '.command == "true"'
	stop 1
}

times_that_a_later_run_makes_up_for_are_skipped() {
	begin
	write crontab "$NOTIFY" '# name: slow' "@every 1s $UNTIL_GO; rm go"
	serve 1
	wait_until 20 job_is slow '.last and .next + 2 < now'
	touch go
	wait_until 10 results_are slow '.*done missed running'
	ctl cron log slow >entries
	grep ' skipped until ' entries
	expect_failure grep missed entries
	grep -Fx "Command: $UNTIL_GO; rm go" entries
	ctl cron list | grep ' touch bega….*; rm go '
	test ! -e told
	stop 1 # otherwise its run is recorded while the cluster goes down
}

(
	umask 077
	echo cron-0123456789abcdef >"$work/token"
	echo "work $(<"$work/token") lock:locks/cron- write:cache/once-per-cron/ write:cache/once-per-cron.shop/ lock:locks/cron.store." >"$work/tokens"
)
cluster_up 3 --http-token "$work/tokens"
run_cases new_lines_wait_for_the_run_of_a_similar_one a_job_is_renamed_twice_during_a_run_that_is_lost \
	a_renamed_job_waits_for_its_run_when_another_gets_its_old_name a_paused_command_stays_paused_when_two_lines_swap_their_names \
	a_failure_is_told_by_a_machine_that_is_outdated_meanwhile a_job_returns_with_its_line the_others_go_on_when_a_canary_leaves \
	the_others_go_on_while_a_canary_finishes_its_run a_stopped_run_without_a_line_is_told a_lost_run_without_a_line_is_told \
	a_machine_that_undoes_a_deploy_is_told a_notification_that_fails_waits_for_a_minute_on_all_machines \
	a_name_that_is_refused_is_told_and_can_be_taken_back a_wrong_file_is_told a_job_keeps_its_name_below_its_former_line \
	times_that_a_later_run_makes_up_for_are_skipped
