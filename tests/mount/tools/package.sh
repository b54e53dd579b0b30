#!/usr/bin/env bash
# package.sh - builds the Debian package, installs it in a minimal system, sets up a cluster of several machines with it,
# and removes it.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
CASE_S=$((5 * CASE_S))
# shellcheck source=tests/lib/net.sh
. "$(dirname "$0")/../../lib/net.sh"
# shellcheck source=tests/lib/machines.sh
. "$(dirname "$0")/../../lib/machines.sh"

need_fuse
[ "$(id -u)" = 0 ] || skip_all "not root"

need_root() { [ -x "$root/usr/bin/coordd" ] || skip "the package is not installed"; }

# Builds without optimisation, debug information and much compression, to save time: the other tests cover the programs themselves.
it_is_built_from_the_sources() {
	local command
	command=$(python3 "$SOURCE/tests/lib/manual.py" show package)
	mkdir -p "$work/source/build-package"
	touch "$work/source/build-package/coordfs_0.0.1_all.deb"
	tar -C "$SOURCE" -c --exclude=./build* --exclude=./cluster --exclude=./.git . | tar -C "$work/source" -x
	(cd "$work/source" && DEB_BUILD_OPTIONS="noopt nostrip parallel=2" DEB_CFLAGS_APPEND=-g0 DPKG_DEB_COMPRESSOR_LEVEL=0 \
		sh -ec "$command") \
		>"$work/build.log" 2>&1 || {
		tail -n 40 "$work/build.log"
		fail "the README's command has failed"
	}
	expect_equal "$(tail -n 1 "$work/build.log")" "build-package/$(ls "$work/source/build-package")" "the only package"
	mv "$work"/source/build-package/*.deb "$work/"
	dpkg-deb -f "$work"/coordfs_*.deb Version | grep -x -F "$("$work/source/etc/version.sh" | sed "s/\(+dev\)\?\$/+debian$(cut -d . -f 1 /etc/debian_version)&/")"
}

lintian_finds_no_error() {
	command -v lintian || skip "no lintian"
	# This build is not stripped, for the sake of backtraces.
	lintian --allow-root --fail-on error --suppress-tags unstripped-binary-or-object "$work"/coordfs_*.deb
	dpkg-deb --contents "$work"/coordfs_*.deb | grep -c -e man8/mount.coordfs.8 -e docs/guide/install.md | grep -x 2
	dpkg-deb --contents "$work"/coordfs_*.deb |
		grep -c -e bash-completion/completions/coord -e zsh/vendor-completions/_coordfs -e fish/vendor_completions.d/coord | grep -x 5
}

it_installs_on_a_clean_system() {
	make_system apt
	install -D /dev/null "$root/usr/local/lib/coordfs/installed"
	expect_failure install_package "$work"/coordfs_*.deb 2>"$work/refused" >&2
	grep "coordfs is installed from the archive" "$work/refused"
	rm -r "$root/usr/local/lib/coordfs"
	install_package "$work"/coordfs_*.deb
	expect_no_output "a compiler" in_root sh -c '! command -v gcc'
	in_root coordd --version
	test -e "$root/lib/systemd/system/coordd.service"
	test -e "$root/lib/systemd/system/coordd@.service"
	test -e "$root/lib/systemd/system/coordfs-cron@.service"
	test -x "$root/sbin/mount.coordfs"
}

trap 'machines_down; cleanup' EXIT

members() { # FILTER: of jq, for the list of nodes as machine 1 has it
	on 1 coordctl --json members | jq -e -c "$1"
}

need_machines() { [ -e "$work/machine4" ] || skip "there are no machines"; }

# --- cases --------------------------------------------------------------------------------------

three_commands_make_a_cluster_of_three() {
	local i join began=$SECONDS
	need_root
	net_up 5 || skip "no network namespaces here"
	for i in 1 2 3 4 5; do
		machine_up "$i"
	done
	join=$(on 1 coordctl init --address n1 | tail -n 1)
	# shellcheck disable=SC2086 # it is a command
	on 2 $join
	# shellcheck disable=SC2086
	on 3 $join
	[ $((SECONDS - began)) -lt $((60 * SLOW)) ] || fail "this took $((SECONDS - began)) s"
	wait_until 10 members "[.nodes[] | [.id, .addr, .live, .voter]] == [[1, \"n1:7101\", true, true],
		[2, \"$NET.2:7101\", true, true], [3, \"$NET.3:7101\", true, true]]"
	on 1 flock /mnt/coord/locks/build true
	on 2 sh -c "echo job >/mnt/coord/queues/jobs"
	wait_until 10 on 3 test -e /mnt/coord/queues/jobs
	expect_equal job "$(on 3 head -n1 /mnt/coord/queues/jobs)" "message"
	expect_no_output "options that somebody must remove" on 1 sh -c '[ ! -e /etc/coordfs/options ] || cat /etc/coordfs/options'
}

the_commands_can_be_repeated() {
	local join
	need_machines
	join=$(on 1 coordctl init | tail -n 1)
	# shellcheck disable=SC2086 # it is a command
	on 2 $join | grep "is node 2 at"
	members '.nodes | length == 3'
	on 1 coordctl init --address n1
	expect_failure on 1 coordctl init --address n5 2>"$work/refused"
	grep "this node has the address n1:7101. To change it, run 'coordctl members move 1 n5:7101'" "$work/refused"
}

# refused TOKEN REASON: is machine 4 refused?
refused() {
	expect_failure on 4 coordctl join "$NET.2" "$1" 2>"$work/refused"
	grep "$2" "$work/refused"
	expect_failure on 4 test -e /etc/coordfs/secret
}

is_later_than() { [ "$EPOCHSECONDS" -gt "$1" ]; } # SECONDS SINCE 1970

a_bad_token_is_refused_with_a_reason() {
	local token
	need_machines
	token=$(on 1 coordctl --json token | jq -r .token)
	refused "b${token:1}" "no node of this cluster has made the token"
	grep "http.denied addr=$NET.4 .*no node of this cluster has made the token" "$cluster/node2/coordd.log"
	refused "${token:1}" "the token is not whole"
	token=$(on 1 coordctl --json token --ttl 1 | jq -r .token)
	wait_until 10 is_later_than $((EPOCHSECONDS + 2))
	refused "$token" "the token has expired"
	on 1 sh -c 'umask 077; echo the-secret-of-others >/etc/coordfs/other'
	refused "$(on 1 coordctl --json token --secret-file /etc/coordfs/other | jq -r .token)" \
		"the token is of another cluster"
}

# As after a purge, which leaves the data: the node would go on as a cluster of its own.
a_node_without_its_secret_is_not_started() {
	need_machines
	on 4 coordctl init --address n4
	expect_equal 1 "$(on 4 sh -c 'wc -l </etc/coordfs/secret')" "lines of the secret" # `>>` can add another one
	on 4 umount /mnt/coord
	wait_until 10 on 4 test ! -e /var/lib/coordfs/coordd.pid
	on 4 rm /etc/coordfs/secret
	refused "$(on 1 coordctl --json token | jq -r .token)" "has a node, but /etc/coordfs/secret is missing"
	expect_failure on 4 coordctl init 2>"$work/refused"
	grep "this node has another secret" "$work/refused"
	expect_failure on 4 test -e /etc/coordfs/secret
	on 4 find /var/lib/coordfs -mindepth 1 -delete
}

a_learner_joins_and_leaves() {
	local join
	need_machines
	join=$(on 3 coordctl token)
	# shellcheck disable=SC2086 # it is a command
	on 4 $join --learner 2>"$work/said"
	grep "has enough voters already (3).*coordctl token --client" "$work/said"
	on 4 flock /mnt/coord/locks/build true
	wait_until 10 on 1 coordctl members promote 4 # when it has caught up
	wait_until 10 members '.nodes[3].voter'
	on 1 coordctl members demote 4
	wait_until 10 members '.nodes[3].voter | not'
	on 4 coordctl leave
	wait_until 10 members '.nodes | length == 3'
	expect_failure on 4 mountpoint -q /mnt/coord
	expect_no_output "files that are left" on 4 find /etc/coordfs /var/lib/coordfs -type f ! -name coordd.log
}

# As "Replace a dead node" in docs/guide/maintain.md says.
a_lost_machine_is_replaced() {
	need_machines
	machine_down 3
	wipe "$cluster/node3"
	machine_up 3
	on 1 coordctl members remove 3
	# shellcheck disable=SC2046 # it is a command
	on 3 $(on 1 coordctl token)
	wait_until 10 members "[.nodes[] | select(.live and .voter).addr] == [\"n1:7101\", \"$NET.2:7101\", \"$NET.3:7101\"]"
	on 3 flock /mnt/coord/locks/build true
}

# The data of a machine may come back later than its settings.
no_second_cluster_begins_when_a_disk_is_missing() {
	need_machines
	machine_down 4
	wipe "$cluster/node4"
	machine_up 4
	on 4 sh -c 'umask 077; echo the-secret-of-this-cluster >/etc/coordfs/secret'
	expect_failure on 4 coordctl init 2>"$work/refused"
	grep "is a disk missing" "$work/refused"
}

one_command_makes_a_client() {
	local join
	need_machines
	on 4 rm /etc/coordfs/secret
	join=$(on 1 coordctl token --client)
	refused "${join##* }" "this token is for clients"
	expect_failure on 4 coordctl join --client n1 "$(on 1 coordctl --json token | jq -r .token)" 2>"$work/refused"
	grep "this is no client token" "$work/refused"
	expect_status 2 on 4 coordctl join --client "n1,,n2" "${join##* }"
	# shellcheck disable=SC2086 # it is a command
	on 4 $join
	# shellcheck disable=SC2086
	on 4 $join | grep "This machine is a client"
	# shellcheck disable=SC2046
	on 5 $(on 1 coordctl token --client --name withdrawn)
	on 1 coordctl token revoke withdrawn
	wait_until 30 on 5 grep -q '"lease_ms": *0[,}]' /mnt/coord/status/raft
	# shellcheck disable=SC2086
	on 5 $join # while its coordd runs without a session
	on 4 sh -c 'echo hello >/mnt/coord/cache/greeting'
	expect_equal hello "$(on 5 cat /mnt/coord/cache/greeting)" "a value on the other client"
	on 4 coordctl restart
	expect_equal "client client-token" "$(on 4 ls /etc/coordfs | xargs)" "settings"
	refused "$(on 1 coordctl --json token | jq -r .token)" "this machine is a client"
	# shellcheck disable=SC2086
	expect_failure on 2 $join 2>"$work/refused"
	grep "this machine is a node" "$work/refused"
}

secrets() { for i in 1 2 3; do on "$i" cat /etc/coordfs/secret; done | sort -u; }

has_two_secrets() { grep -q 'secret.changed accepted=2' "$cluster/node$1/coordd.log"; } # MACHINE

# The files are as an interrupted run leaves them: only two machines have got its secret.
one_command_changes_the_secret() {
	local old i
	need_machines
	old=$(secrets)
	for i in 1 2; do
		on "$i" sh -c 'echo the-secret-of-an-interrupted-run >>/etc/coordfs/secret'
		wait_until 10 has_two_secrets "$i"
	done
	on 2 coordctl secret rotate
	expect_equal 1 "$(secrets | wc -l)" "secrets on the three machines"
	expect_failure grep -F -e "$old" -e interrupted <(secrets)
	wait_until 10 on 3 coordctl restart # it must prove itself again
	for i in 3 4 5; do
		on "$i" flock -w $((20 * SLOW)) /mnt/coord/locks/build true
	done
}

# As "After a loss" in docs/guide/maintain.md says. Machines 4 and 5 are clients.
the_last_survivor_begins_a_new_cluster() {
	local i join
	need_machines
	on 4 sh -c 'echo survives >/mnt/coord/queues/last'
	wait_until 10 on 1 grep -q survives /mnt/coord/queues/last@peek
	for i in 2 3; do
		machine_down "$i"
		wipe "$cluster/node$i"
		machine_up "$i"
	done
	on 1 umount -l /mnt/coord
	wait_until 20 on 1 coordctl backup --dir /var/lib/coordfs /mnt/last # when coordd has ended
	on 1 find /var/lib/coordfs /etc/coordfs -mindepth 1 -delete
	on 1 coordctl restore /mnt/last --dir /var/lib/coordfs --listen n1:7101
	join=$(on 1 coordctl init | tail -n 1)
	for i in 2 3; do
		# shellcheck disable=SC2086 # it is a command
		on "$i" $join
	done
	wait_until 10 members '[.nodes[] | select(.live and .voter)] | length == 3'
	for i in 4 5; do
		wait_until 30 on "$i" flock -w 5 /mnt/coord/locks/build true
	done
	expect_equal hello "$(on 4 cat /mnt/coord/cache/greeting)" "value"
	expect_equal survives "$(on 5 head -n1 /mnt/coord/queues/last)" "message"
}

purging_it_leaves_nothing_but_data() {
	need_root
	in_root apt-get purge -y coordfs >"$work/purged"
	grep "the data of this node stays in /var/lib/coordfs" "$work/purged"
	test -d "$root/var/lib/coordfs"
	expect_no_output "what is left" find "$root" -xdev \( -path '*/etc/coordfs' -o -path '*/mnt/coord' -o -name coordd \) -print
}

run_cases \
	it_is_built_from_the_sources \
	lintian_finds_no_error \
	it_installs_on_a_clean_system \
	three_commands_make_a_cluster_of_three \
	the_commands_can_be_repeated \
	a_bad_token_is_refused_with_a_reason \
	a_node_without_its_secret_is_not_started \
	a_learner_joins_and_leaves \
	a_lost_machine_is_replaced \
	no_second_cluster_begins_when_a_disk_is_missing \
	one_command_makes_a_client \
	one_command_changes_the_secret \
	the_last_survivor_begins_a_new_cluster \
	purging_it_leaves_nothing_but_data
