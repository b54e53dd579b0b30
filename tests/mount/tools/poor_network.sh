#!/usr/bin/env bash
# poor_network.sh - coordctl --url and Redis with a slow name server, a slow link and a machine that resets.
#
# The test has its own network and mount namespaces, with a name server of its own.

if [ "$(id -u)" = 0 ] && [ -z "${COORDFS_OWN_NAMESPACE:-}" ] && unshare --net --mount true 2>/dev/null; then
	COORDFS_OWN_NAMESPACE=1 exec unshare --net --mount --propagation private -- "$0" "$@"
fi

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

[ -n "${COORDFS_OWN_NAMESPACE:-}" ] || skip_all "needs root and namespaces"
ip link set lo up mtu 1500
echo "nameserver 127.0.0.53" >"$work/resolv.conf"
mount --bind "$work/resolv.conf" /etc/resolv.conf
echo "hosts: files dns" >"$work/nsswitch.conf"
mount --bind "$work/nsswitch.conf" /etc/nsswitch.conf
(umask 077 && echo the-secret-of-this-test >"$work/secret" && echo the-token-of-this-test >"$work/token")
export COORDFS_TOKEN_FILE=$work/token

start_node() { # OPTION...
	export COORDFS_SOCKET=$PWD/node/http.sock
	"$COORDFS_COORDD" --dir "$PWD/node" --secret-file "$work/secret" --id 1 --peers 1=127.0.0.1:7301 \
		--http 127.0.0.1:7401 --http-token "$work/token" --ttl 20m "$@" 2>>node.log &
	process[node]=$!
	wait_until 20 ctl put started yes
}

stop_node() {
	kill "${process[node]}"
	wait "${process[node]}"
}

start_name_server() { # DELAY
	echo "$1" >delay
	python3 "$SOURCE/tests/mount/cluster/name_server.py" . &
	process[names]=$!
	wait_until 10 test -e listens
}

set_hosts() { # LINE...
	printf '%s\n' "$@" >hosts
	mount --bind hosts /etc/hosts
}

certify() { # ALTERNATIVE-NAME
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=test -addext "subjectAltName=$1" \
		-keyout tls.key -out tls.pem
}

has_no_connection() { [ -z "$(ss -Htn 'sport = 7401')" ]; }

watch_and_events_notice_a_reset() {
	local events
	echo 1 >/proc/sys/net/ipv4/tcp_orphan_retries || skip "cannot change the settings of TCP"
	in_new_dir
	start_node
	coordctl --url http://127.0.0.1:7401 events >events.txt &
	events=$!
	coordctl --url http://127.0.0.1:7401 watch --current started >seen &
	process[watcher]=$!
	wait_until 10 test -s events.txt
	wait_until 10 grep -x yes seen
	ip link set lo down
	drop node
	wait_until 30 has_no_connection
	ip link set lo up
	start_node
	ctl put started again
	wait_until 30 grep -x again seen
	wait_until 30 is_gone $events
	expect_status 125 wait $events
	drop watcher
	stop_node
}

# Each lookup takes longer than a probe may, and so long that a read looks for another node meanwhile.
the_second_url_is_used_although_it_is_slow() {
	local writer urls=http://n1.test:7402,http://n2.test:7401
	in_new_dir
	start_node
	start_name_server 4
	coordctl --url $urls put key value &
	writer=$!
	expect_equal yes "$(coordctl --url $urls get started)" "the read"
	wait $writer
	expect_equal value "$(ctl get key)" "the value"
	drop names
	stop_node
}

a_command_outlasts_its_lease_without_the_name_server() {
	local ttl=$((7 + SLOW))
	in_new_dir
	start_node
	start_name_server 0
	coordctl --url http://n1.test:7401 lock run --ttl ${ttl}s job -- sh -c "echo 1000 >delay && sleep $ttl"
	ctl lock run -n job -- true
	drop names
	stop_node
}

