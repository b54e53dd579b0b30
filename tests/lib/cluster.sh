# shellcheck shell=bash
# cluster.sh - the base of all mount tests: starts a real cluster in a directory of its own, has functions
# for processes that use its locks, and runs the cases.
#
# A test sources this, calls cluster_up, defines cases (functions whose names are sentences) and ends with
# run_cases. A case runs in a subshell under `set -e`. Its trace goes to a log that is shown only if the
# case fails. Processes that a case has started are killed, by pid, when the case ends. The next case begins when the
# cluster has recovered.
#
#   COORDFS_BUILD  build directory whose coordd and tools are tested (default build)
#   COORDFS_SLOW   factor for all time limits (default 1; more under sanitizers)
#   COORDFS_STORE  where messages and values are, as for mount-cluster.sh --store (default: in the log)
#   COORDFS_STORE_INLINE  coordd's --store-inline, to repeat a test of small messages or values with their bytes in the store
#   COORDFS_ON_CLIENTS  1: the mounts of the test are client mounts; see on_clients.sh
#   COORDFS_CASES  only the cases whose names match this regular expression run (default: all)
#   COORDFS_SEED   of RANDOM in each case (default 1). A job in the background calls seed_random
#   COORDFS_SLOT   must differ between tests that run at the same time, which choose ports by it (default 0)

set -euo pipefail

export LC_ALL=C.UTF-8 # tests compare messages of the system
unset SUDO_UID        # they paste printed commands as the user who ran mount-cluster.sh
SOURCE=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd -P)
BUILD=$(cd "$SOURCE" && cd "${COORDFS_BUILD:-build}" && pwd -P)
# shellcheck disable=SC2034 # for the tests
TOOLS=$BUILD/tests/mount
SLOW=${COORDFS_SLOW:-1}
SEED=${COORDFS_SEED:-1}
export COORDFS_SEED=$SEED
NAME=$(basename "$0" .sh)
# The number of flock(2), as /proc/PID/syscall shows it.
case $HOSTTYPE in
x86_64) export SYS_FLOCK=73 ;;
powerpc*) export SYS_FLOCK=143 ;;
*) export SYS_FLOCK=32 ;;
esac

work=$(mktemp -d "${TMPDIR:-/var/tmp}/coordfs-$NAME.XXXXXX")
cluster=$work/cluster
export COORDFS_COORDD=$BUILD/coordd
export PYTHONPATH=$SOURCE/tests/lib/python${PYTHONPATH:+:$PYTHONPATH}
export SILENT_PIPE=$work/silent-pipe # nobody writes to it
mkfifo -m 666 "$SILENT_PIPE"
failures=0
running_file=${COORDFS_RUNNING:-/dev/null} # see tests/runner/progress.sh
unset COORDFS_RUNNING                      # some tests run others

# shellcheck source=tests/lib/watchdog.sh
. "$SOURCE/tests/lib/watchdog.sh"
# shellcheck source=etc/cluster/fuse.sh
. "$SOURCE/etc/cluster/fuse.sh"

MOUNT_OBSTACLE=$(fuse_obstacle)

# --- outcome ------------------------------------------------------------------------------------

fail() {
	echo "FAILED: $*" >&2
	exit 1
}

# note TEXT: show a measured figure below the outcome of the case.
note() { echo "$*" >>"$work/notes"; }

# skip REASON: ends the case that calls it.
skip() {
	echo "$*" >"$work/skip"
	exit 77
}

# skip_all REASON: skips the whole test; call it before cluster_up.
skip_all() {
	echo "skip $NAME: $*"
	exit 0
}

# --- waiting and time ---------------------------------------------------------------------------

now_ms() {
	local now=${EPOCHREALTIME/[.,]/}

	echo $((now / 1000))
}

# comes_true MS COMMAND...: repeats the command until it succeeds, for at most MS milliseconds. In a long wait, a costly
# command is repeated less often: curl and jq take 15 ms together, and a few tests that wait would keep a processor busy.
comes_true() {
	local poll_limit=$(($1 * 1000)) poll_first=${EPOCHREALTIME/[.,]/} poll_last poll_now poll_pause # microseconds
	shift

	until poll_last=${EPOCHREALTIME/[.,]/} && "$@"; do
		poll_now=${EPOCHREALTIME/[.,]/}
		((poll_now - poll_first < poll_limit)) || return 1
		poll_pause=$((8 * (poll_now - poll_last)))
		((poll_pause <= (poll_now - poll_first) / 5)) || poll_pause=$(((poll_now - poll_first) / 5))
		printf -v poll_pause 0.%06d $((poll_pause < 20000 ? 20000 : poll_pause > 200000 ? 200000 : poll_pause))
		read -r -t "$poll_pause" _ <>"$SILENT_PIPE" || true # to start sleep(1) would cost more than most commands
	done
}

