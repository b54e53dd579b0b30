#!/usr/bin/env bash
# rights.sh - tokens with rules: what root can do on a real client, and a program with a token of the HTTP API.
# tests/unit/node/client_rights_test.c has the client that ignores its rules.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

[ "$(id -u)" = 0 ] || skip_all "needs root, whom no file mode stops"

TTL_S=$((3 + SLOW / 2))
RULES=(take:queues/ci- push:queues/ci-builds push:queues/results lock:locks/ci- read:cache/conf/ write:cache/ci/)
SECRET="not for workers"

(umask 077 && cat >"$work/http-token") <<-TOKENS
	work the-token-of-a-worker name=worker ${RULES[*]}
	admin the-token-of-a-foreman name=foreman write:locks/ci- write:cache/ci/
	admin the-token-without-rules
TOKENS
cluster_up 3 --ttl ${TTL_S}s --http-token "$work/http-token"
server=$(mnt 1) worker=$(mnt c1)

new_token() { (umask 077 && ctl --json token --client --name "$1" "${@:2}" | jq -r .token >"$work/$1"); } # NAME OPTION...

# After SIGKILL, the guard of a client would keep its mount.
stop_clients() {
	local name

	for name in c1 c2; do
		[ -z "${process[$name]:-}" ] || stop_client $name || true # it may have ended
	done
}

start_client() { # CLIENT TOKEN-FILE [PORT]
	trap 'stop_clients; case_cleanup' EXIT
	mkdir -p "$cluster/node$1"
	"$COORDFS_COORDD" --dir "$cluster/node$1" --mount "$(mnt "$1")" --ttl 10m --connect "127.0.0.1:${3:-$port}" \
		--client-token "$2" 2>>"$cluster/node$1/coordd.log" &
	process[$1]=$!
	wait_until 10 has_lease "$1"
}

stop_client() {
	local pid=${process[$1]}

	unset "process[$1]"
	kill "$pid"
	wait "$pid"
}

denied() { # SHELL-COMMAND, in the tree of c1
	(cd "$worker" && expect_failure timeout $((10 * SLOW)) bash -c "$1" 2>"$work/error")
	grep 'Permission denied' "$work/error" || fail "$1: $(cat "$work/error")"
}

new_token ci --max-ttl ${TTL_S}s "${RULES[@]/#/--allow=}"
mkdir "$server"/cache/{conf,other}
echo setting >"$server/cache/conf/app"
echo "$SECRET" | tee "$server"/cache/{secret,other/secret} >"$server/queues/deploys"
ln -s ../secret "$server/cache/conf/link"

a_farm_works() {
	start_client c1 "$work/ci"
	start_client c2 "$work/ci"
	printf '%s\n' arm64 amd64 >"$worker/queues/ci-builds"
	# shellcheck disable=SC2016 # the job expands it
	ctl_on c2 queue run -n --line ci-builds -- sh -c 'read -r arch; echo "$arch" >"$0"' "$(queue c2 results)"
	expect_equal "arm64 amd64" "$(xargs <"$server/queues/results@drain")" "the results"
	flock "$worker/locks/ci-1" sh -c "echo mine >$worker/locks/ci-1 && cat $worker/locks/ci-1" | grep mine
	mkdir "$worker/locks/ci-2"
	rmdir "$worker/locks/ci-2"
	mkdir -p "$worker/cache/ci/a" "$(mnt c2)/cache/ci/a"
	touch "$worker/cache/ci" # as rsync and tar do
	echo built >"$worker/cache/ci/a/new"
	mv "$worker/cache/ci/a/new" "$worker/cache/ci/out"
	for node in c2 1; do
		expect_equal built "$(cat "$(mnt $node)/cache/ci/out")" "the value on $node"
	done
	for setting in one two setting; do
		echo $setting >"$server/cache/conf/app"
		expect_equal $setting "$(cat "$worker/cache/conf/app")" "the setting"
	done
	# shellcheck disable=SC2016 # eval expands it
	wait_until 5 eval 'ctl token list | xargs | grep " ci .* never 2 ${RULES[*]} max-ttl=${TTL_S}s$"'
	expect_equal "TOKEN ci ci" "$(ctl clients | awk '{ print $NF }' | xargs)" "the tokens of the clients"
	ctl --json clients | jq -e "all(.clients[]; .ttl_ms == ${TTL_S}000)"
	stop_client c2
	stop_client c1
}

