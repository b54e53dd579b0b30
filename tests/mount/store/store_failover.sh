#!/usr/bin/env bash
# store_failover.sh - a single Redis server is replaced by its replica, or becomes unfit: the nodes find the new master, by
# Sentinels or by its name, and say what is wrong meanwhile. Also a server that speaks TLS.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"
# shellcheck source=tests/lib/load.sh
. "$(dirname "$0")/../../lib/load.sh"

command -v redis-server >/dev/null || skip_all "no redis-server"
need_fuse
# Servers 1 and 2 have one port, at 127.0.0.1 and 127.0.0.2. No Sentinel runs at the second address of the URL.
base=$(($(free_port) + 8)) # a cluster of three leaves these ports free
export COORDFS_STORE=redis+sentinel://127.0.0.1:$((base + 1)),127.0.0.1:$((base + 2))/main

redis() { redis-cli -h "127.0.0.$1" -p "$base" "${@:2}"; } # SERVER COMMAND...

has_role() { [ "$(redis "$1" role | head -n 1)" = "$2" ]; } # SERVER ROLE

is_in_sync() { redis "$1" role | grep -qx connected; } # SERVER

# The servers end with the case.
serve() { # SERVER OPTION...
	local server=$1
	shift
	redis-server --port "$base" --bind "127.0.0.$server" --replica-announce-ip "127.0.0.$server" --dir "$(mktemp -d -p "$work")" \
		--appendonly yes --appendfsync always --save '' --repl-diskless-sync-delay 0 "$@" >>"$work/redis.log" &
	process[redis$server]=$!
}

port_is_free() { ! grep -qx "$(printf %04X "$base")" <<<"$(listened_on)"; }

serve_pair() {
	wait_until 10 port_is_free
	serve 1
	wait_until 10 has_role 1 master
	serve 2 --replicaof 127.0.0.1 "$base"
	wait_until 20 is_in_sync 2
}

sentinel_knows_the_replica() { redis-cli -p $((base + 1)) sentinel replicas main | grep -A1 -x master-link-status | grep -qx ok; }

fault_is() { grep -qx "coordfs_store_fault $1" "$(mnt 1)/status/metrics"; }

pushes_at() { redis "$1" info commandstats | grep -q 'cmdstat_hset:calls=[0-9]\{3\}'; } # SERVER: has it got a hundred?

sentinels_name_the_master_and_no_job_is_lost() {
	wait_until 20 fault_is 1
	serve_pair
	printf '%s\n' "port $((base + 1))" "bind 127.0.0.1" "sentinel monitor main 127.0.0.1 $base 1" \
		"sentinel down-after-milliseconds main $((1000 + 250 * SLOW))" >"$work/sentinel.conf"
	redis-server "$work/sentinel.conf" --sentinel >>"$work/redis.log" &
	wait_until 20 sentinel_knows_the_replica
	wait_until 20 fault_is 0
	begin_load load
	wait_until 20 pushes_at 1
	drop redis1
	wait_until 30 has_role 2 master
	redis 2 config resetstat
	serve 1 --replicaof 127.0.0.2 "$base"
	wait_until 20 pushes_at 2
	end_load "the master was killed"
	expect_failure grep store.missing "$cluster"/node*/coordd.log
	wait_until 20 fault_is 0

	# Each lost job is a dead letter before the next one is delivered.
	bulky {1..100} >"$(queue 1 emptied)"
	redis 2 flushall
	bulky new >"$(queue 1 emptied)"
	expect_equal "$(bulky new)" "$(timeout $((20 * SLOW)) head -n 1 "$(queue 1 emptied)")" "the job behind the lost ones"
	expect_equal 100 "$(queue_attribute 1 emptied@dead depth)" "dead letters"
	rm "$(queue 1 emptied@dead)"

	# The policy changes while the nodes are connected.
	redis 2 config set maxmemory-policy allkeys-lru
	wait_until 20 fault_is 1
	ctl status | grep "Redis cannot be used: 127.0.0.2:$base: its maxmemory-policy may evict"
	curl -sf --unix-socket "$COORDFS_SOCKET" http://any/healthz | jq -e '.store_fault | test("evict")'
	grep 'WARN store.down .*may evict' "$cluster/node1/coordd.log"
	appears 1 store_fault 'store: on .*node 2.*, Redis cannot be used'
	redis 2 config set maxmemory-policy noeviction appendfsync no
	goes 1 store_fault
	appears 1 store_unsafe 'store: on .*node 2.*, a crash of Redis'
	redis 2 config set appendfsync always
	goes 1 store_unsafe
	bulky job >"$(queue 1 after)"
}

