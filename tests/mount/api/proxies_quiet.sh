#!/usr/bin/env bash
# proxies_quiet.sh - the API behind nginx and HAProxy while all nodes are well: TLS, sizes, and things that stay quiet for
# longer than the proxies wait.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"
# shellcheck source=tests/lib/proxies.sh
. "$(dirname "$0")/../../lib/proxies.sh"

QUIET_S=63 # nginx waits for 60 s, and HAProxy for 50 s
TOKEN=a-token-for-the-proxies
LEASE=$((10 * SLOW))s

# No node dies here, and on a busy machine a TLS handshake can take longer than the manual allows. For HAProxy, the interval of the
# health check is also its time limit.
nginx-manual() { of_the_manual nginx "$@" | sed "s/connect_timeout 300ms/connect_timeout $((300 * SLOW))ms/"; }

haproxy-manual() { of_the_manual haproxy "$@" | sed "s/inter 1s/inter ${SLOW}s/"; }

start_proxies() { proxies_start $((port + 24)) 127.0.0.1:$((port + 16)) 127.0.0.1:$((port + 17)) 127.0.0.1:$((port + 18)); }

shakes_hands() { openssl s_client -connect "127.0.0.1:$1" "${@:2}"; } # PORT OPTION...

only_the_api_takes_tls_1_2() {
	shakes_hands $((port + 16)) -tls1_2
	shakes_hands $((port + 16)) -tls1_3
	expect_failure shakes_hands $((port + 16)) -tls1_2 -cipher 'ALL:!AESGCM:!AESCCM:!CHACHA20:!ARIAGCM'
	shakes_hands "$port" -tls1_3
	expect_failure shakes_hands "$port" -tls1_2
}

a_large_value_passes_the_proxies_of_the_manual() {
	local proxy
	start_proxies
	head -c 1400000 /dev/urandom >"$work/value"
	mkdir "$work/conf" && head -c 3300000 /dev/urandom >"$work/conf/model" # three parts of a commit
	for proxy in nginx-manual haproxy-manual; do
		through "$proxy" apply "$work/conf" "conf-$proxy"
		cmp "$work/conf/model" "$(value 1 "conf-$proxy/model")"
		through "$proxy" put "$proxy" <"$work/value"
		through "$proxy" get "$proxy" | cmp - "$work/value"
	done
	proxy_url[nginx-manual]+=/
	through nginx-manual members
}

a_caller_that_hangs_up_leaves_the_wait_queue() {
	local proxy
	start_proxies
	for proxy in nginx-manual haproxy-manual; do
		hold "holder-$proxy" 1 "left-$proxy"
		curl -s --cacert "$proxy_dir/proxy.pem" -H "Authorization: Bearer $TOKEN" "${proxy_url[$proxy]%/}/lock/acquire" \
			-d "{\"lock_id\":\"left-$proxy\",\"lease_id\":\"$proxy\",\"ttl\":600,\"timeout\":600}" &
		wait_until 10 waiters_are 2 "left-$proxy" 1
		kill $!
		wait_until 5 waiters_are 2 "left-$proxy" 0
	done
}

# The client needs no new connection for its second request, which follows when standard input ends.
asks_twice() {
	exec python3 -c 'if True:
		import http.client, sys
		node = http.client.HTTPConnection(sys.argv[1])
		for _ in range(2):
			node.request("GET", "/livez")
			assert node.getresponse().read()
			sys.stdin.read()' "127.0.0.1:$((port + 16))"
}

listens() { # WHO PROXY CURL-OPTION...
	curl -sN --cacert "$proxy_dir/proxy.pem" -H "Authorization: Bearer $TOKEN" "${@:3}" "${proxy_url[$2]}/events?kept=1" >"$work/$1" &
	wait_until 10 grep -q session.open "$work/$1"
}

