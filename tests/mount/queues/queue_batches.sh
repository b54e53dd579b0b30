#!/usr/bin/env bash
# queue_batches.sh - many messages in one request or read(2).

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

cluster_up 3 --ttl $((5 * SLOW))s # node 1 is killed, and must be back within its lease

attr_is() { [ "$(getfattr --absolute-names --only-values -n "user.coordfs.$3" "$(queue "$1" "$2")")" = "$4" ]; } # NODE QUEUE NAME VALUE

# has_depth NODE QUEUE DEPTH: waits until the node knows of so many messages.
has_depth() { wait_until 10 attr_is "$1" "$2" depth "$3"; }

one_read() { dd bs="$1" count=1 status=none | paste -s -d ' '; } # BYTES

failures() { ctl --json queue peek "$1" | jq -r '[.messages[].deliveries] | join(" ")'; } # QUEUE

failures_are() { [ "$(failures "$1")" = "$2" ]; } # QUEUE COUNTS

http_takes_batches() {
	local ids
	answers 200 .id post 1 /queue/push '{"queue_name":"web","messages":["a","","c","d"]}'
	post 1 /queue/pop '{"queue_name":"web","count":3}' | head -n 1 >"$work/popped"
	jq -e '[.messages[].message] == ["a", "", "c"] and .ttl == 30' "$work/popped"
	ids=$(jq -c '[.messages[].id]' "$work/popped")
	answers 200 '.acked and .not_held == []' post 1 /queue/ack "{\"queue_name\":\"web\",\"ids\":$ids}"
	answers 200 "(.acked | not) and .not_held == $ids" post 1 /queue/ack "{\"queue_name\":\"web\",\"ids\":$ids}"
	answers 200 '[.messages[].message] == ["d"]' post 1 /queue/pop '{"queue_name":"web","count":100}'
	answers 200 '.messages == []' post 1 /queue/pop '{"queue_name":"web","count":100,"timeout":0.05}'
	has_depth 1 web 1
}

a_bad_batch_pushes_nothing() {
	local fields
	for fields in '"messages":["a",1]' '"messages":[["a"]]' '"messages":["a"],"message":"b"' \
		'"messages":["a","b"],"unique":"k"' '"messages":["YQ==","?"],"encoding":"base64"'; do
		answers 400 '.error == "bad_field"' post 1 /queue/push "{\"queue_name\":\"bad\",$fields}"
	done
	seq 16385 | jq -R . | jq -cs '{queue_name: "bad", messages: .}' >"$work/long"
	answers 400 '.message | test("16384")' post 1 /queue/push "@$work/long"
	jq -cn '{queue_name: "bad", messages: [range(1000) | "x" * 1000]}' >"$work/large"
	answers 413 '.error == "too_big" and (.message | test("960 KiB together"))' post 1 /queue/push "@$work/large"
	[ ! -e "$(queue 1 bad)" ]
}

a_list_goes_through_in_order() {
	seq 20000 | ctl queue push list
	has_depth 2 list 20000
	cmp <(seq 20000) "$(queue 2 list@batch@drain)"
	ctl queue wait list
	expect_equal 20000 "$(wc -l <"$(queue 2 list@taken)")" "lines that were taken"
}

a_line_of_a_slow_list_does_not_wait_for_the_next() {
	{
		printf 'first\nsec'
		ctl queue pop -w $((20 * SLOW)) slow >"$work/first"
		echo ond
	} | ctl queue push slow
	expect_equal "first second" "$(cat "$work/first") $(ctl queue pop slow)" "the messages"
}

a_list_fills_a_queue_up_to_its_limit() {
	ctl queue set --max-depth 3 small
	expect_status 125 ctl queue push small < <(seq 5)
	expect_equal "1 2 3" "$(paste -s -d ' ' "$(queue 1 small@peek)")" "the queue"
}

