#!/usr/bin/env bash
# queue_readers.sh - thousands of blocked readers cost only memory, and a push wakes one of them.
#
#   COORDFS_READERS  number of readers (default 2000); there are a tenth as many queues

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

COUNT=${COORDFS_READERS:-2000}
QUEUES=$((COUNT / 10))

cluster_up 3

threads() { find "/proc/$(node_pid 1)/task" -mindepth 1 -maxdepth 1 | wc -l; }
memory_kb() { awk '/^VmRSS/ { print $2 }' "/proc/$(node_pid "$1")/status"; }
said_or_ended() { grep -q "^$1" "$work/readers.out" || is_gone "${process[readers]}"; }
messages() { grep -c ' ' "$work/readers.out" || true; }
messages_are() { [ "$(messages)" = "$1" ]; }

consumers() { # prints the number of consumers of all queues, as their owners report it
	cat "$cluster"/mnt*/status/queues | jq -s '[.[].queues[].consumers // 0] | add'
}
consumers_are() { [ "$(consumers)" = "$1" ]; }

blocked_readers_cost_memory_and_a_push_wakes_one() {
	local i threads_before memory_before
	for ((i = 1; i <= QUEUES; i++)); do
		: >"$(queue 1 "$i")"
	done
	threads_before=$(threads)
	memory_before=$(memory_kb 1)
	"$TOOLS/mount_readers" "$(mnt 1)/queues" "$QUEUES" "$COUNT" >"$work/readers.out" 2>&1 &
	process[readers]=$!
	wait_until 120 said_or_ended blocked
	if is_gone "${process[readers]}"; then
		wait "${process[readers]}" || [ $? != 77 ] || skip "$(cat "$work/readers.out")"
		fail "the readers ended: $(cat "$work/readers.out")"
	fi
	wait_until 60 consumers_are "$COUNT"
	expect_equal "$threads_before" "$(threads)" "threads of the node"
	note "$COUNT readers of $QUEUES queues: $((($(memory_kb 1) - memory_before) * 1024 / COUNT)) bytes each"

	within 1000 ls "$(mnt 1)/queues"
	within 1000 df "$(mnt 1)"
	for ((i = 1; i <= 20; i++)); do
		echo "for one" >"$(queue $((i % 3 + 1)) "$i")"
	done
	wait_until 30 messages_are 20
	wait_until 30 consumers_are $((COUNT - 20))
	expect_equal 20 "$(grep ' ' "$work/readers.out" | cut -d' ' -f1 | sort -u | wc -l)" "queues that were read"
	messages_are 20 || fail "$(messages) were woken"

	wait_until 10 test ! -s "$(queue 2 1)" # its reader has closed the file, and lives on
	kill -KILL "${process[readers]}"
	wait_until 60 consumers_are 0
	echo "nobody is left" >"$(queue 2 1)"
	expect_equal "nobody is left" "$(timeout $((20 * SLOW)) head -n1 "$(queue 3 1)")" "the message"
}

run_cases blocked_readers_cost_memory_and_a_push_wakes_one
