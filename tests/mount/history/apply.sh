#!/usr/bin/env bash
# apply.sh - coordctl apply, and coordctl history --restore: at the sockets of a server and a client, and with --url.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

[ "$(id -u)" = 0 ] || skip_all "needs root, to be other users"
umask 022
cluster_up 3
mc up --clients 1 >"$work/up.log"
chmod a+x "$work" "$cluster"
install -D "$BUILD/coordctl" "$work/bin/coordctl"

as() { setpriv --reuid "$1" --regid "$1" --clear-groups env "PATH=$work/bin:$PATH" "${@:2}"; } # UID COMMAND...

attributes() { (cd "$1" && find . -printf '%p %y %m %U:%G %l\n' | sort); } # DIRECTORY

are_equal() { diff -r --no-dereference "$1" "$2" && diff <(attributes "$1") <(attributes "$2"); } # DIRECTORY DIRECTORY

# prints CHANGES COMMAND...: CHANGES has the printed changes, with commas between them.
prints() {
	"${@:2}" >"$work/said"
	expect_equal "$1" "$(sed '/^To take this back/d' "$work/said" | tr -s ' ' | paste -s -d ,)" "the changes"
}

changes_nothing() { # MESSAGE COMMAND...
	expect_status 125 "${@:2}" 2>"$work/error"
	grep -e "$1" "$work/error" || fail "${*:2}: $(cat "$work/error")"
	grep 'nothing has changed' "$work/error"
}

# with_unreadable FILE COMMAND...: the command can open FILE, but a read fails, as on a bad disk. The address 0 of a process is not mapped.
with_unreadable() {
	# shellcheck disable=SC2016 # the inner shell expands it
	PATH=$work/bin:$PATH unshare --mount sh -c 'mount --bind "/proc/$$/mem" "$0" && exec "$@"' "$@"
}

last_moment() { ctl history "$1" | awk 'NR == 2 { print $1 }'; } # KEY

moments() { ctl --json history "$1" | jq '[.changes[].time] | unique | length'; } # KEY

fill() { # DIRECTORY
	mkdir -p "$1"
	(
		cd "$1" && mkdir -m 750 sub && mkdir sub/empty && echo 100 >limit && ln -s ../limit sub/link && ln -s $'\xe9' odd && : >none
		head -c 3300000 /dev/urandom >large && chmod 640 limit
	)
}

# Checks V41, V42.
only_what_differs_is_changed_in_one_step() {
	in_new_dir
	fill conf
	prints "created app/,created app/large,created app/limit,created app/none,created app/odd,created app/sub/,created app/sub/empty/,created app/sub/link" \
		ctl_on c1 apply conf app
	are_equal conf "$(value 2 app)"
	ctl history --keep 1h app/
	prints "" ctl apply conf/ cache/app/
	ctl get --at '0s ago' app/large | cmp - conf/large

	echo other >"$(value 3 app/other)" && sync "$(value 3 app/other)"
	printf xy | dd of=conf/large bs=1 seek=3000000 conv=notrunc status=none
	chmod 700 conf conf/sub && chmod 600 conf/none && ln -sfn ../none conf/sub/link
	rm conf/limit conf/odd && mkdir conf/limit && echo 1 >conf/limit/soft && rmdir conf/sub/empty && echo 2 >conf/sub/empty
	local changes="replaced app/large,replaced app/limit/,created app/limit/soft,attributes app/none,attributes app/sub/,replaced app/sub/empty,replaced app/sub/link"
	local before
	before=$(moments app)
	prints "$changes" ctl apply --dry-run conf app
	expect_equal "$before" "$(moments app)" "the moments after a dry run"
	prints "$changes" ctl_on 2 apply conf app
	expect_equal $((before + 1)) "$(moments app)" "the moments after the step"
	expect_equal 755 "$(stat -c %a "$(value c1 app)")" "the mode of the directory itself"
	chmod 755 conf
	expect_equal '{"changes":[{"key":"app/odd","change":"removed","type":"link"},{"key":"app/other","change":"removed","type":"value"}],"spared":[]}' \
		"$(ctl --json apply --delete conf app)" "the removals"
	are_equal conf "$(value c1 app)"

	chown -h 4001:4002 conf/none conf/sub/link
	prints "" ctl apply conf app
	prints "attributes app/none,attributes app/sub/link" ctl apply --owners conf app
	are_equal conf "$(value 3 app)"
}

