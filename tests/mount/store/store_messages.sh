#!/usr/bin/env bash
# store_messages.sh - messages are in a Redis server that is paused or has lost some: requests that need it wait, or fail in
# time, lost messages are reported, and locks are not affected. store_load.sh tests this under load.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/redis.sh
. "$SOURCE/tests/lib/redis.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

command -v redis-server >/dev/null || skip_all "no redis-server"
export COORDFS_STORE=redis

# Some cases wait until --timeo is over; the others must finish before.
cluster_up 3 --worry-after $((2 + SLOW))s --timeo $((2 + SLOW / 2))s

# size_is NODE QUEUE BYTES: has the node all messages? Does not ask the server.
size_is() { [ "$(stat -c %s "$(queue "$1" "$2")")" = "$3" ]; }

# peeked NODE QUEUE: the messages that coordctl shows, which asks as often as the size of an answer requires.
peeked() {
	"$BUILD/coordctl" --socket "$cluster/node$1/http.sock" --json queue peek "$2" | jq -r '.messages[].message'
}

messages_are_kept_there_and_go_when_they_are_done_with() {
	bulky {1..100} >"$(queue 1 there)"
	wait_until 5 keys_are 1
	expect_equal 100 "$(redis hlen "$(redis keys 'coordfs:*')")" "messages in it"
	wait_until 5 size_is 2 there "$(bulky {1..100} | wc -c)"
	expect_equal "$(bulky {1..100})" "$(cat "$(queue 2 there@peek)")" "what a look shows"
	expect_equal "$(bulky {1..100})" "$(peeked 2 there)" "what coordctl shows"
	wait_until 5 test -f "$(queue 3 there)"
	expect_equal "$(bulky {1..100})" "$(cat "$(queue 3 there@drain)")" "what is taken"
	wait_until 10 keys_are 0
	head -c 1800000 /dev/zero | tr '\0' x | fold -w 600000 >"$(queue 1 there)"
	expect_equal "600000 600000 600000" "$(peeked 1 there | awk '{ print length }' | xargs)" "large ones"
	cat "$(queue 3 there@drain)" >/dev/null
	wait_until 10 keys_are 0
}

a_server_that_is_away_is_waited_for() {
	local reader writer
	bulky one >"$(queue 1 away)"
	wait_until 5 test -f "$(queue 2 away)"
	kill -STOP "$(redis_pid)"
	timeout $((20 * SLOW)) head -n1 "$(queue 2 away)" >"$work/reader" &
	reader=$!
	within 3000 flock "$(lock 1 free)" true
	# shellcheck disable=SC2016 # the inner shell expands it
	expect_failure bash -c 'echo "$2" >"$1"' -- "$(queue 1 away)" "$(bulky lost)" 2>"$work/refused"
	grep -i 'timed out' "$work/refused" || fail "another error"
	bulky two >"$(queue 3 away)" &
	writer=$!
	kill -CONT "$(redis_pid)"
	wait "$reader" || fail "the reader was disappointed"
	wait "$writer" || fail "the writer was disappointed"
	expect_equal "$(bulky one)" "$(cat "$work/reader")" "what the reader has got"
	expect_equal "$(bulky two)" "$(timeout $((20 * SLOW)) head -n1 "$(queue 1 away)")" "what comes then"
	wait_until 30 keys_are 0 # the refused message must be removed, too
}

# The time for which a message may be in hand begins only when a reader has got it from the store.
who_waits_for_the_store_has_not_failed() {
	local reader
	bulky late >"$(queue 1 late)"
	setfattr -n user.coordfs.max_deliveries -v 1 "$(queue 1 late)"
	setfattr -n user.coordfs.timeout -v 4 "$(queue 1 late)"
	wait_until 5 test -f "$(queue 2 late)"
	kill -STOP "$(redis_pid)"
	timeout $((20 * SLOW)) head -n1 "$(queue 2 late)" >"$work/reader" &
	reader=$!
	sleep 4.5 # longer than a message may be in hand
	setfattr -n user.coordfs.timeout -v 0 "$(queue 1 late)" # the reader itself may be slow
	kill -CONT "$(redis_pid)"
	wait "$reader" || fail "the reader was disappointed"
	expect_equal "$(bulky late)" "$(cat "$work/reader")" "what it has got"
	expect_failure test -s "$(queue 1 late@dead)"
}

# Messages whose bytes are lost do not block those behind them, and are dead letters after their first delivery.
what_it_has_lost_is_seen_among_the_dead_letters() {
	local key value
	bulky lost >"$(queue 1 gone)"
	for key in $(redis keys 'coordfs:*'); do # includes keys of other queues
		value=$(redis hget "$key" 0)
		[ "$value" != "$(bulky lost)" ] || break
	done
	expect_equal "$(bulky lost)" "$value" "the message"
	redis del "$key"
	bulky behind >"$(queue 1 gone)"
	expect_failure cat "$(queue 1 gone@peek)" 2>"$work/error"
	grep -i 'input/output error' "$work/error"
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" queue peek gone | grep -A 1 'Redis has lost' | grep behind
	wait_until 5 test -f "$(queue 2 gone)"
	expect_equal "$(bulky behind)" "$(timeout $((20 * SLOW)) head -n1 "$(queue 2 gone)")" "the message behind it"
	wait_until 20 test -s "$(queue 1 gone@dead)"
	grep -q store.missing "$cluster"/node*/coordd.log
	appears 1 store_missing 'store: on .*not found in Redis'
	redis hset "$key" 0 "$value"
	expect_equal "$(bulky lost)" "$(cat "$(queue 1 gone@dead)")" "what was found again"
	goes 1 store_missing
}

