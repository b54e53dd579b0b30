#!/usr/bin/env bash
# queue_programs.sh - any program that writes lines to a file can push, and any program that reads lines can pop: no
# message is torn, doubled or empty, and no program takes more messages than it should.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 3

seq -f 'line %g of a file that fills several buffers' 4500 >"$work/big"
printf 'one\ntwo words\nthree' >"$work/open_end" # the last line is not terminated
printf 'one\ntwo words\nthree\n' >"$work/three"

# writes WHAT FILE COMMAND...: checks that the command pushes the lines of FILE to the queue $Q, and nothing else.
writes() {
	local what=$1 file=$2
	shift 2

	"$@" >/dev/null 2>"$work/error" || fail "$what: $(cat "$work/error")"
	: >"$work/got"
	comes_true $((10000 * SLOW)) has_come "$file" ||
		fail "$what pushed other lines: $(head -c 200 "$work/got")"
}

# Have the lines of FILE arrived? An unterminated last line is pushed at the last close, which may happen after the
# program ends, if another process seems to have the file open.
has_come() { # FILE
	cat "$(queue 2 "$NAME@drain")" >>"$work/got"
	cmp -s "$1" "$work/got"
}

shells() { # prints one shell per line, to be read into an array
	printf '%s\n' bash dash zsh "busybox sh"
}

# shellcheck disable=SC2016 # the inner shell expands it
programs_that_write_push() {
	local sh name
	Q=$(queue 1 "$NAME")
	export Q work
	while read -ra sh; do
		name=${sh[0]}
		writes "$name echo" "$work/three" "${sh[@]}" -c 'for l in one "two words" three; do echo "$l" >"$Q"; done'
		writes "$name >>" "$work/three" "${sh[@]}" -c 'for l in one "two words" three; do echo "$l" >>"$Q"; done'
		writes "$name printf" "$work/three" "${sh[@]}" -c 'printf "one\ntwo words\nthree" >"$Q"'
		writes "$name here-document" "$work/three" "${sh[@]}" -c 'cat >"$Q" <<END
one
two words
three
END'
		writes "$name group" "$work/three" "${sh[@]}" -c '{ printf one; echo; printf "two "; echo words; printf three; } >"$Q"'
	done < <(shells)
	writes "cat" "$work/big" sh -c 'cat "$work/big" >"$Q"'
	writes "cat of an open end" "$work/three" sh -c 'cat "$work/open_end" >"$Q"'
	writes "busybox cat" "$work/big" sh -c 'busybox cat "$work/big" >"$Q"'
	writes "cp" "$work/big" cp "$work/big" "$Q"
	writes "busybox cp" "$work/big" busybox cp "$work/big" "$Q"
	writes "tee" "$work/big" sh -c 'tee "$Q" <"$work/big"'
	writes "tee -a" "$work/big" sh -c 'tee -a "$Q" <"$work/big"'
	writes "dd" "$work/big" dd if="$work/big" of="$Q" bs=1000
	writes "dd in one block" "$work/big" dd if="$work/big" of="$Q" bs=1M
	writes "sed" "$work/big" sh -c 'sed -n p "$work/big" >"$Q"'
	writes "awk" "$work/big" sh -c 'awk 1 "$work/big" >"$Q"'
	writes "python3" "$work/big" python3 -c '
import os
with open(os.environ["work"] + "/big") as f, open(os.environ["Q"], "w") as q:
    for line in f:
        print(line, end="", file=q)'
	writes "perl" "$work/big" perl -e 'open(F, "<$ENV{work}/big"); open(Q, ">$ENV{Q}"); print Q while <F>; close(Q) or die'
	if command -v node >/dev/null; then
		writes "node" "$work/big" node -e '
const fs = require("fs");
fs.appendFileSync(process.env.Q, fs.readFileSync(process.env.work + "/big"));'
	fi
	writes "sort -o" "$work/three" sh -c 'sort -r -k1,1 "$work/three" | sort -o "$Q" -s -k1.2,1.2r -k1,1r && cat "$Q@drain" >/dev/null && cat "$work/three" >"$Q"'
}

# shellcheck disable=SC2016 # the inner shell expands it
writers_at_once_do_not_mix_their_lines() {
	local i
	Q=$(queue 1 "$NAME")
	for i in 1 2 3; do
		sed "s/^/$i /" "$work/big" | head -n 3000 >"$(queue "$i" "$NAME")" &
	done
	wait
	seq 300 | xargs -P 4 -I{} sh -c 'echo "x {}" >"$1"' -- "$Q"
	cat "$Q@drain" >"$work/got"
	expect_equal 9300 "$(wc -l <"$work/got")" "lines"
	for i in 1 2 3; do
		grep "^$i " "$work/got" | cut -d' ' -f2- | cmp - <(head -n 3000 "$work/big")
	done
	grep '^x ' "$work/got" | sort -k2,2n | cmp - <(seq -f 'x %g' 300)
}

