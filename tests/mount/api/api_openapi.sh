#!/usr/bin/env bash
# api_openapi.sh - the node's answers match openapi.json, for every path and every status.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/promtool.sh
. "$SOURCE/tests/lib/promtool.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

posts=(/lock/acquire /lock/renew /lock/release /queue/push /queue/pop /queue/ack /queue/nack /queue/renew
	/queue/peek /queue/set /cache/read /cache/write /cache/add /cache/list /lock/break /members)
reports=(/lock/status /queue/status /raft/status /nodes /ring /sessions /clients /version /problems /past /cache/status /metrics '/events?kept=1')
reports+=(/lease/status /store/status)
pages=(/openapi.json /docs /)
posts+=(/token/create /token/revoke /queue/bury /queue/wait /queue/remove /queue/requeue /queue/skip /queue/workers
	/queue/show /queue/results /queue/finished /queue/purge /writable)
posts+=(/queue/restore /cache/replace /cache/commit /cache/hold /cache/renew /cache/release)
posts+=(/history/set /history/changes /history/read /history/list /history/forget)
posts+=(/cache/remove /queue/delete /lock/read /lock/write /lease/end /log/level /token/create/http /token/revoke/old)
operators=(/backup /token/list /debug) # paths for operators, besides /members

# ask PORT: sends the requests on standard input, and checks the answers.
ask() { python3 "$SOURCE/tests/mount/api/api_openapi.py" "127.0.0.1:$1" "$work/seen" "${@:2}"; }

