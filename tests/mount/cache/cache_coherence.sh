#!/usr/bin/env bash
# cache_coherence.sh - values that several nodes use at once: each read gets what was written last.
#
# value_clients.c checks that the results of many clients are linearizable, also while nodes are killed, paused and cut
# off. With --writeback 0, no write may be lost; otherwise only the losses that the manual allows.
# For a longer run:
#
#   COORDFS_VALUES_S=300 COORDFS_CLIENTS=30 tests/mount/cache/cache_coherence.sh

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/net.sh
. "$(dirname "$0")/../../lib/net.sh"

LONG_S=${COORDFS_VALUES_S:-5}
CLIENTS=${COORDFS_CLIENTS:-12}

FIRE_S=$((LONG_S > 15 ? LONG_S : 15)) # enough time for several troubles

TTL=3s # so that a node that stands still for two seconds, as on a busy machine, keeps its session

net_cluster_up --writeback 0 --ttl "$TTL"

clients() { # DIRECTORY SECONDS [OPTION...]
	local pid
	echo "seed $SEED"
	"$TOOLS/mount_value_clients" -c "$CLIENTS" -s "$2" -S "$SEED" "${@:3}" \
		"$(value 1 "$1")" "$(value 2 "$1")" "$(value 3 "$1")" >"$work/summary" &
	pid=$!
	timeout $(($2 + 120 * SLOW)) "$SOURCE/tests/mount/cache/stuck.py" $pid $((10 * SLOW)) >"$work/stuck"
	wait $pid
	note "$(cat "$work/summary"); $(cat "$work/stuck")"
}

# The node is paused for longer than its lease, so its values are out of date when it continues.
a_node_that_was_stopped_tells_nothing_old() {
	timeout $((60 * SLOW)) "$SOURCE/tests/mount/cache/stopped_reads.py" "$(node_pid 2)" \
		"$(value 2 old)" "$(value 1 old)" $((10 * SLOW))
	wait_until 20 serves 2
}

# Uses new names each time, so that the nodes do not know yet how the sizes change.
# Checks V1.
what_clients_see_can_have_happened_in_one_order() {
	local i

	for ((i = 0; i < LONG_S; i += 5)); do
		mkdir "$(value 1 "calm$i")" "$(value 1 "short$i")"
		clients "short$i" 1
		clients "calm$i" 4
	done
}

# Each of these troubles lasts until the other nodes know that the node's session has ended.
dies() {
	kill -KILL "$(node_pid "$1")"
	wait_until 20 has_no_session "$2" "$1"
	net_start "$1"
}

stops() {
	kill -STOP "$(node_pid "$1")"
	wait_until 20 has_no_session "$2" "$1"
	kill -CONT "$(node_pid "$1")"
}

is_cut_off() {
	cut_off "$1"
	wait_until 20 has_no_session "$2" "$1"
	join_again "$1"
}

# Stops the node where it is about to read something. This may have no effect, if there is nothing to read.
hesitates() {
	local tracer
	strace -f -qq -o /dev/null -p "$(node_pid "$1")" -e trace=read,readv \
		-e "inject=read,readv:delay_enter=4000000:when=$((RANDOM % 200 + 1))" &
	tracer=$!
	if comes_true 5000 has_no_session "$2" "$1"; then
		wait_until 20 has_session "$2" "$1"
	fi
	kill $tracer
	wait $tracer || true # ignore its status: it was killed
}

# After a cut, a node may reach another through the third for a while. Trouble for the third would then end all sessions.
has_direct_links() { # NODE
	[ -n "${COORDFS_ON_CLIENTS:-}" ] ||
		awk '$3 ~ /^peer\.(up|down)$/ { last[$4] = $NF } END { for (id in last) if (last[id] != "via=0") exit 1 }' \
			"$cluster/node$1/coordd.log"
}

uptime_s() { cut -d' ' -f1 /proc/uptime; }

# Causes troubles until the file `enough` exists. For mount_value_clients -t, notes when each began and ended.
trouble() {
	local -a kinds=(dies stops is_cut_off hesitates)
	local i node

	seed_random 1
	for ((i = RANDOM; ; i++)); do
		[ ! -e "$work/enough" ] || return 0
		node=$((RANDOM % 3 + 1))
		printf '%s %s ' $node "$(uptime_s)" >>"$work/when"
		"${kinds[i % 4]}" $node $((node % 3 + 1))
		uptime_s >>"$work/when"
		wait_until 20 serves $node
		wait_until 20 has_direct_links $node
		echo "${kinds[i % 4]}" >>"$work/troubles"
	done
}

# Have the clients begun? They start their threads when all values exist; a trouble before that would end the program.
are_under_way() { # DIRECTORY
	local pid
	pid=$(pgrep -f "^$TOOLS/mount_value_clients .*$(value 1 "$1") ")
	[ "$(find "/proc/$pid/task" -mindepth 1 -maxdepth 1 | wc -l)" -gt 1 ]
}

clients_under_fire() { # DIRECTORY [OPTION...]
	local troubled

	mkdir "$(value 1 "$1")"
	: >"$work/when"
	: >"$work/troubles"
	(
		wait_until 30 are_under_way "$1"
		trouble
	) &
	troubled=$!
	clients "$1" "$FIRE_S" "${@:2}"
	kill -0 $troubled || fail "no more trouble"
	: >"$work/enough"
	wait $troubled # all nodes serve again
	rm "$work/enough"
	note "$(sort "$work/troubles" | uniq -c | tr -s '\n ' ' ')"
}

so_it_can_while_nodes_die_stop_and_are_cut_off() { clients_under_fire fire; }

# The value becomes shorter than the size that the kernel has for a waiting reader. One cut in four meets that.
a_reader_gets_no_zeros_for_a_lost_append() {
	local i

	mkfifo "$work/begun"
	for i in {1..12}; do
		mkdir "$(value 1 "appends$i")"
		# shellcheck disable=SC2094 # a pipe
		{
			read -r _ <"$work/begun"
			is_cut_off 1 2
			wait_until 20 serves 1
		} | "$SOURCE/tests/mount/cache/lost_appends.py" "$(value 1 "appends$i")" >"$work/begun"
		wait_until 20 has_direct_links 1
	done
}

# Checks V5.
written_back_only_what_was_new_and_not_synced_is_lost() {
	local node

	net_options=(--ttl "$TTL")
	net_stop
	for node in 1 2 3; do
		net_start $node
	done
	for node in 1 2 3; do
		wait_until 30 serves $node
	done
	clients_under_fire back -t "$work/when" -w $((500 + 500 * SLOW))
}

run_cases \
	a_node_that_was_stopped_tells_nothing_old \
	what_clients_see_can_have_happened_in_one_order \
	so_it_can_while_nodes_die_stop_and_are_cut_off \
	a_reader_gets_no_zeros_for_a_lost_append \
	written_back_only_what_was_new_and_not_synced_is_lost \
	the_nodes_stop_cleanly
