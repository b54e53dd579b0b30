#!/usr/bin/env bash
# help_examples.sh - runs the example at the end of each `coordctl COMMAND --help` as it is printed, and checks its effect.
#
# The examples also set machines up, so they run on three of those: the servers n1 and n2, and a client. Each case builds on those before it.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/net.sh
. "$SOURCE/tests/lib/net.sh"
# shellcheck source=tests/lib/machines.sh
. "$SOURCE/tests/lib/machines.sh"

need_fuse
[ "$(id -u)" = 0 ] || skip_all "not root"

trap 'machines_down; umount -q -l "$root/usr" || true; cleanup' EXIT

# The machines have the programs of this one, below a layer that takes all changes.
mkdir -p "$root"/{usr,etc,dev,proc,mnt,run,tmp,var/tmp,root} "$work"/layer/{upper,work}
mount -t overlay none -o "lowerdir=/usr,upperdir=$work/layer/upper,workdir=$work/layer/work" "$root/usr" || skip_all "no overlay filesystem here"
net_up 3 || skip_all "no network namespaces here"

# --- verbs --------------------------------------------------------------------------------------

line_of() { # COMMAND
	# shellcheck disable=SC2086 # one word or two
	"$BUILD/coordctl" $1 --help | tail -n 2 | sed -n '1{/^Example: /!q}; 2s/^  //p' | grep -E "coordctl (--json )?$1( |\$)" &&
		echo "$1" >>"$work/used"
}

# example COMMAND [MACHINE [VARIABLE=VALUE]]
example() {
	local line
	line=$(line_of "$1") || fail "the help of '$1' does not end with an example"
	on "${2:-1}" env "${@:3}" sh -c "$line"
}

prints() { example "$1" >"$work/said" && grep -E -e "$2" "$work/said"; } # COMMAND PATTERN

# start COMMAND: for an example that runs until `stop`. Its output goes to $root/output.
start() {
	local line
	line=$(line_of "$1")
	on 1 setsid -w bash -c "trap : TERM; echo \$\$ >started; $line" >"$root/output" &
}

stop() {
	on 1 kill -TERM -- "-$(cat "$root/started")"
	wait $! || true # the status only says that it was stopped
}

ctl() { on 1 coordctl "$@"; }

# stand_in FILE [CODE]: a program of the user's, which notes each call.
stand_in() {
	# shellcheck disable=SC2016 # the program expands it
	printf '#!/bin/sh\necho "${0##*/}" "$@" >>/calls\n%s\n' "${2:-}" | install -D /dev/stdin "$root/$1"
}

was_called() { grep -x -F "$*" "$root/calls"; } # PROGRAM [ARGUMENT...]

members() { ctl --json members | jq -e ".nodes | $1"; } # FILTER

# --- cases --------------------------------------------------------------------------------------

machines_are_set_up() {
	local i join
	ln -s usr/{bin,sbin,lib,lib64} "$root/"
	cp -a /etc/{passwd,group,alternatives} "$root/etc/"
	install -D -t "$root/usr/local/bin" "$BUILD"/{coordd,coordctl}
	install -D "$SOURCE/etc/mount.coordfs.sh" "$root/usr/local/sbin/mount.coordfs"
	for i in 1 2 3; do
		machine_up "$i"
	done
	join=$(example init | tail -n 1)
	example join 2 token="${join##* }"
	wait_until 20 prints members 'live +(voter|leader) +n2:7101'
	prints "members list" '"n1:7101"'
	join=$(example token | tail -n 1)
	on 3 unshare -u sh -c "hostname w1 && $join"
	wait_until 10 prints clients '^w1 '
	prints "token list" '^farm '
	example ca
	grep "BEGIN CERTIFICATE" "$root/ca.pem"
	wait_until 20 prints status 'n2:7101'
}

those_of_locks_work() {
	stand_in usr/local/bin/make '! flock -n /mnt/coord/locks/build true'
	stand_in usr/local/bin/my-server 'exec sleep infinity'
	stand_in deploy.sh
	example "lock run"
	was_called make
	example "lock acquire"
	prints "lock list" deploy
	example "lock renew"
	was_called deploy.sh
	example "lock release"
	expect_status 1 example "lock renew"
	example "lock acquire"
	example "lock break"
	expect_status 1 example "lock renew"
	ctl lock run --once-per day report true
	prints "lock runs" report
	start "lock write"
	wait_until 10 was_called my-server
	prints "lock read" '^n1:80$'
	stop
}

# Prints the id of a new dead letter.
bury() { # MESSAGE
	ctl --json queue push images "$1" | jq -r .id
	ctl queue run --once --dead 1 images -- sh -c 'echo no such file >&2; false' || true # the job has failed
	wait_until 10 prints "queue dead" "$1" >&2
}

