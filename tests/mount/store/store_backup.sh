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

# --- each cause alone ----------------------------------------------------------------------------------------------

# Each of these puts one large job into the queue "alone", and prints its id.

waiting_job() { push_id alone "$(large job)"; }

job_of_two_lines() { push_id alone "$(large $'two\nlines')"; }

delayed_job() { push_id --delay 1d alone "$(large job)"; }

retried_job() { waiting_job && expect_status 1 ctl queue run -1 --delay 1d alone -- false; }

dead_letter() { waiting_job && expect_status 1 ctl queue run -1 --dead 1 alone -- false; }

is_in_state() { ctl --json queue show alone "$1" | jq -e ".state == \"$2\""; } # ID STATE

# Checks J40.
each_job_that_redis_has_dropped_alone_fails_a_queue_restore() {
	local make state name id
	in_new_dir
	while read -r -u 3 make state name; do
		id=$($make)
		wait_until 10 is_in_state "$id" "$state"
		wait_until 10 parts_are 1
		ctl backup backup
		ctl queue remove alone "$id"
		wait_until 10 parts_are 0
		expect_status 1 ctl --json queue restore backup alone >counts 2>"$work/said"
		jq -e '. == {waiting: 0, delayed: 0, dead: 0, earlier: 0, key_taken: 0, lost: 1}' counts
		grep -x "coordctl: alone: Redis has dropped $name $id" "$work/said"
		ctl queue delete alone
	done 3<<-'TABLE'
		waiting_job  waiting  job
		retried_job  delayed  job
		delayed_job  delayed  delayed job
		dead_letter  dead     dead letter
	TABLE
}

large_value() { large value | ctl put alone; }

# The rest of each backup is small, and is written.
each_value_or_job_in_redis_alone_fails_a_restore_to_files() {
	local make state note id
	while read -r -u 3 make state note; do
		in_new_dir
		rm -rf "$(mnt 1)"/{cache,queues}/*
		ctl put small value
		ctl queue push small job
		ctl backup complete
		ctl restore complete --to whole
		id=$($make)
		[ "$state" = - ] || wait_until 10 is_in_state "$id" "$state"
		ctl backup backup
		expect_status 125 ctl restore backup --to out 2>"$work/said"
		expect_equal "coordctl: $note is in Redis" "$(grep 'in Redis$' "$work/said")" "the list for a $make"
		grep 'lacks the bytes that are in Redis' "$work/said"
		expect_equal "value job" "$(paste -d ' ' out/{cache,queues}/small)" "the rest"
	done 3<<-'TABLE'
		large_value       -        cache/alone: the value
		waiting_job       waiting  queues/alone: 1 job
		job_of_two_lines  waiting  queues/alone: 1 job
		retried_job       delayed  queues/alone: 1 job
		delayed_job       delayed  queues/alone@delayed: 1 job
		dead_letter       dead     queues/alone@dead: 1 job
	TABLE
}

# The first two cases count all that Redis has.
run_cases \
	each_job_that_redis_has_dropped_alone_fails_a_queue_restore \
	a_restore_takes_the_bytes_from_redis_and_names_the_dropped_jobs \
	what_is_in_redis_is_listed_and_the_rest_is_written \
	each_value_or_job_in_redis_alone_fails_a_restore_to_files