# reads WHAT COMMAND...: checks that the command prints the first of three lines, and leaves the others in the queue.
reads() {
	local what=$1 got
	shift

	seq 3 >"$(queue 2 "$NAME")"
	got=$("$@" 2>"$work/error") || fail "$what: $(cat "$work/error")"
	expect_equal 1 "$got" "$what"
	wait_until 5 rest_is "2 3 " # finished messages leave a moment later
	expect_equal "2 3 " "$(tr '\n' ' ' <"$Q@drain")" "after $what"
}

rest_is() { [ "$(tr '\n' ' ' <"$Q@peek")" = "$1" ]; }

# shellcheck disable=SC2016 # the inner shell expands it
programs_that_read_take_what_they_read() {
	local sh name
	Q=$(queue 1 "$NAME")
	export Q
	touch "$Q"
	wait_until 5 test -e "$(queue 2 "$NAME")"
	while read -ra sh; do
		name=${sh[0]}
		reads "$name read" "${sh[@]}" -c 'read -r job <"$Q"; echo "$job"'
		reads "$name while read" "${sh[@]}" -c 'while read -r job; do echo "$job"; break; done <"$Q"'
		reads "$name exec" "${sh[@]}" -c 'exec 3<"$Q"; read -r job <&3; echo "$job"'
	done < <(shells)
	reads "bash mapfile" bash -c 'mapfile -t -n 1 jobs <"$Q"; echo "${jobs[0]}"'
	reads "head -n1" head -n1 "$Q"
	reads "busybox head -n1" busybox head -n1 "$Q"
	reads "sed 1q" sed 1q "$Q"
	reads "mawk exit" mawk -W interactive '{ print; exit }' "$Q" # by default it reads 4 KiB, also from a pipe
	reads "grep -m1" grep -m1 . "$Q"
	reads "dd count=1" dd if="$Q" count=1 status=none
	reads "dd iflag=direct" dd if="$Q" iflag=direct count=1 status=none
	reads "python3 readline" python3 -c 'import os; print(open(os.environ["Q"]).readline(), end="")'
	reads "python3 for" python3 -c 'import os
for line in open(os.environ["Q"]):
    print(line, end="")
    break'
	reads "python3 with threads" python3 -c 'import os, threading, time
print(open(os.environ["Q"]).readline(), end="", flush=True)
for _ in range(3):
    threading.Thread(target=time.sleep, args=(100,)).start()
os._exit(0)'
	reads "perl" perl -e 'open(Q, "<$ENV{Q}"); print scalar <Q>'
	if command -v node >/dev/null; then
		reads "node" node -e '
const fs = require("fs"), q = fs.openSync(process.env.Q), b = Buffer.alloc(100);
process.stdout.write(b.subarray(0, fs.readSync(q, b)))'
	fi
	reads "timeout" timeout $((20 * SLOW)) head -n1 "$Q"
	reads "xargs" sh -c 'head -n1 "$Q" | xargs -n1 echo'
}

who_inherits_a_descriptor_decides_if_it_closes_last() {
	local file
	file=$(queue 1 heirs)
	Q=$file
	seq 3 >"$file"
	# A child fails, but its parent succeeds: the message is finished.
	bash -c 'read -r job; (exit 1); false; exit 0' <"$file"
	wait_until 5 rest_is "2 3 "
	# The reader succeeds, but its child, which has the file open, is killed later.
	# shellcheck disable=SC2016 # the inner shell expands it
	bash -c 'read -r job; sleep 100 <&0 & echo $! >"$1"' -- "$work/heir" <"$file"
	expect_equal 3 "$(head -n1 "$file")" "the next message"
	wait_until 5 test -f "$(queue 2 heirs)"
	kill -KILL "$(cat "$work/heir")"
	expect_equal 2 "$(timeout $((20 * SLOW)) head -n1 "$(queue 2 heirs)")" "what was in the killed child's hand"
}

a_line_too_long_for_a_buffer_comes_in_parts() {
	local file
	file=$(queue 1 long)
	head -c 700000 /dev/zero | tr '\0' x >"$work/long"
	echo >>"$work/long"
	cat "$work/long" >"$file"
	head -n1 "$file" | cmp - "$work/long"
	cat "$work/long" >"$file"
	bash -c 'read -r job; echo "$job"' <"$file" | cmp - "$work/long"
	cat "$work/long" >"$file"
	head -c 10 "$file" >/dev/null
	wait_until 5 cmp "$work/long" "$file@peek"
	head -n1 "$file" | cmp - "$work/long"
	cat "$work/long" "$work/long" | tr -d '\n' >"$work/longer"
	expect_failure dd if="$work/longer" of="$file" bs=1400000 status=none
	expect_no_output "what is left" cat "$file@drain"
}

run_cases \
	programs_that_write_push \
	writers_at_once_do_not_mix_their_lines \
	programs_that_read_take_what_they_read \
	who_inherits_a_descriptor_decides_if_it_closes_last \
	a_line_too_long_for_a_buffer_comes_in_parts
