# shellcheck shell=bash
# cron.sh - verbs for `coordctl cron`, for mount tests that have sourced cluster.sh and ctl.sh.
# shellcheck disable=SC2016,SC2034,SC2154 # variables of the jobs, for the tests, and of cluster.sh

NEVER='0 0 30 2 *'
NOTIFY='CRON_NOTIFY={ echo "$COORDFS_JOB $COORDFS_REASON" >>told; cat >>news; }'
UNTIL_GO='touch began; until [ -e go ]; do sleep 0.1; done'
declare -A services

# Each case has a directory of its own, which is the home of its jobs, and begins without jobs.
begin() {
	in_new_dir
	wait_until 20 no_service_runs # children of those of the last case may still write their records
	wait_until 20 remove_crontabs # a listing can lack their last writes (V13)
}

remove_crontabs() {
	local dir dirs
	dirs=$(ctl ls | sed -n 's,^\(once-per-cron[^/]*\)/*$,\1,p') || return
	for dir in $dirs; do
		keys_below "$dir" | tac | xargs -r -d '\n' -n 1 coordctl rm
		ctl rm "$dir" || return
	done
}

no_service_runs() { ! pgrep -f "($cluster/node./http.sock|--url http://127.0.0.1:$((port + 16))( .*)?) cron "; }

keys_below() { ctl ls -R "$1" | sed 's,/$,,' || [ $? = 1 ]; } # DIRECTORY, which may be missing

# machines_with TEXT COUNT: do the records of so many machines contain the text?
machines_with() {
	local key count=0

	for key in $(ctl ls --prefix once-per-cron/@n); do
		[[ $(ctl get "$key") != *"$1"* ]] || count=$((count + 1))
	done
	[ "$count" = "$2" ]
}

# write FILE LINE...
write() {
	printf '%s\n' "HOME=$PWD" "${@:2}" >"$1.new"
	mv "$1.new" "$1"
}

serve() { # NODE [FILE [OPTION...]]
	MACHINE=$1 "$BUILD/coordctl" --socket "$cluster/node$1/http.sock" cron --machine "n$1" "${@:3}" "${2:-crontab}" 2>>"said$1" &
	services[$1]=$!
}

stop() { # NODE...
	local node
	for node; do
		wait_until 20 pgrep -P "${services[$node]}" # it handles signals before it starts a child
		kill "${services[$node]}"
		wait "${services[$node]}"
	done
}

job_is() { ctl --json cron list | jq -e -s --arg name "$1" ".[] | select(.name == \$name) | $2" >/dev/null; } # NAME CONDITION

job_with() { ctl --json cron list | jq -r --arg text "$1" 'select(.command // "" | contains($text)).name' | grep .; } # TEXT of its command

metrics_show_success() { # NAME
	status_file 1 metrics | grep -E "^coordfs_cron_last_success_timestamp_seconds\{cron_job=\"$1\"\} [1-9][0-9]{9}$"
}

is_awaited() { [ "$(lock_report 1 "$1" .n_waiters)" != 0 ]; } # LOCK

ticks_on() { wait_until 20 has_lines_at_least ticks $(($(wc -l <ticks) + 2)); }

is_unknown() { ! ctl cron log "$1" >/dev/null; }

results() { ctl --json cron log "$1" | jq -r .result | xargs; } # NAME

results_are() { [[ $(results "$1") =~ ^$2$ ]]; } # NAME EXPRESSION

start() { wait_until 10 ctl cron run "$1"; } # NAME
