#!/usr/bin/env bash
# run.sh - installs what is missing on Debian 12, builds, runs all tests, and prints a summary.
#
# There are two builds, both with warnings as errors: an optimised one with gcc, as users get it, and one
# with clang, ASan, UBSan and the costly assertions. Unit tests and fuzz corpora run on both. Hundreds of
# simulations run on the first build, and some on the second. Mount tests run on the second build, some of them
# smaller; those that depend on time or install coordfs run on the first instead. So does a third of the tests of locks,
# queues, values and programs with their mounts on clients; the commit decides which. The linters run once. They and the
# simulations use the processor time that the other tests leave.

set -euo pipefail

cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."
# shellcheck source=etc/cluster/deps.sh
. etc/cluster/deps.sh

usage() {
	cat <<'TEXT'
usage: tests/run.sh [quick|unit|sim|fuzz|mount|kernel|lint|all] [NAME]

Installs what is missing, builds, runs the tests (all of them without an argument; NAME picks one of
its kind) and prints a line for each: ok, not ok or skip. Ends with the names of the skipped
and the failed tests, "N passed, N failed", and status 0 if none failed. What a test said is shown if it
fails.

"quick" needs only the packages of the build, and takes under three minutes after it: the unit tests,
short simulations, and a few mount tests.

"kernel" runs mount tests under Debian's kernel package in QEMU: without NAME, those of locks, queues,
values and takeover, which takes hours. "all" runs a few of them, as the mount test debian_kernel.

environment:
  COORDFS_BUILD     test this build directory as it is: install, configure and build nothing
  COORDFS_SLOT      mount tests choose ports by it: another number for each run at the same time (default 0)
  COORDFS_JOBS      so many mount tests run at a time (default: three more than there are processors, at most 32)
  COORDFS_SLOW      the limits of the mount tests are multiplied by it (default: about 4 for each test that shares
                    a processor, under sanitizers 2 more)
  COORDFS_CASES     mount tests run only the cases whose names match this regular expression
  COORDFS_KERNEL    see tests/kernel/vm.sh
  COORDFS_EXITS     see tests/mount/queues/queue_exits.sh
  COORDFS_KILLS, COORDFS_WAITERS, COORDFS_DELEGATIONS
                    see tests/mount/cluster/leader_kill.sh, many_waiters.sh, delegation.sh
  COORDFS_CRASHES, COORDFS_RESTARTS   see tests/mount/cluster/kill_mounted.sh, restart_mounted.sh
  COORDFS_OLDER     see tests/mount/cluster/upgrade.sh
  COORDFS_SCENARIOS, COORDFS_STRIDE   see tests/mount/cluster/kill_steps.sh
  COORDFS_LINK, COORDFS_LINK_MB   see tests/mount/cluster/slow_link.sh
  COORDFS_CATCH_UP_S  see tests/mount/cluster/catching_up.sh
  COORDFS_HANGS     see tests/mount/cluster/pause_node.sh
  COORDFS_CALLS, COORDFS_GRANTS, COORDFS_SEED   see tests/mount/locks/random_locks.sh
  COORDFS_SUITES    see tests/mount/programs/programs_npm.sh
  COORDFS_VALUES, COORDFS_VALUES_S, COORDFS_CLIENTS   see tests/mount/cache/cache_basic.sh, cache_coherence.sh
  COORDFS_BACKLOG_MIB  see tests/lib/backlog.sh
  COORDFS_LOAD_S    see tests/mount/store/store_load.sh, store_cluster.sh
  COORDFS_ON_CLIENTS  1: the test NAME of locks, queues, cache or programs runs on client mounts
  COORDFS_THIRD     0, 1, 2 or all: which of these tests the suite repeats on client mounts (default: the commit
                    decides); 'tests/run.sh mount on_clients' runs only the repetitions
  COORDFS_VANISH_S  see tests/mount/clients/vanishing_readers.sh
  COORDFS_FARM_*    see tests/mount/clients/farm.sh
  COORDFS_CONTAINERS, COORDFS_PODMAN   see tests/mount/cluster/containers.sh
  COORDFS_ROLLOUTS  see tests/mount/cluster/kubernetes.sh
TEXT
}

passed=0
failed=0
skipped=0
failures=()
skips=()
scratch=$(mktemp -d "${TMPDIR:-/var/tmp}/coordfs-run.XXXXXX")
chmod a+x "$scratch" # some tests run commands as other users
builds=()
PROCESSORS=$(nproc)
JOBS=${COORDFS_JOBS:-$((PROCESSORS < 30 ? PROCESSORS + 3 : 32))} # with more, the longest tests still take as long

