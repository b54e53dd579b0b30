# shellcheck shell=bash
# net.sh - runs a cluster of three nodes, each in its own network namespace, connected by a bridge.
#
# cut_off takes the node's link down at the bridge, so packets are lost and no connection is refused or
# reset. The nodes share the mount namespace of the test, which can use their mounts. Needs root. Source
# it after cluster.sh, and call net_cluster_up instead of cluster_up; `mc` does not work here.
# shellcheck disable=SC2154 # variables of cluster.sh

NET_PREFIX=cfs$$
NET=10.213.7
NET_PORT=7101
NET_WRAPPER=() # a command that executes each node

host() { echo "$NET_PREFIX-$1"; } # prints the name of a namespace; 0 has the bridge

net_up() { # COUNT: of nodes, at most 9
	local i
	ip netns add "$(host 0)" || return 1
	ip -n "$(host 0)" link add br0 type bridge && ip -n "$(host 0)" link set br0 up || return 1
	for ((i = 1; i <= $1; i++)); do
		ip netns add "$(host "$i")" &&
			ip -n "$(host "$i")" link add eth0 type veth peer name "port$i" netns "$(host 0)" &&
			ip -n "$(host "$i")" addr add "$NET.$i/24" dev eth0 &&
			ip -n "$(host "$i")" link set eth0 up &&
			ip -n "$(host "$i")" link set lo up &&
			ip -n "$(host 0)" link set "port$i" master br0 up || return 1
	done
}

net_down() {
	local i
	for i in {0..9}; do
		ip netns del "$(host "$i")" 2>/dev/null || true # it may not exist
	done
}

cut_off() { ip -n "$(host 0)" link set "port$1" down; }

join_again() { ip -n "$(host 0)" link set "port$1" up; }

# apart replace|del NODE: the node loses its packets to the other nodes, but not to the proxies; or that ends.
apart() {
	local other
	for other in 1 2 3; do
		[ "$other" != "$2" ] || continue
		ip -n "$(host "$2")" neigh "$1" "$NET.$other" lladdr 02:00:00:00:00:99 dev eth0 nud permanent
		ip -n "$(host "$other")" neigh "$1" "$NET.$2" lladdr 02:00:00:00:00:99 dev eth0 nud permanent
	done
}

# net_run DIR NAMESPACE OPTION...: starts a coordd with the options that net_cluster_up was given.
net_run() {
	mkdir -p "$1"
	"${NET_WRAPPER[@]}" nsenter --net="/run/netns/$(host "$2")" "$COORDFS_COORDD" --dir "$1" "${@:3}" "${net_options[@]}" \
		</dev/null >>"$1/coordd.log" 2>&1 &
	echo $! >"$1/coordd.pid"
	disown # so that case_cleanup does not kill it, and the shell does not report its end
}

net_start() { # NODE
	local i=$1
	local -a as=(--id "$i" --peers "1=$NET.1:$NET_PORT,2=$NET.2:$NET_PORT,3=$NET.3:$NET_PORT"
		--listen "$NET.$i:$NET_PORT" --secret-file "$work/secret")

	[ -z "${COORDFS_ON_CLIENTS:-}" ] || as=(--connect "$NET.4,$NET.5,$NET.6" --client-token "$work/token")
	umount -l "$cluster/mnt$i" 2>/dev/null || true # a killed node leaves a stale mount
	mkdir -p "$cluster/mnt$i"
	net_run "$cluster/node$i" "$i" "${as[@]}" --mount "$cluster/mnt$i"
}

# With COORDFS_ON_CLIENTS, 1 to 3 are clients of the nodes 4 to 6.
net_start_servers() {
	local i

	for i in 4 5 6; do
		net_run "$cluster/node$i" "$i" --id "$i" --peers "4=$NET.4:$NET_PORT,5=$NET.5:$NET_PORT,6=$NET.6:$NET_PORT" \
			--secret-file "$work/secret"
	done
	wait_until 30 "$BUILD/coordctl" --socket "$cluster/node4/http.sock" --json token --client >"$work/made"
	(umask 077 && jq -r .token "$work/made" >"$work/token")
}

serves() { timeout $((2 * SLOW)) flock -n "$(lock "$1" "serves$1")" true 2>/dev/null; }

net_cluster_down() {
	local i pid
	for i in {1..6}; do
		if pid=$(node_pid "$i" 2>/dev/null); then
			kill -KILL "$pid" 2>/dev/null || true # it may have ended
			wait_until 10 is_gone "$pid"
		fi
		umount -l "$cluster/mnt$i" 2>/dev/null || true # the node may have unmounted it
	done
	net_down
	cleanup
}

# net_cluster_up [COORDD-OPTION...]
net_cluster_up() {
	local i
	net_options=("$@")
	need_fuse
	[ "$(id -u)" = 0 ] || skip_all "network namespaces need root"
	if ! net_up "$([ -z "${COORDFS_ON_CLIENTS:-}" ] && echo 3 || echo 6)" 2>"$work/net.log"; then
		net_down
		skip_all "no network namespaces here: $(tail -n 1 "$work/net.log")"
	fi
	trap net_cluster_down EXIT
	head -c 24 /dev/urandom | base64 >"$work/secret"
	chmod 600 "$work/secret"
	[ -z "${COORDFS_ON_CLIENTS:-}" ] || net_start_servers
	for i in 1 2 3; do
		net_start "$i"
	done
	for i in 1 2 3; do
		wait_until 30 serves "$i"
	done
}

# net_stop_all NODE...: stops them at once. Read the pids first: a node removes its pid file before it ends.
net_stop_all() {
	local i pid pids
	pids=$(for i in "$@"; do node_pid "$i" || exit; done)
	for pid in $pids; do
		kill -TERM "$pid"
	done
	for pid in $pids; do
		wait_until 20 is_gone "$pid"
	done
}

net_stop() { net_stop_all 1 2 3; }

# The last case of a test that uses this file.
the_nodes_stop_cleanly() {
	net_stop
	[ -z "${COORDFS_ON_CLIENTS:-}" ] || net_stop_all 4 5 6
	nothing_is_left
	logs_are_clean
}
