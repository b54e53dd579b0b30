#!/usr/bin/env bash
# request_limit.sh - if the kernel limits the time of requests, each wait ends before that, and the mount stays usable.
#
# The sysctl applies to the whole machine, so the test does not change it. It runs in its own mount namespace, where
# the daemons read another number. The kernel's part is not tested.

LIMIT_S=15 # the smallest value that the kernel accepts
SYSCTL=/proc/sys/fs/fuse/max_request_timeout

if [ "$(id -u)" = 0 ] && [ -e $SYSCTL ] && [ -z "${COORDFS_OWN_NAMESPACE:-}" ]; then
	COORDFS_OWN_NAMESPACE=1 exec unshare --mount --propagation private -- "$0" "$@"
fi

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

[ -n "${COORDFS_OWN_NAMESPACE:-}" ] || skip_all "needs root and a kernel with $SYSCTL"
echo $LIMIT_S >"$work/limit"
mount --bind "$work/limit" $SYSCTL
cluster_up 3 --ttl $((10 * SLOW))s # the session outlives a kill
umount $SYSCTL # the daemons have read it

# gives_up NODE LOCK: checks that flock fails with ETIMEDOUT before the limit, but not much too early.
gives_up() {
	local begin took rc=0 error=$work/error.$BASHPID
	begin=$(now_ms)
	LC_ALL=C flock "$(lock "$1" "$2")" true 2>"$error" || rc=$?
	took=$(($(now_ms) - begin))
	[ "$rc" != 0 ] || fail "got the lock"
	grep -q 'timed out' "$error" || fail "said $(cat "$error")"
	[ "$took" -ge $((LIMIT_S * 600)) ] || fail "gave up after $took ms"
	[ "$took" -lt $(((LIMIT_S + SLOW - 1) * 1000)) ] || fail "gave up only after $took ms"
}

# The new processes of nodes 2 and 3 would read another limit, and the kernel's clock of each request goes on.
waits_end_before_the_limit_and_leave_nothing() {
	local node pid begin
	local -a waits=()
	hold a 1 limited
	begin=$(now_ms)
	for node in 2 3 1; do
		gives_up "$node" limited &
		waits+=($!)
	done
	wait_until 5 waiters_are 1 limited 3 # before the first gives up
	wait_until 10 eval "[ \$(now_ms) -gt $((begin + LIMIT_S * 300)) ]" # more than the margin
	wait_until 20 "$BUILD/coordctl" --socket "$cluster/node2/http.sock" restart
	mc kill 3
	mc start 3
	for pid in "${waits[@]}"; do
		wait "$pid"
	done
	wait_until 5 waiters_are 1 limited 0
	expect_status 1 flock -n "$(lock 2 limited)" true
	drop a
	within 2000 flock -w $((2 * SLOW)) "$(lock 2 limited)" true
}

# Events may come before the line that only ends the wait.
idles() { # NODE
	local line
	while read -r line; do
		[[ $line != *'"events.idle"'* ]] || return 0
	done <"$(events "$1")"
	return 1
}

readers_wait_for_longer_than_the_limit() {
	local begin
	begin=$(now_ms)
	touch "$(queue 2 limited)"
	head -n1 "$(queue 2 limited)" >"$work/message" &
	within $((LIMIT_S * 1000)) idles 3
	# The node tells a waiting reader of a queue to repeat its request, so the reader waits longer than the limit.
	wait_until $((LIMIT_S + 5)) eval "[ \$(now_ms) -gt $((begin + LIMIT_S * 1000 + 1000)) ]"
	echo late >"$(queue 1 limited)"
	within 5000 wait $!
	expect_equal late "$(cat "$work/message")" "the message"
}

run_cases \
	waits_end_before_the_limit_and_leave_nothing \
	readers_wait_for_longer_than_the_limit
