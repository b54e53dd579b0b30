#!/usr/bin/env bash
# one_processor.sh - coordd is replaced on a machine with one processor. libuv spins while it waits for one of its own
# threads, so the event loop must not have real-time priority.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 1 --ttl $((5 * SLOW))s

restart() { "$BUILD/coordctl" --socket "$cluster/node1/http.sock" restart; }

restarts_keep_a_lock() {
	taskset -a -c -p "$(taskset -c -p $$ | sed 's/.*[ ,-]//')" "$(node_pid 1)"
	hold holder 1 kept
	for _ in 1 2 3; do
		restart
		expect_status 1 flock -n "$(lock 1 kept)" true
	done
	expect_failure is_gone "${process[holder]}"
	expect_failure grep ' session.lost ' "$cluster/node1/coordd.log"
}

# coordd looks at the call of the program, which has not gone to sleep yet if coordd has taken its processor.
a_directory_among_the_locks_can_be_opened() {
	mkdir "$(lock 1 directory)"
	taskset -c "$(taskset -c -p "$(node_pid 1)" | sed 's/.*[ ,-]//')" python3 -c 'import os, sys
for _ in range(300):
    os.close(os.open(sys.argv[1], os.O_RDONLY))' "$(lock 1 directory)"
}

a_queue_can_be_mapped() {
	seq 2000 >"$(queue 1 mapped)"
	taskset -c "$(taskset -c -p "$(node_pid 1)" | sed 's/.*[ ,-]//')" python3 -c 'import mmap, sys
for _ in range(100):
    with open(sys.argv[1], "rb") as queue, mmap.mmap(queue.fileno(), 8192, mmap.MAP_PRIVATE, mmap.PROT_READ) as text:
        assert text[:4] == b"1\n2\n"' "$(queue 1 mapped@peek)"
}

run_cases restarts_keep_a_lock a_directory_among_the_locks_can_be_opened a_queue_can_be_mapped
