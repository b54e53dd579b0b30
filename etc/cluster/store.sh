# shellcheck shell=bash
# store.sh - runs a cluster's private Redis server in DIR/redis, with the settings that
# docs/reference/redis.md asks for. Sourced by mount-cluster.sh.
# shellcheck disable=SC2154 # settings of mount-cluster.sh

store_port() { say $((port - 1)); }

store_is_private() { [ "$store" = redis ]; }

# store_url: prints the value of coordd's --store, or nothing if messages are kept in the log.
store_url() {
	if store_is_private; then
		say "redis://127.0.0.1:$(store_port)"
	elif [ -n "$store" ]; then
		say "$store"
	fi
}

# store_pid: prints the server's pid, if it runs.
store_pid() {
	local pid=""

	{ read -r pid <"$dir/redis/pid"; } 2>/dev/null || return 1
	is_number "$pid" && tr '\0' '\n' 2>/dev/null <"/proc/$pid/cmdline" | grep -qxF "$dir/redis" || return 1
	say "$pid"
}

store_answers() { [ "$(timeout $((2 * SLOW)) redis-cli -h 127.0.0.1 -p "$(store_port)" ping 2>/dev/null)" = PONG ]; }

# store_start: starts the server, or resumes it if it is paused.
store_start() {
	local pid

	store_is_private || return 0
	if pid=$(store_pid); then
		kill -CONT "$pid"
		return 0
	fi
	if port_is_taken "$(store_port)"; then
		die "port $(store_port) is taken, where the cluster's Redis would listen; use another --port"
	fi
	deps_install redis-server || exit 1
	mkdir -p "$dir/redis"
	(
		close_descriptors
		# store_pid finds the directory in the command line, which a process title would replace.
		exec setsid redis-server --port "$(store_port)" --bind 127.0.0.1 --dir "$dir/redis" --set-proc-title no \
			--appendonly yes --appendfsync always --save '' --maxmemory-policy noeviction
	) </dev/null >>"$dir/redis/log" 2>&1 &
	say $! >"$dir/redis/pid"
	SECONDS=0
	until store_answers; do
		if [ "$SECONDS" -ge "$READY_LIMIT_S" ]; then
			tail -n 15 "$dir/redis/log" >&2
			die "the cluster's Redis is not ready after $READY_LIMIT_S s"
		fi
		sleep 0.05
	done
}

store_stop() {
	local pid

	store_is_private && pid=$(store_pid) || return 0
	kill -TERM "$pid"
	kill -CONT "$pid"
	wait_while "the cluster's Redis has not stopped" store_pid
}
