#!/usr/bin/env bash
# cron_outages.sh - what `coordctl cron` tells the user while the cluster is away, and after a restore.
# shellcheck disable=SC2016 # the shells of the jobs expand the variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/cron.sh
. "$SOURCE/tests/lib/cron.sh"

with_own_clock() { # COMMAND...
	ln -s 0 uptime
	WRONG_UPTIME=$PWD/uptime LD_PRELOAD=$TOOLS/mount_wrong_clock.so ASAN_OPTIONS=${ASAN_OPTIONS:-}:verify_asan_link_order=0 "$@"
}

let_pass() { ln -s $(($(readlink uptime) + $1 * 60)) uptime.new && mv -T uptime.new uptime; } # MINUTES

# An answer that is on its way begins the ten minutes anew.
in_time() { "$@" || ! let_pass 11; } # COMMAND...

was_read_more_than() { [ "$(grep -c 'has 1 job' said1)" -gt "$1" ]; } # COUNT

# The service takes an edit at its second look, so it has looked at its clock too.
let_the_service_look() {
	local count
	count=$(grep -c 'has 1 job' said1)
	echo >>./crontab
	wait_until 20 was_read_more_than "$count"
}

job_runs() {
	wait_until 60 ctl cron run save
	wait_until 70 rm ran
}

each_long_outage_is_told_once() {
	begin
	: >told
	write crontab CRONTAB_NAME=shop "$NOTIFY; $UNTIL_GO" '# name: save' "$NEVER touch ran"
	with_own_clock serve 1
	for _ in 1 2; do
		job_runs
		let_pass 9
		let_the_service_look
	done
	has_lines told 0

	mc stop 2 && mc stop 3
	wait_until 30 in_time test -s news
	grep -F "$PWD/crontab on n1 does not run as written: the machine could not use the cluster for 10 minutes" news
	let_the_service_look # an edit during the notification
	let_the_service_look
	touch go
	let_pass 11
	let_the_service_look
	lines_are told "$PWD/crontab missed"

	mc up
	job_runs
	mc stop 1
	wait_until 30 in_time has_lines told 2
	mc up
	stop 1
}

a_service_that_starts_in_an_outage_tells_until_that_works() {
	begin
	mc stop 1
	write crontab 'CRON_NOTIFY=echo >>tries; test -e works && touch told' '# name: save' "$NEVER touch ran"
	with_own_clock serve 1
	wait_until 30 in_time test -e tries
	touch works
	wait_until 30 in_time test -e told
	mc up
	job_runs
	stop 1
}

serve_cluster() { # CLUSTER
	env -u COORDFS_SOCKET "$BUILD/coordctl" --cluster "$1" cron --machine n1 crontab 2>>said1 &
	services[1]=$!
}

# Checks L11.
a_service_that_finds_no_node_tells_and_goes_on() {
	local missing
	for missing in "absent-$port" ./tree; do
		begin
		write crontab "$NOTIFY" '# name: save' "$NEVER touch ran" '# name: due' '# grace: 1s' '@every 1s true'
		with_own_clock serve_cluster "$missing"
		wait_until 10 grep -E 'has no cluster of the name|no tree is mounted' said1
		wait_until 30 in_time test -s news
		grep -F "$PWD/crontab on n1 does not run as written" news
		if [ "$missing" != ./tree ]; then
			kill "${services[1]}" # it has no lasting child, for which `stop` would wait
			wait "${services[1]}"
		fi
	done
	ln -s "$cluster/mnt1" tree
	job_runs
	stop 1
}

has_passed() { ((EPOCHSECONDS > $1)); } # TIME

