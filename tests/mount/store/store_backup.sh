#!/usr/bin/env bash
# store_backup.sh - coordctl restore --to names the values and jobs whose bytes are in Redis.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

command -v redis-server >/dev/null || skip_all "no redis-server"
export COORDFS_STORE=redis

cluster_up 1 --store-inline 1K

what_is_in_redis_is_listed_and_the_rest_is_written() {
	in_new_dir
	ctl queue push jobs first
	printf %0200000d 0 | ctl queue push jobs
	ctl queue push jobs last
	ctl put app/small 1
	seq 100000 | dd of="$(value 1 app/large)" bs=1M iflag=fullblock conv=fsync status=none
	ln "$(value 1 app/large)" "$(value 1 $'odd\033')"
	ctl backup backup
	expect_status 125 ctl restore backup --to out 2>"$work/said"
	grep 'in Redis$' "$work/said" | diff - <(printf 'coordctl: %s is in Redis\n' 'cache/app/large: the value' "\$'cache/odd\\033': the value" 'queues/jobs: 1 job')
	expect_equal "out/cache/app/small out/queues/jobs" "$(find out -type f | sort | xargs)" "the files"
	expect_equal "first last 1" "$(cat out/queues/jobs out/cache/app/small | xargs)" "their content"
}

run_cases what_is_in_redis_is_listed_and_the_rest_is_written
