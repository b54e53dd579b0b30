#!/usr/bin/env bash
# coordctl_watch.sh - watch tells settled changes, of values, links and directories.
# shellcheck disable=SC2016 # inner shells expand the variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

watching() { # ARGUMENT...: in the background, with its output in `seen` and `said`
	in_new_dir
	coordctl --socket "$cluster/node2/http.sock" watch -c "$@" >seen 2>said &
}

sees() { wait_until 10 lines_are seen "$1"; } # LINES

a_name_that_is_made_again_is_not_seen_empty() {
	local began
	echo old >"$cache/conf"
	watching cache/conf -- sh -c 'echo "[$(cat)]"; exit 3'
	sees "[old]"
	echo new >new
	began=$(now_ms)
	install -m 600 new "$cache/conf" # the mode that it begins with: another one is a further change
	since_then "$began" 400
	sees "[old] [new]"
	rm "$cache/conf"
	sees "[old] [new] []"
	grep 'conf: the command has failed with exit status 3' said
}

links_are_followed() {
	mkdir "$cache"/v{1,2}
	echo 1 >"$cache/v1/limit"
	echo 2 >"$cache/v2/limit"
	ln -s v1/../v1 "$cache/current"
	watching current/limit
	sees 1
	echo 3 >"$cache/v1/limit"
	sees "1 3"
	ln -sfn "$(mnt 2)/cache/v2" "$cache/current"
	sees "1 3 2"
	ln -s loop "$cache/loop"
	ln -s ../locks "$cache/out"
	expect_status 125 ctl watch loop
	expect_status 125 ctl watch out
}

watching_as_nobody() { # ARGUMENT...
	[ "$(id -u)" = 0 ] || skip "needs root"
	in_new_dir
	# That user may be unable to search the paths of the program and of the socket.
	setpriv --reuid 65534 --regid 65534 --clear-groups /proc/self/fd/7 --socket /proc/self/fd/8/http.sock watch -c "$@" \
		7<"$BUILD/coordctl" 8<"$cluster/node2" >seen 2>said &
}

has_said() { [ "$(grep -c 'the watch goes on' said)" = "$1" ]; } # COUNT

a_refusal_of_the_value_ends_no_watch() {
	local spoil n=0
	ctl put spoilt/v 0
	watching_as_nobody --skip-empty spoilt/v -- sh -c 'echo "$COORDFS_VALUE"'
	sees 0
	for spoil in 'install -m 600 /dev/null new' 'ln -s loop loop && ln -s loop new' 'ln -s ../../locks new' \
		'chmod 700 . && cp v new'; do
		(cd "$cache/spoilt" && eval "$spoil" && mv -T new v)
		wait_until 10 has_said $((++n))
		echo $n >"$cache/spoilt/new"
		mv -T "$cache"/spoilt/{new,v}
		chmod 755 "$cache/spoilt"
		sees "$(seq -s ' ' 0 $n)"
	done
}

# A piece of the text ends within a character.
a_value_is_read_in_pieces() {
	local name sums=()
	ctl put grows 0
	watching grows -- sh -c 'cksum | tr " " :'
	sees "$(printf 0 | cksum | tr ' ' :)"
	sums=("$(cat seen)")
	python3 -c 'import sys; sys.stdout.buffer.write("\u20ac".encode() * 800000)' >text
	head -c 4300000 /dev/urandom >bytes
	echo small >small
	for name in text bytes small; do
		cp $name "$cache/grows.new"
		mv "$cache"/grows{.new,}
		sums+=("$(cksum <$name | tr ' ' :)")
		sees "${sums[*]}"
		ctl get grows | cmp - $name
		ctl get --json grows >json
		if [ $name = bytes ]; then
			jq -j 'select(.encoding == "base64").value' json | base64 -d | cmp - $name
		else
			jq -j 'select(has("encoding") | not).value' json | cmp - $name
		fi
	done
}

# A get that meets several changes in a row may fail.
pieces_of_two_versions_are_not_joined() {
	local name writer
	in_new_dir
	head -c 2200000 /dev/zero | tr '\0' x >a
	tr x y <a >b
	cp a "$cache/swapped"
	for name in b a b a b a b a b a b a b a b a b a b a; do
		cp $name "$cache/swapped.new" && mv "$cache"/swapped{.new,}
	done &
	writer=$!
	until is_gone $writer; do
		if ctl get swapped >got 2>error; then
			cmp -s a got || cmp b got
		else
			expect_failure grep '2 MiB' error
		fi
	done
	wait $writer
	ctl get swapped | cmp - a
}

a_refusal_of_the_directory_repeats_no_name() {
	ctl put closed/a 1
	watching_as_nobody closed
	sees a
	chmod 700 "$cache/closed"
	ctl put closed/b 1
	wait_until 10 has_said 1
	chmod 755 "$cache/closed"
	sees "a b"
}

