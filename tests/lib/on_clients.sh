# shellcheck shell=bash
# on_clients.sh - lets a test that was written for nodes run on client mounts. cluster.sh sources it if
# COORDFS_ON_CLIENTS is set.
#
# The cluster is in $servers, with a client for each node. $cluster has links that make client N look like node N:
# its mount, process, log and socket. `mc VERB N` acts on both client N and node N, so pausing two of three still takes the
# majority away.
# shellcheck disable=SC2154 # variables of cluster.sh

# shellcheck source=tests/lib/clients.sh
. "$SOURCE/tests/lib/clients.sh"

servers=$cluster
cluster=$work/clients
mkdir "$cluster"

on_servers() { control "$servers" "$@"; }

# Not ln -f, which looks at the target: a paused mount would not answer.
link_to() { [ -L "$cluster/$2" ] || ln -s "$servers/$1" "$cluster/$2"; } # TARGET NAME

link_clients() {
	local i count

	count=$(sed -n 's/^nodes=//p' "$servers/config")
	link_to config config
	link_to secret secret
	for ((i = 1; i <= count; i++)); do
		link_to "mntc$i" "mnt$i"
		link_to "nodec$i" "node$i"
		link_to "node$i" "node-server$i" # for the checks of all logs
		link_to "mnt$i" "mnt-server$i"   # for sums over all mounts
	done
}

# Not by mount-cluster.sh: on a busy machine, two calls of it would use up much of the lease of a node that waits meanwhile.
signal_both() { kill "-$1" "$(node_pid "$2")" "$(node_pid "-server$2")"; } # SIGNAL NODE

mc() {
	case $1:${2:-} in
	up:-n) on_servers up --coordd "$work/bin/coordd" --clients "$3" "${@:2}" ;;
	start:*) on_servers start "$2" && on_servers start "c$2" ;;
	pause:*) signal_both STOP "$2" && wait_until 5 is_paused "$(node_pid "$2")" && wait_until 5 is_paused "$(node_pid "-server$2")" ;;
	resume:*) signal_both CONT "$2" ;;
	stop:* | restart:* | kill:*) on_servers "$1" "c$2" && on_servers "$1" "$2" ;;
	*) on_servers "$@" ;;
	esac && link_clients
}

# From the log: a client cannot be asked while it is paused or dead.
id_of() { sed -n 's/.* client\.start id=\([0-9]*\).*/\1/p' "$cluster/node$1/coordd.log" | tail -n 1; }

sessions_of() { timeout $((5 * SLOW)) jq -e ".clients | ${2:-.}" "$cluster/mnt$1/status/clients"; }
