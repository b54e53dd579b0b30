#!/usr/bin/env bash
# cluster_tokens.sh - HTTP tokens of the cluster on three servers, of which some are down or behind.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

TTL=$((3 + SLOW / 2))s
WRONG=cfh_$(printf '%040d' 0)
WRITE='{"key":"k","value":"x"}'
cluster_up 3 --ttl $TTL

status_at() { api "$1" "$3" -H "Authorization: Bearer $2" ${4:+-d "$4"} -o "$work/answer"; } # NODE TOKEN PATH [BODY]

gets() { expect_equal "$1" "$(status_at "${@:2}")" "the status of ${*:2}"; } # STATUS NODE TOKEN PATH [BODY]

# settles_on STATUS NODE TOKEN PATH [BODY]: for wait_until. Before that status, there may only be no answer, or 503.
settles_on() {
	local status

	status=$(status_at "${@:2}") || return
	[ "$status" != 503 ] && expect_equal "$1" "$status" "the status of ${*:2}"
}

is_refused() { [ "$(status_at "$1" "$2" /version)" = 401 ]; } # NODE TOKEN

a_token_is_valid_at_every_server_at_once_until_it_is_revoked() {
	local token node

	for node in 1 2 3; do
		token=$(ctl_on $((node % 3 + 1)) token --http --name "at-$node" 2>&1 | tail -n 1)
		gets 200 $node "$token" /cache/write "$WRITE"
	done
	gets 403 1 "$token" /token/list
	gets 404 1 "$token" /nowhere
	gets 401 1 "$WRONG" /nowhere
	expect_equal 1 "$(api 1 /nodes -i -H "Authorization: Bearer $WRONG" | grep -c ^Coordfs-Node)" "headers with the node"
	expect_status 1 grep -r -a -F -D skip "$token" "$cluster"/node?
	ctl token revoke at-3 | grep 'Its programs are refused'
	gets 401 1 "$token" /version
	wait_until 10 is_refused 2 "$token"
	wait_until 10 is_refused 3 "$token"
}

a_token_opens_nothing_to_other_callers() {
	local token

	token=$(ctl token --http --role admin)
	gets 200 1 "$token" /token/list
	answers 403 .error api 1 /token/list
	answers 200 .nodes api 1 /nodes
	answers 403 .error api 1 /nodes -H 'Host: elsewhere' -H "Authorization: Bearer $token"
}

the_list_and_the_status_have_both_kinds() {
	ctl token --client --name farm --ttl 1d
	ctl token --http --name ci --role read --allow read:cache/ci/ --quota 1k --ttl 1d
	ctl token --http --name ci --replace --ttl 2d 2>&1 | grep 'token revoke --old ci'
	ctl token list | xargs | grep ' farm .* 0 all .* ci .* (old) .* ci .* HTTP role=read read:cache/ci/ quota=1024$'
	ctl --json token list | jq -e '[.tokens[].name] == ["farm"]'
	grep 'token ci: expires in .*: then its requests are refused' <(ctl status)
	expect_equal 1 "$(grep -c 'problem="token_expires",token="ci"' "$(mnt 1)/status/metrics")" "the series of ci"
	refused 125 'give --replace' token --http --name ci
	refused 125 'cannot replace each other' token --http --name farm --replace
	refused 125 'cannot replace each other' token --client --name ci --replace
	refused 2 'does not go with' token --http --client
	refused 2 'needs --http' token --client --role read
	refused 2 'needs --name' token --http --replace
	expect_failure ctl token --http --name mistyped --replace
	ctl token revoke ci
	ctl --json token list | jq -e 'all(.http_tokens[]; .name != "ci")'
}

refused() { # STATUS TEXT ARGUMENT...
	expect_status "$1" ctl "${@:3}" 2>"$work/error"
	grep -e "$2" "$work/error"
}

