#!/usr/bin/env bash
# coordctl_batches.sh - a sender sees the progress of its jobs, and gets their results in the order of its list.
# shellcheck disable=SC2016 # inner shells expand the variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"
# shellcheck source=tests/lib/proxies.sh
. "$(dirname "$0")/../../lib/proxies.sh"

# keeping QUEUE SETTING...: goes to a new directory, and makes a queue that keeps results.
keeping() {
	in_new_dir
	ctl queue set --keep-results 1h "${@:2}" "$1"
}

# worker NODE QUEUE OPTION...: starts a worker whose messages are commands.
worker() { coordctl --socket "$cluster/node$1/http.sock" queue run "${@:3}" "$2" -- sh & }

send() { ctl queue push --wait --results -w $((60 * SLOW)) "$@"; }

# A job that prints its name when there is a file of that name.
held() { echo "until [ -e $1 ]; do sleep 0.05; done; echo $1"; } # NAME

# on_terminal COMMAND: starts it as $typist. The file `screen` gets its output, and descriptor 9 is the keyboard.
on_terminal() {
	rm -f keys screen
	mkfifo keys
	exec 9<>keys
	SHELL=/bin/bash env --default-signal=INT script -qfec "$1" /dev/null <keys >screen &
	typist=$!
}

shows() { wait_until 20 grep -aE "$1" screen; } # PATTERN

# Prints the lines that stay on the terminal.
remains() { sed 's/\r$//; s/.*\r//' screen; }

# --- lists ---------------------------------------------------------------------------------------------------------

a_list_may_end_its_jobs_with_nul() {
	local jobs=($'\xef\xbb\xbfa' $'two\nlines\r' '' $'\xff')
	in_new_dir
	printf '%s\0' "${jobs[@]}" >list
	expect_no_output "warnings" sh -c 'coordctl queue push -0 names <list 2>&1'
	ctl queue run -n -I {} names -- printf '%s\0' {} | cmp - list
	printf 'a\0b\0' | ctl queue push names 2>&1 | grep 'needs -0'
	ctl queue push names -0 2>&1 | grep 'is taken as a message'
	ctl queue set --whole-lines yes names
	printf 'a\0hal' | expect_status 125 ctl queue push -0 names
	expect_status 2 ctl queue push -0 --whole names
	expect_status 2 ctl queue push -0 names job
}

braces_without_replace_cause_one_warning() {
	in_new_dir
	ctl queue push braces a b
	expect_equal "{}.mp4 {}.mp4" "$(ctl queue run -n -j 2 braces -- echo {}.mp4 2>said | xargs)" "the output"
	expect_equal 1 "$(grep -c 'give -I {}' said)" "warnings"
	expect_no_output "warnings" sh -c 'coordctl queue run -n -I % braces -- echo {} % 2>&1'
}

# --- progress ------------------------------------------------------------------------------------------------------

a_terminal_shows_the_progress() {
	in_new_dir
	ctl queue set --max-deliveries 1 shown
	printf '%s\n' "$(held a)" true false true "$(held b)" true >list
	on_terminal 'coordctl queue push --wait shown <list'
	shows '0 done, 0 running, 6 waiting, 0 dead, no worker'
	ctl queue pause shown
	shows '6 waiting, 0 dead, paused'
	worker 2 shown -j 2 >/dev/null
	wait_until 20 eval "ctl --json queue list | jq -e '.queues[] | select(.name == \"shown\") | .readers == 2'"
	ctl queue resume shown
	shows '2 done, 2 running, 1 waiting, 1 dead, [0-9.]+/[smh], [0-9hms]+ left'
	touch a b
	expect_status 1 wait "$typist"
	remains >lines
	sed -n 1p lines | grep '^coordctl: shown: the queue has no worker'
	sed -n 2p lines | grep -E '^coordctl: shown: message [0-9]+ is dead'
	sed -n 3p lines | grep -E '^5 done, 0 running, 0 waiting, 1 dead, [0-9.]+/[smh]$'
	expect_no_output "progress without a terminal" sh -c 'coordctl queue push --wait shown "sleep 1" 2>&1'
}

