#!/usr/bin/env bash
# state_differs.sh - servers compare their data with the check of the disks, and name one whose memory has changed.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"
# shellcheck source=tests/lib/comparisons.sh
. "$SOURCE/tests/lib/comparisons.sh"

cluster_up 3 --check-every 1s --snapshot-log 64K

# corrupt NODE TEXT: changes the last letter of TEXT in the memory of the node's coordd, as a faulty chip might.
corrupt() {
	python3 - "$(node_pid "$1")" "$2" <<-'END'
		import re, sys
		pid, text = sys.argv[1], sys.argv[2].encode()
		changed = 0
		with open(f"/proc/{pid}/smaps") as maps, open(f"/proc/{pid}/mem", "r+b", buffering=0) as memory:
		    for start, end, rss in re.findall(r"^(\w+)-(\w+) rw-p .*?^Rss: +(\d+)", maps.read(), re.M | re.S):
		        start, end = int(start, 16), int(end, 16)
		        if rss == "0" or end - start > 1 << 28:  # the shadow memory of a sanitizer is larger
		            continue
		        memory.seek(start)
		        for found in re.finditer(text, memory.read(end - start)):
		            memory.seek(start + found.end() - 1)
		            changed += memory.write(b"?")
		sys.exit(changed == 0)
	END
}

equal_servers_raise_no_alarm_also_after_a_start_from_a_snapshot() {
	local node

	seq -f 'job %090g' 5000 >"$(queue 1 long)"
	echo text >"$(value 2 value)"
	hold holder 1 held
	wait_until 20 has_snapshot 3
	has_backlog_files 3
	mc restart 3
	for node in 1 2 3; do
		finds_all_equal $node
		expect_failure grep -F ' state.differs ' "$(log_of $node)"
	done
	drop holder
}

# Checks C18.
the_status_names_the_odd_server_and_the_part_and_all_goes_on() {
	local odd=$(($(leader 1) % 3 + 1)) # a leader could pass changed entries of the log on
	local other=$((odd % 3 + 1)) pid

	pid=$(node_pid $odd)
	{ : <"/proc/$pid/mem"; } 2>/dev/null || skip "may not open the memory of coordd"
	echo the-job-that-changes >"$(queue $other jobs)"
	finds_all_equal $odd
	corrupt $odd the-job-that-changes
	appears $other state_differs "damage: on node $odd\b.*, the data differs from that of other servers: queues$"
	grep 'ERROR state.differs part=queues .* outvoted=1' "$(log_of $odd)"
	expect_failure grep -F ' state.differs ' "$(log_of $other)"
	takes_locks $odd
	expect_equal "$pid" "$(node_pid $odd)" "the process of the odd server"
	rm "$(queue $other jobs)"
	goes $other state_differs
}

a_backup_warns_on_a_server_whose_bytes_differ() {
	local odd=$(($(leader 1) % 3 + 1))
	local other=$((odd % 3 + 1))

	{ : <"/proc/$(node_pid $odd)/mem"; } 2>/dev/null || skip "may not open the memory of coordd"
	"$BUILD/coordctl" --socket "$(socket $other)" put changing the-value-that-changes
	finds_all_equal $odd
	corrupt $odd the-value-that-changes
	appears $other state_differs "damage: on node $odd\b.*, the data differs from that of other servers: bytes$"
	"$BUILD/coordctl" --socket "$(socket $odd)" backup "$work/odd" 2>"$work/said"
	grep -F 'the data of this server differs from that of other servers (bytes)' "$work/said"
	"$BUILD/coordctl" --socket "$(socket $other)" backup "$work/other" 2>"$work/said"
	expect_no_output "the warnings on another server" cat "$work/said"
	rm "$(value $other changing)"
	goes $other state_differs
}

run_cases \
	equal_servers_raise_no_alarm_also_after_a_start_from_a_snapshot \
	the_status_names_the_odd_server_and_the_part_and_all_goes_on \
	a_backup_warns_on_a_server_whose_bytes_differ
