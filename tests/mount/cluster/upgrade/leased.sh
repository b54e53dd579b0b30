# shellcheck shell=bash
# leased.sh - the leases and cron jobs that restart_mounted.sh adds to its load for an upgrade.
#
# Its programs are the installed coordctl, so they stay those of the old release until they are restarted.
# Set crontab_name first to give the crontab a name.
# shellcheck disable=SC2016,SC2154 # variables of the jobs, and of cluster.sh

LEASE_S=$((5 * SLOW))
tick_lock=cron-tick
[ -z "${crontab_name:-}" ] || tick_lock=cron.$crontab_name.tick

# in_background WHO MACHINE ARGUMENT...
in_background() {
	"$work/coordctl" --socket "$(socket "$2")" "${@:3}" &
	process[$1]=$!
}

start_cron() { NODE=$(socket "$1") in_background "cron$1" "$1" cron --machine "m$1" --ttl "$LEASE_S" "$work/crontab"; } # MACHINE

stop_cron() { kill "${process[cron$1]}" && wait "${process[cron$1]}"; } # MACHINE

# Each machine holds a lock, a job and a value for a command, and a lock for a lease without a process. One cron job runs all the
# time, and the other one each second. That one copies its log, which has only the last 20 entries.
begin_leases_and_cron() { # MACHINE...
	local i
	mkdir "$work/leased"
	cd "$work/leased" || return
	cat >stay <<-'SCRIPT'
		echo "$1" >>begun
		flock -s gate echo "$1" >>ended
	SCRIPT
	cat >"$work/crontab" <<-CRONTAB
		${crontab_name:+CRONTAB_NAME=$crontab_name}
		HOME=$PWD
		CRON_NOTIFY=cat >>told
		# name: tick
		@every 1s echo \$COORDFS_TIME >>ticks; "$BUILD/coordctl" --socket "\$NODE" --json cron log tick >>logs || true
		# name: long
		0 0 30 2 * sh stay cron
	CRONTAB
	touch begun ticks told
	(exec 9>gate && flock 9 && exec sleep infinity) &
	process[gate]=$!
	wait_until 5 sh -c '! flock -n gate true'
	for i; do
		ctl "$i" lock acquire --lease "lease$i" --ttl 1h "acquired$i"
		ctl "$i" queue push "leased$i" job
		in_background "lock$i" "$i" lock run --ttl "$LEASE_S" "leased$i" -- sh stay "lock$i"
		in_background "worker$i" "$i" queue run --ttl "$LEASE_S" -1 "leased$i" -- sh stay "worker$i"
		in_background "value$i" "$i" value run --ttl "$LEASE_S" "leased$i" up -- sh stay "value$i"
		start_cron "$i"
	done
	wait_until 20 ctl 1 cron run long
	wait_until 20 has_lines begun $((3 * $# + 1))
	leased_tokens "$@" >tokens
}

leased_tokens() { # MACHINE...
	local i
	flock "$(lock 1 caught-up)" true
	for i; do
		attribute token "$(lock 1 "acquired$i")" && echo
		attribute token "$(lock 1 "leased$i")" && echo
	done
}

cron_goes_on() { wait_until 20 has_lines_at_least ticks $(($(wc -l <ticks) + 1)); }

long_job_is_done() { [ "$(ctl 1 --json cron log long | jq -r .result)" = "done" ]; }

leases_have_stayed() { # MACHINE...
	local i
	leased_tokens "$@" | diff tokens -
	for i; do
		ctl "$i" lock renew --lease "lease$i" "acquired$i"
		ctl "$i" lock release --lease "lease$i" "acquired$i"
		expect_equal up "$(ctl 1 get "leased$i")" "the value of $i"
		expect_equal 1 "$(queue_attribute 1 "leased$i" inflight)" "jobs in flight on $i"
	done
	drop gate
	for i; do
		wait "${process[lock$i]}"
		wait "${process[worker$i]}"
		wait "${process[value$i]}"
		ctl 1 queue wait -w $((10 * SLOW)) "leased$i"
	done
	wait_until 20 long_job_is_done
}

each_command_has_run_once() { expect_equal "$(sort begun)" "$(sort -u ended)" "commands that have run once, to their end"; }

# A service without --grace is stopped while it runs no job: the test has the job's lock meanwhile.
restart_cron() { # MACHINE
	hold no-tick 1 "$tick_lock"
	stop_cron "$1"
	drop no-tick
	start_cron "$1"
	cron_goes_on
}

# One run makes up for the times that pass while the job cannot start, as on a busy machine. The log has those as missed.
cron_is_upgraded() { # MACHINE...
	local i
	for i; do
		restart_cron "$i"
	done
	hold no-tick 1 "$tick_lock"
	for i; do
		stop_cron "$i"
	done
	drop no-tick
	sort -c -n -u ticks
	ctl 1 --json cron log tick >>logs
	expect_no_output "runs that failed or were lost" jq 'select(.result | IN("done", "running", "missed") | not)' logs
	jq 'select(.result == "missed") | range(.time; .until)' logs | cat - ticks >known
	seq "$(head -n 1 ticks)" "$(tail -n 1 ticks)" >due
	expect_no_output "times that neither ran nor are logged as missed" lines_not_in known due
	expect_equal 1 "$(grep -c cron begun)" "runs of the long job"
	expect_no_output "notifications of failures and misses" cat told
	note "$(wc -l <ticks) runs of the cron job for $(wc -l <due) due times"
}
