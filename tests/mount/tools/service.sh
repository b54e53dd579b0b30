#!/usr/bin/env bash
# service.sh - starts a node from a line of fstab, and by systemd.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

need_fuse
port=$(free_port)
umask 077
head -c 32 /dev/urandom | base64 -w0 >"$work/secret"

# Shell code that mounts a private /sbin, where mount(8) looks for mount.coordfs, with that script and coordd.
# shellcheck disable=SC2016 # the inner shell expands it
in_own_sbin='
	mkdir "$1/sbin"
	ln -s "$2/etc/mount.coordfs.sh" "$1/sbin/mount.coordfs"
	ln -s "$COORDFS_COORDD" "$1/sbin/coordd"
	mount --bind "$1/sbin" "$(readlink -f /sbin)"'

a_line_of_fstab_mounts_the_tree() {
	[ "$(id -u)" = 0 ] || skip "not root"
	echo "$work/node $work/mnt coordfs id=1,peer=1=127.0.0.1:$port,secret-file=$work/secret,http=off,ttl=30s,_netdev,nofail,noatime,user 0 0" \
		>"$work/fstab"
	# shellcheck disable=SC2016 # the inner shell expands it
	unshare -m bash -exc "$in_own_sbin"'
		mount -T "$1/fstab" "$1/mnt"
		jq -e ".id == 1" "$1/mnt/status/raft"
		flock -w 20 "$1/mnt/locks/x" true
		flock "$1/mnt/locks/kept" sleep 60 &
		while flock -n "$1/mnt/locks/kept" true; do sleep 0.02; done
		killed=$(cat "$1/node/coordd.pid")
		kill -KILL "$killed"
		flock -w 20 "$1/mnt/locks/x" true # the next coordd answers
		pid=$(cat "$1/node/coordd.pid")
		[ "$pid" != "$killed" ]
		if flock -n "$1/mnt/locks/kept" true; then exit 1; fi
		pkill -P $! sleep
		wait $! || true
		mount -a -T "$1/fstab" # finds it mounted
		umount "$1/mnt"
		while kill -0 "$pid" 2>/dev/null; do sleep 0.05; done
		if mount -t coordfs "$1/node" "$1/mnt" -o "id=2,secret-file=$1/secret" 2>"$1/error"; then exit 1; fi
		grep "belongs to node 1, not to node 2" "$1/error"' bash "$work" "$SOURCE"
}

# flock(1) stands for a coordd that ends only when mount.coordfs pauses to wait for it.
# As on a full disk, the node cannot write coordd.pid.
mount_returns_and_can_follow_umount_at_once() {
	[ "$(id -u)" = 0 ] || skip "not root"
	mkdir -p "$work/again/coordd.pid" "$work/again.bin"
	cat >"$work/again.bin/sleep" <<-SCRIPT
		#!/bin/sh
		pgrep -f -- --supervise >/dev/null || touch "$work/again.waits"
		exec $(command -v sleep) "\$@"
	SCRIPT
	chmod +x "$work/again.bin/sleep"
	echo "--id 1 --peers 1=127.0.0.1:7101 --dir $work/other --mount $work/other.mnt" >"$work/options"
	# shellcheck disable=SC2016 # the inner shell expands it
	timeout -s KILL $((30 * SLOW)) unshare -m -n -p -f --kill-child --mount-proc bash -exc '
		ip link set lo up
		mount -t tmpfs none /dev/shm
		{ flock 9; until [ -e "$1/again.waits" ]; do sleep 0.05; done & } 9>"$1/again/lock"
		for _ in 1 2; do
			PATH=$1/again.bin:${COORDFS_COORDD%/*}:$PATH "$2/etc/mount.coordfs.sh" "$1/again" "$1/again.mnt" \
				-o "options-file=$1/options,secret-file=$1/secret"
			jq -e ".id == 1" "$1/again.mnt/status/raft"
			umount "$1/again.mnt"
		done
		"$COORDFS_COORDD" --unprotect "$1/again.mnt"' bash "$work" "$SOURCE"
}

# On a machine of its own: namespaces with private /etc, /var/lib, /mnt and /run. A script stands for systemctl.
init_works_under_any_prefix() {
	[ "$(id -u)" = 0 ] || skip "not root"
	meson install -C "$BUILD" --no-rebuild --quiet --destdir "$work/opt"
	mkdir "$work/layers" "$work/fake"
	printf '#!/bin/sh\n[ "$%s" != cat ] && echo "$%s" >%s\n' 1 '*' "$work/enabled" >"$work/fake/systemctl"
	chmod +x "$work/fake/systemctl"
	# shellcheck disable=SC2016 # the inner shell expands it
	unshare -m -n -p -f --kill-child --mount-proc bash -exc '
		ip link set lo up
		mount -t tmpfs none "$1/layers"
		mkdir "$1/layers/upper" "$1/layers/work"
		mount -t overlay none -o "lowerdir=/etc,upperdir=$1/layers/upper,workdir=$1/layers/work" /etc || exit 77
		for dir in /var/lib /mnt /run; do mount -t tmpfs none $dir; done
		mkdir -p /etc/coordfs
		mount -t tmpfs none /etc/coordfs
		echo "COORDD_OPTIONS=--ttl 7s" >/etc/coordfs/options
		echo "127.0.0.1 hidden" >"$1/hosts"
		mount --bind "$1/hosts" /etc/hosts
		"$2/bin/coordctl" init --address hidden --ttl 15s >"$1/said" 2>&1
		grep "other machines cannot reach hidden:7101" "$1/said"
		grep "The token is valid for 15s" "$1/said"
		grep "To set the TTL of the node, put .* into /etc/coordfs/options" "$1/said"
		jq -e ".sessions[0].ttl_ms == 7000" /mnt/coord/status/sessions
		mkdir -p /run/systemd/system
		PATH=$1/fake:$PATH "$2/bin/coordctl" init 2>"$1/said"
		grep "other machines cannot reach hidden:7101" "$1/said"
		grep -x -e "--quiet enable --now $2/lib/systemd/system/coordd.service" "$1/enabled"
		if "$2/bin/coordd" --unprotect /mnt/coord; then exit 1; fi
		umount /mnt/coord
		while pgrep -r RSD coordd; do sleep 0.05; done
		if rmdir /mnt/coord; then exit 1; fi
		"$2/bin/coordd" --unprotect /mnt/coord
		rmdir /mnt/coord' \
		bash "$work" "$(dirname "$(dirname "$(find "$work/opt" -path "*/bin/coordctl")")")" || {
		[ $? != 77 ] || skip "no overlay file system"
		fail "init has failed"
	}
}