# Checks V42.
changes_that_are_not_stored_yet_count() {
	in_new_dir
	mkdir conf && echo one >conf/a && echo one >conf/b
	ctl apply conf dirty
	echo two >"$(value 2 dirty/a)" && chmod 600 "$(value 3 dirty/b)" && echo new >"$(value c1 dirty/c)"
	prints "replaced dirty/a,attributes dirty/b,removed dirty/c" ctl apply --delete conf dirty
	are_equal conf "$(value 2 dirty)"
	ln -s a conf/link
	ctl apply conf dirty
	chown -h 4001 "$(value 3 dirty/link)"
	prints "attributes dirty/link" ctl apply --owners conf dirty
	are_equal conf "$(value 2 dirty)"
}

# Checks V41, V42.
a_wrong_source_or_target_changes_nothing() {
	in_new_dir
	chmod 755 . && mkdir conf && echo new >conf/a
	install -d -o 4001 "$(value 1 safe)"
	as 4001 coordctl put safe/a old
	ctl put safe/dir/x old
	changes_nothing 'missing: No such file' ctl apply --delete missing safe
	changes_nothing 'conf/a: Not a directory' ctl apply conf/a safe
	install -m 600 /dev/null conf/secret
	changes_nothing 'conf/secret: Permission denied' as 4001 coordctl apply conf safe
	changes_nothing 'conf/secret: Input/output error' with_unreadable conf/secret coordctl apply conf safe
	rm conf/secret && mkfifo conf/pipe
	changes_nothing 'conf/pipe: this is no regular file' ctl apply conf safe
	rm conf/pipe && : >conf/$'\xe9'
	changes_nothing 'not UTF-8' ctl apply conf safe
	rm conf/$'\xe9' && : >conf/dir
	changes_nothing 'safe/dir: this directory is in the way' ctl apply conf safe
	changes_nothing 'safe/dir/x: the mode or the owner' as 4001 coordctl apply --delete conf safe
	rm conf/dir
	changes_nothing 'root' as 4001 coordctl apply --owners conf safe
	ln -s safe "$(value 1 current)"
	changes_nothing 'current: this is no directory' ctl apply conf current
	changes_nothing 'current: this is no directory' ctl apply conf current/sub
	expect_status 2 ctl apply conf ''
	expect_status 2 ctl apply conf safe/..
	expect_equal old "$(ctl get safe/a)" "the value"
	prints "replaced safe/a" as 4001 coordctl apply conf safe
}

# Checks V42.
an_ephemeral_value_stays() {
	in_new_dir
	mkdir conf
	ctl put web/old/plain x
	coordctl value run web/old/n1 up -- sleep 1000 &
	wait_until 10 ctl get web/old/n1
	prints "removed web/old/plain" ctl apply --delete conf web
	: >conf/old
	changes_nothing 'web/old/n1: this ephemeral value' ctl apply --delete conf web
	expect_equal up "$(ctl get web/old/n1)" "the ephemeral value"
	kill $!
}

# Checks V41.
a_step_has_a_limit_but_a_new_directory_has_none() {
	in_new_dir
	mkdir conf && seq 5000 | split -l 1 -a 4 -d - conf/
	ctl apply conf many | wc -l | grep -x 5001
	sed -i 's/^/x/' conf/0??? conf/10[01]? conf/102[0-4]
	changes_nothing '1025 changes are too many.*rm -r' ctl apply conf many
	echo 1025 >conf/1024
	ctl apply conf many | wc -l | grep -x 1024
	expect_equal "x1 x1024 1025 5000" "$(cat "$(value c1 many)"/{0000,1023,1024,4999} | xargs)" "some values"
}

# Each source differs from the start in one value, and finds the others equal. Checks V42.
concurrent_deploys_do_not_mix() {
	local i round
	local -a pids machines=(1 2 3 c1)
	in_new_dir
	for i in start 0 1 2 3; do
		mkdir $i && tee $i/{0,1,2,3} <<<same && echo $i >$i/${i/start/0}
	done
	for round in 1 2 3 4 5; do
		ctl apply start race
		pids=()
		for i in 0 1 2 3; do
			ctl_on "${machines[i]}" apply $i race &
			pids+=($!)
		done
		for i in "${pids[@]}"; do
			wait "$i"
		done
		expect_equal 3 "$(cat "$(value 1 race)"/* | grep -c same)" "the equal values in round $round"
	done
}

n_values() { jq .values "$(mnt 1)/status/cache"; }

values_are() { [ "$(n_values)" = "$1" ]; } # COUNT