root_gets_eacces_at_open() {
	start_client c1 "$work/ci"
	hold holder 1 deploy
	wait_until 10 test -e "$worker/locks/deploy"
	echo "$SECRET" >"$server/queues/results"
	echo own >"$worker/cache/ci/out"
	for file in queues/deploys{,@peek,@drain} queues/results{,@peek} locks/deploy{,@ex} cache/{secret,other/secret,conf/link}; do
		denied ": <$file"
	done
	for file in queues/{deploys,new,ci-new} locks/{deploy,new} cache/{secret,new,conf/app,conf/new}; do
		denied ": >>$file"
	done
	# Newer versions of flock(1) take EACCES for a conflict, and say nothing.
	denied "python3 -c 'import fcntl; fcntl.flock(0, fcntl.LOCK_EX | fcntl.LOCK_NB)' <cache/conf/app"
	denied "mkdir locks/new"
	denied "mkdir cache/new"
	denied "chmod 777 cache/conf/app"
	denied "chmod 777 cache/conf"
	denied "mv queues/ci-builds queues/ci-other"
	denied "mv cache/conf/app cache/ci/"
	denied "mv cache/ci/out cache/conf/"
	denied "ln cache/conf/app cache/ci/link"
	denied "ln -s ../secret cache/ci/link && cat cache/ci/link"
	for command in "queue pop -n deploys" "queue push deploys x" "queue purge ci-builds" "lock break deploy" "lock run -n new -- true"; do
		# shellcheck disable=SC2086 # several words
		expect_status 125 ctl_on c1 $command 2>"$work/error"
		grep 'the token of this machine has no rule that allows' "$work/error"
	done
	expect_status 125 ctl_on c1 lock run --once-per day ci-daily -- true 2>"$work/error"
	grep 'no rule that allows read:cache/once-per-day/ci-daily' "$work/error"
	expect_failure grep chmod "$work/error"
	expect_equal $((${#SECRET} + 1)) "$(stat -c %s "$worker/cache/secret")" "the size, which all see"
	wait_until 5 grep "access.denied needs=\"read:cache/secret\" .* host=\"$(hostname)\" token=\"ci\"" "$cluster/node2/coordd.log"
	stop_client c1
}

# Names are visible, and the values that a listing fetches ahead are no program's request.
a_long_listing_is_no_refusal() {
	mkdir "$server/cache/conf/many"
	touch "$server"/cache/conf/many/{open{1..4},shut}
	new_token lister --allow read:cache/conf/many/open
	start_client c2 "$work/lister"
	expect_equal 5 "$(find "$(mnt c2)/cache/conf/many" -type f -size 0 | wc -l)" "the values"
	expect_failure grep access.denied "$cluster/nodec2/coordd.log"
	stop_client c2
}

tree() { (cd "$server" && find cache queues ! -path 'cache/ci/*' -printf '%p %m\n' | sort && cat cache/secret queues/deploys@peek); }

tar_and_rm_touch_only_what_the_token_allows() {
	local before

	start_client c1 "$work/ci"
	hold holder 1 deploy
	follow reader 2
	mkdir -p "$worker/cache/ci/dir"
	echo "made by a worker" >"$worker/cache/ci/dir/file"
	before=$(tree)
	expect_failure tar -C "$worker" --exclude status/events -cf "$work/all.tar" . 2>"$work/tar.log"
	expect_failure grep -a "$SECRET" "$work/all.tar"
	grep -a -q "made by a worker" "$work/all.tar"
	expect_failure rm -rf "$worker"/* 2>"$work/rm.log"
	expect_equal "$before" "$(tree)" "the tree"
	expect_no_output "what the worker may remove" ls "$server/cache/ci"
	expect_status 1 flock -n "$(lock 2 deploy)" true
	wait_until 5 saw reader ".event == \"directory.removed\" and .key == \"ci/dir\" and .token_name == \"ci\" and .host == \"$(hostname)\""
	stop_client c1
}

removals_and_broken_locks_name_the_token() {
	new_token janitor --allow write:queues/old --allow write:locks/stuck --allow write:cache/stuck
	start_client c1 "$work/janitor"
	follow reader 2
	hold holder 3 stuck
	touch "$worker/queues/old"
	rm "$worker/queues/old"
	ctl_on c1 lock break stuck
	ctl put stuck old
	ctl_on c1 put --replace stuck new
	hold_value 3 stuck
	ctl_on c1 lock break cache/stuck
	flock -w $((10 * SLOW)) "$server/cache/stuck" rm "$server/cache/stuck"
	wait_until 5 saw reader '.event == "queue.removed" and .queue == "old" and .token_name == "janitor"'
	wait_until 5 saw reader '.event == "lock.forced" and .token_name == "janitor" and .holders[0].node == 3'
	grep 'queue.removed queue="old" .* token="janitor"' "$cluster/node2/coordd.log"
	grep 'lock.forced lock="stuck" .* token="janitor"' "$cluster/node2/coordd.log"
	stop_client c1
}

an_ephemeral_value_needs_the_right_to_write() {
	start_client c1 "$work/ci"
	mkdir -p "$worker/cache/ci"
	exec 9>"$worker/cache/ci/alive" 8<"$worker/cache/conf/app"
	setfattr -n user.coordfs.ephemeral -v 1 /dev/fd/9
	expect_failure setfattr -n user.coordfs.ephemeral -v 1 /dev/fd/8
	echo here >&9
	grep here "$server/cache/ci/alive"
	exec 9>&- 8<&-
	wait_until 10 test ! -e "$server/cache/ci/alive"
}

a_lease_has_its_ttl_despite_the_max_ttl_of_the_client() {
	start_client c1 "$work/ci"
	ctl_on c1 --json lock acquire --lease job --ttl 30m ci-deploy | jq -e '.ttl == 1800'
	ctl_on c1 --json lock renew --lease job | jq -e '.ttl == 1800'
	ctl_on c1 --json lock renew --lease job --ttl 2h | jq -e '.ttl == 7200'
	ctl --json token list | jq -e '[.tokens[] | select(.leases > 0) | [.name, .leases]] == [["ci", 1]]'
	ctl_on c1 lock release --lease job
}

a_daily_job_needs_its_record() {
	new_token daily --allow lock:locks/daily --allow write:cache/once-per-day/daily
	start_client c1 "$work/daily"
	expect_equal ran "$(ctl_on c1 lock run --once-per day daily -- echo ran)" "the output"
	stop_client c1
}

share_allows_shared_locks_and_no_others() {
	local db=cache/conf/db

	sqlite3 "$server/$db" 'create table t(a); insert into t values(7)'
	new_token sharer --allow share:cache/conf/ --allow share:locks/conf-
	start_client c1 "$work/sharer"
	start_client c2 "$work/ci"
	expect_equal 7 "$(sqlite3 -readonly -cmd ".timeout $((10000 * SLOW))" "$worker/$db" 'select * from t')" "the row"
	expect_failure sqlite3 -readonly "$(mnt c2)/$db" 'select * from t' # read: is as before
	expect_failure sqlite3 "$worker/$db" 'insert into t values(8)'
	expect_status 7 flock -s "$worker/locks/conf-1" flock -n -E 7 "$(lock 1 conf-1)" true
	denied "python3 -c 'import fcntl; fcntl.flock(0, fcntl.LOCK_SH); fcntl.flock(0, fcntl.LOCK_EX)' <$db"
	denied "mkdir locks/conf-2"
	denied "echo x >locks/conf-1"
	wait_until 5 grep 'access.denied needs="share:cache/.* token="ci"' "$cluster/node2/coordd.log"
	ctl token list | xargs | grep 'share:cache/conf/ share:locks/conf-'
}

lock_file_programs_need_a_rule_for_their_temporary_names() {
	local locks

	new_token mail --allow lock:locks/mail- --allow lock:locks/.lk --allow lock:locks/_
	start_client c1 "$work/ci"
	start_client c2 "$work/mail"
	expect_failure dotlockfile -r 0 -l "$worker/locks/ci-dot"
	locks=$(mnt c2)/locks
	dotlockfile -r 0 -l "$locks/mail-dot"
	lockfile-create -r 0 "$locks/mail-progs"
	lockfile -r 0 "$locks/mail-procmail"
	for name in mail-dot mail-progs.lock mail-procmail; do
		expect_status 1 flock -n "$(lock 1 $name)" true
	done
	expect_failure dotlockfile -r 0 -l "$locks/other"
	dotlockfile -u "$locks/mail-dot"
	lockfile-remove "$locks/mail-progs"
	rm -f "$locks/mail-procmail"
	for name in mail-dot mail-progs.lock mail-procmail; do
		flock -w $((10 * SLOW)) "$(lock 1 $name)" true
	done
}

push_with_id() { # CLIENT MESSAGE
	curl -s -m $((30 * SLOW)) --unix-socket "$cluster/node$1/http.sock" http://localhost/queue/push \
		-d "{\"queue_name\":\"numbered\",\"message\":\"$2\",\"id\":\"1\"}"
}

a_revoked_client_fails_at_once_until_it_has_a_new_token() {
	local waiter command

	new_token leaving
	new_token staying
	start_client c1 "$work/leaving"
	start_client c2 "$work/staying"
	push_with_id c1 one
	push_with_id c2 two
	hold holder 1 wanted
	echo 1 >"$worker/cache/counter"
	sync "$worker/cache/counter"
	touch "$worker/queues/empty"
	flock "$worker/locks/wanted" true 2>"$work/flock" &
	process[flock]=$!
	head -n 1 "$worker/queues/empty" 2>"$work/head" &
	process[head]=$!
	ctl_on c1 queue pop empty 2>"$work/pop" &
	process[pop]=$!
	wait_until 10 waiters_are 1 wanted 1
	ctl token revoke leaving
	for waiter in flock head pop; do
		wait_until 10 is_gone "${process[$waiter]}"
		grep revoked "$work/$waiter"
	done
	for command in "echo x >>queues/empty" "echo 2 >cache/counter" "echo 2 >cache/new" "mkdir locks/new" "flock locks/new true" \
		"coordctl --socket $cluster/nodec1/http.sock queue push empty x"; do
		(cd "$worker" && expect_failure timeout $((10 * SLOW)) bash -c "$command" 2>"$work/error")
		grep revoked "$work/error"
		expect_failure grep 'may have' "$work/error"
	done
	new_token leaving
	wait_until 20 eval 'push_with_id c1 again | grep "\"id\""'
	expect_equal "one two" "$(xargs <"$server/queues/numbered@peek")" "the jobs"
	expect_equal 1 "$(cat "$worker/cache/counter" "$server/queues/empty@peek")" "what the refused commands have left"
}

says_that_the_quota_is_reached() { grep -A 1 '^! token small: all messages and values' <(ctl_on "$1" status) | grep 'raise its quota'; } # MACHINE

a_quota_gives_enospc() {
	new_token small --quota 64k
	start_client c1 "$work/small"
	expect_failure dd if=/dev/zero of="$worker/cache/big" bs=4k count=32 2>"$work/error"
	grep 'No space left' "$work/error"
	head -c 64k /dev/zero >"$server/cache/filler"
	wait_until 20 says_that_the_quota_is_reached 1
	wait_until 20 says_that_the_quota_is_reached c1
	grep -x 'coordfs_problem{problem="quota",node="[0-9]*",token="small"} 1' "$server/status/metrics"
	expect_equal 64 "$(df -k --output=size "$worker" | tail -n 1 | xargs)" "the size of the tree"
	rm "$worker/cache/big" "$server/cache/filler"
	stop_client c1
}

a_quota_counts_only_the_names_of_its_token() {
	new_token own --quota 64k --allow write:queues/own- --allow write:cache/own-
	head -c 256k /dev/zero >"$server/cache/filler"
	sync "$server/cache/filler"
	start_client c1 "$work/own"
	echo job >"$worker/queues/own-jobs"
	dd if=/dev/zero of="$worker/cache/own-value" bs=4k count=15 conv=fsync
	expect_equal 64 "$(df -k --output=size "$worker" | tail -n 1 | xargs)" "the size of the tree"
	expect_failure dd if=/dev/zero of="$worker/cache/own-more" bs=8k count=1 2>"$work/error"
	grep 'No space left' "$work/error"
	expect_failure sh -c "printf '%08192d\n' 0 | dd of='$worker/queues/own-jobs' bs=16k oflag=append conv=notrunc,fsync" 2>"$work/error"
	grep 'No space left' "$work/error"
	grep '^! token own: the messages and values that it may write take 6[0-4] KiB' <(ctl status)
	rm "$worker"/cache/own-* "$worker/queues/own-jobs" "$server/cache/filler"
	stop_client c1
}

wrong_rules_make_no_token() {
	expect_status 2 ctl token --client --name wrong --allow 'take:queues/ci-*'
	expect_status 2 ctl token --allow take:queues/ci-
	for allow in '[]' '[1]' '["take:cache/"]' '"take:queues/"'; do
		asks 400 without-rules /token/create "{\"name\":\"wrong\",\"allow\":$allow}"
	done
	expect_failure grep wrong <(ctl token list)
}

declare -A of_cluster=()

asks() { # STATUS TOKEN PATH [BODY]
	local status

	status=$(api 1 "$3" -H "Authorization: Bearer ${of_cluster[$2]:-the-token-$2}" ${4:+-d "$4"} -o "$work/answer")
	expect_equal "$1" "$status" "$*: $(cat "$work/answer")"
}

writable_is() { # ANSWER TOKEN BODY
	asks 200 "$2" /writable "$3"
	expect_equal "$1" "$(jq .writable "$work/answer")" "$*"
}

http_tokens_have_the_same_rules() {
	local path

	asks 200 of-a-worker /queue/push '{"queue_name":"ci-builds","message":"x"}'
	asks 200 of-a-worker /queue/pop '{"queue_name":"ci-builds"}'
	asks 200 of-a-worker /queue/ack "{\"queue_name\":\"ci-builds\",\"id\":$(jq .id "$work/answer")}"
	asks 200 of-a-worker /cache/write '{"key":"ci/http","value":"x"}'
	asks 200 of-a-worker /cache/hold '{"key":"ci/held","client_id":"worker","value":"x"}'
	asks 409 without-rules /cache/release '{"key":"ci/held","client_id":"worker"}'
	asks 403 of-a-worker /cache/hold '{"key":"held","client_id":"worker","value":"x"}'
	asks 403 of-a-worker /cache/release '{"key":"held","client_id":"worker"}'
	asks 200 of-a-worker /cache/read '{"key":"conf/app"}'
	asks 200 of-a-worker /lock/acquire '{"lock_id":"ci-http","client_id":"worker"}'
	asks 200 of-a-worker /nodes
	asks 200 of-a-worker /lock/write '{"lock_id":"ci-http","client_id":"worker","value":"x"}'
	asks 403 of-a-worker /lock/read '{"lock_id":"deploy"}'
	asks 403 of-a-worker /cache/remove '{"key":"conf/app"}'
	asks 403 of-a-worker /lock/break '{"lock_id":"ci-http"}'
	asks 200 of-a-foreman /lock/break '{"lock_id":"ci-http"}'
	asks 404 of-a-foreman /lock/break '{"lock_id":"cache/ci/http"}' # nobody holds it
	asks 403 of-a-foreman /lock/break '{"lock_id":"cache/conf/app"}'
	asks 403 of-a-foreman /lock/break '{"lock_id":"cache/ci/../conf/app"}'
	asks 403 of-a-foreman /lock/break '{"lock_id":"/0000000000000000"}'
	asks 200 of-a-worker /cache/replace '{"key":"ci/http","value":"y"}'
	asks 403 of-a-worker /cache/replace '{"key":"conf/app","value":"y"}'
	asks 409 of-a-worker /cache/commit '{"if":[{"key":"conf/app","version":"0"}],"write":[{"key":"ci/http","value":"z"}]}'
	asks 200 of-a-worker /cache/commit '{"write":[{"key":"ci/http","value":"z"}]}'
	asks 403 of-a-worker /cache/commit '{"write":[{"key":"ci/http","value":"z"},{"key":"conf/app","value":"z"}]}'
	asks 403 of-a-worker /cache/commit '{"remove":[{"key":"conf/app"}]}'
	asks 403 of-a-worker /cache/commit '{"if":[{"key":"other","version":"0"}]}'
	asks 403 of-a-foreman /cache/commit '{"write":[{"key":"ci/http","value":"z","uid":0}]}'
	writable_is true of-a-foreman '{"lock_id":"ci-http"}'
	writable_is false of-a-foreman '{"lock_id":"deploy"}'
	writable_is false of-a-worker '{"lock_id":"ci-http"}'
	writable_is false of-a-worker '{"queue_name":"ci-builds"}'
	writable_is true without-rules '{"queue_name":"ci-builds"}'
	grep 'lock.break_asked lock="ci-http" .* token="foreman"' "$cluster/node1/coordd.log"

	asks 200 without-rules /lock/acquire '{"lock_id":"deploy","client_id":"deployer","ttl":600}'
	asks 403 of-a-worker /lock/acquire '{"lock_id":"ci-1","client_id":"deployer","ttl":0.1}'
	asks 403 of-a-worker /cache/read '{"key":"conf/link","follow":true}'
	asks 403 of-a-worker /queue/pop '{"queue_names":["ci-builds","deploys"]}'
	asks 403 of-a-foreman /token/list
	asks 403 of-a-foreman /backup
	asks 403 of-a-foreman /debug
	asks 403 of-a-worker /debug
	asks 403 of-a-worker /log/level '{}'
	# All but these, which show only names, or end a lease of the caller. So a new path needs a decision.
	for path in $(api 1 /openapi.json | head -n -1 | jq -r '.paths | to_entries[] | select(.value.post) | .key' |
		grep -v -x -e /cache/list -e /queue/workers -e /writable -e /lease/end); do
		asks 403 of-a-foreman "$path" "$(body_for "$path")"
	done
	asks 200 without-rules /lock/release '{"lock_id":"deploy","client_id":"deployer"}'
	grep 'access.denied needs="read:cache/secret" .* token="worker"' "$cluster/node1/coordd.log"
	head -n 1 "$work/http-token" >"$work/first"
	ctl --url "$(url 1)" --token-file "$work/first" queue push results x
}

# Two of them replace those of the file, and inherit their roles and rules.
http_tokens_of_the_cluster_have_them_too() {
	expect_status 125 ctl token --http --name worker
	expect_failure ctl token revoke worker 2>"$work/error"
	grep 'only a token in the file' "$work/error"
	of_cluster["of-a-worker"]=$(ctl token --http --name worker --replace)
	of_cluster["of-a-foreman"]=$(ctl token --http --name foreman --replace)
	of_cluster["without-rules"]=$(ctl token --http --name free --role admin)
	http_tokens_have_the_same_rules
	expect_status 1 ctl token revoke --old worker 2>"$work/error"
	grep 'is still valid' "$work/error"
}

# replace_token NAME OPTION...: the client c1 gets a new token, and the old one is revoked.
replace_token() {
	new_token "$1" --replace "${@:2}"
	ctl token revoke --old "$1"
	wait_until 20 has_one_client "$1"
}

has_one_client() { ctl --json token list | jq -e --arg name "$1" '[.tokens[] | select(.name == $name) | .clients] == [1]'; } # NAME

a_client_keeps_its_leases_locks_and_jobs_under_new_tokens() {
	local rules=(--allow lock:locks/kept- --allow write:queues/kept) round job

	new_token renewed
	start_client c1 "$work/renewed"
	hold holder c1 kept-file
	echo job >"$worker/queues/kept"
	job=$(post_body c1 /queue/pop '{"queue_name":"kept","ttl":3600,"timeout":60}' | jq '{queue_name: "kept", id}')
	ctl lock acquire --lease of-server --ttl 1h kept-by-server
	for round in 1 2; do
		ctl_on c1 lock acquire --lease "job$round" --ttl 1h "kept-$round"
		replace_token renewed "${rules[@]}"
		ctl_on c1 lock renew --lease job1 --ttl "$((round + 1))h" kept-1
	done
	replace_token renewed
	ctl_on c1 lock renew --lease job2 kept-2
	denied "flock locks/other true"
	expect_equal 409 "$(post_status c1 /lease/end '{"lease_id":"of-server"}')" "the end of a foreign lease"
	post_body c1 /queue/ack "$job"
	expect_status 1 flock -n "$(lock 1 kept-file)" true
	drop holder
	ctl_on c1 lock release --lease job1
	stop_client c1
	ctl token revoke renewed
	flock -w $((10 * SLOW)) "$(lock 1 kept-2)" true
}

the_list_and_the_revocation_name_the_clients_and_their_leases() {
	local command

	new_token open
	start_client c1 "$work/open"
	wait_until 20 has_one_client open
	chmod a+x "$work" "$cluster" "$cluster"/node{1,c1}
	install -D "$BUILD/coordctl" "$work/bin/coordctl"
	PATH=$work/bin:$PATH
	setpriv --reuid 4711 coordctl --socket "$(socket c1)" lock acquire --lease "job 7" --ttl 1h left # a user without an account
	ctl lock acquire --lease of-a-server --ttl 1h not-left
	new_token open --replace
	ctl token list | grep -E '^open .*\(old\) +now +never +1 '
	ctl token list | grep -E '^[^ ]+ +open +.*\(old\)$'
	ctl token revoke --old open 2>&1 | grep '^  .*, until now$'
	wait_until 20 has_one_client open
	ctl token revoke open >"$work/said"
	grep 'But the lease "job 7" of .* stays for up to [0-9]*[hm]\.$' "$work/said"
	grep 'holds the lock left' "$work/said"
	expect_failure grep -e of-a-server -e 'not connected' "$work/said"
	stop_client c1
	new_token unused
	ctl token revoke unused | grep 'may have another token'
	new_token limited --allow lock:locks/
	expect_equal 1 "$(ctl token revoke limited | wc -l)" "lines about a token whose leases end with it"
	expect_status 1 flock -n "$(lock 1 left)" true
	command=$(sed -n 's/.*To end it, run: //p' "$work/said")
	bash -c "$command"
	flock -w $((10 * SLOW)) "$(lock 1 left)" true
	ctl lock release --lease of-a-server
}

body_for() {
	case $1 in
	/lock/*) echo '{"lock_id":"deploy","client_id":"deployer","value":"x"}' ;;
	/queue/push) echo '{"queue_name":"deploys","message":"x"}' ;;
	/queue/results) echo '{"queue_name":"deploys","first_id":"1"}' ;;
	/queue/*) echo '{"queue_name":"deploys","id":"1"}' ;;
	/cache/commit) echo '{"write":[{"key":"secret","value":"x"}]}' ;;
	/history/set) echo '{"key":"conf","keep":0}' ;;
	/history/*) echo '{"key":"conf","at":"2030-01-31T06:00:00Z"}' ;;
	*) echo '{"key":"secret","value":"x","client_id":"foreman"}' ;;
	esac
}

# Checks V33.
a_history_needs_a_rule_to_write_all_of_it() {
	local at
	start_client c1 "$work/ci"
	mkdir -p "$worker/cache/ci"
	ctl_on c1 history --keep 1h ci/
	ctl history --keep 1h conf/
	ctl_on c1 put ci/kept first
	at=$(date -Ins)
	expect_equal ci "$(ls "$worker/history/$at")" "the directories that the client sees"
	expect_equal first "$(cat "$worker/history/$at/ci/kept")" "the client's own past"
	denied "cat history/$at/conf/app"
	expect_status 125 ctl_on c1 history conf/
	expect_status 125 ctl_on c1 history --keep 0 conf/
	expect_status 125 ctl_on c1 history --forget conf/app
	asks 200 of-a-worker /history/read "{\"key\":\"ci/kept\",\"at\":\"$at\"}"
	asks 403 of-a-worker /history/read "{\"key\":\"conf/app\",\"at\":\"$at\"}"
	asks 200 of-a-worker /history/changes '{}'
	expect_equal ci "$(jq -r '.histories[].key' "$work/answer")" "the histories that the token sees"
	expect_status 125 ctl_on c1 history --keep 1h --max-bytes 65M ci/
	echo second >"$worker/cache/ci/kept"
	ctl_on c1 history --forget ci/
	expect_status 125 ctl_on c1 get --at "$at" ci/kept
}

rules_hold() {
	wait_until 20 grep -x setting "$worker/cache/conf/app"
	denied ": <cache/secret"
	denied "rm queues/deploys"
}

rules_survive_restarts_and_a_restore() {
	start_client c1 "$work/ci"
	ctl backup "$work/backup" # node 1 then starts from a snapshot
	ctl restart
	ctl_on c1 restart
	rules_hold
	expect_equal "${RULES[*]}" "$(ctl --json token list | jq -r '.tokens[0].allow | join(" ")')" "the rules"
	stop_client c1

	ctl restore "$work/backup" --dir "$work/restored" --listen "127.0.0.1:$((port + 8))"
	"$COORDFS_COORDD" --dir "$work/restored" --secret-file "$cluster/secret" --http off 2>"$work/restored.log" &
	process[restored]=$!
	wait_until 20 coordctl --socket "$work/restored/http.sock" status
	start_client c1 "$work/ci" $((port + 8))
	rules_hold
	stop_client c1
	stop_client restored
}

# The command changes /etc, so it runs in a mount namespace with an empty one.
join_keeps_the_token_unless_a_server_accepts_the_new_one() {
	local token

	unshare -m true || skip "no mount namespaces here"
	new_token revoked
	ctl token revoke revoked
	for token in "$(cat "$work/revoked")" "$(sed 's/A\(...\)$/B\1/; t; s/.\(...\)$/A\1/' "$work/ci")"; do
		# shellcheck disable=SC2016 # the inner shell expands them
		unshare -m bash -ec '
			for dir in /etc /var/lib /mnt /run; do mount -t tmpfs none $dir; done
			mkdir /etc/coordfs
			cp -p "$2" /etc/coordfs/client-token
			if coordctl join --client "$0" "$1" 2>&1; then exit 1; fi
			cmp "$2" /etc/coordfs/client-token' "127.0.0.1:$port" "$token" "$work/ci" >"$work/said"
		grep 'this client keeps its token' "$work/said"
	done
}

join_refuses_the_token_of_another_cluster() {
	local other=127.0.0.1:$((port + 8))

	unshare -m true || skip "no mount namespaces here"
	"$COORDFS_COORDD" --id 1 --peers "1=$other" --dir "$work/other" --secret-file "$cluster/secret" --http off 2>"$work/other.log" &
	process[other]=$!
	wait_until 20 coordctl --socket "$work/other/http.sock" status
	# shellcheck disable=SC2016 # the inner shell expands them
	unshare -m bash -ec '
		for dir in /etc /var/lib /mnt /run; do mount -t tmpfs none $dir; done
		mkdir /etc/coordfs
		cp -p "$2" /etc/coordfs/client-token
		echo "--connect $3 --client-token /etc/coordfs/client-token" >/etc/coordfs/client
		coordctl join --client "$0" "$1" 2>&1 && exit 1
		cmp "$2" /etc/coordfs/client-token' "$other" \
		"$(coordctl --socket "$work/other/http.sock" --json token --client | jq -r .token)" "$work/ci" "127.0.0.1:$port" >"$work/said"
	grep 'of another cluster .* --name' "$work/said"
	stop_client other
}

run_cases \
	a_farm_works \
	root_gets_eacces_at_open \
	a_long_listing_is_no_refusal \
	tar_and_rm_touch_only_what_the_token_allows \
	removals_and_broken_locks_name_the_token \
	an_ephemeral_value_needs_the_right_to_write \
	a_lease_has_its_ttl_despite_the_max_ttl_of_the_client \
	a_daily_job_needs_its_record \
	share_allows_shared_locks_and_no_others \
	lock_file_programs_need_a_rule_for_their_temporary_names \
	a_revoked_client_fails_at_once_until_it_has_a_new_token \
	a_quota_gives_enospc \
	a_quota_counts_only_the_names_of_its_token \
	a_history_needs_a_rule_to_write_all_of_it \
	wrong_rules_make_no_token \
	http_tokens_have_the_same_rules \
	http_tokens_of_the_cluster_have_them_too \
	a_client_keeps_its_leases_locks_and_jobs_under_new_tokens \
	the_list_and_the_revocation_name_the_clients_and_their_leases \
	join_keeps_the_token_unless_a_server_accepts_the_new_one \
	join_refuses_the_token_of_another_cluster \
	rules_survive_restarts_and_a_restore