# wait_until SECONDS COMMAND...: repeats the command until it succeeds. After the limit, the case fails. It also fails at
# once if COMMAND calls fail, or a function below that does.
wait_until() {
	local limit=$(($1 * SLOW))
	shift

	# Drop the trace and the messages of each attempt: they would bury the rest of the log.
	comes_true $((limit * 1000)) "$@" 2>/dev/null || fail "not within $limit s: $*"
}

# within MS COMMAND...: fails unless the command succeeds within MS milliseconds.
within() {
	local limit=$1 begin took rc=0
	shift

	begin=$(now_ms)
	"$@" || rc=$?
	took=$(($(now_ms) - begin))
	[ "$rc" = 0 ] || fail "exit status $rc: $*"
	[ "$took" -le $((limit * SLOW)) ] || fail "took $took ms, more than $((limit * SLOW)): $*"
}

# since_then BEGIN MS: skips the case if MS milliseconds have passed since BEGIN: on so slow a machine its
# result means nothing.
since_then() {
	local took=$(($(now_ms) - $1))

	[ "$took" -lt "$2" ] || skip "too slow a machine: $took ms, not $2"
}

# expect_status STATUS COMMAND...
expect_status() {
	local want=$1 rc=0
	shift

	"$@" || rc=$?
	[ "$rc" = "$want" ] || fail "exit status $rc, not $want: $*"
}

expect_failure() {
	if "$@"; then
		fail "succeeded, and must not: $*"
	fi
}

expect_equal() { # WANT GOT WHAT
	[ "$1" = "$2" ] || fail "$3: wanted '$1', got '$2'"
}

# expect_no_output WHAT COMMAND...: the command succeeds, and prints nothing. "$(COMMAND)" is also empty if it fails.
expect_no_output() {
	local output

	output=$("${@:2}") || fail "$1: exit status $?: ${*:2}"
	expect_equal "" "$output" "$1"
}

# Filters for expect_no_output. Each fails if it cannot read a file, and not if it finds no line.

matching_lines() { grep "$@" || [ $? = 1 ]; } # ARGUMENT OF GREP...

repeated_lines() { sort "$@" | uniq -d; } # [FILE...]

lines_not_in() { matching_lines -v -x -F -f "$1" "${@:2}"; } # FILE [OTHER FILE...]: the lines of the others that FILE lacks

# Conditions for wait_until.

absent() { [ ! -e "$1" ]; } # FILE

has_lines() { [ "$(wc -l <"$1")" = "$2" ]; } # FILE COUNT

has_lines_at_least() { [ "$(wc -l <"$1")" -ge "$2" ]; } # FILE COUNT

# --- the cluster --------------------------------------------------------------------------------

# await_cluster STATE [DIR]: waits until the machines that run have "agreed" or "settled". settle.py says what that means.
await_cluster() { python3 -S "$SOURCE/tests/lib/settle.py" "$1" "${2:-$cluster}" $((30 * SLOW)); }

