#!/usr/bin/env bash
# start.sh - a coordd that cannot start prints the reason and leaves nothing behind, and a running one can be ended at
# any moment.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

need_fuse
port=$(free_port)
secret=$work/secret
head -c 24 /dev/urandom | base64 >"$secret"
chmod 600 "$secret"

# coordd_with OPTION...: runs coordd in the foreground; its messages go to $work/said.
coordd_with() { timeout -k 5 $((60 * SLOW)) "$COORDFS_COORDD" "$@" 2>"$work/said"; }

# start_in DIR [OPTION...]: starts a cluster of one node in the background, and sets $pid.
start_in() {
	local dir=$1
	shift

	: >"$work/said" # truncate now, so that the next check does not find messages of the last run
	"$COORDFS_COORDD" --dir "$dir" --secret-file "$secret" --id 1 --peers "1=127.0.0.1:$port" \
		"$@" 2>"$work/said" &
	pid=$!
	wait_until 10 has_begun # before exec, the subshell's trap would catch signals
}

has_begun() { ! cmp -s "/proc/$$/comm" "/proc/$pid/comm"; }

said() { grep -qF -- "$1" "$work/said" || fail "not said: '$1', but: $(cat "$work/said")"; }

leads() { grep -qF 'raft.elected' "$work/said"; }

ends_well() { # the process $pid
	local rc=0
	wait_until 10 is_gone "$pid"
	wait "$pid" || rc=$?
	expect_equal 0 "$rc" "exit status"
}

a_bad_option_is_named_and_nothing_is_made() {
	local option
	for option in --ttl=5x --ttl=100ms --ttl=99999999999999999999s --timeo= --heartbeat=0ms \
		--election-timeout=1h --lost-signal=SIGTERM --snapshot-log=1K --log-level=loud --weight=17 --id=0 \
		--worry-after=0 \
		--id=1x --peers=1 --peers=1=a:1,2=a:1 --join=n1 --listen=nonsense --listen=::1:7101 --mount=; do
		expect_status 2 coordd_with --dir "$work/none" --secret-file "$secret" "$option"
		said "coordd: ${option%%=*}: "
	done
	expect_status 2 coordd_with --dir "$work/none" --secret-file "$secret" --ttl 5
	said "'5' lacks a unit"
	expect_status 2 coordd_with --dir "$work/none" --secret-file "$secret" --cache-size 1,5G
	said "'1,5G' is not valid: give a size"
	expect_status 2 coordd_with --dir "$work/none" --secret-file "$secret" -o ro,loud
	said "coordd: -o: 'ro,loud' is not valid: give "
	expect_status 2 coordd_with --dir "$work/none" --secret-file "$secret" --ttl
	said "--ttl: TIME is missing"
	expect_status 2 coordd_with --dir "$work/none" --secret-file "$secret" --tttl 5s
	said "'--tttl'"
	expect_status 2 coordd_with --dir "$work/none" --secret-file "$secret" more
	said "more"
	expect_status 2 coordd_with --dir "$work/none" --secret-file "$secret" --ttl 500ms --election-timeout 300ms
	said "--ttl"
	expect_status 1 coordd_with --dir "$work/none" --secret-file "$secret" --takes-over 1 # as an old release asks
	said "upgrade all machines to 0.5.0 first"
	mkdir "$work/old"
	python3 - "$work/old/http.sock" <<-'PYTHON' &
		import os, socket, sys
		listener = socket.create_server(sys.argv[1] + "~", family=socket.AF_UNIX)
		os.rename(sys.argv[1] + "~", sys.argv[1])
		asker = listener.accept()[0]
		assert asker.recv(99).startswith(b"GET /version ")
		asker.sendall(b'HTTP/1.1 200 OK\r\n\r\n{"version":"0.4.0","format":3}')
	PYTHON
	wait_until 10 test -S "$work/old/http.sock"
	expect_status 1 coordd_with --dir "$work/old" --secret-file "$secret" --takes-over 3
	said "upgrade all machines to 0.5.0 first"
	expect_status 2 coordd_with --dir "" --secret-file "$secret"
	expect_status 2 coordd_with --secret-file "$secret"
	[ ! -e "$work/none" ]
}

