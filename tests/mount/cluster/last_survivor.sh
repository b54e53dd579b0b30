#!/usr/bin/env bash
# last_survivor.sh - two of three nodes are lost for good. The directory of the third gives a backup, and that a new cluster.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

cluster_up 3

has_applied() { [ "$(raft "$1" .applied)" -ge "$2" ]; } # NODE INDEX

a_directory_that_is_in_use_or_of_no_node_is_refused() {
	in_new_dir
	expect_status 125 ctl backup --dir "$cluster/node3" backup 2>"$work/said"
	grep "its coordd runs: stop it first" "$work/said"
	expect_status 125 ctl backup --dir "$work" backup 2>"$work/said"
	grep "not the directory of a node" "$work/said"
	expect_no_output "files that are left" ls -A
}

a_read_only_directory_is_refused_with_a_way_out() {
	in_new_dir
	unshare -m mount -o bind,ro . . || skip "cannot mount in a namespace"
	# shellcheck disable=SC2016 # for the inner shell
	expect_status 125 unshare -m sh -ec 'mount -o bind,ro "$1" "$1"; "$0" backup --dir "$1" backup' \
		"$BUILD/coordctl" "$cluster/node3" 2>"$work/said"
	grep "read-only: copy the directory" "$work/said"
}

a_backup_goes_through_a_pipe() {
	local -x TMPDIR=$work/tmp
	local target restore=(ctl restore - --listen "127.0.0.1:$((port + 8))" --dir)
	in_new_dir
	mkdir "$TMPDIR"
	head -c 300000 /dev/urandom | dd of="$(mnt 1)/cache/large" conv=fsync status=none
	ctl backup - 2>"$work/said" | tee piped | "${restore[@]}" whole 2>"$work/warned"
	grep 'revoked after the backup are valid again' "$work/warned"
	grep 'tokens work in both clusters' "$work/warned"
	grep "all up to entry [0-9]* of the log, $(stat -c %s piped) bytes" "$work/said"
	head -c -1 piped | expect_status 125 "${restore[@]}" cut
	[ ! -e cut ]
	for target in piped missing; do
		ln -sf $target link
		expect_status 125 ctl backup link 2>"$work/said"
		grep 'link is a symbolic link.* or - for standard output' "$work/said"
		expect_equal $target "$(readlink link)" "the link"
	done
	expect_status 125 ctl backup - >/dev/full 2>"$work/said"
	grep 'cannot be written: No space' "$work/said"
	TMPDIR=$work/missing expect_status 125 ctl backup - >nothing 2>"$work/said"
	grep 'set TMPDIR' "$work/said"
	expect_status 125 ctl backup --dir "$cluster/node3" - >>nothing
	[ ! -s nothing ]
	expect_no_output "temporary files" ls -A "$TMPDIR"
}

# restored NAME [FILE]: starts a cluster from the backup NAME or FILE, which has all that the old one has acknowledged.
restored() {
	local -x COORDFS_SOCKET=$work/$1.new/http.sock
	ctl restore "${2:-$1}" --dir "$work/$1.new" --listen "127.0.0.1:$((port + 8))"
	coordd --dir "$work/$1.new" --secret-file "$cluster/secret" --http off 2>>"$work/new.log" &
	wait_until 20 ctl status
	expect_equal "1 2 3 4" "$(ctl --json queue peek jobs | jq -r '.messages[].message' | xargs)" "messages"
	curl -sf --unix-socket "$COORDFS_SOCKET" -d '{"key":"setting"}' http://any/cache/read | jq -e '.value == "new\n"'
	[ "$(ctl lock run -n held -- printenv COORDFS_TOKEN)" -gt "$(token_of holder)" ] || fail "an old token"
	ctl lock run -n leased -- true
	kill $!
	wait $!
}

