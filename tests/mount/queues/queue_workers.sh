#!/usr/bin/env bash
# queue_workers.sh - the worker loop of the README runs on three nodes while workers and nodes are killed: each job is
# done, and a job is done twice only if it was in hand when a worker or node died.
#
#   COORDFS_MESSAGES number of jobs (default 3000)
#   COORDFS_SECONDS  time during which workers and nodes are killed, unless all jobs are done before (default 20)

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

JOBS=${COORDFS_MESSAGES:-3000}
SECONDS_OF_KILLS=${COORDFS_SECONDS:-20}
BATCH=50
WORKERS=2 # on each node

cluster_up 3 --ttl 2s

# work NODE FILE: runs a worker loop as in the README, and logs the time of each job.
# shellcheck disable=SC2016 # the inner shell expands it
work() {
	exec bash -c 'while read -r job; do echo "$EPOCHREALTIME $job"; done <"$1" >>"$2"' -- \
		"$(queue "$1" jobs)" "$2"
}

# keep_working NODE SLOT: replaces each killed worker until all jobs are done. Each worker has its own log file.
keep_working() {
	local life=0 pid
	while [ ! -e "$work/enough" ]; do
		life=$((life + 1))
		work "$1" "$work/done/$1.$2.$life" 2>/dev/null &
		pid=$!
		echo "$pid" >"$work/pid.$1.$2"
		wait "$pid" || sleep 0.2 # its node may be down
	done
}

# push_all: pushes the jobs in batches of one write(2). A batch whose outcome is unknown is pushed again, and noted.
push_all() {
	local first node=1
	for ((first = 1; first <= JOBS; first += BATCH)); do
		until seq "$first" $((first + BATCH - 1)) >>"$(queue "$node" jobs)"; do
			echo "$first" >>"$work/pushed_again"
			node=$((node % 3 + 1))
			sleep 0.2
		done
		node=$((node % 3 + 1))
	done 2>/dev/null
	echo >"$work/all_pushed"
}

note_kill() { echo "$EPOCHREALTIME $*" >>"$work/kills"; } # worker NODE SLOT, node NODE

kill_worker() {
	local node=$((RANDOM % 3 + 1)) slot=$((RANDOM % WORKERS))
	note_kill worker "$node" "$slot"
	kill -KILL "$(cat "$work/pid.$node.$slot")" 2>/dev/null || true # it may have been killed already
}

kill_node() {
	note_kill node "$1"
	kill_coordd_of "$1"
	sleep "0.$((RANDOM % 10))"
	wait_until 30 mc start "$1"
}

owner() { getfattr --absolute-names -n user.coordfs.owner --only-values "$(queue "$1" jobs)"; }

kill_something() {
	case $((RANDOM % 10)) in
	0) kill_node "$(leader 1)" ;;
	1) kill_node "$(owner 1)" ;;
	*) kill_worker ;;
	esac
}

done_so_far() { cat "$work"/done/* 2>/dev/null | awk '!seen[$2]++ { n++ } END { print n + 0 }'; }

all_is_done() { [ "$(done_so_far)" = "$JOBS" ]; }

# Checks J1.
no_job_is_lost_and_what_is_done_twice_was_in_hand() {
	local node slot end
	mkdir "$work/done"
	touch "$(queue 1 jobs)" "$work/pushed_again"
	setfattr -n user.coordfs.max_deliveries -v 0 "$(queue 1 jobs)"
	push_all &
	for node in 1 2 3; do
		for ((slot = 0; slot < WORKERS; slot++)); do
			keep_working "$node" "$slot" &
		done
	done
	end=$(($(now_ms) + SECONDS_OF_KILLS * 1000))
	while [ "$(now_ms)" -lt "$end" ]; do
		sleep "0.$((RANDOM % 10))"
		kill_something
	done
	wait_until $((60 + JOBS / 100)) test -e "$work/all_pushed"
	wait_until $((60 + JOBS / 100)) all_is_done
	touch "$work/enough"
	note "$(python3 "$SOURCE/tests/mount/queues/queue_workers.py" "$work" "$BATCH")"
	python3 "$SOURCE/tests/mount/queues/queue_workers.py" "$work" "$BATCH" >/dev/null
}

run_cases \
	no_job_is_lost_and_what_is_done_twice_was_in_hand
