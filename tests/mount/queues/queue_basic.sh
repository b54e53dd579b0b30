#!/usr/bin/env bash
# queue_basic.sh - a queue is a file: lines that are written on one node are read on another, one at a time, and
# messages that no worker has finished are not lost.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 3

# rest NODE NAME: takes all messages that are left in a queue, and prints them on one line.
rest() { tr '\n' ' ' <"$(queue "$1" "$2@drain")"; }

# rest_is NODE NAME TEXT: are these messages left? Takes none, so it can be used with wait_until.
rest_is() { [ "$(tr '\n' ' ' <"$(queue "$1" "$2@peek")")" = "$3" ]; }

# rest_comes NODE NAME TEXT: takes all messages that are left, and compares them. For wait_until, if the queue may still
# be empty.
rest_comes() { [ "$(rest "$1" "$2")" = "$3" ]; }

lines_come_out_in_order_elsewhere() {
	local a b
	echo first >"$(queue 1 order)"
	printf 'second\nthird\n' >>"$(queue 2 order)"
	wait_until 5 test -f "$(queue 3 order)"
	a=$(head -n1 "$(queue 3 order)")
	read -r b <"$(queue 1 order)"
	expect_equal "first second third" "$a $b $(cat "$(queue 2 order@drain)")" "lines"
	expect_no_output "an empty queue" cat "$(queue 3 order@drain)"
}

# For a fast reader, the node reads ahead, but this must not change the order if another reader takes messages, too.
two_who_take_turns_keep_the_order() {
	local i line got=""
	seq 110 >"$(queue 1 turns)"
	wait_until 5 test -f "$(queue 2 turns)"
	wait_until 5 test -f "$(queue 3 turns)"
	exec 8<"$(queue 2 turns)"
	for ((i = 1; i <= 110; i++)); do
		if ((i % 22 == 0)); then
			line=$(head -n1 "$(queue 3 turns)")
		else
			read -r line <&8
		fi
		got+="$line "
	done
	exec 8<&-
	expect_equal "$(seq 110 | tr '\n' ' ')" "$got" "lines"
}

an_unterminated_line_is_a_message_when_all_have_closed() {
	printf 'one\ntwo\nthree' >"$(queue 1 tail)"
	wait_until 5 rest_is 1 tail "one two three "
	{
		printf 'fo'
		/usr/bin/printf 'u'
		true | cat
		/usr/bin/printf 'r\nfive'
	} >"$(queue 1 tail)"
	wait_until 5 rest_is 2 tail "one two three four five "
	: >"$(queue 1 tail)"
	echo >"$(queue 1 tail)"
	expect_equal "one two three four five  " "$(rest 1 tail)" "messages"
}

all_bytes_are_there() { [ "$(tr -d '\n' <"$(queue 1 "$1@peek")" | wc -c)" = "$2" ]; } # NAME COUNT

# One process closes the file while the other one writes to it.
what_two_leave_unterminated_is_not_lost() {
	local i
	for ((i = 0; i < 50; i++)); do
		(/usr/bin/printf a & /usr/bin/printf b &) >"$(queue 1 pair)"
	done
	wait_until 5 all_bytes_are_there pair 100
}

# Checks J19.
peeking_takes_nothing_and_sees_a_file() {
	local file
	seq 1000 >"$work/numbers"
	cat "$work/numbers" >"$(queue 1 peek)"
	file=$(queue 2 peek@peek)
	wait_until 5 cmp "$work/numbers" "$file"
	cmp "$work/numbers" <(dd if="$file" bs=7 status=none)
	expect_equal "$(tail -n 3 "$work/numbers")" "$(tail -n 3 "$file")" "tail"
	expect_equal "$(wc -c <"$work/numbers")" "$(wc -c <"$file")" "wc -c"
	expect_equal "$(wc -c <"$work/numbers")" "$(stat -c %s "$(queue 2 peek)")" "the size"
	cp "$file" "$work/copy"
	cmp "$work/numbers" "$work/copy"
	wait_until 5 test -f "$(queue 3 peek)"
	cp "$(queue 3 peek@drain)" "$work/copy"
	cmp "$work/numbers" "$work/copy"
	wait_until 5 rest_is 2 peek "" # finished messages leave a moment later
}

