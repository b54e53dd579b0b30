#!/usr/bin/env bash
# store_losses.sh - Redis loses bytes in generated ways, and no program reads them: the status counts them until they are back.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/own_redis.sh
. "$SOURCE/tests/lib/own_redis.sh"

# Commands that harm a key.
WAYS=('del KEY' 'hdel KEY 0' 'hset KEY 0 short' 'pexpire KEY 1' 'rename KEY other' 'move KEY 1' 'set KEY text')

keys() { redis 1 --scan --pattern 'coordfs:*' | sort; }

# add KIND COMMAND...: the command makes one key, which gets a line in the file of its kind.
add() {
	keys >before
	"${@:2}"
	keys | comm -13 before - >>"$1"
}

write_value() { head -c 9000 /dev/urandom | ctl put "$1"; } # NAME

# The second server keeps a copy of all keys.
fill() {
	local i
	begin_anew
	serve 1
	serve 2
	node_up "redis://127.0.0.1:$base" "$@"
	mkdir "$(value 1 kept)"
	ctl history --keep 1h kept
	for i in 1 2; do
		add job ctl queue push jobs "$(bulky "$i")"
		add job ctl queue push --delay 1d jobs "$(bulky "$i")"
		add former write_value "kept/$i"
		add value write_value "kept/$i"
	done
	keys | xargs redis-cli -e -p "$base" migrate 127.0.0.2 "$base" "" 0 5000 copy keys
	expect_equal 8 "$(redis 2 dbsize)" "keys"
}

bring_back() { cat job value former | xargs redis-cli -e -h 127.0.0.2 -p "$base" migrate 127.0.0.1 "$base" "" 0 5000 copy replace keys; }

counts() { appears 1 store_missing "store: on node 1, .*: $1 jobs?, $2 values? and $3 former values?$"; } # JOBS VALUES FORMER

# Checks C27.
the_regular_check_counts_what_is_lost_in_any_way() {
	local kind key way
	local -A lost
	fill --check-every 1s
	for _ in 1 2; do
		becomes_well 1
		redis 1 -n 1 flushdb
		for kind in job value former; do
			lost[$kind]=0
			while read -r key; do
				[ "${lost[$kind]}" = 0 ] || ((RANDOM % 2)) || continue
				way=${WAYS[RANDOM % ${#WAYS[@]}]}
				# shellcheck disable=SC2086 # the words of the command
				redis 1 ${way/KEY/$key}
				lost[$kind]=$((lost[$kind] + 1))
			done <"$kind"
		done
		counts "${lost[job]}" "${lost[value]}" "${lost[former]}"
		bring_back
	done
	becomes_well 1
	expect_failure grep cmdstat_hget: <(redis 1 info commandstats)
}

# The user has the rights that 0.8.0 needed.
a_restart_is_checked_at_once_and_the_count_lasts() {
	fill --worry-after 1s
	echo 'user default on nopass ~* &* +@all -hstrlen' >>redis1.conf
	drop redis1
	rm -r redis1/*
	serve_again 1
	counts 4 2 2
	ctl restart
	counts 4 2 2
	grep -q 'WARN store.check_reads' "$cluster/node1/coordd.log"
	rm "$(queue 1 jobs)"
	counts 0 2 2
	bring_back
	becomes_well 1
}

a_lost_value_that_is_written_anew_leads_to_its_history() {
	local i
	fill --check-every 1s
	xargs redis-cli -e -p "$base" del <value
	counts 0 2 0
	for i in 1 2; do
		head -c 9000 /dev/urandom | ctl put --replace "kept/$i"
	done
	for i in 1 2; do
		counts 0 0 $((3 - i))
		wait_until 10 grep "store.former_missing key=\"kept/$i\"" "$cluster/node1/coordd.log"
		status_on 1 | grep -e 'history --forget KEY'
		ctl history --forget "kept/$i"
	done
	becomes_well 1
	expect_equal 2 "$(grep -c store.former_missing "$cluster/node1/coordd.log")" "lines in the log"
}

run_cases \
	a_lost_value_that_is_written_anew_leads_to_its_history \
	the_regular_check_counts_what_is_lost_in_any_way \
	a_restart_is_checked_at_once_and_the_count_lasts
