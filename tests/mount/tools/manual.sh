#!/usr/bin/env bash
# manual.sh - runs the recipes, units and crontab lines of the manual as they are printed, on three machines with systemd and cron:
# first after the installation of the archive, then after that of the package. The last case fails if one of them has not run.
# week.sh takes a larger installation through bad days.
#
#   COORDFS_INSTALL  archive or package (default: both)

# shellcheck disable=SC2016 # the shells of the machines expand their commands

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/blocks.sh
. "$SOURCE/tests/lib/blocks.sh"
# shellcheck source=tests/lib/services.sh
. "$SOURCE/tests/lib/services.sh"

UNITS=("${SERVICES[@]}" bound coordfs-cron@root)

# --- verbs --------------------------------------------------------------------------------------

logged_since_the_stroke() { at "$1" journalctl -q -o cat --since "@$stroke" | grep -e "$2"; } # MACHINE PATTERN

need_cluster() { [ -e "$shared/cluster" ] || skip "there is no cluster"; }

make_report_due() { # UNIT
	on_the_stroke Test 06:00 restart_in_zone "$1"
	rm -f "$shared/send-report" # of an earlier offset
}

# --- the downloads ------------------------------------------------------------------------------

the_archive_the_package_and_a_system_are_made() {
	make_package
	"$SOURCE/etc/release/archive.sh" "$BUILD" "$work/downloads"
	[ -d "$root" ] || make_system systemd-sysv,cron,tzdata,curl,jq,inotify-tools
	cp "$work"/downloads/coordfs_*.deb "$root/FILE.deb"
	in_root apt-get install -y --download-only ./FILE.deb # the machines reach no mirror
	rm "$root/FILE.deb"
	touch "$work/made"
}

# --- the cases of one installation --------------------------------------------------------------