export LC_ALL=C.UTF-8 # tests compare messages of the system

export ASAN_OPTIONS=${ASAN_OPTIONS:-detect_stack_use_after_return=1:strict_string_checks=1}
export UBSAN_OPTIONS=${UBSAN_OPTIONS:-print_stacktrace=1:halt_on_error=1}

ok() {
	echo "ok $*"
	passed=$((passed + 1))
}

not_ok() {
	echo "not ok $*"
	failed=$((failed + 1))
	failures+=("$*")
}

skip() {
	echo "skip $*"
	skipped=$((skipped + 1))
	skips+=("$*")
}

indent() { sed 's/^/  /'; }

# --- builds -------------------------------------------------------------------------------------

configure() { # DIR COMPILER OPTION...
	local dir=$1 compiler=$2
	shift 2

	if [ -f "$dir/build.ninja" ]; then
		meson configure "$dir" "$@"
	else
		env CC="$compiler" meson setup "$dir" "$@"
	fi
}

# Also checks that all generated files are declared as dependencies: if one is not, a first build fails on some
# machines.
build_gcc() {
	configure build-gcc "${CC:-gcc}" -Dwerror=true && ninja -C build-gcc && ninja -C build-gcc -t missingdeps
}

build_asan() {
	configure build-asan clang -Dwerror=true -Dparanoid=true -Db_lundef=false \
		-Db_sanitize=address,undefined && ninja -C build-asan
}

is_sanitized() { [[ $1 == *asan* ]]; }

# make_builds KIND...: makes the builds to be tested. A build that fails counts as a failed test, and is then left out.
make_builds() {
	local kind

	for kind in "$@"; do
		if "build_$kind" >"$scratch/out" 2>&1; then
			ok "build: $kind, without warnings"
			builds+=("build-$kind")
		else
			{ grep -E -A 8 'error:|FAILED:|ERROR:' "$scratch/out" || cat "$scratch/out"; } |
				tail -n 60 | indent
			not_ok "build: $kind, without warnings"
		fi
	done
}

# --- unit, sim, fuzz: tests that meson runs -----------------------------------------------------

# report_meson BUILD LOG: prints the results from meson's log, which has one JSON object for each test.
report_meson() {
	local label result test

	while IFS=$'\t' read -r label result test; do
		label+=", $1)"
		case $result in
		OK) ok "$label" ;;
		SKIP) skip "$label: $(jq -r '.stdout // ""' <<<"$test" | tail -n 1)" ;;
		*)
			jq -r '.stdout // "", .stderr // ""' <<<"$test" | tail -n 100 | indent
			not_ok "$label: $result"
			;;
		esac
	done < <(jq -r '"\(.name | sub("^[^:]*:"; "") | sub(" / "; ": ")) (\(.duration * 10 | round / 10) s\t\(.result)\t\(tojson)"' "$2")
}

# meson_tests SUITE NAME [OPTION...]: runs the tests on every build; meson_report prints the results. The time limits are
# only for tests that hang: on a busy machine any test may take many times as long as usual.
meson_tests() {
	local build rc
	local -a names

	for build in ${builds[@]+"${builds[@]}"}; do
		names=()
		if [ -n "$2" ]; then
			read -r -a names <<<"$2"
		elif [ "$1" = sim ] && is_sanitized "$build"; then
			names=(sim_scenarios sim_seeds) # the other seeds run without sanitizers
		fi
		rm -f "$build/meson-logs/$1"*.json # meson appends the name of a wrapper
		rc=0
		meson test -C "$build" --no-rebuild --suite "$1" --logbase "$1" --timeout-multiplier 20 "${@:3}" \
			${names[@]+"${names[@]}"} >"$scratch/$1-${build//\//_}.out" 2>&1 || rc=$?
		echo "$rc" >"$scratch/$1-${build//\//_}.rc"
	done
}