a_replacement_warns_if_it_drops_the_expiry() {
	local kind

	for kind in --http --client; do
		ctl token $kind --name guest --ttl 1d
		ctl token $kind --name guest --replace --ttl 1d 2>"$work/said"
		expect_failure grep 'never expires' "$work/said"
		expect_failure grep 'hand out the newer token' <(ctl status)
		ctl token $kind --name guest --replace 2>"$work/said"
		grep 'never expires' "$work/said"
		grep 'hand out the newer token' <(ctl status)
		ctl token revoke guest
	done
}

whatever_begins_like_a_token_and_is_not_valid_gets_401() {
	local token client header

	token=$(ctl token --http)
	client=$(ctl --json token --client | jq -r .token)
	for header in "Bearer "{"${token%?}","${token}x",cfh_,"\"$token\"","$client"} "$token" "Token $token"; do
		answers 401 '.error == "unauthorized"' api 1 /nodes -H "Authorization: $header"
	done
	gets 200 1 "a token of some proxy" /nodes
}

the_port_of_a_client_refuses_tokens_of_the_cluster() {
	(umask 077 && ctl --json token --client | jq -r .token >"$work/client-token")
	"$COORDFS_COORDD" --dir "$cluster/nodeclient" --connect "127.0.0.1:$port" --client-token "$work/client-token" \
		--http "127.0.0.1:$((port + 19))" &
	process[client]=$!
	wait_until 20 settles_on 200 4 none /healthz
	gets 200 4 none /version
	gets 401 4 "$(ctl token --http)" /version
	grep 'ask a server' "$work/answer"
	kill "${process[client]}"
	wait "${process[client]}"
}

a_route_refuses_the_fields_of_its_sibling() {
	local path field value

	ctl token --http --name kept
	ctl token --http --name kept --replace
	ctl --json token list | jq -c '[.[] | arrays[] | [.name, .created]]' >"$work/before"
	while read -r path field value; do
		answers 400 ".error == \"unknown_field\" and .field == \"$field\"" post 1 "$path" "{\"name\":\"kept\",\"$field\":$value}"
	done <<-'EOF'
		/token/create role "read"
		/token/create http true
		/token/create client false
		/token/create/http http false
		/token/create/http client true
		/token/revoke old true
		/token/revoke old "yes"
		/token/revoke/old old false
	EOF
	ctl --json token list | jq -c '[.[] | arrays[] | [.name, .created]]' | cmp - "$work/before"
	answers 200 .name post 1 /token/revoke/old '{"name":"kept","old":true}'
	answers 200 .name post 1 /token/revoke '{"name":"kept","old":false}'
}

a_replacement_says_which_rights_it_has_and_which_it_has_lost() {
	local first second has lost

	while IFS='|' read -r first second has lost; do
		# shellcheck disable=SC2086 # several options
		ctl token $first --name changed && ctl token ${first%% *} $second --name changed --replace >"$work/said" 2>&1
		expect_equal "$has" "$(sed -n 's/.*the rights of the new token: //p' "$work/said")" "the rights after $second"
		expect_equal "$lost" "$(sed -n 's/.*the new token has lost //p' "$work/said" | paste -s -d ,)" "the losses by $second"
		tail -n 1 "$work/said" | grep -E '^(cfh_|coordctl join )'
		ctl token revoke changed
	done <<-'EOF'
		--http --allow take:queues/a --allow read:cache/a|--allow push:queues/b|role=work push:queues/b|take:queues/a,read:cache/a
		--http --allow take:queues/ab|--allow write:queues/a|role=work write:queues/a|
		--http --role admin|--role read|role=read|role=admin
		--http --role admin --max-ttl 1m|--max-ttl 10s|role=admin max-ttl=10s|a ttl above 10s
		--http --role admin|--quota 1k|role=admin quota=1024|the management of the cluster,room above 1024 bytes
		--client|--allow lock:locks/a|lock:locks/a|all that its rules do not allow
		--client --quota 1k||all quota=1024|
	EOF
	ctl token --http --name changed --allow take:queues/a
	ctl token --http --name changed --replace --allow take:queues/b
	ctl --json token --http --name changed --replace | jq -e '.lost == ["take:queues/a"]' # the first is still valid
}

