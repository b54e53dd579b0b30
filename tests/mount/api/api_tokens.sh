#!/usr/bin/env bash
# api_tokens.sh - what belongs to a token of the HTTP API, its limits, and what ends with it.
#
#   COORDFS_OLDER  build directory of an older release: only tests a restart from that one; see upgrade.sh
#   IN_CLUSTER     1: the tokens are in the cluster, and not in a file; see api_tokens_in_cluster.sh

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

# write_tokens LINE...: each is "ROLE WHO WORD...", for the token "the-secret-token-of-WHO".
write_tokens() {
	(umask 077 && printf '%s\n' "$@" | sed 's/ / the-secret-token-of-/' >"$work/next")
	mv "$work/next" "$work/tokens"
}

declare -A of_cluster=() line_of=()

secret_of() { echo "${of_cluster[$1]:-the-secret-token-of-$1}"; } # WHO

ask() { api 1 "$2" -H "Authorization: Bearer $(secret_of "$1")" ${3:+-d "$3"} "${@:4}"; } # WHO PATH [BODY [OPTION...]]

is_admitted() { [ "$(ask "$1" /version '' -o /dev/null)" = 200 ]; } # WHO

# use_tokens LINE...: the same, and waits until the node has read the file.
use_tokens() {
	local witness=$BASHPID-$((++files))

	if [ -n "${IN_CLUSTER:-}" ]; then
		use_cluster_tokens "$@"
		return
	fi
	write_tokens "$@" "read $witness"
	wait_until 10 is_admitted "$witness"
}

