# shellcheck shell=bash
# own_redis.sh - verbs for cases that start their own servers of Redis, and a node that uses them. Server N listens at 127.0.0.N.
# shellcheck disable=SC2154 # variables of cluster.sh

# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

command -v redis-server >/dev/null || skip_all "no redis-server"
need_fuse

# Each case begins with this. It stops the node of the case before.
begin_anew() {
	[ ! -e "$cluster/config" ] || mc down
	rm -rf --one-file-system "$cluster"
	in_new_dir
	base=$(($(free_port) + 8)) # a small cluster leaves these ports free
}

redis() { redis-cli -e -h "127.0.0.$1" -p "$base" "${@:2}"; } # SERVER COMMAND...

serve_again() { # SERVER
	redis-server "$PWD/redis$1.conf" >>"$work/redis.log" &
	# shellcheck disable=SC2034 # for `drop`
	process[redis$1]=$!
	wait_until 10 redis "$1" dbsize
}

serve() { # SERVER SETTING...
	mkdir -p "redis$1"
	printf '%s\n' "port $base" "bind 127.0.0.$1" "bind-source-addr 127.0.0.$1" "protected-mode no" "dir $PWD/redis$1" 'save ""' \
		"appendonly yes" "appendfsync always" "repl-diskless-sync-delay 0" "${@:2}" >"redis$1.conf"
	serve_again "$1"
}

node_up() { COORDFS_STORE=$1 cluster_up 1 --timeo $((30 * SLOW))s --ttl $((5 * SLOW))s "${@:2}"; } # URL OPTION...

bypassed() { sed -n 's/^coordfs_store_bypassed_bytes //p' "$(mnt 1)/status/metrics"; }

bypassed_is() { test "$(bypassed)" "$@"; } # OPERATOR BYTES