# A reader of @peek continues where it was when the server is back.
a_look_leaves_nothing_out() {
	cat >"$work/look.py" <<-'PYTHON'
		import os, signal, sys
		look = os.open(sys.argv[1], os.O_RDONLY)
		server = int(sys.argv[2])
		text = os.read(look, 100)
		os.kill(server, signal.SIGSTOP)
		try:
		    while part := os.read(look, 65536): text += part
		    print("it has not waited")
		except TimeoutError: pass
		os.kill(server, signal.SIGCONT)
		while part := os.read(look, 65536): text += part
		sys.stdout.buffer.write(text)
	PYTHON
	bulky {1..3000} >"$(queue 1 looked)"
	wait_until 5 size_is 2 looked "$(bulky {1..3000} | wc -c)"
	timeout $((60 * SLOW)) python3 "$work/look.py" "$(queue 2 looked@peek)" "$(redis_pid)" >"$work/look"
	expect_equal "$(bulky {1..3000})" "$(cat "$work/look")" "what a look shows"
	rm "$(queue 1 looked)"
}

# An interrupted program has closed the file and cannot write the line again, so the line must be pushed. The line of a
# killed program must not be.
a_signal_during_close_loses_no_half_line() {
	cat >"$work/close.py" <<-'PYTHON'
		import os, signal, sys
		if sys.argv[2].startswith("interrupted"):
		    signal.signal(signal.SIGALRM, lambda *_: print("a signal", flush=True))
		queue = os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT)
		os.write(queue, sys.argv[2].encode())
		signal.setitimer(signal.ITIMER_REAL, 0.5, 0.5) # the first one may come before the close
		os.close(queue)
	PYTHON
	kill -STOP "$(redis_pid)"
	expect_status $((128 + 14)) python3 "$work/close.py" "$(queue 1 closed)" "$(bulky killed)"
	expect_equal "a signal" "$(python3 "$work/close.py" "$(queue 1 closed)" "$(bulky interrupted)" | uniq)" "what it has seen"
	kill -CONT "$(redis_pid)"
	wait_until 5 test -f "$(queue 2 closed)"
	expect_equal "$(bulky interrupted)" "$(timeout $((20 * SLOW)) head -n1 "$(queue 2 closed)")" "the message"
}

# A shell gets SIGCHLD while its `echo` waits for Redis, and does not repeat the call. Python would, so this calls libc.
a_signal_fails_no_call_that_waits_briefly() {
	python3 - "$(queue 1 signalled)" <<-'PYTHON'
		import ctypes, os, signal, sys, time
		libc = ctypes.CDLL(None)
		def expect(result, call, *args):
		    began = time.monotonic()
		    signal.setitimer(signal.ITIMER_REAL, 0.0002, 0.0002)
		    got = call(*args)
		    signal.setitimer(signal.ITIMER_REAL, 0)
		    assert got == result or time.monotonic() - began > 0.9, (call.__name__, got)
		signal.signal(signal.SIGALRM, lambda *_: None)
		os.close(os.open(sys.argv[1], os.O_WRONLY | os.O_CREAT))
		for _ in range(10):
		    queue = os.open(sys.argv[1], os.O_WRONLY)
		    expect(91, libc.write, queue, b"whole" * 10 + b"\n" + b"half" * 10, 91)
		    expect(0, libc.close, queue)
		for _ in range(10):
		    expect(6, libc.read, os.open(sys.argv[1] + "@peek", os.O_RDONLY), ctypes.create_string_buffer(6), 6)
	PYTHON
	cat "$(queue 1 signalled@drain)" >/dev/null
	wait_until 30 keys_are 0
}

# A client has no connection to Redis: its server fetches the bytes.
a_client_gets_messages_and_values_from_the_store() {
	mc up --clients 1
	bulky {1..100} >"$(queue 1 fetched)"
	expect_equal "$(bulky {1..100})" "$(cat "$(queue c1 fetched@peek)")" "what a look shows"
	expect_equal "$(bulky {1..100})" "$(cat "$(queue c1 fetched@drain)")" "what is taken"
	seq 50000 >"$(mnt 1)/cache/fetched"
	sync "$(mnt 1)/cache/fetched"
	cmp <(seq 50000) "$(mnt c1)/cache/fetched"
	rm "$(queue 1 fetched)" "$(mnt 1)/cache/fetched"
}

run_cases \
	messages_are_kept_there_and_go_when_they_are_done_with \
	a_signal_fails_no_call_that_waits_briefly \
	a_server_that_is_away_is_waited_for \
	who_waits_for_the_store_has_not_failed \
	a_look_leaves_nothing_out \
	a_signal_during_close_loses_no_half_line \
	what_it_has_lost_is_seen_among_the_dead_letters \
	a_client_gets_messages_and_values_from_the_store