# Both names may be of this machine, so the nodes start.
an_address_that_others_may_not_reach_is_named() {
	local first host
	host=$(uname -n)
	start_in "$work/named" --peers "1=$host:$port"
	first=$pid
	wait_until 10 leads
	mv "$work/said" "$work/first" # it goes on writing there
	"$COORDFS_COORDD" --dir "$work/local" --secret-file "$secret" --join "$host:$port" \
		--listen "127.0.0.1:$((port + 1))" 2>"$work/said" &
	pid=$!
	wait_until 20 grep -qs session.live "$work/said"
	said "WARN peers.local_address text=\"other machines cannot reach the node at 127.0.0.1:$((port + 1))"
	kill -TERM "$pid"
	ends_well
	pid=$first
	kill -TERM "$pid"
	ends_well
	start_in "$work/listed" --peers "1=127.0.0.1:$port,2=$host:$((port + 1))"
	wait_until 10 [ -s "$work/listed/coordd.pid" ] # then it handles signals
	said "WARN peers.local_address text=\"other machines cannot reach the node at 127.0.0.1:$port"
	kill -TERM "$pid"
	ends_well
}

a_secret_that_is_none_is_refused() {
	expect_status 1 coordd_with --dir "$work/none" --secret-file "$work/nowhere" --id 1 --peers 1=a:1
	said "$work/nowhere"
	expect_status 1 coordd_with --dir "$work/none" --secret-file "$work" --id 1 --peers 1=a:1
	said "$work is a directory"
	(umask 077 && echo short >"$work/short")
	expect_status 1 coordd_with --dir "$work/none" --secret-file "$work/short" --id 1 --peers 1=a:1
	said "$work/short"
	(umask 077 && head -c 3000 /dev/zero | tr '\0' x >"$work/long")
	expect_status 1 coordd_with --dir "$work/none" --secret-file "$work/long" --id 1 --peers "1=127.0.0.1:$port"
	said "16 to 1024"
	(umask 077 && echo 'correct horse battery' >"$work/blank")
	expect_status 1 coordd_with --dir "$work/none" --secret-file "$work/blank" --id 1 --peers 1=a:1
	said "number 8 is a blank"
	(umask 077 && iconv -t UTF-16 "$secret" >"$work/wide")
	expect_status 1 coordd_with --dir "$work/none" --secret-file "$work/wide" --id 1 --peers 1=a:1
	said "not as UTF-16"
	expect_status 1 coordd_with --dir "$work/none" --secret-file "$secret" --http-token "$work/short" --id 1 --peers 1=a:1
	said "$work/short"
	[ ! -e "$work/none" ] || fail "the directory was made"
	[ "$(id -u)" = 0 ] || {
		chmod 0 "$work/short"
		expect_status 1 coordd_with --dir "$work/none" --secret-file "$work/short" --id 1 --peers 1=a:1
		said "$work/short"
	}
}

what_editors_add_to_a_secret_does_not_count() {
	(umask 077 && printf '\xef\xbb\xbf%s \t\r\n' "$(cat "$secret")" >"$work/edited")
	start_in "$work/edits" --secret-file "$work/edited" --ttl '5 s' --cache-size 1.5GiB
	wait_until 10 leads
	expect_equal 404 "$(curl -s -o /dev/null -w '%{http_code}' -H "Authorization: Bearer $(cat "$secret")" \
		"http://127.0.0.1:$port/nothing")" "status with the plain secret"
	kill -TERM "$pid"
	ends_well
}

a_mistake_in_a_token_file_makes_no_administrator() {
	(umask 077 && echo 'read 4V6mEYw2oVj' >"$work/short-role")
	expect_status 1 coordd_with --dir "$work/none" --secret-file "$secret" --http-token "$work/short-role" \
		--id 1 --peers "1=127.0.0.1:$port"
	said "line 1 of the token file $work/short-role is not ROLE TOKEN"
}