a_subdirectory_that_cannot_be_listed_is_named_once() {
	mkdir -p "$cache"/partly/{early,late}
	chmod 711 "$cache/partly/early"
	watching_as_nobody partly
	sees "early late"
	grep 'warning: partly/early: the watch misses' said
	expect_failure grep partly/late said
	chmod 700 "$cache"/partly/{early,late}
	wait_until 10 grep 'warning: partly/late: the watch misses' said
	expect_equal 1 "$(grep -c partly/early said)" "the warnings"
	ctl put partly/late/v 1
	chmod 755 "$cache/partly/late"
	wait_until 10 grep -x late/v seen
}

a_new_mode_or_owner_is_a_change() {
	local node key change runs
	local -a changes=("chmod 600 v" "chmod 640 ../link")
	[ "$(id -u)" != 0 ] || changes+=("chown 1234 v" "chgrp 5678 v")
	for node in 1 2; do
		for key in v ""; do
			ctl put "modes/$node$key/in/v" x
			ln "$cache/modes/$node$key/in/v" "$cache/modes/$node$key/link"
			watching "modes/$node$key/in/$key" -- sh -c 'echo "[$(cat)]"'
			runs=$([ -z "$key" ] && echo "[v]" || echo "[x]")
			sees "$runs"
			for change in "${changes[@]}"; do
				env -C "$(mnt $node)/cache/modes/$node$key/in" sh -c "$change"
				runs+=" ${runs:0:3}"
				sees "$runs"
			done
			if [ -z "$key" ]; then
				chmod 750 "$(mnt $node)/cache/modes/$node/in"
				sees "$runs []"
			fi
			kill $!
		done
	done
}

a_missing_directory_is_named_once() {
	local key n
	for key in absent/ absent/v; do
		watching "$key" -- echo ran
		wait_until 10 grep 'cache/absent does not exist' said
		for n in "ran" "ran ran ran"; do
			ctl put staged/v x
			mv "$cache"/{staged,absent}
			sees "$n"
			mv "$cache"/{absent,staged}
			sees "$n ran"
		done
		expect_equal 1 "$(wc -l <said)" "messages"
		kill $!
	done
}

a_directory_is_watched() {
	mkdir -p "$cache/app/sub"
	watching app/
	sees sub
	echo 1 >new
	mv new "$cache/app/sub/a"
	wait_until 10 grep -x sub/a seen
	echo 2 >"$cache/app/b"
	wait_until 10 grep -x b seen
	: >>"$cache/elsewhere"
	rm "$cache/app/sub/a"
	wait_until 10 sh -c '[ "$(tail -n 1 seen)" = sub/a ]'
	expect_failure grep elsewhere seen
}

# mirrors DIR: the last version that `watch --json` has printed of each name is the one that the node lists.
mirrors() {
	curl -s --unix-socket "$cluster/node2/http.sock" http://node/cache/list -d "{\"key\":\"$1\",\"recursive\":true}" |
		jq -e --slurpfile seen seen 'def table: map({(.name): .version}) | add // {} | with_entries(select(.value != "0"));
			(.entries | table) == ($seen | table)'
}

no_last_state_of_a_tree_is_missed() {
	local step n=0
	mkdir -p "$cache"/{tree/a/b,outside/c/d}
	watching --json tree
	for step in 'echo 1 >tree/a/b/v; ln tree/a/b/v outside/c/d/v; ln tree/a/b/v tree/w' 'echo 2 >outside/c/d/v' \
		'mv outside/c tree/a/c' 'rm tree/a/b/v; echo 3 >tree/w' 'mv tree/a outside/a' 'mv outside/a tree/a' \
		'rm -r tree/a; mkdir -p tree/a/b' 'rm -r tree/a; echo 4 >tree/a' 'echo 5 >outside/v; mv outside/v tree/a'; do
		(cd "$cache" && eval "$step")
		mkdir "$cache/tree/step$((++n))"
		wait_until 10 grep "step$n" seen
		wait_until 10 mirrors tree
	done
}