has_staged() { [ "$(n_values)" -gt "$1" ]; } # COUNT: of the other values

# Each apply needs several requests, so values are staged nearly all the time. Checks V40, V41.
a_crash_leaves_the_old_tree_or_the_new_one_and_nothing_staged() {
	local tree machine count
	in_new_dir
	for tree in old new; do
		mkdir -p $tree/$tree && echo $tree | tee $tree/{a,z,$tree/only}
		head -c 6000000 /dev/urandom | split -b 2000000 - $tree/large
	done
	ctl apply old crash
	count=$(n_values)
	for machine in 2 c1; do
		while ctl_on $machine apply --delete new crash && ctl_on $machine apply --delete old crash; do :; done &
		wait_until 20 has_staged "$count"
		kill -KILL "$(<"$cluster/node$machine/coordd.pid")"
		below $! | xargs kill -KILL || true # some may have ended. The others would finish the step after the start
		mc start $machine
		wait_until 20 values_are "$count"
		are_equal old "$(value 3 crash)" || are_equal new "$(value 3 crash)"
		are_equal "$(value 3 crash)" "$(value $machine crash)"
	done
}

a_value_that_is_rewritten_all_the_time_holds_nothing_up() {
	in_new_dir
	mkdir conf && seq 200 | split -l 1 -a 3 -d - conf/
	ctl apply conf busy
	bash -c 'while coordctl put busy/000 wrong; do :; done' &
	wait_until 10 grep wrong "$(value 1 busy/000)"
	echo new >conf/199
	prints "replaced busy/000,replaced busy/199" ctl apply conf busy
	kill $!
}

a_watch_runs_once_and_goes_on() {
	in_new_dir
	mkdir conf && tee conf/{a,b,c} <<<0
	ctl apply conf watched
	# shellcheck disable=SC2016 # the inner shell expands it
	coordctl --socket "$cluster/node3/http.sock" watch -c watched/ -- sh -c 'cat "$0"/* | xargs >>runs' "$(value 3 watched)" &
	wait_until 10 lines_are runs "0 0 0"
	tee conf/{a,b,c} <<<1
	ctl apply conf watched
	wait_until 10 lines_are runs "0 0 0 1 1 1"
	tee conf/{a,b,c} <<<2
	ctl apply conf watched
	wait_until 10 lines_are runs "0 0 0 1 1 1 2 2 2"
	kill $!
}

a_watch_sees_a_link_switch_between_values_of_one_step() {
	local colour
	in_new_dir
	mkdir -p conf/{blue,green} && touch conf/{blue,green}/v && ln -s blue conf/current
	ctl apply conf colours
	for colour in blue green; do
		echo $colour >conf/$colour/v
	done
	ctl apply conf colours
	coordctl --socket "$cluster/node2/http.sock" watch -c colours/current/v >values &
	coordctl --socket "$cluster/node3/http.sock" watch -c colours/current/ >names &
	wait_until 10 lines_are values blue
	wait_until 10 lines_are names v
	ln -sfn green conf/current
	ctl apply conf colours
	wait_until 10 lines_are values "blue green"
	wait_until 10 lines_are names "v v"
	jobs -p | xargs kill
}

a_watch_at_a_url_reads_a_large_value() {
	in_new_dir
	mkdir conf && head -c 2200000 /dev/zero >conf/model
	ctl apply conf afar
	coordctl --url "$(url 2)" watch -c afar/model -- wc -c >sizes &
	wait_until 10 lines_are sizes 2200000
	echo >>conf/model
	ctl apply conf afar
	wait_until 10 lines_are sizes "2200000 2200001"
	kill $!
}

a_team_deploys_and_undoes_with_its_token() {
	local -a far=(coordctl --url "$(all_urls)" --token-file team.key)
	local at
	in_new_dir
	(umask 077 && ctl token --http --name team --allow write:cache/team/ >team.key)
	fill conf
	"${far[@]}" apply conf team
	"${far[@]}" history --keep 1h team/
	echo 5 >conf/limit
	prints "replaced team/limit" "${far[@]}" apply conf team
	at=$(ctl history team/limit | awk 'NR == 2 { print $6 }')
	rm -r "$(value 1 team/sub)" "$(value 1 team/large)"
	"${far[@]}" history --restore "$at" team/
	echo 100 >conf/limit
	are_equal conf "$(value 2 team)"
	chown 4001 conf/limit "$(value 1 team/limit)" && chmod 600 conf/limit
	prints "attributes team/limit" "${far[@]}" apply conf team
	are_equal conf "$(value 2 team)"
	changes_nothing . "${far[@]}" apply conf others
}