# The node has its own /etc/hosts.
the_name_of_a_demoted_master_is_resolved_again() {
	local -x COORDFS_SOCKET=$work/named/http.sock
	[ "$(id -u)" = 0 ] || skip "not root"
	serve_pair
	echo "127.0.0.1 store.test" >"$work/hosts"
	# shellcheck disable=SC2016 # the inner shell expands it
	unshare -m sh -c 'mount --bind "$0" /etc/hosts && exec "$@"' "$work/hosts" "$COORDFS_COORDD" --dir "$work/named" \
		--secret-file "$cluster/secret" --id 1 --peers "1=127.0.0.1:$((base + 3))" --http off \
		--store "redis://store.test:$base" 2>"$work/named.log" &
	process[node]=$!
	wait_until 20 ctl status
	ctl queue push jobs "$(bulky before)"
	redis 1 failover
	wait_until 20 grep -q 'store.refused .*it is a replica' "$work/named.log"
	echo "127.0.0.2 store.test" >"$work/hosts"
	ctl queue push jobs "$(bulky after)"
	expect_equal "$(bulky before after)" "$(ctl queue pop -n jobs && ctl queue pop -n jobs)" "messages"
	stop_node
}

# certify NAME ALTERNATIVE-NAME: makes $work/NAME.pem, which is its own authority, and its key.
certify() {
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=$1" -addext "subjectAltName=$2" \
		-keyout "$work/$1.key" -out "$work/$1.pem"
}

# with_tls HOST OPTION...: starts a node whose store is server 1.
with_tls() {
	coordd --dir "$work/tls" --secret-file "$cluster/secret" --id 1 --peers "1=127.0.0.1:$((base + 3))" --http off \
		--store "rediss://$1:$base" "${@:2}" 2>"$work/tls.log" &
	process[node]=$!
}

stop_node() {
	kill "${process[node]}"
	wait "${process[node]}"
}

tls_is_refused() { # REASON HOST OPTION...
	with_tls "${@:2}"
	wait_until 20 grep -q "store.unreached .*$1" "$work/tls.log"
	wait_until 20 ctl status # then it handles signals
	stop_node
	expect_failure grep store.up "$work/tls.log"
	: >"$work/tls.log"
}

tls_redis() { redis 1 --tls --cacert "$work/store.pem" --cert "$work/node.pem" --key "$work/node.key" "$@"; }