queues_are_files_in_a_directory() {
	touch "$(queue 1 made)"
	wait_until 5 test -f "$(queue 2 made)"
	expect_equal 0 "$(stat -c %s "$(queue 2 made)")" "size"
	echo kept >"$(queue 1 made)"
	touch "$(queue 1 made)"
	truncate -s 0 "$(queue 1 made)"
	mv "$(queue 1 made)" "$(queue 1 moved)"
	wait_until 5 test -f "$(queue 3 moved)"
	expect_failure test -e "$(queue 1 made)"
	expect_equal "kept" "$(cat "$(queue 1 moved@drain)")" "after a rename"
	echo other >"$(queue 1 made)"
	expect_failure mv -T "$(queue 1 moved)" "$(queue 1 made)"
	expect_failure mkfifo "$(queue 1 fifo)"
	expect_failure mkdir "$(queue 1 dir)"
	expect_failure touch "$(queue 1 a@b)"
	expect_failure touch "$(queue 1 new@drain)"
	expect_failure rm "$(queue 1 made@peek)"
	chmod 640 "$(queue 1 made)"
	wait_until 5 eval "[ \$(stat -c %a '$(queue 2 made)') = 640 ]"
	rm "$(queue 1 made)" "$(queue 1 moved)"
	expect_failure test -e "$(queue 1 made)"
	wait_until 5 eval "! ls '$(mnt 2)/queues' | grep -q made"
	expect_failure cat "$(queue 1 made)"
}

an_empty_queue_keeps_its_reader_waiting() {
	local begin
	touch "$(queue 1 wait)"
	wait_until 5 test -f "$(queue 2 wait)"
	wait_until 5 test -f "$(queue 3 wait)"
	expect_status 124 timeout 0.3 cat "$(queue 2 wait)"
	head -n1 "$(queue 2 wait)" >"$work/got" &
	wait_until 5 attribute_is 2 wait consumers 1
	begin=$(now_ms)
	echo late >"$(queue 3 wait)"
	wait $!
	note "a waiting reader was answered $(($(now_ms) - begin)) ms after the echo began"
	expect_equal late "$(cat "$work/got")" "message"
	expect_status 1 dd if="$(queue 1 wait)" iflag=nonblock count=1 status=none
}

# Shells differ in how they leave the loop and close the file.
# shellcheck disable=SC2016 # the inner shell expands it
# Checks J5.
who_fails_puts_back_and_who_succeeds_does_not() {
	local name shell
	touch "$(queue 1 exit)"
	wait_until 5 test -f "$(queue 2 exit)"
	wait_until 5 test -f "$(queue 3 exit)"
	for name in bash dash zsh "busybox sh"; do
		read -ra shell <<<"$name"
		seq 4 >"$(queue 1 exit)"
		expect_status 1 "${shell[@]}" -c 'while read -r job; do [ "$job" -lt 3 ] || exit 1; done <"$1"' \
			-- "$(queue 2 exit)"
		wait_until 5 attribute_is 1 exit inflight 0
		wait_until 5 rest_is 1 exit "3 4 "
		"${shell[@]}" -c 'read -r job <"$1"; test "$job" = 3' -- "$(queue 1 exit)"
		wait_until 5 rest_is 1 exit "4 "
		expect_status 137 "${shell[@]}" -c 'exec <"$1"; read -r job; kill -9 $$' -- "$(queue 3 exit)"
		wait_until 5 rest_comes 1 exit "4 "
	done
}

# A failed job goes back to its queue, even if the worker pushes to another queue before it exits.
# shellcheck disable=SC2016 # the inner shell expands it
who_fails_may_say_so_in_a_queue() {
	local shell
	for shell in bash dash; do
		echo hard >"$(queue 1 told)"
		expect_status 1 "$shell" -c 'trap "echo failed >>\"$2\"" EXIT
			while read -r job; do exit 1; done <"$1"' -- "$(queue 1 told)" "$(queue 1 failures)"
		expect_equal "failed " "$(rest 1 failures)" "what it said"
		wait_until 5 attribute_is 1 told inflight 0
		expect_equal "hard " "$(rest 1 told)" "what is left"
	done
}

