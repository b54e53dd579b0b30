# shellcheck shell=bash
# servers.sh - starts and stops the servers that coordfs is compared with. They listen on 127.0.0.1, and each start
# begins without data.
#
# The script that sources this file must define the directory $work and the function die.
# shellcheck disable=SC2154

SERVER_LIMIT_S=$((20 * ${COORDFS_SLOW:-1})) # for a server to answer; arbitrary

server_pids=()
server_ports=() # for the clients of the running system; the first one is the leader's

has_redis() { command -v redis-server >/dev/null && command -v redis-cli >/dev/null; }

has_valkey() { has_redis && command -v valkey-server >/dev/null; }

has_etcd() { command -v etcd >/dev/null; }

has_nats() { command -v nats-server >/dev/null && [ -e /usr/include/nats/nats.h ]; }

# Prints the names and versions of the installed servers, each after a comma.
servers_versions() {
	! has_redis || redis-server --version | sed -n 's/.* v=\([^ ]*\).*/, Redis \1/p' | tr -d '\n'
	! has_valkey || valkey-server --version | sed -n 's/.* v=\([^ ]*\).*/, Valkey \1/p' | tr -d '\n'
	! has_etcd || etcd --version | sed -n 's/^etcd Version: /, etcd /p' | tr -d '\n'
	! has_nats || nats-server --version | sed -n 's/^nats-server: v/, NATS /p' | tr -d '\n'
}

# servers_await NAME COMMAND...: waits until the command succeeds. Gives up at once if a server has ended.
servers_await() {
	local end=$((SECONDS + SERVER_LIMIT_S)) pid

	until "${@:2}"; do
		for pid in "${server_pids[@]}"; do
			kill -0 "$pid" 2>/dev/null || die "$1 has ended: $(tail -n 3 "$work/servers/log")"
		done
		[ "$SECONDS" -lt "$end" ] || die "$1 does not answer: $(tail -n 3 "$work/servers/log")"
		sleep 0.02
	done
}

# Another program's server may have the port, so the pid is compared.
redis_answers() { [[ $(redis-cli -p "$1" info server 2>/dev/null) == *"process_id:${server_pids[0]}"$'\r'* ]]; }

# redis_start PORT always|everysec: starts one server, which syncs its file at each write or once a second.
redis_start() {
	mkdir "$work/servers"
	redis-server --port "$1" --bind 127.0.0.1 --dir "$work/servers" --save '' --auto-aof-rewrite-percentage 0 \
		--appendonly yes --appendfsync "$2" >"$work/servers/log" 2>&1 &
	server_pids=($!)
	server_ports=("$1")
	servers_await redis-server redis_answers "$1"
}

# Prints the name of an installed server that has WAITAOF: Valkey, or Redis from 7.2 on.
waitaof_server() {
	if command -v valkey-server >/dev/null; then
		echo valkey-server
	elif has_redis && redis-server --version | grep -q -E ' v=(7\.[2-9]|[89]\.|[1-9][0-9]\.)'; then
		echo redis-server
	else
		return 1
	fi
}

# replicas_are_synced PORT: a new replica is online about a second before it reports its first sync.
replicas_are_synced() {
	redis_answers "$1" && [ "$(printf '%s\n' 'set started 1' 'waitaof 1 2 100' | redis-cli -p "$1" | xargs)" = "OK 1 2" ]
}

# replicated_start PORT: starts a server and two replicas, which all sync at each write, on three ports from PORT on.
# An idle server notices the time limit of a WAITAOF only at a tick, so it gets the most ticks that it allows.
replicated_start() {
	local i server
	local -a role=()

	server=$(waitaof_server)
	for i in 0 1 2; do
		mkdir -p "$work/servers/$i"
		"$server" --port $(($1 + i)) --bind 127.0.0.1 --dir "$work/servers/$i" --save '' --appendonly yes \
			--appendfsync always --hz 500 --repl-diskless-sync-delay 0 "${role[@]}" >>"$work/servers/log" 2>&1 &
		server_pids+=($!)
		role=(--replicaof 127.0.0.1 "$1")
	done
	server_ports=("$1")
	servers_await "$server" replicas_are_synced "$1"
}

# etcd_ask PORT PATH [OPTION...]
etcd_ask() { curl -sf --noproxy '*' --max-time 2 "http://127.0.0.1:$1$2" "${@:3}"; }

# etcd_is_ready NAME: do all members follow a leader? Puts the leader's port first. Another program's server may have a
# port, so the members' names are compared.
etcd_is_ready() {
	local port metrics leader=
	local -a others=()

	for port in "${server_ports[@]}"; do
		[[ $(etcd_ask "$port" /v3/cluster/member/list -d '{}') == *"\"$1-"* ]] || return 1
		metrics=$(etcd_ask "$port" /metrics) || return 1
		case $metrics in
		*$'\netcd_server_is_leader 1'*) leader=$port ;;
		*$'\netcd_server_has_leader 1'*) others+=("$port") ;;
		esac
	done
	[ -n "$leader" ] && [ "${#others[@]}" = 2 ] || return 1
	server_ports=("$leader" "${others[@]}")
}

# etcd_start PORT: starts three members, on six ports from PORT on.
etcd_start() {
	local i name=bench$BASHPID members='' clients peers

	mkdir "$work/servers"
	for i in 0 1 2; do
		members+=${members:+,}$name-$i=http://127.0.0.1:$(($1 + 3 + i))
	done
	for i in 0 1 2; do
		clients=http://127.0.0.1:$(($1 + i))
		peers=http://127.0.0.1:$(($1 + 3 + i))
		etcd --name "$name-$i" --data-dir "$work/servers/$i" --initial-cluster "$members" \
			--listen-client-urls "$clients" --advertise-client-urls "$clients" \
			--listen-peer-urls "$peers" --initial-advertise-peer-urls "$peers" >>"$work/servers/log" 2>&1 &
		server_pids+=($!)
		server_ports+=($(($1 + i)))
	done
	servers_await etcd etcd_is_ready "$name"
}

nats_is_ready() { [ "$(grep -c 'JetStream cluster .*metadata leader' "$work/servers/log")" -ge 3 ]; }

# nats_start PORT: starts three servers with JetStream, on six ports from PORT on.
nats_start() {
	local i name=bench$BASHPID routes=''

	mkdir "$work/servers"
	touch "$work/servers/log"
	for i in 3 4 5; do
		routes+=${routes:+,}nats://127.0.0.1:$(($1 + i))
	done
	for i in 0 1 2; do
		nats-server --name "bench-$i" --addr 127.0.0.1 --port $(($1 + i)) --jetstream --store_dir "$work/servers/$i" \
			--cluster_name "$name" --cluster "nats://127.0.0.1:$(($1 + 3 + i))" --routes "$routes" \
			>>"$work/servers/log" 2>&1 &
		server_pids+=($!)
		server_ports+=($(($1 + i)))
	done
	servers_await nats-server nats_is_ready
}

# The data is not needed again, and the last member of etcd would wait seconds for a successor: hence SIGKILL.
servers_stop() {
	if [ "${#server_pids[@]}" != 0 ]; then
		{
			kill -KILL "${server_pids[@]}" || true # a server may have ended already
			wait "${server_pids[@]}" || true
		} 2>/dev/null
		rm -rf --one-file-system "$work/servers"
	fi
	server_pids=()
	server_ports=()
}
