#!/usr/bin/env bash
# commits.sh - measures a commit beside etcd's transaction, and coordctl apply beside tar -x.

set -euo pipefail

# shellcheck source=bench/lib.sh
. "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/lib.sh"

usage() {
	cat <<'TEXT'
usage: bench/commits.sh [OPTIONS]

Builds coordfs, and starts three nodes. Fails if a commit of 16 values is slower than a transaction of three members of etcd,
with 1 or with 16 clients, or if `coordctl apply` of a new directory takes more than a fifth of the time of `tar -x`.
The result `reapply` is that of an apply that replaces all these files. `bench/against.sh OLD --only replace` measures `put --replace`.

options:
  --only PARTS  some of commit,apply; default both
  --rounds N    default 5
  --seconds S   of each measure of commits; default 2
  --files N     small files in the directory; default 1000
  --port PORT   the first of twelve ports on 127.0.0.1; default 7301
  --dir DIR     where the work directory is made, on a real disk; default /var/tmp
  --build DIR   build there, and keep it; default inside the work directory
  --help
TEXT
}

only=commit,apply
rounds=5
seconds=2
files=1000
port=7301
base=/var/tmp

cleanup() {
	work_remove
}

# Prints the HTTP ports of the nodes. That of the leader is the first, as for etcd.
node_ports() {
	local leader i

	leader=$(jq .leader "$work/cluster/mnt1/status/raft")
	for i in 0 1 2; do
		echo $((port + 3 + (leader - 1 + i) % 3))
	done
}

round_commit() {
	local clients
	local -a ports

	mapfile -t ports < <(node_ports)
	etcd_start $((port + 6))
	for clients in 1 16; do
		record "$build/bench/bench-commits" commit -n coordfs -c $clients -s "$seconds" "${ports[@]}"
		record "$build/bench/bench-commits-etcd" commit -n etcd -c $clients -s "$seconds" "${server_ports[@]}"
	done
	servers_stop
}

# timed WHO COMMAND...: prints the time of the command.
timed() {
	local began=$EPOCHREALTIME

	"${@:2}" >/dev/null || return
	awk -v who="$1" -v began="$began" -v now="$EPOCHREALTIME" 'BEGIN { print who, "files_p50", (now - began) * 1000, "ms" }'
}

apply() { "$build/coordctl" --socket "$work/cluster/node2/http.sock" apply "$work/$1" "applied-$round"; } # SOURCE

round_apply() {
	local cache=$work/cluster/mnt2/cache

	mkdir "$cache/unpacked-$round"
	record timed tar tar -x -f "$work/files.tar" -C "$cache/unpacked-$round"
	sync "$cache/unpacked-$round"/* # the write-back must not delay the next measure
	record timed apply apply first
	diff -r "$work/first" "$cache/applied-$round" || die "apply has made another tree"
	record timed reapply apply second
}

# ratio_is WHO METRIC CONDITION: the condition is an expression of awk, in which x is the median.
ratio_is() { medians 100 | awk -v who="$1" -v metric="$2" '$1 == who && $2 == metric { x = $3; exit !('"$3"') }'; }

parse_options "rounds|seconds|files|port" "$@"
[[ $only != *commit* ]] || has_etcd || die "etcd is missing: install the package etcd-server, or use --only apply"
work_make "$base"
build_release bench-commits bench-commits-etcd
mkdir "$work/first" "$work/second"
seq $((files * 50)) | split -l 50 -a 5 - "$work/first/"
seq $((files * 50)) | sed 's/^./x/' | split -l 50 -a 5 - "$work/second/"
tar -c -f "$work/files.tar" -C "$work/first" .
cluster up --coordd "$build/coordd" --port "$port" --http-port $((port + 3)) >/dev/null
run_rounds "$rounds"
record_ratios coordfs etcd
record_ratios apply tar
record_ratios reapply tar
echo "# who metric median unit least most rounds"
medians 100 | grep -E '_(rate|p50) '
[ "$failures" = 0 ] || die "$failures measures have failed"
ratio_is coordfs/etcd commit_1c_rate 'x >= 1' || die "the commits of one client are slower than etcd's"
ratio_is coordfs/etcd commit_16c_rate 'x >= 1' || die "the commits of 16 clients are slower than etcd's"
ratio_is apply/tar files_p50 'x <= 0.2' || die "apply takes more than a fifth of the time of tar -x"