a_wait_for_a_queue_counts_later_jobs_too() {
	in_new_dir
	ctl queue push "it's" "$(held a)" true
	worker 2 "it's" -j 2 >/dev/null
	wait_until 10 eval "ctl --json queue peek \"it's\" | jq -e '.messages | length == 1'"
	on_terminal "coordctl queue wait \"it's\""
	shows '0 done, 1 running, 0 waiting, 0 dead'
	ctl queue push "it's" true true true
	shows '3 done, 1 running, 0 waiting, 0 dead'
	printf '\3' >&9
	expect_status 130 wait "$typist"
	touch a
	remains | tail -n 1 | grep -Fx "  coordctl --socket $COORDFS_SOCKET queue wait 'it'\\''s'" | env -u COORDFS_SOCKET sh
}

ctrl_c_prints_the_command_that_goes_on() {
	keeping resumed
	worker 2 resumed -j 2
	printf '%s\n' 'echo first' "$(held a)" 'echo last' >list
	on_terminal "coordctl --socket $cluster/node3/http.sock queue push --wait --results resumed <list >out"
	wait_until 20 lines_are out first
	printf '\3' >&9
	expect_status 130 wait "$typist"
	touch a
	remains | tail -n 1 | grep -E "^  coordctl --socket .* queue wait --results --serial [0-9]+ resumed [0-9]+-[0-9]+$" >again
	sh again >>out
	lines_are out "first a last"
	ctl queue delete resumed
	ctl queue set resumed --keep-results 1h
	expect_status 125 sh again 2>said
	grep 'another queue has this name' said
	expect_status 2 ctl queue wait --serial 1 resumed
	expect_status 2 ctl queue wait --results resumed
	expect_status 2 ctl queue wait resumed 9-1
}

a_sender_that_ends_early_prints_the_command_too() {
	local ending sender
	keeping early
	worker 2 early -j 4
	for ending in HUP TERM; do
		env --default-signal coordctl queue push --wait --results early 'echo first' "$(held go)" >"$ending.out" 2>"$ending" &
		sender=$!
		wait_until 20 lines_are "$ending.out" first
		kill -s "$ending" "$sender"
		expect_status $((128 + $(kill -l "$ending"))) wait "$sender"
	done
	expect_status 124 ctl queue push --wait --results -w 0 early "$(held go)" 2>late
	{ held go && head -c 1000000 /dev/zero; } >list
	expect_status 125 send early < <(cat list) 2>error # nothing of a regular file would be pushed
	touch go
	for ending in HUP TERM late error; do
		expect_equal go "$(grep '^  coordctl ' "$ending" | sh | tail -n 1)" "the result after $ending"
	done
}

the_command_is_short_after_many_pushes() {
	local i ids=()
	keeping many
	for i in 1 2 3 4 5; do
		ids+=("$(push_id many "echo $i")")
		ctl queue push many 'echo other'
	done
	TMPDIR=$PWD expect_status 124 ctl queue wait --results -w 0 many "${ids[@]}" 2>said
	grep -E "^  coordctl .* many - < $PWD/[^ ]+\$" said >again
	worker 2 many
	sh again >out
	lines_are out "1 2 3 4 5"
	expect_status 2 ctl queue wait many - </dev/null
}

a_typed_list_shows_the_progress_after_its_end() {
	in_new_dir
	on_terminal "COORDFS_URL=http://127.0.0.1:$((port + 16)) COORDFS_TOKEN_FILE=$work/http-token coordctl queue push --wait typed"
	printf 'a\nb\n\4' >&9
	shows '2 waiting, 0 dead, no worker'
	printf '\3' >&9
	expect_status 130 wait "$typist"
	remains | grep -F "  coordctl --url http://127.0.0.1:$((port + 16)) --token-file $work/http-token queue wait"
}

