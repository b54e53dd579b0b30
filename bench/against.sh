#!/usr/bin/env bash
# against.sh - is this version slower than another one? Measures a cluster of each by turns.
#
# The speed of a virtual machine can change by a factor of two within a minute. So both clusters run at once, and each
# short measure is made on one right after the other. A result is the median of the ratios of these pairs.

set -euo pipefail

# shellcheck source=bench/lib.sh
. "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/lib.sh"

usage() {
	cat <<'TEXT'
usage: bench/against.sh OLD [OPTIONS]

Builds coordfs, and measures it by turns with the coordd and coordctl in the directory OLD, which should be a release
build too. Prints the ratios new/old, and marks those that are more than a tenth worse: a fifth for the
part `rewrites`, which pushes beside a program that rewrites a value all the time. Nothing else should run meanwhile.

options:
  --only PARTS  some of locks,queues,rewrites,lists,values,replace,commands; default all
  --rounds N    default 10, which take seven minutes. With an even number, each version is first equally often
  --ms N        the time of each measure but that of the 12 clients of values; default 250
  --nodes N     servers of each cluster; default 3
  --port PORT   the first of 64 ports on 127.0.0.1 that are used; default 7601
  --dir DIR     where the work directory is made, on a real disk; default /var/tmp
  --build DIR   build there, and keep it; default inside the work directory
  --help
TEXT
}

LIST_LINES=100000
CALLS=50 # also jobs and files

only=locks,queues,rewrites,lists,values,replace,commands
rounds=10
ms=250
nodes=3
port=7601
base=/var/tmp
declare -A programs first_ports

cleanup() {
	local who

	for who in old new; do
		"$SOURCE/mount-cluster.sh" down --dir "$work/$who" >/dev/null 2>&1 || true # it may not be up
	done
	work_remove
}

# up WHO PORT: node 1 starts alone, so that it is the leader of both clusters.
up() {
	local size

	first_ports[$1]=$2
	for size in "-n 1" "-n $nodes --clients 1"; do
		# shellcheck disable=SC2086 # several words
		"$SOURCE/mount-cluster.sh" up --dir "$work/$1" $size --port "$2" --http-port $(($2 + 16)) \
			--coordd "${programs[$1]}/coordd" >/dev/null
	done
}

# both COMMAND...: records the command for each cluster, with $who, $mounts, $client and $http_port set for it.
both() {
	local who client http_port
	local -a order=(old new) mounts

	[ $((round % 2)) = 0 ] || order=(new old)
	for who in "${order[@]}"; do
		mounts=("$work/$who"/mnt[0-9]*)
		client=$work/$who/mntc1
		http_port=$((first_ports[$who] + 16))
		record "$@"
	done
}

load() { "$build/bench/bench-$1" "${@:2}" -n "$who" -s "${ms}e-3" "${mounts[@]}"; } # PROGRAM OPTION...

# timed METRIC COUNT COMMAND...: prints the rate of a command that does COUNT things.
timed() {
	local began=$EPOCHREALTIME

	"${@:3}" >/dev/null || return
	awk -v what="$who $1_rate" -v n="$2" -v began="$began" -v now="$EPOCHREALTIME" 'BEGIN { print what, n / (now - began), "1/s" }'
}

coordctl() { "${programs[$who]}/coordctl" --socket "$work/$who/nodec1/http.sock" "$@"; }

round_locks() {
	both load mount lock -p lock -c 1
	both load mount lock -p lock -c 64
	both load mount handover -p handover -c 8
}

round_queues() {
	both load queue -p 1 -c 1
	both load queue -p 16 -c 16
}

push_beside_rewrites() { beside_rewrites "${mounts[0]}" load queue "$@"; } # OPTION...

round_rewrites() {
	both push_beside_rewrites -p 1 -c 1
	both push_beside_rewrites -p 16 -c 16
}

push_list() { cat "$work/list" >"${mounts[0]}/queues/list"; }

push_list_by_coordctl() { coordctl queue push list <"$work/list"; }

take_list() { cat "${mounts[-1]}/queues/list@batch@drain"; }

round_lists() {
	both timed list_cat $LIST_LINES push_list
	both timed list_coordctl $LIST_LINES push_list_by_coordctl
	both timed list_take $((2 * LIST_LINES)) take_list
}

round_values() {
	both load mount read
	both load mount openread
	both load values -m "$VALUES_MIX_S"
}

repeat() { for _ in $(seq $CALLS); do "$@" || return; done; }

replace() { # CLIENTS
	seq "$http_port" $((http_port + nodes - 1)) | xargs "$build/bench/bench-commits" replace -c "$1" -n "$who" -s "${ms}e-3"
}

round_replace() {
	both replace 1
	both replace 16
	both timed put_replace $CALLS repeat coordctl put --replace replaced x
}

unpack() { mkdir "$client/cache/$round" && tar -x -f "$work/files.tar" -C "$client/cache/$round"; }

round_commands() {
	both timed version $CALLS repeat coordctl --version
	both timed lock_run $CALLS repeat coordctl lock run bench -- true
	both timed queue_push $CALLS repeat coordctl queue push jobs x
	both timed queue_run $CALLS coordctl queue run -n jobs -- true
	both timed unpack $CALLS unpack
}

print_ratios() {
	record_ratios new old
	echo "# metric new/old least most rounds"
	medians 100 | awk '$1 == "new/old" {
		margin = $2 ~ /^rewrites_/ ? 0.2 : 0.1
		print $2, $3, $5, $6, $7 (($2 ~ /_p50$/ ? $3 > 1 + margin : $3 < 1 - margin) ? " WORSE" : "")
	}'
}

main() {
	[ "${1:-}" != --help ] || { usage && exit 0; }
	[ -x "${1:-}/coordd" ] || die "the first argument is a directory with the other version's coordd; see --help"
	programs[old]=$(readlink -f "$1")
	parse_options "rounds|ms|nodes|port" "${@:2}"
	work_make "$base"
	note "building"
	build_release bench-{commits,mount,queue,values}
	programs[new]=$build
	seq $LIST_LINES >"$work/list"
	mkdir "$work/files"
	seq $((CALLS * 200)) | split -l 200 - "$work/files/"
	tar -c -f "$work/files.tar" -C "$work/files" .
	up old "$port"
	up new $((port + 32))
	run_rounds "$rounds"
	print_ratios
	[ "$failures" = 0 ] || die "$failures measures have failed, see above"
}

main "$@"
