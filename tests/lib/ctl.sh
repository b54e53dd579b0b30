# shellcheck shell=bash
# ctl.sh - verbs for coordctl, for mount tests that have sourced cluster.sh.

# shellcheck disable=SC2154 # of cluster.sh
export COORDFS_SOCKET=$cluster/node1/http.sock
PATH=$BUILD:$PATH

ctl() { coordctl "$@"; }

ctl_on() { coordctl --socket "$cluster/node$1/http.sock" "${@:2}"; } # NODE ARGUMENT...

push_id() { ctl --json queue push "$@" | jq -r .id; } # ARGUMENT...

# hold_value NODE KEY: a process, $holder, takes the lock on a value and keeps it.
hold_value() {
	rm -f "$work/value-held"
	# shellcheck disable=SC2016 # the inner shell expands them
	bash -c 'exec 9<>"$0" && flock 9 && touch "$1" && exec sleep 1000' "$(value "$1" "$2")" "$work/value-held" &
	# shellcheck disable=SC2034 # for the tests
	holder=$!
	wait_until 10 test -e "$work/value-held"
}

# below PID: prints this process and all its descendants.
below() {
	local child

	echo "$1"
	for child in $(pgrep -P "$1"); do
		below "$child"
	done
}

# in_new_dir: goes to a directory that only this case uses.
in_new_dir() { cd "$(mktemp -d "$work/case.XXXXXX")" || return; }

# noon_zone: prints a value of TZ in which it is between noon and one o'clock now, so that no day ends during a test.
noon_zone() { echo "DAY$(($(date -u +%-H) - 12))"; }

lines_are() { [ "$(paste -s -d ' ' "$1")" = "$2" ]; } # FILE LINES

# Below a shell, in a session of its own, it writes its pid to `pid` and each SIGTERM to `signals`, and ends only when there
# is a file `go`.
cat >"$work/stubborn" <<'SCRIPT'
trap 'echo TERM >>signals' TERM
echo $$ >pid
until [ -e go ] || [ ! -e pid ]; do sleep 0.05; done
SCRIPT
# shellcheck disable=SC2034 # for the tests
STUBBORN=(sh -c "setsid sh '$work/stubborn' & wait")

# A command that succeeds if the stubborn process has had one SIGTERM, and is gone.
# shellcheck disable=SC2034,SC2016
IS_OVER=(sh -c '[ "$(cat signals)" = TERM ] && [ ! -e "/proc/$(cat pid)" ]')

has_begun() { wait_until 10 test -s pid; }