# The sender has the result when its first byte comes, and the pipe cannot hold the rest.
ctrl_c_prints_no_result_twice() {
	local sender
	keeping once
	worker 2 once
	mkfifo results
	env --default-signal=INT coordctl queue push --wait --results once 'seq 100000' "$(held a)" >results 2>said &
	sender=$!
	exec 8<results
	dd bs=1 count=1 status=none <&8 >out
	kill -INT "$sender"
	cat <&8 >>out
	expect_status 130 wait "$sender"
	touch a
	tail -n 1 said | sh >>out
	{ seq 100000 && echo a; } | cmp - out
}

# The proxy keeps the answer to the second list from the sender, and interrupts it.
ctrl_c_during_the_push_says_what_has_arrived() {
	in_new_dir
	python3 -c '
import base64, os, select, signal, socket, subprocess, sys
proxy = socket.socket(socket.AF_UNIX)
proxy.bind("proxy")
proxy.listen()
sender = subprocess.Popen("env --default-signal=INT coordctl --socket proxy --json queue push --wait halfway".split(),
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
sender.stdin.write(b"one\ntwo\n")
peers, idle, sent = {}, [proxy, sender.stdout], b""
while base64.b64encode(b"five") not in sent:
    ready = select.select(idle + list(peers), [], [], 60)[0][0]
    if ready is sender.stdout:
        idle.pop()
        sender.stdin.write(b"three\nfour\nfive\n")
    elif ready is proxy:
        client, node = proxy.accept()[0], socket.socket(socket.AF_UNIX)
        node.connect(os.environ["COORDFS_SOCKET"])
        peers.update({client: node, node: client})
    elif data := ready.recv(65536):
        peers[ready].sendall(data)
        sent += data
    else:
        peers.pop(peers.pop(ready)).close()
        ready.close()
sender.send_signal(signal.SIGINT)
sys.exit(sender.wait() != -signal.SIGINT)' 2>said
	grep 'pushed before this: 2; the next 3 may have been pushed too' said
}

ids_that_a_queue_never_had_are_not_done() {
	local id other
	keeping known
	worker 2 known
	other=$(ctl --json queue push stranger job | jq -r .id)
	id=$(ctl --json queue push --delay 0.01 known true | jq -r .id)
	ctl queue wait known "$id"
	for other in "$other" $((id + 1)) "$id-$((id + 1))" "$(ctl --json queue push stranger job | jq -r .id)"; do
		expect_status 125 ctl queue wait known "$other" 2>said
		grep 'never had such an id' said
	done
	expect_status 125 ctl --json queue wait --results known $((id + 1)) >out
	jq -e '.fate == "unknown"' out
}

# --- results -------------------------------------------------------------------------------------------------------

# The list is a pipe that stays open, and the second job ends last.
results_come_in_order_as_soon_as_each_is_next() {
	keeping ordered
	worker 2 ordered -j 2
	worker c1 ordered
	mkfifo list
	coordctl --socket "$cluster/nodec1/http.sock" queue push --wait --results ordered <list >out &
	exec 8>list
	printf '%s\n' 'echo 1' "$(held a)" 'echo 3; touch third' >&8
	wait_until 20 test -e third
	wait_until 20 lines_are out 1
	touch a
	wait_until 20 lines_are out "1 a 3"
	echo 'echo 4' >&8
	exec 8>&-
	wait $!
	lines_are out "1 a 3 4"
}

a_result_is_bytes_but_text_on_a_terminal() {
	local job='printf "a\033]0;title\007\302\233b\0\377"'
	keeping bytes
	coordctl queue run bytes -- sh >log 2>&1 &
	send bytes "$job" true 'echo one; echo error >&2; echo two >/dev/stdout' >out
	{ sh -c "$job" && printf 'one\ntwo\n'; } | cmp - out
	lines_are log error
	echo "$job" >list
	on_terminal 'coordctl queue push --wait --results bytes <list'
	wait "$typist"
	expect_equal 'ab?' "$(remains | head -n 1)" "the result on a terminal"
}

json_has_each_job_with_its_fate() {
	keeping fates --max-deliveries 1
	worker 2 fates >log
	expect_status 1 send --json fates 'printf "\302\233"' 'echo why; exit 3' $'echo "\xff"' >out 2>said
	jq -es --arg host "$(hostname)" 'length == 3
		and (.[0] | .fate == "done" and .result == "\u009b" and .host == $host and .duration >= 0)
		and (.[1] | .fate == "dead" and .message == "echo why; exit 3" and (.reason | test("^exit status 3")))
		and (.[2] | .result == "/wo=" and .encoding == "base64" and .message == "ZWNobyAi/yI=" and .message_encoding == "base64")' out
	grep -F '"\u009b"' out
	grep -E 'message [0-9]+ \(job 2 of the list\) is dead: exit status 3' said
	wait_until 10 lines_are log why
}

# cJSON alone rounds only some of these numbers, so a false node gives one of them.
the_number_of_a_client_keeps_its_digits() {
	local id node
	keeping digits
	worker c1 digits
	send --json digits true >out
	id=$(jq -r .id out)
	ctl --json queue show digits "$id" >>out
	node=$(ctl --json clients | grep -oE '"node":[0-9]+')
	expect_equal 2 "$(grep -c "${node}[,}]" out)" "lines with $node"
	python3 -c '
import http.server, json, socketserver
class Node(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        body = json.dumps({"serial": "1", "keep_results": 1,
                           "jobs": [{"id": "7", "fate": "done", "result": "", "node": 6618367570480301}]}).encode()
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body))
        self.close_connection = False
