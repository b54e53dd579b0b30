#!/usr/bin/env bash
# farm.sh - many client mounts under load lose no lock and no job, while servers are killed and other clients vanish.
#
#   COORDFS_FARM_CLIENTS  clients under load (default 6)
#   COORDFS_FARM_KILLS    kills and restarts of servers, in turn (default 4)
#   COORDFS_FARM_VANISH   further clients that vanish, one each second (default 3)
#   COORDFS_FARM_PAUSE_S  mean pause of each worker between its rounds (default 0.05)

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

CLIENTS=${COORDFS_FARM_CLIENTS:-6}
KILLS=${COORDFS_FARM_KILLS:-4}
VANISH=${COORDFS_FARM_VANISH:-3}

cluster_up 3 --ttl $((5 * SLOW))s
mc up --clients "$CLIENTS" >"$work/up.log" 2>&1 || fail "no clients: $(cat "$work/up.log")"

has_made() { [ "$(cat "$farm/rounds")" -ge "$1" ] || is_gone "$load"; } # ROUNDS

# Waits until each worker has made another round.
all_go_on() {
	wait_until 30 has_made $(($(cat "$farm/rounds") + 1))
	! is_gone "$load" || fail "$(cat "$farm/report")"
}

begin_farm() {
	local -a mounts

	farm=$(mktemp -d "$work/farm.XXXXXX")
	echo 0 >"$farm/rounds"
	mapfile -t mounts < <(seq -f "$(mnt c)%.0f" "$CLIENTS")
	python3 "$SOURCE/tests/mount/clients/farm_load.py" "$farm" "${COORDFS_FARM_PAUSE_S:-0.05}" "${mounts[@]}" \
		>"$farm/report" 2>&1 &
	load=$!
	all_go_on
}

end_farm() { # TEXT FOR THE REPORT
	touch "$farm/enough"
	wait_until 90 is_gone "$load"
	wait "$load" || fail "$(cat "$farm/report")"
	note "$(cat "$farm/report"); $1"
}

no_lock_and_no_job_is_lost_while_servers_are_killed_and_restarted() {
	local i server

	begin_farm
	for ((i = 0; i < KILLS; i++)); do
		server=$((i % 3 + 1))
		if ((i % 2 == 0)); then
			mc kill "$server"
			mc start "$server"
		else
			mc restart "$server"
		fi
		all_go_on
	done
	end_farm "$KILLS kills and restarts"
}

# A paused client closes no connection, like a machine that is switched off. Each has a job and waits for another one.
the_jobs_of_clients_that_vanish_go_to_the_others() {
	local client reader second
	local -a doomed

	mapfile -t doomed < <(seq -f c%.0f $((CLIENTS + 1)) $((CLIENTS + VANISH)))
	mc up --clients $((CLIENTS + VANISH)) -- --ttl $((3 + SLOW / 2))s
	begin_farm
	for client in "${doomed[@]}"; do
		sleep 1 &
		second=$!
		for reader in first second; do
			# shellcheck disable=SC2016 # the inner shell expands it
			bash -c 'read -r job; echo "$job"; exec sleep 600' <"$(queue "$client" "jobs.${farm##*.}")" >"$farm/$client-$reader" &
			wait_until 30 test -s "$farm/$client-first"
		done
		kill -STOP "$(node_pid "$client")"
		wait "$second"
	done
	all_go_on
	end_farm "$VANISH clients have vanished"
	for client in "${doomed[@]}"; do
		kill -CONT "$(node_pid "$client")"
	done
}

run_cases \
	no_lock_and_no_job_is_lost_while_servers_are_killed_and_restarted \
	the_jobs_of_clients_that_vanish_go_to_the_others
