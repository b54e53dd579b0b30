#!/usr/bin/env bash
# value_history.sh - the past of values, as users see it: in history/ of servers and clients, in coordctl and over HTTP.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

[ "$(id -u)" = 0 ] || skip_all "needs root, to be other users"
cluster_up 3
mc up --clients 1 >"$work/up.log"
chmod a+x "$work" "$cluster"
install -D "$BUILD/coordctl" "$work/bin/coordctl"

as() { setpriv --reuid "$1" --regid "$1" --clear-groups env "PATH=$work/bin:$PATH" "${@:2}"; } # UID COMMAND...

keep() { mkdir "$(value 1 "$1")" && ctl history --keep 1h "$1/" "${@:2}"; } # DIRECTORY OPTION...

# Stores the plain writes in the directory, and prints the time of its last change.
moment() { # DIRECTORY
	find "$(value 1 "$1")" -type f -exec sync {} +
	ctl history "$1" | awk 'NR == 2 { print $1 }'
}

past() { echo "$(mnt "$1")/history/$2/$3"; } # MACHINE TIME KEY

attributes() { (cd "$1" && find . -type d -printf '%p %m %U:%G\n' -o -printf '%p %y %m %U:%G %n %s %T@ %l\n' | sort); } # DIRECTORY

are_equal() { diff -r --no-dereference "$1" "$2" && diff <(attributes "$1") <(attributes "$2"); } # DIRECTORY DIRECTORY

fails_with() { # MESSAGE COMMAND...
	expect_failure "${@:2}" 2>"$work/error"
	grep -e "$1" "$work/error" || fail "${*:2}: $(cat "$work/error")"
}

fill() { # DIRECTORY
	(
		cd "$1" && mkdir -m 750 sub && echo 100 >limit && ln limit sub/twin && ln -s ../limit sub/link && : >empty
		head -c 2500000 /dev/urandom >large && echo x >$'odd \xe9\n' && chown 4001:4002 empty && chmod 640 limit
	)
}

# Checks V28.
a_removed_directory_is_copied_back() {
	local at machine
	keep app
	fill "$(value 2 app)"
	at=$(moment app)
	cp -a "$(value 1 app)" "$work/app"
	echo 5 >"$(value c1 app/limit)"
	rm -r "$(value 3 app)"
	for machine in 1 c1; do
		are_equal "$work/app" "$(past $machine "$at" app)"
	done
	expect_equal app "$(ls "$(past c1 "$at" .)")" "the kept directories"
	cp -a "$(past c1 "$at" app)" "$(mnt c1)/cache/"
	are_equal "$work/app" "$(value 2 app)"
	fails_with 'Read-only' touch "$(past 1 "$at" app/limit)"
	fails_with 'Read-only' rm "$(past 1 "$at" app/limit)"
	fails_with 'Read-only' mkdir "$(past 1 "$at" app/new)"
	fails_with 'Read-only' tee -a "$(past 1 "$at" app/limit)" </dev/null
	expect_equal "cache locks queues status" "$(cd "$(mnt 1)" && echo *)" "the top of the mount"
	(cd "$(mnt c1)/history" && TZ=UTC ctl history app/ | awk 'NR == 2 { print $1 }' | xargs -I{} find . -maxdepth 1 -name {}) | grep .
}

sql() { python3 -c 'import sqlite3, sys; print(*sqlite3.connect(sys.argv[1], isolation_level=None).execute(sys.argv[2]))' "$@"; } # FILE STATEMENT

a_reader_of_the_past_gets_its_shared_lock() {
	local at machine db
	keep tables
	sql "$(value 1 tables/db)" 'create table t as select 7'
	at=$(moment tables)
	sql "$(value 1 tables/db)" 'drop table t'
	for machine in 1 c1; do
		db=$(past $machine "$at" tables/db)
		expect_equal "(7,)" "$(sql "$db" 'select * from t')" "the former table"
		flock -s "$db" flock -s -n "$db" true
		fails_with 'Read-only' flock -x 3 3<"$db"
		python3 -c 'import os; os.lockf(0, os.F_TEST, 0)' <"$db"
	done
	ctl history --keep 0 tables/
}

is_gone_by_ttl() { absent "$(value 1 moves/brief)" && ctl history moves/brief | grep expired; }