the_unit_is_as_systemd_wants_it() {
	command -v systemd-analyze || skip "no systemd"
	# The programs are not installed here, so use those from the build.
	sed "s|^ExecStart=[^ ]*|ExecStart=$COORDFS_COORDD|; s|^ExecReload=[^ ]*|ExecReload=$BUILD/coordctl|" \
		"$BUILD/etc/coordd.service" >"$work/coordd.service"
	systemd-analyze verify --man=no "$work/coordd.service" >"$work/said" 2>&1
	expect_no_output "what systemd says" matching_lines coordd.service "$work/said"
}

# on_own_machine SCRIPT ARGUMENT...: runs a script of service/, which starts a systemd of its own.
on_own_machine() {
	local group rc=0
	[ "$(id -u)" = 0 ] || skip "not root"
	[ -x /lib/systemd/systemd ] || skip "no systemd"
	group=$(findmnt -n -f -t cgroup2 -o TARGET) || skip "no cgroup2"
	group+=$(sed -n 's/^0:://p' /proc/self/cgroup)/${work##*/}
	mkdir "$group" || skip "no cgroup can be made"
	(
		echo $BASHPID >"$group/cgroup.procs"
		exec timeout -s KILL $((60 * SLOW)) unshare -m -n -p -C -f --kill-child --mount-proc \
			bash -eux "$SOURCE/tests/mount/tools/service/$1" "${@:2}"
	) || rc=$?
	wait_until 10 find "$group" -depth -type d -exec rmdir {} +
	[ "$rc" != 77 ] || skip "systemd cannot run here"
	expect_equal 0 "$rc" "exit status"
}

# With the unit, and with services as docs/guide/services.md has them, which here also depend on coordd.
kills_of_coordd_end_no_service_and_no_lock() { on_own_machine kills.sh "$SOURCE" "$BUILD" $((5 * SLOW))s; }

the_guides_commands_do_their_work_under_its_unit() {
	python3 "$SOURCE/tests/lib/manual.py" extract "$work/blocks"
	python3 "$SOURCE/tests/lib/manual.py" services >"$work/services"
	on_own_machine guide.sh "$work/blocks" "$work/services" "$BUILD"
}

one_command_adds_a_second_cluster() {
	meson install -C "$BUILD" --no-rebuild --quiet --destdir "$work/installed"
	mkdir "$work/scratch"
	on_own_machine named.sh "$(dirname "$(dirname "$(find "$work/installed" -path "*/bin/coordctl")")")" "$work/scratch"
}

# Runs in its own network namespace, where no name server answers, and with its own /etc/hosts.
a_name_that_is_not_known_yet_is_asked_for_again() {
	[ "$(id -u)" = 0 ] || skip "not root"
	echo "127.0.0.1 localhost" >"$work/hosts"
	echo "nameserver 127.0.0.9" >"$work/resolv"
	# shellcheck disable=SC2016 # the inner shell expands it
	unshare -n -m bash -exc '
		ip link set lo up
		mount --bind "$1/hosts" /etc/hosts
		mount --bind "$1/resolv" /etc/resolv.conf
		"$COORDFS_COORDD" --dir "$1/late" --secret-file "$1/secret" --id 1 --peers 1=node1.coord:7101 \
			--http off 2>"$1/late.log" &
		while ! grep "cannot find the address of node1.coord yet" "$1/late.log"; do sleep 0.05; done
		echo "127.0.0.1 node1.coord" >>"$1/hosts"
		while ! grep "raft.elected" "$1/late.log"; do kill -0 $!; sleep 0.05; done
		kill $!
		wait $!
		"$COORDFS_COORDD" --dir "$1/joins" --secret-file "$1/secret" --join node2.coord:7101 \
			--listen node1.coord:7102 --http off 2>"$1/joins.log" &
		while ! grep "cannot find the address of node2.coord yet" "$1/joins.log"; do sleep 0.05; done
		kill $!' bash "$work"
}

# In a network namespace, with its own /etc/hosts. The node "advised" follows the warning.
a_node_warns_if_it_leaves_out_a_family() {
	[ "$(id -u)" = 0 ] || skip "not root"
	unshare -n ip address add 2001:db8::1 dev lo || skip "no IPv6"
	printf '%s\n' "192.0.2.1 both half advised" "2001:db8::1 both advised" "2001:db8::2 half" "127.0.0.1 loop" "::1 loop" >"$work/hosts"
	# shellcheck disable=SC2016 # the inner shell expands it
	RESOLV_MULTI=on unshare -n -m -p -f --kill-child --mount-proc bash -exc '
		ip link set lo up
		ip address add 192.0.2.1 dev lo
		ip address add 2001:db8::1 dev lo nodad
		mount --bind "$1/hosts" /etc/hosts
		for name in both half loop advised; do
			[ $name != advised ] || listen="--listen=[::]:7101"
			"$COORDFS_COORDD" --dir "$1/$name" --secret-file "$1/secret" --id 1 --peers 1=$name:7101 \
				--http off ${listen:+"$listen"} 2>"$1/$name.log" &
			until grep raft.elected "$1/$name.log"; do kill -0 $!; sleep 0.05; done
			for ip in 192.0.2.1 2001:db8::1; do
				if (: <>/dev/tcp/$ip/7101); then echo $name >>"$1/reached"; fi
			done
			kill $!
			wait $!
		done' bash "$work"
	expect_equal "both half advised advised" "$(xargs <"$work/reached")" "the open addresses"
	expect_equal "$work/both.log" "$(grep -l node.one_family "$work"/{both,half,loop,advised}.log)" "the warnings"
}

# Program that receives notifications like systemd.
listener='
import socket, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.bind(sys.argv[1])
open(sys.argv[1] + ".bound", "w")
print(s.recv(100).decode(), flush=True)
print(s.recv(100).decode(), flush=True)'

# The second node of this cluster does not run.
the_journal_gets_priorities() {
	local log=$work/journal stream
	: >"$log"
	stream=$(stat -c %d:%i "$log")
	JOURNAL_STREAM=$stream "$COORDFS_COORDD" --dir "$work/logs" --secret-file "$work/secret" --id 1 \
		--peers "1=127.0.0.1:$((port + 1)),2=127.0.0.1:$((port + 2))" --http off 2>>"$log" &
	wait_until 20 grep -q "^<4>.* WARN peer.not_reached id=2 .*reason=\"connection refused\" next=\"start coordd there, " "$log"
	grep -q '^<6>.* INFO node.start ' "$log"
	expect_no_output "lines without a priority" matching_lines -v '^<[3-7]>20' "$log"
	kill $!
	wait $!
	expect_status 1 env JOURNAL_STREAM="$stream" "$COORDFS_COORDD" --dir "$work/logs" \
		--secret-file "$work/none" 2>>"$log"
	grep '^<3>coordd: the secret file .*/none cannot be read' "$log"
	expect_status 1 env JOURNAL_STREAM=1:1 "$COORDFS_COORDD" --dir "$work/logs" --secret-file "$work/none" 2>"$work/plain"
	grep '^coordd: the secret file' "$work/plain"
}

who_starts_it_is_told_when_it_is_ready() {
	python3 -c "$listener" "$work/notify" >"$work/heard" &
	wait_until 10 test -e "$work/notify.bound"
	NOTIFY_SOCKET=$work/notify WATCHDOG_USEC=600000 "$COORDFS_COORDD" --dir "$work/told" --secret-file "$work/secret" --id 1 \
		--peers "1=127.0.0.1:$((port + 1))" --http off --mount "$work/told.mnt" 2>"$work/told.log" &
	wait_until 20 grep -qx READY=1 "$work/heard"
	wait_until 20 grep -qx WATCHDOG=1 "$work/heard"
	mountpoint "$work/told.mnt"
	kill $!
	wait $!
}

run_cases \
	a_line_of_fstab_mounts_the_tree \
	mount_returns_and_can_follow_umount_at_once \
	init_works_under_any_prefix \
	the_unit_is_as_systemd_wants_it \
	kills_of_coordd_end_no_service_and_no_lock \
	the_guides_commands_do_their_work_under_its_unit \
	one_command_adds_a_second_cluster \
	a_name_that_is_not_known_yet_is_asked_for_again \
	a_node_warns_if_it_leaves_out_a_family \
	the_journal_gets_priorities \
	who_starts_it_is_told_when_it_is_ready
