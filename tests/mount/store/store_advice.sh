#!/usr/bin/env bash
# store_advice.sh - Redis is unsafe, full, emptied or frozen. The status says so, and following its advice loses nothing.
# store_failover.sh and store_replicas.sh follow the advice about replicas.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/own_redis.sh
. "$SOURCE/tests/lib/own_redis.sh"

begin_with() { # SETTING...
	begin_anew
	serve 1 "$@"
	node_up "redis://127.0.0.1:$base"
}

# follow_manual WORD: runs the block of the manual that has this word. Its redis-cli reaches server 1, unless it names a port.
follow_manual() {
	local block
	block=$(awk -v RS='```(sh)?\n' "NR % 2 == 0 && /$1/" "$SOURCE/docs/reference/redis.md")
	timeout $((30 * SLOW)) bash -c "redis-cli() { command redis-cli -p $base \"\$@\"; }; ${block:?}"
}

synced() { dd if=bytes of="$(value 1 "$1")" bs=1M conv=fsync status=none; } # NAME

jobs_are() { expect_equal "$1" "$(sort -n "$(queue 1 jobs@drain)")" "the jobs"; } # LINES

# This is also the state of a Redis that was restored from a dump.
an_unsafe_redis_becomes_safe_and_keeps_its_data() {
	local command
	begin_with "appendonly no" "appendfsync everysec" "no-appendfsync-on-rewrite yes"
	bulky {1..20} >"$(queue 1 jobs)"
	redis 1 save
	drop redis1
	serve_again 1
	appears 1 store_unsafe 'store: on node 1, a crash of Redis'
	status_on 1 | grep -o 'CONFIG [^`]*' >advised
	while read -r command; do
		grep -i "redis-cli -e $command" "$SOURCE/docs/reference/redis.md"
	done <advised
	follow_manual 'config rewrite'
	goes 1 store_unsafe
	drop redis1
	serve_again 1
	jobs_are "$(bulky {1..20})"
	redis 1 config get appendfsync | grep -x always
}

lost_bytes_come_back_from_a_backup_and_newer_ones_stay() {
	begin_with
	bulky {1..3} >"$(queue 1 jobs)"
	ctl queue set jobs --max-deliveries 1
	bulky {5..6} >lines
	cp lines "$(queue 1 begun)" # one write, and so one key
	mkdir backup
	ctl backup backup/coordfs
	redis 1 --rdb backup/dump.rdb
	redis 1 flushall
	jobs_are ""
	appears 1 store_missing 'store: on node 1, .*not found in Redis'
	wait_until 10 eval "[ \"\$(queue_attribute 1 jobs@dead depth)\" = 3 ]"
	bulky 4 >"$(queue 1 jobs)"
	redis-server --bind 127.0.0.1 --port $((base + 1)) --dir backup --appendonly no >>"$work/redis.log" &
	wait_until 10 redis-cli -e -p $((base + 1)) dbsize
	for _ in 1 2; do
		backup_port=$((base + 1)) master_host=127.0.0.1 master_port=$base follow_manual migrate
	done
	ctl queue requeue jobs
	jobs_are "$(bulky {1..4})"

	# A key that has lost only its finished jobs gets them back.
	ctl queue pop begun
	wait_until 10 eval "redis 1 --scan | xargs -n1 redis-cli -p $base hlen | grep -x 1"
	backup_port=$((base + 1)) master_host=127.0.0.1 master_port=$base follow_manual migrate
	ctl queue restore backup/coordfs begun
	diff <(bulky 6 5 6) "$(queue 1 begun@drain)"
}

a_full_redis_refuses_values_until_it_has_room() {
	local taken=0
	begin_with "maxmemory 8mb"
	head -c 2000000 /dev/urandom >bytes
	while synced "v$((taken + 1))" 2>error; do
		[ $((++taken)) -le 5 ] || fail "8 MB have taken $taken values of 2 MB"
	done
	grep -i 'no space' error
	appears 1 store_fault 'store: on node 1, .*it is full'
	wait_until 10 bypassed_is -gt 0
	expect_failure synced more
	rm "$(value 1 v1)"
	goes 1 store_fault
	redis 1 config set maxmemory 20mb
	synced more
	ctl restart # empties its cache
	cmp bytes "$(value 1 "v$taken")"
}

bytes_on_the_nodes_are_counted_until_they_leave() {
	begin_with
	truncate -s 9M "$(value 1 holes)"
	ln "$(value 1 holes)" "$(value 1 link)"
	drop redis1
	appears 1 store_fault 'store: on node 1, Redis cannot be used'
	head -c 31M /dev/urandom >bytes
	synced removed
	truncate -s 1M bytes
	synced rewritten
	serve_again 1
	goes 1 store_fault
	appears 1 store_bypassed 'store: on node 1, bytes that belong in Redis .*32 MiB'
	synced rewritten
	wait_until 10 bypassed_is = $((31 << 20))
	goes 1 store_bypassed
	rm "$(value 1 removed)"
	wait_until 10 bypassed_is = 0
}

# The signal ends the wait of the close, whose line goes on.
close_half_line() { # TEXT
	python3 - "$(queue 1 jobs)" "$1" <<-'PYTHON'
		import contextlib, os, signal, sys
		signal.signal(signal.SIGALRM, lambda *_: None)
		queue = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
		os.write(queue, sys.argv[2].encode())
		signal.setitimer(signal.ITIMER_REAL, 0.2, 0.2)
		with contextlib.suppress(InterruptedError):
		    os.close(queue)
		signal.setitimer(signal.ITIMER_REAL, 0)
	PYTHON
}

stop_while_frozen() { # COMMAND...
	kill -STOP "${process[redis1]}"
	"$@"
	mc stop 1
	drop redis1
	serve_again 1
	mc start 1
}

a_clean_stop_loses_no_closed_write() {
	begin_with
	head -c 100000 /dev/urandom >bytes
	stop_while_frozen cp bytes "$(value 1 closed)"
	cmp bytes "$(value 1 closed)"
	stop_while_frozen close_half_line "$(bulky half)"
	jobs_are "$(bulky half)"
	wait_until 10 bypassed_is = 100000
}

run_cases \
	an_unsafe_redis_becomes_safe_and_keeps_its_data \
	lost_bytes_come_back_from_a_backup_and_newer_ones_stay \
	a_full_redis_refuses_values_until_it_has_room \
	bytes_on_the_nodes_are_counted_until_they_leave \
	a_clean_stop_loses_no_closed_write
