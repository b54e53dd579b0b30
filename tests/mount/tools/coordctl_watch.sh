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
	install -m 644 new "$cache/conf"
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

cache=$(mnt 1)/cache

cluster_up 2
run_cases \
	a_name_that_is_made_again_is_not_seen_empty \
	links_are_followed \
	a_directory_is_watched \
	a_stop_waits_for_the_command
