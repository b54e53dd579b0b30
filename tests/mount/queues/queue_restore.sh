#!/usr/bin/env bash
# queue_restore.sh - a queue survives a mistake: by the setting protect, or by coordctl queue restore.
#
# released_data.sh has the backups of all releases, and store_backup.sh the jobs in Redis.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

cluster_up 3 --ttl $((20 * SLOW))s

# A client mount has no data to back up.
need_server() { [ -z "${COORDFS_ON_CLIENTS:-}" ] || skip "the backup is a server's"; }

fail_one() { expect_failure ctl queue run -1 "$1" -- sh -c 'echo no such file >&2; exit 3'; } # NAME

depth_is() { [ "$(queue_attribute 2 "$1" depth)" = "$2" ]; } # NAME COUNT

# restores NAME COUNTS [OPTION...]: those that are not 0.
restores() {
	coordctl "${@:3}" --json queue restore backup "$1" >counts 2>said
	jq -e "with_entries(select(.value != 0)) == $2" counts
}

# Prints all that a restore keeps.
describe() { # NAME
	stat -c '%a %u:%g' "$(queue 2 "$1")"{,@dead}
	jq -c --arg name "$1" '.queues[] | select(.name | split("@")[0] == $name) | [.name, .backoff_ms, .max_deliveries, .protect, .rate, .max_depth]' \
		"$(mnt 2)/status/queues"
	ctl --json queue delayed "$1" | jq -c '.messages[] | del(.id)'
	ctl --json queue dead "$1" | jq -c '.messages[] | del(.id)'
	ctl --json queue show "$1" "$(ctl --json queue dead "$1" | jq -r '.messages[0].id')" | jq -c 'del(.id)'
}

# --- protect ------------------------------------------------------------------------------------

# Checks J39.
no_program_removes_a_protected_queue() {
	local jobs name
	in_new_dir
	jobs=$(queue 2 guarded)
	ctl queue set --protect yes --max-deliveries 1 guarded
	ctl queue push guarded dies a b
	fail_one guarded
	wait_until 10 depth_is guarded@dead 1
	touch "$(queue 2 plain)"
	for name in guarded guarded@dead; do
		echo new >"$name"
		tar -cf list.tar "$name"
		expect_failure rm -f "$(queue 2 "$name")" 2>said
		grep 'Operation not permitted' said
		expect_failure mv "$(queue 2 "$name")" "$(queue 2 renamed)"
		expect_failure mv "$(queue 2 plain)" "$(queue 2 "$name")"
		expect_failure install "$name" "$(queue 2 "$name")"
		expect_failure mv "$name" "$(queue 2 "$name")"
		expect_failure tar -C "${jobs%/*}" -xf list.tar
		if command -v node >/dev/null; then
			expect_failure node -e 'require("fs").cpSync(...process.argv.slice(1))' "$name" "$(queue 2 "$name")" 2>said
			grep EPERM said
		fi
		truncate -s 0 "$(queue 2 "$name")"
		: >"$(queue 2 "$name")"
	done
	for name in peek drain batch delayed wait; do
		expect_failure rm "$jobs@$name"
		expect_failure mv "$jobs@$name" "$(queue 2 renamed)"
	done
	expect_equal "a b dies 1" "$(cat "$jobs"{,@dead}@peek | xargs) $(attribute protect "$jobs")" "the jobs and the setting"
}

coordctl_still_purges_and_deletes_it() {
	ctl queue set --protect yes doomed
	ctl queue push doomed a
	expect_equal "1 message" "$(ctl queue purge doomed)" "the purge"
	ctl_on 2 queue delete doomed
	absent "$(queue 2 doomed)"
	ctl queue set --protect yes freed
	ctl queue set --protect no freed
	rm "$(queue 3 freed)"
}

# --- queue restore ------------------------------------------------------------------------------

