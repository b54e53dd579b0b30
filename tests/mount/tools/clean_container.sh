#!/usr/bin/env bash
# clean_container.sh - the README's two commands, whole: in a clone of the last commit, on a minimal Debian in podman, where they
# install and build everything. default_container.sh has the part that CI has time for.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=etc/cluster/deps.sh
. "$SOURCE/etc/cluster/deps.sh"

[ "$(id -u)" = 0 ] || skip_all "not root"
need_fuse
command -v podman >/dev/null || skip_all "no podman"
git -C "$SOURCE" rev-parse HEAD >/dev/null 2>&1 || skip_all "not a git repository"
# shellcheck disable=SC2034 # for watchdog.sh
CASE_S=5400
root=$work/root

inside() { "$SOURCE/tests/lib/container.sh" --rootfs "$root" --workdir=/src "$@"; } # [OPTION...] COMMAND...

# new_system USER: makes a system like Debian's image, in which the user has sudo and the clone.
new_system() {
	rm -rf --one-file-system "$root"
	deps_debian_sources | sed 's/^deb-src/deb/' | mmdebstrap --quiet --variant=minbase --include=sudo --dpkgopt=force-unsafe-io \
		"$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" "$root" -
	printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$root/usr/sbin/policy-rc.d"
	[ "$1" = root ] || chroot "$root" useradd -m "$1"
	echo "$1 ALL=(ALL) NOPASSWD: ALL" >"$root/etc/sudoers.d/$1"
	git clone -q --no-hardlinks "$SOURCE" "$root/src"
	chroot "$root" chown -R "$1:" /src
}

programs_and_services() {
	stat -c '%n %i %y' "$root"/src/build/coord{d,ctl}
	find "$root/etc" -path '*/systemd/*.wants/*' -o -path '*/rc?.d/S*' | sort
}

# A container needs the machine's network to install packages. So its tests choose their ports by slots that no other test has.
both_commands_pass() { # OPTION...
	local before
	inside "$@" tests/lib/first_command.sh ./mount-cluster.sh
	before=$(programs_and_services)
	inside "$@" --env=COORDFS_SLOT=40 --env=COORDFS_JOBS=7 ./tests/run.sh >"$work/said" 2>&1 || { grep -B 50 '^not ok' "$work/said" && false; }
	tail -n 1 "$work/said" | grep -E '^[0-9]{3,} passed, 0 failed'
	expect_equal "$before" "$(programs_and_services)" "what the tests must leave alone"
	note "$(tail -n 1 "$work/said")"
}

both_commands_pass_as_a_user() {
	new_system alice
	both_commands_pass --network=host --user=alice
}

both_commands_pass_as_root() {
	new_system root
	both_commands_pass --network=host
}

# It has no network here, and uses the packages and builds of the case before. Some tests may fail: without KVM, a system call
# takes many times as long as on Linux.
both_commands_end_in_gvisor() {
	deps_install "${DEPS_GVISOR[@]}"
	rm -rf "$root/src/cluster"
	inside --gvisor --env=COORDFS_SLOW="$SLOW" tests/lib/first_command.sh ./mount-cluster.sh
	inside --gvisor ./tests/run.sh >"$work/said" 2>&1 || [ $? = 1 ]
	tail -n 1 "$work/said" | grep -E '^[0-9]{3,} passed, [0-9]+ failed'
	note "$(grep -E '^(failed: |[0-9]+ passed, )' "$work/said")"
}

run_cases both_commands_pass_as_a_user both_commands_pass_as_root both_commands_end_in_gvisor
