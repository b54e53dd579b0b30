# shellcheck shell=bash
# progress.sh - the part of tests/run.sh that says what is running, so that nobody waits in silence.
#
# Each piece of work has a file in $scratch/running while it lasts. The file's line has the Unix time of the start, and a name.
# shellcheck disable=SC2154 # variables of run.sh

PROGRESS_S=30 # arbitrary

# running NAME COMMAND...: runs the command, which may write a more exact line to the file $running_file.
running() {
	local running_file=$scratch/running/$BASHPID

	echo "$EPOCHSECONDS $1" >"$running_file"
	"${@:2}"
	set -- $?
	rm -f "$running_file"
	return "$1"
}

progress_line() {
	local began name line=""

	while read -r began name; do
		line+="${line:+; }$name ($((EPOCHSECONDS - began)) s)"
	done < <(cat "$scratch"/running/* 2>/dev/null | sort -n)
	[ -z "$line" ] || echo "running: $line"
}

# The job waits in a builtin, so that killing it leaves no process behind.
progress_start() {
	mkdir "$scratch/running"
	mkfifo "$scratch/progress"
	while ! read -r -t "$PROGRESS_S" && kill -0 $$ 2>/dev/null; do
		progress_line
	done <>"$scratch/progress" &
	progress_pid=$!
	disown $! # the linters wait for all jobs
}

progress_stop() {
	[ -z "${progress_pid:-}" ] || kill -KILL "$progress_pid" 2>/dev/null || true # a signal to the whole group has ended it
	progress_pid=
}
