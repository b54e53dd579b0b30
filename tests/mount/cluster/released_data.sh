#!/usr/bin/env bash
# released_data.sh - the data directory and the backup of the last release open, with all that they hold. older_data.sh has the others.
#
# Each archive in released/ has a node's directory, as a kill has left it, and a backup. From 0.4.0 on, it also has the
# client tokens that were made, from 0.5.0 on leases and cron jobs, and from 0.8.0 on histories and protected queues. To add one
# for a release:
#
#   COORDFS_BUILD=ITS-BUILD tests/mount/cluster/released_data.sh save tests/mount/cluster/released/COMMIT.tar.xz

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

need_fuse
port=$(free_port)
tree=$work/mnt
JOBS=3000
LAST_RELEASE=94c2eff
BEFORE_0_4="71aaf2d 92b58b1 c66494a f4debc1"     # these archives lack what fill_more writes
BEFORE_0_5="$BEFORE_0_4 9f8e7fd"                 # and these what fill_leases and fill_cron write
BEFORE_0_8="$BEFORE_0_5 ad77e8a d4868f2 8898229" # and these what fill_kept writes
DUE=4102444800                                   # in the year 2100
(umask 077 && echo the-secret-of-these-archives >"$work/secret")

start() { # DIR OPTION...
	"$COORDFS_COORDD" --dir "$1" --mount "$tree" --secret-file "$work/secret" --listen "127.0.0.1:$port" \
		--http "127.0.0.1:$((port + 1))" --snapshot-log 64K "${@:2}" 2>"$work/said" &
	pid=$!
	socket=$1/http.sock
	wait_until 10 test -d "$tree/locks"
	flock "$tree/locks/ready" true
}

stop() {
	kill "$pid"
	wait "$pid"
}

ctl() { "$BUILD/coordctl" --socket "$socket" "$@"; }

jobs_from() { seq -f "job %.0f of a queue that is in a snapshot and in the log" "$1" "$JOBS"; } # FIRST

large() { seq 20000; }

