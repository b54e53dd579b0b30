#!/usr/bin/env bash
# store_clients.sh - servers put the bytes of their clients into Redis, and remove them again. A server without --store fails
# no job. store_bulk.sh measures the servers' memory.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/redis.sh
. "$SOURCE/tests/lib/redis.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

command -v redis-server >/dev/null || skip_all "no redis-server"
export COORDFS_STORE=redis
cluster_up 3

PIECES=768
head -c $((PIECES * 4096)) /dev/urandom >"$work/large"

server_of() { sed -n 's/.*server\.up id=\([0-9]*\).*/\1/p' "$cluster/node$1/coordd.log" | tail -n 1; } # CLIENT

# start_client NAME SERVER TOKEN-FILE [OPTION...]: it has no mount, dials that server first, and ends with the case.
start_client() {
	"$COORDFS_COORDD" --dir "$work/$1" --connect "127.0.0.1:$((port + $2 - 1))" --client-token "${@:3}" 2>"$work/$1.log" &
	process[$1]=$!
	wait_until 20 grep -q session.live "$work/$1.log"
}

stop() { kill "${process[$1]}" && wait "${process[$1]}"; } # NAME

ctl_at() { coordctl --socket "$work/$1/http.sock" "${@:2}"; } # NAME ARGUMENT...

write_large() { dd if="$work/large" of="$(value c1 "$1")" bs=4M conv=fsync status=none; } # NAME

the_bytes_of_a_client_are_in_redis_until_they_are_removed() {
	wait_until 20 all_reach_redis
	mc up --clients 1
	bulky {1..100} >"$(queue c1 jobs)"
	write_large large
	parts_are $((100 + PIECES))
	cmp "$work/large" "$(value 2 large)"
	expect_equal "$(bulky {1..100})" "$(cat "$(queue c1 jobs@drain)")" "the jobs"
	rm "$(value c1 large)"
	wait_until 20 keys_are 0
}

digits() { printf "%0$1d" 0; } # COUNT

# Each value gets a new name, so that no part is removed while they are counted.
write_value() { # MACHINE BYTES
	digits "$2" | dd of="$(value "$1" "limits-$parts-$2")" bs=64k iflag=fullblock conv=fsync status=none
}

# Only a message of more than 32 bytes, and a value of more than 4 KiB, add to the $parts in Redis.
has_the_default_limits() { # MACHINE
	ctl_on "$1" queue push limits "$(digits 32)"
	write_value "$1" 33
	write_value "$1" 4096
	parts_are "$parts"
	ctl_on "$1" queue push limits "$(digits 33)"
	write_value "$1" 4097
	parts_are $((parts += 1 + 2))
}

small_messages_and_values_stay_in_the_log_also_after_a_restart() {
	local machine parts=0

	for machine in c1 1; do
		has_the_default_limits "$machine"
		ctl_on "$machine" restart
		has_the_default_limits "$machine"
	done
	rm "$(queue 1 limits)" "$(mnt 1)"/cache/limits-*
	wait_until 30 keys_are 0
}

a_refused_push_leaves_no_key() {
	ctl queue push short "$(bulky first)"
	setfattr -n user.coordfs.max_depth -v 1 "$(queue 1 short)"
	expect_failure dd of="$(queue c1 short)" oflag=nonblock,append conv=notrunc <<<"$(bulky second)"
	expect_equal "$(bulky first)" "$(cat "$(queue 1 short@drain)")" "the jobs"
	wait_until 20 keys_are 0
}

has_blocked_writer() { redis info clients | grep -q '^blocked_clients:[1-9]'; }

a_write_goes_on_through_the_next_server() {
	local pusher writer

	redis client pause $((60000 * SLOW)) write
	bulky moved >"$(queue c1 jobs)" &
	pusher=$!
	write_large moved &
	writer=$!
	wait_until 20 has_blocked_writer
	kill_coordd_of "$(server_of c1)"
	redis client unpause
	wait "$pusher"
	mc up
	wait "$writer"
	cmp "$work/large" "$(value 2 moved)"
	expect_failure keys_are 0
	expect_equal "$(bulky moved)" "$(cat "$(queue c1 jobs@drain)")" "the jobs"
	rm "$(value c1 moved)"
}

# This also finds the keys that the killed server has left.
the_keys_of_a_removed_queue_go_while_their_client_lives() {
	bulky removed >"$(queue c1 jobs)"
	ls "$(mnt c1)/queues" # sends a keep-alive, which calls the uploads settled
	rm "$(queue 1 jobs)"
	wait_until 30 keys_are 0
}

a_full_redis_refuses_the_bytes_of_a_client() {
	redis config set maxmemory 1
	expect_failure tee "$(queue c1 jobs)" <<<"$(bulky refused)" 2>"$work/error"
	grep 'No space left' "$work/error"
	# The client hears of it from its server, and accepts values until then.
	wait_until 20 is_refused_for_space
	redis config set maxmemory 0
	wait_until 20 write_large full
	expect_no_output "the jobs" cat "$(queue c1 jobs@drain)"
	rm "$(value c1 full)"
	wait_until 30 keys_are 0
}

is_refused_for_space() { ! write_large full 2>"$work/error" && grep -q 'No space left' "$work/error"; }

a_client_with_rules_uses_redis_and_ignores_its_own_store_option() {
	(umask 077 && ctl --json token --client --name ruled --allow push:queues/own | jq -r .token >"$work/token")
	start_client ruled 1 "$work/token" --store "redis://:the-password@127.0.0.1:$((port + 9))"
	grep 'WARN store.ignored' "$work/ruled.log"
	ctl_at ruled queue push own "$(bulky job)"
	expect_failure ctl_at ruled queue push other "$(bulky job)"
	wait_until 20 parts_are 1
	stop ruled
	expect_failure grep -r -e the-password -e "127.0.0.1:$((port - 1))" "$work/ruled.log" "$work/ruled"
	expect_equal "$(bulky job)" "$(cat "$(queue 1 own@drain)")" "the jobs"
	wait_until 20 keys_are 0
}

a_node_without_the_store_fails_no_job() {
	bulky {1..5} >"$(queue 1 once)"
	setfattr -n user.coordfs.max_deliveries -v 1 "$(queue 1 once)"
	mc stop 3
	"$COORDFS_COORDD" --dir "$cluster/node3" --secret-file "$cluster/secret" --http off 2>"$work/bare.log" &
	process[bare]=$!
	wait_until 20 grep -q session.live "$work/bare.log"
	start_client worker 3 "$cluster/client-token"
	coordctl --socket "$(socket 3)" queue run once -- false &
	process[local]=$!
	wait_until 20 grep -q store.none "$work/bare.log"
	drop local
	ctl_at worker queue run -n once -- cat >"$work/ran"
	expect_equal 12345 "$(grep -o '[0-9]' "$work/ran" | sort | tr -d '\n')" "the jobs that have run"
	expect_failure test -s "$(queue 1 once@dead)"
	stop worker
	stop bare
}

run_cases \
	the_bytes_of_a_client_are_in_redis_until_they_are_removed \
	small_messages_and_values_stay_in_the_log_also_after_a_restart \
	a_refused_push_leaves_no_key \
	a_client_with_rules_uses_redis_and_ignores_its_own_store_option \
	a_full_redis_refuses_the_bytes_of_a_client \
	a_write_goes_on_through_the_next_server \
	the_keys_of_a_removed_queue_go_while_their_client_lives \
	a_node_without_the_store_fails_no_job
