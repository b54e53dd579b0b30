#!/usr/bin/env bash
# run.sh - installs what is missing on Debian, builds, runs tests, and prints a summary.
#
# The short tests use the build of mount-cluster.sh, optimised as users get it: unit tests, fuzz corpora, a few simulations, some
# mount tests of every feature, and the fast linters. The long tests add the generated histories, the other simulations and mount
# tests, and the slow linters. They also make a build with clang, ASan, UBSan and the costly assertions, for the unit tests
# and some mount tests of each part. Before a release, nearly all mount tests run on that build too, and so do those that
# take minutes. tests/mount/lists.sh says which mount test runs where. The parts of this script are in tests/runner/.
#
# Each version of a compiler or a linter has other complaints. So they count only with the versions of CI: see
# COORDFS_STRICT.

set -euo pipefail

cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."
# shellcheck source=etc/cluster/deps.sh
. etc/cluster/deps.sh
# shellcheck source=etc/cluster/fuse.sh
. etc/cluster/fuse.sh
# shellcheck source=tests/mount/lists.sh
. tests/mount/lists.sh

usage() {
	cat <<'TEXT'
usage: tests/run.sh [long|all|release|seeds|quick|kubernetes]
       tests/run.sh changed [COMMIT]
       tests/run.sh unit|sim|fuzz|mount|released|kernel|lint|coverage [NAME]
       tests/run.sh histories [--minutes N | --seed N]
       tests/run.sh soak MINUTES [--every SECONDS] [--seed N]

Installs what is missing, builds, runs the tests and prints a line for each: ok, not ok or skip. Ends with
the five slowest tests, the skipped and the failed ones, "N passed, N failed", and status 0 if none failed.
What a test said is shown if it fails. Twice a minute, a line says what is running. A unit test that
hangs is ended within three minutes, plus the time in which it waits for a processor.

Without an argument, it runs the short tests. "long" runs the generated histories, the slow linters, and
most other simulations and mount tests. It also runs the unit tests and some mount tests under sanitizers, and
repeats a few on client mounts. "all" runs the short and then the long tests, as CI does. A kind runs all its
tests, or the one called NAME.

Where nothing can be mounted, as in a container with Docker's defaults, the tests of the API, cron and
coordctl run on nodes without mounts, and the cases that need a mount are skipped.

"release" is "all" with the rest, and takes hours on two cores: the package, containers, an old kernel, the
longest fault tests, more histories, and the simulator's planted bugs. Nearly all mount tests also run under
sanitizers, all those of locks, queues, values and programs on client mounts, and those of queues and values
on Redis. Called again, it goes on where it was stopped: a test that has passed is not repeated while the
programs and the test are unchanged. Its last lines name the tests that are left.

"seeds" runs what depends on a seed with new ones, in about an hour: the unit tests, simulations, generated
histories and some mount tests. "release" draws a seed for its unit and mount tests. All others have fixed seeds.

"changed" runs each mount test that was added or edited since COMMIT twenty times, beside a busy loop. The default
is the branch's upstream.

"released" runs the mount tests of the last release, from the history of git, against the new programs, as
"release" does too. Only the cases in tests/release/differences.txt may fail.

"quick" needs only the packages of the build, and takes under three minutes after it: the unit tests,
short simulations, and a few mount tests.

"histories" runs generated calls and faults on a real cluster, and checks them against docs/reference/contract.md.
It needs root. Without arguments it runs fixed seeds for about 15 minutes on two cores, as "long" does.
--minutes N draws new seeds for N minutes, and --seed N repeats one.

"soak" upgrades one cluster from the last release, and keeps it under load for MINUTES, with a fault each minute.
It fails if anything confirmed is lost, or if memory, descriptors or disk grow. It needs root, and is not in CI.

"coverage" runs the tests of CI, or the mount test NAME, on a build with counters. It prints totals for each
folder, and lists the lines and branches that were never reached in build-coverage/unreached.txt.

"kubernetes" tests the Helm chart in a Kubernetes of two nodes, which it starts itself. It needs root, cgroup v1,
and micromamba or the programs of Kubernetes on PATH. "long" only renders the chart.

"kernel" runs mount tests under Debian's kernel package in QEMU: without NAME, those of locks, queues,
values and takeover, which takes hours. "release" runs a few of them, as the mount test debian_kernel.

environment:
  COORDFS_BUILD     test this build directory as it is: install, configure and build nothing
  COORDFS_STRICT    1: a warning of what is compiled is a failure, and the linters run. 0: warnings are only
                    shown, and the linters run only for "lint" (default: 1 on Debian 12 for x86-64 without CC and
                    CFLAGS, as in CI)
  COORDFS_EXPECTED_SKIPS  a file such as .ci/expected-skips: a skip for any other reason is a failure
  COORDFS_SLOT      mount tests choose ports by it: another number for each run at the same time (default 0)
  COORDFS_JOBS      so many mount tests run at a time (default: three more than there are processors, five
                    more in a whole suite, at most 32; in "long" up to twice as many while processors are idle)
  COORDFS_SLOW      the limits of the mount tests are multiplied by it (default: about 4 for each test that shares
                    a processor, under sanitizers 2 more)
  COORDFS_SEED      of the mount tests (default 1)
  COORDFS_SIMULATIONS, COORDFS_HISTORIES_MINUTES   so many new seeds has "seeds" (default 500, and 30 minutes)
  COORDFS_CASES     mount tests run only the cases whose names match this regular expression
  COORDFS_CASE_S    a case of a mount test that takes longer has hung: see tests/lib/watchdog.sh
  COORDFS_RELEASE   "released" takes its tests from this commit (default: the last release)
  COORDFS_KERNEL    see tests/kernel/vm.sh
  COORDFS_EXITS     see tests/mount/queues/queue_exits.sh
  COORDFS_KILLS, COORDFS_WAITERS, COORDFS_DELEGATIONS
                    see tests/mount/cluster/leader_kill.sh, many_waiters.sh, delegation.sh
  COORDFS_CRASHES, COORDFS_RESTARTS   see tests/mount/cluster/kill_mounted.sh, restart_mounted.sh
  COORDFS_ROLLBACKS  see tests/mount/cluster/supervisor.sh, kubernetes.sh
  COORDFS_READER_KILLS  see tests/mount/cluster/kill_notifier.sh
  COORDFS_INSTALL, COORDFS_DAYS, COORDFS_ROOT   see tests/mount/tools/manual.sh, week.sh, tests/lib/blocks.sh
  COORDFS_OLDER     see tests/mount/cluster/upgrade.sh
  COORDFS_SCENARIOS, COORDFS_STRIDE   see tests/mount/cluster/kill_steps.sh, tests/mount/inotify/inotify_kills.sh
  COORDFS_KINDS     see tests/mount/cluster/blocked_programs.sh
  COORDFS_LINK, COORDFS_LINK_MB   see tests/mount/cluster/slow_link.sh
  COORDFS_CATCH_UP_S  see tests/mount/cluster/catching_up.sh
  COORDFS_HANGS     see tests/mount/cluster/pause_node.sh
  COORDFS_CALLS, COORDFS_GRANTS   see tests/mount/locks/random_locks.sh
  COORDFS_SUITES    see tests/mount/programs/programs_npm.sh
  COORDFS_VALUES, COORDFS_VALUES_S, COORDFS_CLIENTS   see tests/mount/cache/cache_basic.sh, cache_coherence.sh
  COORDFS_BACKLOG_MIB  see tests/lib/backlog.sh
  COORDFS_LOAD_S    see tests/mount/store/store_load.sh, store_cluster.sh
  COORDFS_ON_CLIENTS  1: the test NAME of locks, queues, cache or programs runs on client mounts;
                    'tests/run.sh mount on_clients' runs all of them there
  COORDFS_VANISH_S  see tests/mount/clients/vanishing_readers.sh
  COORDFS_FARM_*    see tests/mount/clients/farm.sh
  COORDFS_CONTAINERS, COORDFS_COMPILE, COORDFS_PODMAN   see tests/mount/cluster/containers.sh
  COORDFS_ROLLOUTS  see tests/mount/cluster/kubernetes.sh
TEXT
}

