# shellcheck shell=bash
# blocks.sh - runs the blocks of the manual as they are printed, on machines with systemd, for tests that have sourced cluster.sh.
# manual.py finds the blocks. The machines 1 to 3 are the servers.
#
# The programs that stand for the user's own, such as send-report, write their machine and their arguments to /shared/PROGRAM.
#
#   COORDFS_ROOT  a directory in which each test keeps the machines' Debian from run to run
# shellcheck disable=SC2016,SC2154 # the shells of the machines expand their commands; variables of cluster.sh

CASE_S=$((5 * CASE_S))
# shellcheck source=tests/lib/net.sh
. "$SOURCE/tests/lib/net.sh"
# shellcheck source=tests/lib/machines.sh
. "$SOURCE/tests/lib/machines.sh"
# shellcheck source=tests/lib/booted.sh
. "$SOURCE/tests/lib/booted.sh"

need_fuse
[ "$(id -u)" = 0 ] || skip_all "not root"
command -v dpkg-buildpackage >/dev/null || skip_all "not Debian"
findmnt -t cgroup2 >/dev/null || skip_all "no cgroup2"

# shellcheck disable=SC2034,SC2153 # for booted.sh; NAME is of cluster.sh
[ -z "${COORDFS_ROOT:-}" ] || root=$COORDFS_ROOT/$NAME
shared=$work/shared

trap 'discard_machines; cleanup' EXIT

# --- verbs --------------------------------------------------------------------------------------

block() { # NAME
	echo "$1" >>"$work/used"
	cat "$work/blocks/$1"
}
python3 "$SOURCE/tests/lib/manual.py" extract "$work/blocks"

# said PAGE COMMAND: prints a command that the page has in its text.
said() { grep -q -F "\`$2\`" "$SOURCE/docs/$1" && echo "$2"; }

# run MACHINE NAME [VARIABLE=VALUE...]: runs a block of commands.
run() {
	local text
	text=$(block "$2")
	at "$1" env "${@:3}" bash -e -c "$text"
}

# next_moment MACHINE: prints the next whole second, once the history has it.
next_moment() {
	local moment=$(($(date +%s) + 1))
	wait_until 5 at "$1" ls "/mnt/coord/history/@$moment" >/dev/null
	echo "$moment"
}

# run_with_moment MACHINE NAME MOMENT: the block goes back by an hour, which no test lasts.
run_with_moment() {
	local text
	text=$(block "$2")
	at "$1" bash -c "${text/1 hour ago/@$3}"
}

# run_said MACHINE PAGE COMMAND
run_said() {
	local text
	text=$(said "$2" "$3")
	at "$1" sh -c "$text"
}

write() { at "$1" install -D -m "${3:-644}" /dev/stdin "$2"; } # MACHINE FILE [MODE]

# save MACHINE NAME [FILE]: saves a block, by default as the file that its first line names.
save() {
	local text
	text=$(block "$2")
	echo "$text" | write "$1" "${3:-$(sed -n '1s/^# //p' <<<"$text")}"
}

# stand_in MACHINE PROGRAM [CODE]
stand_in() {
	printf '#!/bin/sh\necho "$(hostname)" "$@" >>/shared/%s\n%s\n' "$2" "${3:-}" | write "$1" "/usr/local/bin/$2" 755
}

calls_are() { [ "$(grep -c -E -e "$2" "$shared/$1")" = "$3" ]; } # PROGRAM PATTERN COUNT

is_ready() { at "$1" curl -fsS http://127.0.0.1:8081/readyz; } # MACHINE

all_become_ready() {
	local i
	for i in 1 2 3; do
		wait_until 60 is_ready "$i"
	done
}

# on_the_stroke ZONE HH:MM COMMAND...: runs the command for each machine shortly before it is that time there, which is at $stroke.
# If that takes too long, it is repeated with another offset of the zone.
on_the_stroke() {
	local lead=4 i

	stroke=0
	while [ "$EPOCHSECONDS" -ge $((stroke - 2)) ]; do
		lead=$((2 * lead))
		stroke=$((EPOCHSECONDS + lead))
		for i in 1 2 3; do
			set_zone "$i" "$1" "$2" "$stroke"
			"${@:3}" "$i"
		done
	done
}

restart_in_zone() { # UNIT MACHINE
	at "$2" ln -sf /usr/share/zoneinfo/Test /etc/localtime
	at "$2" systemctl restart "$1"
}

backup_time() { at "$1" sed -n 's/^coordfs_backup_last_success_timestamp_seconds \([0-9]*\).*/\1/p' /mnt/coord/status/metrics; } # MACHINE

has_backup_since() { [ "$(backup_time "$1")" -ge "$2" ]; } # MACHINE UNIX-SECONDS

# --- procedures ---------------------------------------------------------------------------------

# Runs the README's command on a copy of the sources, into $work/downloads. To save time, the package gets the programs of the build:
# the test package.sh lets the same command compile them.
make_package() {
	mkdir -p "$work/downloads" "$work/source"
	tar -C "$SOURCE" -c --exclude=./build* --exclude=./cluster --exclude=./.git . | tar -C "$work/source" -x
	sed -i "s|dh_auto_build -- .*|cp '$BUILD/coordd' '$BUILD/coordctl' debian/build/|" "$work/source/debian/rules"
	block package | DEB_BUILD_OPTIONS="noopt nostrip" DPKG_DEB_COMPRESSOR_TYPE=none env -C "$work/source" sh -e
	mv "$work"/source/build-package/coordfs_*.deb "$work/downloads/"
}

# join_server MACHINE OUTPUT: OUTPUT is that of `coordctl init` or `coordctl token`, which ends with a command.
join_server() { at "$1" sh -c "${2##*$'\n'} --address ${HOSTS[$1]}"; }

start_cluster() {
	local output
	output=$(run 1 init)
	run 2 join token="${output##* }"
	join_server 3 "$output"
	all_become_ready
}

open_http_port() { # SERVER
	save "$1" http-options /etc/coordfs/options
	run_said "$1" guide/install.md 'systemctl restart coordd'
	all_become_ready
}

# A unit of the test notes when its machine comes and goes.
reboot_one_at_a_time() {
	local i
	local -a before=()
	for i in 1 2 3; do
		save "$i" booted /usr/local/bin/booted
		save "$i" booted.service
		run_said "$i" guide/maintain.md 'systemctl enable booted'
		printf '%s\n' '[Unit]' After=coordd.service Before=booted.service '[Service]' Type=oneshot RemainAfterExit=yes \
			"ExecStart=sh -c 'echo up >>/shared/uptime'" "ExecStop=sh -c 'echo down >>/shared/uptime'" '[Install]' WantedBy=multi-user.target |
			write "$i" /etc/systemd/system/uptime.service
		at "$i" systemctl enable --now uptime
		before[i]=$(wc -l <"$work/booted$i/ends")
	done
	rm -f "$shared/uptime"
	wait_until 60 run 1 ready
	for i in 1 2 3; do
		run "$i" reboot &
	done
	for i in 1 2 3; do
		wait_until 120 reboots_are "$i" $((before[i] + 1))
	done
	all_become_ready
	wait_until 30 at 1 flock -n /mnt/coord/locks/reboot true
	expect_equal "down up down up down up" "$(xargs <"$shared/uptime")" "the order"
}