# admits TOKEN: does the API of the node that start_in has started answer a client with this token?
admits() { curl -sf -m 5 -o /dev/null -H "Authorization: Bearer $1" "http://127.0.0.1:$((port + 1))/version"; }

lines_without_an_effect_are_logged() {
	printf '%s\n' TZ=UTC ttl=10s 'COORDD_OPTIONS=--ttl 20s' COORDD_LOG_LEVEL=debug http_proxy=x 'COORDD_OPTIONS=--ttl 30s' >"$work/options"
	expect_status 1 coordd_with --dir "$work/none" --secret-file "$work/nowhere" --options-file "$work/options"
	said "WARN options.ignored text=\"line 2 of $work/options has no effect: put --ttl into"
	said "line 3 of $work/options has no effect, because a later COORDD_OPTIONS= replaces it"
	said "line 4 of $work/options has no effect: put --log-level into"
	expect_equal 3 "$(grep -c options.ignored "$work/said")" "warnings"
}

options_come_from_a_file_and_a_restart_keeps_them() {
	local -a ctl=("$BUILD/coordctl" --url "http://127.0.0.1:$((port + 1))" --token-file "$work/token")
	(umask 077 && printf '\xef\xbb\xbfAdmin the-token-of-the-file \r\n' >"$work/token")
	printf '\xef\xbb\xbfexport COORDD_OPTIONS="--http 127.0.0.1:%d --http-token %s" # for Prometheus\r\n' \
		$((port + 1)) "$work/token" >"$work/options"
	start_in "$work/optioned" --options-file "$work/options"
	wait_until 10 "${ctl[@]}" status
	printf '# slow disks\nCOORDD_OPTIONS=--ttl 10\n' >"$work/options"
	"$BUILD/coordctl" --socket "$work/optioned/http.sock" restart
	wait_until 10 admits the-token-of-the-file
	expect_equal "$("$COORDFS_COORDD" --version)" "$(curl -s --unix-socket "$work/optioned/http.sock" http://any/version |
		jq -r '"coordd \(.version) (\(.commit))"')" "version"
	kill -TERM "$pid"
	ends_well
	expect_status 2 coordd_with --dir "$work/none" --secret-file "$secret" --options-file="$work/options"
	said "line 2 of the options file $work/options: --ttl: '10' lacks a unit"
	expect_status 2 coordd_with --dir "$work/none" --secret-file "$secret" --options-file "$work/nowhere"
	said "the options file $work/nowhere cannot be read"
}

all_files_name_one_version() {
	local version
	version=$("$COORDFS_COORDD" --version | cut -d' ' -f2)
	expect_equal "$version" "$("$BUILD/coordctl" --version | cut -d' ' -f2)" "version of coordctl"
	version=${version%+dev}
	grep -qx "## $version" "$SOURCE/CHANGELOG.md"
	head -n 1 "$SOURCE/debian/changelog" | grep -F "($version)"
	expect_equal "$version" "$(jq -r .info.version "$SOURCE/api/pages/openapi.json")" "version of the API"
}

a_tarball_knows_its_commit() {
	command -v git || skip "no git"
	git init -q "$work/repo"
	(cd "$SOURCE" && cp --parents etc/commit.sh .gitattributes "$work/repo")
	git -C "$work/repo" add .
	git -C "$work/repo" -c user.name=test -c user.email=test@localhost commit -qm test
	git -C "$work/repo" archive --prefix=tarball/ HEAD | tar -C "$work" -x
	expect_equal "$(git -C "$work/repo" rev-parse HEAD | cut -c1-7)" "$("$work/repo/etc/commit.sh")" "in a checkout"
	expect_equal "$("$work/repo/etc/commit.sh")" "$("$work/tarball/etc/commit.sh")" "in a tarball"
}

commit_all() { git add . && git -c user.name=test -c user.email=test@localhost commit -q --allow-empty -m "$1"; } # SUBJECT