is_paused() { ! grep -q '^State:.[^TZ]' "/proc/$1"/task/*/status; } # PID

# control DIR VERB [ARGUMENT...]: calls mount-cluster.sh, and waits for the effect. A killed process has closed its files, each thread
# of a paused one stands still, and all machines know of a start or a stop.
control() {
	local pid=

	[[ $2 != @(kill|pause) ]] || { read -r pid <"$1/node${3:-}/coordd.pid"; } 2>/dev/null || true # mount-cluster.sh says what is wrong
	"$SOURCE/mount-cluster.sh" "$2" --dir "$1" "${@:3}" || return
	case $2 in
	kill) wait_until 5 is_gone "$pid" ;;
	pause) wait_until 5 is_paused "$pid" ;;
	up | start | restart | stop) await_cluster agreed "$1" ;;
	esac
}

mc() { control "$cluster" "$@"; } # VERB [ARGUMENT...]

# listened_on: the ports of this machine at which a socket listens, in hexadecimal.
listened_on() { awk '$4 == "0A" { sub(/.*:/, "", $2); print $2 }' /proc/net/tcp*; }

# Prints the first of 32 consecutive ports at which no socket listens, below the range of ephemeral ports. The port before
# it is free as well: Redis gets it.
# COORDFS_SLOT keeps up to 62 tests that run at the same time apart.
free_port() {
	local port taken hex slot=$((${COORDFS_SLOT:-0} % 62))

	taken=$(listened_on)
	while :; do
		port=$((16384 + (slot * 8 + RANDOM % 8) * 32))
		for hex in $taken; do
			if [ $((16#$hex)) -ge $((port - 1)) ] && [ $((16#$hex)) -lt $((port + 32)) ]; then
				continue 2
			fi
		done
		echo "$port"
		return
	done
}

has_mounts() { [ -z "$MOUNT_OBSTACLE" ]; }

# For the cases that need mounts, in a test that also runs without them: see WITHOUT_MOUNTS in tests/mount/lists.sh.
need_mounts() { has_mounts || skip "needs mounts"; }

# gVisor answers SO_PEERCRED with the credentials of the process that asks, so coordd cannot know who calls it.
need_peer_credentials() {
	python3 -S -c 'import os, socket
ends = socket.socketpair()
if os.fork() == 0:
    os._exit(ends[0].getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED) == os.getpid())
os._exit(os.wait()[1] != 0)' || skip "needs the peer's credentials in SO_PEERCRED"
}

# libmicrohttpd ends an answer over HTTPS with these calls, after which gVisor sends nothing.
need_tcp_cork() {
	python3 -c 'import select, socket
listener = socket.create_server(("127.0.0.1", 0))
s = socket.create_connection(listener.getsockname())
s.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
s.send(b"x")
s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
assert select.select([listener.accept()[0]], [], [], 5)[0]' || skip "needs a TCP that sends corked data"
}

runs_without_mounts() (
	# shellcheck source=tests/mount/lists.sh
	. "$SOURCE/tests/mount/lists.sh"
	grep -q -w "$NAME" <<<"$WITHOUT_MOUNTS"
)

need_npm() {
	command -v npm >/dev/null || skip_all "no npm"
	node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' || skip_all "no Node.js 26"
}

need_fuse() {
	has_mounts || runs_without_mounts || skip_all "needs mounts"
	[ -x "$COORDFS_COORDD" ] || {
		echo "no coordd in $BUILD: build it, or name another directory in COORDFS_BUILD" >&2
		exit 1
	}
}

# cluster_up NODES [COORDD-OPTION...]
cluster_up() {
	local count=$1
	local -a options=()
	shift

	need_fuse
	has_mounts || options+=(--no-mount)
	port=$(free_port)
	[ -z "${COORDFS_STORE:-}" ] || options+=(--store "$COORDFS_STORE")
	[ -z "${COORDFS_STORE_INLINE:-}" ] || set -- --store-inline "$COORDFS_STORE_INLINE" "$@"
	if ! mc up -n "$count" --port "$port" --http-port $((port + 16)) "${options[@]}" -- "$@" >"$work/up.log" 2>&1; then
		sed 's/^/  /' "$work/up.log"
		echo "not ok $NAME: a cluster of $count nodes comes up"
		exit 1
	fi
}

mnt() { echo "$cluster/mnt$1"; }

lock() { echo "$cluster/mnt$1/locks/$2"; } # NODE NAME

queue() { echo "$cluster/mnt$1/queues/$2"; } # NODE NAME

value() { echo "$cluster/mnt$1/cache/$2"; } # NODE NAME

# bulky WORD...: prints a message for each word. By default, only messages of more than 32 bytes go to Redis.
bulky() { env printf '%s is long enough to go to the store\n' "$@"; } # the builtin would push each line alone

socket() { echo "$cluster/node$1/http.sock"; } # NODE

attribute() { getfattr --absolute-names --only-values -n "user.coordfs.$1" "$2"; } # NAME FILE

queue_attribute() { attribute "$3" "$(queue "$1" "$2")"; } # NODE QUEUE NAME

# Nodes that were killed leave their journals in /dev/shm. cleanup removes those that this function has noted.
note_journals() { # DIR...
	find "$@" -xdev -name journal -lname '/dev/shm/coordfs-*' -printf '%l\n' >>"$work/journals" 2>/dev/null || true
}

# wipe DIR...: removes directories that may hold the data of killed nodes.
wipe() {
	note_journals "$@"
	rm -r "$@"
}

node_pid() { cat "$cluster/node$1/coordd.pid"; }

# kill_coordd_of NODE: returns when the process is gone.
kill_coordd_of() {
	local pid

	pid=$(node_pid "$1")
	kill -KILL "$pid"
	wait_until 5 is_gone "$pid"
}

renew_session() { mc stop "$1" && mc start "$1"; } # NODE

# outlast_kills NODE...: until the case ends, the sessions of these nodes outlast a kill and a start on any machine. It stops and
# starts the nodes, so call it first. The successor of a killed coordd keeps the longer TTL, whatever its options say.
outlast_kills() {
	local node config

	config=$(<"$cluster/config")
	echo "$@" >"$work/long-sessions"
	echo "option=--ttl=$((10 * SLOW))s" >>"$cluster/config"
	for node; do
		renew_session "$node" || break
		node=
	done
	echo "$config" >"$cluster/config"
	[ -z "$node" ] || fail "node $node gets no longer TTL"
}

# Undoes outlast_kills, so that no later case waits for the end of a long session.
shorten_sessions() {
	local node nodes

	nodes=$(<"$work/long-sessions")
	rm "$work/long-sessions"
	for node in $nodes; do
		renew_session "$node"
	done
}

# without_inspectors: copies those pids that are no inspectors, which have the command line of their parents.
without_inspectors() {
	local pid

	while read -r pid; do
		[ "$(cat "/proc/$pid/comm" 2>/dev/null)" = coordd-inspect ] || echo "$pid"
	done | grep .
}

guards() { pgrep -f -x "coordd-guard $(realpath -m "$cluster/node$1") .*" | without_inspectors; } # NODE

guards_are() { [ "$(guards "$1" | wc -l)" = "$2" ]; } # NODE COUNT

# status_file NODE NAME: prints status/NAME, or without mounts the same report of the API.
status_file() {
	local -A paths=([raft]=raft/status [locks]=lock/status [queues]=queue/status [cache]=cache/status)

	if has_mounts; then
		cat "$cluster/mnt$1/status/$2"
	else
		curl -sf -m $((5 * SLOW)) --unix-socket "$cluster/node$1/http.sock" "http://localhost/${paths[$2]:-$2}"
	fi
}

raft() { timeout $((5 * SLOW)) jq -r "$2" "$cluster/mnt$1/status/raft"; } # NODE FILTER

has_lease() { [ "$(raft "$1" .lease_ms)" -gt 0 ]; } # NODE

takes_locks() { timeout $((2 * SLOW)) flock -n "$(lock "$1" takes)" true; } # NODE

# Prints the leader that a live node reports. Waits a little if there is none, as may happen on a busy machine.
leader() { # NODE THAT IS ASKED
	local id i
	for ((i = 0; i < 100 * SLOW; i++)); do
		id=$(raft "$1" .leader) || return
		[ "$id" = 0 ] || break
		sleep 0.05
	done
	echo "$id"
}

# id_of NODE: prints the number by which reports and events call the node.
id_of() { echo "$1"; }

# sessions_of NODE [FILTER]: prints the sessions that the node lists, or what jq's FILTER makes of them.
sessions_of() { timeout $((5 * SLOW)) jq -e ".sessions | ${2:-.}" "$cluster/mnt$1/status/sessions"; }

# Does the first node still list a session of the second?
has_session() { sessions_of "$1" "any(.node == $(id_of "$2"))"; } # NODE THAT IS ASKED, NODE

has_no_session() { sessions_of "$1" "all(.node != $(id_of "$2"))"; } # NODE THAT IS ASKED, NODE

# lock_report NODE NAME [FILTER]: prints the lock's entry in status/locks, or an empty one if it has none.
lock_report() {
	status_file "$1" locks | jq -c --arg name "$2" \
		'[.locks[] | select(.name == $name)] + [{n_holders: 0, n_waiters: 0}] | .[0] | '"${3:-.}"
}

holders_are() { [ "$(lock_report "$1" "$2" .n_holders)" = "$3" ]; } # NODE NAME COUNT

waiters_are() { [ "$(lock_report "$1" "$2" .n_waiters)" = "$3" ]; } # NODE NAME COUNT

has_no_locks() { [ "$(jq '.locks | length' "$cluster/mnt$1/status/locks")" = 0 ]; } # NODE

lock_mode_is() { [ "$(stat -c %a "$(lock "$1" "$2")")" = "$3" ]; } # NODE NAME MODE

is_free() { [ "$(lock_report "$1" "$2" '[.n_holders, .n_waiters]')" = '[0,0]' ]; } # NODE NAME

# is_taken_or_lost NODE NAME WHO: WHO has the lock, unless its node has stood still for as long as its lease. Then WHO was
# told, and ends.
is_taken_or_lost() {
	local rc=0
	flock -n "$(lock "$1" "$2")" true || rc=$?
	[ "$rc" = 1 ] || expect_equal 0 "$rc" "exit status of flock"
	[ "$rc" = 1 ] || wait_until 5 is_gone "${process[$3]}"
}

token() { getfattr -n user.coordfs.token --only-values "$(lock "$1" "$2")"; } # NODE NAME

# --- processes that take locks ------------------------------------------------------------------

declare -A process=()

# grab WHO NODE LOCK [LOCKER-OPTION...]: starts a process, WHO for the test, that asks for the lock and
# holds it until drop. It writes its events to $work/WHO; tests/mount/locks/locker.c describes them.
grab() {
	local who=$1 file
	file=$(lock "$2" "$3")
	shift 3

	: >"$work/$who"
	"$TOOLS/mount_locker" "$@" "$file" "$work/$who" &
	process[$who]=$!
}

has() { grep -q '^held' "$work/$1"; }

# The waiter has the lock already if the node of the holder stood still for as long as its lease.
waits_or_has() { waiters_are "$1" "$2" 1 || has "$3"; } # NODE NAME WHO

has_not() { ! has "$1"; }

# event WHO EVENT FIELD: prints a field of the first event of this type.
event() { awk -v event="$2" -v field="$3" '$1 == event { print $field; exit }' "$work/$1"; }

told() { grep -q "^$2" "$work/$1"; } # WHO EVENT

held_ms() { event "$1" held 2; }

token_of() { event "$1" held 3; }

# hold WHO NODE LOCK [LOCKER-OPTION...]: like grab, but waits until the process has the lock.
hold() {
	grab "$@"
	wait_until 10 has "$1"
}

# drop WHO: kills the process, which releases its lock.
drop() {
	kill -KILL "${process[$1]}" 2>/dev/null || true # it may have ended already
	wait "${process[$1]}" 2>/dev/null || true       # the status only says that it was killed
	unset "process[$1]"
}

# --- events -------------------------------------------------------------------------------------

events() { echo "$cluster/mnt$1/status/events"; } # NODE

# follow WHO NODE: starts a process, WHO for the test, that copies the node's events to $work/WHO. The
# stream is open when this returns, so no later event is missed.
follow() {
	mkfifo "$work/$1.opened"
	(
		exec <"$(events "$2")"
		echo >"$work/$1.opened"
		exec cat >"$work/$1"
	) &
	process[$1]=$!
	read -r _ <"$work/$1.opened"
	rm "$work/$1.opened"
}

# saw WHO FILTER: is jq's FILTER true of any event that WHO has copied?
saw() { jq -e -s "any(.[]; $2)" "$work/$1" >/dev/null; }

# A zombie counts as gone: how long it stays depends on its parent. But its last thread has its files, and their locks.
is_gone() { ! grep -q '^State:.[^ZX]' "/proc/${1:?no pid}"/task/*/status 2>/dev/null; }