# Checks V29, V30.
each_kind_of_change_is_listed_with_its_author() {
	local dir first
	dir=$(value 2 moves)
	keep moves
	chmod 777 "$dir"
	ctl put moves/x one
	first=$(moment moves)
	(umask 0 && echo two >"$(value 2 outside)" && mv "$(value 2 outside)" "$dir/x" && ln "$dir/x" "$(value 2 twin)")
	as 4001 dd of="$(value c1 twin)" conv=fsync,notrunc status=none <<<three
	chmod 600 "$dir/x" && sync "$dir/x"
	mv "$dir" "$dir.old" && mv "$dir.old" "$dir"
	rm "$dir/x"
	ctl --json history moves/x | jq -r '.changes | reverse[] | "\(.change):\(.author.uid)"' | xargs >"$work/changes"
	grep -E '^created:0 (written:0 )?replaced:0 attributes:0 written:4001 attributes:0 moved_away:0 moved_here:0 removed:0$' "$work/changes" ||
		fail "the changes: $(cat "$work/changes")"
	expect_equal one "$(ctl_on c1 get --at "$first" moves/x)" "the first value"
	expect_equal x "$(ctl ls --at "$first" moves)" "the first listing"
	post_body 1 /cache/write '{"key":"moves/brief","value":"x","ttl":1}'
	wait_until 20 is_gone_by_ttl
	ctl value run moves/service up -- true
	expect_equal 0 "$(ctl --json history moves/service | jq '.changes | length')" "the changes of an ephemeral value"
}

# Checks V31.
a_moment_that_is_not_there_is_an_error() {
	local early
	early=$(date -Is -d '1 minute ago')
	keep young
	fails_with 'No data' ls "$(past c1 "$early" young)"
	fails_with 'No data' ls "$(past 1 "$(date -Is -d '1 minute')" young)"
	fails_with 'No such file' ls "$(past 1 "$(date +%FT%T)" young)"
	fails_with 'complete since' ctl ls --at "$early" young
	fails_with 'future' ctl get --at "$(date -Is -d '1 minute')" young/x
	expect_status 1 ctl history unknown/x
	fails_with 'make it first' ctl history --keep 1h unknown/
	fails_with 'at the top' ctl history --keep 1h young/sub
	ctl history --keep 0 young/
	fails_with 'No such file' ls "$(past 1 "$(date -Ins)" young)"
}

# Checks V32.
a_full_history_drops_its_oldest_entries() {
	local first i
	keep busy --max-entries 3 --max-bytes 1M
	ctl put busy/n 0
	first=$(moment busy)
	for i in 1 2 3 4; do
		ctl put busy/n $i
	done
	expect_equal 3 "$(ctl --json history busy | jq '.changes | length')" "the entries"
	fails_with 'No data' cat "$(past 2 "$first" busy/n)"
	first=$(ctl history busy | sed -n 's/^The history is complete since \(.*\)\.$/\1/p')
	expect_equal 1 "$(cat "$(past 2 "$first" busy/n)")" "the oldest value"
	fails_with '1 GiB' ctl history --keep 1h --max-bytes 1G busy/
}

# Checks V33, V34.
only_the_owner_reads_the_past_and_a_secret_can_be_erased() {
	local at machine
	install -d -o 4001 "$(value 1 team)"
	fails_with 'only root' as 4002 coordctl history --keep 1h team/
	as 4001 coordctl history --keep 1h team/
	as 4001 dd of="$(value 1 team/password)" status=none <<<leaked
	at=$(moment team)
	chown 4002 "$(value 1 team)"
	for machine in 1 c1; do
		expect_equal leaked "$(as 4001 cat "$(past $machine "$at" team/password)")" "the owner's view"
		fails_with 'Permission denied' as 4002 cat "$(past $machine "$at" team/password)"
		expect_no_output "the moments of another user" as 4002 ls "$(mnt $machine)/history"
	done
	fails_with 'only root' as 4002 coordctl get --at "$at" team/password
	fails_with 'only root' as 4002 coordctl history team/
	fails_with 'only root' as 4002 coordctl history --keep 0 team/
	fails_with 'only root' as 4002 coordctl history --forget team/password
	ctl put team/password new
	as 4001 coordctl history --forget team/password
	for machine in 1 c1; do
		fails_with 'No data' cat "$(past $machine "$at" team/password)"
	done
	fails_with erased ctl get --at "$at" team/password
	expect_equal 7 "$(stat -c %s "$(past 2 "$at" team/password)")" "the size in the entry"
	grep 'history.forgotten key="team/password" .* uid=4001' "$cluster/node2/coordd.log"
	expect_failure grep -r leaked "$cluster"/node*/coordd.log
}

