#!/usr/bin/env bash
# store_backup.sh - coordctl backup counts the bytes that are in Redis, restore --to names their values and jobs, and queue restore those that Redis has dropped.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/redis.sh
. "$SOURCE/tests/lib/redis.sh"

command -v redis-server >/dev/null || skip_all "no redis-server"
export COORDFS_STORE=redis

cluster_up 1 --store-inline 1K

what_is_in_redis_is_listed_and_the_rest_is_written() {
	local in_redis
	in_new_dir
	ctl queue push jobs first
	printf %0200000d 0 | ctl queue push jobs
	ctl queue push jobs last
	ctl put app/small 1
	seq 100000 | dd of="$(value 1 app/large)" bs=1M iflag=fullblock conv=fsync status=none
	ln "$(value 1 app/large)" "$(value 1 $'odd\033')"
	in_redis=$((200000 + $(seq 100000 | wc -c)))
	ctl backup backup | grep "^up to entry [0-9]* of the log, [0-9]* bytes. Another $in_redis bytes are in Redis"
	expect_equal "$in_redis" "$(ctl --json backup backup | jq .redis_bytes)" "the bytes in Redis"
	expect_status 125 ctl restore backup --to out 2>"$work/said"
	grep 'in Redis$' "$work/said" | diff - <(printf 'coordctl: %s is in Redis\n' 'cache/app/large: the value' "\$'cache/odd\\033': the value" 'queues/jobs: 1 job')
	expect_equal "out/cache/app/small out/queues/jobs" "$(find out -type f | sort | xargs)" "the files"
	expect_equal "first last 1" "$(cat out/queues/jobs out/cache/app/small | xargs)" "their content"
}

large() { printf '%s%05000d\n' "$1" 0; } # TEXT

# Checks J40 and J41.
a_restore_takes_the_bytes_from_redis_and_names_the_dropped_jobs() {
	local id
	in_new_dir
	id=$(push_id --unique first mail "$(large finished)")
	ctl queue push mail small
	large kept | ctl queue push mail
	large later | ctl queue push --delay 1d mail
	ctl backup backup
	ctl queue pop mail >/dev/null
	wait_until 10 parts_are 2
	mv "$(queue 1 mail)" "$(queue 1 old)" # Redis keeps the bytes of the other two
	expect_status 1 ctl --json queue restore backup mail >counts 2>said
	jq -e '. == {waiting: 2, delayed: 1, dead: 0, earlier: 0, key_taken: 0, lost: 1}' counts
	expect_equal "coordctl: mail: Redis has dropped job $id, with the key first" "$(grep dropped said)" "the named jobs"
	ctl queue purge old
	wait_until 10 parts_are 3 # the small job has gone to Redis with its neighbour
	cmp <(echo small && large kept) "$(queue 1 mail@peek)"
	cmp <(large later) "$(queue 1 mail@delayed)"
	expect_status 1 ctl --json queue restore backup mail >counts 2>said
	jq -e '. == {waiting: 0, delayed: 0, dead: 0, earlier: 3, key_taken: 0, lost: 1}' counts
	ctl --json status | jq -e '[.. | strings | select(. == "store_missing")] == []'
	rm "$(queue 1 mail)" "$(queue 1 old)"
}

run_cases a_restore_takes_the_bytes_from_redis_and_names_the_dropped_jobs what_is_in_redis_is_listed_and_the_rest_is_written
