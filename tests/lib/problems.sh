# shellcheck shell=bash
# problems.sh - verbs for the problems that nodes report, for mount tests that have sourced cluster.sh.
# shellcheck disable=SC2154 # variables of cluster.sh

# The machine that is asked for a problem of machine 1. A client does not hear of the problems of other clients.
# shellcheck disable=SC2034 # for the tests
if [ -n "${COORDFS_ON_CLIENTS:-}" ]; then WITNESS=1; else WITNESS=2; fi

# A NODE is a machine of the cluster, or the directory of one that the test has started itself.
socket_of() { if [[ $1 == /* ]]; then echo "$1/http.sock"; else echo "$cluster/node$1/http.sock"; fi; } # NODE

status_on() { "$BUILD/coordctl" --socket "$(socket_of "$1")" "${@:2}" status || [ $? = 1 ]; } # NODE [OPTION]

report_on() { # NODE NAME
	if [[ $1 == /* ]]; then curl -sf --unix-socket "$(socket_of "$1")" "http://localhost/$2"; else status_file "$1" "$2"; fi
}

# reports NODE PROBLEM PATTERN: does the node's status have a line of this problem that matches, followed by a next step? Is
# the problem named there, and among its metrics?
reports() {
	local status
	status=$(status_on "$1") &&
		grep -A 2 -E -e "^[!-] $3" <<<"$status" | grep '^  Next step: .' >/dev/null &&
		grep -qE "^For the cause, see (.*, )?'coordctl explain $2'[,.]" <<<"$status" &&
		! grep -qx 'All is well.' <<<"$status" &&
		report_on "$1" metrics | grep "^coordfs_problem{problem=\"$2\".*} 1$" >/dev/null
}

does_not_report() { # NODE PROBLEM
	report_on "$1" problems | jq -e "all(.problems[]; .problem != \"$2\")" >/dev/null &&
		! report_on "$1" metrics | grep "^coordfs_problem{problem=\"$2\"" >/dev/null
}

appears() { wait_until 20 reports "$@"; } # NODE PROBLEM PATTERN

goes() { wait_until 20 does_not_report "$@"; } # NODE PROBLEM

# advised NODE PROBLEM COMMAND: prints `coordctl COMMAND ...` from each next step that NODE gives for the problem. FILE becomes
# $work/advised.
advised() {
	report_on "$1" problems | jq -er --arg p "$2" --arg command "coordctl $3" \
		'.problems[] | select(.problem == $p) | .advice | split("`")[] | select(startswith($command)) | sub(" FILE$"; " advised")' ||
		fail "the next step for $2 lacks 'coordctl $3'"
}

paste_on() { env -C "$work" PATH="$(realpath "$BUILD"):$PATH" COORDFS_SOCKET="$(socket_of "$1")" bash -ec "$2"; } # NODE COMMANDS

# follow_advice NODE PROBLEM COMMAND [WHERE [ARGUMENTS]]: runs what is advised as a person would paste it, on that machine or on WHERE.
follow_advice() {
	local commands
	commands=$(advised "$1" "$2" "$3") && paste_on "${4:-$1}" "$commands ${5:-}"
}

advised_status_has() { follow_advice "$1" "$2" status "${4:-$1}" | grep -e "$3"; }

# advised_status_names NODE PROBLEM PATTERN [WHERE]: it waits, because `coordctl status` fails until a new node knows a leader.
advised_status_names() { wait_until 20 advised_status_has "$@"; }

# A kernel that lacks something is a problem that no test can mend.
has_no_problem() { status_file "$1" problems | jq -e 'all(.problems[]; .kind == "kernel")' >/dev/null; } # NODE

becomes_well() { wait_until 20 has_no_problem "$1"; } # NODE