lists_both_users() { ctl token list | xargs | grep -E ' used .*\(old\) .* by 127.0.0.7 .* used [^(]* by 127.0.0.8 '; }

any_server_says_who_has_used_the_old_token() {
	local old new

	old=$(ctl token --http --name used)
	new=$(ctl token --http --name used --replace)
	ctl token list | grep -E '^used .*\(old\) +- +never'
	answers 200 .nodes api 2 /nodes --interface 127.0.0.7 -H "Authorization: Bearer $old"
	answers 200 .nodes api 3 /nodes --interface 127.0.0.8 -H "Authorization: Bearer $new"
	wait_until 10 lists_both_users
	ctl restart
	wait_until 10 lists_both_users
	expect_equal "Only the newest token of used is valid now." "$(ctl token revoke --old used 2>"$work/said")" "the output"
	expect_equal 127.0.0.7 "$(sed -n 's/^  \(.*\), until .*/\1/p' "$work/said")" "the users"
	ctl token revoke --old used 2>"$work/said"
	expect_failure grep lately "$work/said"
}

has_warned() { [ "$(matching_lines -c 'the former token stays in use' "$work/said")" = "$1" ]; } # TIMES

has_used() { ctl --json token list | jq -e '[.http_tokens[] | select(.name == "runner")][-1].used_by != []'; }

hand_out() { (umask 077 && cat >"$work/next" && mv "$work/next" "$work/runner"); }

a_running_coordctl_says_once_that_its_token_file_is_of_no_use() {
	local token

	ctl token --http --name runner | hand_out
	"$BUILD/coordctl" --url "$(url 1)" --token-file "$work/runner" lock run --ttl 1h runs -- sh -c 'echo begun; exec sleep 600' \
		>"$work/output" 2>"$work/said" &
	process[runner]=$!
	wait_until 10 grep begun "$work/output"
	token=$(ctl token --http --name runner --replace)
	hand_out <<<"${token%?}"
	wait_until 20 has_warned 1
	grep "the token in $work/runner is not valid" "$work/said"
	rm "$work/runner"
	wait_until 20 has_warned 2
	ctl token --http --name runner --replace --role read | hand_out
	wait_until 20 has_warned 3
	grep 'lacks a right' "$work/said"
	ctl token --http --name runner --replace --role work | hand_out
	wait_until 20 has_used
	has_warned 3
	expect_status 1 flock -n "$(lock 1 runs)" true
	kill "${process[runner]}"
	expect_status 143 wait "${process[runner]}"
}

has_expired() { ctl --json token list | jq -e --arg name "$1" 'any(.http_tokens[]; .name == $name and .expired)'; } # NAME

expired_tokens_displace_no_valid_one_and_can_be_replaced_in_turn() {
	local valid

	valid=$(ctl token --http --name first)
	ctl token --http --name second --role read --ttl 1
	ctl token --http --name first --replace --ttl 1
	wait_until 10 has_expired first
	refused 125 'the newest token of this name has expired' token revoke --old first
	gets 200 1 "$valid" /version
	ctl token --http --name first --replace
	ctl token --http --name second --replace 2>"$work/said"
	expect_failure grep 'still valid' "$work/said"
	ctl --json token list | jq -e '[.http_tokens[] | select(.name == "second") | .role] == ["read"]'
}

# On a busy machine, a short token can expire before the job begins. That shows nothing, so a longer token follows.
a_job_does_not_fail_because_its_token_expires() {
	local ttl name

	for ttl in 3 10 $((10 + 5 * SLOW)); do
		name=expiring-$ttl
		ctl queue push "$name" job
		ctl token --http --name "$name" --ttl "$ttl" >"$work/$name"
		expect_status 125 "$BUILD/coordctl" --url "http://127.0.0.1:$((port + 16))" --token-file "$work/$name" \
			queue run --ttl $((10 * SLOW)) "$name" -- sh -c 'echo begun; exec sleep 600' >"$work/output"
		[ ! -s "$work/output" ] || break
	done
	grep -x begun "$work/output" || fail "each token expired before its job began"
	expect_equal 1 "$(ctl queue run --once "$name" printenv COORDFS_DELIVERIES)" "deliveries"
}