both_sides_of_a_connection_with_tls_prove_themselves() {
	local -x COORDFS_SOCKET=$work/tls/http.sock
	local -a own=(--store-cert "$work/node.pem" --store-key "$work/node.key")
	certify store DNS:localhost
	certify node DNS:node
	wait_until 10 port_is_free
	serve 1 --port 0 --tls-port "$base" --tls-cert-file "$work/store.pem" --tls-key-file "$work/store.key" \
		--tls-ca-cert-file "$work/node.pem"
	tls_is_refused "unknown authority" localhost "${own[@]}"
	tls_is_refused "for another host" 127.0.0.1 --store-ca "$work/store.pem" "${own[@]}"
	with_tls localhost --store-ca "$work/store.key"
	expect_status 2 wait "${process[node]}"
	grep "store.key has no certificate" "$work/tls.log"
	# A server that is known by its address has the certificate of a later host of the URL.
	with_tls "127.0.0.1:$base,localhost:$((base + 4)),127.0.0.2" --store-ca "$work/store.pem" "${own[@]}"
	wait_until 20 grep -q "store.up .*127.0.0.1:$base" "$work/tls.log"
	wait_until 20 ctl status
	stop_node
	with_tls localhost --store-ca "$work/store.pem" "${own[@]}"
	wait_until 20 ctl status
	seq 100000 | ctl queue push --whole jobs
	grep store.up "$work/tls.log"
	wait_until 20 eval "ctl status | grep -E -e '--store-cert expires in (47 h|2 days)'"
	cmp <(seq 100000) <(ctl queue pop --whole jobs)

	# Redis syncs its disk before each write to a client. The value has 315 pieces to drop.
	seq 200000 | ctl put large
	tls_redis config resetstat
	ctl put large small
	ctl queue push jobs "$(seq 100 | xargs)"
	[ "$(tls_redis info stats | sed -n 's/^total_writes_processed:\([0-9]*\).*/\1/p')" -lt 150 ] || fail "a turn for each piece"
	stop_node
}

PASSWORD=a-password-of-this-test

acl_line() { grep '^user coord ' "$SOURCE/docs/reference/redis.md" | sed -n "$1s/PASSWORD/$PASSWORD/p"; } # NUMBER

the_users_in_the_manual_have_all_rights_that_are_needed() {
	local -x COORDFS_SOCKET=$work/acl/http.sock
	local sentinel=$((base + 4))
	wait_until 10 port_is_free
	acl_line 1 >"$work/users.acl"
	serve 1 --aclfile "$work/users.acl"
	printf '%s\n' "port $sentinel" "bind 127.0.0.1" "sentinel monitor main 127.0.0.1 $base 1" "$(acl_line 2)" >"$work/acl.conf"
	redis-server "$work/acl.conf" --sentinel >>"$work/redis.log" &
	(umask 077 && echo $PASSWORD >"$work/password")
	coordd --dir "$work/acl" --secret-file "$cluster/secret" --id 1 --peers "1=127.0.0.1:$((base + 3))" --http off \
		--store "redis+sentinel://127.0.0.1:$sentinel/main" --store-user coord --store-password "$work/password" 2>"$work/said" &
	process[node]=$!
	wait_until 20 ctl status
	ctl queue push jobs "$(bulky job)"
	expect_equal "$(bulky job)" "$(ctl queue pop -n jobs)" "the message"
	redis 1 client list | grep user=coord
	redis-cli -p "$sentinel" client list | grep user=coord
	stop_node
	expect_no_output "commands that the server has refused" redis 1 acl log
	expect_no_output "commands that the sentinel has refused" redis-cli -p "$sentinel" acl log
}

# The server trusts only the certificate "node".
a_new_certificate_and_password_are_used_without_a_restart() {
	local -x COORDFS_SOCKET=$work/tls/http.sock
	local password=the-password-of-the-store
	certify store DNS:localhost
	certify node DNS:node
	certify own DNS:node
	(umask 077 && echo "not-$password" >"$work/password")
	wait_until 10 port_is_free
	serve 1 --port 0 --tls-port "$base" --tls-cert-file "$work/store.pem" --tls-key-file "$work/store.key" \
		--tls-ca-cert-file "$work/node.pem" --requirepass "$password"
	with_tls localhost --store-ca "$work/store.pem" --store-cert "$work/own.pem" --store-key "$work/own.key" \
		--store-password "$work/password"
	wait_until 20 grep -q store.unreached "$work/tls.log"
	cp "$work/node.pem" "$work/own.pem"
	wait_until 20 grep -q 'store.credentials.*are not a certificate and its key' "$work/tls.log"
	appears "$work/tls" store_credentials_refused 'credentials: on node 1, .*for the store are refused'
	cp "$work/node.key" "$work/own.key"
	echo "$password" >"$work/password"
	wait_until 20 grep -q store.up "$work/tls.log"
	goes "$work/tls" store_credentials_refused
	stop_node
}