# --- running ------------------------------------------------------------------------------------

case_cleanup() {
	local - pid

	set +x # with many jobs, this trace would push the failure out of the report
	for pid in $(jobs -p); do
		kill -KILL "$pid" 2>/dev/null || true # it may have ended
	done
}

indent() { sed 's/^/  /'; }

# The output of the case and of nodes that have ended comes last, because the end of a long report is what people see.
show_failure() {
	local log mount pid

	# A longer pattern would make the shell read in the mounts, and a paused node would block it.
	for mount in "$cluster"/mnt*; do
		if timeout 5 jq -c '.locks[:20][]' "$mount/status/locks" >"$work/locks" 2>/dev/null; then
			echo "  --- locks"
			indent <"$work/locks"
			break
		fi
	done
	for log in "$cluster"/node*/coordd.log; do
		[ -e "$log" ] || continue
		echo "  --- the last lines of $(basename "$(dirname "$log")")"
		tail -n 25 "$log" | indent
	done
	if [ -s "$work/said" ]; then
		echo "  --- what the last program said"
		tail -n 25 "$work/said" | indent
	fi
	echo "  --- the last lines of the case, with COORDFS_SEED=$SEED"
	tail -n 60 "$work/case.log" | indent
	for log in "$cluster"/node*/coordd.log; do
		[ -e "$log" ] || continue
		if ! pid=$(cat "${log%.log}.pid" 2>/dev/null) || is_gone "${pid:-0}"; then
			echo "  --- $(basename "$(dirname "$log")") does not run. Its log ends:"
			tail -n 3 "$log" | indent
		fi
	done
}

