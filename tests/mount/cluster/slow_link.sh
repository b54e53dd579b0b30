#!/usr/bin/env bash
# slow_link.sh - behind a slow link, a node and a client get and send each byte once, and keep their locks.
#
# Nodes 1 to 3 are near each other. Node 4, and later client 5, run on a machine behind slow_cable.py.
#
#   COORDFS_LINK     "KBIT/S ROUND-TRIP-MS" (default "2000 20"; the manual's limits are "1000 600")
#   COORDFS_LINK_MB  of each transfer (default 1)

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/net.sh
. "$(dirname "$0")/../../lib/net.sh"

read -r KBIT TRIP_MS <<<"${COORDFS_LINK:-2000 20}"
MB=${COORDFS_LINK_MB:-1}
BYTES=$((MB * 1000000))
LIMIT_S=$((20 + 2 * BYTES * 8 / (KBIT * 1000)))

[ -c /dev/net/tun ] || skip_all "no /dev/net/tun"
net_cluster_up --ttl 10s --timeo ${LIMIT_S}s --election-timeout 2s

set_link() { echo "$1 $TRIP_MS" >"$work/link.new" && mv "$work/link.new" "$work/link"; } # KBIT/S

set_link "$KBIT"
ip netns add "$(host 9)"
nsenter --net="/run/netns/$(host 0)" "$SOURCE/tests/mount/cluster/slow_cable.py" port9 eth0 "$work/link" >"$work/cable" &
cable=$!
disown
trap 'kill "$cable"; net_cluster_down' EXIT
wait_until 10 grep -q ready "$work/cable"
ip -n "$(host 0)" link set eth0 netns "$(host 9)"
ip -n "$(host 0)" link set port9 master br0 up
ip -n "$(host 9)" addr add "$NET.9/24" dev eth0
ip -n "$(host 9)" link set eth0 up
ip -n "$(host 9)" link set lo up

crossed() { ip -n "$(host 0)" -s -j link show port9 | jq ".[0].stats64.$1.bytes"; } # tx: to the far machine; rx: from it

# costs_at_most BYTES tx|rx COMMAND...: what crosses the link counts with the headers of TCP, IP and Ethernet.
costs_at_most() {
	local before bytes began=$SECONDS
	before=$(crossed "$2")
	"${@:3}"
	bytes=$(($(crossed "$2") - before))
	note "$3: $bytes bytes in $((SECONDS - began)) s"
	[ "$bytes" -le "$1" ] || fail "$bytes bytes have crossed the link, more than $1: ${*:3}"
}

once() { costs_at_most $((BYTES * 13 / 10)) "$@"; }

start_far() { # NODE OPTION...
	mkdir -p "$(mnt "$1")"
	net_run "$cluster/node$1" 9 --mount "$(mnt "$1")" "${@:2}"
	wait_until "$LIMIT_S" grep -q session.live "$cluster/node$1/coordd.log"
}

jobs_of_500_kb() { for ((i = 0; i < 2 * MB; i++)); do printf '%0499999d\n' "$i"; done; }

