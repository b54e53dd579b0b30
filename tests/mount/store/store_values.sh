#!/usr/bin/env bash
# store_values.sh - values are in a Redis server that is paused, killed and restarted, like the nodes. Requests that need
# the server wait, values in a node's memory can still be read, and synced values are not lost.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/redis.sh
. "$SOURCE/tests/lib/redis.sh"

command -v redis-server >/dev/null || skip_all "no redis-server"
export COORDFS_STORE=redis

# With this limit, values of one piece go to Redis too, as mapped_away.py needs. store_clients.sh has the defaults.
cluster_up 3 --cache-size 1M --store-inline 32

answers() { [ "$(timeout "$SLOW" redis-cli -h 127.0.0.1 -p $((port - 1)) ping)" = PONG ]; }

# parts: prints the number of pieces in all keys.
parts() {
	local key

	for key in $(redis keys 'coordfs:*'); do
		redis hlen "$key"
	done | awk '{ n += $1 } END { print n }'
}

# some BYTES SEED: prints BYTES bytes that depend only on SEED, and do not repeat.
some() { head -c "$1" <(seq -f "$2 %.0f" 1000000); }

# synced FILE: writes standard input to FILE and syncs it.
synced() { dd of="$1" bs=64k conv=fsync status=none; }

sum_of() { sha256sum <"$1" | cut -d' ' -f1; }

node_kb() { awk '/^VmRSS/ { print $2 }' "/proc/$(cat "$cluster/node$1/coordd.pid")/status"; }

bytes_are_there_and_go_with_the_value() {
	some 300000 a >"$work/a"
	synced "$(value 1 there)" <"$work/a"
	expect_equal 74 "$(parts)" "pieces that are kept"
	cmp "$work/a" "$(value 2 there)"
	printf 'other' | dd of="$(value 3 there)" bs=5 seek=20000 conv=notrunc,fsync status=none
	printf 'other' | dd of="$work/a" bs=5 seek=20000 conv=notrunc status=none
	cmp "$work/a" "$(value 1 there)"
	rm "$(value 2 there)"
	wait_until 20 keys_are 0
}

small_ones_stay_in_the_log() {
	echo small | synced "$(value 1 small)"
	expect_equal small "$(cat "$(value 2 small)")" "what it says"
	keys_are 0 || fail "it is in Redis"
}

more_than_the_nodes_have_memory_for() {
	local i
	for i in $(seq 5); do
		some 1500000 "$i" | tee "$(value $((i % 3 + 1)) "big$i")" | sha256sum | cut -d' ' -f1 >"$work/big$i"
	done
	for i in $(seq 5); do
		expect_equal "$(cat "$work/big$i")" "$(sum_of "$(value $((i % 2 + 1)) "big$i")")" "big$i"
	done
	note "7.5 MB of values; the nodes have $(node_kb 1), $(node_kb 2) and $(node_kb 3) KB"
	[ "$(jq .cached_bytes "$cluster/mnt1/status/cache")" -le $((4 << 20)) ] || fail "more than may be"
	rm "$cluster"/mnt1/cache/big*
	wait_until 30 keys_are 0
}

a_server_that_is_away_is_waited_for() {
	local writer reader
	some 20000 here | synced "$(value 1 here)"
	some 20000 far | synced "$(value 2 far)"
	expect_equal "$(some 20000 here | sha256sum | cut -d' ' -f1)" "$(sum_of "$(value 1 here)")" "before"
	kill -STOP "$(redis_pid)"
	within 3000 cmp "$(value 1 here)" <(some 20000 here)
	within 3000 flock "$(lock 1 free)" true
	sum_of "$(value 3 far)" >"$work/far" &
	reader=$!
	some 20000 late | synced "$(value 1 late)" &
	writer=$!
	kill -CONT "$(redis_pid)"
	wait "$reader" || fail "the reader was disappointed"
	wait "$writer" || fail "the writer was disappointed"
	expect_equal "$(some 20000 far | sha256sum | cut -d' ' -f1)" "$(cat "$work/far")" "what the reader has got"
	cmp "$(value 2 late)" <(some 20000 late)
}

a_command_with_a_short_wait_names_redis() {
	local rc=0
	printf '%0100d\n' 0 >"$(queue 1 short)"
	kill -STOP "$(redis_pid)"
	head -n 1 "$(queue 2 short)" &
	wait_until 20 grep -qx "coordfs_store_fault 1" "$(mnt 2)/status/metrics"
	kill $!
	"$BUILD/coordctl" --socket "$(socket 2)" queue push --wait -w 1 short "$(printf %0100d 0)" 2>"$work/said" || rc=$?
	kill -CONT "$(redis_pid)"
	expect_equal 125 "$rc" "the exit status"
	grep 'Redis cannot be used' "$work/said"
	rm "$(queue 1 short)"
	wait_until 20 grep -qx "coordfs_store_fault 0" "$(mnt 2)/status/metrics"
}

# write_many NODE: writes and syncs values until $work/enough exists, and notes those that succeeded.
write_many() {
	local i=0
	until [ -e "$work/enough" ]; do
		if some 9000 "$1.$i" | synced "$(value "$1" "many$1.$i")"; then
			echo "$1.$i" >>"$work/synced.$1"
		fi
		i=$((i + 1))
	done 2>/dev/null
}

