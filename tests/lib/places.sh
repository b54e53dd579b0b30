# shellcheck shell=bash
# places.sh - servers without mounts that a test starts itself, at addresses of its choice. Source it after cluster.sh and ctl.sh.
#
# All is in a network namespace of the test, which has all ports to itself.
# shellcheck disable=SC2154 # variables of cluster.sh

if [ -z "${COORDFS_OWN_NETWORK:-}" ]; then
	unshare -n true 2>/dev/null || skip_all "no network namespaces here"
	cleanup
	# shellcheck disable=SC2016 # that shell expands it
	COORDFS_OWN_NETWORK=1 exec unshare -n sh -c 'ip link set lo up && exec "$0"' "$0"
fi

port=7100
(umask 077 && head -c 24 /dev/urandom | base64 >"$work/secret")

place() { echo "127.0.0.1:$((port + $1))"; } # NUMBER

run_coordd() { # NODE OPTION...
	mkdir -p "$cluster/node$1"
	"$COORDFS_COORDD" --dir "$cluster/node$1" --http off --ttl $((2 * SLOW))s "${@:2}" </dev/null >>"$cluster/node$1/coordd.log" 2>&1 &
	echo $! >"$work/pid$1"
	disown # so that case_cleanup does not kill it
}

start() { run_coordd "$1" --secret-file "$work/secret" "${@:2}"; } # NODE [OPTION...]

stop() { # NODE...
	local i
	for i; do
		kill -TERM "$(cat "$work/pid$i")"
	done
	for i; do
		wait_until 20 is_gone "$(cat "$work/pid$i")"
		rm "$work/pid$i"
	done
}

# For a command that may find no majority, and would wait.
briefly_on() { timeout $((2 + SLOW)) coordctl --socket "$(socket "$1")" "${@:2}"; } # NODE ARGUMENT...

sees_all_at() { # NODE ADDRESSES
	ctl_on "$1" --json members | tee "$work/said" |
		jq -e -s --arg want "$2" '[.[0].nodes[] | select(.voter and .reachable and .state == "live").addr] | join(" ") == $want'
}

# all_are_at PLACE PLACE PLACE: waits until each of the three servers sees the others live, at these places.
all_are_at() {
	local i
	for i in 1 2 3; do
		wait_until 30 sees_all_at "$i" "$(place "$1") $(place "$2") $(place "$3")"
	done
}

stop_all() {
	local file
	for file in "$work"/pid*; do
		[ ! -e "$file" ] || is_gone "$(cat "$file")" || stop "${file#"$work"/pid}"
		rm -f "$file"
	done
}
trap 'stop_all; cleanup' EXIT

# The last case of a test that uses this file.
all_stop_cleanly() {
	stop_all
	nothing_is_left
	logs_are_clean
}
