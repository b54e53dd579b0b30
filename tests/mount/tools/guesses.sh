#!/usr/bin/env bash
# guesses.sh - the counters of docs/internals/guesses.md move when programs give coordd reason to guess, and only then.
# Guesses that need a fault or a hidden caller are checked by the tests that have those.
# shellcheck disable=SC2016 # the inner shells expand their variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

cluster_up 2 --ttl $((5 * SLOW))s

QUEUES=$(mnt 1)/queues
LOCKS=$(mnt 1)/locks
CACHE=$(mnt 1)/cache
FAR=$(mnt 2)/cache

# Prints the name and the count of each guess, once for each node. A read of status/metrics would itself cause guesses.
counters() {
	curl -s -f --unix-socket "$cluster/node1/http.sock" http://localhost/metrics --next \
		-s -f --unix-socket "$cluster/node2/http.sock" http://localhost/metrics | sed -n 's/^coordfs_guesses_total{guess="\(.*\)"}/\1/p'
}

total() { counters | awk -v guess="$1" '$1 == guess { sum += $2; n++ } END { print sum; exit n != 2 }'; } # GUESS

is_above() { [ "$(total "$1")" -gt "$2" ]; } # GUESS COUNT

made() { counters | awk '$2 > 0 { print $1 }'; }

# counts GUESS COMMAND...: the command, whether it succeeds or not, moves the counter.
counts() {
	local before

	before=$(total "$1")
	"${@:2}" || true
	wait_until 15 is_above "$1" "$before"
}

has_moved_after() { # GUESS COUNT COMMAND...
	"${@:3}" || true
	is_above "$1" "$2"
}

# counts_if_quick GUESS COMMAND...: the same for a guess that depends on times, which a busy machine may miss.
counts_if_quick() {
	local before

	before=$(total "$1")
	wait_until 15 has_moved_after "$1" "$before" "${@:2}"
}

py() { python3 -S -c "import fcntl, mmap, os, sys; a = sys.argv[1:]; $1" "${@:2}"; } # CODE ARGUMENT...