MOUNT_OBSTACLE=$(fuse_obstacle)
scratch=$(mktemp -d "${TMPDIR:-/var/tmp}/coordfs-run.XXXXXX")
chmod a+x "$scratch" # some tests run commands as other users
builds=()
PROCESSORS=$(nproc)
JOBS=${COORDFS_JOBS:-$((PROCESSORS < 30 ? PROCESSORS + 3 : 32))} # with more, the longest tests still take as long
SUITE_JOBS=${COORDFS_JOBS:-$((PROCESSORS < 28 ? PROCESSORS + 5 : 32))} # of a whole suite, most tests wait
SPARE_JOBS=$((SUITE_JOBS < 16 ? SUITE_JOBS : 0))                        # see run_mount
[ -z "${COORDFS_JOBS:-}" ] || SPARE_JOBS=0

STRICT=0
if [ "$(uname -m)${CC:-}${CFLAGS:-}${CPPFLAGS:-}" = x86_64 ] && grep -qsx VERSION_CODENAME=bookworm /etc/os-release; then
	STRICT=1
fi
STRICT=${COORDFS_STRICT:-$STRICT}

export LC_ALL=C.UTF-8 # tests compare messages of the system

export ASAN_OPTIONS=${ASAN_OPTIONS:-detect_stack_use_after_return=1:strict_string_checks=1}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1:halt_on_error=1}

