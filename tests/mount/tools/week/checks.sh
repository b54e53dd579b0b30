# shellcheck shell=bash
# checks.sh - what must hold after each day of week.sh. No check starts or repairs a service of coordfs.
# shellcheck disable=SC2016,SC2154 # the shells of the machines expand their commands; variables of week.sh

# --- every service works ------------------------------------------------------------------------

holders_hold() { # MOUNTED MACHINE...
	local host
	local -a locks=()
	for host in $(hosts_of "$@"); do
		locks+=("$host-1")
	done
	for host in $(hosts_of "${PROXIES[@]}"); do
		locks+=("${REMOTE_HOLDERS[@]/holder@/$host-}")
	done
	at "$1" sh -c 'for lock; do flock -n "/mnt/coord/locks/holder-$lock" true; [ $? = 1 ] || exit; done' sh "${locks[@]}"
}

dump_is_over() { at "$1" coordctl cron list | grep -E ' done .* well +shop/backup'; } # MACHINE

start_dump() { # MACHINE
	rm -f "$shared/pg_dump"
	run_said "$1" guide/cron.md 'coordctl cron run backup'
	wait_until 30 test -s "$shared/pg_dump"
}

# Each minute since the first has had its run, up to the present one.
no_tick_is_missing() {
	sort -u -k 2 "$shared/tick" | awk -v now="$EPOCHSECONDS" 'NR > 1 && $2 != last + 60 { gap = 1 } { last = $2 } END { exit gap || now - last >= 60 }'
}

cron_works() { # MACHINE
	start_dump "$1"
	wait_until 30 dump_is_over "$1"
}

# prometheus_has QUERY LABEL VALUES: the series that the query finds have exactly these values of the label.
prometheus_has() {
	local found
	found=$(at "$MONITOR" curl -fsS -m 10 --data-urlencode "query=$1" http://127.0.0.1:9090/api/v1/query |
		jq -r "[.data.result[].metric.$2] | unique | join(\" \")") || return
	echo "$1: $found" >"$work/said"
	[ "$found" = "$3" ]
}

# The series ALERTS would still have, for five minutes, the alerts from before a restart of Prometheus.
# Active rules come last, since a failure shows only the last lines.
no_alert_is_active() {
	at "$MONITOR" curl -fsS -m 10 http://127.0.0.1:9090/api/v1/rules |
		jq -c '[.data.groups[].rules[] | {name, health, lastError, alerts}] | sort_by(.health != "ok" or (.alerts | length) > 0)[]' | tee "$work/said" |
		jq -e -s 'length > 0 and all(.health == "ok" and all(.alerts[]?; .labels.problem == "no_exit_status"))'
}

prometheus_has_discovered() { # INSTANCES
	at "$MONITOR" curl -fsS -m 10 http://127.0.0.1:9090/api/v1/targets |
		jq -r '[.data.activeTargets[].labels | select(.job == "web").instance] | sort | join(" ")' | tee "$work/said" | grep -x -F "$1"
}

work_goes_on() { # MOUNTED MACHINE...
	services_work "$@"
	workers_work "$@" "${PROXIES[@]}"
	wait_until 30 holders_hold "$@"
	cron_works "$1"
	wait_until 60 prometheus_has_discovered "$instances"
}

# The servers' time zone changes, so that it is soon time for the nightly backup.
night_falls() { on_the_stroke Test 02:30 restart_in_zone cron; }

backups_are_made() {
	local i
	for i in "${SERVERS[@]}"; do
		wait_until 70 at "$i" sh -c "find /backup -name 'coordfs-????-??-??' -size +0 -newermt @$stroke | grep ."
		wait_until 10 has_backup_since "$i" "$stroke"
	done
}

# --- the status is true -------------------------------------------------------------------------

# Problems of the kind "kernel" depend on the machine that runs the test.
problems_are() { # MACHINE PROBLEMS
	at "$1" cat /mnt/coord/status/problems | tee "$work/said" |
		jq -e -s --arg want "$2" '[.[0].problems[] | select(.kind != "kernel").problem] | unique | join(" ") == $want'
}

# members_are MACHINE [DEAD SERVER]
members_are() {
	at "$1" coordctl --json members | tee "$work/said" | jq -e -s --arg dead "${2:-}" '.[0] | .clients == 2 and
		(.nodes | map([.addr, .voter, .state]) | sort) == [("1", "2", "3") | ["n\(.):7101", true, if . == $dead then "dead" else "live" end]]'
}

the_status_says_that_all_is_well() {
	local i
	for i in "${MOUNTED[@]}"; do
		wait_until 30 members_are "$i"
		wait_until 30 problems_are "$i" ""
	done
	wait_until 30 prometheus_has 'up{job="coordfs"} == 1' instance "n1:8081 n2:8081 n3:8081"
	wait_until 30 no_alert_is_active
}

all_is_well() {
	local i
	all_become_ready
	for i in "${SERVERS[@]}"; do
		wait_until 30 at "$i" systemctl is-active coordfs-cron@root
	done
	night_falls
	work_goes_on "${MOUNTED[@]}"
	backups_are_made
	the_status_says_that_all_is_well
}

# --- nothing on a healthy machine is killed -----------------------------------------------------

# Prints what changes when a service starts again, or when the guard replaces a coordd that has died.
running_on() { # MACHINE...
	local i
	for i; do
		at "$i" systemctl show -p Id,InvocationID coordd "${SERVICES[@]}" 'holder@*' coordfs-cron@root nginx haproxy prometheus |
			awk -v RS= -v host="${HOSTS[i]}" '{ $1 = host " " $1 } 1' | sort
		at "$i" journalctl -q -o cat -u coordd | matching_lines -E 'supervisor\.restart|session\.lost'
	done
}

# morning [MACHINE...]: begins a day that may end programs on these machines, and on no others. Each worker has a job all day.
morning() {
	local i
	healthy=()
	for i in "${MACHINES[@]}"; do
		[[ " $* " == *" $i "* ]] || healthy+=("$i")
	done
	[ $# = 0 ] || note "on $(hosts_of "$@" | xargs)"
	today=$(now_ms)
	running_on "${healthy[@]}" >"$work/running"
	begin_jobs "$today" "${MACHINES[@]}"
}

# repeated_after_healthy PROGRAM PATTERN: prints the calls that repeat one which a healthy machine had begun.
repeated_after_healthy() {
	awk -v hosts=" $(hosts_of "${healthy[@]}" | xargs) " "$2"' { if (begun[$2, $3]) print; if (index(hosts, " " $1 " ")) begun[$2, $3] = 1 }' "$shared/$1"
}

evening() {
	all_become_ready
	finish_jobs "$today" 1
	all_is_well
	wait_until 70 no_tick_is_missing
	running_on "${healthy[@]}" | diff "$work/running" -
	expect_no_output "repeated jobs" repeated_after_healthy resize "/ $today-/"
	expect_no_output "repeated runs of cron" repeated_after_healthy tick "\$2 * 1000 >= $today"
	[ ! -e "$shared/mail" ] || fail "cron has sent a mail: $(cat "$shared/mail")"
}
