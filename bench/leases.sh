#!/usr/bin/env bash
# leases.sh - measures locks under leases of the cluster beside etcd's gateway, and what renewals cost the servers.

set -euo pipefail

# shellcheck source=bench/lib.sh
. "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/lib.sh"

usage() {
	cat <<'TEXT'
usage: bench/leases.sh [OPTIONS]

Builds coordfs, and starts three nodes. Fails if an acquire and a release with a lease_id at a follower take more than half
of the time of etcd's gateway, if etcd is installed, or if the renewals cost the nodes more than a fifth of a core.

options:
  --leases N    that are renewed every 10 s; default 10000
  --seconds S   of renewals; default 30
  --pairs N     of acquire and release; default 2000
  --port PORT   the first of six ports on 127.0.0.1; default 7301
  --dir DIR     where the work directory is made, on a real disk; default /var/tmp
  --build DIR   build there, and keep it; default inside the work directory
  --help
TEXT
}

leases=10000
seconds=30
pairs=2000
only=leases
port=7301
base=/var/tmp

cleanup() {
	work_remove
}

load() { python3 "$SOURCE/bench/leases.py" "$@"; }

parse_options "leases|seconds|pairs|port" "$@"
work_make "$base"
# shellcheck disable=SC2119 # it needs no program of bench/
build_release
cluster up --coordd "$build/coordd" --port "$port" --http-port $((port + 3)) >/dev/null
follower=$((port + 3 + $(jq .leader "$work/cluster/mnt1/status/raft") % 3))
with_client=$(load pairs client_id "$follower" "$pairs")
with_lease=$(load pairs lease_id "$follower" "$pairs")
echo "acquire and release: $with_client us with a client_id, $with_lease us with a lease_id"
pids=$(cat "$work"/cluster/node[123]/coordd.pid | paste -sd,)
cost=$(load renewals "$leases" "$seconds" "$pids" $((port + 3)) $((port + 4)) $((port + 5)))
read -r cores rate entries <<<"$cost"
echo "$leases leases: $rate renewals and $entries log entries a second take $cores of a core on all nodes together"
cluster down >/dev/null
if has_etcd; then
	etcd_start "$port"
	with_etcd=$(load pairs etcd "${server_ports[1]}" "$pairs")
	echo "acquire and release: $with_etcd us with etcd's gateway"
	[ $((2 * with_lease)) -le "$with_etcd" ] || die "a lease_id takes more than half of etcd's time"
fi
awk "BEGIN { exit $cores >= 0.2 }" || die "the renewals take a fifth of a core or more"