# 400 workers close the file before the first of them exits with a failure. The job of each one that exits while the
# node waits for its status must come back.
many_who_fail_at_once_are_seen() {
	seq 400 >"$(queue 1 burst)"
	timeout $((30 * SLOW)) python3 - "$(queue 1 burst)" >"$work/failed" <<-'PYTHON'
		import os, sys, time
		have, close = os.pipe(), os.pipe()
		for _ in range(400):
		    if os.fork() == 0:
		        os.close(close[1])
		        fd = os.open(sys.argv[1], os.O_RDONLY)
		        job = int(os.read(fd, 100))
		        os.write(have[1], b'.')
		        os.read(close[0], 1)
		        os.write(have[1], b'%d %d %f\n' % (os.getpid(), job, time.monotonic()))
		        os.close(fd)
		        time.sleep(0.03)
		        os._exit(1)
		n = 0
		while n < 400: n += len(os.read(have[0], 400))
		os.close(close[1])
		ended = {os.wait()[0]: time.monotonic() for _ in range(400)}
		os.close(have[1])
		for pid, job, closed in map(str.split, open(have[0])):
		    if ended[int(pid)] - float(closed) < 4: print(job)  # J29, less a margin
	PYTHON
	wait_until 5 attribute_is 1 burst inflight 0
	wait_until 5 test -f "$(queue 2 burst)"
	cat "$(queue 2 burst@drain)" >"$work/left"
	note "$(wc -l <"$work/failed") workers have failed in time"
	expect_no_output "lost jobs" lines_not_in "$work/left" "$work/failed"
	has_lines_at_least "$work/left" $((200 / SLOW))
}

packets_are_messages_as_they_are() {
	local file
	file=$(queue 1 packets)
	printf 'a\nb\0c' | dd of="$file" oflag=direct status=none
	printf 'two' | dd of="$file" oflag=direct conv=notrunc status=none
	expect_status 1 dd if="$file@peek" iflag=direct bs=2 count=1 of="$work/packet"
	dd if="$file@peek" iflag=direct bs=4096 of="$work/packet" status=none
	printf 'a\nb\0ctwo' | cmp - "$work/packet"
	expect_status 1 dd if="$file" iflag=direct bs=2 count=1 of="$work/packet"
	dd if="$file" iflag=direct bs=4096 count=1 of="$work/packet" status=none
	printf 'a\nb\0c' | cmp - "$work/packet"
	exec 8<"$file"
	expect_status 1 dd iflag=direct bs=2 count=1 <&8
	expect_equal "two" "$(timeout $((10 * SLOW)) cat "$file@drain")" "the next one, which was too large for somebody"
	exec 8<&-
}

a_refused_call_adds_and_takes_no_message() {
	echo only >"$(queue 1 intact)"
	env -C "$(mnt 1)/queues" python3 - <<-'PYTHON'
		import errno, os
		MESSAGE_MAX = 960 << 10
		reader = os.open("intact", os.O_RDONLY)
		packets, text = os.open("intact", os.O_WRONLY | os.O_DIRECT), os.open("intact", os.O_WRONLY)
		assert os.write(text, b"x" * MESSAGE_MAX) == MESSAGE_MAX
		open("removed", "w").close()
		waiter = os.open("removed@wait", os.O_RDONLY)
		os.remove("removed")
		for row, (want, call, *args) in enumerate((
		        ("EFBIG", os.write, packets, bytes(MESSAGE_MAX + 1)),
		        ("EFBIG", os.write, text, b"x\n"),
		        ("ENODATA", os.setxattr, reader, "user.coordfs.nack", b"0"),
		        ("ENODATA", os.getxattr, reader, "user.coordfs.deliveries"),
		        ("EPERM", os.setxattr, reader, "user.coordfs.depth", b"0"),
		        ("EINVAL", os.rename, "intact", "other@peek"),
		        ("ENOENT", os.read, waiter, 10))):
		    try:
		        got = call(*args)
		    except OSError as e:
		        got = errno.errorcode[e.errno]
		    assert got == want, (row, got)
	PYTHON
	expect_equal "only " "$(rest 1 intact)" "messages"
}

what_fails_too_often_is_a_dead_letter() {
	local i file
	file=$(queue 1 dying)
	printf 'bad\ngood\n' >"$file"
	setfattr -n user.coordfs.max_deliveries -v 2 "$file"
	for i in 1 2; do
		wait_until 5 rest_is 1 dying "bad good "
		expect_no_output "dead letters" cat "$file@dead"
		expect_status 1 sh -c "read -r job <'$file'; exit 1"
	done
	wait_until 5 rest_is 1 dying "good "
	wait_until 5 rest_is 2 dying@dead "bad "
	cat "$file@dead" >"$file"
	expect_equal "good bad " "$(rest 1 dying)" "after the redrive"
	expect_no_output "dead letters" cat "$file@dead"
}

