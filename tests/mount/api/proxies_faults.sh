#!/usr/bin/env bash
# proxies_faults.sh - coordctl behind nginx and HAProxy with round robin, while nodes are stopped, killed and cut off.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/net.sh
. "$(dirname "$0")/../../lib/net.sh"
# shellcheck source=tests/lib/proxies.sh
. "$(dirname "$0")/../../lib/proxies.sh"

TOKEN=a-token-for-the-proxies
LEASE=$((25 + 5 * SLOW))s
BESIDE_PROXIES=(nsenter "--net=/run/netns/$(host 0)")

# at NODE PATH [CURL-OPTION...]: prints the status of a request that no proxy passes on. The body goes to $work/answer.
at() {
	"${BESIDE_PROXIES[@]}" curl -s -m $((60 * SLOW)) -o "$work/answer" -w '%{http_code}' -H "Authorization: Bearer $TOKEN" \
		"${@:3}" "http://$NET.$1:8081$2"
}

status_is() { [ "$(at "${@:2}")" = "$1" ]; } # STATUS NODE PATH [CURL-OPTION...]

start_proxies() { proxies_start 8000 "$NET".{1,2,3}:8081; }

a_node_that_is_cut_off_answers_no_read() {
	local version path waits=()
	mkdir "$(mnt 1)/cache/dir"
	echo old >"$(mnt 1)/cache/dir/value"
	echo job >"$(queue 1 read)"
	for path in list:dir read:dir/value; do
		status_is 200 3 "/cache/${path%:*}" -d "{\"key\":\"${path#*:}\"}"
		version=$(jq .version "$work/answer")
		at 3 "/cache/${path%:*}" -d "{\"key\":\"${path#*:}\",\"not_version\":$version,\"timeout\":$((4 + SLOW))}" >"$work/waited-${path%:*}" &
		waits+=($!)
	done
	apart replace 3
	wait_until 20 status_is 503 3 /healthz
	wait "${waits[@]}"
	expect_equal "503 503" "$(cat "$work/waited-list") $(cat "$work/waited-read")" "the ends of the waits"
	for path in /cache/list /cache/read /queue/peek /queue/workers /queue/wait /lock/read; do
		status_is 503 3 "$path" -d '{"key":"dir/value","queue_name":"read","lock_id":"read"}'
	done
	status_is 503 3 /token/list
	status_is 200 3 /lock/status
	apart del 3
	wait_until 30 serves 3
}

# visits PROXY: until there is a file `end`, pushes a job, takes a turn at a lock, and reads what is newest.
visits() {
	local n=0
	set +x
	until [ -e end ]; do
		n=$((n + 1))
		through "$1" queue push jobs "$1.$n"
		echo "$1.$n" >>pushed
		through "$1" lock run --ttl "$LEASE" turn -- sh -c 'mkdir turn && sleep 0.05 && rmdir turn'
		through "$1" get --print-version constant >/dev/null
		echo >>"visits-$1"
		sleep 0.3
	done
}

visited() { [ "$(wc -l <"visits-$1")" -ge "$2" ] || ! kill -0 "${process[visits-$1]}"; } # PROXY TIMES

# The callers behind each proxy get on, and none has ended.
all_go_on() {
	local proxy who
	local -A wanted=()
	for proxy in "${PROXIES[@]}"; do
		wanted[$proxy]=$(($(wc -l <"visits-$proxy") + 1))
	done
	for proxy in "${PROXIES[@]}"; do
		wait_until 90 visited "$proxy" "${wanted[$proxy]}"
	done
	for who in "${!process[@]}"; do
		! is_gone "${process[$who]}" || fail "$who has ended: $(tail "$work/$who")"
	done
}

end_node() { # SIGNAL NODE
	local pid
	pid=$(node_pid "$2")
	kill "-$1" "$pid"
	wait_until 30 is_gone "$pid"
}

start_node() {
	net_start "$1"
	wait_until 30 status_is 200 "$1" /readyz
}