# Checks V34.
forgetting_covers_a_write_that_is_not_stored_yet() {
	local at writer eraser key dir
	keep vault
	for writer in 1 c1; do for eraser in 1 2 c1; do for key in "" /sub/password; do
		dir=vault/$writer-$eraser-${#key}
		ctl put "$dir/sub/password" leaked
		at=$(moment vault)
		echo new >"$(value $writer "$dir/sub/password")"
		ctl_on $eraser history --forget "$dir$key"
		sync "$(value $writer "$dir/sub/password")"
		fails_with erased ctl get --at "$at" "$dir/sub/password"
	done; done; done
	ctl history --forget vault/misspelt 2>"$work/error"
	grep 'vault/misspelt: no entry' "$work/error"
	ctl history --keep 0 vault/
}

# Checks V30.
a_change_of_attributes_does_not_take_over_a_write() {
	local machine file
	keep blame
	for machine in 1 2 c1; do
		file=$(value 1 blame/$machine)
		echo good >"$file" && chmod 666 "$file" && sync "$file"
		as 4001 dd of="$file" status=none <<<worse
		chmod 644 "$(value $machine blame/$machine)"
		sync "$file" "$(value $machine blame/$machine)"
		ctl --json history blame/$machine >"$work/changes"
		# A client that stores the write of another machine cannot name its user.
		jq -e --arg machine $machine '[.changes[] | select(.change == "written" and .size == 6) | .author] |
			length == 1 and all(.uid == 4001 or ($machine == "c1" and .passed_on))' "$work/changes" || fail "$(cat "$work/changes")"
		ctl history blame/$machine | grep -E "^\S+ +(4001 +\S+|unknown +unknown) +written +6 "
	done
	ctl history --keep 0 blame/
}

each_line_has_the_time_before_its_change() {
	local before
	keep lines --max-entries 3
	ctl put lines/sub/x one
	ctl put lines/sub/x two
	before=$(TZ=IST-5:30 ctl history lines/ | awk 'NR == 2 { print $6 }')
	expect_equal "one one" "$(ctl get --at "$before" lines/sub/x) $(cat "$(past c1 "$before" lines/sub/x)")" "the value before"
	expect_equal two "$(ctl get --at '0s ago' lines/sub/x)" "the value a moment ago"
	fails_with 'complete since' ctl ls --at '1 hour ago' lines
	mv "$(value 1 lines/sub)" "$(value 1 lines.sub)" # two entries, of which the next changes leave one
	mkdir "$(value 1 lines/a)" "$(value 1 lines/b)"
	expect_equal "moved_away -" "$(ctl history lines/ | awk 'NR == 4 { print $4, $6 }')" "a change that is partly dropped"
	ctl history --keep 0 lines/
}

a_history_that_is_too_small_is_a_warning() {
	head -c 1100000 /dev/zero | ctl put small/large
	ctl history --keep 1h --max-bytes 1M small/ 2>"$work/said"
	grep 'small/ is larger than its history (--max-bytes 1M)' "$work/said"
	does_not_report 2 history_short
	ctl rm small/large
	appears 2 history_short 'history small: its limits have shortened it'
	mkdir "$(value 1 small/sub)"
	ctl history --keep 1h --max-entries 2 small/ 2>"$work/said"
	expect_failure grep warning "$work/said"
	goes 2 history_short
	ctl history --keep 1h --max-entries 1 small/ 2>"$work/said"
	grep 'small/ is larger than its history (--max-entries 1)' "$work/said"
	ctl history --keep 0 small/
}

a_moment_is_never_silently_ignored() {
	local at
	keep fields
	ctl put fields/x old
	at=$(moment fields)
	ctl put fields/x new
	api 1 /cache/read -D "$work/headers" -d "{\"key\":\"fields/x\",\"at\":\"$at\"}" | grep new
	grep "^Coordfs-Warning: 'at' is a field of another route" "$work/headers"
	api 1 /history/forget -d "{\"key\":\"fields/x\",\"before\":\"$at\"}" | grep 'nothing was erased'
	expect_equal old "$(ctl get --at "$at" fields/x)" "the former value"
	ctl history --keep 0 fields/
}

only_root_exceeds_the_default_limits() {
	local token
	install -d -o 4001 "$(value 1 greedy)"
	fails_with 'without limits' as 4001 coordctl history --keep 1h --max-bytes 65M greedy/
	as 4001 coordctl history --keep 1h --max-bytes 64M greedy/
	token=$(ctl token --http --name greedy --allow write:cache/greedy/ --quota 1M)
	api 1 /history/set -H "Authorization: Bearer $token" -d '{"key":"greedy","keep":60,"max_bytes":100000000}' | grep 'without limits'
	ctl history --keep 1h --max-bytes 100M greedy/
	as 4001 coordctl history --keep 2h greedy/
	expect_equal 104857600 "$(ctl --json history greedy | jq '.histories[0].max_bytes')" "the limit that root gave"
	fails_with 'shrink one' ctl history --keep 1h --max-bytes 1G greedy/
	fails_with 'unit' ctl history --keep 30 greedy/
	ctl history --keep 0 greedy/
}

a_large_directory_comes_in_pages() {
	local at
	mkdir "$(value 1 many)"
	(cd "$(value 1 many)" && seq 1100 | xargs -P 16 -n 70 touch && sync -- *)
	ctl history --keep 1h many/
	ctl_on c1 history --forget many/
	at=$(ctl --json history many | jq -r '.histories[0].since')
	mv "$(value 1 many)" "$(value 1 elsewhere)"
	diff <(seq 1100) <(find "$(past c1 "$at" many)" -type f -printf '%f\n' | sort -n)
	diff <(seq 1100) <(ctl ls --at "$at" many | sort -n)
	expect_equal 1101 "$(ctl history many/ | grep -c moved_away)" "the listed changes"
}

# Checks V35.
a_history_survives_a_takeover_and_a_restart() {
	local at i
	keep lasting
	fill "$(value 1 lasting)"
	at=$(moment lasting)
	cp -a "$(value 1 lasting)" "$work/lasting"
	rm -r "$(value 1 lasting)"
	for i in 1 c1; do (
		cd "$(past $i "$at" lasting)" && exec 3<large
		ctl_on $i restart
		cmp "$work/lasting/large" - <&3
		are_equal "$work/lasting" .
	) done
	ctl backup "$work/backup" # node 1 then starts from a snapshot
	mc down
	mc up
	are_equal "$work/lasting" "$(past 1 "$at" lasting)"
	are_equal "$work/lasting" "$(past c1 "$at" lasting)"

	ctl restore "$work/backup" --dir "$work/noderestored" --listen "127.0.0.1:$((port + 8))"
	"$COORDFS_COORDD" --dir "$work/noderestored" --secret-file "$cluster/secret" --http off 2>"$work/restored.log" &
	wait_until 20 coordctl --socket "$work/noderestored/http.sock" status
	expect_equal 100 "$(coordctl --socket "$work/noderestored/http.sock" get --at "$at" lasting/sub/link)" "the value after a restore"
	kill $!
	wait $!
}

# Checks V35.
redis_keeps_former_bytes() {
	local cluster=$work/stored at
	command -v redis-server || skip "no redis-server"
	mc up -n 1 --clients 1 --port $((port + 13)) --http-port $((port + 29)) --store redis
	mkdir "$(value 1 app)"
	ctl_on 1 history --keep 1h app/
	head -c 300000 /dev/urandom | tee "$work/bulk" | dd of="$(value 1 app/bulk)" conv=fsync status=none
	at=$(date -Ins)
	cmp "$work/bulk" "$(past 1 "$at" app/bulk)"
	dd of="$(value c1 app/bulk)" conv=fsync,notrunc status=none <<<changed
	rm "$(value 1 app/bulk)"
	ctl_on 1 restart
	cmp "$work/bulk" "$(past 1 "$at" app/bulk)"
	cmp "$work/bulk" "$(past c1 "$at" app/bulk)"
	mc down
}

run_cases \
	a_history_that_is_too_small_is_a_warning \
	a_removed_directory_is_copied_back \
	a_reader_of_the_past_gets_its_shared_lock \
	each_kind_of_change_is_listed_with_its_author \
	a_moment_that_is_not_there_is_an_error \
	a_full_history_drops_its_oldest_entries \
	only_the_owner_reads_the_past_and_a_secret_can_be_erased \
	forgetting_covers_a_write_that_is_not_stored_yet \
	a_change_of_attributes_does_not_take_over_a_write \
	each_line_has_the_time_before_its_change \
	a_moment_is_never_silently_ignored \
	only_root_exceeds_the_default_limits \
	a_large_directory_comes_in_pages \
	a_history_survives_a_takeover_and_a_restart \
	redis_keeps_former_bytes
