#!/usr/bin/env bash
# default_container.sh - the README's two commands work in podman with its defaults, on this machine's programs and build.
# clean_container.sh also lets them install and build.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/mount/lists.sh
. "$SOURCE/tests/mount/lists.sh"

CONTAINER=$SOURCE/tests/lib/container.sh
[ "$(id -u)" = 0 ] || skip_all "not root"
need_fuse
command -v podman >/dev/null || skip_all "no podman"
# shellcheck disable=SC2034 # for watchdog.sh
CASE_S=$((3 * CASE_S))
export COORDFS_BUILD=$BUILD COORDFS_JOBS=2
export -n COORDFS_CASES

# passes OBSTACLE COMMAND...: the command is a run of tests, which skips some because of the obstacle.
passes() {
	"${@:2}" >"$work/said" 2>&1 || { grep -B 50 '^not ok' "$work/said" && false; }
	tail -n 2 "$work/said" | grep -x "skipped: [0-9]* tests and cases that need mounts, because $1."
}

# no_mount runs the first command.
the_tests_run_on_a_cluster_without_mounts() {
	local name
	passes "there is no /dev/fuse here" "$CONTAINER" "$SOURCE/tests/run.sh" mount "$WITHOUT_MOUNTS flock_basic"
	for name in $WITHOUT_MOUNTS; do
		grep "^ok mount: $name:" "$work/said" | grep -v 'the cluster goes down'
	done
}

the_device_without_the_right_to_mount_fails_no_test() {
	passes "the capability SYS_ADMIN is missing" "$CONTAINER" --device=/dev/fuse "$SOURCE/tests/run.sh" mount "coordctl_once partition problems"
}

# The other unit tests are of the core, which asks nothing of the system.
unit_tests_that_use_the_system_pass() {
	local names
	names=$(basename -s _test.c "$SOURCE"/tests/unit/{fs,input,io}/*_test.c | xargs)
	cat "$SOURCE"/.ci/expected-{,container-}skips >"$work/skips"
	"$CONTAINER" "--volume=$work/skips:/skips" --env=COORDFS_EXPECTED_SKIPS=/skips --env=CRON_STORIES=1 tests/run.sh unit "$names" >"$work/said" 2>&1 ||
		{ grep -B 50 '^not ok' "$work/said" && false; }
	grep '^ok unit: task ' "$work/said"
}

# These look at other processes, or change their user.
unit_tests_pass_as_a_user() { "$CONTAINER" --user=nobody tests/run.sh unit "task exits guard guard_socket journal_file"; }

the_first_command_works_as_a_user() {
	"$CONTAINER" --user=nobody --workdir=/var/tmp "$SOURCE/tests/lib/first_command.sh" "$SOURCE/mount-cluster.sh"
}

# with_sudo [OPTION...] COMMAND...: runs the command in a container, as a user who has sudo.
with_sudo() {
	command -v sudo || skip "no sudo"
	printf '%s\n' 'Defaults !fqdn, env_keep += "COORDFS_*"' 'nobody ALL=(ALL) NOPASSWD: ALL' >"$work/sudoers"
	"$CONTAINER" --user=nobody --workdir=/var/tmp "--volume=$work/sudoers:/etc/sudoers" "$@"
}

the_printed_commands_work_after_sudo() { with_sudo "$SOURCE/tests/lib/first_command.sh" sudo "$SOURCE/mount-cluster.sh"; }

the_printed_commands_work_after_sudo_with_mounts() {
	with_sudo --device=/dev/fuse --cap-add=SYS_ADMIN,SYS_PTRACE --security-opt=apparmor=unconfined \
		"$SOURCE/tests/lib/first_command.sh" sudo "$SOURCE/mount-cluster.sh" >"$work/said"
	grep -x 'mine now' "$work/said"
}

a_call_that_lacks_sudo_prints_one_that_works() {
	# shellcheck disable=SC2016 # the inner shell expands it
	with_sudo bash -exc '
		sudo "$0" -n 1 --dir "a b"
		for call in status "pause 1" "resume 1" "stop 1" "start 1" down ""; do
			"$0" $call --dir "a b" 2>said && exit 1
			advice=$(sed -n "s/.* belongs to another user. Run: //p" said)
			eval "${advice:?}"
		done' "$SOURCE/mount-cluster.sh"
}

init_refuses_with_advice_that_works() {
	# shellcheck disable=SC2016 # the inner shell expands it
	PATH=$BUILD:$PATH timeout $((30 * SLOW)) "$CONTAINER" --workdir=/var/tmp bash -exc '
		coordctl init 2>said && exit 1
		grep -e "docker run --device /dev/fuse" said
		test ! -e /var/lib/coordfs
		eval "$(tail -n 2 said)"
		until coordctl --socket node/http.sock lock run -n first true; do kill -0 $!; sleep 0.1; done'
}

run_cases \
	the_tests_run_on_a_cluster_without_mounts \
	the_device_without_the_right_to_mount_fails_no_test \
	unit_tests_that_use_the_system_pass \
	unit_tests_pass_as_a_user \
	the_first_command_works_as_a_user \
	the_printed_commands_work_after_sudo \
	the_printed_commands_work_after_sudo_with_mounts \
	a_call_that_lacks_sudo_prints_one_that_works \
	init_refuses_with_advice_that_works