a_narrower_token_renews_all_until_the_old_one_is_revoked() {
	local old new holder name

	old=$(ctl token --http --name narrow)
	new=$(ctl token --http --name narrow --replace --allow lock:locks/in-)
	for holder in client_id lease_id; do
		for name in in out; do
			gets 200 2 "$old" /lock/acquire "{\"lock_id\":\"$name-$holder\",\"$holder\":\"c\",\"ttl\":3600}"
		done
		gets 200 2 "$new" /lock/renew "{\"$holder\":\"c\"}"
		jq -e '.locks | length == 2' "$work/answer"
	done
	ctl token revoke --old narrow
	for holder in client_id lease_id; do
		flock -w $((10 * SLOW)) "$(lock 1 out-$holder)" true
		gets 200 2 "$new" /lock/release "{\"lock_id\":\"in-$holder\",\"$holder\":\"c\"}"
	done
}

# A wrong token waits for a check that begins after it has come. So in a row, each needs a check of its own.
wrong_tokens_share_at_most_ten_checks_a_second() {
	local began ask=(curl -s -m $((30 * SLOW)) -H "Authorization: Bearer $WRONG")

	began=$(now_ms)
	expect_equal 12 "$("${ask[@]}" "$(url 2)/version?[1-12]" | grep -c unauthorized)" "the refusals"
	(($(now_ms) - began >= 1000))
	expect_equal 300 "$("${ask[@]}" --parallel --parallel-immediate "$(url 2)/version?[1-300]" | grep -c unauthorized)" "the refusals"
}

with_the_option_the_port_takes_only_tokens() {
	local client path

	mc down
	mc up -- --ttl $TTL --http-require-token
	client=$(ctl --json token --client | jq -r .token)
	gets 401 1 "$client" /nodes
	answers 401 .error api 1 /metrics
	answers 401 .error api 1 /cache/write -d "$WRITE"
	for path in /livez /healthz /readyz; do
		wait_until 10 settles_on 200 1 "$WRONG" $path
	done
	(umask 077 && ctl token --http >"$work/http")
	answers 200 .nodes api 1 /nodes -H 'Host: elsewhere' -H "Authorization: Bearer $(cat "$work/http")"
	expect_status 1 "$COORDFS_COORDD" --dir "$work/client" --connect "127.0.0.1:$port" --client-token "$work/http" 2>"$work/error"
	grep 'no client token' "$work/error"
}

a_server_that_was_down_knows_what_happened_meanwhile() {
	local revoked made

	revoked=$(ctl token --http --name revoked)
	gets 200 3 "$revoked" /lock/acquire '{"lock_id":"left","lease_id":"l","ttl":3600}'
	ctl_on 3 backup "$work/backup" # node 3 then starts from a snapshot with the token
	mc stop 3
	ctl token revoke revoked
	flock -w $((10 * SLOW)) "$(lock 1 left)" true
	made=$(ctl token --http --name made)
	mc pause 1
	mc pause 2
	start_alone 3
	gets 503 3 "$revoked" /cache/write "$WRITE"
	grep 'cannot check your token' "$work/answer"
	gets 503 3 "$made" /cache/write "$WRITE"
	mc resume 1
	mc resume 2
	wait_until 20 settles_on 401 3 "$revoked" /cache/write "$WRITE"
	wait_until 20 settles_on 200 3 "$made" /cache/write "$WRITE"
	stop_alone
}

start_alone() { # NODE
	"$COORDFS_COORDD" --dir "$cluster/node$1" --secret-file "$cluster/secret" --listen "127.0.0.1:$((port + $1 - 1))" \
		--http "127.0.0.1:$((port + 15 + $1))" --http-require-token --ttl $TTL &
	process[alone]=$!
	wait_until 20 settles_on 200 "$1" none /livez
}

