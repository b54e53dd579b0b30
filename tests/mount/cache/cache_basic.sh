#!/usr/bin/env bash
# cache_basic.sh - values behave as programs expect of files: changes appear as a whole, and are the same on all nodes.
#
#   COORDFS_VALUES=2000 tests/mount/cache/cache_basic.sh   more copies, commits and transactions; default 40
#   COORDFS_INODES=NAME                                   only this case of cache_inodes.py

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

ROUNDS=${COORDFS_VALUES:-40}

cluster_up 3

# Checks V8.
files_behave_as_programs_expect() {
	mkdir "$(value 1 files)"
	"$SOURCE/tests/mount/cache/cache_files.py" "$(value 2 files)"
}

# Checks V8, V9.
another_nodes_changes_are_seen_as_a_whole() {
	mkdir "$(value 1 nodes)"
	"$SOURCE/tests/mount/cache/cache_nodes.py" "$(value 1 nodes)" "$(value 2 nodes)"
}

# Checks V24.
only_a_rewrite_elsewhere_differs_from_a_local_disk() {
	mkdir "$(value 1 contract)"
	"$SOURCE/tests/mount/cache/cache_contract.py" "$(value 1 contract)" "$(value 2 contract)"
}

names_are_as_on_a_local_disk() {
	mkdir "$(value 1 links)"
	"$SOURCE/tests/mount/cache/cache_links.py" "$(value 1 links)" "$(value 2 links)"
}

a_value_is_one_inode_with_exact_names() {
	mkdir "$(value 1 inodes)"
	"$SOURCE/tests/mount/cache/cache_inodes.py" "$(value 1 inodes)" "$(value 2 inodes)" ${COORDFS_INODES:+"$COORDFS_INODES"}
}

# Checks V1.
what_one_node_writes_all_see() {
	local i

	for ((i = 1; i <= ROUNDS; i++)); do
		echo "$i" >"$(value $((i % 3 + 1)) count)"
		expect_equal "$i" "$(cat "$(value $(((i + 1) % 3 + 1)) count)")" "at another node"
	done
	rm "$(value 1 count)"
	expect_failure test -e "$(value 2 count)"
}

# Each value is one repeated number, with its own length.
copy_values() {
	local i

	for ((i = 1; i <= ROUNDS; i++)); do
		head -c $((i * 7919 % 700000 + 100)) <(yes "$i") >"$work/source$((i % 2))"
		cp "$work/source$((i % 2))" "$(value 1 copied)"
	done
}

a_copy_is_seen_whole_or_not_at_all() {
	local reads=0

	: >"$(value 1 copied)"
	copy_values &
	while kill -0 $! 2>/dev/null; do
		cat "$(value 2 copied)" >"$work/seen"
		# All lines must be the same, except the last one, which may be cut off.
		[ "$(head -n -1 "$work/seen" | sort -u | wc -l)" -le 1 ] || fail "parts of two values"
		reads=$((reads + 1))
	done
	wait $!
	cmp "$work/source$((ROUNDS % 2))" "$(value 3 copied)"
	note "$reads reads of $ROUNDS copies"
}

# Runs the SQL on standard input. If the database is locked, sqlite3 retries for 100 s, or longer on a slow machine.
sql() { # NODE
	timeout $((120 * SLOW)) sqlite3 -bail -cmd ".timeout $((100000 * SLOW))" "$(value "$1" database)"
}

transactions() { # WRITER
	local i

	for ((i = 0; i < ROUNDS; i++)); do
		echo "BEGIN IMMEDIATE; UPDATE t SET n = n + 1; INSERT INTO log VALUES ('$1'); COMMIT;"
	done
}

sqlite_on_two_nodes_keeps_its_database() {
	local node
	local -a pids=()

	sql 1 <<<'CREATE TABLE t (n); INSERT INTO t VALUES (0); CREATE TABLE log (who);'
	for node in 1 2; do
		transactions $node | sql $node &
		pids+=($!)
	done
	for node in "${pids[@]}"; do
		wait "$node"
	done
	expect_equal "ok|$((2 * ROUNDS))|$((2 * ROUNDS))" \
		"$(sql 3 <<<'SELECT (SELECT * FROM pragma_integrity_check), n, (SELECT count(*) FROM log) FROM t;')" \
		"integrity, sum, rows"
}