# Checks V43.
a_restore_goes_back_and_can_be_taken_back() {
	local at undo
	in_new_dir
	fill good && chown -h 4001:4002 good good/none good/odd && chmod 2750 good
	ctl apply --owners good past
	ctl history --keep 1h past/
	ctl put past/limit 100$'\n'
	at=$(last_moment past)
	ctl put common common
	ln -sf ../common "$(value 2 past/limit)"
	chmod 755 "$(value 2 past)"
	echo new >"$(value 3 past/new)"
	cp -a "$(value 1 past)" bad
	echo later >"$(value 3 past/none)" && echo later >bad/none # it is not stored yet

	local changes="attributes past/,replaced past/limit,removed past/new,replaced past/none"
	prints "$changes" ctl history --restore "$at" --dry-run past/
	prints "$changes" ctl_on c1 history --restore "$at" past/
	undo=$(sed -n '$s/^To take this back: //p' "$work/said")
	are_equal good "$(value 2 past)"
	expect_equal common "$(ctl get common)" "the target of the link"
	prints "" ctl history --restore "$at" past/
	bash -c "${undo:?}"
	are_equal bad "$(value 2 past)"

	prints "replaced past/none" ctl history --restore "$at" past/none
	prints "removed past/new" ctl history --restore "$at" past/new
	expect_status 1 ctl history --restore "$at" past/new
	rm -r "$(value 1 past)"
	prints "created past/,created past/sub/,created past/sub/link" ctl history --restore "$at" past/sub/link
	expect_equal "2750 750" "$(stat -c %a "$(value 2 past)" "$(value 2 past/sub)" | xargs)" "the modes of the directories above"
	rm -r "$(value 1 past)"
	ctl_on c1 history --restore "$at" past
	are_equal good "$(value 3 past)"

	ln -s sub "$(value 1 past/current)"
	changes_nothing 'past/current: a symbolic link is not followed' ctl history --restore "$at" past/current/
	changes_nothing 'past/current: a symbolic link is not followed' ctl history --restore now past/current/
	prints "removed past/current" ctl history --restore "$at" past/current
	changes_nothing 'does not reach back' ctl history --restore '1 hour ago' past/
	expect_status 1 ctl history --restore now common
	expect_status 2 ctl history --restore yesterday past/ 2>"$work/error"
	grep "'1 day ago'" "$work/error"
	expect_status 2 ctl history --restore now
	expect_status 2 ctl history --restore now --forget past/
	expect_status 2 ctl history --dry-run past/
}

# The proxy passes on all requests, and loses the answers to commits.
a_restore_of_unknown_outcome_names_its_moment() {
	local at proxy
	in_new_dir
	ctl put unknown/v good
	ctl history --keep 1h unknown/
	(umask 077 && ctl token --http --name unknown >key)
	python3 - "$(url 1)" >port <<-'PYTHON' &
		import http.client, http.server, sys
		class Proxy(http.server.BaseHTTPRequestHandler):
		    def do_POST(self):
		        node = http.client.HTTPConnection(sys.argv[1].removeprefix("http://"))
		        node.request(self.command, self.path, self.rfile.read(int(self.headers.get("Content-Length", 0))) or None,
		                     {"Authorization": self.headers["Authorization"]})
		        answer = node.getresponse()
		        body = answer.read()
		        self.send_response_only(502 if self.path == "/cache/commit" else answer.status)
		        for header in answer.getheaders():
		            self.send_header(*header)
		        self.end_headers()
		        self.wfile.write(body)
		    do_GET = do_HEAD = do_POST
		server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
		print(server.server_port, flush=True)
		server.serve_forever()
	PYTHON
	proxy=$!
	wait_until 10 test -s port
	wait_until 10 ctl get --at '1s ago' unknown/v
	expect_status 125 coordctl --url "http://127.0.0.1:$(<port)" --token-file key history --restore '1s ago' unknown/ 2>error
	kill $proxy
	at=$(sed -n "s/.*again with '--restore \([^']*\)'.*/\1/p" error)
	ctl put unknown/v bad
	prints "replaced unknown/v" ctl history --restore "${at:?}" unknown/
	expect_equal good "$(ctl get unknown/v)" "the value"
}