has_all_jobs() { [ "$(jq ".queues[] | select(.name == \"$2\") | .depth" "$(mnt "$1")/status/queues")" = $((2 * MB)) ]; } # NODE QUEUE

push() { # NODE QUEUE NODE-THAT-WAITS
	jobs_of_500_kb | dd of="$(queue "$1" "$2")" bs=500000 iflag=fullblock status=none
	wait_until "$LIMIT_S" has_all_jobs "$3" "$2"
}

# Over a long round trip, a client's first attempts to reach a server take too long.
nothing_was_lost() { # NODE
	sed -n '/session.live/,$p' "$cluster/node$1/coordd.log" >"$work/said"
	expect_status 1 grep -P 'session.lost|peer.down|server.down(?!.*to spread the load)' "$work/said"
	expect_status 1 flock -n "$(lock 1 "far$1")" true
}

a_node_joins_and_follows() {
	push 1 before 1
	once tx start_far 4 --join "$NET.1:$NET_PORT" --listen "$NET.9:$NET_PORT" --secret-file "$work/secret"
	hold a 4 far4
	once tx push 1 near 4
	nothing_was_lost 4
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" members remove 4
	net_stop_all 4
}

read_value() { cmp "$(mnt 5)/cache/large" "$work/large"; }

pop_jobs() { head -n $((2 * MB)) "$(queue 5 far)" | cmp - <(jobs_of_500_kb); }

a_client_reads_pushes_and_pops() {
	(umask 077 && "$BUILD/coordctl" --socket "$cluster/node1/http.sock" --json token --client | jq -r .token >"$work/token")
	start_far 5 --connect "$NET.1:$NET_PORT" --client-token "$work/token"
	hold a 5 far5
	head -c "$BYTES" /dev/urandom | tee "$work/large" >"$(mnt 1)/cache/large"
	once tx read_value
	once rx push 5 far 1
	once tx pop_jobs
	nothing_was_lost 5
}

# The second reader's job is on its way when the owner's requests for a list arrive.
pop_without_waiting() {
	"$BUILD/coordctl" --socket "$cluster/node5/http.sock" queue pop -n large >"$work/popped" &
	dd if="$(queue 5 large)@drain" of="$work/drained" bs=1M count=1 status=none
	wait $!
	expect_equal 1200000 "$(cat "$work/popped" "$work/drained" | wc -c)" "bytes of both jobs"
}

large_jobs_cross_once_to_readers_that_do_not_wait() {
	printf '%0599999d\n' 1 2 | dd of="$(queue 1 large)" bs=600000 iflag=fullblock status=none
	wait_until "$LIMIT_S" [ -s "$(queue 5 large)" ]
	costs_at_most 1560000 tx pop_without_waiting
}

lines_asked() { jq .counters.misses "$(mnt 5)/status/cache"; }

has_asked() { [ "$(lines_asked)" -ge "$1" ]; }

# Each lookup would take round trips of its own. The line of the directory's name, and then of one value, come first.
a_few_lookups_after_a_listing_fetch_the_other_names() {
	local dir before began
	dir=$(mnt 5)/cache/listed
	mkdir "$(mnt 1)/cache/listed"
	seq 50 | split -l 1 -d - "$(mnt 1)/cache/listed/"
	before=$(lines_asked)
	expect_equal 50 "$(echo "$dir"/* | wc -w)" "names"
	[ -s "$dir/00" ]
	expect_status 1 has_asked $((before + 50))
	echo "$dir"/* >/dev/null
	stat "$dir"/0[12] >/dev/null
	wait_until "$LIMIT_S" has_asked $((before + 50))
	echo longer >"$(mnt 1)/cache/listed/49"
	expect_equal 7 "$(stat -c %s "$dir/49")" "size of a value that was fetched ahead, and then changed"
	cp -r "$(mnt 1)/cache/listed" "$(mnt 1)/cache/unread"
	sync "$(mnt 1)"/cache/unread/*
	began=$(now_ms)
	expect_equal 50 "$(LC_ALL=C command ls -l "$(mnt 5)/cache/unread" | awk '$5 > 0' | wc -l)" "values in ls -l"
	note "ls -l of 50 values: $(($(now_ms) - began)) ms"
}

small_jobs() { seq -f %0999g $((BYTES / 2000)); }

# A reader that has to wait for a processor gives jobs back, and gets them again. So the best of three tries counts.
many_small_jobs_cross_once() {
	local view try before bytes
	for view in @drain @batch@drain; do
		for try in 1 2 3; do
			small_jobs >"$(queue 1 small)"
			before=$(crossed tx)
			dd if="$(queue 5 small)$view" bs=1M status=none | cmp - <(small_jobs)
			bytes=$(($(crossed tx) - before))
			note "$view, try $try: $bytes bytes"
			[ "$bytes" -gt $((BYTES * 7 / 10)) ] || continue 2
		done
		fail "the jobs have crossed the link more than once"
	done
}

has_a_job() { [ -n "$(head -c 1 "$(queue "$1" "$2")@peek")" ]; } # NODE QUEUE

# Each push takes a second or more. The lock is asked for when the first of them has arrived.
a_lock_passes_the_pushes_of_its_machine() {
	local i writers=()
	touch "$(queue 5 bulk)"
	for i in 1 2 3 4 5 6; do
		printf '%0249999d\n' "$i" | dd of="$(queue 5 bulk)" bs=250000 iflag=fullblock status=none &
		writers+=($!)
	done
	wait_until "$LIMIT_S" has_a_job 1 bulk
	flock "$(lock 5 passes)" cp "$(mnt 1)/status/queues" "$work/queues"
	wait "${writers[@]}"
	[ "$(jq '.queues[] | select(.name == "bulk") | .depth' "$work/queues")" -lt 6 ] || fail "the lock has waited for all pushes"
	[ "$(wc -l <"$(queue 1 bulk)@drain")" = 6 ]
}

reconnect() {
	local server
	server=$(raft 5 .server)
	net_stop_all "$server"
	mkdir "$(mnt $((server % 3 + 1)))/cache/missed"
	wait_until "$LIMIT_S" [ -d "$(mnt 5)/cache/missed" ]
	net_start "$server"
	wait_until 30 serves "$server"
}

# A snapshot has 200 KB of names.
a_client_that_changes_servers_gets_only_what_it_missed() {
	hold a 5 far5
	seq -f "$(mnt 1)/cache/%0200g" 1000 | xargs -P 8 -n 125 mkdir
	wait_until "$LIMIT_S" [ -d "$(mnt 5)/cache/$(printf %0200d 1000)" ]
	follow events 5
	costs_at_most 100000 tx reconnect
	wait_until 10 saw events '.event == "session.ended"'
	expect_status 1 saw events '.event == "node.restored"'
	expect_status 1 grep session.lost "$cluster/node5/coordd.log"
}

hold_with_a_value() { # NAME
	local fd
	exec {fd}>"$cluster/mnt1/locks/$1"
	flock "$fd"
	printf %04000d 0 >&"$fd"
}

# A machine without a session gives a change of names less time than this round trip takes. This one keeps its session, and has
# the lines of both names, so no lookup has succeeded in between.
a_distant_client_changes_names_again_after_a_timeout() {
	mkdir "$(mnt 5)"/cache/{first,second}
	TRIP_MS=600 set_link "$KBIT"
	cut_off 9
	expect_status 1 rmdir "$(mnt 5)/cache/first"
	join_again 9
	wait_until "$LIMIT_S" serves 5
	rmdir "$(mnt 5)/cache/second"
	set_link "$KBIT"
}

# Its snapshot takes longer than the lease.
a_client_that_restarts_keeps_its_locks() {
	local began i
	set_link 100000
	for i in {1..330}; do
		hold_with_a_value "large$i"
	done
	hold a 5 far5
	set_link 1000
	began=$SECONDS
	"$BUILD/coordctl" --socket "$cluster/node5/http.sock" restart
	set_link "$KBIT"
	[ $((SECONDS - began)) -gt 9 ] || fail "the snapshot was too small for this test"
	grep how=taken-over "$cluster/node5/coordd.log"
	expect_status 1 flock -n "$(lock 1 far5)" true
	expect_status 1 is_gone "${process[a]}"
	net_stop_all 5
}

run_cases a_node_joins_and_follows a_client_reads_pushes_and_pops large_jobs_cross_once_to_readers_that_do_not_wait \
	a_few_lookups_after_a_listing_fetch_the_other_names many_small_jobs_cross_once \
	a_lock_passes_the_pushes_of_its_machine a_client_that_changes_servers_gets_only_what_it_missed \
	a_distant_client_changes_names_again_after_a_timeout a_client_that_restarts_keeps_its_locks the_nodes_stop_cleanly
