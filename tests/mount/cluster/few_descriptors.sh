#!/usr/bin/env bash
# few_descriptors.sh - connections leave coordd the descriptors for its own work and for the other servers, however many there are.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

LIMIT=256
LEAKED=300

# leak.py PORT|SOCKET COUNT [PATH]: opens connections, asks for PATH on each, and neither reads nor closes them.
cat >"$work/leak.py" <<'PYTHON'
import signal, socket, sys
at, count, *path = sys.argv[1:]
kept = [socket.socket(socket.AF_INET if at.isdigit() else socket.AF_UNIX) for _ in range(int(count))]
for s in kept:
    s.connect(("127.0.0.1", int(at)) if at.isdigit() else at)
    if path:
        s.sendall(f"GET {path[0]} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
print("open", flush=True)
signal.pause()
PYTHON

# Node 1 is a running process by now. Its limit stays low until the test ends.
leak() { # PORT|SOCKET [PATH]
	prlimit --pid "$(node_pid 1)" --nofile=$LIMIT:
	: >"$work/leaker"
	python3 "$work/leak.py" "$1" $LEAKED "${@:2}" >"$work/leaker" &
	process[leaker]=$!
	wait_until 20 told leaker open
	wait_until 20 has_descriptors $((LIMIT * 3 / 4))
}

descriptors() { find "/proc/$(node_pid 1)/fd" -mindepth 1 | wc -l; }

has_descriptors() { [ "$(descriptors)" -ge "$1" ]; } # COUNT

snapshots() { ls "$cluster/node1/snap"; }

# Writes more than --snapshot-log.
takes_a_snapshot() { # FORMER SNAPSHOTS
	head -c 100000 /dev/urandom | dd of="$(value 1 filler)" conv=fsync status=none
	[ "$(snapshots)" != "$1" ]
}

own_work_goes_on() {
	hold holder 1 kept
	expect_status 1 flock -n "$(lock 2 kept)" true
	drop holder
	wait_until 20 takes_a_snapshot "$(snapshots)"
	cmp "$(value 1 filler)" "$(value 2 filler)"
}

# mc would ask node 1 at its socket, which takes no more connections.
without_asking() { "$SOURCE/mount-cluster.sh" "$1" --dir "$cluster" "$2"; } # VERB NODE

# With node 3 away, a lock needs a new connection between the other two. Node 1 may open that one itself, so a request shows
# that its port accepts.
servers_connect() {
	answers 401 '.error == "unauthorized"' curl -sS -m $((5 * SLOW)) -w '\n%{http_code}' "http://127.0.0.1:$port/members"
	without_asking stop 3
	without_asking stop 2
	without_asking start 2
	wait_until 20 takes_locks 1
	wait_until 20 takes_locks 2
	without_asking start 3
}

answers_at_socket() { curl -fsS -m $((5 * SLOW)) --unix-socket "$(socket 1)" http://localhost/raft/status; }

answers_at_port() { curl -fsS -m $((5 * SLOW)) "$(url 1)/raft/status"; }

# Event streams are never closed for a new connection.
streams_leave_a_reserve() { # PORT|SOCKET
	leak "$1" /events
	appears 2 no_descriptors 'machine: on .*too many open files'
	own_work_goes_on
	servers_connect
	drop leaker
	answers_at_socket
	answers_at_port
	goes 2 no_descriptors
}

streams_at_the_socket_leave_a_reserve() { streams_leave_a_reserve "$(socket 1)"; }

streams_at_the_http_port_leave_a_reserve() { streams_leave_a_reserve $((port + 16)); }

silent_connections_give_way_to_a_request() {
	leak "$(socket 1)"
	answers_at_socket
	own_work_goes_on
}

connections_that_were_answered_give_way_to_a_request() {
	leak $((port + 16)) /healthz
	answers_at_port
	own_work_goes_on
}

silent_connections_at_the_port_of_the_servers_give_way_to_those() {
	leak "$port"
	own_work_goes_on
	servers_connect
}

cluster_up 3 --snapshot-log 256K --worry-after 2s
run_cases \
	streams_at_the_socket_leave_a_reserve \
	streams_at_the_http_port_leave_a_reserve \
	silent_connections_give_way_to_a_request \
	connections_that_were_answered_give_way_to_a_request \
	silent_connections_at_the_port_of_the_servers_give_way_to_those