# The undo makes more entries than the history has room for. Checks V43.
the_undo_of_the_guide_works_in_a_full_history_and_spares_what_is_erased() {
	local at undo
	in_new_dir
	mkdir conf && tee conf/{0..9} conf/password <<<good
	ctl apply conf full
	ctl history --keep 1h --max-entries 15 full/
	echo x >"$(value 1 full/$'\xe9')" && sync "$(value 1 full/$'\xe9')"
	at=$(last_moment full)
	tee conf/* <<<bad
	ctl apply conf full
	ctl history --forget full/password
	undo=$(python3 "$SOURCE/tests/lib/manual.py" show history-undo | sed "s#1 hour ago#$at#; s#app/#full/#")
	bash -c "$undo" 2>"$work/error"
	grep 'full/password stays as it is now, because its former bytes were erased' "$work/error"
	grep 'its name is not UTF-8' "$work/error"
	expect_equal "good bad" "$(cat "$(value 2 full)"/{[0-9],password} | uniq | xargs)" "the values"
	changes_nothing 'does not reach back' bash -c "$undo"
}

the_owner_of_a_directory_restores_it_without_owners() {
	local at
	install -d -o 4001 -g 4001 "$(value 1 own)"
	as 4001 coordctl history --keep 1h own/
	as 4001 coordctl put own/mine x
	ctl put own/roots x
	at=$(last_moment own)
	ctl rm own/mine
	as 4001 coordctl history --restore "$at" own/ 2>"$work/error"
	expect_failure grep 'coordctl: warning' "$work/error"
	chgrp 4002 "$(value 1 own/mine)" && sync "$(value 1 own/mine)"
	at=$(last_moment own)
	ctl rm own/mine
	as 4001 coordctl history --restore "$at" own/ 2>"$work/error"
	grep 'nor are groups' "$work/error"
	ctl rm own/roots
	as 4001 coordctl history --restore "$at" own/ 2>"$work/error"
	grep 'owners are not restored' "$work/error"
	expect_equal "4001 4001" "$(stat -c %u "$(value 2 own)"/* | xargs)" "the owners"
	changes_nothing 'only root' as 4002 coordctl history --restore "$at" own/
}

users_are_not_stuck_with_the_modes_of_their_own_trees() {
	local at
	in_new_dir
	chmod 755 . && mkdir -p conf/{dir,fixed} && tee conf/{dir,fixed}/v conf/tool <<<1 && chmod 555 conf/fixed
	as 4001 coordctl apply conf modes
	echo 2 >conf/fixed/new && rm conf/fixed/v
	prints "created modes/fixed/new,removed modes/fixed/v" as 4001 coordctl apply --delete conf modes
	echo 3 >conf/fixed/other
	changes_nothing 'modes/fixed/other: the mode or the owner' as 4002 coordctl apply conf modes

	as 4001 coordctl history --keep 1h modes/
	at=$(ctl --json history modes | jq -r '.histories[0].since')
	chmod 644 "$(value 1 modes/dir)" && chmod 0 "$(value 1 modes/tool)" && sync "$(value 1 modes/tool)"
	changes_nothing "modes/dir: .*chmod u+rx" as 4001 coordctl history --restore "$at" modes/
	as 4001 chmod u+rx "$(value 1 modes/dir)"
	prints "attributes modes/dir/,replaced modes/tool" as 4001 coordctl history --restore "$at" modes/

	chmod 4755 "$(value 1 modes/tool)" && sync "$(value 1 modes/tool)"
	at=$(last_moment modes)
	ctl rm modes/tool
	prints "created modes/tool" as 4001 coordctl history --restore "$at" modes/ 2>"$work/error"
	grep 'warning: the set-id' "$work/error"
	expect_equal 755 "$(stat -c %a "$(value 2 modes/tool)")" "the mode"
	as 4001 coordctl put --replace modes/tool 2
	prints "replaced modes/tool" as 4001 coordctl history --restore "$at" modes/ 2>"$work/error"
	grep 'warning: the set-id' "$work/error"
}

directories_keep_and_inherit_the_bit_for_their_group() {
	in_new_dir
	chmod 755 . && mkdir -p conf/old conf/new/deep && echo 1 | tee conf/old/a conf/new/deep/a
	install -d -o 4001 -g 4002 -m 2755 "$(value 1 group)" "$(value 1 group/old)"
	as 4001 coordctl apply conf group
	as 4001 coordctl apply conf group/missing/top
	expect_equal 4002 "$(find "$(value 2 group)" -printf '%G\n' | sort -u)" "the groups"
	expect_equal 2755 "$(find "$(value 2 group)" -type d -printf '%m\n' | sort -u)" "the modes"
	prints "" as 4001 coordctl apply conf group
}

a_restore_warns_if_a_directory_gives_its_group() {
	local at key
	install -d -o 4001 -g 4002 -m 2755 "$(value 1 shared)"
	as 4001 coordctl history --keep 1h shared/
	for key in usual dir/usual secret dir/secret; do
		as 4001 coordctl put shared/$key x
		[[ $key == *usual ]] || { chgrp 4001 "$(value 1 shared/$key)" && sync "$(value 1 shared/$key)"; }
		at=$(last_moment shared)
		rm -r "$(value 1 "shared/${key%/*}")"
		as 4001 coordctl history --restore "$at" shared/ 2>"$work/error"
		if [[ $key == *usual ]]; then
			expect_failure grep 'coordctl: warning' "$work/error"
		else
			grep 'nor are groups' "$work/error"
		fi
	done
}

a_dry_run_says_what_cannot_be_taken_back() {
	local at
	ctl put small/kept x
	ctl history --keep 1h --max-bytes 1M small/
	at=$(ctl --json history small | jq -r '.histories[0].since')
	ctl put small/new x
	ctl history --restore "$at" --dry-run small/ 2>"$work/error"
	expect_failure grep 'taken back' "$work/error"
	head -c 1100000 /dev/zero | ctl put small/large
	ctl history --restore "$at" --dry-run small/ 2>&1 | grep 'cannot be taken back'
	ctl history --restore "$at" small/ 2>&1 | grep 'cannot be taken back'
}

a_restore_says_that_its_user_cannot_take_it_back() {
	local at dir=$cluster/mnt1/cache/mixed
	local -x COORDFS_SOCKET=$cluster/node1/http.sock
	install -d -o 4001 -g 4001 "$dir"
	as 4001 coordctl history --keep 1h mixed/
	at=$(ctl --json history mixed | jq -r '.histories[0].since')
	as 4001 install -m 600 /etc/passwd "$dir/own"
	as 4001 coordctl history --restore "$at" --dry-run mixed/ 2>"$work/error"
	expect_failure grep 'back' "$work/error"
	install -m 600 /etc/passwd "$dir/roots"
	sync "$dir/own" "$dir/roots"
	as 4001 coordctl history --restore "$at" --dry-run mixed/ 2>&1 | grep 'who may read mixed/roots can take this back'
	as 4001 coordctl history --restore "$at" mixed/ 2>&1 | grep 'who may read mixed/roots can take this back'
}

both_work_with_redis() {
	local cluster=$work/stored at
	command -v redis-server || skip "no redis-server"
	mc up -n 1 --clients 1 --port $((port + 13)) --http-port $((port + 29)) --store redis
	in_new_dir
	fill conf
	ctl_on c1 apply conf app
	prints "" ctl_on 1 apply conf app
	ctl_on 1 history --keep 1h app/
	at=$(ctl_on 1 --json history | jq -r '.histories[0].since')
	mkdir nothing
	ctl_on 1 apply --delete nothing app
	ctl_on c1 history --restore "$at" app/
	are_equal conf "$(value 1 app)"
	mc down
}

run_cases \
	only_what_differs_is_changed_in_one_step \
	changes_that_are_not_stored_yet_count \
	a_wrong_source_or_target_changes_nothing \
	an_ephemeral_value_stays \
	a_step_has_a_limit_but_a_new_directory_has_none \
	concurrent_deploys_do_not_mix \
	a_value_that_is_rewritten_all_the_time_holds_nothing_up \
	a_watch_runs_once_and_goes_on \
	a_watch_sees_a_link_switch_between_values_of_one_step \
	a_watch_at_a_url_reads_a_large_value \
	a_team_deploys_and_undoes_with_its_token \
	a_restore_goes_back_and_can_be_taken_back \
	a_restore_of_unknown_outcome_names_its_moment \
	the_undo_of_the_guide_works_in_a_full_history_and_spares_what_is_erased \
	the_owner_of_a_directory_restores_it_without_owners \
	a_crash_leaves_the_old_tree_or_the_new_one_and_nothing_staged \
	users_are_not_stuck_with_the_modes_of_their_own_trees \
	directories_keep_and_inherit_the_bit_for_their_group \
	a_restore_warns_if_a_directory_gives_its_group \
	a_dry_run_says_what_cannot_be_taken_back \
	a_restore_says_that_its_user_cannot_take_it_back \
	both_work_with_redis