# Repairs the cluster after a failed case, which may have paused or killed nodes.
make_whole() {
	local pid

	for pid in "$cluster"/node*/coordd.pid; do
		kill -CONT "$(cat "$pid")" || true # it may be down
	done
	mc up
}

seed_random() { RANDOM=$((SEED + $1)); } # NUMBER OF THE JOB

# Has a node logged something since the last case began? Each start, end, election and lost connection is logged.
was_disturbed() {
	local log

	for log in "$cluster"/node*/coordd.log; do
		[ ! -e "$log" ] || [ "$log" -ot "$work/case.pid" ] || return 0
	done
	return 1
}

run_case() {
	local name=$1 rc began took
	local label=$NAME:${1//_/ }
	local -a settle=(:) # not after a failure, which may have left anything

	echo "$EPOCHSECONDS mount: $label" >"$running_file"
	rm -f "$work/notes"
	[ "$failures" != 0 ] || [ "$name" = the_cluster_goes_down_and_leaves_nothing ] || ! was_disturbed || settle=(await_cluster settled)
	began=$(now_ms)
	watchdog_start
	set +e
	(
		set -e
		echo "$BASHPID" >"$work/case.pid"
		exec >"$work/case.log" 2>&1 </dev/null
		trap case_cleanup EXIT
		PS4='+ $EPOCHREALTIME ${FUNCNAME[0]:-}:$LINENO '
		seed_random 0
		set -x
		[ ! -e "$work/long-sessions" ] || [ "$name" = the_cluster_goes_down_and_leaves_nothing ] || shorten_sessions
		"${settle[@]}" || fail "the case before this one has left a cluster that does not settle"
		"$name"
	)
	rc=$?
	set -e
	watchdog_stop
	took=$((($(now_ms) - began) / 100))
	label+=" ($((took / 10)).$((took % 10)) s)"
	case $rc in
	0) echo "ok $label" ;;
	77) echo "skip $label: $(cat "$work/skip")" ;;
	*)
		show_failure
		echo "not ok $label"
		failures=$((failures + 1))
		;;
	esac
	if [ -e "$work/notes" ]; then
		indent <"$work/notes"
	fi
	if [ "$rc" != 0 ] && [ -e "$cluster/config" ]; then
		make_whole >/dev/null 2>&1 || true # if the repair fails, the next cases will show it
	fi
}