socketserver.UnixStreamServer("node", Node).serve_forever()' &
	wait_until 10 test -S node
	coordctl --socket node --json queue wait --results digits 7 | grep -F '"node":6618367570480301}'
}

a_result_that_is_cut_or_missing_fails_the_sender() {
	local id
	keeping flawed
	coordctl queue push --wait --results flawed plain 2>said &
	ctl queue pop -w $((20 * SLOW)) flawed
	expect_status 125 wait $!
	grep 'is done, but its worker has given no result' said
	worker 2 flawed
	expect_equal 983040 "$(send flawed 'head -c 983040 /dev/zero' | wc -c)" "bytes of the longest result"
	expect_status 125 send flawed 'head -c 3000000 /dev/zero' 'echo next' >out 2>said
	grep '(job 1 of the list) is done, but its result was too long' said
	expect_equal 983045 "$(wc -c <out)" "bytes of the results"
	ctl queue set --keep-results 1 flawed
	id=$(ctl --json queue push --wait flawed 'echo soon gone' | jq -r '.id // empty')
	wait_until 30 eval '! ctl queue wait --results flawed "$id"'
	expect_status 125 ctl queue wait --results flawed "$id" 2>said
	grep "message $id is done, but its result .*has expired" said
}

a_result_that_is_purged_or_not_printed_fails_the_sender() {
	keeping unprinted
	send unprinted 'echo purged' 2>said &
	wait_until 10 eval 'ctl queue peek unprinted | grep purged'
	ctl queue purge unprinted
	expect_status 125 wait $!
	grep 'was removed or purged' said
	worker 2 unprinted --once
	expect_status 125 send unprinted 'echo result' >/dev/full 2>said
	grep 'results cannot be written' said
}

a_client_machine_gives_no_job_to_a_lease() {
	ctl queue push unleased job
	curl -s --unix-socket "$(socket c1)" -d '{"queue_name":"unleased","lease_id":"l"}' http://localhost/queue/pop | grep not_a_server
	expect_equal 1 "$(ctl_on c1 queue run --once unleased printenv COORDFS_DELIVERIES)" "deliveries"
}

