#!/usr/bin/env bash
# replaced_names.sh - a node that is cut off, or has just started, never acts on a link or directory that was replaced meanwhile.
# shellcheck disable=SC2016 # the inner shells expand their variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/answers.sh
. "$SOURCE/tests/lib/answers.sh"
# shellcheck source=tests/lib/net.sh
. "$SOURCE/tests/lib/net.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

net_cluster_up --ttl $((2 + SLOW / 3))s --timeo $((60 * SLOW))s

ctl_on_3() { "$BUILD/coordctl" --socket "$cluster/node3/http.sock" "$@"; }

post_on_3() { curl -s -m $((30 * SLOW)) --unix-socket "$cluster/node3/http.sock" -d "$2" "http://localhost$1"; } # PATH BODY

has_no_lease() { [ "$(raft 3 .lease_ms)" = 0 ]; }

# make_tree NAME: sets `here` to the directory on node 3, which has seen all of it, and `there` to that on node 1.
make_tree() {
	join_again 3
	wait_until 30 serves 3
	here=$(mnt 3)/cache/$1 there=$(mnt 1)/cache/$1
	mkdir -p "$there"/{live,next}/sub
	echo old | tee "$there"/{v1,live/{v,sub/v,removed,moved}} "$work/outside1" >/dev/null
	echo new | tee "$there"/{v2,next/{v,sub/v,removed,moved,added}} "$work/outside2" >/dev/null
	ln -s v1 "$there/link"
	ln -s live "$there/dirlink"
	ln -s "$work/outside1" "$there/outlink"
	find "$there" -type f -exec sync {} +
	ls -lR "$here" >/dev/null
}

replace_names() {
	ln -s -f -T v2 "$there/link"
	ln -s -f -T "$work/outside2" "$there/outlink"
	mv "$there/live" "$there/former"
	mv "$there/next" "$there/live"
}

cut_node_3_off() {
	cut_off 3
	wait_until 20 has_no_lease
	wait_until 20 has_no_session 1 3
}

waits_or_has_ended() { is_gone "$1" || grep -q 'request_wait_answer\|fuse' "/proc/$1/wchan"; } # PID

# ask WHO PATTERN COMMAND...: returns when the command waits for the mount, or has ended.
ask() {
	wanted[$1]=$2
	(set +x && exec "${@:3}" >"$work/answer-$1" 2>&1) &
	process[$1]=$!
	wait_until 20 waits_or_has_ended $!
}

# Checks V2, V25.
reads_wait_for_the_new_names() {
	make_tree reads
	cut_node_3_off
	replace_names
	ask link new cat "$here/link"
	ask outside new cat "$here/outlink"
	ask directory new cat "$here/live/v"
	ask below new cat "$here/live/sub/v"
	ask both new cat "$here/dirlink/v"
	ask target v2 readlink "$here/link"
	ask entered '*Stale file handle' env -C "$here/live" cat v
	expect_status 125 ctl_on_3 get reads/live/v
	expect_equal timeout "$(post_on_3 /cache/read '{"key":"reads/live/v"}' | jq -r .error)" "the answer over HTTP"
	ask added '@(new|*timed out)' cat "$here/live/added"
	join_again 3
	wait_until 30 test -e "$here/former/v" # the old directory is found under its new name meanwhile
	all_answers_are_right
	expect_equal "old old" "$(cat "$here"/former/{v,sub/v} | xargs)" "the values in the moved directory"
	appears 3 no_inotify 'kernel: on .*a directory was renamed'
}