# Sanitizers and assertions write to the logs of the nodes.
logs_are_clean() {
	! grep -E -h -A 30 'ERROR: .*Sanitizer|WARNING: ThreadSanitizer|runtime error:|assertion failed' "$cluster"/node*/coordd.log
}

nothing_is_left() {
	if grep -F " $work/" /proc/self/mountinfo; then
		fail "mounts are left"
	fi
	if grep -l -s -z -F "$work/cluster/node" /proc/[0-9]*/cmdline; then
		pgrep -a -f "$work/cluster/node" || true # they may have ended by now
		fail "processes are left"
	fi
}

the_cluster_goes_down_and_leaves_nothing() {
	mc down
	nothing_is_left
	logs_are_clean
}

cleanup() {
	local config

	watchdog_stop
	for config in "$work"/*/config; do
		[ -e "$config" ] || continue
		# A failure is ignored here: run.sh removes what is left.
		"$SOURCE/mount-cluster.sh" down --dir "$(dirname "$config")" >/dev/null 2>&1 || true
	done
	note_journals "$work"
	xargs -a "$work/journals" rm -f || true
	rm -rf --one-file-system "$work" 2>/dev/null || {
		# A supervisor leaves its mount point immutable.
		find "$work" -xdev -type d -exec chattr -f -i {} + || true
		rm -rf --one-file-system "$work"
	}
}
trap cleanup EXIT
trap 'exit 130' INT TERM

# run_cases CASE...: runs the cases, stops the cluster and checks that nothing is left. Call it last.
run_cases() {
	local name

	for name in "$@"; do
		[[ ! $name =~ ${COORDFS_CASES:-.} ]] || run_case "$name"
	done
	if [ -e "$cluster/config" ]; then
		run_case the_cluster_goes_down_and_leaves_nothing
	fi
	[ "$failures" = 0 ]
}

if [ -n "${COORDFS_ON_CLIENTS:-}" ]; then
	# shellcheck source=tests/lib/on_clients.sh
	. "$SOURCE/tests/lib/on_clients.sh"
fi