# While the command runs, more names come than a node remembers, and than one answer has.
a_large_directory_is_watched() {
	mkdir -p "$cache"/large/{gone,in/deep,last}
	watching large -- sh -c 'cat >>names; until [ -e go ]; do sleep 0.1; done'
	wait_until 10 grep -x last names
	rmdir "$cache/large/gone"
	python3 - "$cluster/node2/http.sock" <<-'PYTHON'
		import http.client, json, socket, sys
		nodes = [socket.socket(socket.AF_UNIX) for _ in range(100)]
		for node in nodes:
		    node.connect(sys.argv[1])
		for first in range(0, 10100, len(nodes)):
		    for i, node in enumerate(nodes, first):
		        body = json.dumps({"key": f"large/in/deep/{i}", "value": "", "sync": False})
		        node.sendall(f"POST /cache/write HTTP/1.1\r\nHost: node\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
		    for node in nodes:
		        answer = http.client.HTTPResponse(node)
		        answer.begin()
		        assert "version" in json.load(answer)
	PYTHON
	touch go
	wait_until 30 sh -c '[ "$(wc -l <names)" -ge 10105 ]'
	mkdir "$cache/large/last/new"
	wait_until 10 grep -x last/new names
	{ printf '%s\n' gone gone in in/deep last last/new && seq -f in/deep/%g 0 10099; } | sort | diff - <(sort names)
	seq -f large/in/deep/%g 0 10099 | LC_ALL=C sort >keys # for ls, too, these are two pages
	ctl ls --prefix large/in | diff keys -
	ctl ls -R large/in | diff <(echo large/in/deep/ && cat keys) -
}

a_stop_waits_for_the_command() {
	echo x >"$cache/stop"
	watching stop -- "${STUBBORN[@]}"
	has_begun
	kill $!
	wait_until 10 test -s signals
	touch go
	expect_status 143 wait $!
	"${IS_OVER[@]}"
}

# A second watch, which waits longer, says when the example has had its time.
the_example_of_the_manual_keeps_the_last_good_setting() {
	local example
	in_new_dir
	example=$(grep -rho 'coordctl watch .*--skip-empty.*app/limit.*' "$SOURCE/docs" | sort -u)
	expect_equal 1 "$(grep -c . <<<"$example")" "different examples: $example"
	printf '#!/bin/sh\necho "$* $(cat limit)" >>reloads\n' >systemctl
	printf '#!/bin/sh\ncat "$2" >>checked; grep -qx "[0-9]*" "$2"\n' >app
	chmod +x systemctl app
	ctl put app/limit 100
	PATH=$PWD:$PATH bash -c "exec ${example//\/etc\/app/$PWD}" &
	wait_until 10 lines_are reloads "reload app 100"
	ctl put app/limit ''
	coordctl watch -c --debounce 1.7 app/limit >seen 2>&1 &
	wait_until 10 test -s seen
	ctl rm app/limit
	wait_until 10 grep removed seen
	ctl put app/limit 2OO
	wait_until 10 grep 2OO checked
	lines_are limit 100
	ctl put app/limit 200
	wait_until 10 lines_are reloads "reload app 100 reload app 200"
}

# The watch begins at a moment that the test cannot see, so the value changes until the watch has noticed.
the_example_of_the_readme_reloads_after_a_change() {
	in_new_dir
	printf '#!/bin/sh\necho "$*" >>reloads\n' >systemctl
	chmod +x systemctl
	PATH=$PWD:$PATH bash -c "exec $(grep '^coordctl watch ' "$SOURCE/README.md")" &
	wait_until 20 eval 'ctl put app/limit "$RANDOM" && grep -x "reload app" reloads'
}

a_failed_command_is_repeated_with_the_newest_value() {
	ctl put again 1
	watching -1 --retry 0.05 again -- sh -c 'echo "$COORDFS_VALUE" >>tries; [ -e go ] && cat'
	wait_until 10 sh -c '[ "$(wc -l <tries)" -ge 2 ]'
	ctl put again 2
	wait_until 10 grep -x 2 tries
	touch go
	wait $!
	lines_are seen 2
}

# The retry is far away, so a change brings the next run. The command must hear of a name that it may have dealt with.
a_failed_command_gets_the_names_again() {
	ctl put owed/a 1
	watching --retry 1h owed -- sh -c 'names=$(paste -s -d ,); echo "$names"; [ "$names" != a ] && [ "$names" != a,b ]'
	sees a
	ctl put owed/b 1
	sees "a a,b"
	ctl rm owed/b
	sees "a a,b a,b"
	ctl put owed/c 1
	sees "a a,b a,b a,b,c"
	ctl put owed/d 1
	sees "a a,b a,b a,b,c d"
}

a_command_that_hangs_has_failed() {
	ctl put hangs 1
	expect_status 124 ctl watch -c1 --max-time 0.1 hangs -- sh -c 'trap "exit 0" TERM; sleep 600 & wait'
}

a_burst_of_changes_is_one() {
	local began n
	began=$(now_ms)
	watching --debounce 1.5 burst -- paste -s -d ,
	for n in 1 2 3 4; do
		sleep 0.15 # longer than the default
		ctl put "burst/$n" x
	done
	since_then "$began" 1400
	sees 1,2,3,4
}

steady_changes_do_not_put_the_command_off() {
	watching --debounce 0.25 steady
	wait_until 10 sh -c 'coordctl put steady $$ && test -s seen'
	ctl put steady last
	wait_until 10 grep -x last seen
}

cache=$(mnt 1)/cache

cluster_up 2
run_cases \
	a_name_that_is_made_again_is_not_seen_empty \
	links_are_followed \
	a_refusal_of_the_value_ends_no_watch \
	a_value_is_read_in_pieces \
	pieces_of_two_versions_are_not_joined \
	a_refusal_of_the_directory_repeats_no_name \
	a_subdirectory_that_cannot_be_listed_is_named_once \
	a_new_mode_or_owner_is_a_change \
	a_missing_directory_is_named_once \
	a_directory_is_watched \
	no_last_state_of_a_tree_is_missed \
	a_large_directory_is_watched \
	a_stop_waits_for_the_command \
	the_example_of_the_manual_keeps_the_last_good_setting \
	the_example_of_the_readme_reloads_after_a_change \
	a_failed_command_is_repeated_with_the_newest_value \
	a_failed_command_gets_the_names_again \
	a_command_that_hangs_has_failed \
	a_burst_of_changes_is_one \
	steady_changes_do_not_put_the_command_off
