#!/usr/bin/env bash
# programs_lockfile.sh - programs that lock by creating a file: lockfile-progs, procmail's lockfile,
# dotlockfile, python3-filelock's soft lock, the shell, and SQLite without fcntl(2).
#
# The programs use different methods: O_EXCL, a directory, or a link to a temporary file, checked by st_ino or st_nlink.
# Stale locks are recognised by a pid in the file, or by its age. Each program is used on all nodes at once, and adds
# one to a number in a local file while it holds the lock.

# shellcheck disable=SC2317 # take and give are called by take_turns
# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

ROUNDS=10
TTL_MS=3000
cluster_up 3 --ttl ${TTL_MS}ms

gone() { [ ! -e "$1" ]; }

add_one() {
	local n

	n=$(cat "$work/number")
	echo $((n + 1)) >"$work/number"
}

# take_turns NODE NAME: takes the lock ROUNDS times with `take FILE`, and releases it with `give FILE`. `take` must not
# wait, because the programs would pause for seconds between two attempts.
take_turns() {
	local i file
	file=$(lock "$1" "$2")

	for ((i = 0; i < ROUNDS; i++)); do
		wait_until 60 take "$file"
		add_one
		give "$file"
	done
}

# adds_up NAME: calls take_turns on all nodes at once, and checks the sum.
adds_up() {
	local node pid
	local -a pids=()

	echo 0 >"$work/number"
	for node in 1 2 3; do
		take_turns $node "$1" &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do
		wait "$pid"
	done
	expect_equal $((3 * ROUNDS)) "$(cat "$work/number")" "what $1 has counted"
	wait_until 5 has_no_locks 3
}

the_shell_counts() {
	take() { (set -C && : >"$1"); }
	give() { rm "$1"; }
	adds_up noclobber
}

mkdir_counts() {
	take() { mkdir "$1"; }
	give() { rmdir "$1"; }
	adds_up mkdir
}

# liblockfile has a race on all file systems: if a lock is released while it checks it, it takes the lock for stale and
# removes it, although another process may have taken it by then. So here no lock is released during an attempt.
while_nobody_tries() { flock "$work/tries" "$@"; }
as_one_who_tries() { flock -s "$work/tries" "$@"; }

lockfile_progs_count() {
	take() { as_one_who_tries lockfile-create --retry 0 "$1"; } # appends .lock
	give() { while_nobody_tries lockfile-remove "$1"; }
	adds_up progs
}

is_stale() { [ -e "$1.lock" ] && ! lockfile-check "$1"; }

# The other node may hear of each step a moment later.
lockfile_progs_touch_and_check() {
	local file other
	file=$(lock 1 checked)
	other=$(lock 2 checked)

	expect_failure lockfile-check "$other"
	lockfile-create --retry 0 "$file"
	wait_until 5 lockfile-check "$other"
	expect_failure lockfile-create --retry 0 "$other"
	touch -m -d '10 minutes ago' "$file.lock"
	wait_until 5 is_stale "$other"
	lockfile-touch --oneshot "$file"
	wait_until 5 lockfile-check "$other"
	lockfile-remove "$file"
	wait_until 5 gone "$other.lock"
	lockfile-create --retry 0 "$other"
	lockfile-remove "$other"
	wait_until 5 has_no_locks 3
}

procmails_lockfile_counts() {
	take() { lockfile -r 0 "$1"; }
	give() { rm -f "$1"; }
	adds_up procmail
}

# -l: force a lock that is older than this many seconds.
procmails_lockfile_forces_an_old_one() {
	lockfile -r 0 "$(lock 1 old)"
	expect_failure lockfile -r 0 "$(lock 2 old)"
	touch -m -d '10 minutes ago' "$(lock 1 old)"
	lockfile -1 -s 0 -r 3 -l 300 "$(lock 2 old)"
	rm -f "$(lock 2 old)"
	wait_until 5 has_no_locks 3
}

dotlockfile_counts() {
	take() { as_one_who_tries dotlockfile -r 0 -l "$1"; }
	give() { while_nobody_tries dotlockfile -u "$1"; }
	adds_up dotlockfile
}