# start_node OPTION...: starts a cluster of one node, in the directory of $COORDFS_SOCKET.
start_node() {
	coordd --dir "${COORDFS_SOCKET%/*}" --secret-file "$cluster/secret" --id 1 --peers "1=127.0.0.1:$((base + 3))" --http off \
		"$@" 2>"$work/node.log" &
	process[node]=$!
	wait_until 20 grep -q store.up "$work/node.log"
	wait_until 20 ctl put started ""
}

refuses() { # PATTERN ARGUMENT...
	expect_failure ctl "${@:2}" 2>"$work/error"
	grep "^coordctl: .*$1" "$work/error" || fail "another error: $(cat "$work/error")"
}

# As in a planned failover, the old master takes writes after its replica was promoted, and then drops them.
a_master_without_its_replica_gets_no_job() {
	local -x COORDFS_SOCKET=$work/alone/http.sock
	serve_pair
	start_node --store "redis://127.0.0.1:$base"
	kill -STOP "${process[redis2]}"
	ctl queue push jobs "$(bulky silent)"
	appears "$work/alone" store_unreplicated 'store: on node 1, .*no replica confirms'
	kill -CONT "${process[redis2]}"
	goes "$work/alone" store_unreplicated
	redis 2 replicaof no one
	ctl queue push jobs "$(bulky promoted)"
	ctl restart
	ctl queue push jobs "$(bulky restarted)"
	redis 1 flushall
	expect_equal "$(bulky silent promoted restarted)" "$(for _ in 1 2 3; do ctl queue pop -n jobs; done)" "messages"

	drop redis2
	rm "$work/alone/redis-replicated"
	ctl restart
	ctl queue push jobs "$(bulky accepted)"
	ctl lock run --once-per month job true
	expect_equal 1 "$(redis 1 dbsize)" "keys: the message, and no record"
	stop_node
}

small_values_and_periodic_jobs_need_no_redis() {
	local -x COORDFS_SOCKET=$work/small/http.sock REDISCLI_AUTH=s3cret/
	local url=redis://:s3cret%2F@127.0.0.1:$base
	wait_until 10 port_is_free
	serve 1 --requirepass "$REDISCLI_AUTH"
	start_node --store "$url/0" --timeo $((2 + SLOW / 2))s
	ctl put large "$(seq 2000)"
	redis 1 config set maxmemory 1
	refuses 'limit of the store' queue push jobs "$(seq 100 | xargs)"
	refuses 'limit of the store' put large "$(seq 3000)"
	expect_equal "$(seq 2000)" "$(ctl get large)" "after a refused write"
	ctl put setting "$(seq 1000)"
	ctl lock run --once-per month job true

	redis 1 flushall
	redis 1 config set maxmemory 0
	ctl restart # empties its cache
	expect_equal "$(seq 1000)" "$(ctl get setting)" "the small value"
	ctl get once-per-month/job | grep -w "done"
	refuses 'Redis has lost' get large
	ctl put large "$(seq 3000)"
	expect_equal "$(seq 3000)" "$(ctl get large)" "the replaced value"

	drop redis1
	ctl put setting "$(seq 900)"
	wait_until 20 grep -q store.down "$work/node.log"
	refuses 'Redis cannot be used' queue push jobs "$(seq 100 | xargs)"
	status_on "$work/small" >"$work/status"
	stop_node
	coordd --store "$url/1" 2>"$work/error" || grep 'is not valid' "$work/error"
	expect_failure grep s3cret "$work"/{node.log,status,error}
}

cluster_up 3 --timeo $((30 * SLOW))s
run_cases \
	sentinels_name_the_master_and_no_job_is_lost \
	the_name_of_a_demoted_master_is_resolved_again \
	a_master_without_its_replica_gets_no_job \
	small_values_and_periodic_jobs_need_no_redis \
	the_users_in_the_manual_have_all_rights_that_are_needed \
	both_sides_of_a_connection_with_tls_prove_themselves \
	a_new_certificate_and_password_are_used_without_a_restart