a_command_outlasts_its_lease_while_lookups_fail() {
	local ttl=$((4 + SLOW))
	in_new_dir
	start_node
	set_hosts "127.0.0.1 gone.test"
	coordctl --url http://gone.test:7401 lock run --ttl ${ttl}s job -- sh -c ": >hosts && sleep $ttl"
	ctl lock run -n job -- true
	umount /etc/hosts
	stop_node
}

silent_addresses_of_a_host_are_passed_over() {
	local ttl=$((7 + SLOW))
	iptables -A INPUT -d 127.0.0.2,127.0.0.3 -j DROP || skip "no iptables"
	in_new_dir
	start_node --http 127.0.0.4:7401
	set_hosts 127.0.0.{2,3,4}" three.test" 127.0.0.{3,4}" two.test"
	local -x RESOLV_MULTI=on
	coordctl --url http://three.test:7401 queue list
	coordctl --url http://two.test:7401 lock run --ttl ${ttl}s job -- sleep $ttl
	umount /etc/hosts
	iptables -F INPUT
	stop_node
}

# Over HTTP/2, libcurl would keep a connection on which a request has timed out.
a_proxy_is_offered_only_http_1() {
	in_new_dir
	certify IP:127.0.0.1
	stdbuf -oL openssl s_server -accept 127.0.0.1:7403 -cert tls.pem -key tls.key -alpn h2,http/1.1 -www >proxy.log &
	process[proxy]=$!
	wait_until 10 grep ACCEPT proxy.log
	expect_status 125 coordctl --url https://127.0.0.1:7403 --ca tls.pem status
	wait_until 10 grep 'advertised by the client: http/1.1$' proxy.log
	drop proxy
}

# The name has a final dot, which the certificate lacks. Redis may be silent for 4 s after the lookup.
a_slow_lookup_is_not_taken_for_a_frozen_redis() {
	local began
	command -v redis-server >/dev/null || skip "no redis-server"
	in_new_dir
	certify DNS:redis.test
	start_name_server 3
	redis-server --bind 127.0.0.1 --port 0 --tls-port 7404 --tls-cert-file tls.pem --tls-key-file tls.key \
		--tls-auth-clients no --save '' >redis.log &
	process[redis]=$!
	wait_until 20 grep 'Ready to accept' redis.log
	kill -STOP "${process[redis]}"
	began=$SECONDS
	start_node --store rediss://redis.test.:7404 --store-ca "$PWD/tls.pem"
	wait_until 20 grep 'store.unreached .*does not answer' node.log
	echo 0 >delay
	kill -CONT "${process[redis]}"
	((SECONDS - began >= 7)) || fail "the lookup has counted as silence"
	wait_until 20 grep store.up node.log
	stop_node
	drop redis
	drop names
}

# The message needs 6 s, and Redis may be silent for 4 s.
a_slow_link_is_not_taken_for_a_frozen_redis() {
	command -v redis-server >/dev/null || skip "no redis-server"
	tc qdisc add dev lo root tbf rate 1200kbit burst 16k latency 200ms || skip "no tbf"
	in_new_dir
	redis-server --bind 127.0.0.1 --port 7400 --save '' >redis.log &
	process[redis]=$!
	start_node --store redis://127.0.0.1:7400
	wait_until 20 grep store.up node.log
	seq 140000 | ctl queue push --whole jobs
	tc qdisc del dev lo root
	cmp <(seq 140000) <(ctl queue pop --whole jobs)
	expect_failure grep store.lost node.log
	kill -STOP "${process[redis]}"
	wait_until 20 grep 'store.lost .*does not answer' node.log
	kill -CONT "${process[redis]}"
	stop_node
	drop redis
}

run_cases \
	watch_and_events_notice_a_reset \
	the_second_url_is_used_although_it_is_slow \
	a_command_outlasts_its_lease_without_the_name_server \
	a_command_outlasts_its_lease_while_lookups_fail \
	silent_addresses_of_a_host_are_passed_over \
	a_proxy_is_offered_only_http_1 \
	a_slow_lookup_is_not_taken_for_a_frozen_redis \
	a_slow_link_is_not_taken_for_a_frozen_redis
