#!/usr/bin/env bash
# restart_resume.sh - a coordd that is killed and restarted within the TTL resumes its session, with all locks. One that
# gives up is not followed by another.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 3 --ttl $((15 + 5 * SLOW))s

# restarts NODE
restarts() {
	local node=$1 other=$(($1 % 3 + 1)) session
	session=$(raft "$node" .session)
	hold old "$node" resumed
	grab new "$other" resumed
	wait_until 5 waiters_are "$other" resumed 1
	mc kill "$node"
	mc start "$node"
	expect_equal "$session" "$(raft "$node" .session)" "session after the restart"
	holders_are "$other" resumed 1
	has_not new
	expect_failure is_gone "${process[old]}"
	drop old
	wait_until 5 has new
	[ "$(token_of new)" -gt "$(token_of old)" ] || fail "the token did not grow"
	drop new
}

a_restarted_follower_resumes_its_session() {
	restarts $(($(leader 1) % 3 + 1))
}

a_restarted_leader_resumes_its_session() {
	restarts "$(leader 1)"
}

# The next process has a guard of its own, and no holder is told of anything.
the_former_guard_ends() {
	local guard
	hold old 1 kept -r
	python3 -c 'import os, sys, time; os.mkdir(sys.argv[1]); time.sleep(1000)' "$(lock 1 named)" &
	wait_until 5 holders_are 2 named 1
	guard=$(guards 1)
	mc kill 1
	guards_are 1 1
	mc start 1
	wait_until 5 is_gone "$guard"
	guards_are 1 1
	expect_failure told old signal
	holders_are 2 named 1
	expect_failure is_gone $!
	rmdir "$(lock 1 named)"
}

# A failed write of a file in the data directory ends coordd. The holders need not wait for the end of the lease. A
# lock by name does not outlive its maker.
a_node_that_gives_up_tells_its_holders_at_once() {
	local pid maker
	hold old 1 given-up
	python3 -c 'import os, sys, time; os.mkdir(sys.argv[1]); time.sleep(1000)' "$(lock 1 made)" &
	maker=$!
	wait_until 5 holders_are 2 made 1
	pid=$(node_pid 1)
	mkdir "$cluster/node1/snap/tmp-own" # in the way of the next snapshot
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" backup "$work/backup" || true # coordd ends
	wait_until 5 is_gone "$pid"
	wait_until 5 is_gone "${process[old]}"
	wait_until 5 is_gone "$maker"
	has_session 2 1
	wait_until 5 guards_are 1 0
	rmdir "$cluster/node1/snap/tmp-own"
	mc start 1
	wait_until 5 mkdir "$(lock 2 made)"
	rmdir "$(lock 2 made)"
}

# Counts in a file under a lock until the case ends, and how often it did so.
count_on() { # NODE
	local n=0
	while [ -d "$work" ] && [ ! -e "$work/enough" ]; do
		# shellcheck disable=SC2016 # for the inner shell
		flock "$(lock "$1" counter)" sh -c 'read -r n <"$0"; echo $((n + 1)) >"$0"' "$work/total"
		n=$((n + 1))
	done
	echo "$n" >"$work/count.$1"
}

all_have_changed() { # HOW-OFTEN
	local node
	for node in 1 2 3; do
		[ "$(grep -c 'INFO secret.changed' "$cluster/node$node/coordd.log")" = "$1" ] || return 1
	done
}

secret_status() { # SECRET
	curl -s -m $((10 * SLOW)) -o "$work/answer" -w '%{http_code}' --cacert "$cluster/node1/authority.pem" \
		-H "Authorization: Bearer $1" "https://127.0.0.1:$port/none"
}

the_secret_changes_while_programs_hold_locks() {
	local old new=another-secret-of-the-cluster node holder
	local -a counters=()
	old=$(cat "$cluster/secret")
	flock "$(lock 2 held)" sleep 1000 &
	holder=$!
	wait_until 5 holders_are 2 held 1
	echo 0 >"$work/total"
	for node in 1 2 3; do
		count_on "$node" &
		counters+=($!)
	done
	printf '%s\n' "$old" "$new" >"$cluster/secret"
	wait_until 10 all_have_changed 1
	printf '%s\n' "$new" "$old" >"$cluster/secret"
	wait_until 10 all_have_changed 2
	expect_equal 404 "$(secret_status "$old")" "status with the old secret"
	echo "$new" >"$cluster/secret"
	wait_until 10 all_have_changed 3
	expect_equal 401 "$(secret_status "$old")" "status with the old secret"
	expect_equal 404 "$(secret_status "$new")" "status with the new secret"
	touch "$work/enough"
	wait "${counters[@]}"
	expect_equal "$(cat "$work/total")" "$(awk '{ n += $1 } END { print n }' "$work"/count.?)" "sum of the counts"
	kill -0 "$holder"
	expect_failure flock -n "$(lock 3 held)" true
	mc stop 3
	mc up
	wait_until 20 has_session 1 3
}

run_cases \
	the_former_guard_ends \
	a_node_that_gives_up_tells_its_holders_at_once \
	a_restarted_follower_resumes_its_session \
	a_restarted_leader_resumes_its_session \
	the_secret_changes_while_programs_hold_locks