results_need_the_setting() {
	in_new_dir
	expect_status 125 send plain job 2>said
	grep 'there is no such queue' said
	ctl --json queue list | jq -e 'all(.queues[]; .name != "plain")'
	ctl queue set --max-depth 9 plain
	expect_status 125 send plain job 2>said
	grep 'queue set --keep-results' said
	expect_status 1 ctl queue pop -n plain
	expect_status 2 ctl queue push --results plain job
}

a_process_that_is_left_behind_spoils_no_later_result() {
	keeping left
	worker 2 left 2>log
	expect_status 125 send left "echo 1; (trap '' PIPE; $(held a); touch b) &" "touch a; $(held b)" >out 2>said
	lines_are out "1 b"
	grep '(job 1 of the list) is done, but .* is cut' said
	grep 'a process of the job still had it open' log
}

# The filter writes only when its shell is gone.
a_result_includes_the_output_of_a_late_filter() {
	keeping filtered
	coordctl queue run filtered -- bash &
	send filtered 'exec > >(while kill -0 $$ 2>/dev/null; do sleep 0.05; done; sleep 0.1; sort); echo 2; echo 1' \
		"echo 3; ($(held a)) >/dev/null &" >out
	touch a
	lines_are out "1 2 3"
}

results_outlast_a_restart_and_a_kill() {
	outlast_kills 1
	keeping lasting --max-depth 2
	worker 2 lasting
	coordctl queue push --wait --results lasting 'echo 1' "$(held a)" "$(held b)" 'echo 4' 'echo 5' >out &
	wait_until 20 lines_are out 1
	ctl restart
	ctl_on 2 restart
	touch a
	wait_until 20 lines_are out "1 a"
	mc kill 1
	touch b
	mc start 1
	wait $!
	lines_are out "1 a b 4 5"
}

# By default, nginx takes requests of 1 MiB, which the longest result exceeds in base64.
results_pass_a_proxy_while_a_node_dies() {
	command -v nginx || skip "no nginx"
	keeping proxied
	proxy_start nginx-default $((port + 24)) 127.0.0.1:$((port + 16)) 127.0.0.1:$((port + 17)) 127.0.0.1:$((port + 18))
	export COORDFS_URL=${proxy_url[nginx-default]} COORDFS_TOKEN_FILE=$work/http-token
	coordctl queue run --ttl $((10 * SLOW)) proxied -- sh &
	expect_status 125 send proxied 'head -c 900000 /dev/zero' >out 2>said
	grep 'is done, but its result was too long' said
	send proxied 'echo 1' "$(held a)" 'echo 3' 'echo 4' >out &
	wait_until 20 lines_are out 1
	mc kill 3
	touch a
	wait $!
	lines_are out "1 a 3 4"
	mc start 3
}

# peak_of COUNT: prints the KiB that a sender needs for so many results of 1,000 bytes.
peak_of() {
	seq "$1" | python3 -c '
import json, node_socket, os, subprocess, sys
sender = subprocess.Popen("coordctl --json queue push --wait --results many".split(), stdout=subprocess.PIPE)
node = node_socket.connect(os.environ["COORDFS_SOCKET"])

def post(path, **body):
    node.request("POST", path, json.dumps({"queue_name": "many", **body}))
    return json.load(node.getresponse())

left = int(sys.argv[1])
while left > 1:
    jobs = post("/queue/pop", count=min(left - 1, 500), timeout=600, ttl=600)["messages"]
    for job in jobs:
        assert post("/queue/ack", id=job["id"], result=job["message"].ljust(1000))["acked"]
    for job in jobs:
        line = json.loads(sender.stdout.readline())
        assert line["result"].strip() == line["message"] == job["message"], line
    left -= len(jobs)
print(open(f"/proc/{sender.pid}/status").read().split("VmHWM:")[1].split()[0])
post("/queue/ack", id=post("/queue/pop", timeout=600)["id"], result="")
sys.exit(sender.wait())' "$1"
}