those_of_queues_work() {
	local id
	stand_in usr/local/bin/resize
	example "queue set"
	expect_equal 5 "$(on 1 getfattr --only-values -n user.coordfs.max_deliveries /mnt/coord/queues/images)" "the limit"
	id=$(bury bad.jpg)
	example "queue show" 1 id="$id" | grep "no such file"
	example "queue requeue"
	prints "queue pop" '^bad.jpg$'
	id=$(bury worse.jpg)
	example "queue purge"
	expect_status 1 example "queue show" 1 id="$id"
	id=$(ctl --json queue push --delay 1h images late.jpg | jq -r .id)
	prints "queue delayed" late.jpg
	example "queue remove" 1 id="$id"
	expect_status 1 example "queue show" 1 id="$id"
	example "queue pause"
	example "queue push"
	prints "queue peek" cat.jpg
	prints "queue list" paused
	example "queue resume"
	start "queue run"
	example "queue wait"
	was_called resize cat.jpg
	was_called resize dog.jpg
	wait_until 10 prints "queue workers" images
	stop
	ctl queue push --delay 1h images next.jpg
	example backup
	example "queue delete"
	wait_until 10 on 1 test ! -e /mnt/coord/queues/images
	example "queue restore"
	prints "queue delayed" next.jpg
	example "queue delete"
	on 1 rm coordfs.backup
}

# queue_repair.sh runs the same two commands on damaged disks.
those_for_lost_messages_give_up_no_healthy_one() {
	ctl queue push jobs paint
	expect_status 1 example "queue skip" 2>"$work/said"
	grep "no messages are known to be lost" "$work/said"
	expect_status 125 example salvage
	expect_equal paint "$(ctl queue pop jobs)" "the message"
}

those_of_values_work() {
	stand_in usr/local/bin/systemctl
	example put
	prints get '^100$'
	prints ls '^app/limit$'
	on 1 sh -c 'mkdir conf && echo on >conf/mode'
	prints apply '^created +app/mode$'
	prints history 'complete since'
	start watch
	wait_until 10 was_called systemctl reload app
	rm "$root/calls"
	example rm
	expect_status 1 example get
	wait_until 10 was_called systemctl reload app
	stop
	rm "$root/usr/local/bin/systemctl"
	start "value run"
	wait_until 10 on 2 grep -x n1:80 /mnt/coord/cache/web/n1
	stop
}

those_of_cron_work() {
	printf '%s\n' CRONTAB_NAME=shop CRON_TZ=UTC '# name: backup' '@yearly expr 4000 + 711' >"$root/shop.cron"
	start cron
	wait_until 20 prints "cron list" shop/backup
	example "cron run"
	wait_until 20 prints "cron log" 4711
	example "cron pause"
	prints "cron list" paused
	example "cron resume"
	expect_failure prints "cron list" paused
	stop
	example "cron forget"
	expect_failure prints "cron list" shop/backup
}

an_event_is_printed() { ctl lock run seen true && grep '^{.*"seen"' "$root/output"; }

those_for_trouble_work() {
	prints explain '[Ss]tart coordd there'
	start events
	wait_until 10 an_event_is_printed
	stop
	example debug
	grep n2:7101 "$root/report.txt"
	example log-level
	ctl log-level | grep debug
	ctl log-level info
}

# A server that arrives at its new address opens all its channels again.
has_arrived() {
	grep -E 'peer.moved id=2 addr=n2:7101 .*arrived=1' "$cluster/node1/coordd.log" &&
		on 2 coordctl --json members | jq -e '.nodes | all(.reachable)'
}

those_that_run_the_cluster_work() {
	local secret
	example "members demote"
	wait_until 10 members 'map(.voter) == [true, false]'
	example "members promote"
	wait_until 10 members 'map(.voter) == [true, true]'
	example "members move"
	wait_until 10 members '.[1].addr == "n5:7101"'
	ctl members move 2 n2:7101
	wait_until 20 has_arrived
	example "members add"
	wait_until 10 members 'length == 3'
	example "members remove"
	wait_until 10 members 'length == 2'
	example "token revoke"
	expect_failure prints "token list" '^farm '
	machine_down 3 # the client of that token
	example leave 2
	wait_until 10 members 'length == 1'
	secret=$(on 1 cat /etc/coordfs/secret)
	example "secret rotate"
	expect_status 1 on 1 grep -F -e "$secret" /etc/coordfs/secret
	example restart
	wait_until 10 grep session.relay "$cluster/node1/coordd.log"
}

a_backup_is_restored_on_a_new_machine() {
	example put
	example backup
	machine_down 1
	wipe "$cluster/node1"
	machine_up 1
	example restore
	example init
	prints get '^100$'
}

each_command_and_group_has_an_example_that_has_run() {
	local group
	"$BUILD/coordctl" --help | sed -n -E '/^Locks:/,$ s/^  ([a-z][a-z-]*( [a-z]+)?)  .*/\1/p' >"$work/commands"
	has_lines_at_least "$work/commands" 60
	expect_no_output "commands whose example has not run" lines_not_in "$work/used" "$work/commands"
	sed -n 's/ .*//p' "$work/commands" | uniq | while read -r group; do
		line_of "$group"
	done
}

run_cases machines_are_set_up those_of_locks_work those_of_queues_work those_for_lost_messages_give_up_no_healthy_one \
	those_of_values_work those_of_cron_work those_for_trouble_work those_that_run_the_cluster_work a_backup_is_restored_on_a_new_machine \
	each_command_and_group_has_an_example_that_has_run