versions_are() { # IN THE CHECKOUT, IN ITS TARBALL
	local tarball

	tarball=$(mktemp -d -p "$work")
	git archive HEAD | tar -C "$tarball" -x
	expect_equal "$1 $2" "$(etc/version.sh) $("$tarball/etc/version.sh")" "the versions of the checkout and of its tarball"
}

only_the_commit_of_a_release_has_its_version() {
	command -v git || skip "no git"
	git init -q "$work/released"
	(cd "$SOURCE" && cp --parents etc/version.sh .gitattributes "$work/released")
	cd "$work/released"
	echo "  version: '1.2.0'," >meson.build
	commit_all "release: 1.1.0"
	versions_are 1.2.0+dev 1.2.0+dev
	commit_all "release: 1.2.0"
	versions_are 1.2.0 1.2.0
	echo "# a change" >>meson.build
	versions_are 1.2.0+dev 1.2.0
	commit_all "queues: a worker's \$(exit) is no code"
	versions_are 1.2.0+dev 1.2.0+dev
	rm -rf .git
	expect_equal 1.2.0+dev "$(etc/version.sh)" "the version of a plain copy"
}

# coordd reads the password after the secret and the token: while it waits for the writer of a named pipe, they change.
files_that_change_during_the_start_are_noticed() {
	(umask 077 && mkfifo "$work/password" && cp "$secret" "$work/changing" && echo the-former-token-of-all >"$work/token")
	start_in "$work/changes" --secret-file "$work/changing" --http "127.0.0.1:$((port + 1))" --http-token "$work/token" \
		--store "redis://127.0.0.1:$((port + 2))" --store-password "$work/password"
	# shellcheck disable=SC2016 # the inner shell expands it
	timeout $((20 * SLOW)) sh -c 'exec >"$1/password"
		echo the-present-token-of-all >"$1/token"
		echo another-secret-of-the-cluster >"$1/changing"
		echo the-password-of-the-store' sh "$work"
	wait_until 10 admits the-present-token-of-all
	expect_failure admits the-former-token-of-all
	wait_until 10 grep -q secret.changed "$work/said"
	kill -TERM "$pid"
	ends_well
}

a_directory_that_cannot_be_used_says_why() {
	expect_status 1 coordd_with --dir "$secret" --secret-file "$secret" --id 1 --peers "1=127.0.0.1:$port"
	said "$secret/lock: Not a directory"
	expect_status 1 coordd_with --dir "$work/no/where" --secret-file "$secret" --id 1 --peers "1=127.0.0.1:$port"
	said "$work/no/where cannot be made"
}

a_second_process_on_a_directory_is_refused_and_the_first_goes_on() {
	start_in "$work/twice"
	wait_until 10 leads
	cp "$work/said" "$work/first"
	expect_status 1 coordd_with --dir "$work/twice" --secret-file "$secret" --listen "127.0.0.1:$((port + 1))"
	said "in use by another coordd"
	expect_equal "$pid" "$(cat "$work/twice/coordd.pid")" "pid"
	kill -TERM "$pid"
	ends_well
}

# inotifywait stands for a child of a killed coordd. It has the lock until the next coordd has opened the file.
a_start_waits_for_the_last_process_of_its_predecessor() {
	mkdir -m 700 "$work/soon"
	flock -F "$work/soon/lock" inotifywait -e open "$work/soon/lock" 2>"$work/watches" &
	wait_until 10 grep -q established "$work/watches"
	start_in "$work/soon"
	wait_until 10 leads
	kill -TERM "$pid"
	ends_well
}

a_taken_port_is_named() {
	start_in "$work/holder"
	wait_until 10 leads
	expect_status 1 coordd_with --dir "$work/other" --secret-file "$secret" --id 1 --peers "1=127.0.0.1:$port"
	said "cannot listen on 127.0.0.1:$port: Address already in use"
	kill -TERM "$pid"
	ends_well
}