fill() { # PREFIX
	printf 'dies\nwaits\n' >"$tree/queues/$1-failing"
	setfattr -n user.coordfs.max_deliveries -v 1 "$tree/queues/$1-failing"
	expect_failure ctl queue run -1 "$1-failing" -- false
	wait_until 10 test -s "$tree/queues/$1-failing@dead"
	mkdir "$tree/cache/$1"
	large >"$tree/cache/$1/large"
	echo private >"$tree/cache/$1/größe"
	chmod 640 "$tree/cache/$1/größe"
	sync "$tree/cache/$1"/*
}

is_filled() { # PREFIX
	expect_equal waits "$(cat "$tree/queues/$1-failing@peek")" "the job behind the dead one"
	expect_equal dies "$(timeout $((10 * SLOW)) head -n 1 "$tree/queues/$1-failing@dead")" "the dead letter"
	expect_equal 1 "$(attribute max_deliveries "$tree/queues/$1-failing")" "max_deliveries"
	cmp <(large) "$tree/cache/$1/large"
	expect_equal "private 640" "$(cat "$tree/cache/$1/größe") $(stat -c %a "$tree/cache/$1/größe")" "value and mode"
}

fill_more() { # PREFIX
	(umask 077 && ctl --json token --client --name "$1" --allow "read:cache/$1/" --quota 1M | jq -er .token >"$work/$1.token")
	flock "$tree/locks/$1-permanent" chmod 640 "$tree/locks/$1-permanent"
	ln -s größe "$tree/cache/$1/symbolic"
	ln "$tree/cache/$1/large" "$tree/cache/$1/hard"
	ctl queue push --at "@$DUE" "$1-delayed" later
}

# The token lets a client in, and its rule still holds.
token_works() { # PREFIX
	local client mount=$work/mnt-client
	chmod 600 "$work/saved/$1.token"
	"$COORDFS_COORDD" --dir "$work/saved/client-$1" --mount "$mount" --connect "127.0.0.1:$port" \
		--client-token "$work/saved/$1.token" 2>"$work/client-said" &
	client=$!
	wait_until 10 test -d "$mount/cache/$1"
	expect_equal private "$(cat "$mount/cache/$1/größe")" "the value on a client"
	expect_failure mkdir "$mount/cache/$1/denied"
	kill "$client"
	wait "$client"
}

has_more() { # PREFIX
	ctl token list | grep -E "^$1 .* never .* read:cache/$1/"
	ctl --json token list | jq -e --arg name "$1" '.tokens[] | select(.name == $name) | .quota == 1048576'
	token_works "$1"
	expect_equal "640 free" "$(stat -c %a "$tree/locks/$1-permanent") $(attribute mode "$tree/locks/$1-permanent")" "the permanent lock"
	expect_equal "größe private" "$(readlink "$tree/cache/$1/symbolic") $(cat "$tree/cache/$1/symbolic")" "the symbolic link"
	cmp <(large) "$tree/cache/$1/hard"
	echo changed >"$tree/cache/$1/hard"
	expect_equal "changed 2" "$(cat "$tree/cache/$1/large") $(stat -c %h "$tree/cache/$1/large")" "the other name of the hard link"
	expect_equal 0 "$(attribute depth "$tree/queues/$1-delayed")" "jobs that are due"
	curl -sf --unix-socket "$socket" http://localhost/queue/peek -d "{\"queue_name\":\"$1-delayed\",\"delayed\":true}" |
		jq -e --argjson due "$DUE" '[.messages[] | [.message, .due]] == [["later", $due]]'
}

# leased PREFIX PATH [FIELDS]: at the port, as a lease at the socket belongs to the user who has made it.
leased() { curl -s --fail-with-body "http://127.0.0.1:$((port + 1))$2" -d "{\"lease_id\":\"$1\"${3:+,$3}}"; }

# The tree keeps the answers, to compare them later.
fill_leases() { # PREFIX
	ctl queue push "$1-leased" job
	leased "$1" /lock/acquire "\"lock_id\":\"$1-leased\",\"ttl\":3600" >"$tree/cache/$1/grant"
	leased "$1" /queue/pop "\"queue_name\":\"$1-leased\",\"timeout\":10" >"$tree/cache/$1/job"
	leased "$1" /cache/hold "\"key\":\"$1-held\",\"value\":\"up\""
	sync "$tree/cache/$1"/{grant,job}
}

has_leases() { # PREFIX
	leased "$1" /lock/renew >"$work/answer"
	jq -e --slurpfile grant "$tree/cache/$1/grant" '.ttl == 3600 and [.locks[].token] == [$grant[0].token]' "$work/answer"
	expect_status 1 flock -n "$tree/locks/$1-leased" true
	expect_equal up "$(cat "$tree/cache/$1-held")" "the value of the lease"
	expect_equal 1 "$(attribute inflight "$tree/queues/$1-leased")" "jobs of the lease"
	leased "$1" /queue/ack "\"queue_name\":\"$1-leased\",\"id\":$(jq .id "$tree/cache/$1/job")"
	ctl queue wait -w $((10 * SLOW)) "$1-leased"
	leased "$1" /lease/end
	holds_nothing "$1"
}

holds_nothing() { # PREFIX
	flock -w $((10 * SLOW)) "$tree/locks/$1-leased" true
	wait_until 10 absent "$tree/cache/$1-held"
}

leases_have_ended() { # PREFIX
	holds_nothing "$1"
	expect_equal job "$(ctl queue pop -w $((10 * SLOW)) "$1-leased")" "the job of the lease"
}

runs_are() { [ "$(ctl --json cron log "$1" | jq -r .result | xargs)" = "$2" ]; } # JOB RESULTS

# run_cron PREFIX RESULTS: runs a job once more, after which its log has these results.
run_cron() {
	printf '%s\n' HOME=/ "# name: $1" "0 0 30 2 * echo output of $1" >"$work/crontab"
	"$BUILD/coordctl" --socket "$socket" cron --machine "$1" "$work/crontab" &
	wait_until 10 ctl cron run "$1"
	wait_until 10 runs_are "$1" "$2"
	kill $!
	wait $!
}

fill_cron() { # PREFIX
	run_cron "$1" "done"
	ctl cron pause "$1"
}

# The jobs in the archives are root's, and no other user may run them.
has_cron() { # PREFIX
	[ "$(id -u)" = 0 ] || return 0
	[[ $(ctl cron list) =~ paused\ +$1 ]]
	ctl cron log "$1" | grep "output of $1"
	ctl cron resume "$1"
	run_cron "$1" "done done"
}

fill_kept() { # PREFIX
	mkdir "$tree/cache/$1-kept"
	ctl history --keep 3650d "$1-kept/"
	ctl put "$1-kept/setting" former
	ctl put "$1-kept/setting" present
	large | ctl put "$1-kept/removed"
	rm "$tree/cache/$1-kept/removed"
	ctl queue set --protect yes "$1-protected"
}

# before_last_change KEY: prints what the value was then.
before_last_change() { ctl get --at "$(ctl history "$1" | awk 'NR == 2 { print $6 }')" "$1"; }

has_kept() { # PREFIX
	expect_equal former "$(before_last_change "$1-kept/setting")" "the former value"
	cmp <(large) <(before_last_change "$1-kept/removed")
	ctl put "$1-kept/setting" next
	expect_equal present "$(before_last_change "$1-kept/setting")" "the value before a new change"
	expect_failure rm "$tree/queues/$1-protected" 2>"$work/error"
	grep 'Operation not permitted' "$work/error"
}

has_depth() { [ "$(attribute depth "$tree/queues/jobs")" = "$1" ]; }

an_archive_is_saved() {
	start "$work/node" --id 1 --peers 1=127.0.0.1:7101
	fill early
	fill_more early
	fill_leases early
	fill_cron early
	fill_kept early
	jobs_from 1 >"$tree/queues/jobs"
	wait_until 10 compgen -G "$work/node/snap/[0-9]*" >/dev/null
	stop
	start "$work/node" --snapshot-log 64M
	fill late
	fill_more late
	fill_leases late
	fill_cron late
	fill_kept late
	head -n 1 "$tree/queues/jobs" >/dev/null
	wait_until 10 has_depth $((JOBS - 1))
	flock "$tree/locks/committed" true # behind the acknowledgement in the log
	kill -KILL "$pid"
	wait "$pid" || true # killed
	fusermount3 -uz "$tree"
	cp -a "$work/node" "$work/copy" # a backup takes a snapshot, after which no log is left to read
	start "$work/copy"
	ctl backup "$work/backup"
	stop
	tar -C "$work" --owner 0 --group 0 --exclude '*.sock' --exclude '*.pid' --exclude journal -cJf "$archive" node backup {early,late}.token
}

has_all() {
	is_filled early
	is_filled late
	cmp <(jobs_from 2) "$tree/queues/jobs@peek"
	echo new >"$tree/queues/jobs"
	cmp <(jobs_from 2 && echo new) <(cat "$tree/queues/jobs@drain")
}

unpack() { # ARCHIVE
	rm -rf "$work/saved"
	mkdir "$work/saved"
	tar -C "$work/saved" --no-same-owner -xf "$1"
}

is_among() { [[ " $2 " == *" $(basename "$1" .tar.xz) "* ]]; } # ARCHIVE COMMITS

archives=("$SOURCE/tests/mount/cluster/released/$LAST_RELEASE.tar.xz")
[ "$NAME" = released_data ] || mapfile -t archives < <(find "${archives[0]%/*}" -name '*.tar.xz' ! -name "$LAST_RELEASE.*" | sort)

# each_release COMMAND CHECK: runs the command for each archive, which is unpacked in $work/saved. CHECK is for its leases.
each_release() {
	local archive

	for archive in "${archives[@]}"; do
		unpack "$archive"
		"$1"
		has_all
		if ! is_among "$archive" "$BEFORE_0_4"; then
			has_more early
			has_more late
		fi
		if ! is_among "$archive" "$BEFORE_0_5"; then
			"$2" early
			"$2" late
			has_cron early
			has_cron late
		fi
		if ! is_among "$archive" "$BEFORE_0_8"; then
			has_kept early
			has_kept late
		fi
		stop
	done
}

open_directory() { start "$work/saved/node"; }

restore_backup() {
	"$BUILD/coordctl" restore "$work/saved/backup" --dir "$work/saved/new" --listen "127.0.0.1:$port"
	start "$work/saved/new"
}

directories_open() { each_release open_directory has_leases; }

# Checks C13.
backups_are_restored() { each_release restore_backup leases_have_ended; }

has_files() { # ARCHIVE PREFIX
	expect_equal "waits dies" "$(cat "queues/$2-failing"{,@dead} | xargs)" "the job and the dead letter"
	cmp <(large) "cache/$2/large"
	expect_equal "private 640" "$(cat "cache/$2/größe") $(stat -c %a "cache/$2/größe")" "value and mode"
	if ! is_among "$1" "$BEFORE_0_4"; then
		expect_equal größe "$(readlink "cache/$2/symbolic")" "the symbolic link"
		[ "cache/$2/hard" -ef "cache/$2/large" ]
		expect_equal later "$(cat "queues/$2-delayed@delayed")" "the delayed job"
	fi
	if ! is_among "$1" "$BEFORE_0_5"; then
		expect_equal job "$(cat "queues/$2-leased")" "the job of the lease"
		absent "cache/$2-held"
	fi
}

backups_become_ordinary_files() {
	local archive

	for archive in "${archives[@]}"; do
		unpack "$archive"
		"$BUILD/coordctl" restore "$work/saved/backup" --to "$work/saved/files"
		cd "$work/saved/files" || return
		cmp <(jobs_from 2) queues/jobs
		has_files "$archive" early
		has_files "$archive" late
		cd "$work" || return
	done
}

# Checks J40.
queues_of_backups_join_a_running_cluster() {
	local archive name

	start "$work/running" --id 1 --peers 1=127.0.0.1:7101
	for archive in "${archives[@]}"; do
		unpack "$archive"
		for name in jobs late-failing; do
			ctl queue restore "$work/saved/backup" "$name"
		done
		cmp <(jobs_from 2) "$tree/queues/jobs@peek"
		expect_equal "waits dies" "$(cat "$tree"/queues/late-failing{,@dead}@peek | xargs)" "the job and the dead letter"
		expect_equal 1 "$(attribute max_deliveries "$tree/queues/late-failing")" "max_deliveries"
		if ! is_among "$archive" "$BEFORE_0_4"; then
			ctl queue restore "$work/saved/backup" late-delayed
			ctl --json queue delayed late-delayed | jq -e --argjson due "$DUE" '[.messages[] | [.message, .due]] == [["later", $due]]'
		fi
		if ! is_among "$archive" "$BEFORE_0_5"; then
			ctl queue restore "$work/saved/backup" late-leased
			expect_equal job "$(ctl queue pop late-leased)" "the job of the lease"
		fi
		rm -f "$tree"/queues/*
	done
	stop
}

if [ "${1:-}" = save ]; then
	archive=$2
	run_cases an_archive_is_saved
else
	run_cases directories_open backups_are_restored backups_become_ordinary_files queues_of_backups_join_a_running_cluster
fi