meson_report() { # SUITE
	local build before out log

	for build in ${builds[@]+"${builds[@]}"}; do
		out=$scratch/$1-${build//\//_}
		before=$failed
		log=$(echo "$build/meson-logs/$1"*.json)
		if [ -s "$out.rc" ] && [ -s "$log" ]; then
			report_meson "$build" "$log"
		fi
		if [ "$failed" = "$before" ] && { [ "$(cat "$out.rc" 2>/dev/null)" != 0 ] || [ ! -s "$log" ]; }; then
			tail -n 100 "$out.out" | indent
			not_ok "$1: meson test did not run all tests ($build)"
		fi
	done
}

run_meson() { # SUITE NAME
	meson_tests "$1" "$2"
	meson_report "$1"
}

# --- mount --------------------------------------------------------------------------------------

# sweep DIR: removes the processes (by pid) and mounts below DIR that a killed test has left.
sweep() {
	local cmdline pid target
	local -a targets

	while read -r cmdline; do
		pid=${cmdline#/proc/}
		kill -KILL "${pid%/cmdline}" 2>/dev/null || true # it may have ended already
	done < <(grep -l -s -z -F -f <(echo "$1/") -- /proc/[0-9]*/cmdline)
	# The list is read before the first unmount, which changes it.
	mapfile -t targets < <(awk '{print $5}' /proc/self/mountinfo)
	for target in ${targets[@]+"${targets[@]}"}; do
		if [[ $target == "$1"/* ]]; then
			umount -l "$target" 2>/dev/null || fusermount3 -uz "$target" ||
				echo "$target stays mounted" >&2
		fi
	done
}

# mount_test SLOT BUILD FILE [clients]: runs one test in the directory of its slot. Its output and status go to files there.
mount_test() {
	local dir=$scratch/mount$1 slow=$((JOBS > 1 ? 4 * ((JOBS + PROCESSORS - 2) / PROCESSORS) : 4)) rc=0 began=$SECONDS
	local -a sizes=()

	if is_sanitized "$2"; then
		slow=$((slow + 2))
	fi
	if is_sanitized "$2" || [ -n "${4:-}" ]; then
		sizes=(COORDFS_KILLS="${COORDFS_KILLS:-3}" COORDFS_WAITERS="${COORDFS_WAITERS:-2000}"
			COORDFS_DELEGATIONS="${COORDFS_DELEGATIONS:-2000}"
			COORDFS_SUITES="${COORDFS_SUITES:-check release sync}")
	fi
	[ -z "${4:-}" ] || sizes+=(COORDFS_ON_CLIENTS=1)
	slow=${COORDFS_SLOW:-$slow}
	env COORDFS_BUILD="$2" COORDFS_SLOW="$slow" COORDFS_SLOT=$((${COORDFS_SLOT:-0} + $1)) TMPDIR="$dir" \
		${sizes[@]+"${sizes[@]}"} timeout -k 10 $((600 * slow)) "$3" </dev/null >"$dir.out" 2>&1 || rc=$?
	echo "$rc $((SECONDS - began))" >"$dir.rc"
}

# mount_label LABEL BUILD: adds the build to the label of a case, which may end with a time: "NAME (3.2 s)".
mount_label() {
	case $1 in
	*" s)") echo "mount: ${1%)}, $2)" ;;
	*) echo "mount: $1 ($2)" ;;
	esac
}

# mount_report SLOT BUILD FILE [clients]: prints the results of a mount test. A status other than 0 without a failed case
# also counts as a failure.
mount_report() {
	local dir=$scratch/mount$1 name line rc took before=$failed
	local on=${4:+clients_}
	name=$on$(basename "$3" .sh)

	while IFS= read -r line; do
		case $line in
		"ok "*) ok "$(mount_label "$on${line#ok }" "$2")" ;;
		"not ok "*) not_ok "$(mount_label "$on${line#not ok }" "$2")" ;;
		"skip "*) skip "$(mount_label "$on${line#skip }" "$2")" ;;
		*) echo "$line" ;;
		esac
	done <"$dir.out"
	read -r rc took <"$dir.rc"
	if [ "$rc" != 0 ] && [ "$failed" = "$before" ]; then
		not_ok "mount: $name ended with status $rc ($2)"
	fi
	echo "  $name: $took s"
	sweep "$dir"
	rm -rf --one-file-system "$dir" "$dir.out" "$dir.rc" || true # the directory of all tests goes at the end
}

# Mount tests that run on the first build, because they depend on the time that things take, or because they install,
# measure, or start it as users do or very often. All others run on the second. A test that is asked for by name runs on both.
UNSANITIZED=" api_crowd cache_coherence cache_pages delegation leader_kill many_waiters partition queue_failover queue_readers queue_workers"
UNSANITIZED+=" benchmarks containers debian_kernel kill_steps kubernetes mount_cluster readme_tour upgrade "

# Those of "quick", which use no program beyond the packages of the build.
QUICK="as_a_file cache_pages flock_basic forced queue_dead queue_order views"

# The mount tests that take longest. They begin first, so that none of them runs alone at the end.
LONGEST="containers package debian_kernel kill_steps kubernetes store_cache queue_repair dashboard delegation cache_coherence cache_basic"
LONGEST+=" store_queues mount_cluster queue_programs coordctl options problems"

# These tests build coordfs, which keeps processors busy for minutes, so they get at most half of the processors.
HEAVY=" containers package upgrade "

# mount_files NAME: prints the files of this test or folder, or of all tests if NAME is empty.
mount_files() {
	local name file

	if [ -d "tests/mount/${1:-.}" ] && [ -n "$1" ]; then
		printf '%s\n' "tests/mount/$1"/*.sh
		return
	fi
	for name in ${1:-$LONGEST}; do
		printf '%s\n' tests/mount/*/"$name.sh"
	done
	[ -z "$1" ] || return 0
	for file in tests/mount/*/*.sh; do
		[[ " $LONGEST " == *" $(basename "$file" .sh) "* ]] || echo "$file"
	done
}

# Prints the files of the tests that are repeated on client mounts. Sources without git choose by their changelog.
client_files() {
	local third=${COORDFS_THIRD:-} file i=0

	if [ -z "$third" ]; then
		third=$({ git rev-parse HEAD 2>/dev/null || cat CHANGELOG.md; } | cksum | awk '{print $1 % 3}')
	fi
	for file in tests/mount/{cache,queues,locks,programs}/*.sh; do
		if [ "$third" = all ] || [ "$third" = $((i++ % 3)) ]; then
			echo "$file"
		fi
	done
}

# is_left_out BUILD FILE NAME: is this test skipped on this build? No test is if there is only one build, or if the
# user has asked for this test.
is_left_out() {
	[ -z "$3" ] && [ "${#builds[@]}" -gt 1 ] || return 1
	if is_sanitized "$1"; then
		[[ $UNSANITIZED == *" $(basename "$2" .sh) "* ]]
	else
		[[ $UNSANITIZED != *" $(basename "$2" .sh) "* ]]
	fi
}

is_heavy() { [[ $HEAVY == *" $(basename "$1" .sh) "* ]]; } # FILE

# run_mount NAME: runs the mount tests, JOBS at a time, because they mostly wait.
run_mount() {
	local build file slot pid heavy_free=$(((PROCESSORS + 1) / 2))
	local -a free=() test=() heavy=() light=()

	for ((slot = 0; slot < JOBS; slot++)); do
		free+=("$slot")
	done
	for file in $([ "$1" = on_clients ] || mount_files "$1"); do
		if [ ! -e "$file" ]; then
			not_ok "mount: no such test, $file"
			continue
		fi
		for build in ${builds[@]+"${builds[@]}"}; do
			if is_left_out "$build" "$file" "$1"; then
				continue
			elif is_heavy "$file"; then
				heavy+=("$build $file")
			else
				light+=("$build $file")
			fi
		done
	done
	if [ "${#builds[@]}" != 0 ] && [[ $1 == @(|on_clients) ]]; then
		for file in $(client_files); do
			light+=("${builds[0]} $file clients")
		done
	fi
	while ((${#heavy[@]} + ${#light[@]} + ${#test[@]} > 0)); do
		if ((${#free[@]} > 0 && ${#heavy[@]} > 0 && heavy_free > 0)); then
			mount_start "${heavy[0]}"
			heavy=("${heavy[@]:1}")
			heavy_free=$((heavy_free - 1))
		elif ((${#free[@]} > 0 && ${#light[@]} > 0)); then
			mount_start "${light[0]}"
			light=("${light[@]:1}")
		else
			mount_wait
		fi
	done
}

# mount_start "BUILD FILE [clients]": starts a test for run_mount, in a free slot.
mount_start() {
	slot=${free[-1]}
	unset 'free[-1]'
	mkdir "$scratch/mount$slot"
	chmod a+x "$scratch/mount$slot"
	# shellcheck disable=SC2086 # several words
	mount_test "$slot" $1 &
	test[$!]="$slot $1"
}

# Waits until one of run_mount's tests has ended, and reports it.
mount_wait() {
	local on

	wait -n -p pid "${!test[@]}" || true # its status is in a file
	read -r slot build file on <<<"${test[$pid]}"
	mount_report "$slot" "$build" "$file" "$on"
	free+=("$slot")
	if is_heavy "$file"; then
		heavy_free=$((heavy_free + 1))
	fi
	unset "test[$pid]"
}

# --- kernel -------------------------------------------------------------------------------------

TAKEOVER="api_takeover guard kill_mounted one_processor restart_mounted restart_resume"

# run_kernel NAME: runs this script again in the virtual machine. That run prints the results and the summary.
run_kernel() {
	local tests=${1:-$TAKEOVER $(basename -s .sh tests/mount/{locks,queues,cache}/*.sh)}

	COORDFS_BUILD=${builds[0]} COORDFS_JOBS=${COORDFS_JOBS:-1} tests/kernel/vm.sh tests/run.sh mount "$tests"
}

# --- lint ---------------------------------------------------------------------------------------

manual_is_clean() {
	local said

	said=$(MANROFFSEQ='' man --warnings -E UTF-8 -l -Tutf8 -Z "$1" 2>&1 >/dev/null)
	echo "$said"
	[ -z "$said" ]
}

# Without this, a test that nobody has listed would never run.
test_is_listed() {
	local name=${1#./tests/unit/}

	grep -q "\['${name%_test.c}'" tests/unit/meson.build || {
		echo "tests/unit/meson.build does not list it"
		return 1
	}
}

# Debian's eslint does not find its modules if node is not Debian's.
eslint_is_clean() { NODE_PATH=/usr/share/nodejs eslint --format unix "$1"; }

# Checks the types of a page's script and of all that it imports.
types_fit() {
	tsc --allowJs --checkJs --noEmit --strict --target es2022 --module es2022 --moduleResolution node \
		--lib es2022,dom,dom.iterable "$1"
}

# Tests have no types: they would be longer, and fail as soon as something is wrong.
python_is_clean() {
	flake8 "$1" && { [[ $1 == ./tests/* ]] || mypy --strict --cache-dir=/dev/null "$1"; }
}

lint_file() {
	[[ $1 != *_test.c ]] || test_is_listed "$1" || return 1
	[[ $1 != */dispatch.c ]] || python3 -S tests/repeatable.py || return 1
	[[ $1 != */fs_internal.h ]] || python3 -S tests/calls.py "${builds[0]:-}" || return 1
	case $1 in
	*.sh | ./.ci/run) shellcheck -x "$1" ;;
	*.[ch]) clang-format --dry-run --Werror "$1" && python3 -S tests/includes.py "$1" ;;
	*.py) python_is_clean "$1" ;;
	*/dashboard.js) eslint_is_clean "$1" && types_fit "$1" ;;
	*.js) eslint_is_clean "$1" ;;
	*.[158]) manual_is_clean "$1" ;;
	*.md) tests/lib/markdown.py "$1" ;;
	esac
}