# If the disk is full at the first start, a later start with enough room must succeed.
a_full_disk_is_named_and_room_mends_it() {
	local size
	[ "$(id -u)" = 0 ] || skip "needs root"
	mkdir -p "$work/disk"
	for size in 8k 16k 64k 1m 17m 33m; do
		mount -t tmpfs -o "size=$size" tmpfs "$work/disk"
		expect_status 1 coordd_with --dir "$work/disk/node" --secret-file "$secret" \
			--id 1 --peers "1=127.0.0.1:$port"
		said "No space left on device"
		mount -o remount,size=80m "$work/disk"
		start_in "$work/disk/node"
		wait_until 10 leads
		kill -TERM "$pid"
		ends_well
		umount "$work/disk"
	done
}

# A node keeps some disk space in reserve, so that it can start, follow and vote even if the disk is full.
a_disk_that_has_filled_up_does_not_keep_a_node_from_starting() {
	[ "$(id -u)" = 0 ] || skip "needs root"
	mkdir -p "$work/disk"
	mount -t tmpfs -o size=80m tmpfs "$work/disk"
	start_in "$work/disk/node"
	wait_until 10 leads
	kill -TERM "$pid"
	ends_well
	expect_failure dd if=/dev/zero of="$work/disk/fill" bs=4k
	start_in "$work/disk/node" --mount "$work/mnt"
	wait_until 10 grep -q fs.mounted "$work/said"
	wait_until 10 grep -q disk.space "$work/said"
	within 5000 cat "$work/mnt/status/raft"
	rm "$work/disk/fill"
	wait_until 20 leads
	kill -TERM "$pid"
	ends_well
	umount "$work/disk"
}

a_restore_that_finds_no_room_leaves_nothing() {
	local pages size page
	[ "$(id -u)" = 0 ] || skip "needs root"
	mkdir -p "$work/disk"
	start_in "$work/saved" --mount "$work/mnt"
	wait_until 10 leads
	head -c 900000 /dev/zero | tr '\0' x >"$work/mnt/queues/big"
	"$BUILD/coordctl" --socket "$work/saved/http.sock" backup "$work/backup"
	kill -TERM "$pid"
	ends_well
	page=$(getconf PAGESIZE)
	pages=$(($(stat -c %s "$work/backup") / page))
	for size in 64 $(((pages + 1) * page / 1024)); do # fails in the middle of the snapshot, and after it
		mount -t tmpfs -o "size=${size}k" tmpfs "$work/disk"
		expect_status 125 "$BUILD/coordctl" restore "$work/backup" --dir "$work/disk/node" \
			--listen "127.0.0.1:$port" 2>"$work/said"
		said "No space left on device"
		expect_no_output "what is left" ls -A "$work/disk"
		mount -o remount,size=80m "$work/disk"
		"$BUILD/coordctl" restore "$work/backup" --dir "$work/disk/node" --listen "127.0.0.1:$port"
		umount "$work/disk"
	done
}

# Ends the first start in a directory, and later ones, at any moment: the next start must succeed.
a_start_may_be_ended_at_any_moment() {
	local i signal rc
	for i in $(seq 0 39); do
		for signal in TERM KILL; do
			[ $((i % 8)) != 0 ] || [ ! -e "$work/ended" ] || wipe "$work/ended"
			start_in "$work/ended"
			sleep "0.0$((i * 2 / 10))$((i * 2 % 10))"
			kill "-$signal" "$pid"
			rc=0
			wait "$pid" || rc=$?
			case $rc in
			0 | 137 | 143) ;;
			*) fail "exit status $rc: $(cat "$work/said")" ;;
			esac
		done
	done
	start_in "$work/ended"
	wait_until 10 leads
	kill -TERM "$pid"
	ends_well
}

a_mount_point_whose_daemon_is_stopped_is_refused() {
	mkdir -p "$work/mnt"
	start_in "$work/stopped" --mount "$work/mnt"
	wait_until 10 leads
	wait_until 10 mountpoint -q "$work/mnt"
	kill -STOP "$pid"
	expect_status 1 coordd_with --dir "$work/next" --secret-file "$secret" --id 1 \
		--peers "1=127.0.0.1:$((port + 1))" --mount "$work/mnt"
	said "$work/mnt is mounted by another coordd, which does not answer"
	kill -CONT "$pid"
	within 5000 ls "$work/mnt"
	kill -TERM "$pid"
	ends_well
}