goes_on() { [ "$(cat "$work"/synced.* | wc -l)" -gt "$1" ]; }

what_is_synced_outlives_the_server_and_the_nodes() {
	local i node writers=()
	for node in 1 2 3; do
		: >"$work/synced.$node"
		write_many "$node" &
		writers+=($!)
	done
	for i in 1 2; do
		wait_until 20 goes_on $((i * 10))
		kill -KILL "$(redis_pid)"
		wait_until 5 is_gone "$(redis_pid)"
		mc up
		wait_until 20 answers
	done
	wait_until 20 goes_on $(($(cat "$work"/synced.* | wc -l) + 10))
	echo >"$work/enough"
	wait "${writers[@]}"
	mc down
	mc up
	while read -r i; do
		cmp "$(value 2 "many$i")" <(some 9000 "$i") || fail "$i is lost"
	done < <(cat "$work"/synced.*)
	note "$(cat "$work"/synced.* | wc -l) values synced, none lost"
}

what_the_server_has_lost_is_an_error() {
	wait_until 20 grep -qx "coordfs_store_fault 0" "$(mnt 1)/status/metrics"
	some 9000 gone | synced "$(value 1 gone)"
	redis flushall
	expect_failure cat "$(value 3 gone)" 2>"$work/error"
	grep -i 'input/output error' "$work/error" || fail "another error"
	expect_equal 9000 "$(stat -c %s "$(value 2 gone)")" "its size"
	echo new >"$(value 2 gone)"
	expect_equal new "$(cat "$(value 1 gone)")" "what takes its place"
}

# Node 2 has never read the value.
a_truncation_with_a_wrong_version_is_undone() {
	some 9000 kept | synced "$(value 1 kept)"
	python3 - "$(value 2 kept)" <<-'PYTHON'
		import errno, os, sys
		fd = os.open(sys.argv[1], os.O_WRONLY | os.O_TRUNC)
		os.setxattr(fd, "user.coordfs.if_version", b"1")
		try:
		    sys.exit(f"{os.write(fd, b'new')} bytes were written")
		except OSError as e:
		    assert e.errno == errno.ESTALE, e
	PYTHON
	cmp "$(value 3 kept)" <(some 9000 kept)
}

# The first write finds out that the store is full, and goes into the log.
a_full_store_lets_every_value_be_removed() {
	local name
	mkdir "$(value 1 full)"
	touch "$(value 1 full)"/{here,there,linked}
	ln "$(value 1 full/linked)" "$(value 1 full/link)"
	redis config set maxmemory 1
	trap 'redis config set maxmemory 0; case_cleanup' EXIT
	some 9000 first >"$work/first"
	synced "$(value 1 full/there)" <"$work/first"
	wait_until 5 jq -e 'any(.problems[]; .text | test("Redis.*full"))' "$(mnt 1)/status/problems"
	some 8000 second >"$work/second"
	expect_failure cp "$work/second" "$(value 1 full/there)" 2>"$work/error"
	grep -i 'no space' "$work/error"
	for name in here linked link; do
		rm "$(value 1 "full/$name")"
	done
	cmp "$work/first" "$(value 2 full/there)"
	rm -r "$(value 2 full)"
}

# Node 2 has the line of a new version, but not yet its bytes, when the line is recalled again.
a_mapping_waits_for_bytes_and_shows_no_older_ones() {
	trap 'kill -CONT "$(redis_pid)"; case_cleanup' EXIT
	timeout $((60 * SLOW)) "$SOURCE/tests/mount/store/mapped_away.py" "$(mnt 1)" "$(mnt 2)" "$(redis_pid)"
	rm "$(mnt 1)"/cache/mapped*
}

lists() { find "$cluster/mnt$1/cache" -name "$2" | grep -q .; } # NODE NAME

# Listing a directory with sizes must not fetch the content of the files.
sizes_are_known_without_the_bytes() {
	local i
	for i in $(seq 10); do
		some 9000 "$i" | synced "$(value 1 "listed$i")"
	done
	wait_until 5 lists 2 listed10
	kill -STOP "$(redis_pid)"
	within 3000 ls -l "$cluster"/mnt2/cache >"$work/list"
	within 3000 rm "$(value 2 listed1)"
	kill -CONT "$(redis_pid)"
	expect_equal 10 "$(awk '$5 == 9000' "$work/list" | wc -l)" "files of that size"
}

run_cases \
	bytes_are_there_and_go_with_the_value \
	small_ones_stay_in_the_log \
	more_than_the_nodes_have_memory_for \
	a_server_that_is_away_is_waited_for \
	sizes_are_known_without_the_bytes \
	a_mapping_waits_for_bytes_and_shows_no_older_ones \
	a_truncation_with_a_wrong_version_is_undone \
	a_full_store_lets_every_value_be_removed \
	what_is_synced_outlives_the_server_and_the_nodes \
	what_the_server_has_lost_is_an_error \
	a_command_with_a_short_wait_names_redis
