#!/usr/bin/env bash
# watch_programs.sh - unmodified programs that use inotify react to changes that another machine makes.
#
# Node 1 writes. A watcher prints the value after each event, or "gone". Nothing polls: without an event, the last line stays.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"
# shellcheck source=tests/lib/watchers.sh
. "$(dirname "$0")/../../lib/watchers.sh"

cluster_up 3
mc up --clients 1 >"$work/up.log"

# begin NODE: makes a directory with the value "f" for this case. It is $there on node 1, and $here on NODE.
begin() {
	in_new_dir
	there=$(mnt 1)/cache/${PWD##*/}
	here=$(mnt "$1")/cache/${PWD##*/}
	mkdir "$there"
	echo first >"$there/f"
}

ends_with() { [ "$(tail -n 1 "$1")" = "$2" ]; } # FILE LINE

# follows FILE: the watcher that writes FILE is ready when it has printed "first". The second rewrite shows that a watch on
# the value outlives the first one.
follows() {
	local step

	wait_until 10 ends_with "$1" first
	for step in rewrite:second rewrite:third mv:fourth rm:gone; do
		change "${step%:*}" "$there/f" "${step#*:}"
		wait_until 10 ends_with "$1" "${step#*:}"
	done
}

# WATCHER DIR prints DIR/f after each event. The first lines of inotifywait say that it is ready.
# shellcheck disable=SC2016 # the inner shell expands it
WATCHER=(sh -c 'inotifywait -m -e close_write,moved_to,delete "$0" 2>&1 |
	while read -r line; do [ "$line" = "Setting up watches." ] || cat "$0/f" || echo gone; done')

# Runs the command in the background. The end of the case also ends its children.
start() {
	setsid "$@" &
	groups+=("-$!")
	trap 'kill -KILL -- "${groups[@]}" || true; case_cleanup' EXIT
}

inotifywait_follows() { # NODE
	begin "$1"
	start "${WATCHER[@]}" "$here" >seen
	follows seen
}

inotifywait_follows_on_a_node() { inotifywait_follows 2; }

inotifywait_follows_on_a_client() { inotifywait_follows c1; }

# entr watches the value itself, and exits when it is removed. Without -a, it drops the events that come while its command runs.
entr_follows() {
	begin 2
	# shellcheck disable=SC2016 # the inner shell expands it
	start sh -c 'echo "$0" | entr -a -n cat "$0" || test -e "$0" || echo gone' "$here/f" >seen
	follows seen
}

fs_watch_of_node_follows() {
	begin 2
	node -e 'const fs = require("fs"), dir = process.argv[1];
		function show() {
			try { console.log(fs.readFileSync(dir + "/f", "utf8").trim()); } catch (e) { console.log(e.code == "ENOENT" ? "gone" : e); }
		}
		fs.watch(dir, show);
		show();' "$here" >seen &
	follows seen
}

# The names in the events tell which change they stand for. The writer does not wait for the watcher.
a_read_after_an_event_is_never_older_than_the_event() {
	local node i

	begin 2
	for node in 2 c1; do
		start bash "$SOURCE/tests/mount/watchers/scripts/reader.sh" "$(mnt $node)/cache/${PWD##*/}" >"seen$node"
		wait_until 10 grep -qx ready "seen$node" # the event for the creation of f may follow
	done
	for i in {1..20}; do
		echo "$i" >"$there/moved.$i"
		mv "$there/moved.$i" "$there/f"
		echo "$i" 1<>"$there/overwritten"
		mkdir "$there/removed.$i"
		rmdir "$there/removed.$i"
	done
	mkdir "$there/end"
	for node in 2 c1; do
		wait_until 20 grep -q ' end$' "seen$node"
		expect_failure grep stale "seen$node"
	done
	expect_equal 20 "$(grep -c '^MOVED_FROM' seen2)" "renames" # a client skips changes if it needs a snapshot
}

# --- systemd ------------------------------------------------------------------------------------

# on NODE COMMAND...: runs the command on the machine that machine_up has started.
on() { nsenter -t "$(pgrep -P "${process[$1]}")" -m -p -w "${@:2}"; }

is_up_or_has_failed() { [ -e "up$1" ] || is_gone "${process[$1]}"; } # NODE

machines_down() {
	case_cleanup
	wait_until 10 find "$cgroup" -depth -type d -exec rmdir {} +
}

# machine_up NODE: starts a systemd with the units in ./units, for which the node's tree is at /mnt/coord.
machine_up() {
	need_namespaces
	[ -x /lib/systemd/systemd ] || skip "no systemd"
	cgroup=$(findmnt -n -f -t cgroup2 -o TARGET) || skip "no cgroup2"
	cgroup+=$(sed -n 's/^0:://p' /proc/self/cgroup)/${work##*/}
	mkdir -p "$cgroup/$1" || skip "no cgroup can be made"
	trap machines_down EXIT
	(
		echo $BASHPID >"$cgroup/$1/cgroup.procs"
		exec "${WITH_TREE[@]}" "$(mnt "$1")" unshare -n -p -C -f --kill-child --mount-proc \
			bash -e "$SOURCE/tests/mount/watchers/scripts/systemd.sh" "up$1"
	) &
	process[$1]=$!
	wait_until 20 is_up_or_has_failed "$1"
	! is_gone "${process[$1]}" || skip "systemd cannot run here"
}

# unit NAME LINE...: writes a unit that needs no other part of a system.
unit() { mkdir -p units && printf '%s\n' '[Unit]' DefaultDependencies=no "${@:2}" >"units/$1"; }

# systemd does not watch while the service runs, also on a local disk. So each change has a value and a unit of its own, and the
# values are made on the watcher's node, where no event of that can be late.
a_path_unit_of_systemd_follows() {
	local step how value

	begin 2
	for how in rewrite mv rm; do
		echo first | dd of="$here/$how" conv=fsync status=none
		value=/mnt/coord/cache/${PWD##*/}/$how
		unit $how.path '[Path]' "PathChanged=$value"
		unit $how.service '[Service]' "ExecStart=/bin/sh -c 'cat $value || echo gone'" "StandardOutput=append:$PWD/$how" StandardError=null
	done
	machine_up 2
	on 2 systemctl start {rewrite,mv,rm}.path
	for step in rewrite:second mv:third rm:gone; do
		how=${step%:*}
		change "$how" "$there/$how" "${step#*:}"
		wait_until 10 ends_with "$how" "${step#*:}"
	done
}

the_recipe_reloads_a_service_on_all_machines() {
	local node

	in_new_dir
	recipe change "$(mnt 1)" >change.sh
	recipe reload >reload.sh
	unit app.service '[Service]' 'ExecStart=/bin/sleep infinity' 'ExecReload=/bin/cp /mnt/coord/cache/app/conf /run/loaded'
	unit app-reload.service Requires=app.service After=app.service '[Service]' "ExecStart=/bin/bash $PWD/reload.sh"
	mkdir "$(mnt 1)/cache/app"
	echo 'limit = 1' >"$(mnt 1)/cache/app/conf"
	for node in 2 c1; do
		machine_up $node
		on $node systemctl set-environment "PATH=$BUILD:$PATH" "COORDFS_SOCKET=$cluster/node$node/http.sock"
		on $node systemctl start app-reload
		wait_until 10 on $node grep -x 'limit = 1' /run/loaded
	done
	bash -e change.sh
	for node in 2 c1; do
		wait_until 10 on $node grep -x 'limit = 200' /run/loaded
	done
}

# --- pods ---------------------------------------------------------------------------------------

# pod NODE MODE COMMAND...: becomes an ordinary user who runs the command in user, mount and pid namespaces. The directory above
# the trees is bound read-only at /mnt/coord, and the node's tree in it is "ro" or "rw". The pod dies with this process.
pod() {
	# shellcheck disable=SC2016 # the inner shell expands it
	exec "${WITH_TREE[@]}" "$cluster" setpriv --reuid 4711 --regid 4711 --clear-groups --pdeathsig KILL \
		unshare -U -r -m -p -f --kill-child --mount-proc sh -ec 'mount -o remount,bind,ro /mnt/coord
		mount -o "remount,bind,$1" "/mnt/coord/mnt$0"; shift; exec "$@"' "$@"
}

need_pods() {
	need_namespaces
	chmod a+x "$cluster"
	(pod 2 ro true) || skip "an ordinary user cannot make namespaces here"
}

a_pod_watches_through_a_read_only_bind() {
	need_pods
	begin c1
	chmod 777 "$there"
	(pod c1 ro mkdir "/mnt/coord/mntc1/cache/${PWD##*/}/new") 2>refusal && fail "the pod may write"
	grep 'Read-only file system' refusal
	pod c1 ro "${WATCHER[@]}" "/mnt/coord/mntc1/cache/${PWD##*/}" >seen &
	follows seen
}

a_pod_sees_the_ephemeral_value_of_another_pod_come_and_go() {
	need_pods
	begin 2
	rm "$there/f"
	chmod 777 "$there"
	pod 2 ro "${WATCHER[@]}" "/mnt/coord/mnt2/cache/${PWD##*/}" >seen &
	wait_until 10 ends_with seen gone
	# shellcheck disable=SC2016 # the inner shell expands it
	pod c1 rw sh -ec 'exec 9>"$0"; setfattr -n user.coordfs.ephemeral -v 1 /dev/fd/9; echo alive >&9; exec sleep infinity' \
		"/mnt/coord/mntc1/cache/${PWD##*/}/f" &
	wait_until 10 ends_with seen alive
	kill -KILL $!
	wait_until 10 ends_with seen gone
}

run_cases \
	inotifywait_follows_on_a_node \
	inotifywait_follows_on_a_client \
	entr_follows \
	fs_watch_of_node_follows \
	a_read_after_an_event_is_never_older_than_the_event \
	a_path_unit_of_systemd_follows \
	the_recipe_reloads_a_service_on_all_machines \
	a_pod_watches_through_a_read_only_bind \
	a_pod_sees_the_ephemeral_value_of_another_pod_come_and_go
