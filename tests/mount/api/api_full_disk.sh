#!/usr/bin/env bash
# api_full_disk.sh - on a full disk, 507 means that a write has had no effect.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

need_fuse
COORDFS_SOCKET=$work/disk/node/http.sock

# Appends the status to `answers`.
add() { curl -s -m $((20 * SLOW)) -o "$work/said" -w '%{http_code}\n' --unix-socket "$COORDFS_SOCKET" -d '{"key":"count"}' http://any/cache/add >>answers; }

add_gets() { add && [ "$(tail -n 1 answers)" = "$1" ]; } # STATUS

log_is_full() { ! { ctl queue push --whole pad <zeros && ctl queue purge pad; }; }

# For a moment after each refusal of the log, the node refuses a write before it changes its memory.
a_refused_addition_does_not_count() {
	[ "$(id -u)" = 0 ] || skip "needs root"
	in_new_dir
	mkdir "$work/disk"
	mount -t tmpfs -o size=100m tmpfs "$work/disk"
	trap 'case_cleanup; note_journals "$work/disk"; umount -l "$work/disk"' EXIT
	(umask 077 && head -c 32 /dev/urandom | base64 >secret)
	coordd --dir "$work/disk/node" --secret-file secret --id 1 --peers "1=127.0.0.1:$(free_port)" --http off --ttl $((20 * SLOW))s &
	wait_until 20 ctl put count 0
	expect_failure cp /dev/zero "$work/disk/other"
	head -c 900000 /dev/zero >zeros
	wait_until 60 log_is_full
	wait_until 10 add_gets 503
	jq -e '.error == "timeout" and (.message | test("no room.*may still take effect"))' "$work/said"
	wait_until 10 add_gets 507
	rm "$work/disk/other"
	wait_until 30 add_gets 200
	expect_equal "$(grep -c -v 507 answers)" "$(ctl get count)" "the counter"
	kill $!
	wait $!
}

run_cases a_refused_addition_does_not_count