# each METHOD STATUS BODY HEADERS PATH...: prints the same request for each path.
each() { jq -cn --args '$ARGS.positional | .[4:][] as $path |
	[.[0], $path, .[1], .[2], (.[3] | fromjson)]' "$@"; }

health_is() { [ "$(api "$1" /healthz | tail -n 1)" = "$2" ]; } # NODE STATUS

good_requests_are_answered_as_it_says() {
	ask $((port + 16)) <<-'JSON'
		["POST", "/lock/acquire", 200, "{\"lock_id\":\"a\",\"client_id\":\"c\",\"ttl\":60}"]
		["POST", "/lock/acquire", 200, "{\"lock_id\":\"a\",\"client_id\":\"d\",\"timeout\":0.1}"]
		["POST", "/lock/acquire", 200, "{\"lock_id\":\"m\",\"client_id\":\"c\",\"max\":2}"]
		["POST", "/lock/acquire", 400, "{\"lock_id\":\"m\",\"client_id\":\"c\",\"max\":65}"]
		["POST", "/lock/release", 200, "{\"lock_id\":\"m\",\"client_id\":\"c\",\"max\":2}"]
		["GET", "/lock/status", 200]
		["POST", "/lock/read", 404, "{\"lock_id\":\"a\"}"]
		["POST", "/lock/write", 200, "{\"lock_id\":\"a\",\"client_id\":\"c\",\"value\":\"x\"}"]
		["POST", "/lock/write", 409, "{\"lock_id\":\"a\",\"client_id\":\"d\",\"value\":\"x\"}"]
		["POST", "/lock/read", 200, "{\"lock_id\":\"a\"}"]
		["POST", "/lock/acquire", 409, "{\"lock_id\":\"a\",\"client_id\":\"c\",\"type\":\"shared\"}"]
		["POST", "/lock/renew", 200, "{\"client_id\":\"c\"}"]
		["POST", "/lock/release", 200, "{\"lock_id\":\"a\",\"client_id\":\"c\"}"]
		["POST", "/lock/release", 409, "{\"lock_id\":\"a\",\"client_id\":\"c\"}"]
		["POST", "/lock/renew", 409, "{\"client_id\":\"c\"}"]
		["POST", "/lock/acquire", 200, "{\"lock_id\":\"l\",\"lease_id\":\"l\"}"]
		["POST", "/lock/renew", 200, "{\"lease_id\":\"l\"}"]
		["GET", "/lock/status", 200]
		["GET", "/lease/status", 200]
		["POST", "/lease/end", 200, "{\"lease_id\":\"l\"}"]
		["POST", "/lease/end", 409, "{\"lease_id\":\"l\"}"]
		["POST", "/queue/push", 200, "{\"queue_name\":\"q\",\"message\":\"one\"}"]
		["POST", "/queue/push", 200, "{\"queue_name\":\"q\",\"message\":\"/w==\",\"encoding\":\"base64\"}"]
		["POST", "/queue/pop", 200, "{\"queue_name\":\"q\"}"]
		["POST", "/queue/pop", 200, "{\"queue_name\":\"q\"}"]
		["POST", "/queue/pop", 200, "{\"queue_name\":\"q\"}"]
		["POST", "/queue/pop", 404, "{\"queue_name\":\"none\"}"]
		["POST", "/queue/ack", 409, "{\"queue_name\":\"q\",\"id\":\"1\"}"]
		["POST", "/queue/nack", 409, "{\"queue_name\":\"q\",\"id\":\"1\"}"]
		["POST", "/queue/renew", 409, "{\"queue_name\":\"q\",\"id\":\"1\"}"]
		["POST", "/queue/set", 200, "{\"queue_name\":\"q\",\"max_deliveries\":3,\"timeout\":1.5,\"keep_taken\":false}"]
		["POST", "/queue/peek", 200, "{\"queue_name\":\"q\"}"]
		["POST", "/queue/peek", 404, "{\"queue_name\":\"none\"}"]
		["POST", "/lock/break", 403, "{\"lock_id\":\"a\"}"]
		["POST", "/members", 403, "{\"op\":\"remove\",\"id\":3}"]
		["POST", "/restart", 403]
		["POST", "/salvage", 403]
		["GET", "/backup", 403]
		["GET", "/debug", 403]
		["POST", "/log/level", 403, "{}"]
		["POST", "/backup/failed", 403]
		["POST", "/backup/saved", 403]
		["POST", "/queue/restore", 403, "{\"queue_name\":\"q\",\"part\":\"\"}"]
		["GET", "/token/list", 403]
		["POST", "/token/create", 403, "{}"]
		["POST", "/token/create/http", 403, "{}"]
		["POST", "/token/revoke/old", 403, "{\"name\":\"farm\"}"]
		["POST", "/token/revoke", 403, "{\"name\":\"farm\"}"]
		["POST", "/cache/write", 200, "{\"key\":\"a/b\",\"value\":\"one\"}"]
		["POST", "/cache/list", 200, "{\"recursive\":true,\"details\":true}"]
		["POST", "/cache/write", 409, "{\"key\":\"a/b\",\"value\":\"two\",\"version\":\"1\"}"]
		["POST", "/cache/hold", 200, "{\"key\":\"e\",\"client_id\":\"c\",\"value\":\"x\",\"ttl\":3600}"]
		["POST", "/cache/hold", 409, "{\"key\":\"e\",\"client_id\":\"c\",\"value\":\"x\",\"version\":\"0\"}"]
		["POST", "/cache/renew", 200, "{\"key\":\"e\",\"client_id\":\"c\",\"ttl\":3600}"]
		["GET", "/cache/status", 200]
		["POST", "/cache/release", 200, "{\"key\":\"e\",\"client_id\":\"c\"}"]
		["POST", "/cache/release", 409, "{\"key\":\"e\",\"client_id\":\"c\"}"]
		["POST", "/cache/renew", 409, "{\"key\":\"e\",\"client_id\":\"c\"}"]
		["POST", "/cache/add", 200, "{\"key\":\"n\"}"]
		["POST", "/cache/remove", 409, "{\"key\":\"n\",\"version\":\"1\"}"]
		["POST", "/cache/remove", 200, "{\"key\":\"n\"}"]
		["POST", "/cache/remove", 404, "{\"key\":\"n\"}"]
		["POST", "/cache/replace", 200, "{\"key\":\"a/b\",\"value\":\"x\"}"]
		["POST", "/cache/commit", 200, "{\"write\":[{\"key\":\"a/b\",\"value\":\"x\"}]}"]
		["POST", "/cache/commit", 200, "{\"more\":true}"]
		["POST", "/cache/commit", 409, "{\"if\":[{\"key\":\"a\",\"names\":\"1\"}]}"]
		["POST", "/cache/replace", 409, "{\"key\":\"a\",\"value\":\"x\"}"]
		["POST", "/cache/add", 409, "{\"key\":\"a/b\"}"]
		["POST", "/cache/read", 200, "{\"key\":\"a/b\"}"]
		["POST", "/cache/read", 200, "{\"key\":\"a/b\",\"not_access\":\"\"}"]
		["POST", "/cache/list", 200, "{\"key\":\"a\",\"details\":true}"]
		["POST", "/cache/read", 409, "{\"key\":\"a\"}"]
		["POST", "/cache/read", 404, "{\"key\":\"none\"}"]
		["POST", "/cache/list", 200, "{\"recursive\":true}"]
		["POST", "/cache/list", 200, "{\"cursor\":\"\"}"]
		["POST", "/cache/list", 400, "{\"cursor\":\"1.x\"}"]
		["POST", "/cache/list", 404, "{\"key\":\"none\"}"]
		["GET", "/healthz", 200]
		["GET", "/livez", 200]
		["GET", "/readyz", 200]
	JSON
	each GET 200 '' '{}' "${reports[@]}" "${pages[@]}" | ask $((port + 16))
	each POST 200 '{"queue_name":"q","id":"1"}' '{}' /queue/{wait,remove,requeue,skip,workers,show} /writable | ask $((port + 16))
	each POST 404 '{"queue_name":"none","id":"1"}' '{}' /queue/{wait,remove,requeue,skip,workers,show} | ask $((port + 16))
	each POST 200 '{"queue_name":"q","only":"dead"}' '{}' /queue/purge | ask $((port + 16))
	each POST 404 '{"queue_name":"none"}' '{}' /queue/purge | ask $((port + 16))
	each POST 409 '{"queue_name":"q","id":"1"}' '{}' /queue/bury | ask $((port + 16))
	each POST 200 '{"queue_name":"q","count":2}' '{}' /queue/pop | ask $((port + 16))
	each POST 404 '{"queue_name":"none","first_id":"1"}' '{}' /queue/{results,finished} | ask $((port + 16))
	each POST 200 '{"queue_name":"r","keep_results":600,"rate":"1000/s"}' '{}' /queue/set | ask $((port + 16))
	local verb id
	for verb in bury ack nack; do
		api 1 /queue/push -d '{"queue_name":"r","message":"x"}'
		id=$(api 1 /queue/pop -d '{"queue_name":"r","timeout":10}' | head -n1 | jq .id)
		each POST 200 "{\"queue_name\":\"r\",\"id\":$id}" '{}' /queue/renew "/queue/$verb" | ask $((port + 16))
		[ "$verb" = nack ] || each POST 200 "{\"queue_name\":\"r\",\"id\":$id,\"first_id\":$id,\"timeout\":10}" '{}' \
			/queue/{results,show,finished} | ask $((port + 16))
	done
	each POST 200 '{"queue_name":"r"}' '{}' /queue/delete | ask $((port + 16))
	each POST 404 '{"queue_name":"r"}' '{}' /queue/delete | ask $((port + 16))
}

bad_requests_are_refused_as_it_says() {
	local large
	each POST 400 '{' '{}' "${posts[@]}" | ask $((port + 16))
	each GET 403 '' '{"Host":"evil.example"}' "${reports[@]}" "${pages[@]}" /healthz /livez /readyz | ask $((port + 16))
	each POST 403 '{}' '{"Host":"evil.example"}' "${posts[@]}" | ask $((port + 16))
	each POST 413 '' '{"Content-Length":"3000000"}' "${posts[@]}" | ask $((port + 16))
	# The second node has its own quota, of 0 bytes.
	large=$(head -c 3000 /dev/zero | tr '\0' x)
	each POST 507 "{\"queue_name\":\"q\",\"message\":\"$large\"}" '{}' /queue/push | ask $((port + 16))
	each POST 507 "{\"key\":\"large\",\"value\":\"$large\",\"client_id\":\"c\"}" '{}' /cache/{write,replace,hold} | ask $((port + 16))
	each POST 507 "{\"write\":[{\"key\":\"large\",\"value\":\"$large\"}]}" '{}' /cache/commit | ask $((port + 16))
	ln -s /etc "$(mnt 1)/cache/outside"
	each POST 409 '{"key":"outside"}' '{}' /cache/list | ask $((port + 16))
	rm "$(mnt 1)/cache/outside"
	setfattr -n user.coordfs.max_depth -v 1 "$(mnt 1)/queues/q"
	each POST 409 '{"queue_name":"q","message":"x"}' '{}' /queue/push | ask $((port + 16))
}

with_a_token_it_is_asked_for() {
	echo 'a token for this test' >"$work/token"
	chmod 600 "$work/token"
	mc stop 3
	"$COORDFS_COORDD" --dir "$cluster/node3" --secret-file "$cluster/secret" --listen "127.0.0.1:$((port + 2))" \
		--http "127.0.0.1:$((port + 18))" --http-token "$work/token" --timeo $((2 + SLOW / 2))s &
	wait_until 20 health_is 3 200
	each GET 401 '' '{}' "${reports[@]}" "${operators[@]}" | ask $((port + 18))
	each POST 401 '{}' '{"Authorization":"Bearer a token for this tesT"}' "${posts[@]}" /restart /salvage /backup/{saved,failed} | ask $((port + 18))
	each GET 200 '' '{"Authorization":"Bearer a token for this test","Host":"any"}' /version | ask $((port + 18))
	each GET 200 '' '{}' "${pages[@]}" | ask $((port + 18))
	operators_show_it
	kill $!
	wait $!
	mc up
}

a_token_has_expired() { api 3 /token/list -H 'Authorization: Bearer a token for this test' | grep '"expired": *true'; }

histories_are_used() { # HEADERS
	{
		each POST 409 '{"key":"a","keep":0}' "$1" /history/set
		each POST 409 '{"key":"a","at":"1"}' "$1" /history/{changes,read,list,forget}
		each POST 404 '{"key":"none","keep":600}' "$1" /history/set
		each POST 200 '{"key":"a","keep":600}' "$1" /history/set
		each POST 200 '{"key":"a/b","value":"later"}' "$1" /cache/write
		each POST 200 '{"key":"other/b","value":"x"}' "$1" /cache/write
		each POST 507 '{"key":"other","keep":600,"max_bytes":1073741824}' "$1" /history/set
		each POST 410 '{"key":"a/b","at":"1"}' "$1" /history/{read,list}
	} | ask $((port + 18))
	{
		each POST 200 "{\"key\":\"a/b\",\"at\":\"$(date -Ins)\"}" "$1" /history/{changes,read,forget}
		each POST 200 "{\"key\":\"a\",\"at\":\"$(date -Ins)\"}" "$1" /history/list
		each POST 404 "{\"key\":\"a/none\",\"at\":\"$(date -Ins)\"}" "$1" /history/{read,list}
	} | ask $((port + 18))
}

# Uses the node that demands a token. At the end, the other two are killed.
operators_show_it() {
	local token='{"Authorization":"Bearer a token for this test"}'
	local added="{\"op\":\"add\",\"addr\":\"127.0.0.1:$((port + 9))\"}"
	each POST 200 '{"name":"brief","ttl":1}' "$token" /token/create/http | ask $((port + 18))
	wait_until 10 a_token_has_expired
	histories_are_used "$token"
	{
		each POST 409 '{"name":"brief"}' "$token" /token/revoke/old
		each POST 200 "$added" "$token" /members
		each POST 409 '{"op":"promote","id":1}' "$token" /members
		each POST 200 '{"op":"remove","id":4}' "$token" /members
		each POST 404 '{"op":"promote","id":99}' "$token" /members
		each POST 200 '{"lock_id":"stuck","client_id":"c"}' "$token" /lock/acquire
		each POST 200 '{"lock_id":"stuck"}' "$token" /lock/break
		each POST 404 '{"lock_id":"stuck"}' "$token" /lock/break
		each POST 200 '{"name":"farm","ttl":600}' "$token" /token/create
		each POST 200 '{"name":"ci","role":"read"}' "$token" /token/create/http
		each POST 200 '{"name":"ci"}' "$token" /token/revoke/old
		each POST 200 '{"name":"ci","replace":true}' "$token" /token/create/http
		each POST 400 '{"role":"root"}' "$token" /token/create/http
		each POST 404 '{"name":"none","replace":true}' "$token" /token/create{,/http} /token/revoke/old
		each POST 409 '{"name":"farm"}' "$token" /token/create{,/http}
		each POST 400 '{"name":"a farm"}' "$token" /token/create /token/revoke
		each POST 200 '' "$token" /backup/saved /backup/failed
		each POST 200 '{"queue_name":"restored","part":"IgNApAM="}' "$token" /queue/restore
		each POST 404 '{"queue_name":"none","part":"GAEiAA=="}' "$token" /queue/restore
		each POST 400 '{"queue_name":"restored","part":"AAAA"}' "$token" /queue/restore
		each POST 409 '' "$token" /salvage
		each GET 200 '' "$token" /backup /token/list /debug
		each POST 200 '{"level":"info"}' "$token" /log/level
		each POST 400 '{"level":"loud"}' "$token" /log/level
		each POST 200 '{"name":"farm"}' "$token" /token/revoke
		each POST 404 '{"name":"farm"}' "$token" /token/revoke
		each POST 200 '' "$token" /restart
		each GET 200 '' "$token" /version
	} | ask $((port + 18))
	mc kill 1
	mc kill 2
	wait_until 20 health_is 3 503
	{
		each POST 503 '{"op":"remove","id":1}' "$token" /members
		each POST 200 "{\"op\":\"move\",\"id\":1,\"addr\":\"localhost:$port\"}" "$token" /members
		each POST 503 '{"lock_id":"stuck"}' "$token" /lock/break
		each POST 503 '{"name":"farm"}' "$token" /token/create{,/http} /token/revoke{,/old}
		each POST 503 '' "$token" /backup/saved
		each POST 503 '{"queue_name":"restored","part":"IgNApAM="}' "$token" /queue/restore
		each POST 503 '{"key":"a","keep":0}' "$token" /history/set
		each POST 503 '{"key":"a","at":"1"}' "$token" /history/{changes,read,list,forget}
		each GET 503 '' "$token" /backup /token/list
		each POST 409 '' "$token" /restart
	} | ask $((port + 18))
}

other_machines_need_a_token() {
	mkdir -p "$work/open"
	expect_status 1 "$COORDFS_COORDD" --dir "$work/open/node" --secret-file "$cluster/secret" --id 1 \
		--peers "1=127.0.0.1:$((port + 8))" --http "0.0.0.0:$((port + 20))" 2>"$work/error"
	grep 'reached by other machines: give a token' "$work/error"
}

without_a_majority_it_is_503() {
	mc stop 3
	mc kill 2
	wait_until 20 has_no_lease 1
	ask $((port + 16)) <<-'JSON'
		["GET", "/healthz", 503]
		["GET", "/readyz", 503]
		["POST", "/lock/acquire", 503, "{\"lock_id\":\"b\",\"client_id\":\"c\",\"timeout\":0.5}"]
		["POST", "/queue/push", 503, "{\"queue_name\":\"q\",\"message\":\"x\"}"]
		["POST", "/queue/pop", 503, "{\"queue_name\":\"q\"}"]
		["POST", "/queue/set", 503, "{\"queue_name\":\"q\",\"max_depth\":0}"]
		["POST", "/cache/write", 503, "{\"key\":\"new\",\"value\":\"x\"}"]
		["POST", "/cache/hold", 503, "{\"key\":\"e\",\"client_id\":\"c\",\"value\":\"x\"}"]
		["POST", "/cache/commit", 503, "{}"]
		["POST", "/cache/replace", 503, "{\"key\":\"new\",\"value\":\"x\"}"]
		["POST", "/cache/add", 503, "{\"key\":\"new\"}"]
		["POST", "/cache/list", 503, "{}"]
		["POST", "/cache/read", 503, "{\"key\":\"a/b\"}"]
	JSON
	each POST 503 '{"queue_name":"q","id":"1"}' '{}' /queue/{wait,remove,requeue,skip,workers,show,ack,nack,bury,renew} | ask $((port + 16))
	each POST 503 '{"lock_id":"a","key":"e","lease_id":"l"}' '{}' /{lock,cache}/{renew,release} /lease/end | ask $((port + 16))
	each POST 503 '{"queue_name":"q","first_id":"1"}' '{}' /queue/{results,finished} | ask $((port + 16))
	each POST 503 '{"queue_name":"q"}' '{}' /queue/{purge,delete} | ask $((port + 16))
	each POST 503 '{"key":"a/b","lock_id":"a","client_id":"c","value":"x"}' '{}' /cache/remove /lock/{read,write} | ask $((port + 16))
	mc up
}

# Does everything of which the node measures the duration.
use_the_mount() { # NODE
	flock "$(lock "$1" timed)" flock -u 9 9>"$(lock "$1" other)"
	echo x >"$(queue "$1" timed)"
	head -n 1 "$(queue "$1" timed)"
	dd if=/dev/zero of="$(mnt "$1")/cache/timed" bs=1 count=1 conv=fsync
	dd if="$(mnt "$1")/cache/timed" of=/dev/null iflag=direct || cat "$(mnt "$1")/cache/timed"
}

# Saves the metrics of node 1. Do they have the finished job and, after the restart of node 3, the leader and that node?
metrics_are_complete() {
	curl -s "$(url 1)/metrics" >"$work/metrics"
	grep -qx 'coordfs_queue_completed_total{queue="timed"} 1' "$work/metrics" &&
		grep -qx 'coordfs_raft_leader [123]' "$work/metrics" &&
		grep -qx 'coordfs_member_reachable{node="3"} 1' "$work/metrics"
}

metrics_are_what_prometheus_takes() {
	local what metrics=$SOURCE/tests/mount/api/api_metrics.py
	api 1 /queue/push -d '{"queue_name":"a \"quoted\" ä\\name","message":"x"}'
	touch "$(queue 1 $'twin\xe4')" "$(queue 1 'twin\xe4')"
	acquire 1 timed c
	release 1 timed c
	use_the_mount 1
	wait_until 10 metrics_are_complete
	python3 "$metrics" <"$work/metrics" >"$work/figures"
	python3 "$metrics" <"$(mnt 2)/status/metrics" >"$work/of_file"
	grep -q 'coordfs_locks' "$work/of_file"
	grep -qx 'coordfs_raft_leader [123]' "$work/figures"
	grep -q 'coordfs_queue_depth{queue="a \\"quoted\\" ä\\\\name"} 1' "$work/metrics"
	expect_equal 2 "$(grep -c '^coordfs_queue_depth{queue="twin' "$work/metrics")" "series of two similar names"
	grep -qx 'coordfs_disk_free_bytes [1-9].*' "$work/figures"
	grep -q 'path="/lock/acquire",le="+Inf"} [1-9]' "$work/metrics"
	for what in lock unlock push pop read write open close fsync name; do
		grep -q "fuse_request_duration_seconds_count{op=\"$what\"} [1-9]" "$work/metrics" ||
			fail "no time of $what"
	done
	grep -q '^coordfs_log_sync_duration_seconds_count [1-9]' "$work/of_file"
	grep -q '^coordfs_log_commit_duration_seconds_count [1-9]' "$work/of_file"
	grep -q '^coordfs_apply_duration_seconds_count [1-9]' "$work/of_file"
}

the_alerts_are_of_these_metrics() {
	local name
	local -a names
	mapfile -t names < <(grep -o 'coordfs_[a-z_]*' "$SOURCE/etc/kubernetes/chart/alerts.yml" | sort -u)
	[ "${#names[@]}" -gt 0 ] || fail "no metrics in the rules"
	for name in "${names[@]}"; do
		grep -q "^# TYPE $name " "$work/metrics" || fail "no metric $name"
	done
	cp "$SOURCE/etc/kubernetes/chart/alerts.yml" "$SOURCE"/tests/mount/api/*alerts_test.yml "$work"
	cd "$work"
	need_promtool
	promtool check rules alerts.yml
	promtool test rules alerts_test.yml backup_alerts_test.yml
	sed -n '/^rule_files:/,/static_configs:/p' "$SOURCE/docs/guide/monitor.md" >prometheus.yml
	grep -x '    scheme: https' prometheus.yml
	promtool check config --syntax-only prometheus.yml
}

# A node of its own puts bytes into Redis, and then starts without it.
bytes_that_are_gone_are_410() {
	local cluster=$work/stored id
	mc up -n 1 --no-mount --port $((port + 13)) --http-port $((port + 29)) --store redis -- --store-inline 0
	id=$(post_body 1 /queue/push '{"queue_name":"q","message":"job"}' | jq .id)
	post_body 1 /cache/write '{"key":"n","value":"1","sync":true}'
	mc down
	sed -i '/^store=/d; /^option=/d' "$cluster/config"
	mc up --no-mount
	{
		each POST 410 '{"key":"n"}' '{}' /cache/read /cache/add
		each POST 410 '{"queue_name":"q"}' '{}' /queue/peek
		each POST 410 "{\"queue_name\":\"q\",\"id\":$id}" '{}' /queue/show
	} | ask $((port + 29))
	mc down
}

nothing_else_is_promised() { ask $((port + 16)) --all; }

python3 -c 'import jsonschema' 2>/dev/null || skip_all "no python3-jsonschema"
cluster_up 3 --store-quota 2900 --timeo $((2 + SLOW / 2))s
run_cases \
	good_requests_are_answered_as_it_says \
	bad_requests_are_refused_as_it_says \
	with_a_token_it_is_asked_for \
	other_machines_need_a_token \
	without_a_majority_it_is_503 \
	metrics_are_what_prometheus_takes \
	the_alerts_are_of_these_metrics \
	bytes_that_are_gone_are_410 \
	nothing_else_is_promised
