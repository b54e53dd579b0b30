#!/usr/bin/env bash
# cache_random.sh - random calls on values, by random_files.py on two servers and a client,
# by locked_updates.py, and by fio.
#
#   COORDFS_VALUES_S=3600 COORDFS_SEED=7 tests/mount/cache/cache_random.sh   about so long is each case; default 12 s

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

LONG_S=${COORDFS_VALUES_S:-12}

cluster_up 3
# With COORDFS_ON_CLIENTS, all mounts are clients already.
third=3
if [ -z "${COORDFS_ON_CLIENTS:-}" ]; then
	mc up --clients 1 >"$work/up.log" 2>&1 || fail "no client: $(cat "$work/up.log")"
	third=c1
fi

# compare SEED NODE...: checks that calls through the mounts of these nodes have the same results as on a local disk.
# A seed takes about a second. Their number is fixed, so a faster machine meets no other ones.
compare() {
	local seed=$1
	shift
	"$SOURCE/tests/mount/cache/random_files.py" --seed "$seed" --seeds "$LONG_S" \
		"${@/#/"$cluster/mnt"}" >"$work/compared.$seed"
}

# Runs several comparisons at once, because many calls wait up to a second for a writer on the other node.
nodes_share_files_as_on_one_disk() {
	local seed pid failed=0
	local -A comparisons=()

	mkdir "$(value 1 random)"
	for seed in "$SEED" 1002 2001 14101; do # 14112 has found a gap in the model
		compare "$seed" {1,2,"$third"}/cache/random &
		comparisons[$seed]=$!
	done
	compare 3001 1/cache/random &
	comparisons[3001]=$!
	for seed in "${!comparisons[@]}"; do
		wait "${comparisons[$seed]}" || failed=1
		cat "$work/compared.$seed"
		note "$(tail -n 1 "$work/compared.$seed")"
	done
	[ "$failed" = 0 ]
}

# Checks V7, V21.
concurrent_updates_under_locks_are_exact() {
	local figures

	figures=$("$SOURCE/tests/mount/cache/locked_updates.py" "$SEED" $((LONG_S / 2)) "$cluster"/mnt{1,2,3})
	note "$figures"
	figures=$("$SOURCE/tests/mount/cache/locked_updates.py" "$SEED" $((LONG_S / 4)) "$cluster/mnt1")
	note "$figures"
}

# verify NODE FIO-OPTION...: runs fio, which checks what it has written when it reads it.
verify() {
	local node=$1
	shift
	fio --name=verify --directory="$(value "$node" fio)" --randseed="$SEED" --size=4m --fallocate=none \
		--bsrange=512-64k --bs_unaligned=1 --verify=crc32c --verify_fatal=1 --verify_state_save=0 --minimal "$@" >"$work/fio"
	cut -d';' -f6,47 "$work/fio" | while IFS=';' read -r read written; do
		note "fio read $read KiB, and wrote $written KiB"
	done
}

fio_reads_what_it_has_written() {
	mkdir "$(value 1 fio)"
	verify 1 --rw=randrw --ioengine=psync --fsync=100 --time_based --runtime="$LONG_S"
	verify 1 --rw=randwrite --ioengine=libaio --iodepth=8
	verify 2 --rw=randwrite --ioengine=psync --verify_only
}

run_cases \
	nodes_share_files_as_on_one_disk \
	concurrent_updates_under_locks_are_exact \
	fio_reads_what_it_has_written