# COORDFS_RESULTS=100000 is the full size.
the_memory_of_a_sender_does_not_grow_with_its_results() {
	local few many
	! grep -q __asan_init "$BUILD/coordctl" || skip "the sanitizer keeps freed memory"
	keeping many
	few=$(peak_of 1000)
	many=$(peak_of "${COORDFS_RESULTS:-5000}")
	echo "KiB: $few, $many" >>"$work/notes"
	[ "$many" -lt $((few + 2500)) ]
}

# --- later ---------------------------------------------------------------------------------------------------------

# Checks J7.
a_job_that_is_put_off_has_not_failed() {
	keeping later --max-deliveries 1
	ctl queue push later job
	ctl queue run -n --later 75 -d 0.3 later -- sh -c 'echo $COORDFS_DELIVERIES $(date +%s%3N) >>ran; [ $(wc -l <ran) = 3 ] || exit 75'
	awk '$1 != 1 || $2 - last < 250 { wrong = 1 } { last = $2 } END { exit wrong || NR != 3 }' ran
	ctl queue push later job
	expect_status 75 ctl queue run -1 --later 75 -d 1h later -- sh -c 'exit 75'
	wait_until 10 eval 'ctl queue delayed later | grep job'
	ctl queue push at-once first second
	expect_status 75 ctl queue run -1 --later 75 -d 0 at-once -- sh -c 'exit 75'
	ctl --json queue delayed at-once >due || [ $? = 1 ] # it may be back already
	jq -es --argjson now "$(date +%s)" 'all(.[].messages[]; .due < $now + 2)' due
	expect_equal "second first" "$(ctl queue run -n --line at-once -- cat | xargs)" "the order after -d 0"
	expect_status 2 ctl queue run --later 75 --dead 75 later true
	expect_status 2 ctl queue run --later 0 later true
}

a_worker_that_drains_waits_for_the_rate() {
	in_new_dir
	ctl queue set --rate 4/s paced
	seq 3 | ctl queue push paced
	expect_equal 123 "$(ctl queue run -n paced -- cat 2>said)" "the jobs"
	[ "$(grep -c 'for the rate' said)" -le 1 ]
}

a_queue_that_waits_for_its_rate_is_not_empty() {
	ctl queue set --rate 2.5/s spaced
	ctl queue push spaced a b c
	expect_equal "a b c" "$(ctl queue pop -n spaced) $(ctl queue pop -n spaced) $(ctl queue run -1 -n spaced -- cat)" "the jobs"
	expect_status 1 ctl queue pop -n spaced
}

a_single_pop_does_not_wait_for_a_slow_rate() {
	local name limit command
	in_new_dir
	for name in h d; do
		ctl queue set --rate 1/$name per-$name
		ctl queue push per-$name a b
		ctl queue pop per-$name
	done
	for name in per-h per-d/per-h per-h/per-d; do
		for limit in -n '-w 0.2'; do
			for command in "pop $limit $name" "run -1 $limit $name -- true"; do
				# shellcheck disable=SC2086 # several words
				expect_status 1 timeout $((20 * SLOW)) coordctl queue $command 2>said
				grep -E 'it is due in 3[0-9]{3} s$' said
			done
		done
	done
	ctl queue set --rate 0 per-h
	ctl --json queue pop per-h | jq -e '.deliveries == 1'
	rm "$(queue 1 per-h)" "$(queue 1 per-d)"
}

only_a_terminal_gets_more_columns_in_the_list() {
	keeping listed --rate 5/s
	on_terminal 'coordctl queue list'
	wait "$typist"
	remains | grep -E 'MAX-DEPTH +RATE +KEEP-RESULTS +QUEUE$'
	remains | grep -E ' 5/s +3600 +listed$'
	ctl queue list | grep -E 'MAX-DEPTH +QUEUE$'
	ctl queue set --backoff 1h retried
	ctl queue push retried job
	expect_status 1 ctl queue run -1 retried -- false
	wait_until 10 ctl queue delayed retried
	on_terminal 'coordctl queue list'
	wait "$typist"
	remains | grep -E '^MESSAGES +IN FLIGHT +FAILED +TO RETRY +READERS'
	remains | grep -E '^0\+1 +0 +1 +1 +0 .* retried$'
	ctl queue list | grep -E '^MESSAGES +IN FLIGHT +READERS'
}