# The guard keeps the mount until the lease is over, and its socket is gone with the directory. The TTL is longer than
# the five seconds that coordd waits for the mount of another directory.
a_killed_node_whose_directory_is_wiped_gets_its_mount_point() {
	local holder
	mkdir -p "$work/mnt"
	start_in "$work/wiped" --mount "$work/mnt" --ttl 9s --http off
	wait_until 10 mountpoint -q "$work/mnt"
	flock -F "$work/mnt/locks/held" sleep 600 &
	holder=$!
	wait_until 10 grep -qx sleep "/proc/$holder/comm"
	kill -KILL "$pid"
	wait_until 10 is_gone "$pid"
	wipe "$work/wiped"
	start_in "$work/wiped" --mount "$work/mnt" --ttl 9s --http off
	wait_until 20 grep -qE 'fs.stale_unmounted|another coordd' "$work/said"
	said fs.stale_unmounted
	wait_until 10 leads
	flock "$work/mnt/locks/held" true
	wait_until 1 is_gone "$holder"
	kill -TERM "$pid"
	ends_well
}

signals_in_a_row_end_it_once() {
	local signal
	for signal in INT HUP; do
		mkdir -p "$work/mnt"
		start_in "$work/signals" --mount "$work/mnt"
		wait_until 10 leads
		wait_until 10 mountpoint -q "$work/mnt"
		kill -STOP "$pid" # so that it gets both together: a signal at its very end would kill it
		# Background processes of a script ignore INT unless they install a handler.
		kill "-$signal" "$pid"
		kill -TERM "$pid"
		kill -CONT "$pid"
		ends_well
		said node.end
		expect_failure mountpoint -q "$work/mnt"
		[ ! -e "$work/signals/coordd.pid" ]
	done
}

a_hangup_is_nothing_under_nohup() {
	: >"$work/said"
	(
		trap '' HUP
		start_in "$work/nohup"
		echo "$pid" >"$work/pid"
		wait "$pid"
	) &
	wait_until 10 leads
	wait_until 10 test -s "$work/pid"
	pid=$(cat "$work/pid")
	((0x$(awk '$1 == "SigIgn:" { print $2 }' "/proc/$pid/status") & 1)) || fail "it takes SIGHUP"
	kill -HUP "$pid"
	kill -TERM "$pid"
	wait_until 10 is_gone "$pid"
	said node.end
	wait $!
}

cleanup_disk() { umount "$work/disk" 2>/dev/null || true; } # still mounted if a case has failed
trap 'cleanup_disk; cleanup' EXIT

run_cases \
	a_bad_option_is_named_and_nothing_is_made \
	an_address_that_others_may_not_reach_is_named \
	a_secret_that_is_none_is_refused \
	what_editors_add_to_a_secret_does_not_count \
	a_mistake_in_a_token_file_makes_no_administrator \
	lines_without_an_effect_are_logged \
	options_come_from_a_file_and_a_restart_keeps_them \
	all_files_name_one_version \
	a_tarball_knows_its_commit \
	only_the_commit_of_a_release_has_its_version \
	files_that_change_during_the_start_are_noticed \
	a_directory_that_cannot_be_used_says_why \
	a_second_process_on_a_directory_is_refused_and_the_first_goes_on \
	a_start_waits_for_the_last_process_of_its_predecessor \
	a_taken_port_is_named \
	a_full_disk_is_named_and_room_mends_it \
	a_disk_that_has_filled_up_does_not_keep_a_node_from_starting \
	a_restore_that_finds_no_room_leaves_nothing \
	a_start_may_be_ended_at_any_moment \
	a_mount_point_whose_daemon_is_stopped_is_refused \
	a_killed_node_whose_directory_is_wiped_gets_its_mount_point \
	signals_in_a_row_end_it_once \
	a_hangup_is_nothing_under_nohup
