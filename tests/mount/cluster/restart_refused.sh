#!/usr/bin/env bash
# restart_refused.sh - a successor that could not serve the mount is refused with its reason, and the running coordd goes on.
#
#   COORDFS_OLDER  build directory of an older release: only tests a restart from that one; see upgrade.sh

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

libfuse=$(ldd "$BUILD/coordd" | awk '/libfuse3/ { print $3 }') || true
[ -n "$libfuse" ] || skip_all "coordd has libfuse built in"

# The installed program, libraries and policy, which the cases replace.
mkdir "$work/lib"
: >"$work/policy"
cp "${COORDFS_OLDER:-$BUILD}/coordd" "$work/coordd"
export COORDFS_COORDD=$work/coordd
LD_LIBRARY_PATH=$work/lib GNUTLS_SYSTEM_PRIORITY_FILE=$work/policy cluster_up 1 --ttl $((10 * SLOW))s
log=$cluster/node1/coordd.log

repair() {
	rm -f "$work"/lib/* "$work/coordd"
	: >"$work/policy"
	cp "$BUILD/coordd" "$work/coordd"
}

# This libfuse calls another function where it would call writev(), so its answers would not reach the journal.
install_a_libfuse_that_answers_otherwise() { LC_ALL=C sed 's/\x00writev\x00/\x00readv\x00\x00/' "$libfuse" >"$work/lib/${libfuse##*/}"; }

install_script() { rm "$work/coordd" && printf '#!/bin/sh\n%s\n' "$1" >"$work/coordd" && chmod +x "$work/coordd"; }

# is_refused REASON COMMAND...: after COMMAND, a restart fails with REASON, and a holder notices nothing.
is_refused() {
	local restarts
	repair
	hold holder 1 kept -r
	restarts=$(grep -c fs.mounted "$log")
	"${@:2}"
	expect_failure ctl restart 2>"$work/said"
	grep "cannot take over" "$work/said"
	grep "$1" "$work/said"
	grep "relay.refused .*$1" "$log"
	expect_status 1 flock -n "$(lock 1 kept)" true
	expect_failure told holder signal
	expect_equal "$restarts" "$(grep -c fs.mounted "$log")" "processes that have served"
	drop holder
}

a_libfuse_that_would_bypass_the_journal_is_refused() {
	is_refused "libfuse 3.* would bypass the journal" install_a_libfuse_that_answers_otherwise
}

a_library_that_does_not_load_is_refused() { is_refused "libfuse3.*file too short" touch "$work/lib/${libfuse##*/}"; }

forbid_ed25519() { printf '[overrides]\ndisabled-curve = ed25519\n' >"$work/policy"; }

a_policy_that_forbids_the_certificates_is_refused() { is_refused "forbids Ed25519" forbid_ed25519; }

a_program_that_crashes_or_is_missing_is_refused() {
	# shellcheck disable=SC2016 # the script expands it
	is_refused "ended with signal 9" install_script 'kill -KILL $$'
	is_refused "no such file" rm "$work/coordd"
}

a_program_that_hangs_is_refused() { is_refused "does not answer" install_script 'exec sleep 1000'; }

after_the_repair_the_restart_works() {
	repair
	hold holder 1 kept -r
	wait_until 20 ctl restart
	cmp "$BUILD/coordd" "/proc/$(node_pid 1)/exe"
	expect_status 1 flock -n "$(lock 1 kept)" true
	expect_failure told holder signal
}

nothing_is_mounted_with_such_a_libfuse() {
	repair
	install_a_libfuse_that_answers_otherwise
	LD_LIBRARY_PATH=$work/lib expect_status 1 timeout $((20 * SLOW)) coordd --dir "$work/other" --secret-file "$cluster/secret" \
		--http off --id 1 --peers "1=127.0.0.1:$((port + 8))" --mount "$work/other-tree" 2>"$work/said"
	grep "^coordd: .*would bypass the journal" "$work/said"
	expect_failure grep -F "$work/other-tree" /proc/self/mountinfo
}

# As when a pod is replaced by one of a bad image.
a_client_is_not_asked_to_hand_over_to_such_a_successor() {
	local servers pid first
	local -x COORDFS_CLIENT_TOKEN
	repair
	read -r _ _ _ servers COORDFS_CLIENT_TOKEN < <(ctl token --client | tail -n 1)
	local client=(coordd --dir "$cluster/nodec" --connect "$servers" --mount "$(mnt c)" --ttl $((10 * SLOW))s --take-over)
	mkdir "$cluster/nodec"
	"${client[@]}" 2>"$cluster/nodec/coordd.log" &
	first=$!
	trap 'kill $first && wait $first; case_cleanup' EXIT
	wait_until 20 test -S "$cluster/nodec/handover.sock"
	hold holder c stays -r
	pid=$(node_pid c)
	install_a_libfuse_that_answers_otherwise
	LD_LIBRARY_PATH=$work/lib expect_status 1 timeout $((20 * SLOW)) "${client[@]}" 2>"$work/said"
	grep "would bypass the journal" "$work/said"
	wait_until 10 grep "handover.declined .*would bypass the journal" "$cluster/nodec/coordd.log"
	expect_equal "$pid" "$(node_pid c)" "coordd"
	flock "$(lock c other)" true
	expect_status 1 flock -n "$(lock 1 stays)" true
	expect_failure told holder signal
	drop holder
	trap case_cleanup EXIT
	kill $first
	wait $first
	umount "$(mnt c)" 2>/dev/null || true # the cover of the mount point, where it cannot be made immutable
	chattr -f -i "$(mnt c)" || true
	rmdir "$(mnt c)"
}

cases=(a_libfuse_that_would_bypass_the_journal_is_refused a_policy_that_forbids_the_certificates_is_refused)
[ -n "${COORDFS_OLDER:-}" ] || cases+=(a_library_that_does_not_load_is_refused a_program_that_crashes_or_is_missing_is_refused
	a_program_that_hangs_is_refused nothing_is_mounted_with_such_a_libfuse a_client_is_not_asked_to_hand_over_to_such_a_successor)
run_cases "${cases[@]}" after_the_repair_the_restart_works
