#!/usr/bin/env bash
# compare.sh - upgraded servers find the data equal that the last release has stored for them. upgrade.sh runs it.
#
#   COORDFS_OLDER  build directory of the last release

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../../lib/cluster.sh"
# shellcheck source=tests/lib/comparisons.sh
. "$SOURCE/tests/lib/comparisons.sh"

cp "${COORDFS_OLDER:?}/coordd" "$work/coordd"
export COORDFS_COORDD=$work/coordd
cluster_up 3 --ttl $((5 * SLOW))s --check-every 1s --snapshot-log 64K

ctl() { "$BUILD/coordctl" --socket "$(socket "$1")" "${@:2}"; } # NODE ARGUMENT...

upgrade() { # NODE
	wait_until 20 ctl "$1" restart
	cmp "$BUILD/coordd" "/proc/$(node_pid "$1")/exe"
}

# make_data NAME: makes data of each kind on node 3, and enough log for a snapshot.
make_data() {
	mkdir "$(value 3 "$1")"
	ctl 3 history --keep 1h "$1/"
	echo text >"$(value 3 "$1/new")"
	mv "$(value 3 "$1/new")" "$(value 3 "$1/value")"
	ln "$(value 3 "$1/value")" "$(value 3 "$1/link")"
	ln -s value "$(value 3 "$1/symlink")"
	echo failed >"$(queue 3 "$1")"
	ctl 3 queue set "$1" --backoff 1h
	# shellcheck disable=SC2016 # the inner shell expands it
	expect_failure bash -c 'exec <"$0"; read -r _; exit 1' "$(queue 3 "$1")"
	hold "$1" 3 "$1"
	ctl 3 token --http --name "$1" --allow read:cache/ >/dev/null
	curl -sf --unix-socket "$(socket 3)" http://localhost/lock/acquire -d "{\"lock_id\":\"$1-leased\",\"lease_id\":\"$1\",\"ttl\":600}"
	seq -f 'job %090g' 3000 >"$(queue 3 "$1-long")"
}

servers_compare_their_data_during_and_after_an_upgrade() {
	local node

	make_data before
	wait_until 20 has_snapshot 1
	has_backlog_files 1
	cp "$BUILD/coordd" "$work/coordd.new"
	mv "$work/coordd.new" "$work/coordd"
	upgrade 1
	make_data between
	upgrade 2
	finds_all_equal 1
	finds_all_equal 2
	make_data after
	upgrade 3
	for node in 1 2 3; do
		finds_all_equal $node
		expect_failure grep -F -e ' state.differs ' -e ' frame.bad ' "$(log_of $node)"
	done
}

run_cases servers_compare_their_data_during_and_after_an_upgrade