# token_grows BACKUP NAME: restores the cluster NAME, whose fencing tokens exceed `last`, and makes the backup NAME of it.
token_grows() {
	local -x COORDFS_SOCKET=$PWD/$2.new/http.sock
	local token

	ctl restore "$1" --dir "$2.new" --listen "127.0.0.1:$((port + 8))"
	coordd --dir "$PWD/$2.new" --secret-file "$cluster/secret" --http off 2>>"$work/new.log" &
	wait_until 20 ctl status
	token=$(ctl lock run fence -- printenv COORDFS_TOKEN)
	[ "$token" -gt "$last" ] || fail "$2: the token $token follows $last"
	curl -sf --unix-socket "$COORDFS_SOCKET" -d '{"lock_id":"fence","client_id":"a","timeout":60}' http://any/lock/acquire >granted
	last=$(jq -r .token_string granted)
	[ "$last" -gt $((1 << 53)) ]
	grep "\"token\":$last," granted
	expect_equal "$last" "$(ctl --json lock list | jq -r '.locks[] | select(.name == "fence") | .token_string')" "the token in the report"
	ctl backup "$2"
	kill $!
	wait $!
}

# Checks L7, L21.
tokens_grow_after_every_restore() {
	in_new_dir
	ctl backup oldest
	last=$(ctl lock run fence -- printenv COORDFS_TOKEN)
	token_grows oldest first
	token_grows oldest second
	token_grows first third
	token_grows oldest fourth
}

# The queue is in the backup, so it keeps its serial number.
a_job_that_the_backup_lacks_is_not_done() {
	local saved lost newer
	in_new_dir
	ctl queue set --keep-results 1h batch
	saved=$(ctl --json queue push batch saved | jq -r .id)
	ctl backup before
	lost=$(ctl --json queue push batch lost | jq -r .id)
	ctl restore before --dir new --listen "127.0.0.1:$((port + 8))"
	local -x COORDFS_SOCKET=$PWD/new/http.sock
	coordd --dir "$PWD/new" --secret-file "$cluster/secret" --http off 2>>"$work/new.log" &
	wait_until 20 ctl status
	newer=$(ctl --json queue push batch newer | jq -r .id)
	ctl queue run -n batch -- cat
	ctl queue wait batch "$saved" "$newer"
	expect_status 125 ctl --json queue wait batch "$lost" >fates
	jq -e '.unknown == 1 and .removed == 0' fates
	expect_status 125 ctl --json queue wait --results batch "$saved" "$lost" "$newer" >fates
	expect_equal "done unknown done" "$(jq -r .fate fates | xargs)" "the fates"
	kill $!
	wait $!
}

the_last_node_has_all_that_was_acknowledged() {
	in_new_dir
	seq 2 >"$(queue 1 jobs)"
	ctl_on 3 backup "$work/early" # node 3 takes a snapshot, and node 2 has only a log
	seq 3 4 >"$(queue 1 jobs)"
	echo new | dd of="$(mnt 1)/cache/setting" conv=fsync status=none
	hold holder 1 held
	curl -sf --unix-socket "$COORDFS_SOCKET" -d '{"lock_id":"leased","lease_id":"l","ttl":"3d"}' http://any/lock/acquire | jq -e .granted
	wait_until 10 has_applied 2 "$(raft 1 .applied)"
	wait_until 10 has_applied 3 "$(raft 1 .applied)"
	mc kill 1
	mc kill 2
	wait_until 20 eval "[ \$(raft 3 .lease_ms) = 0 ]"
	expect_status 125 ctl_on 3 backup refused 2>"$work/said"
	grep "coordctl backup --dir" "$work/said"
	mc stop 3
	COORDFS_SOCKET='' ctl backup --dir "$cluster/node3" stopped
	restored stopped
	ctl backup --dir "$cluster/node2" killed
	restored killed
	ctl backup --dir "$cluster/node3" - | restored piped -
	mc up # the directories are still of use
	expect_equal new "$(cat "$(mnt 3)/cache/setting")" "value"
}

run_cases \
	a_directory_that_is_in_use_or_of_no_node_is_refused \
	a_read_only_directory_is_refused_with_a_way_out \
	a_backup_goes_through_a_pipe \
	tokens_grow_after_every_restore \
	a_job_that_the_backup_lacks_is_not_done \
	the_last_node_has_all_that_was_acknowledged