begin_to_wait() { # PROXY
	hold "holder-$1" 1 "$1"
	# shellcheck disable=SC2016 # for the command
	start_through "lock-$1" "$1" lock run --ttl "$LEASE" "$1" -- sh -c 'echo "$COORDFS_TOKEN"'
	wait_until 10 waiters_are 2 "$1" 1
	grab "later-$1" 2 "$1"
	wait_until 10 waiters_are 2 "$1" 2
	start_through "worker-$1" "$1" queue run --ttl "$LEASE" --once -w 600 jobs -- true
	start_through "wait-$1" "$1" queue wait unread
	start_through "watch-$1" "$1" watch --once limit -- true
	start_through "listing-$1" "$1" watch --once dir -- true
	start_through "events-$1" "$1" --json events
	listens "lines-$1" "$1"
	listens "sent-$1" "$1" -H 'Accept: text/event-stream'
}

waits_streams_and_idle_connections_outlast_the_timeouts() {
	local proxy who idle
	local -A reader
	start_proxies
	ctl put limit 1
	ctl put dir/first 1
	touch "$(queue 1 jobs)"
	ctl queue push unread job
	for proxy in "${PROXIES[@]}"; do
		begin_to_wait "$proxy"
	done
	for proxy in nginx-manual haproxy-manual; do # these reads wait for the API's default of 60 s
		proxy_curl "$proxy" /cache/read -f --oauth2-bearer "$TOKEN" -o "$work/read-$proxy" \
			-d "{\"key\":\"limit\",\"not_version\":\"$(ctl get --print-version limit)\"}" &
		reader[$proxy]=$!
	done
	curl -sN --unix-socket "$cluster/node1/http.sock" 'http://localhost/events?kept=1' >"$work/local" &
	sleep "$QUIET_S" | asks_twice &
	idle=$!
	wait "$idle"
	for proxy in "${!reader[@]}"; do
		wait "${reader[$proxy]}" || fail "$proxy has not waited for the answer to a read"
		expect_equal 1 "$(jq -r .value "$work/read-$proxy")" "the value behind $proxy"
	done
	for who in "${!process[@]}"; do
		! is_gone "${process[$who]}" || fail "$who has ended: $(cat "$work/$who")"
	done

	ctl put limit 2
	ctl put dir/second 2
	ctl queue push jobs 1 2 3 4
	ctl queue purge unread
	for proxy in "${PROXIES[@]}"; do
		drop "holder-$proxy"
		wait_until 20 has "later-$proxy"
		for who in lock worker wait watch listing; do
			wait_until 20 is_gone "${process[$who-$proxy]}"
			wait "${process[$who-$proxy]}" || fail "$who behind $proxy: $(cat "$work/$who-$proxy")"
		done
		[ "$(tail -n 1 "$work/lock-$proxy")" -lt "$(token_of "later-$proxy")" ] || fail "the waiter behind $proxy has lost its place"
		wait_until 10 saw "lines-$proxy" '.event == "queue.purged"'
		wait_until 10 grep -q '^data: {.*"queue.purged"' "$work/sent-$proxy"
		wait_until 10 grep -q '^{.*"queue.purged"' "$work/events-$proxy"
		expect_no_output "lines that begin with no event" matching_lines -v '^{"' "$work/events-$proxy" "$work/lines-$proxy"
		saw "lines-$proxy" '.event == "events.idle"'
		expect_no_output "fillers that coordctl prints" matching_lines events.idle "$work/events-$proxy"
		expect_no_output "timeouts of $proxy" matching_lines -E '(" |/-?[0-9]+ )504 ' "$proxy_dir/$proxy.log"
	done
	wait_until 10 saw local '.event == "queue.purged"'
	expect_no_output "fillers at the socket" matching_lines events.idle "$work/local"
}

need_proxies nginx haproxy
(umask 077 && echo "$TOKEN" >"$work/http-token")
cluster_up 3 --http-token "$work/http-token" --ttl $((5 * SLOW))s
run_cases \
	only_the_api_takes_tls_1_2 \
	a_large_value_passes_the_proxies_of_the_manual \
	a_caller_that_hangs_up_leaves_the_wait_queue \
	waits_streams_and_idle_connections_outlast_the_timeouts