# --- the recipe ----------------------------------------------------------------------------------------------------

block() { sed "1,/^\`\`\`sh $1\$/d; /^\`\`\`/,\$d" "$SOURCE/docs/guide/jobs.md"; } # NAME

# On a machine without ffmpeg, a script takes its place, which copies the file and reads its input as ffmpeg does.
the_recipe_transcodes_a_directory() {
	local node name names=(a 'b $(c)' $'d\ne') user=(env)
	in_new_dir
	export videos=$PWD/videos
	mkdir videos bin
	install "$BUILD/coordctl" bin
	if command -v ffmpeg; then
		ffmpeg -v error -f lavfi -i color=size=16x16:duration=0.1 clip.mov
	else
		echo clip >clip.mov
		printf '#!/bin/sh\n[ -z "$(cat)" ] && cp "$5" "$6"\n' | install /dev/stdin bin/ffmpeg
	fi
	for name in "${names[@]}"; do cp clip.mov "videos/$name.mov"; done
	if [ "$(id -u)" = 0 ]; then
		chmod a+x "$work" "$cluster"
		chown -R 4711 .
		user=(setpriv --reuid 4711 --regid 4711 --clear-groups)
	fi
	for node in 2 c1; do
		PATH=$PWD/bin:$PATH COORDFS_SOCKET=$cluster/node$node/http.sock "${user[@]}" bash -c "exec $(block transcode-worker)" &
	done
	PATH=$PWD/bin:$PATH "${user[@]}" bash -e -c "$(block transcode)"
	for name in "${names[@]}"; do du -h "$videos/$name.mov.webm" | cut -f 2-; done | cmp - <(cut -f 2- sizes.txt)
}

(umask 077 && echo a-token-for-the-proxy >"$work/http-token")
cluster_up 3 --ttl 20s --http-token "$work/http-token"
mc up --clients 1 >"$work/up.log" 2>&1 || fail "no client: $(cat "$work/up.log")"
run_cases \
	a_list_may_end_its_jobs_with_nul \
	braces_without_replace_cause_one_warning \
	a_terminal_shows_the_progress \
	a_wait_for_a_queue_counts_later_jobs_too \
	ctrl_c_prints_the_command_that_goes_on \
	a_sender_that_ends_early_prints_the_command_too \
	the_command_is_short_after_many_pushes \
	a_typed_list_shows_the_progress_after_its_end \
	ctrl_c_prints_no_result_twice \
	ctrl_c_during_the_push_says_what_has_arrived \
	ids_that_a_queue_never_had_are_not_done \
	results_come_in_order_as_soon_as_each_is_next \
	a_result_is_bytes_but_text_on_a_terminal \
	json_has_each_job_with_its_fate \
	the_number_of_a_client_keeps_its_digits \
	a_result_that_is_cut_or_missing_fails_the_sender \
	a_result_that_is_purged_or_not_printed_fails_the_sender \
	a_client_machine_gives_no_job_to_a_lease \
	results_need_the_setting \
	a_process_that_is_left_behind_spoils_no_later_result \
	a_result_includes_the_output_of_a_late_filter \
	the_memory_of_a_sender_does_not_grow_with_its_results \
	a_job_that_is_put_off_has_not_failed \
	a_worker_that_drains_waits_for_the_rate \
	a_queue_that_waits_for_its_rate_is_not_empty \
	a_single_pop_does_not_wait_for_a_slow_rate \
	only_a_terminal_gets_more_columns_in_the_list \
	the_recipe_transcodes_a_directory \
	results_outlast_a_restart_and_a_kill \
	results_pass_a_proxy_while_a_node_dies