# lint NAME: checks the files whose path contains NAME; lint_report prints the results.
lint() {
	local i
	local -a files

	find . -type d \( -name .git -o -path './build*' -o -path ./cluster \) -prune -o \
		-type f \( -name '*.sh' -o -path ./.ci/run -o -name '*.[ch158]' -o -name '*.py' -o -name '*.js' -o -name '*.md' \) -print |
		{ grep -F -- "$1" || true; } | sort >"$scratch/lint.files"
	mapfile -t files <"$scratch/lint.files"
	for i in "${!files[@]}"; do
		[ "$i" -lt "$PROCESSORS" ] || wait -n || true # its status is in a file
		(lint_file "${files[i]}" >"$scratch/lint$i" 2>&1 && touch "$scratch/lint$i.ok") &
	done
	wait
}

lint_report() { # NAME
	local i out
	local -a files

	mapfile -t files <"$scratch/lint.files"
	for i in "${!files[@]}"; do
		out=$scratch/lint$i
		if [ -e "$out.ok" ]; then
			ok "lint: ${files[i]#./}"
		else
			{ tail -n 100 "$out" 2>&1 || true; } | indent # there is no output if the check never began
			not_ok "lint: ${files[i]#./}"
		fi
	done
	if [ "${#files[@]}" = 0 ]; then
		not_ok "lint: no file to check is called $1"
	fi
}