# Checks L11.
times_that_the_backup_lacks_are_told() {
	begin
	write crontab CRONTAB_NAME=shop "$NOTIFY" '# name: moved' "$NEVER touch ran"
	serve 1
	wait_until 10 job_is shop/moved true
	stop 1
	ctl backup backup
	write crontab CRONTAB_NAME=shop "$NOTIFY" '# name: moved' '@every 2s true' '# name: added' '@every 2s true'
	wait_until 10 has_passed $((EPOCHSECONDS + 2))
	(umask 077 && head -c 32 /dev/urandom | base64 >secret)
	"$BUILD/coordctl" restore backup --dir "$work/new" --listen "127.0.0.1:$((port + 8))"
	"$BUILD/coordd" --dir "$work/new" --secret-file secret --http off &
	"$BUILD/coordctl" --socket "$work/new/http.sock" cron --machine n1 crontab &
	wait_until 30 grep -x 'shop/moved missed' told
	wait_until 30 grep -x 'shop/added missed' told
}

# Checks L11, L29.
times_of_an_edit_in_an_outage_are_told() {
	local -a jobs=('# name: moved' '# grace: 5s' '@every 2s true' '# name: added' '# grace: 5s' '@every 2s true')
	local job every=3600
	begin
	write crontab CRONTAB_NAME=shop "$NOTIFY" '# name: moved' "$NEVER true"
	sed s/=shop/=rebooted/ crontab >other
	serve 1 && serve 2 other
	wait_until 10 job_is shop/moved true
	wait_until 10 job_is rebooted/moved true
	wait_until 10 eval '[ "$(ctl ls -R | grep -c @seen)" = 2 ]'
	mc stop 1 && mc stop 2
	until (((EPOCHSECONDS + 14) % every < 4)); do # one time in the outage, and none for an hour after it
		every=$((every + 1))
	done
	jobs+=('# name: once' "@every ${every}s touch ran\$MACHINE")
	write crontab CRONTAB_NAME=shop "$NOTIFY" "${jobs[@]}"
	write other CRONTAB_NAME=rebooted "$NOTIFY" "${jobs[@]}"
	wait_until 10 grep 'has 3 jobs' said1
	wait_until 10 grep 'has 3 jobs' said2
	wait_until 20 has_passed $((EPOCHSECONDS + 16))
	stop 2
	grep 'other may not have reached the cluster' said2
	serve 2 other
	mc up
	for job in {shop,rebooted}/{moved,added}; do
		wait_until 30 grep -x "$job missed" told
	done
	for job in {shop,rebooted}/once; do
		wait_until 30 grep -x "$job missed" told
	done
	grep '/once has missed its time, .*: the cluster got its line only after that time' news
	stop 1 2
	[ ! -e ran1 ]
	[ ! -e ran2 ]
}

# Checks L11.
each_fault_of_each_request_of_a_turn_is_told() {
	begin
	"$SOURCE/tests/mount/tools/cron_faults.py" "$BUILD/coordctl" "127.0.0.1:$((port + 16))" "$work/token" $((60 * SLOW))
}

a_token_that_is_refused_at_the_start_is_told() {
	begin
	(umask 077 && echo wrong-0123456789abcdef >token)
	write crontab "$NOTIFY" '# name: save' "$NEVER touch ran"
	env -u COORDFS_SOCKET coordctl --url "http://127.0.0.1:$((port + 16))" --token-file token cron crontab 2>said1 &
	services[1]=$!
	wait_until 10 grep 'does not run as written: .*token' news
	wait_until 10 grep token said1
	cp "$work/token" token.new && mv token.new token
	job_runs
	lines_are told "$PWD/crontab missed"
	stop 1
}

(
	umask 077
	echo cron-0123456789abcdef >"$work/token"
	echo "work $(<"$work/token")" >"$work/tokens"
)
cluster_up 3 --http-token "$work/tokens"
run_cases each_long_outage_is_told_once a_service_that_starts_in_an_outage_tells_until_that_works times_that_the_backup_lacks_are_told \
	times_of_an_edit_in_an_outage_are_told a_token_that_is_refused_at_the_start_is_told each_fault_of_each_request_of_a_turn_is_told \
	a_service_that_finds_no_node_tells_and_goes_on
