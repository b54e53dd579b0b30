#!/usr/bin/env bash
# slow_names.sh - nodes that know each other by name keep working while the name server is slow, silent or dead.
#
# The test has its own network and mount namespaces, with a name server of its own.

if [ "$(id -u)" = 0 ] && [ -z "${COORDFS_OWN_NAMESPACE:-}" ] && unshare --net --mount true 2>/dev/null; then
	COORDFS_OWN_NAMESPACE=1 exec unshare --net --mount --propagation private -- "$0" "$@"
fi

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

[ -n "${COORDFS_OWN_NAMESPACE:-}" ] || skip_all "needs root and namespaces"
need_fuse
ip link set lo up
echo "nameserver 127.0.0.53" >"$work/resolv.conf"
mount --bind "$work/resolv.conf" /etc/resolv.conf
# With a source after dns, glibc says of a dead name server that there is no such name.
echo "hosts: dns files" >"$work/nsswitch.conf"
mount --bind "$work/nsswitch.conf" /etc/nsswitch.conf
(umask 077 && head -c 24 /dev/urandom | base64 >"$work/secret")

start_node() { # NODE
	mkdir -p "$cluster/node$1"
	"$COORDFS_COORDD" --dir "$cluster/node$1" --secret-file "$work/secret" --mount "$(mnt "$1")" --id "$1" --http off \
		--listen "127.0.0.1:730$1" --peers 1=n1.test:7301,2=n2.test:7302,3=n3.test:7303 --ttl $((5 * SLOW))s \
		2>>"$cluster/node$1/coordd.log" &
	process[node$1]=$!
}

stop_nodes() {
	kill "${process[node1]}" "${process[node2]}" "${process[node3]}"
	wait "${process[node1]}" "${process[node2]}" "${process[node3]}"
}

serves() { flock -w "$SLOW" "$(lock "$1" "serves$1")" true; } # NODE

a_node_keeps_its_locks_without_the_name_server() {
	local node
	trap 'stop_nodes || true; case_cleanup' EXIT
	echo 0.7 >"$work/delay"
	python3 "$SOURCE/tests/mount/cluster/name_server.py" "$work" &
	process[names]=$!
	wait_until 10 [ -e "$work/listens" ]
	for node in 1 2 3; do
		start_node "$node"
	done
	for node in 1 2 3; do
		wait_until 20 serves "$node"
	done
	hold holder 2 job
	echo 1000 >"$work/delay"
	wait_until 20 "$BUILD/coordctl" --socket "$cluster/node2/http.sock" restart
	serves 2
	kill -KILL "${process[node2]}"
	wait "${process[node2]}" || true
	start_node 2
	wait_until 20 serves 2
	expect_status 1 flock -n "$(lock 1 job)" true
	expect_failure is_gone "${process[holder]}"
	drop holder
	within 5000 stop_nodes # no node waits for its lookups
	drop names
	for node in 1 2 3; do
		start_node "$node"
	done
	for node in 1 2 3; do # one that has not started yet would die of the SIGTERM
		wait_until 20 serves "$node"
	done
	stop_nodes
	logs_are_clean
}

start_alone() { # [OPTION...]
	"$COORDFS_COORDD" --dir "$work/alone" --secret-file "$work/secret" --id 1 --peers 1=alone.test:7304 --http off "$@" 2>"$work/alone.log" &
	process[alone]=$!
	wait_until 20 "$BUILD/coordctl" --socket "$work/alone/http.sock" put started yes
}

stop_alone() {
	kill "${process[alone]}"
	wait "${process[alone]}"
}

listens_at() { [ "$(ss -Hltn 'sport = :7304' | awk '{ print $4 }')" = "$1" ]; } # ADDRESS

start_names() {
	echo 0 >"$work/delay"
	rm -f "$work/listens"
	python3 "$SOURCE/tests/mount/cluster/name_server.py" "$work" &
	process[names]=$!
	wait_until 10 [ -e "$work/listens" ]
}

# With these options, a lookup that gets no answer takes 150 s.
neither_a_start_nor_a_stop_waits_for_the_name_server() {
	start_names
	start_alone
	wait_until 20 [ -e "$work/alone/address.1" ]
	stop_alone
	echo 1000 >"$work/delay"
	RES_OPTIONS="timeout:30 attempts:5" start_alone --store redis://redis.test:7305
	wait_until 20 listens_at 127.0.0.1:7304
	within 5000 stop_alone
}

the_port_leaves_the_former_address_when_the_name_resolves() {
	start_names
	start_alone
	wait_until 20 [ -e "$work/alone/address.1" ]
	stop_alone
	drop names
	printf 'alone.test:7304 127.0.0.2' >"$work/alone/address.1"
	start_alone
	wait_until 20 listens_at 127.0.0.2:7304
	start_names
	wait_until 20 listens_at 127.0.0.1:7304
	stop_alone
}

run_cases \
	a_node_keeps_its_locks_without_the_name_server \
	neither_a_start_nor_a_stop_waits_for_the_name_server \
	the_port_leaves_the_former_address_when_the_name_resolves
