#!/usr/bin/env bash
# acts.sh - each server logs the acts of operators, and destructive ones, with their author, and gives them as events.
# A route that common/routes.def marks with LOGGED needs a function here: request_queue_purge for /queue/purge.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

cluster_up 3 --ttl $((5 * SLOW))s

HOST=$(hostname)
BYTES="bytes of a job or value"

routes() { "$BUILD/tests/mount/mount_tables" | jq -r ".routes[] | $1"; } # FILTER

# new_admin NAME: makes the token that `ask` shows.
new_admin() {
	admin=$1
	secret=$(ctl --json token --http --role admin --name "$admin" | jq -r .token)
	echo "$secret" >>"$work/secrets"
}

# ask PATH BODY [STATUS]: sends the request to the port of node 2.
ask() { answers "${3:-200}" . api 2 "$1" -H "Authorization: Bearer $secret" -d "$2"; }

follow_all() {
	local node

	for node in 1 2 3; do
		follow "events$node" $node
	done
}

# is_reported NODES EVENT LOG-PATTERN FILTER
is_reported() {
	local node

	for node in $1; do
		wait_until 10 grep -E " ${2/./\\.} $3" "$cluster/node$node/coordd.log"
		wait_until 10 saw "events$node" ".event == \"$2\" and $4"
	done
}

# by_admin EVENT [FIELDS-IN-LOG [FILTER]]: $reporters have the event of the token at node 2.
by_admin() {
	is_reported "$reporters" "$1" "${2:+$2 }node=2 host=\"$HOST\" token=\"$admin\" from=\"127.0.0.1\" left_out" \
		".author == {node: 2, host: \"$HOST\", token_name: \"$admin\", from: \"127.0.0.1\"} and ${3:-true}"
}

# --- a request for each route; $event is that of its row ----------------------------------------

push() { push_id "$1" "$BYTES"; } # QUEUE

request_lock_break() {
	hold holder 3 plain
	ask /lock/break '{"lock_id":"plain"}'
	by_admin "$event" 'lock="plain"' '.lock == "plain"'
}

request_queue_set() {
	ask /queue/set '{"queue_name":"set","paused":true,"timeout":90}'
	by_admin "$event" 'queue="set" settings="timeout=90 paused=1"' '.settings == "timeout=90 paused=1"'
}

request_queue_remove() {
	ask /queue/remove "{\"queue_name\":\"remove\",\"id\":$(push remove)}"
	by_admin "$event" 'queue="remove" messages=1' '.messages == 1'
}

request_queue_requeue() {
	local id
	id=$(push requeue)
	ask /queue/pop '{"queue_name":"requeue","lease_id":"worker","timeout":10}'
	ask /queue/bury "{\"queue_name\":\"requeue\",\"lease_id\":\"worker\",\"id\":$id}"
	ask /queue/requeue '{"queue_name":"requeue"}'
	by_admin "$event" 'queue="requeue" messages=1'
}

# It does something only after damage on all disks, which that test makes.
request_queue_skip() { grep -F "$event" "$SOURCE/tests/mount/queues/queue_repair.sh"; }

request_queue_purge() {
	push purge
	ask /queue/purge '{"queue_name":"purge"}'
	by_admin "$event" 'queue="purge" messages=1 only=pending' ".token_name == \"$admin\""
	expect_failure grep 'queue.messages_removed queue="purge"' "$cluster/node1/coordd.log"
}

request_queue_delete() {
	push delete
	ask /queue/delete '{"queue_name":"delete"}'
	by_admin "$event" 'queue="delete"'
}

# The part has only the mode of a new queue.
request_queue_restore() {
	ask /queue/restore '{"queue_name":"restore","part":"IgNApAM="}'
	by_admin "$event" 'queue="restore"'
}

request_cache_remove() {
	ask /cache/write "{\"key\":\"dir/key\",\"value\":\"$BYTES\"}"
	ask /cache/remove '{"key":"dir/key"}'
	ask /cache/remove '{"key":"dir"}'
	by_admin "$event" 'key="dir"'
}

request_cache_commit() {
	ask /cache/commit "{\"write\":[{\"key\":\"tree/sub/key\",\"value\":\"$BYTES\"}]}"
	ask /cache/commit '{"remove":[{"key":"tree"},{"key":"tree/sub"},{"key":"tree/sub/key"}]}'
	by_admin "$event" 'key="tree"'
}

request_history_set() {
	ask /cache/write "{\"key\":\"kept/key\",\"value\":\"$BYTES\"}"
	ask /history/set '{"key":"kept","keep":60,"max_entries":9}'
	by_admin history.set 'key="kept" keep_ms=60000 max_bytes=67108864 max_entries=9' '.key == "kept"'
	ask /history/set '{"key":"kept","keep":0}'
	by_admin history.ended 'key="kept"'
}

request_history_forget() {
	ask /cache/write "{\"key\":\"leak/key\",\"value\":\"$BYTES\"}"
	ask /history/set '{"key":"leak","keep":60}'
	ask /cache/remove '{"key":"leak/key"}'
	ask /history/forget '{"key":"leak/key"}'
	by_admin "$event" 'key="leak/key" erased=1' '.key == null'
}

request_members() {
	local addr=127.0.0.1:$((port + 7))
	ask /members "{\"op\":\"add\",\"addr\":\"$addr\"}"
	by_admin member.added "addr=\"$addr\" member=4" '.node == 4'
	ask /members '{"op":"remove","id":4}'
	by_admin member.removed "addr=\"$addr\" member=4" '.node == 4'
}

request_restart() {
	local before
	before=$(grep -c ' api.listen ' "$cluster/node2/coordd.log")
	ask /restart '{}'
	reporters=2 by_admin "$event"
	wait_until 20 awk "/ api.listen / { n++ } END { exit n <= $before }" "$cluster/node2/coordd.log"
	wait_until 20 is_served
}

