#!/usr/bin/env bash
# restricted_machine.sh - coordd uses what the policies and limits of its machine allow, or says what it lacks. It fails no assertion.
#
#   COORDFS_STRIDE  between the limits for open files that are tried (default 6)

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

# A node without a free descriptor cannot remove its journal.
if [ -z "${COORDFS_OWN_SHM:-}" ] && unshare -m true 2>/dev/null; then
	cleanup
	COORDFS_OWN_SHM=1 exec unshare -m "$0" "$@"
fi
[ -z "${COORDFS_OWN_SHM:-}" ] || mount -t tmpfs tmpfs /dev/shm

need_fuse
port=$(free_port)
mkdir "$cluster"
(umask 077 && head -c 32 /dev/urandom | base64 >"$work/secret")

# start NODE LINE: starts one of two nodes, with this line as its policy for GnuTLS.
start() {
	printf '[overrides]\n%s\n' "$2" >"$work/policy$1"
	GNUTLS_SYSTEM_PRIORITY_FILE=$work/policy$1 coordd --dir "$cluster/node$1" --secret-file "$work/secret" --http off --id "$1" \
		--peers "1=127.0.0.1:$port,2=127.0.0.1:$((port + 1))" 2>"$work/log$1" &
	process[node$1]=$!
}

end() { kill "${process[node1]}" "${process[node2]}" && wait "${process[node1]}" && wait "${process[node2]}"; }

without_x25519_another_group_is_used() {
	start 1 'tls-disabled-group = x25519'
	start 2 ''
	wait_until 20 ctl status
	end
}

blames_the_policy() { status_on 1 | grep "^! node 2: this machine's policy for GnuTLS"; }

without_ed25519_the_status_names_the_policy() {
	start 1 'insecure-sig = eddsa-ed25519'
	start 2 ''
	wait_until 20 blames_the_policy
	drop node1
	drop node2
}

without_tls_1_3_the_policy_is_named() {
	start 1 'disabled-version = tls1.3'
	expect_status 1 wait "${process[node1]}"
	grep 'policy for GnuTLS forbids TLS 1.3' "$work/log1"
}

has_ended_or_runs() { is_gone "$1" || grep -q session.live "$work/said"; } # PID

# runs_with COMMAND...: starts a node through COMMAND. Fails the case unless the node runs, or ends with a sentence.
runs_with() {
	local pid rc=0
	local -x ASAN_OPTIONS=${ASAN_OPTIONS:-}:detect_leaks=0 # that check needs descriptors
	: >"$work/said"
	"$@" "$BUILD/coordd" --dir "$cluster/node3" --secret-file "$work/secret" --http off --id 1 --peers "1=127.0.0.1:$((port + 2))" \
		--mount "$(mnt 3)" 2>"$work/said" &
	pid=$!
	wait_until 20 has_ended_or_runs $pid
	kill $pid 2>/dev/null || true # it may have ended
	wait $pid || rc=$?
	umount -l "$(mnt 3)" 2>/dev/null || true # it is left if the node has failed after the mount
	[ $rc = 0 ] || { [ $rc -lt 128 ] && grep '^coordd: ' "$work/said"; } || fail "exit status $rc with $*"
	return $rc
}

too_few_descriptors_are_named() {
	local limit=12
	[ "$(id -u)" = 0 ] || skip "not root"
	until runs_with prlimit --nofile=$limit; do
		limit=$((limit + ${COORDFS_STRIDE:-6}))
		[ $limit -lt 100 ]
	done
}

too_few_threads_are_named() {
	local limit=1 user=$((2000000000 + $$)) # has no other process
	[ "$(id -u)" = 0 ] || skip "not root"
	! ldd "$BUILD/coordd" | grep -E 'lib[at]san' || skip "the sanitizer needs threads of its own"
	until runs_with setpriv --ruid $user --bounding-set -sys_resource prlimit --nproc=$limit; do
		limit=$((limit + 1))
		[ $limit -lt 30 ]
	done
}

run_cases \
	without_x25519_another_group_is_used \
	without_ed25519_the_status_names_the_policy \
	without_tls_1_3_the_policy_is_named \
	too_few_descriptors_are_named \
	too_few_threads_are_named