a_message_can_be_refused_for_a_while() {
	local file
	file=$(queue 1 nack)
	printf 'later\nnow\n' >"$file"
	# shellcheck disable=SC2016 # the inner shell expands it
	bash -c 'read -r job; setfattr -n user.coordfs.nack -v 10000 /dev/stdin
		read -r job; setfattr -n user.coordfs.nack -v 0.5 /dev/stdin; echo "$job"' <"$file" >"$work/got"
	expect_equal now "$(cat "$work/got")" "the next message"
	expect_equal now "$(timeout $((10 * SLOW)) head -n1 "$file")" "the one that was refused for a moment"
	expect_failure setfattr -n user.coordfs.nack -v 0 "$file"
	expect_failure setfattr -n user.coordfs.max_depth -v many "$file"
}

a_full_queue_keeps_its_writer_waiting() {
	local file
	file=$(queue 1 full)
	touch "$file"
	setfattr -n user.coordfs.max_depth -v 2 "$file"
	expect_equal 2 "$(queue_attribute 1 full max_depth)" "max_depth"
	printf 'a\nb\n' >"$file"
	expect_failure dd of="$file" oflag=nonblock,append conv=notrunc status=none <<<c
	echo c >"$file" &
	sleep 0.2
	wait_until 5 rest_is 2 full "a b "
	expect_equal a "$(head -n1 "$(queue 2 full)")" "first"
	within 5000 wait $!
	expect_equal "b c " "$(rest 1 full)" "the rest"
	printf 'a\nb\n' >"$file"
	expect_status 124 timeout 0.3 sh -c "echo d >'$file'"
	expect_equal "a b " "$(rest 1 full)" "after a writer that gave up"
}

poll_tells_of_messages_and_of_room() {
	touch "$(queue 1 poll)"
	wait_until 5 test -f "$(queue 2 poll)"
	python3 "$SOURCE/tests/mount/queues/queue_poll.py" "$(queue 1 poll)" "$(queue 2 poll)"
}

attribute_is() { [ "$(queue_attribute "$1" "$2" "$3")" = "$4" ]; }

every_node_knows_how_much_goes_on() {
	local node
	seq 3 >"$(queue 1 known)"
	exec 9<"$(queue 1 known)"
	expect_equal 1 "$(head -c 2 <&9)" "the message in hand" # head exits, but descriptor 9 stays open
	for node in 1 2 3; do
		wait_until 5 attribute_is "$node" known depth 3
		wait_until 5 attribute_is "$node" known inflight 1
		wait_until 5 attribute_is "$node" known consumers 0
	done
	expect_equal 1 "$(getfattr -n user.coordfs.deliveries --only-values -L /dev/fd/9)" "deliveries"
	exec 9<&-
	: <"$(queue 1 known)" # this shell goes on
	wait_until 5 attribute_is 2 known depth 2
}

taken_is() { [ "$(xargs <"$(queue 1 "$1@taken")")" = "$2" ]; } # NAME TEXT

# A user may run wc on a queue by mistake: it takes all messages, waits for more, and is interrupted.
# Checks J19.
what_was_taken_by_mistake_can_be_put_back() {
	local file by
	file=$(queue 1 mistake)
	seq 5 >"$file"
	wc -l "$file" &
	wait_until 5 taken_is mistake "1 2 3 4 5"
	kill $!
	wait $! || true # a message that comes before wc has ended would be given to it
	expect_equal 10 "$(stat -c %s "$file@taken")" "size"
	by=$(getfattr --absolute-names --only-values -n user.coordfs.taken_by "$file@taken")
	[[ $by =~ ^20[-0-9]*T[:0-9]*Z\ wc\[[0-9]+\]\ 5$ ]] || fail "taken by $by"
	expect_no_output "what another node has kept" cat "$(queue 2 mistake@taken)"
	cat "$file@taken" >"$file"
	rm "$file@taken"
	expect_no_output "what is kept after rm" cat "$file@taken"
	expect_equal "1 2 3 4 5" "$(sort "$file@drain" | xargs)" "messages"
	wait_until 5 eval "[ \$(wc -l <'$file@taken') = 5 ]"
	expect_failure cp /etc/passwd "$file@taken" 2>/dev/null
	rm "$file@taken"
	setfattr -n user.coordfs.keep_taken -v 0 "$file"
	echo secret >"$file"
	expect_equal secret "$(cat "$file@drain")" "message"
	wait_until 5 rest_is 1 mistake ""
	expect_no_output "what is kept if that is switched off" cat "$file@taken"
}

