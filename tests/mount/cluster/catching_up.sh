#!/usr/bin/env bash
# catching_up.sh - a node that joins over a slow link is shown with its progress, and can leave meanwhile. The test has a network and
# a /var/lib, /etc and /mnt of its own, for `coordctl join`.
#
#   COORDFS_CATCH_UP_S  for how long `coordctl join` must go on (default 0; it gives up after 60 s without progress)

if [ "$(id -u)" = 0 ] && [ "${COORDFS_MOUNT_NAMESPACE:-}" = "" ]; then
	COORDFS_MOUNT_NAMESPACE=1 exec unshare --mount --net "$0" "$@"
fi

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

[ "$(id -u)" = 0 ] || skip_all "namespaces need root"
ip link set lo up mtu 1500

slow_down() { tc qdisc replace dev lo root tbf rate 2mbit burst 16k latency 50ms; }

speed_up() { tc qdisc del dev lo root; }

shows() { ctl_on "$1" members | grep -E -e "$2"; } # NODE PATTERN

# It reads the log from before it was added, which has other members.
a_node_that_reads_the_log_is_not_dead_and_can_leave() {
	ctl members add "127.0.0.1:$((port + 9))"
	ctl members remove 2
	head -c 36000000 /dev/zero | tr '\0' x | fold -w 99999 >"$(queue 1 jobs)"
	slow_down
	coordd --dir "$cluster/node3" --secret-file "$cluster/secret" --http off --join "127.0.0.1:$port" \
		--listen "127.0.0.1:$((port + 2))" 2>"$work/node3.log" &
	appears 1 catching_up 'node 3: is catching up: it has [0-9]+ of [0-9]+ entries'
	does_not_report 1 member_dead
	shows 1 '^ +3 +catching-up +learner .* [0-9]+ of [0-9]+ entries$'
	wait_until 20 eval "ctl_on 3 --json members | jq -e 'all(.nodes[]; .self | not)'"
	wait_until 20 eval "status_on 3 | grep '^- node 3: is catching up'"
	expect_failure shows 3 dead
	ctl_on 3 leave
	speed_up
	goes 1 catching_up
	becomes_well 1
}

has_shown_progress() { [ "$(grep -E '^Catching up .*: [0-9.]+ of [0-9.]+ MiB$' "$work/said" | sort -u | wc -l)" -ge 2 ]; }

# A machine without systemd, whose node ends with the command.
cat >"$work/machine" <<-SCRIPT
	mkdir -p "$work"/{prefix/{bin,sbin},upper,overlay}
	cp "$BUILD/coordctl" "$work/prefix/bin/"
	ln -sf "$BUILD/coordd" "$work/prefix/bin/"
	install "$SOURCE/etc/mount.coordfs.sh" "$work/prefix/sbin/mount.coordfs"
	cp -a /etc/{passwd,group,hosts,nsswitch.conf,alternatives,ld.so.cache} "$work/upper/"
	mount --bind "$work/upper" /etc
	for dir in /var/lib /run /mnt /dev/shm; do mount -t tmpfs none \$dir; done
	PATH=$work/prefix/bin:\$PATH
	"\$@"
	coordctl --socket /var/lib/coordfs/http.sock leave
SCRIPT

join_shows_the_progress_of_a_snapshot() {
	local join
	ctl backup "$work/backup" # makes a snapshot, which is larger than the tail that the log keeps
	join=$(ctl token --secret-file "$cluster/secret")
	slow_down
	# shellcheck disable=SC2086 # it is a command
	unshare --mount --pid --fork --kill-child --mount-proc bash -e "$work/machine" $join --learner --address "127.0.0.1:$((port + 3))" \
		>"$work/said" 2>&1 &
	join=$!
	appears 1 catching_up 'node 4: is catching up: it has [0-9]+ of 3[0-9] MiB of a snapshot'
	wait_until 20 has_shown_progress
	sleep "${COORDFS_CATCH_UP_S:-0}"
	speed_up
	wait $join
	grep 'This machine is node 4' "$work/said"
}

# A node takes 80 MiB before it has any data.
join_ends_if_the_snapshot_does_not_fit() {
	local join
	join=$(ctl token --secret-file "$cluster/secret")
	# shellcheck disable=SC2086 # it is a command
	unshare --mount --pid --fork --kill-child --mount-proc bash -e "$work/machine" \
		bash -c 'mount -o remount,size=100M /var/lib && ! timeout 50 "$@"' - $join --learner --address "127.0.0.1:$((port + 4))" \
		>"$work/said" 2>&1
	grep 'does not fit on the disk of /var/lib/coordfs' "$work/said"
}

slow_down 2>"$work/said" || skip_all "no tbf: $(<"$work/said")"
speed_up
cluster_up 1 --worry-after 1h
run_cases \
	a_node_that_reads_the_log_is_not_dead_and_can_leave \
	join_shows_the_progress_of_a_snapshot \
	join_ends_if_the_snapshot_does_not_fit