request_log_level() {
	ask /log/level '{"level":"debug"}'
	ask /log/level '{"level":"info"}'
	reporters=2 by_admin "$event" 'level="debug"'
}

request_salvage() {
	ask /salvage '{}' 409
	reporters=2 by_admin "$event"
}

request_backup_failed() {
	ask /backup/failed '{}'
	reporters=2 by_admin "$event"
}

request_backup_saved() {
	ask /backup/saved '{}'
	by_admin "$event"
}

request_token_create() {
	ask /token/create '{"name":"farm"}' | jq -r .token >>"$work/secrets"
	by_admin "$event" 'name="farm" kind=client'
}

request_token_create_http() {
	ask /token/create/http '{"name":"shop"}' | jq -r .token >>"$work/secrets"
	by_admin "$event" 'name="shop" kind=http'
}

request_token_revoke() {
	ctl token --client --name revoked
	ask /token/revoke '{"name":"revoked"}'
	by_admin "$event" 'name="revoked" which=all'
}

request_token_revoke_old() {
	ctl token --client --name replaced
	ctl token --client --name replaced --replace
	ask /token/revoke/old '{"name":"replaced"}'
	by_admin "$event" 'name="replaced" which=old'
}

# --- cases --------------------------------------------------------------------------------------

each_route_of_an_operator_that_changes_something_is_marked() {
	expect_no_output "routes without LOGGED" routes 'select(.role == "admin" and .changes and .act == null).path'
}

# Checks C20.
each_marked_route_is_reported_with_its_token() {
	local path event reporters="1 2 3"

	new_admin boss
	follow_all
	routes 'select(.act) | "\(.path) \(.act)"' >"$work/marked"
	has_lines_at_least "$work/marked" 18
	while read -r -u 7 path event; do
		declare -F "request${path//\//_}" || fail "$path is marked with LOGGED, and has no request in this test"
		"request${path//\//_}"
	done 7<"$work/marked"
	echo "$BYTES" >>"$work/secrets"
	expect_no_output "secrets in logs and events" matching_lines -F -f "$work/secrets" "$cluster"/node?/coordd.log "$work"/events?
}

# The holders let go by themselves, after the notice. One has a session, and the other ends its lease.
a_broken_lock_with_notice_names_who_has_asked() {
	local reporters="1 2 3"

	new_admin breaker
	follow_all
	ctl_on 3 lock run local sleep 1000 &
	wait_until 10 holders_are 2 local 1
	ask /lock/break '{"lock_id":"local"}'
	by_admin lock.break_announced 'lock="local"' '.lock == "local"'
	by_admin lock.forced 'lock="local"' '.lock == "local"'
	coordctl --url "$(url 3)" lock run leased sleep 1000 &
	wait_until 10 holders_are 2 leased 1
	ask /lock/break '{"lock_id":"leased"}'
	by_admin lock.break_announced 'lock="leased"' '.lock == "leased"'
}

# by_user EVENT FIELDS-IN-LOG
by_user() { is_reported "1 2 3" "$1" "$2 node=3 host=\"$HOST\" token=\"\" uid=$uid left_out" ".author == {node: 3, host: \"$HOST\", uid: $uid}"; }

acts_on_a_mount_and_at_the_socket_name_the_user() {
	local uid=$UID as=()

	follow_all
	if [ "$UID" = 0 ]; then
		chmod a+x "$work" "$cluster"
		uid=4001 as=(setpriv --reuid 4001 --regid 4001 --clear-groups)
	fi
	# shellcheck disable=SC2016 # the inner shell expands it
	"${as[@]}" sh -ec 'cd "$0"; mkdir cache/own; rmdir cache/own; touch queues/own; chmod 600 queues/own
		setfattr -n user.coordfs.max_depth -v 5 queues/own; rm queues/own' "$(mnt 3)"
	by_user directory.removed 'key="own"'
	by_user queue.changed 'queue="own" settings="mode=0600"'
	by_user queue.changed 'queue="own" settings="max_depth=5"'
	by_user queue.removed 'queue="own"'
	uid=$UID
	ctl_on 3 token --client --name at-socket
	by_user token.created 'name="at-socket" kind=client'
}

a_long_name_does_not_cut_the_author_off() {
	local name
	name=$(printf '\001%.0s' {1..240})
	mkdir "$(value 3 "$name")"
	rmdir "$(value 3 "$name")"
	wait_until 10 grep "directory.removed key=\".u0001.* node=3 .* uid=$UID left_out" "$cluster/node1/coordd.log"
}

# These nodes share one file, so only the first one changes it. The others may have read it before they are asked.
a_new_secret_is_reported_without_the_secret() {
	local step

	follow_all
	cp "$cluster/secret" "$work/secrets"
	ctl secret rotate --secret-file "$cluster/secret"
	cat "$cluster/secret" >>"$work/secrets"
	for step in introduce switch retire; do
		is_reported 1 secret.rotated "step=\"$step\" node=1 .* token=\"cluster secret\" from=\"127.0.0.1\"" ".step == \"$step\""
	done
	expect_no_output "secrets in logs and events" matching_lines -F -f "$work/secrets" "$cluster"/node?/coordd.log "$work"/events?
}

run_cases \
	each_route_of_an_operator_that_changes_something_is_marked \
	each_marked_route_is_reported_with_its_token \
	a_broken_lock_with_notice_names_who_has_asked \
	acts_on_a_mount_and_at_the_socket_name_the_user \
	a_long_name_does_not_cut_the_author_off \
	a_new_secret_is_reported_without_the_secret