# guides_loop NAME WORK: prints a script with the loop of the guide, for this queue. WORK is the body of its function `resize`.
guides_loop() {
	echo "resize() { $2; }"
	sed -n '/^( exec </,/done )$/p' "$SOURCE/docs/guide/jobs.md" | sed "s,/mnt/coord/queues/images,$(queue 1 "$1"),"
}

need_manual() { [ -e "$SOURCE/docs/guide/jobs.md" ] || skip "no manual"; }

# Programs such as ffmpeg and ssh read their standard input, and must not take jobs from it.
# Checks J28.
work_that_reads_its_input_takes_no_job() {
	need_manual
	seq 5 >"$(queue 1 greedy)"
	# shellcheck disable=SC2016 # the loop's shell expands it
	timeout $((20 * SLOW)) bash -c "$(guides_loop greedy 'cat >/dev/null; echo "$1"')" >"$work/jobs"
	expect_equal "1 2 3 4 5" "$(xargs <"$work/jobs")" "jobs that were worked on"
}

the_guides_loop_fails_without_its_queue() {
	local shell
	need_manual
	for shell in bash dash; do
		expect_failure "$shell" -c "$(guides_loop misspelt 'echo work')" <<<"no job" >"$work/jobs"
		expect_no_output "the work of $shell" cat "$work/jobs"
	done
}

# Each byte but NUL and the newline begins and ends one job. The work itself keeps the locale of the worker.
the_guides_loop_passes_each_line_on_as_it_is() {
	local shell locale byte octal
	need_manual
	for byte in {1..9} {11..255}; do
		printf -v octal '\\0%o' "$byte"
		printf '%b\n' "${octal}job$octal"
	done >"$work/lines"
	printf '\n*\nhalf a euro \342\202\nlast\n' >>"$work/lines"
	for shell in bash dash; do
		for locale in C C.UTF-8; do
			cat "$work/lines" >"$(queue 1 bytes)"
			# shellcheck disable=SC2016 # the loop's shell expands it
			LC_ALL=$locale timeout $((20 * SLOW)) "$shell" -c "$(guides_loop bytes 'printf "%s %s\n" "$LC_ALL" "$1"')" >"$work/jobs"
			LC_ALL=C sed "s/^/$locale /" "$work/lines" | cmp - "$work/jobs"
			rm "$(queue 1 bytes)"
		done
	done
}

# Each node finds no queue, and asks for one. All but the first then have to open the queue that exists.
writers_that_make_a_queue_at_once_share_it() {
	local i node pid
	local -a writers
	for i in {1..10}; do
		writers=()
		for node in 1 2 3; do
			echo "$node" >"$(queue "$node" "made$i")" &
			writers+=($!)
		done
		for pid in "${writers[@]}"; do
			wait "$pid"
		done
		expect_equal "1 2 3" "$(sort "$(queue 1 "made$i@peek")" | xargs)" "messages"
		rm "$(queue 1 "made$i")"
	done
}

run_cases \
	writers_that_make_a_queue_at_once_share_it \
	what_was_taken_by_mistake_can_be_put_back \
	work_that_reads_its_input_takes_no_job \
	the_guides_loop_fails_without_its_queue \
	the_guides_loop_passes_each_line_on_as_it_is \
	every_node_knows_how_much_goes_on \
	poll_tells_of_messages_and_of_room \
	lines_come_out_in_order_elsewhere \
	two_who_take_turns_keep_the_order \
	an_unterminated_line_is_a_message_when_all_have_closed \
	what_two_leave_unterminated_is_not_lost \
	peeking_takes_nothing_and_sees_a_file \
	queues_are_files_in_a_directory \
	an_empty_queue_keeps_its_reader_waiting \
	who_fails_puts_back_and_who_succeeds_does_not \
	who_fails_may_say_so_in_a_queue \
	many_who_fail_at_once_are_seen \
	packets_are_messages_as_they_are \
	a_refused_call_adds_and_takes_no_message \
	what_fails_too_often_is_a_dead_letter \
	a_message_can_be_refused_for_a_while \
	a_full_queue_keeps_its_writer_waiting