a_repository_of_git_lives_in_it() {
	local repository

	repository=$(value 1 repository)
	export GIT_AUTHOR_NAME=a GIT_AUTHOR_EMAIL=a@b GIT_COMMITTER_NAME=a GIT_COMMITTER_EMAIL=a@b
	git init -q "$repository"
	cp -r "$SOURCE/fs" "$repository"
	git -C "$repository" add .
	git -C "$repository" commit -q -m one
	git -C "$(value 2 repository)" rm -q -r fs
	git -C "$(value 2 repository)" commit -q -m two
	git -C "$(value 3 repository)" fsck --full
	expect_equal 2 "$(git -C "$repository" log --oneline | wc -l)" "commits"
}

append_all_the_time() { while echo there >>"$(value 2 log)"; do :; done; }

# The signal for the end of a child arrives during a write that waits for the other node.
a_signal_makes_no_write_fail() {
	local i other log
	log=$(value 1 log)

	append_all_the_time &
	other=$!
	for ((i = 1; i <= 10 * ROUNDS; i++)); do
		true &
		echo here >>"$log"
	done
	kill "$other"
	wait
	expect_equal $((10 * ROUNDS)) "$(grep -cx here "$(value 3 log)")" "lines"
}

# Python repeats a write that a signal has interrupted. The other nodes stop for less than the TTL.
an_interrupted_append_happens_once() {
	local writer

	mkfifo "$work/ready" "$work/go"
	python3 - "$(value 1 appended)" "$work/ready" "$work/go" <<-'PYTHON' &
		import os, signal, sys
		f = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_SYNC)
		os.write(f, b"first\n")
		signal.signal(signal.SIGALRM, lambda *_: None)
		signal.setitimer(signal.ITIMER_REAL, 0.2, 0.2)
		open(sys.argv[2], "w").close()
		open(sys.argv[3]).close()
		os.write(f, b"second\n")
		signal.setitimer(signal.ITIMER_REAL, 0)
	PYTHON
	writer=$!
	: <"$work/ready"
	mc pause 2
	mc pause 3
	: >"$work/go"
	! comes_true 2000 is_gone "$writer" || fail "synced without the other nodes"
	mc resume 2
	mc resume 3
	wait $writer
	expect_equal "first second " "$(tr '\n' ' ' <"$(value 1 appended)")" "lines"
}

users_do_what_the_modes_allow() {
	[ "$(id -u)" = 0 ] || skip "not root"
	chmod a+x "$work" "$cluster"
	timeout $((60 * SLOW)) "$SOURCE/tests/mount/cache/other_users.py" "$(mnt 1)/cache" "$(mnt 2)/cache" "$(node_pid 1)"
}

# JavaScript rounds larger ones. A reader of a rewritten value keeps its inode, so the name gets a second one.
inode_numbers_differ_and_stay_below_2_to_the_53() {
	cd "$(mnt 1)" || return
	mkdir cache/numbers locks/directory
	echo job >queues/numbers
	(set -C && : >locks/file)
	echo old >cache/numbers/v
	exec 8<cache/numbers/v 9>locks/flock
	flock 9
	head -c 1 <&8
	echo rewritten >"$(value 2 numbers/v)"
	stat -L -c %i . ./* cache/numbers{,/v} /dev/fd/8 locks/* queues/numbers{,@peek,@wait} status/raft >"$work/numbers"
	expect_equal "$(wc -l <"$work/numbers")" "$(sort -u "$work/numbers" | wc -l)" "different numbers"
	python3 -c 'import os; [print(e.inode()) for d in ("cache", "locks", "queues") for e in os.scandir(d)]' >>"$work/numbers"
	[ "$(sort -n "$work/numbers" | tail -n 1)" -lt $((1 << 53)) ]
	rm -r locks/{directory,file}
}

a_wide_directory_is_listed_whole() {
	"$SOURCE/tests/mount/cache/wide_directory.py" "$(socket 1)" "$(mnt 1)/cache" "$(mnt 2)/cache"
}

run_cases \
	inode_numbers_differ_and_stay_below_2_to_the_53 \
	files_behave_as_programs_expect \
	another_nodes_changes_are_seen_as_a_whole \
	only_a_rewrite_elsewhere_differs_from_a_local_disk \
	names_are_as_on_a_local_disk \
	a_value_is_one_inode_with_exact_names \
	what_one_node_writes_all_see \
	a_copy_is_seen_whole_or_not_at_all \
	a_signal_makes_no_write_fail \
	an_interrupted_append_happens_once \
	users_do_what_the_modes_allow \
	sqlite_on_two_nodes_keeps_its_database \
	a_repository_of_git_lives_in_it \
	a_wide_directory_is_listed_whole