# make_names PREFIX: makes one name of each kind on node 1, with what the links among them need beside it.
make_names() {
	local at base=${1##*/}
	at=$(value 1 "$1")

	mkdir "$at"{directory,.dir}
	echo old | tee "$at"{value,.old} >/dev/null
	echo new >"$at.new"
	sync "$at"{value,.old,.new}
	ln -s "$base.old" "${at}to-value"
	ln -s "$base.dir" "${at}to-directory"
	ln -s "${base}to-value" "${at}to-link"
	ln -s "$base.none" "${at}to-nothing"
	ln -s "${base}to-itself" "${at}to-itself"
	ln -s "$work/outside1" "${at}to-outside"
}

# each_key_gives PATTERN KEY...
each_key_gives() {
	local key

	for key in "${@:2}"; do
		wanted[${key//\//-}]=$1
		post_on_3 /cache/read "{\"key\":\"$key\",\"follow\":true}" >"$work/answer-${key//\//-}" &
		process[${key//\//-}]=$!
	done
	all_answers_are_right
}

# An error that was right for the old name is an old answer, too.
# Checks V2.
no_kind_of_old_name_decides_a_read_over_http() {
	local -a prefixes=(top- kinds/ kinds/dirlink/) keys=()
	local prefix kind

	make_tree kinds
	for prefix in "${prefixes[@]}"; do
		make_names "$prefix"
	done
	ls "$here" # the node has caught up
	cut_node_3_off
	for prefix in "${prefixes[@]}"; do
		for kind in missing value directory to-{value,directory,link,nothing,itself,outside}; do
			rm -rf "$(value 1 "$prefix$kind")"
			ln -s "${prefix##*/}.new" "$(value 1 "$prefix$kind")"
			keys+=("$prefix$kind")
		done
	done
	each_key_gives '*"error":"timeout"*' "${keys[@]}"
	join_again 3
	each_key_gives '*@("value":"new|"error":"timeout")*' "${keys[@]}"
	wait_until 30 serves 3
	each_key_gives '*"value":"new*' "${keys[@]}"
}

# Checks V2.
no_route_answers_from_an_old_name() {
	make_tree routes
	make_names route-
	ls "$here" # the node has caught up
	cut_node_3_off
	replace_names
	rm -r "$(value 1 route-)"{value,directory,to-value} "$there/live/sub"
	python3 "$SOURCE/tests/mount/cache/every_route.py" "$cluster/node3/http.sock" \
		route-{value,directory,to-value,value/below} routes/live/{v,sub,added} >"$work/answers" &
	wait_until 30 grep '^timeout /cache/list .*/added' "$work/answers" # some changes wait for longer
	expect_no_output "other answers" sed '/^timeout /d' "$work/answers"
	join_again 3
	wait $!
	wait_until 30 serves 3
	expect_equal old "$(cat "$here/former/v")" "the value in the moved directory"
	expect_failure test -e "$here/former/added"
}

# The requests before the open are answered at once, or when the node counts as cut off.
waits_in_open() { grep -q do_dentry_open "/proc/$1/stack"; } # PID

a_waiting_open_is_not_misled_by_another_name_of_the_value() {
	make_tree twins
	ln "$there/v1" "$there/twin"
	cat "$here/twin"
	cut_node_3_off
	mv "$there/v2" "$there/v1"
	stat "$here/v1"
	ask replaced '@(new|*Stale file handle)' cat "$here/v1"
	wait_until 20 waits_in_open "${process[replaced]}"
	expect_equal 4 "$(within 5000 stat -c %s "$here/twin")" "the size by the other name"
	join_again 3
	all_answers_are_right
	expect_equal old "$(cat "$here/twin")" "the value by the other name"
}

# Checks V2.
changes_leave_the_moved_directory_alone() {
	make_tree changes
	cut_node_3_off
	replace_names
	ask append '' dd if="$work/outside2" of="$here/live/v" oflag=append conv=notrunc,fsync status=none
	ask mode '' chmod 700 "$here/live/sub"
	ask remove '?(*timed out)' unlink "$here/live/removed"
	join_again 3
	all_answers_are_right
	expect_equal "new new" "$(xargs <"$there/live/v")" "the value in the new directory"
	expect_equal "old old" "$(cat "$there"/former/{v,removed} | xargs)" "the values in the moved directory"
	expect_equal "755 700" "$(stat -c %a "$there"/{former,live}/sub | xargs)" "the modes"
}

# Checks V2.
no_call_reaches_an_open_value_by_its_old_name() {
	local name

	make_tree open
	for name in mode size ttl own; do
		echo old >"$there/live/$name"
		echo new >"$there/next/$name"
	done
	exec 5<"$here/live/mode" 6<"$here/live/size" 7<"$here/live/ttl" 8<"$here/live/own"
	cut_node_3_off
	replace_names
	stat "$here"/live/{mode,size,ttl,own}
	ask mode '' perl -e 'chmod 0600, $ARGV[0] or die $!' "$here/live/mode"
	ask size '' perl -e 'truncate $ARGV[0], 1 or die $!' "$here/live/size"
	ask ttl '' setfattr -n user.coordfs.ttl -v 3600 "$here/live/ttl"
	ask descriptor '' python3 -c 'import os; os.fchmod(8, 0o600)'
	join_again 3
	all_answers_are_right
	expect_equal "644 600 600 644" "$(stat -c %a "$there"/{former,live}/{mode,own} | xargs)" "the modes"
	expect_equal "4 1" "$(stat -c %s "$there"/{former,live}/size | xargs)" "the sizes"
	expect_equal 0 "$(getfattr --only-values -n user.coordfs.ttl "$there/former/ttl")" "the ttl of the moved value"
}

# Checks V13.
stat_and_listings_show_what_the_node_knew_last() {
	make_tree shown
	cut_node_3_off
	replace_names
	within 5000 ls -l "$here" >"$work/listed"
	grep ' link -> v1$' "$work/listed"
	grep 'guess="link_is_only_shown"} [1-9]' "$(mnt 3)/status/metrics"
	within 5000 ls -l "$here/live" "$here/dirlink/" >"$work/listed"
	expect_failure grep added "$work/listed"
	expect_equal "4 4" "$(within 5000 stat -L -c %s "$here/live/sub/v" "$here/link" | xargs)" "the sizes"
	expect_equal timeout "$(post_on_3 /cache/list '{"key":"shown"}' | jq -r .error)" "the listing over HTTP"
	join_again 3
}

a_working_directory_that_kept_its_name_can_move_later() {
	make_tree kept
	cd "$here/live" || return
	cut_node_3_off
	stat "$here/live"
	join_again 3
	expect_equal old "$(cat v)" "the value after the node is back"
	mv "$there/live" "$there/former"
	wait_until 20 test -e "$here/former/v"
	expect_equal old "$(cat v)" "the value after the move"
}

times_out() { # COMMAND...
	expect_failure "$@" >"$work/said" 2>&1
	grep 'timed out' "$work/said"
}

# Checks V3.
a_node_that_has_just_started_shows_nothing() {
	local dir

	make_tree started
	echo job >"$(queue 1 started)"
	[ -n "${COORDFS_ON_CLIENTS:-}" ] || ctl_on_3 backup "$work/backup" # the node then starts from a snapshot
	net_stop_all 3
	replace_names
	cut_off 3
	net_start 3
	wait_until 20 test -e "$(mnt 3)/status/raft"
	for dir in cache queues locks cache/started; do
		times_out ls "$(mnt 3)/$dir"
	done
	times_out stat "$here/v1"
	times_out cat "$here/link"
	times_out cat "$here/live/v"
	expect_equal timeout "$(post_on_3 /cache/list '{}' | jq -r .error)" "the listing over HTTP"
	join_again 3
	wait_until 30 serves 3
	expect_equal "new new" "$(cat "$here"/{link,live/v} | xargs)" "the values"
}

run_cases \
	reads_wait_for_the_new_names \
	no_kind_of_old_name_decides_a_read_over_http \
	no_route_answers_from_an_old_name \
	a_waiting_open_is_not_misled_by_another_name_of_the_value \
	changes_leave_the_moved_directory_alone \
	no_call_reaches_an_open_value_by_its_old_name \
	stat_and_listings_show_what_the_node_knew_last \
	a_working_directory_that_kept_its_name_can_move_later \
	a_node_that_has_just_started_shows_nothing