# shellcheck source=tests/runner/results.sh
. tests/runner/results.sh
# shellcheck source=tests/runner/resume.sh
. tests/runner/resume.sh
# shellcheck source=tests/runner/progress.sh
. tests/runner/progress.sh
# shellcheck source=tests/runner/builds.sh
. tests/runner/builds.sh
# shellcheck source=tests/runner/meson.sh
. tests/runner/meson.sh
# shellcheck source=tests/runner/plans.sh
. tests/runner/plans.sh
# shellcheck source=tests/runner/mount.sh
. tests/runner/mount.sh
# shellcheck source=tests/runner/histories.sh
. tests/runner/histories.sh
# shellcheck source=tests/runner/lint.sh
. tests/runner/lint.sh
# shellcheck source=tests/runner/coverage.sh
. tests/runner/coverage.sh
# shellcheck source=tests/runner/released.sh
. tests/runner/released.sh
# shellcheck source=tests/runner/seeds.sh
. tests/runner/seeds.sh
# shellcheck source=tests/runner/changed.sh
. tests/runner/changed.sh
# shellcheck source=tests/runner/suites.sh
. tests/runner/suites.sh

# --- kernel -------------------------------------------------------------------------------------

TAKEOVER="api_takeover guard kill_mounted one_processor restart_mounted restart_resume"