three_machines_are_installed_and_make_a_cluster() {
	local i
	[ -e "$work/made" ] || skip "there is no system"
	net_up 3 || skip "no network namespaces here"
	for i in 1 2 3; do
		boot "$i"
	done
	cp "$work"/downloads/* "$shared/"
	for i in 1 2 3; do
		wait_until 60 has_booted "$i"
		at "$i" sh -c 'cp /shared/coordfs* .'
		if [ "$install" = archive ]; then
			run "$i" install
		else
			run "$i" install-package
		fi
	done
	start_cluster
	touch "$shared/cluster"
}

the_options_count_after_a_restart() {
	local i
	need_cluster
	run 1 http-token | tail -n 1 >"$work/token"
	for i in 1 2 3; do
		echo "$(block options) $(block http-options | sed -n 's/^COORDD_OPTIONS=//p')" | write "$i" /etc/coordfs/options
		write "$i" /etc/coordfs/http-token 600 <"$work/token"
		run_said "$i" guide/install.md 'systemctl restart coordd'
		all_become_ready
	done
	at 1 jq -e 'all(.sessions[]; .ttl_ms == 10000)' /mnt/coord/status/sessions
}

# The journal gets a line a moment after coordd has written it.
report_has_from_the_journal() { # PATTERN
	at 1 coordctl debug - >"$work/report" && sed -n '/^=== log, from the journal$/,$p' "$work/report" | grep -e "$1"
}

a_bug_report_has_the_end_of_the_journal_and_no_secret() {
	local secret token
	need_cluster
	secret=$(at 1 cat /etc/coordfs/secret)
	token=$(at 1 cat /etc/coordfs/http-token)
	at 1 coordctl log-level warn
	at 1 coordctl log-level info
	wait_until 30 report_has_from_the_journal ' INFO log\.level from=info to=warn'
	expect_no_output "secrets in the report" matching_lines -F -e "$secret" -e "$token" "$work/report"
}

the_recipes_work_in_a_shell() {
	local good
	need_cluster
	run 2 tour
	run 2 history-keep
	good=$(next_moment 2)
	expect_equal "created app/debug replaced app/limit" "$(run 1 deploy | xargs)" "the changes of the deploy"
	expect_equal "300 on" "$(at 3 cat /mnt/coord/cache/app/{limit,debug} | xargs)" "the settings after the deploy"
	expect_equal "removed app/debug replaced app/limit" "$(run_with_moment 2 history-undo "$good" | grep -v '^To take this back: ' | xargs)" \
		"the changes of the undo"
	expect_equal 200 "$(at 3 cat /mnt/coord/cache/app/limit)" "the setting after its undo"
	run 2 counter
	run 1 checks
	run 1 single-checks
	run 1 prometheus-files
	at 1 grep CoordfsBackupOld coordfs-alerts.yml
}

one_server_runs_the_line_of_the_crontab() {
	local i
	need_cluster
	at 1 rm -f /mnt/coord/cache/once-per-day/report
	for i in 1 2 3; do
		stand_in "$i" send-report
		block report | at "$i" crontab -
	done
	make_report_due cron
	for i in 1 2 3; do
		wait_until 70 logged_since_the_stroke "$i" "cron:session): session closed"
		expect_failure logged_since_the_stroke "$i" "discarding output"
		at "$i" crontab -r
	done
	calls_are send-report . 1
}

one_server_runs_the_job_of_the_timer() {
	local i
	need_cluster
	at 1 rm -f /mnt/coord/cache/once-per-day/report
	for i in 1 2 3; do
		stand_in "$i" send-report
		save "$i" report.service
		save "$i" report.timer
		run_said "$i" reference/programs.md 'systemctl enable --now report.timer'
	done
	make_report_due report.timer
	for i in 1 2 3; do
		wait_until 90 logged_since_the_stroke "$i" '^Finished report.service'
		at "$i" systemctl disable --now report.timer
	done
	calls_are send-report . 1
}

the_nightly_backup_runs_and_removes_old_ones() {
	local began
	need_cluster
	expect_equal 0 "$(backup_time 3)" "time of the last backup"
	run 2 backup
	at 2 sh -c 'rm /backup/coordfs-* && touch -d "40 days ago" /backup/coordfs-old'
	save 2 nightly /etc/cron.d/coordfs
	began=$((EPOCHSECONDS + 1))
	on_the_stroke Test 02:30 restart_in_zone cron
	wait_until 70 at 2 test ! -e /backup/coordfs-old
	at 2 sh -c 'test -s "/backup/coordfs-$(date +%F)"'
	wait_until 10 has_backup_since 3 "$began"
}

has_crontab_job() { at 1 coordctl cron list | grep " $1\$"; } # NAME

# The record of a job has its next time, which a new offset of the zone does not change.
restart_cluster_cron() { # MACHINE
	local i

	if [ "$1" = 1 ]; then
		for i in 1 2 3; do
			at "$i" systemctl stop coordfs-cron@root
		done
		at 1 sh -ec 'for job in $(ls /mnt/coord/cache/once-per-cron.shop | grep -v @); do coordctl cron forget "$job"; done'
	fi
	at "$1" systemctl start coordfs-cron@root
}

# A stand-in for curl gets the call of the webhook.
the_crontab_of_the_cluster_runs_and_tells_of_a_failure() {
	local i
	need_cluster
	for i in 1 2 3; do
		stand_in "$i" pg_dump 'echo dump | gzip'
		stand_in "$i" fetch-orders 'test ! -e /shared/no-orders'
		stand_in "$i" send-report false
		stand_in "$i" mail 'cat >>/shared/mail'
		stand_in "$i" curl 'cat >>/shared/webhook'
		at "$i" mkdir /srv/backup
		{ block mail && block jobs && block webhook && printf '%s\n' '# name: report' '@yearly send-report'; } | write "$i" /etc/cron.coordfs/root
		run_said "$i" guide/cron.md 'systemctl enable --now coordfs-cron@root'
	done
	wait_until 20 has_crontab_job shop/report
	run_said 1 guide/cron.md 'coordctl cron run backup'
	wait_until 20 eval 'run_said 2 guide/cron.md "coordctl cron log backup" | grep " done$"'
	at "$(sed -n '1s/^n\(.\) -Z 6 shop$/\1/p' "$shared/pg_dump")" sh -c 'zcat /srv/backup/shop-????-??-??.gz | grep -x dump'
	at 1 coordctl cron run report
	wait_until 20 jq -e -s '.[0] | .job == "shop/report" and .reason == "failed"' "$shared/webhook"
	for i in 1 2 3; do
		at "$i" rm /usr/local/bin/curl
		at "$i" sed -i '/^CRON_NOTIFY=body=/,$d' /etc/cron.coordfs/root
	done
	touch "$shared/no-orders"
	on_the_stroke Europe/Berlin 09:15 restart_cluster_cron
	wait_until 90 grep -e '-s cron job shop/fetch-orders: failed ops@example.com' "$shared/mail"
	rm "$shared/no-orders"
}

# --- services -----------------------------------------------------------------------------------

all_are_active() { [ "$(at "$1" systemctl is-active "${UNITS[@]}" | sort -u)" = active ]; } # MACHINE

# What the services do on every machine, for a change that is made now. NUMBER differs from call to call.
all_services_work() { # NUMBER
	local i

	for i in 1 2 3; do
		wait_until 30 all_are_active "$i"
		wait_until 30 sees_change "$i" "$1"
	done
	services_work 1 2 3
	workers_work 1 2 3
	rm -f "$shared/pg_dump"
	at 2 coordctl cron run backup
	wait_until 30 test -e "$shared/pg_dump"
}

sees_change() { at 2 touch "/mnt/coord/cache/bound/$2" && grep -x "n$1 $2" "$shared/bound"; } # MACHINE NAME

the_services_work() {
	local i
	need_cluster
	prepare_services
	at 1 mkdir /mnt/coord/cache/bound
	for i in 1 2 3; do
		install_services "$i"
		expect_equal continue "$(at "$i" systemctl show -P OOMPolicy images)" "OOMPolicy"

		# This watcher runs on when the mount goes, and hears nothing.
		{
			printf '%s\n' '[Service]' Restart=always RestartSec=5 StandardOutput=append:/shared/bound \
				"ExecStart=inotifywait -q -m -e attrib --format 'n$i %%f' /mnt/coord/cache/bound"
			block bound-lines
		} | write "$i" /etc/systemd/system/bound.service
		at "$i" systemctl enable --now bound
	done
	all_services_work 1
	run 3 change
	all_have loaded ".* limit = 200" 1 2 3
}

a_wrong_setting_is_not_installed() {
	local i before
	need_cluster
	before=$(at 1 cat /etc/app/limit)
	at 1 coordctl put app/limit 1OO
	for i in 1 2 3; do
		wait_until 30 at "$i" grep 1OO /etc/app/new
		expect_equal "$before" "$(at "$i" cat /etc/app/limit)" "the setting"
	done
}

the_registered_server_is_reloaded() {
	need_cluster
	stand_in 1 my-server 'trap "echo $$ >>/shared/reloaded" HUP; echo $$ >/shared/serving; while :; do sleep 1; done'
	at 1 systemctl restart register
	wait_until 30 test -s "$shared/serving"
	at 1 systemctl reload register
	wait_until 30 cmp "$shared/serving" "$shared/reloaded"
}

# coordd stays stopped although the services start again.
they_work_after_a_stop_and_a_start_of_coordd() {
	need_cluster
	at 2 systemctl stop coordd
	at 2 systemctl restart "${SERVICES[@]}"
	expect_equal inactive "$(at 2 systemctl show -P ActiveState coordd)" "coordd"
	at 2 systemctl start coordd
	all_become_ready
	all_services_work 2
}

they_work_after_a_late_start_of_coordd() {
	need_cluster
	at 3 mv /etc/coordfs/secret /etc/coordfs/away
	reboot_machine 3
	wait_until 30 has_restarted 3 coordd 0
	at 3 mv /etc/coordfs/away /etc/coordfs/secret
	all_become_ready
	all_services_work 3
}

videos_are_transcoded_on_other_machines() {
	local i
	need_cluster
	mkdir "$shared/videos"
	touch "$shared/videos/"{"a b",q3}.mov
	for i in 2 3; do
		stand_in "$i" ffmpeg 'grep -q q || cp "$5" "$6"'
		unit "$i" videos "ExecStart=$(block transcode-worker)"
		at "$i" systemctl enable --now videos
	done
	run 1 transcode videos=/shared/videos
	expect_equal "/shared/videos/a b.mov.webm,/shared/videos/q3.mov.webm" "$(at 1 cut -f 2 sizes.txt | paste -s -d ,)" "the results"
	for i in 2 3; do
		at "$i" systemctl disable --now videos
	done
}

# --- leases -------------------------------------------------------------------------------------

# step MACHINE NAME JOB: a step of a CI job, which is a unit of its own, and asks the next machine.
step() {
	block "$2" | write "$1" /root/step
	at "$1" systemd-run -q --service-type=oneshot --same-dir -E "CI_JOB_ID=$3" -E "CI_COMMIT_TITLE=Ship $3" -E "COORDFS_URL=https://n$(($1 % 3 + 1)):8081" \
		-E COORDFS_TOKEN_FILE=/etc/coordfs/http-token -E COORDFS_CA=/root/ca.pem bash -e step
}

the_deploy_lock_lasts_from_step_to_step() {
	local i
	need_cluster
	for i in 1 2 3; do
		at "$i" sh -c 'coordctl ca >ca.pem'
		printf '#!/bin/sh\necho "$CI_JOB_ID" >>/shared/deployed\n' | write "$i" /root/deploy.sh 755
	done
	step 1 deploy-first 7
	expect_failure step 2 deploy-step 8
	at 2 systemctl restart coordd # which has granted the lock
	all_become_ready
	step 2 deploy-step 7
	expect_status 1 at 3 flock -n /mnt/coord/locks/deploy true
	step 3 deploy-last 7
	at 3 flock -n /mnt/coord/locks/deploy true
	expect_equal 7 "$(cat "$shared/deployed")" "the jobs that have deployed"
}

all_reboot_one_at_a_time() {
	need_cluster
	reboot_one_at_a_time
	all_services_work 4
	has_backup_since 1 1
}

# --- the end ------------------------------------------------------------------------------------

the_cluster_is_restored_after_a_loss() {
	local i output
	need_cluster
	for i in 1 2 3; do
		run "$i" loss-stop
	done
	at 1 mkdir -p /backup
	run 1 loss-backup
	output=$(run 1 loss-restore)
	join_server 2 "$output"
	join_server 3 "$output"
	all_become_ready
	all_services_work 5
}

a_line_of_fstab_takes_the_place_of_the_unit() {
	need_cluster
	at 2 systemctl disable coordd
	save 2 fstab /etc/fstab
	reboot_machine 2
	all_become_ready
	at 2 flock /mnt/coord/locks/build true
}

no_process_is_left() { ! at "$1" pidof coordd coordctl coordd-guard; } # MACHINE

the_mount_point_can_be_removed_with_coordfs() {
	need_cluster
	at 3 systemctl disable --now "${UNITS[@]}"
	if [ "$install" = archive ]; then
		at 3 systemctl disable --now coordd
		wait_until 20 no_process_is_left 3
		run_said 3 reference/machines.md '/usr/local/lib/coordfs/install.sh --remove'
	else
		at 3 apt-get remove -y coordfs
	fi
	at 3 rmdir /mnt/coord
}

all_units_crontabs_and_recipes_have_run() {
	need_cluster
	python3 "$SOURCE/tests/lib/manual.py" names >"$work/names"
	expect_no_output "blocks that have not run" lines_not_in "$work/used" "$work/names"
}

# Each case builds on those before it.
CASES=(
	three_machines_are_installed_and_make_a_cluster
	the_options_count_after_a_restart
	a_bug_report_has_the_end_of_the_journal_and_no_secret
	the_recipes_work_in_a_shell
	one_server_runs_the_line_of_the_crontab
	one_server_runs_the_job_of_the_timer
	the_nightly_backup_runs_and_removes_old_ones
	the_crontab_of_the_cluster_runs_and_tells_of_a_failure
	the_services_work
	a_wrong_setting_is_not_installed
	the_registered_server_is_reloaded
	they_work_after_a_stop_and_a_start_of_coordd
	they_work_after_a_late_start_of_coordd
	videos_are_transcoded_on_other_machines
	the_deploy_lock_lasts_from_step_to_step
	all_reboot_one_at_a_time
	the_cluster_is_restored_after_a_loss
	a_line_of_fstab_takes_the_place_of_the_unit
	the_mount_point_can_be_removed_with_coordfs
	all_units_crontabs_and_recipes_have_run
)

run_case the_archive_the_package_and_a_system_are_made
for install in ${COORDFS_INSTALL:-archive package}; do
	NAME="manual, $install"
	for next in "${CASES[@]}"; do
		run_case "$next"
	done
	discard_machines
	rm -rf "$shared" "$work/used"
done
[ "$failures" = 0 ]
