#!/usr/bin/env bash
# leader_kill.sh - the leader is killed repeatedly under load: no lock is granted twice or lost, and the cluster
# grants locks again soon. The test runs first without delegation, and then with it.
#
#   COORDFS_KILLS  number of kills (default 5)
#
# Workers on all mounts contend for one lock (see tests/mount/locks/contend.c). Another worker on each mount has its own
# lock: its first grant on a surviving node, requested after the kill, shows when service is back. The contended
# lock may take the session's TTL longer, if the killed node held it. Times are printed, but only generous limits
# are checked, because the machine may be busy.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/timing.sh
. "$(dirname "$0")/../../lib/timing.sh"

KILLS=${COORDFS_KILLS:-5}
BACK_LIMIT_MS=1500 # the documented limit; a busy machine gets SLOW times as much
# Delegated locks would be granted without a leader. Without delegation, every grant needs the log.
cluster_up 3 --ttl 2s --delegation off

# worker WHO NODE LOCK: starts a worker. Its grants go to the file WHO of the present directory.
worker() {
	mkdir -p "$3.state"
	: >"$1"
	"$TOOLS/mount_contend" "$(lock "$2" "$3")" "$3.state" "$1" 2000 >"said.$1" 2>&1 &
	process[$1]=$!
}

# first_after MS FILE...: prints the time of the first grant that was requested after MS.
first_after() {
	local since=$1
	shift
	awk -v since="$since" '$1 > since && (!first || $2 < first) { first = $2 } END { print first }' "$@"
}

granted_since() { [ -n "$(first_after "$@")" ]; }

leader_is_known() { [ "$(leader "$1" 2>/dev/null || echo 0)" -gt 0 ] 2>/dev/null; }

stop_workers() {
	local who
	kill -INT "${process[@]}"
	for who in "${!process[@]}"; do
		wait "${process[$who]}" || fail "$who: $(cat said.*)"
	done
	process=()
}

# every_grant_counts LOCK: the counter must match the number of grants that the workers LOCK1 to LOCK3 report, and no token may
# come twice. The workers themselves check that tokens grow.
every_grant_counts() {
	local sum counted
	sum=$(awk '$1 == "grants" { sum += $2 } END { print sum }' "said.$1"[123])
	counted=$(cut -d ' ' -f 1 "$1.state/counter")
	expect_equal "$sum" "$counted" "critical sections"
	cut -d ' ' -f 3 "$1"[123] >tokens
	expect_no_output "tokens granted twice" repeated_lines tokens
}

kill_leaders() { # HOW MANY
	local i dead since own others back=()
	cd "$(mktemp -d "$work/case.XXXXXX")"
	for i in 1 2 3; do
		worker "shared$i" "$i" shared
		worker "own$i" "$i" "own$i"
	done
	wait_until 10 granted_since 0 shared1
	for ((i = 1; i <= $1; i++)); do
		wait_until 10 leader_is_known 1
		dead=$(leader 1)
		others=()
		for own in 1 2 3; do
			[ "$own" = "$dead" ] || others+=("own$own")
		done
		kill_coordd_of "$dead"
		since=$(boot_ms)
		wait_until 10 granted_since "$since" "${others[@]}"
		back+=($(($(first_after "$since" "${others[@]}") - since)))
		wait_until 15 granted_since "$since" shared[123]
		mc start "$dead"
		since=$(boot_ms)
		for own in 1 2 3; do
			wait_until 15 granted_since "$since" "shared$own"
			wait_until 15 granted_since "$since" "own$own"
		done
	done
	stop_workers
	note "service is back after ${back[*]} ms"
	every_grant_counts shared
	for i in "${back[@]}"; do
		[ "$i" -le $((BACK_LIMIT_MS * SLOW)) ] || fail "back only after $i ms"
	done
}

# Checks C1, L1.
no_double_grant_and_no_lost_lock_whoever_is_killed() { kill_leaders "$KILLS"; }

with_delegation() {
	mc down
	mc up -- --ttl 2s --delegation on
}

# Here a node takes the contended lock directly from the node of the last holder.
# Checks L1.
nor_with_delegation() {
	with_delegation
	kill_leaders $(((KILLS + 1) / 2))
}

# The grants of one delegation count up in the low 20 bits of the token.
grants_by_itself() { awk 'token && $3 == token + 1 { found = 1 } { token = $3 } END { exit !found }' "$1"; } # WORKER

# kill_beside_delegation DELEGATE DEAD: a new lock is delegated to one node. The others ask for it as soon as a node is dead. The
# arguments count from the leader, which is 0.
kill_beside_delegation() {
	local name=delegated$1$2- first delegate dead i since
	wait_until 10 leader_is_known 1
	first=$(leader 1)
	delegate=$(((first + $1 - 1) % 3 + 1))
	dead=$(((first + $2 - 1) % 3 + 1))
	worker "$name$delegate" "$delegate" "$name"
	wait_until 15 grants_by_itself "$name$delegate"
	kill_coordd_of "$dead"
	since=$(boot_ms)
	for i in 1 2 3; do
		[ "$i" = "$delegate" ] || worker "$name$i" "$i" "$name"
	done
	for i in 1 2 3; do
		[ "$i" = "$dead" ] || wait_until 15 granted_since "$since" "$name$i"
	done
	mc start "$dead"
	since=$(boot_ms)
	wait_until 15 granted_since "$since" "$name$dead"
	stop_workers
	every_grant_counts "$name"
}

# Checks L1.
a_delegated_lock_has_one_holder_whoever_is_killed() {
	with_delegation
	cd "$(mktemp -d "$work/case.XXXXXX")"
	kill_beside_delegation 0 0
	kill_beside_delegation 1 0
	kill_beside_delegation 1 1
}

run_cases \
	no_double_grant_and_no_lost_lock_whoever_is_killed \
	nor_with_delegation \
	a_delegated_lock_has_one_holder_whoever_is_killed