# run_kernel NAME: runs this script again in the virtual machine. That run prints the results and the summary.
run_kernel() {
	local tests=${1:-$TAKEOVER $(basename -s .sh tests/mount/{locks,queues,cache}/*.sh)}

	COORDFS_BUILD=${builds[0]} COORDFS_JOBS=${COORDFS_JOBS:-1} COORDFS_CASE_S=${COORDFS_CASE_S:-3600} \
		tests/kernel/vm.sh tests/run.sh mount "$tests"
}

# --- kubernetes ---------------------------------------------------------------------------------

# Debian lacks these programs. Without micromamba, the test looks for them on PATH, and names one that is missing.
install_kubernetes() {
	[ ! -x build-kubernetes/bin/kubelet ] && command -v micromamba >/dev/null || return 0
	echo "installing Kubernetes into build-kubernetes" >&2
	micromamba create -q -y -p "$PWD/build-kubernetes" --override-channels -c conda-forge \
		kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-helm etcd coredns >&2
}

run_kubernetes() {
	install_kubernetes || not_ok "kubernetes: micromamba cannot install it"
	run_mount "$JOBS" plan_named "helm_chart kubernetes"
	[ "$skipped" = 0 ] || not_ok "kubernetes: the chart was not tested in full"
}

# --- soak ---------------------------------------------------------------------------------------

run_soak() { # ARGUMENT...
	local older

	[ "${#builds[@]}" != 0 ] || return 0
	# shellcheck source=tests/lib/last_release.sh
	. tests/lib/last_release.sh
	if ! older=$(running "building the last release" last_release "${builds[0]}"); then
		not_ok "soak: the last release cannot be built; in a shallow clone, run git fetch --unshallow"
		return
	fi
	python3 -u tests/soak/main.py --build "${builds[0]}" --older "$older" "$@" </dev/null & # as a job, cleanup() ends it
	if wait $!; then
		ok "soak: $*"
	else
		not_ok "soak: $*"
	fi
}

# --- all ----------------------------------------------------------------------------------------

cleanup() {
	local job pid
	local -a tests=()

	trap '' INT TERM # this takes no longer than the 10 seconds of mount_test()
	progress_stop
	for job in $(jobs -p); do
		mapfile -t -O "${#tests[@]}" tests < <(pgrep -P "$job")
		kill "$job" 2>/dev/null || true # it may have ended already
	done
	for pid in ${tests[@]+"${tests[@]}"}; do
		kill "$pid" 2>/dev/null || true
	done
	for pid in ${tests[@]+"${tests[@]}"}; do
		timeout 20 tail -s 0.1 -f --pid="$pid" /dev/null || true # the tests clean up after themselves
	done
	sweep "$scratch"
	rm -rf --one-file-system "$scratch"
}
trap cleanup EXIT
trap '[ -z "$passed_file" ] || summary; exit 130' INT TERM

run() { # KIND NAME
	case $1 in
	unit | sim | fuzz) run_meson "$1" "$2" ;;
	quick)
		run_meson unit ""
		run_meson sim "$SHORT_SIMULATIONS"
		run_mount "$JOBS" plan_named "$QUICK"
		;;
	mount) run_mount "$JOBS" plan_named "$2" ;;
	released) running "the tests of the last release" run_released "$2" ;;
	lint) run_lint "$2" ;;
	coverage) run_coverage "$2" ;;
	kubernetes) run_kubernetes ;;
	short) run_short ;;
	long) run_long ;;
	release) run_release ;;
	seeds) run_seeds ;;
	changed) run_changed "$2" ;;
	esac
}

# install_for KIND: installs the packages that these tests need, beyond those of the build.
install_for() {
	local -a packages=()

	[ "$1" = quick ] || packages+=("${DEPS_TEST[@]}")
	[ "$1" = quick ] || command -v node >/dev/null || packages+=(nodejs)
	# shellcheck disable=SC2207 # names of packages
	[[ $1 == @(quick|short) ]] || packages+=($(deps_node) "${DEPS_PROGRAMS[@]}")
	# shellcheck disable=SC2207
	[[ $1 == @(quick|short|kubernetes) ]] || packages+=($(deps_runc) "${DEPS_LONG[@]}")
	[ "$1" != coverage ] || packages+=("${DEPS_COVERAGE[@]}")
	if ! running "installing packages" deps_install "${packages[@]}"; then
		! deps_have_apt || exit 1
		# Other systems than Debian do not have all programs of the tests.
		echo "going on: the tests that need these will fail or be skipped" >&2
	fi
	[[ $1 != @(all|long|release|seeds|changed|released|mount|histories|coverage) ]] || deps_unpack build-servers "${DEPS_UNPACKED[@]}" || true # their cases are skipped
}

# prepare KIND: installs the packages, and makes the builds, that these tests need. For "all", the build with
# sanitizers goes on during the short tests.
prepare() {
	if [ -n "${COORDFS_BUILD:-}" ]; then
		builds=("$COORDFS_BUILD")
		return
	fi
	# shellcheck disable=SC2046 # an empty result must give no argument
	running "installing packages" deps_install $(deps_compiler) "${DEPS_BUILD[@]}" || exit 1
	if [ "$1" = coverage ]; then
		install_for coverage
		build_start coverage
		build_report coverage
		return
	fi
	[[ $1 != @(release|sim) ]] || GCC_TARGETS+=(tests/sim/sim_planted)
	build_start gcc
	install_for "$1"
	build_report gcc
	case $1 in
	all) build_start asan idle ;;
	long | release | seeds | changed | unit | sim | fuzz | mount)
		build_start asan
		build_report asan
		;;
	esac
}

# The modules that the tests need are installed for the system's Python. A version manager's python3 also takes several
# times as long to start, and the tests start thousands.
use_system_python() {
	[ -x /usr/bin/python3 ] && [ ! /usr/bin/python3 -ef "$(command -v python3)" ] || return 0
	mkdir -m 755 "$scratch/bin"
	ln -s /usr/bin/python3 "$scratch/bin/"
	PATH=$scratch/bin:$PATH
}

main() {
	local kind=${1:-short} name=${2:-} part began=$SECONDS
	local -a parts=("$kind")

	case $kind in
	-h | --help)
		usage
		exit 0
		;;
	all) parts=(short long) ;;
	quick | short | long | release | seeds | changed | unit | sim | fuzz | mount | released | histories | soak | kernel | kubernetes | lint | coverage) ;;
	*)
		usage >&2
		exit 2
		;;
	esac
	progress_start
	prepare "$kind"
	if [ "$kind" = kernel ] && [ "$failed" = 0 ]; then
		run_kernel "$name"
		return
	fi
	use_system_python # only now: a build must not remember its link
	for part in "${parts[@]}"; do
		[ "$part" = short ] || [ -z "${building[asan]:-}" ] || build_report asan
		if [ "$part" = histories ]; then
			running histories run_histories "${@:2}"
		elif [ "$part" = soak ]; then
			run_soak "${@:2}"
		else
			run "$part" "$name"
		fi
		[[ $part != @(short|long|release) ]] || echo "the $part tests took $((SECONDS - began)) s"
		began=$SECONDS
	done
	progress_stop
	summary
	[ "$failed" = 0 ] && [ $((passed + skipped)) != 0 ]
}

main "$@"