stop_alone() {
	kill "${process[alone]}"
	wait "${process[alone]}"
	mc up
}

shows_only_reports() { # NODE TOKEN-FILE
	gets 200 "$1" "$(cat "$2")" /metrics
	grep -i majority <(ctl --url "$(url "$1")" --token-file "$2" status)
	gets 503 "$1" "$(cat "$2")" /cache/read '{"key":"k"}'
	gets 503 "$1" "$WRONG" /metrics
	answers 401 .error api "$1" /metrics
}

without_a_majority_a_known_token_gets_the_status_and_the_metrics() {
	local former

	former=$(ctl token --http --name former)
	ctl backup "$work/later" # the snapshot has this token, and only the log has what follows
	ctl token revoke former
	(umask 077 && ctl token --http --name monitor --role read >"$work/monitor")
	mc kill 2
	mc kill 3
	wait_until 20 eval '! has_lease 1'
	shows_only_reports 1 "$work/monitor"
	mc stop 1
	start_alone 1
	shows_only_reports 1 "$work/monitor"
	gets 503 1 "$former" /metrics
	stop_alone
}

the_port_of_the_guide_takes_both_families() {
	local options token host

	unshare -n ip address add 2001:db8::1 dev lo || skip "no IPv6"
	read -r -a options < <(sed -n 's/^COORDD_OPTIONS=//p' "$SOURCE/docs/guide/access.md")
	unshare -n sh -c 'ip link set lo up && exec "$@"' - \
		"$COORDFS_COORDD" --dir "$cluster/node9" --secret-file "$cluster/secret" --id 1 --peers '1=[::1]:7101' "${options[@]}" &
	process[alone]=$!
	wait_until 20 ctl_on 9 token --http --name first
	token=$(ctl_on 9 token --http --name both)
	for host in '[::1]' 127.0.0.1; do
		nsenter -n -t "${process[alone]}" curl -sSf -g --noproxy '*' -m $((30 * SLOW)) --oauth2-bearer "$token" "http://$host:8081/version"
	done
	ctl_on 9 --json token list | jq -e '[.http_tokens[].used_by[].host] | sort == ["127.0.0.1", "::1"]'
	kill "${process[alone]}"
	wait "${process[alone]}"
}

a_restore_lists_the_tokens_that_are_valid_again() {
	ctl restore "$work/backup" --dir "$work/restored" --listen "127.0.0.1:$((port + 8))" 2>"$work/said"
	grep 'the HTTP token revoked is valid again' "$work/said"
	grep 'the client token farm is valid again' "$work/said"
	expect_failure grep -e 'token made ' -e 'token ci ' "$work/said"
}

run_cases \
	a_token_is_valid_at_every_server_at_once_until_it_is_revoked \
	a_token_opens_nothing_to_other_callers \
	the_list_and_the_status_have_both_kinds \
	a_replacement_warns_if_it_drops_the_expiry \
	whatever_begins_like_a_token_and_is_not_valid_gets_401 \
	the_port_of_a_client_refuses_tokens_of_the_cluster \
	a_route_refuses_the_fields_of_its_sibling \
	a_replacement_says_which_rights_it_has_and_which_it_has_lost \
	any_server_says_who_has_used_the_old_token \
	a_running_coordctl_says_once_that_its_token_file_is_of_no_use \
	expired_tokens_displace_no_valid_one_and_can_be_replaced_in_turn \
	a_job_does_not_fail_because_its_token_expires \
	a_narrower_token_renews_all_until_the_old_one_is_revoked \
	wrong_tokens_share_at_most_ten_checks_a_second \
	with_the_option_the_port_takes_only_tokens \
	a_server_that_was_down_knows_what_happened_meanwhile \
	without_a_majority_a_known_token_gets_the_status_and_the_metrics \
	the_port_of_the_guide_takes_both_families \
	a_restore_lists_the_tokens_that_are_valid_again
