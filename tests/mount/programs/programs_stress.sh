#!/usr/bin/env bash
# programs_stress.sh - stress-ng puts load on locks of one mount, and on the same lock through two mounts at once.
#
# stress-ng makes a directory, creates a file in it, fills it with zeros (except for flock), and locks it. But locks/
# cannot have such directories, and a lock has no room for the zeros. So the test makes a local directory, in which the
# file's name is a link to a lock, and strace lets the mkdir and the writes of zeros succeed without doing anything.
# Calls that lock are not changed; with --seccomp-bpf, strace does not even stop them.
#
# The file's name depends on a pid and a random number. A pid namespace and a seed make both the same in each run, so
# a first run on a local file finds out the name.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

STRESS_S=1
LEAST_OPS=10 # arbitrary; a stressor that hangs makes fewer
cluster_up 3

# traced STRACE-OPTION... COMMAND...: runs the command under strace, with the same pid each time.
traced() {
	timeout $((60 * SLOW)) unshare --fork --pid --kill-child --mount-proc \
		strace -f --seccomp-bpf -qq "$@"
}

# file_of STRESSOR DIR SEED: prints the path that the stressor locks in DIR, after a run on a local file.
file_of() {
	traced -o "$2.trace" -e trace=openat,mkdir,write \
		stress-ng --temp-path "$2" --seed "$3" --quiet "--$1" 1 "--$1-ops" 1
	sed -n "s,.*openat([^\"]*\"\($2/[^\"]*/stress-ng-$1-[^\"]*\)\".*,\1,p" "$2.trace" | head -n 1
}

# stress NODE LOCK STRESSOR [OPTION...]: runs the stressor, and writes its number of operations to
# $work/NODE-STRESSOR.ops.
stress() {
	local node=$1 kind=$3 dir=$work/$1-$3 lock file
	lock=$(realpath -m "$(lock "$1" "$2")") # as strace sees it
	shift 3

	rm -rf "$dir" # left by a failed case
	mkdir "$dir"
	file=$(file_of "$kind" "$dir" "$node")
	[ -n "$file" ] || fail "stress-ng --$kind has opened no file in its directory"
	mkdir "$(dirname "$file")"
	ln -s "$lock" "$file"
	traced -o "$dir.trace" -P "$(dirname "$file")" -P "$lock" -e trace=openat,mkdir,write \
		-e inject=mkdir:retval=0 -e inject=write:retval=4096 \
		stress-ng --temp-path "$dir" --seed "$node" --metrics-brief \
		--timeout ${STRESS_S}s "--$kind" 1 "$@" >"$dir.log" 2>&1 ||
		fail "exit status $?: $(cat "$dir.log")"
	expect_failure grep -E ' (fail|error): ' "$dir.log"
	awk -v kind="$kind" '/metrc:/ && $4 == kind && $5 ~ /^[0-9]+$/ { print $5 }' "$dir.log" >"$dir.ops"
	[ ! -L "$file" ] || fail "stress-ng --$kind has not used $file"
	rm -r "$dir"
}

# Newer versions of the flock stressor open their file without O_CREAT, which finds a free lock only if it is permanent.
make_permanent() { # NAME
	flock "$(lock 1 "$1")" chmod 644 "$(lock 1 "$1")"
	wait_until 5 test -e "$(lock 2 "$1")"
}

it_was_stress() { # STRESSOR NODE...
	local kind=$1 node ops sum=0
	shift

	for node; do
		ops=$(cat "$work/$node-$kind.ops")
		note "node $node: $ops operations in $STRESS_S s"
		sum=$((sum + ops))
	done
	wait_until 10 has_no_locks 3
	[ $sum -ge $LEAST_OPS ]
}

# Each operation of a run may wait for a node that stands still. So only one of several runs has to make enough of them.
on_one_mount() { # STRESSOR [OPTION...]
	for _ in $(seq "$SLOW"); do
		[ "$1" != flock ] || make_permanent stress-flock
		stress 1 "stress-$1" "$@"
		[ "$1" != flock ] || rm "$(lock 1 stress-flock)"
		! it_was_stress "$1" 1 || return 0
	done
	fail "fewer than $LEAST_OPS operations of $1 are no stress"
}

on_two_mounts() { # STRESSOR [OPTION...]
	for _ in $(seq "$SLOW"); do
		[ "$1" != flock ] || make_permanent stress-flock
		stress 1 "stress-$1" "$@" &
		stress 2 "stress-$1" "$@"
		wait $!
		[ "$1" != flock ] || rm "$(lock 1 stress-flock)"
		! it_was_stress "$1" 1 2 || return 0
	done
	fail "fewer than $LEAST_OPS operations of $1 are no stress"
}

flock_on_one_mount() { on_one_mount flock; }
flock_on_two_mounts() { on_two_mounts flock; }
locka_on_one_mount() { on_one_mount locka; }
locka_on_two_mounts() { on_two_mounts locka; }
lockf_on_one_mount() { on_one_mount lockf; }
lockf_on_two_mounts() { on_two_mounts lockf; }
lockf_without_waiting_on_one_mount() { on_one_mount lockf --lockf-nonblock; }
lockf_without_waiting_on_two_mounts() { on_two_mounts lockf --lockf-nonblock; }
lockofd_on_one_mount() { on_one_mount lockofd; }
lockofd_on_two_mounts() { on_two_mounts lockofd; }

# Runs all four stressors at once on one lock through two mounts, because Debian 12's stress-ng has no lockmix. They
# block each other with locks that they hold until they end, so they do little work, but no lock may be left.
a_mix_on_one_lock_from_two_mounts() {
	local node kind
	local -a pids=()

	make_permanent stress-mix
	for node in 1 2; do
		for kind in flock locka lockofd; do
			stress $node stress-mix $kind &
			pids+=($!)
		done
		stress $node stress-mix lockf --lockf-nonblock &
		pids+=($!)
	done
	for kind in "${pids[@]}"; do
		wait "$kind"
	done
	rm "$(lock 1 stress-mix)"
	for kind in flock locka lockf lockofd; do
		note "$kind: $(cat "$work/1-$kind.ops") and $(cat "$work/2-$kind.ops")"
	done
	wait_until 10 has_no_locks 3
}

run_cases \
	flock_on_one_mount \
	flock_on_two_mounts \
	locka_on_one_mount \
	locka_on_two_mounts \
	lockf_on_one_mount \
	lockf_on_two_mounts \
	lockf_without_waiting_on_one_mount \
	lockf_without_waiting_on_two_mounts \
	lockofd_on_one_mount \
	lockofd_on_two_mounts \
	a_mix_on_one_lock_from_two_mounts