# Checks J40.
a_queue_comes_back_as_it_was() {
	local id
	need_server
	in_new_dir
	ctl queue set --max-deliveries 1 accounts
	ctl queue push --unique gone accounts dies
	fail_one accounts
	wait_until 10 depth_is accounts@dead 1
	ctl queue set --max-deliveries 7 --backoff 1h --max-depth 20 --protect yes accounts
	ctl queue set --max-depth 9 accounts@dead
	ctl queue push accounts 'put off'
	id=$(curl -sf --unix-socket "$COORDFS_SOCKET" http://localhost/queue/pop -d '{"queue_name":"accounts","timeout":60}' | jq .id)
	curl -sf --unix-socket "$COORDFS_SOCKET" http://localhost/queue/nack -d "{\"queue_name\":\"accounts\",\"id\":$id,\"failed\":false,\"delay\":9000}"
	ctl queue push --delay 30d --unique ann accounts 'delete Ann'
	ctl queue push --at @4102444800 accounts 'in 2100'
	[ "$(id -u)" != 0 ] || chown 1234:5678 "$(queue 1 accounts)"
	chmod 640 "$(queue 1 accounts)"
	describe accounts >before
	ctl queue push accounts retried
	fail_one accounts
	ctl queue push accounts 'in flight' '' $'two\nlines'
	ctl queue push --unique bob accounts keyed
	{ printf '\0\377' && head -c $(((960 << 10) - 2)) /dev/urandom; } >largest
	ctl queue push --whole accounts <largest
	{ read -r _ && ctl backup backup; } <"$(queue 1 accounts)"
	ctl queue delete accounts
	restores accounts '{waiting: 6, delayed: 3, dead: 1}' --socket "$(socket 3)"
	expect_no_output "warnings" cat said
	describe accounts | diff before -
	ctl --json queue push --unique ann accounts again | jq -e .duplicate
	ctl --json queue push --unique bob accounts again | jq -e .duplicate
	cmp <(printf 'in flight\n\ntwo\nlines\nkeyed\n' && cat largest && printf '\nretried\n') "$(queue 2 accounts@peek)"
	ctl queue requeue accounts
	ctl --json queue push --unique gone accounts again | jq -e .duplicate
}

a_delay_that_has_ended_meanwhile_is_over() {
	need_server
	in_new_dir
	ctl queue set --paused yes soon
	ctl queue push --delay 1s soon job
	ctl backup backup
	wait_until 10 depth_is soon 1
	ctl queue delete soon
	ctl queue restore - soon <backup 2>said
	grep 'the queue is paused, as in the backup' said
	wait_until 10 depth_is soon 1
	ctl queue delete soon
	ctl queue restore <(cat backup) soon
	wait_until 10 depth_is soon 1
}

a_queue_that_exists_again_keeps_its_jobs_and_settings() {
	need_server
	in_new_dir
	ctl queue set --backoff 17s --rate 5/m --whole-lines yes again
	chmod 600 "$(queue 1 again)"
	ctl queue push again a b
	ctl queue push --unique key again old
	ctl backup backup
	rm "$(queue 1 again)"
	ctl queue set --max-depth 1 again
	ctl queue push --unique key again new
	restores again '{waiting: 2, key_taken: 1}'
	lines_are "$(queue 2 again@peek)" "new a b"
	expect_equal "1 0" "$(queue_attribute 2 again max_depth) $(queue_attribute 2 again backoff)" "the settings"
	grep 'keeps its rights. The backup has .* the mode 0600' said
	sed -n 's/.*For those of the backup: //p' said | sh -e
	expect_equal "0 17 5/m" "$(for name in max_depth backoff rate; do queue_attribute 2 again $name && echo; done | xargs)" "the old settings"
	ctl queue delete again # the cluster forgets what it has added
	restores again '{waiting: 3}'
}

# The backlog does not stay in memory. After a killed run, two run at once.
# Checks J41.
an_interrupted_or_repeated_restore_adds_no_job_twice() {
	local run
	need_server
	in_new_dir
	{ seq 20000 && seq -f %050000.0f 240; } >expected
	cat expected >"$(queue 1 long)"
	ctl backup backup
	rm "$(queue 1 long)"
	mkdir tmp
	TMPDIR=tmp coordctl queue restore backup long &
	run=$!
	wait_until 30 test -s "$(queue 2 long)"
	kill -KILL "$run"
	wait "$run" || true # killed
	note "$(queue_attribute 2 long depth) of 20240 jobs before the kill"
	expect_no_output "temporary files" ls -A tmp
	ctl_on 2 queue restore backup long &
	ctl_on 3 --json queue restore backup long | jq -e '.earlier > 0 and .earlier + .waiting == 20240'
	wait $!
	script -qec 'coordctl queue restore backup long' /dev/null </dev/null >screen
	grep -a '20240 of 20240 jobs sent' screen
	grep -a '20240 jobs are left out, as a restore of the last hour' screen
	cmp expected "$(queue 2 long@peek)"
	ctl queue delete long
}

a_bad_backup_or_name_changes_nothing() {
	need_server
	in_new_dir
	ctl queue push checked a
	ctl backup backup
	ctl queue delete checked
	head -c -4 backup >short
	expect_status 125 ctl queue restore short checked
	expect_status 125 ctl queue restore missing checked
	expect_status 125 ctl queue restore backup unknown 2>said
	grep 'the backup has no queue unknown' said
	expect_status 2 ctl queue restore backup checked@dead
	absent "$(queue 1 checked)"
	absent "$(queue 1 unknown)"
}

run_cases no_program_removes_a_protected_queue coordctl_still_purges_and_deletes_it \
	a_queue_comes_back_as_it_was a_delay_that_has_ended_meanwhile_is_over a_queue_that_exists_again_keeps_its_jobs_and_settings \
	a_bad_backup_or_name_changes_nothing an_interrupted_or_repeated_restore_adds_no_job_twice