lease_ms() { curl -s -f --unix-socket "$cluster/node$1/http.sock" http://localhost/raft/status | jq -e .lease_ms; } # NODE

# Compares with the last call, by the caller's variable `left_ms`.
has_renewed_its_lease() { # NODE
	local before=$left_ms

	left_ms=$(lease_ms "$1") && [ "$left_ms" -gt "$before" ]
}

# A renewal shows that the timers of a node have run.
an_idle_mount_guesses_nothing() {
	local before node left_ms

	expect_equal $((2 * $(grep -c '^### ' "$SOURCE/docs/internals/guesses.md"))) "$(counters | wc -l)" "counters of two nodes"
	before=$(counters)
	for node in 1 2; do
		left_ms=$(lease_ms "$node")
		wait_until 15 has_renewed_its_lease "$node"
	done
	expect_equal "$before" "$(counters)" "the counters"
	made >"$work/made"
	expect_no_output "guesses since the start" matching_lines -v -x caller_returns "$work/made"
}

coordctl_needs_no_guess_about_a_job() {
	ctl queue push stated a b c
	ctl queue run -n stated -- true
	wait_until 5 test ! -s "$QUEUES/stated"
	made >"$work/made"
	expect_no_output "guesses about jobs" matching_lines -E '^(done|failed|last)_' "$work/made"
}

drain_many() {
	seq 200 >"$QUEUES/many"
	cat "$QUEUES/many@drain" >/dev/null
}

fail_with_a_buffer() {
	seq 200 >"$QUEUES/buffer"
	py 'open(a[0]).read(); os._exit(1)' "$QUEUES/buffer@drain"
}

# The child ends when its parent has closed the queue and the pipe.
leave_to_a_child() {
	py 'q = os.open(a[0], os.O_RDONLY); os.read(q, 99); r, w = os.pipe()
if os.fork() == 0: os.close(w); os.read(r, 1); os._exit(0)
os.close(q); os.close(w); os.wait()' "$QUEUES/read"
}

readers_of_queues_are_counted() {
	seq 9 >"$QUEUES/read"
	counts done_by_next_read bash -c 'exec <"$0"; read -r _; read -r _' "$QUEUES/read"
	expect_equal 1 "$(total done_by_next_read)" "jobs that the next read has finished"
	counts done_by_reopen bash -c 'read -r _ <"$0"; : <"$0"' "$QUEUES/read"
	counts script_is_worker bash -c 'exec <"$0"; head -n 1; :' "$QUEUES/read"
	counts child_is_worker leave_to_a_child
	counts read_fills_buffer py 'q = os.open(a[0], os.O_RDONLY); os.read(q, 99); os.read(q, 97); os.fsync(q)' "$QUEUES/read@ack"
	counts poller_reads py 'import select; select.select([open(a[0])], [], [], 0)' "$QUEUES/read"
	counts tree_walker grep -r 9 "$QUEUES"
	counts mapping_or_copy py 'mmap.mmap(os.open(a[0], os.O_RDONLY), 0, mmap.MAP_PRIVATE)[0]' "$QUEUES/read@peek"
	counts tail_follows tail "$QUEUES/read"
	counts tail_follows py 'os.lseek(os.open(a[0], os.O_RDONLY), 0, os.SEEK_END)' "$(events 1)"
	ctl queue push lines $'first\nsecond'
	counts seek_back bash -c 'exec <"$0"; read -r _; read -r _' "$QUEUES/lines"
	counts_if_quick fast_reader drain_many
	counts_if_quick caller_returns drain_many
	counts_if_quick reader_buffers fail_with_a_buffer
}

# Node 2 is busy with one job while the other fails on node 1.
workers_that_stay_are_counted() {
	local busy

	in_new_dir
	ctl queue push retried slow
	setfattr -n user.coordfs.max_deliveries -v 2 "$QUEUES/retried"
	coordctl --socket "$cluster/node2/http.sock" queue run --once retried -- \
		sh -c 'touch begun; until [ -e go ] || [ ! -e begun ]; do sleep 0.1; done' &
	busy=$!
	wait_until 10 test -e begun
	ctl queue push retried bad
	coordctl queue run retried -- false &
	wait_until 15 is_above machine_has_workers 0
	touch go
	wait "$busy"
	echo job >"$QUEUES/lives"
	read -r _ <"$QUEUES/lives"
	wait_until 15 is_above done_by_living_on 0
}

write_twice() { echo a >"$1" && echo b >"$1"; }

writers_of_queues_are_counted() {
	counts last_line_whole sh -c 'printf job >"$0"' "$QUEUES/written"
	is_above last_close 0
	expect_equal 0 "$(total last_line_cut)" "lines that were dropped"
	counts last_line_cut py 'os.write(os.open(a[0], os.O_WRONLY), b"job\nhalf"); os._exit(1)' "$QUEUES/written"
	counts line_continues bash -c 'exec >"$0"; printf "%1100000s" ""; echo rest' "$QUEUES/written"
	counts_if_quick creator_writes write_twice "$QUEUES/written"
}

# Closes one of two descriptors of a held lock, and waits for another lock.
wait_after_passing_on() {
	py 'f = open(a[0], "w"); fcntl.flock(f, fcntl.LOCK_EX); os.close(os.dup(f.fileno())); fcntl.flock(open(a[1]), fcntl.LOCK_EX)' \
		"$LOCKS/passed" "$LOCKS/taken"
}

users_of_locks_are_counted() {
	counts lock_open_creates flock "$LOCKS/new" true
	counts holder_writes flock "$LOCKS/new" sh -c 'echo value >"$0"' "$LOCKS/new"
	counts holder_removes flock "$LOCKS/new" rm "$LOCKS/new"
	counts lock_read_continues flock "$LOCKS/new" bash -c 'echo old >"$0"; { head -c 1; echo new >"$0"; cat; } <"$0"' "$LOCKS/new"
	counts_if_quick same_thread py 'f = open(a[0], "w"); fcntl.flock(f, fcntl.LOCK_SH); fcntl.flock(f, fcntl.LOCK_EX)' "$LOCKS/new"
	mkdir "$LOCKS/made"
	counts flock_on_directory flock -n "$LOCKS/made" true
	rmdir "$LOCKS/made"

	exec 8>"$(lock 2 taken)"
	flock 8
	flock "$LOCKS/outer" flock "$LOCKS/taken" true 8>&- &
	wait_until 15 is_above parent_waits 0
	wait_after_passing_on 8>&- &
	wait_until 15 is_above other_may_release 0
	is_above lock_inherited 0
	counts_if_quick writer_waits sh -c 'exec 3>"$0"; flock -n "$1" true' "$CACHE/unfinished" "$LOCKS/taken"
	counts_if_quick http_client_gone curl -s -m 0.3 --unix-socket "$COORDFS_SOCKET" http://localhost/lock/acquire \
		-d '{"lock_id": "taken", "client_id": "impatient", "timeout": 60}'
	exec 8>&-
	wait
}

signals_for_a_lost_lock_are_counted() {
	in_new_dir
	bash -c 'exec 9>"$0"; flock 9; sleep 600 & touch held; wait' "$LOCKS/lost" &
	wait_until 10 test -e held
	ctl lock break lost
	wait_until 15 is_above opener_holds 0
	wait_until 15 is_above descendant_holds 0
}

create_many() { py '[open(f"{a[0]}.{i}", "w").write("x") for i in range(10)]' "$(mktemp "$1/series.XXXXXX")"; } # DIRECTORY

list_far_values() {
	local dir

	dir=$(mktemp -d "$FAR/listed.XXXXXX")
	create_many "$dir"
	ls -l "$CACHE/${dir##*/}"
}

writers_of_values_are_counted() {
	counts value_is_filled write_twice "$CACHE/filled"
	counts_if_quick series_of_values create_many "$CACHE"
	counts_if_quick listing_is_examined list_far_values
	counts ephemeral_is_written bash -c 'exec 9>"$0"; setfattr -n user.coordfs.ephemeral -v 1 /dev/fd/9; echo here >&9' "$CACHE/here"
	counts ephemeral_descriptor bash -c 'exec 8>"$0" 9>"$0"; setfattr -n user.coordfs.ephemeral -v 1 /dev/fd/9' "$CACHE/twice"
	counts second_start_failed bash -c 'exec 9>"$0"; setfattr -n user.coordfs.ephemeral -v 1 /dev/fd/9; echo first >&9; : >"$0"
		for _ in {1..200}; do [ -s "$0" ] || sleep 0.05; done' "$CACHE/first"
	counts if_version_descriptor py 'f, g = open(a[0], "a"), open(a[0], "a"); os.setxattr(f.fileno(), "user.coordfs.if_version", b"1")' \
		"$CACHE/filled"
}

# across_a_rewrite COMMAND...: reads a byte of a value, has node 2 rewrite the value, runs the command, and reads on.
across_a_rewrite() {
	seq 2000 >"$FAR/rewritten"
	{
		head -c 1
		seq 2 2009 >"$FAR/rewritten"
		"$@"
		cat
	} <"$CACHE/rewritten" >/dev/null
}

lock_without_the_value() { flock "$LOCKS/other" true </dev/null; }

readers_of_values_are_counted() {
	counts read_continues across_a_rewrite true
	counts reader_holds_lock across_a_rewrite flock 8 8>"$LOCKS/script"
	counts holder_uses_value across_a_rewrite flock "$LOCKS/reader" true
	counts holder_ignores_value across_a_rewrite lock_without_the_value
	echo short >"$FAR/rewritten"
	counts call_has_ended py 'f = open(a[0]); f.read(); os.system(f"echo more >>{a[1]}; cat {a[0]}")' "$CACHE/rewritten" "$FAR/rewritten"
	counts user_is_traceable cat "$CACHE/rewritten" "$CACHE/rewritten"
	counts page_by_call py 'm = mmap.mmap(os.open(a[0], os.O_RDONLY | os.O_DIRECT), 0, mmap.MAP_PRIVATE)
os.pwrite(os.open(a[1], os.O_WRONLY), b"x", 0); m[0]' "$CACHE/rewritten" "$FAR/rewritten"
}

a_caller_with_a_capability_is_counted() {
	local -a caller=(setpriv --reuid 65534 --inh-caps +dac_override --ambient-caps +dac_override)

	"${caller[@]}" true || skip "no capability can be passed on"
	install -m 600 /dev/null "$CACHE/private"
	counts caller_is_privileged "${caller[@]}" cat "$CACHE/private"
}

run_cases \
	an_idle_mount_guesses_nothing \
	coordctl_needs_no_guess_about_a_job \
	readers_of_queues_are_counted \
	workers_that_stay_are_counted \
	writers_of_queues_are_counted \
	users_of_locks_are_counted \
	signals_for_a_lost_lock_are_counted \
	writers_of_values_are_counted \
	readers_of_values_are_counted \
	a_caller_with_a_capability_is_counted