make_in_cluster() { # ROLE WHO WORD...
	local word options=(--role "$1" --name "$2" ${line_of[$2]:+--replace})

	for word in "${@:3}"; do
		case $word in
		expires=*) options+=(--ttl $((${word#*=} - EPOCHSECONDS))) ;;
		*=*) options+=("--$word") ;;
		*) options+=(--allow "$word") ;;
		esac
	done
	of_cluster[$2]=$(ctl token --http "${options[@]}")
	[ -z "${line_of[$2]:-}" ] || ctl token revoke --old "$2"
	line_of[$2]=$*
}

# The same as use_tokens, with tokens of the cluster. A changed line gives its name a new token.
use_cluster_tokens() {
	local line who words

	for who in $(ctl --json token list | jq -r '.http_tokens[].name'); do
		[[ -n ${line_of[$who]:-} && "$* " = *" $who "* ]] || ctl token revoke "$who"
	done
	for line; do
		read -r -a words <<<"$line"
		[ "${line_of[${words[1]}]:-}" = "$line" ] || make_in_cluster "${words[@]}"
	done
}

asks() { # STATUS WHO PATH BODY [TEXT OF THE ANSWER]
	expect_equal "$1" "$(ask "$2" "$3" "$4" -o "$work/answer")" "the status of $*"
	grep -e "${5:-.}" "$work/answer"
}

as_root() { curl -s -f -m $((30 * SLOW)) --unix-socket "$COORDFS_SOCKET" "http://localhost$1" -d "$2"; } # PATH BODY

push() { asks 200 "$1" /queue/push "{\"queue_name\":\"$2\",\"message\":\"$3\",\"id\":\"1\"}"; } # WHO QUEUE MESSAGE

queue_has() { expect_equal "$2" "$(xargs <"$(queue 1 "$1")@peek")" "the messages of $1"; } # QUEUE MESSAGES

take_lock() { asks 200 "$1" /lock/acquire "{\"lock_id\":\"$2\",\"client_id\":\"$2\",\"ttl\":3600}" '"granted":true'; } # WHO NAME

# take_job WHO NAME: the queue is new. Leaves the body of a request about the job in $work/job-NAME.
take_job() {
	echo job >"$(queue 1 "$2")"
	asks 200 "$1" /queue/pop "{\"queue_name\":\"$2\",\"ttl\":3600,\"timeout\":60}" '"message":"job"'
	sed "s/.*\(\"id\":\"[0-9]*\"\).*/{\"queue_name\":\"$2\",\1}/" "$work/answer" >"$work/job-$2"
}

take_both() { # WHO NAME
	take_lock "$@"
	take_job "$@"
}

keeps_both() { # WHO NAME
	asks 200 "$1" /lock/renew "{\"client_id\":\"$2\"}" "\"lock_id\":\"$2\""
	asks 200 "$1" /queue/renew "$(cat "$work/job-$2")"
}

has_lost_both() { # NAME: the job has not failed
	flock -w $((10 * SLOW)) "$(lock 1 "$1")" true
	as_root /queue/pop "{\"queue_name\":\"$1\",\"timeout\":$((10 * SLOW))}" | grep '"message":"job".*"deliveries":1,'
}

begin() { # NAME WHO PATH [BODY]: a request that waits
	ask "$2" "$3" "${4:-}" -N -v >"$work/$1" 2>"$work/$1.sent" &
	process[$1]=$!
	wait_until 10 grep '^> Authorization' "$work/$1.sent"
}

ends_with() { # NAME STATUS
	wait_until 10 is_gone "${process[$1]}"
	expect_equal "$2" "$(tail -n 1 "$work/$1")" "the status of the $1"
}

# wait_for_all WHO NAME: a lock, a job, a value and the stream of events.
wait_for_all() {
	take_lock keeper "$2"
	touch "$(queue 1 "$2")"
	begin read "$1" /cache/read "{\"key\":\"$2\",\"not_version\":\"0\",\"timeout\":3600}"
	begin pop "$1" /queue/pop "{\"queue_name\":\"$2\",\"timeout\":3600}"
	begin stream "$1" /events
	begin acquire "$1" /lock/acquire "{\"lock_id\":\"$2\",\"client_id\":\"waiter-$2\",\"timeout\":3600}"
	wait_until 10 grep '^< HTTP/1.1 200' "$work/stream.sent"
	wait_until 10 waiters_are 1 "$2" 1
}

waits_end_with() { # STATUS NAME
	ends_with read "$1"
	ends_with pop "$1"
	ends_with acquire "$1"
	wait_until 10 waiters_are 1 "$2" 0
}

cp "${COORDFS_OLDER:-$BUILD}/coordd" "$work/coordd"
export COORDFS_COORDD=$work/coordd
if [ -n "${IN_CLUSTER:-}" ]; then
	cluster_up 1 --ttl 20m --http-require-token
	use_cluster_tokens "work a" "work b"
else
	write_tokens "work a" "work b"
	cluster_up 1 --ttl 20m --http-token "$work/tokens"
fi
files=0

ids_and_jobs_belong_to_their_token() {
	push a mails a
	as_root /queue/push '{"queue_name":"mails","message":"root","id":"1"}'
	push b mails b
	take_both a own
	as_root /lock/acquire '{"lock_id":"roots","client_id":"roots"}'
	asks 403 b /lock/renew '{"client_id":"roots"}'
	for _ in before after; do
		push a mails again
		push b mails again
		asks 403 b /lock/acquire '{"lock_id":"own","client_id":"own"}' 'another user or token'
		asks 403 b /lock/release '{"lock_id":"own","client_id":"own"}'
		asks 403 b /queue/ack "$(cat "$work/job-own")"
		keeps_both a own
		ctl restart
	done
	queue_has mails "a root b"
	as_root /lock/release '{"lock_id":"own","client_id":"own"}'
}

a_token_sees_the_messages_of_only_those_locks_that_it_may_read() {
	use_tokens 'work red name=red lock:locks/red-' 'work blue name=blue lock:locks/blue-' 'read all'
	asks 200 red /lock/acquire '{"lock_id":"red-1","client_id":"r","message":"the merger"}' '"granted":true'
	asks 200 red /lock/status '' '"token_name":"red","message":"the merger"'
	asks 200 all /lock/status '' '"token_name":"red","message":"the merger"'
	asks 200 blue /lock/status '' '"token_name":"red"'
	expect_failure grep merger "$work/answer"
	ctl lock list | grep ' (token red: the merger) .* red-1$'
	asks 200 red /lock/release '{"lock_id":"red-1","client_id":"r"}'
}

a_new_token_of_the_same_name_takes_over() {
	use_tokens "work old name=ci" "work new name=ci"
	push old builds first
	take_both old handed
	take_both old left
	keeps_both new handed
	use_tokens "work new name=ci"
	has_lost_both left
	keeps_both new handed
	push new builds again
	queue_has builds first
}

a_removed_token_loses_waits_streams_and_leases() {
	use_tokens "work keeper" "work thief"
	take_both thief stolen
	take_both keeper kept
	wait_for_all thief wanted
	exec 3<>"/dev/tcp/127.0.0.1/$((port + 16))"
	printf '%s\r\n' 'POST /cache/write HTTP/1.1' 'Host: localhost' "Authorization: Bearer $(secret_of thief)" \
		'Content-Length: 26' 'Expect: 100-continue' '' >&3
	timeout $((10 * SLOW)) head -n 2 <&3 | grep ' 100 '
	use_tokens "work keeper"
	printf '{"key":"late","value":"x"}' >&3
	timeout $((10 * SLOW)) head -n 1 <&3 | grep ' 401 '
	waits_end_with 401 wanted
	wait_until 10 is_gone "${process[stream]}"
	has_lost_both stolen
	keeps_both keeper kept
}

a_narrowed_token_keeps_only_what_it_still_may() {
	use_tokens "work keeper" "work team" "work demoted"
	take_both team in-1
	take_both team out-1
	take_both demoted other
	wait_for_all team out-2
	touch "$(queue 1 in-2)"
	begin allowed team /queue/pop '{"queue_name":"in-2","timeout":3600}'
	use_tokens "work keeper" "work team lock:locks/in- take:queues/in- share:locks/out-" "read demoted"
	waits_end_with 403 out-2
	has_lost_both out-1
	has_lost_both other
	keeps_both team in-1
	echo job >"$(queue 1 in-2)"
	ends_with allowed 200
	expect_failure is_gone "${process[stream]}"
	asks 200 team /lock/acquire '{"lock_id":"out-3","client_id":"c","type":"shared"}' '"granted":true'
	asks 403 team /lock/acquire '{"lock_id":"out-4","client_id":"c"}' 'lock:locks/out-4'
	asks 200 team /lock/release '{"lock_id":"out-3","client_id":"c"}'
}

leases_end_with_their_token_after_a_restart_too() {
	use_tokens "work keeper" "work before" "work after"
	take_both before before
	take_both after after
	take_both keeper stays
	wait_for_all after awaited
	write_tokens "work keeper" "work after"
	ctl restart
	has_lost_both before
	expect_status 1 flock -n "$(lock 1 after)" true
	use_tokens "work keeper"
	has_lost_both after
	waits_end_with 401 awaited
	keeps_both keeper stays
}

messages_under_a_lease_go_back_with_their_token() {
	local who
	use_tokens "work keeper" "work removed" "work narrowed"
	for who in keeper removed narrowed; do
		echo job >"$(queue 1 "leased-$who")"
		asks 200 $who /queue/pop "{\"queue_name\":\"leased-$who\",\"lease_id\":\"l\",\"ttl\":3600,\"timeout\":60}" '"message":"job"'
	done
	asks 409 keeper /queue/ack "$(jq '{queue_name: "leased-narrowed", id, lease_id}' "$work/answer")" not_held
	use_tokens "work keeper" "work narrowed take:queues/other"
	for who in removed narrowed; do
		asks 200 keeper /queue/pop "{\"queue_name\":\"leased-$who\",\"timeout\":60}" '"deliveries":1'
	done
	asks 200 keeper /queue/pop '{"queue_name":"leased-keeper"}' '"message":null'
}

ephemeral_values_end_with_their_token() {
	local who
	use_tokens "work keeper" "work removed" "work narrowed"
	for who in keeper removed narrowed; do
		asks 200 $who /cache/hold "{\"key\":\"$who\",\"client_id\":\"c\",\"value\":\"up\",\"ttl\":3600}"
		asks 200 $who /cache/hold "{\"key\":\"$who-leased\",\"lease_id\":\"l\",\"value\":\"up\",\"ttl\":3600}"
	done
	asks 409 removed /cache/release '{"key":"keeper-leased","lease_id":"l"}'
	ctl restart
	use_tokens "work keeper" "work narrowed write:cache/other"
	wait_until 10 [ ! -e "$(mnt 1)/cache/removed-leased" ]
	wait_until 10 [ ! -e "$(mnt 1)/cache/narrowed-leased" ]
	asks 200 keeper /cache/renew '{"key":"keeper-leased","lease_id":"l"}'
	wait_until 10 [ ! -e "$(mnt 1)/cache/removed" ]
	wait_until 10 [ ! -e "$(mnt 1)/cache/narrowed" ]
	asks 200 keeper /cache/renew '{"key":"keeper","client_id":"c"}'
}

an_expired_token_is_like_a_removed_one() {
	use_tokens "work brief expires=$((EPOCHSECONDS + 600))"
	take_both brief brief
	jq -e '.lease <= 600' "$work/answer"
	take_lock brief brief | jq -e '.lease <= 600'
	touch "$(queue 1 none)"
	begin pop brief /queue/pop '{"queue_name":"none","timeout":3600}'
	take_leased brief leased | jq -e '.lease <= 600'
	use_tokens "work brief expires=$((EPOCHSECONDS + 4))"
	ends_with pop 401
	grep 'has expired' "$work/pop"
	has_lost_both brief
	asks 401 brief /version '' 'has expired'
	flock -w $((10 * SLOW)) "$(lock 1 leased)" true
	wait_until 5 grep api.token_expired "$cluster/node1/coordd.log"
}

take_leased() { asks 200 "$1" /lock/acquire "{\"lock_id\":\"$2\",\"lease_id\":\"one\",\"ttl\":\"3d\"}" "${3:-\"granted\":true}"; } # WHO NAME [TEXT]

a_name_keeps_all_through_replacements_and_restarts_until_it_expires() {
	use_tokens "work heir"
	push heir inherited first
	take_both heir heir
	take_leased heir heir-leased
	use_tokens "work heir quota=1G"
	use_tokens "work heir quota=2G"
	touch "$(queue 1 heir-later)"
	begin pop heir /queue/pop '{"queue_name":"heir-later","timeout":3600}'
	ctl restart
	echo job >"$(queue 1 heir-later)"
	ends_with pop 200
	keeps_both heir heir
	push heir inherited again
	queue_has inherited first
	mc kill 1
	mc start 1
	asks 200 heir /lock/renew '{"client_id":"heir"}' '"lock_id":"heir"'
	expect_status 1 flock -n "$(lock 1 heir-leased)" true
	take_both heir heir-last
	use_tokens "work heir expires=$((EPOCHSECONDS + 2 + SLOW))"
	has_lost_both heir-last
	flock -w $((10 * SLOW)) "$(lock 1 heir-leased)" true
	asks 401 heir /version '' 'has expired'
}

a_lease_of_the_cluster_belongs_to_its_token() {
	use_tokens "work old name=ci" "work new name=ci" "work team" "work gone" "work small max-ttl=10m"
	take_leased old passed
	take_leased team passed '"granted":false'
	take_leased team kept
	take_leased team narrowed
	take_leased gone ended
	take_leased small short '"ttl":600,'
	asks 200 new /lock/status '' '"lease_id":"one","lease_owner":"token:ci"'
	asks 200 team /lock/status '' '"lease_id":"#'
	asks 200 new /lock/renew '{"lease_id":"one"}' '"lock_id":"passed"'
	use_tokens "work new name=ci" "work team lock:locks/kept"
	flock -w $((10 * SLOW)) "$(lock 1 ended)" true
	flock -w $((10 * SLOW)) "$(lock 1 narrowed)" true
	asks 200 team /lock/renew '{"lease_id":"one"}' '"lock_id":"kept"'
	asks 200 new /lock/renew '{"lease_id":"one"}' '"lock_id":"passed"'
	write_tokens "work new name=ci"
	ctl restart
	flock -w $((10 * SLOW)) "$(lock 1 kept)" true
	asks 200 new /lease/end '{"lease_id":"one"}'
}

# The lock of the token "last" is released by the same review, after all others.
tokens_of_one_name_keep_what_any_of_them_allows() {
	local deploy="work deploy name=pair lock:locks/dep- take:queues/dep- write:cache/dep-" build="work build name=pair lock:locks/bld-"

	use_tokens "$deploy" "$build" "work last"
	take_leased deploy dep-1
	echo job >"$(queue 1 dep-1)"
	asks 200 deploy /queue/pop '{"queue_name":"dep-1","lease_id":"one","timeout":60}' '"message":"job"'
	asks 200 deploy /cache/hold '{"key":"dep-1","lease_id":"one","value":"up"}'
	take_leased build bld-1
	take_leased last last
	use_tokens "$deploy" "$build lock:locks/more-"
	flock -w $((10 * SLOW)) "$(lock 1 last)" true
	expect_status 1 flock -n "$(lock 1 dep-1)" true
	asks 200 deploy /queue/pop '{"queue_name":"dep-1"}' '"message":null'
	expect_equal up "$(cat "$(mnt 1)/cache/dep-1")" "the value"
	use_tokens "$build lock:locks/more-"
	has_lost_both dep-1
	wait_until 10 [ ! -e "$(mnt 1)/cache/dep-1" ]
	use_tokens "$deploy" "$build"
	take_leased deploy dep-2
	take_leased build bld-2
	use_tokens "$deploy expires=$((EPOCHSECONDS - 60))" "$build"
	flock -w $((10 * SLOW)) "$(lock 1 dep-2)" true
	asks 200 build /lock/release '{"lock_id":"bld-2","lease_id":"one"}'
	asks 200 build /lock/release '{"lock_id":"bld-1","lease_id":"one"}'
}

ask_other() { curl -sf -m $((30 * SLOW)) -H "Authorization: Bearer the-secret-token-of-$1" "127.0.0.1:$((port + 17))$2" -d "$3"; } # WHO PATH BODY

# keeps_all_under LINE...: the lock and the value of the token "last" show that the review is over.
keeps_all_under() {
	use_tokens "$@" "work last"
	take_leased last last
	asks 200 last /cache/hold '{"key":"last","lease_id":"one","value":"up"}'
	use_tokens "$@"
	flock -w $((10 * SLOW)) "$(lock 1 last)" true
	wait_until 10 [ ! -e "$(mnt 1)/cache/last" ]
	ask_other wide /lock/renew '{"lease_id":"one"}' | grep '"lock_id":"y-1"'
	ask_other wide /cache/renew '{"key":"y-1","lease_id":"one"}'
}

# A client with a token file of its own stands for a node that a wider rule has reached first. Checks L8.
a_node_takes_only_what_an_edit_of_its_own_file_revokes() {
	use_tokens "work wide lock:locks/x-"
	(umask 077 && ctl --json token --client | jq -r .token >"$work/other-token" && echo work the-secret-token-of-wide >"$work/wider")
	"$COORDFS_COORDD" --dir "$work/other" --connect "127.0.0.1:$port" --client-token "$work/other-token" --ttl 20m \
		--http "127.0.0.1:$((port + 17))" --http-token "$work/wider" 2>"$work/other.log" &
	process[other]=$!
	trap 'kill "${process[other]}" && wait "${process[other]}"; case_cleanup' EXIT
	wait_until 10 grep session.live "$work/other.log"
	ask_other wide /lock/acquire '{"lock_id":"y-1","lease_id":"one","ttl":3600}' | grep '"granted":true'
	ask_other wide /cache/hold '{"key":"y-1","lease_id":"one","value":"up"}'
	keeps_all_under "work wide lock:locks/x-"
	asks 200 wide /lock/renew '{"lease_id":"one"}' '"lock_id":"y-1"'
	ctl restart
	keeps_all_under "work wide lock:locks/x-1"
	keeps_all_under "work wide"
	use_tokens "work wide lock:locks/x-1"
	flock -w $((10 * SLOW)) "$(lock 1 y-1)" true
	wait_until 10 [ ! -e "$(mnt 1)/cache/y-1" ]
}

a_start_takes_what_was_revoked_meanwhile() {
	use_tokens "work late"
	take_leased late late
	echo job >"$(queue 1 late)"
	asks 200 late /queue/pop '{"queue_name":"late","lease_id":"one","timeout":60}' '"message":"job"'
	asks 200 late /cache/hold '{"key":"late","lease_id":"one","value":"up"}'
	write_tokens "work late lock:locks/other"
	ctl restart
	has_lost_both late
	wait_until 10 [ ! -e "$(mnt 1)/cache/late" ]
}

a_new_name_is_reported_and_the_former_can_be_given_back() {
	local name

	use_tokens "work plain"
	take_leased plain renamed
	use_tokens "work plain name=named"
	name=$(sed -n 's/.*api.token_renamed from=\(.*\) to=named .*/\1/p' "$cluster/node1/coordd.log")
	ctl lock list | grep "token $name.* renamed$"
	use_tokens "work plain name=$name"
	asks 200 plain /lock/release '{"lock_id":"renamed","lease_id":"one"}'
}

a_token_has_a_quota_and_a_longest_ttl() {
	local big

	use_tokens "work keeper" "admin small quota=64k max-ttl=10m"
	big=$(printf '%070000d' 0)
	asks 200 small /lock/acquire '{"lock_id":"capped","client_id":"capped","ttl":3600}' '"ttl":600,'
	asks 200 small /lock/renew '{"client_id":"capped","ttl":3600}' '"ttl":600,'
	take_job small capped
	grep '"ttl":600,' "$work/answer"
	asks 507 small /cache/write "{\"key\":\"big\",\"value\":\"$big\"}"
	asks 200 keeper /cache/write "{\"key\":\"filler\",\"value\":\"$big\",\"sync\":true}"
	asks 507 small /queue/push '{"queue_name":"capped","message":"x"}'
	asks 507 small /cache/write '{"key":"new","value":"x"}'
	asks 200 keeper /queue/push '{"queue_name":"capped","message":"x"}'
	asks 403 small /token/list ''
	use_tokens "work keeper" "work own quota=64k write:cache/own- push:queues/own-"
	asks 200 own /queue/push '{"queue_name":"own-jobs","message":"x"}'
	asks 200 own /cache/write "{\"key\":\"own-value\",\"value\":\"${big:0:60000}\",\"sync\":true}"
	asks 507 own /cache/write "{\"key\":\"own-more\",\"value\":\"${big:0:8000}\"}"
	asks 507 own /queue/push "{\"queue_name\":\"own-jobs\",\"message\":\"${big:0:8000}\"}"
}

coordctl_leaves_a_later_delivery_alone() {
	local worker job
	in_new_dir
	job=$(as_root /queue/push '{"queue_name":"passed","message":"x"}' | jq -c '{queue_name: "passed", id}')
	coordctl queue run -1 --ttl 1h passed -- sh -c 'touch begun; until [ -e go ]; do sleep 0.05; done' &
	worker=$!
	wait_until 10 test -e begun
	as_root /queue/nack "$(jq '.failed = false' <<<"$job")"
	as_root /queue/pop '{"queue_name":"passed","timeout":20,"ttl":600}' | jq -e '.deliveries == 1'
	touch go
	expect_status 125 wait $worker
	as_root /queue/ack "$job"
}

coordctl_warns_if_the_token_ends_before_the_lock() {
	local -a ending=(coordctl --url "$(url 1)" --token-file token lock)

	in_new_dir
	use_tokens "work ending expires=$((EPOCHSECONDS + 3600))"
	(umask 077 && secret_of ending >token)
	"${ending[@]}" acquire --lease job --ttl 2h ending 2>said
	grep 'the token expires in 3[0-9][0-9][0-9] s' said
	"${ending[@]}" renew --lease job 2>said
	grep 'the token expires in' said
	"${ending[@]}" renew --lease job --ttl 10m 2>said
	expect_no_output "the warning for a short ttl" cat said
	"${ending[@]}" release --lease job
}

prints_event_of() { flock "$(lock 1 "$1")" true && grep "$1" printed; } # LOCK

coordctl_events_goes_on_with_a_new_token() {
	local follower
	in_new_dir
	use_tokens "read old name=ci" "read new name=ci"
	(umask 077 && echo the-secret-token-of-old >token)
	coordctl --url "$(url 1)" --token-file token events >printed &
	follower=$!
	wait_until 10 prints_event_of with-old
	echo the-secret-token-of-new >token
	use_tokens "read new name=ci"
	wait_until 10 prints_event_of with-new
	use_tokens
	expect_status 125 wait $follower
}

coordctl_fails_if_it_gets_a_shorter_ttl() {
	local -a small=(coordctl --url "$(url 1)" --token-file "$work/small" lock)

	use_tokens "work small max-ttl=10m"
	(umask 077 && secret_of small >"$work/small")
	expect_status 125 "${small[@]}" acquire --ttl 30m shortened 2>"$work/said"
	grep 'max-ttl limits the lease to 600 s' "$work/said"
	"${small[@]}" acquire -n --lease job --ttl 10m shortened
	expect_status 125 "${small[@]}" acquire --lease job --ttl 30m shortened
	expect_status 125 "${small[@]}" renew --lease job --ttl 30m shortened
	"${small[@]}" renew --lease job shortened
	"${small[@]}" release --lease job
}

an_upgrade_keeps_push_ids_and_leases() {
	push a mails first
	take_both a old
	rm "$work/coordd"
	cp "$BUILD/coordd" "$work/coordd"
	ctl restart
	push a mails again
	push b mails second
	queue_has mails "first second"
	asks 403 b /lock/renew '{"client_id":"old"}'
	keeps_both a old
	use_tokens "work b"
	has_lost_both old
}

an_older_client_works_with_share_and_beside_limits() {
	use_tokens "work small quota=1M"
	(umask 077 && ctl --json token --client --allow share:locks/ | jq -r .token >"$work/sharer")
	"$COORDFS_OLDER/coordd" --dir "$work/client" --mount "$work/tree" --connect "127.0.0.1:$port" --ttl $((10 * SLOW))s \
		--client-token "$work/sharer" 2>"$work/client.log" &
	process[client]=$!
	trap 'kill "${process[client]}" && wait "${process[client]}"; case_cleanup' EXIT
	wait_until 10 grep session.live "$work/client.log"
	asks 200 small /lock/acquire '{"lock_id":"both","client_id":"c","type":"shared","ttl":3600}' '"granted":true'
	wait_until 10 test -e "$work/tree/locks/both"
	flock -s -n 0 <"$work/tree/locks/both"
	asks 200 small /lock/release '{"lock_id":"both","client_id":"c"}' # a stop would wait for its lease
}

is_followed() { [ "$(grep -c "^/lock/renew .* the-secret-token-of-$1$" requests)" -ge 2 ]; } # WHO

coordctl_follows_its_token_file_and_takes_a_refusal_for_a_loss() {
	local runner proxy who
	in_new_dir
	use_tokens "work old name=ci" "work new name=ci"
	python3 "$SOURCE/tests/mount/api/lossy_proxy.py" proxy "$(url 1)" >>requests &
	proxy=$!
	wait_until 10 test -s proxy
	(umask 077 && echo the-secret-token-of-old >token)
	coordctl --url "$(cat proxy)" --token-file token lock run --ttl 1h followed -- "${STUBBORN[@]}" &
	runner=$!
	has_begun
	for who in unknown new; do
		echo "the-secret-token-of-$who" >token
		wait_until 10 is_followed $who
	done
	use_tokens "work new name=ci"
	: >requests
	wait_until 10 is_followed new
	expect_status 1 flock -n "$(lock 1 followed)" true
	: >requests # the refused tries can be over before use_tokens returns
	use_tokens
	expect_status 125 wait $runner
	[ "$(matching_lines -c '^/lock/renew ' requests)" -ge 16 ] # another node behind the proxy might know the token
	kill $proxy
}

if [ -n "${IN_CLUSTER:-}" ]; then
	run_cases \
		ids_and_jobs_belong_to_their_token \
		a_token_sees_the_messages_of_only_those_locks_that_it_may_read \
		coordctl_warns_if_the_token_ends_before_the_lock \
		coordctl_fails_if_it_gets_a_shorter_ttl \
		a_removed_token_loses_waits_streams_and_leases \
		messages_under_a_lease_go_back_with_their_token \
		ephemeral_values_end_with_their_token \
		a_name_keeps_all_through_replacements_and_restarts_until_it_expires \
		a_token_has_a_quota_and_a_longest_ttl
	exit
fi
if [ -n "${COORDFS_OLDER:-}" ]; then
	run_cases an_upgrade_keeps_push_ids_and_leases an_older_client_works_with_share_and_beside_limits
	exit
fi
run_cases \
	ids_and_jobs_belong_to_their_token \
	a_token_sees_the_messages_of_only_those_locks_that_it_may_read \
	a_new_token_of_the_same_name_takes_over \
	coordctl_leaves_a_later_delivery_alone \
	coordctl_warns_if_the_token_ends_before_the_lock \
	coordctl_events_goes_on_with_a_new_token \
	coordctl_fails_if_it_gets_a_shorter_ttl \
	coordctl_follows_its_token_file_and_takes_a_refusal_for_a_loss \
	a_removed_token_loses_waits_streams_and_leases \
	a_narrowed_token_keeps_only_what_it_still_may \
	leases_end_with_their_token_after_a_restart_too \
	a_lease_of_the_cluster_belongs_to_its_token \
	messages_under_a_lease_go_back_with_their_token \
	ephemeral_values_end_with_their_token \
	tokens_of_one_name_keep_what_any_of_them_allows \
	a_new_name_is_reported_and_the_former_can_be_given_back \
	a_node_takes_only_what_an_edit_of_its_own_file_revokes \
	a_start_takes_what_was_revoked_meanwhile \
	an_expired_token_is_like_a_removed_one \
	a_token_has_a_quota_and_a_longest_ttl