dotlockfile_runs_a_command() {
	# shellcheck disable=SC2016 # the inner shell expands it
	dotlockfile -r 0 -l "$(lock 1 command)" timeout $((5 * SLOW)) \
		sh -c 'until dotlockfile -c "$0"; do sleep 0.02; done' "$(lock 2 command)"
	wait_until 5 has_no_locks 3
}

# dotlockfile writes the caller's pid to the file, and a lock of a dead process is stale.
dotlockfile_takes_over_from_the_dead() {
	# shellcheck disable=SC2016 # the inner shell expands it
	sh -c 'dotlockfile -r 0 -p -l "$0"; kill -KILL $$' "$(lock 1 dead)" || true # ignore its status: it was killed
	dotlockfile -r 1 -i 1 -p -l "$(lock 2 dead)"
	expect_failure dotlockfile -r 0 -p -l "$(lock 1 dead)"
	dotlockfile -u "$(lock 2 dead)"
	wait_until 5 has_no_locks 3
}

filelocks_soft_lock_counts() {
	local node pid
	local -a pids=()

	echo 0 >"$work/number"
	for node in 1 2 3; do
		soft_turns "$(lock $node soft)" &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do
		wait "$pid"
	done
	expect_equal $((3 * ROUNDS)) "$(cat "$work/number")" "what it has counted"
	wait_until 5 has_no_locks 3
}

soft_turns() { # FILE
	local i

	# shellcheck disable=SC2016 # the inner shell expands it
	for ((i = 0; i < ROUNDS; i++)); do
		timeout $((60 * SLOW)) /usr/bin/python3 "$SOURCE/tests/mount/programs/programs.py" softfilelock run "$1" \
			sh -c 'read -r n <"$0"; echo $((n + 1)) >"$0"' "$work/number"
	done
}

# SQLite's VFS for file systems without fcntl locks makes a directory DATABASE.lock. Both nodes use the same local files
# for database and journal: they are bind-mounted over locks, which are held meanwhile.
sqlite_with_dot_files_counts() {
	local node file

	sqlite3 "$work/db" 'CREATE TABLE t (n);'
	touch "$work/db-journal"
	hold database 3 db
	hold journal 3 db-journal
	for node in 1 2; do
		for file in db db-journal; do
			wait_until 5 test -e "$(lock $node $file)" # other nodes know of the lock
			mount --bind "$work/$file" "$(lock $node $file)"
		done
	done
	dotted 1 &
	dotted 2
	wait $!
	expect_equal "$((2 * ROUNDS))|ok" \
		"$(sqlite3 "$work/db" 'SELECT count(*) FROM t; PRAGMA integrity_check;' | paste -sd'|')" "rows"
	for node in 1 2; do
		for file in db db-journal; do
			umount "$(lock $node $file)"
		done
	done
	drop database
	drop journal
	wait_until 5 has_no_locks 3
}

# Truncates the journal instead of removing it, because it is a mount point.
dotted() { # NODE
	local i

	for ((i = 0; i < ROUNDS; i++)); do
		echo 'PRAGMA journal_mode = TRUNCATE; INSERT INTO t VALUES (1);'
	done | timeout $((60 * SLOW)) sqlite3 -bail -cmd ".timeout $((60000 * SLOW))" "file:$(lock "$1" db)?vfs=unix-dotfile"
}

a_lock_file_goes_with_its_node() {
	lockfile -r 0 "$(lock 2 node)"
	mkdir "$(lock 2 node-directory)"
	expect_failure lockfile -r 0 "$(lock 1 node)"
	mc kill 2
	wait_until 10 lockfile -r 0 "$(lock 1 node)"
	wait_until 10 mkdir "$(lock 1 node-directory)"
	rm -f "$(lock 1 node)"
	rmdir "$(lock 1 node-directory)"
	mc up
	wait_until 5 has_no_locks 3
}

run_cases \
	the_shell_counts \
	mkdir_counts \
	lockfile_progs_count \
	lockfile_progs_touch_and_check \
	procmails_lockfile_counts \
	procmails_lockfile_forces_an_old_one \
	dotlockfile_counts \
	dotlockfile_runs_a_command \
	dotlockfile_takes_over_from_the_dead \
	filelocks_soft_lock_counts \
	sqlite_with_dot_files_counts \
	a_lock_file_goes_with_its_node