# tidy NAME: runs clang-tidy on the C files whose path contains NAME, with the options of the first build. Generated
# files are left out, and a file that several targets compile is checked once. .clang-tidy lists the checks.
tidy() {
	local dir=$scratch/tidy

	mkdir "$dir"
	jq 'unique_by(.file)' "${builds[0]:-}/compile_commands.json" >"$dir/compile_commands.json" &&
		jq -r '.[] | "\(.directory)/\(.file)"' "$dir/compile_commands.json" | xargs realpath --relative-to=. |
		grep -v -e '^build' -e '^\.\.' | { grep -F -- "$1" || true; } >"$dir/files" &&
		xargs -a "$dir/files" -r -n 8 -P "$PROCESSORS" clang-tidy --quiet -p "$dir" && touch "$dir/ok"
}

tidy_report() {
	if [ -e "$scratch/tidy/ok" ]; then
		[ ! -s "$scratch/tidy/files" ] || ok "lint: clang-tidy, $(wc -l <"$scratch/tidy/files") files"
	else
		grep -v 'warnings generated' "$scratch/tidy.out" | tail -n 100 | indent
		not_ok "lint: clang-tidy"
	fi
}

# --- all ----------------------------------------------------------------------------------------

cleanup() {
	local job pid
	local -a tests=()

	trap '' INT TERM # this takes no longer than the 10 seconds of mount_test()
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
trap 'exit 130' INT TERM

run() { # KIND NAME
	case $1 in
	unit | sim | fuzz) run_meson "$1" "$2" ;;
	quick)
		run_meson unit ""
		run_meson sim "sim_scenarios sim_seeds"
		run_mount "$QUICK"
		;;
	mount) run_mount "$2" ;;
	lint)
		lint "$2"
		lint_report "$2"
		tidy "$2" >"$scratch/tidy.out" 2>&1 || true
		tidy_report
		;;
	all) run_all ;;
	esac
}

