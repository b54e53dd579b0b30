#!/usr/bin/env bash
# cron.sh - `coordctl cron` of the last release and of this one run one crontab side by side, and the older one is replaced.
#
#   COORDFS_OLDER  the build directory of that release, which upgrade.sh sets
# shellcheck disable=SC2016 # the shells of the jobs expand the variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/cron.sh
. "$SOURCE/tests/lib/cron.sh"

TICK='@every 1s echo $COORDFS_TIME $COORDFS_JOB >>ticks #'
LONG="$NEVER echo began >>runs; $UNTIL_GO; echo ended >>runs"

serve_older() { BUILD=${COORDFS_OLDER:?} serve "$1" "$2" --grace 10m; } # NODE FILE

deploy() { write "$1" "$head" "$TICK $2" '# name: paused' "$NEVER true" "# name: $3" "$LONG"; } # FILE RELEASE NAME

# The older release gives one job a pause and a log, and begins a run of another.
begin_with_older() { # FILE
	begin
	deploy "$1" 1 long
	serve_older 1 "$1"
	start paused
	wait_until 10 results_are paused "done"
	ctl cron pause paused
	start long
	wait_until 10 test -e began
	wait_until 10 test -s ticks
}

# The run ends under the older release, and the next one follows it.
finish_upgrade() { # FILE PREFIX NAME
	start "$3"
	kill "${services[1]}"
	ticks_on
	touch go
	wait "${services[1]}"
	serve 1 "$1" --grace 10m
	wait_until 20 results_are "$3" "done done"
	ticks_on
	stop 1 2
	lines_are runs "began ended began ended"
	job_is "${2}paused" '.state == "paused"'
	results_are paused "done"
	cut -d ' ' -f 1 ticks | sort -c -n -u
	expect_equal 3 "$(ctl --json cron list | wc -l)" "jobs"
}

a_named_crontab_is_edited_by_both_releases_during_a_run() {
	local head=CRONTAB_NAME=shop
	begin_with_older a
	deploy a 2 renamed # the tick inherits its name, and the rename waits for the run
	wait_until 10 job_is shop/renamed true
	cp a b
	serve 2 b --grace 10m
	wait_until 10 job_with '# 2'
	deploy b 3 again
	wait_until 10 job_with '# 3'
	cp b a
	ticks_on
	deploy a 4 last
	wait_until 10 job_is shop/last true
	cp a b
	wait_until 10 job_with '# 4'
	finish_upgrade a shop/ last
	expect_equal 1 "$(cut -d ' ' -f 2 ticks | sort -u | wc -l)" "names of the tick"
}

a_crontab_without_a_name_is_upgraded_during_a_run() {
	local head=
	begin_with_older crontab
	serve 2 crontab --grace 10m
	wait_until 10 job_with '# 1'
	ticks_on
	finish_upgrade crontab "" long
}

an_edit_that_comes_with_the_upgrade_keeps_the_pause() {
	local head
	for head in CRONTAB_NAME=shop ""; do
		begin
		write crontab "$head" "$NEVER echo 1"
		serve_older 1 crontab
		wait_until 10 eval 'ctl ls -R | grep @copy'
		wait_until 10 job_with 'echo 1'
		ctl cron pause "$(ctl --json cron list | jq -r .name)"
		stop 1
		write crontab "$head" "$NEVER echo 2"
		serve 1
		wait_until 10 job_with 'echo 2'
		expect_equal paused "$(ctl --json cron list | jq -r .state)" "the states of all jobs"
		stop 1
	done
}

cluster_up 3
run_cases a_named_crontab_is_edited_by_both_releases_during_a_run a_crontab_without_a_name_is_upgraded_during_a_run \
	an_edit_that_comes_with_the_upgrade_keeps_the_pause