a_read_has_whole_lines_which_fail_together() {
	printf '%s\n' aa bb cc dddddddddddd e >"$(queue 2 lines)"
	exec 3<"$(queue 2 lines@batch)"
	expect_equal "aa bb" "$(one_read 8 <&3)" "the first read"
	setfattr -n user.coordfs.nack -v 0 /dev/fd/3
	wait_until 10 failures_are lines "1 1 0 0 0"
	expect_equal "aa" "$(one_read 12 <&3)" "the first line that has failed"
	expect_equal "bb" "$(one_read 12 <&3)" "the second one"
	expect_equal "cc" "$(one_read 12 <&3)" "the next read"
	expect_equal "dddddddd" "$(one_read 8 <&3)" "a line that does not fit"
	expect_equal "dddd" "$(one_read 8 <&3)" "the rest of that line"
	exec 3<&-
	: <"$(queue 2 lines)" # this shell goes on
	wait_until 10 failures_are lines 0
}

# Checks J5. The kernel splits a read at 256 pages, which these lines would fill exactly. A mapping is aligned.
a_read_of_several_mebibytes_is_one_batch() {
	seq -f %0511g 3000 >"$(queue 1 wide)"
	expect_status 3 python3 -c 'import mmap, os, sys
os.readv(os.open(sys.argv[1], os.O_RDONLY), [mmap.mmap(-1, 4 << 20)])
sys.exit(3)' "$(queue 1 wide@batch)"
	wait_until 10 attr_is 1 wide inflight 0
	expect_equal 3000 "$(wc -l <"$(queue 1 wide@peek)")" "the jobs"
	rm "$(queue 1 wide)"
}

# Checks J5. Each buffer counts as a page.
a_read_into_many_buffers_is_one_batch() {
	seq -f %063g 1000 >"$(queue 1 records)"
	expect_status 3 python3 -c 'import os, sys
os.readv(os.open(sys.argv[1], os.O_RDONLY), [bytearray(64) for _ in range(300)])
sys.exit(3)' "$(queue 1 records@batch)"
	wait_until 10 attr_is 1 records inflight 0
	expect_equal 1000 "$(wc -l <"$(queue 1 records@peek)")" "the jobs"
	rm "$(queue 1 records)"
}

only_plain_reads_are_filled_to_the_last_byte() {
	seq 100 199 >"$(queue 1 exact)"
	expect_equal "16 12 12" "$(python3 -c 'import os, sys
fd = os.open(sys.argv[1], os.O_RDONLY)
print(len(os.read(fd, 16)), os.readv(fd, [bytearray(8), bytearray(8)]), len(os.read(fd, 16)))' "$(queue 1 exact@batch)")" "the bytes"
	wait_until 10 attr_is 1 exact inflight 0
	rm "$(queue 1 exact)"
}

a_nack_that_may_mean_either_of_two_jobs_is_refused() {
	printf '%s\n' a b >"$(queue 1 shared)"
	exec 3<"$(queue 1 shared)"
	exec 4</dev/fd/3 # like a bind mount, this shares the inode
	read -r _ <&3
	read -r _ <&4
	expect_failure setfattr -n user.coordfs.nack -v 0 /dev/fd/4
	failures_are shared "0 0"
}

# The reader is a process of its own: all others that had the file open would wait for the node when they close it.
a_batch_stays_with_its_reader_when_coordd_is_replaced() {
	in_new_dir
	seq 6 >"$(queue 1 kept)"
	mkfifo go
	python3 -uc 'import os, signal, sys
fd = os.open(sys.argv[1], os.O_RDONLY)
print(os.read(fd, 6).decode(), end="")
open("go").read()
print(os.read(fd, 100).decode(), end="")
signal.pause()' "$(queue 1 kept@batch)" >got &
	wait_until 10 lines_are got "1 2 3"
	ctl restart
	mc kill 1
	wait_until 30 mc start 1
	wait_until 10 attr_is 1 kept inflight 3
	: >go
	wait_until 10 lines_are got "1 2 3 4 5 6"
	wait_until 10 failures_are kept "0 0 0"
}

run_cases \
	http_takes_batches \
	a_bad_batch_pushes_nothing \
	a_list_goes_through_in_order \
	a_line_of_a_slow_list_does_not_wait_for_the_next \
	a_list_fills_a_queue_up_to_its_limit \
	a_read_has_whole_lines_which_fail_together \
	a_read_of_several_mebibytes_is_one_batch \
	a_read_into_many_buffers_is_one_batch \
	only_plain_reads_are_filled_to_the_last_byte \
	a_nack_that_may_mean_either_of_two_jobs_is_refused \
	a_batch_stays_with_its_reader_when_coordd_is_replaced