locks_jobs_and_pushes_outlast_each_fault() {
	local proxy node
	start_proxies
	mkdir "$work/case"
	cd "$work/case"
	echo 1 | dd of="$(mnt 1)/cache/constant" conv=fsync
	touch "$(queue 1 jobs)"
	for proxy in "${PROXIES[@]}"; do
		: >"visits-$proxy"
		through "$proxy" queue push "long-$proxy" job
		# shellcheck disable=SC2016 # for the commands
		{
			start_through "holder-$proxy" "$proxy" lock run --ttl "$LEASE" "held-$proxy" -- \
				sh -c 'echo >>"$0"; until [ -e end ]; do sleep 0.5; done' "began-lock-$proxy"
			start_through "long-$proxy" "$proxy" queue run --once --ttl "$LEASE" "long-$proxy" -- \
				sh -c 'echo >>"$0"; until [ -e end ]; do sleep 0.5; done' "began-job-$proxy"
			start_through "worker-$proxy" "$proxy" queue run --ttl "$LEASE" jobs -- sh -c 'echo "$COORDFS_MESSAGE" >>done'
		}
		visits "$proxy" >"$work/visits-$proxy" 2>&1 &
		process[visits-$proxy]=$!
		wait_until 20 test -e "began-lock-$proxy" -a -e "began-job-$proxy"
	done
	all_go_on

	end_node TERM 1
	all_go_on
	start_node 1

	node=$(leader 1)
	end_node KILL "$node"
	wait_until 20 has_no_session $((node % 3 + 1)) "$node"
	all_go_on
	start_node "$node"

	node=$(leader 1)
	apart replace "$node"
	wait_until 20 status_is 503 "$node" /healthz
	all_go_on
	apart del "$node"
	wait_until 30 serves "$node"

	for proxy in "${PROXIES[@]}"; do
		expect_status 1 flock -n "$(lock 1 "held-$proxy")" true
	done
	touch end
	for proxy in "${PROXIES[@]}"; do
		wait "${process[visits-$proxy]}"
		wait "${process[holder-$proxy]}"
		wait "${process[long-$proxy]}"
		through "$proxy" queue wait -w $((10 * SLOW)) "long-$proxy"
		within 5000 flock "$(lock 1 "held-$proxy")" true
	done
	through nginx-manual queue wait -w $((60 * SLOW)) jobs
	expect_equal 8 "$(cat began-* | wc -l)" "starts of the long commands"
	diff <(sort pushed) <(sort "done")
	note "$(wc -l <pushed) jobs"
}

a_proxy_without_nodes_is_named() {
	proxy_start nginx-default 8010 "$NET.1:8081"
	end_node TERM 1
	expect_status 125 through nginx-default put key value 2>"$work/said"
	grep 'the proxy has got no answer from a node (HTTP 502)' "$work/said"
	start_through reader nginx-default members
	wait_until 10 grep -q 'GET .* 502 ' "$proxy_dir/nginx-default.log"
	start_node 1
	wait "${process[reader]}"
}

# After a quick rolling restart, nginx counts all servers as failed. Here they are ports on which node 1 does not listen.
nginx_of_the_manual_never_gives_up_all_servers() {
	nginx-manual 8011 "$NET".1:808{2,3,4} | sed '/ssl_/d; s/ ssl;/;/' >"$work/failed.own"
	(set +x && run_nginx "$work/failed" <"$work/failed.own" 2>"$work/said") &
	wait_until 20 "${BESIDE_PROXIES[@]}" curl -s -m 20 http://127.0.0.1:8011/coordfs/first
	"${BESIDE_PROXIES[@]}" curl -s -m 20 http://127.0.0.1:8011/coordfs/second
	grep "upstream: \"https://$NET.1:808./second" "$work/said"
}

need_proxies nginx haproxy
(umask 077 && echo "$TOKEN" >"$work/http-token")
net_cluster_up --ttl $((2000 + 250 * SLOW))ms --timeo $((3 + SLOW / 2))s --http 0.0.0.0:8081 --http-token "$work/http-token"
ip -n "$(host 0)" addr add "$NET.9/24" dev br0
ip -n "$(host 0)" link set lo up
run_cases \
	a_node_that_is_cut_off_answers_no_read \
	a_proxy_without_nodes_is_named \
	nginx_of_the_manual_never_gives_up_all_servers \
	locks_jobs_and_pushes_outlast_each_fault \
	the_nodes_stop_cleanly