# Linters and simulations need processors but no exact timing, and the other tests the opposite, so all run together.
run_all() {
	local linting simulations

	(
		renice -n 19 -p "$BASHPID" >/dev/null
		lint ""
		tidy "" >"$scratch/tidy.out" 2>&1
	) &
	linting=$!
	run_meson unit ""
	run_meson fuzz ""
	(renice -n 19 -p "$BASHPID" >/dev/null && meson_tests sim "" --wrapper "${PWD@Q}/tests/lib/idle.sh") &
	simulations=$!
	run_mount ""
	wait "$simulations" "$linting" 2>/dev/null || true # bash forgets a child that has ended long ago
	meson_report sim
	lint_report ""
	tidy_report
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
	local kind=${1:-all} name=${2:-}

	case $kind in
	-h | --help)
		usage
		exit 0
		;;
	quick | unit | sim | fuzz | mount | kernel | lint | all) ;;
	*)
		usage >&2
		exit 2
		;;
	esac
	if [[ ${COORDFS_THIRD:-} != @(|0|1|2|all) ]]; then
		echo "COORDFS_THIRD must be 0, 1, 2 or all" >&2
		exit 2
	fi
	if [ -n "${COORDFS_BUILD:-}" ]; then
		builds=("$COORDFS_BUILD")
	elif [ "$kind" = quick ]; then
		# shellcheck disable=SC2046 # an empty result must give no argument
		deps_install $(deps_compiler) "${DEPS_BUILD[@]}" || exit 1
		make_builds gcc
	else
		# shellcheck disable=SC2046 # an empty result must give no argument
		deps_install $(deps_compiler) $(deps_node) "${DEPS_BUILD[@]}" "${DEPS_TEST[@]}" || exit 1
		if [ "$kind" = lint ] || [ "$kind" = kernel ]; then
			make_builds gcc # lint needs it for clang-tidy
		else
			make_builds gcc asan
		fi
	fi
	if [ "$kind" = kernel ] && [ "$failed" = 0 ]; then
		run_kernel "$name"
		return
	fi
	use_system_python
	run "$kind" "$name"
	[ "$skipped" = 0 ] || printf 'skipped: %s\n' "${skips[@]}"
	[ "$failed" = 0 ] || printf 'failed: %s\n' "${failures[@]}"
	if [ "$skipped" != 0 ]; then
		echo "$passed passed, $failed failed, $skipped skipped"
	else
		echo "$passed passed, $failed failed"
	fi
	[ "$failed" = 0 ] && [ $((passed + skipped)) != 0 ]
}

main "$@"
