#!/usr/bin/env bash
# run.sh - installs what is missing on Debian, builds, runs tests, and prints a summary.
#
# The short tests need one optimised build with gcc, as users get it: unit tests, fuzz corpora, simulations, the mount
# tests of every feature, and the fast linters. The long tests add a build with clang, ASan, UBSan and the costly
# assertions, on which most of the short ones run again, some of them smaller. They also have the longest fault tests,
# those that install coordfs, the repeats on clients and on Redis, and the slow linters. tests/mount/lists.sh says which
# mount test runs where. Linters and simulations use the processor time that the other tests leave.
#
# Each version of a compiler or a linter has other complaints. So they count only with the versions of CI: see
# COORDFS_STRICT.

set -euo pipefail

cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/.."
# shellcheck source=etc/cluster/deps.sh
. etc/cluster/deps.sh
# shellcheck source=tests/mount/lists.sh
. tests/mount/lists.sh

usage() {
	cat <<'TEXT'
usage: tests/run.sh [long|all|quick|kubernetes]
       tests/run.sh unit|sim|fuzz|mount|kernel|lint [NAME]
       tests/run.sh histories [--minutes N | --seed N]

Installs what is missing, builds, runs the tests and prints a line for each: ok, not ok or skip. Ends with
the names of the skipped and the failed tests, "N passed, N failed", and status 0 if none failed. What a
test said is shown if it fails.

Without an argument, it runs the short tests. "long" runs the rest: sanitizers, slow linters, the longest
fault tests, repeats on clients and on Redis, the upgrade, the package, containers and an old kernel.
"all" runs the short and then the long tests. A kind runs all its tests, or the one called NAME.

"quick" needs only the packages of the build, and takes under three minutes after it: the unit tests,
short simulations, and a few mount tests.

"histories" runs generated calls and faults on a real cluster, and checks them against docs/guarantees.md.
It needs root. Without arguments it runs fixed seeds for about eight minutes, as "long" does. --minutes N
draws new seeds for N minutes, and --seed N repeats one.

"kubernetes" tests the Helm chart in a Kubernetes of two nodes, which it starts itself. It needs root, cgroup v1,
and micromamba or the programs of Kubernetes on PATH. "long" only renders the chart.

"kernel" runs mount tests under Debian's kernel package in QEMU: without NAME, those of locks, queues,
values and takeover, which takes hours. "long" runs a few of them, as the mount test debian_kernel.

environment:
  COORDFS_BUILD     test this build directory as it is: install, configure and build nothing
  COORDFS_STRICT    1: a compiler's warning is a failure, and the linters run. 0: warnings are only shown, and the
                    linters run only for "lint" (default: 1 on Debian 12 for x86-64 without CC and CFLAGS, as in CI)
  COORDFS_SLOT      mount tests choose ports by it: another number for each run at the same time (default 0)
  COORDFS_JOBS      so many mount tests run at a time (default: three more than there are processors, six more
                    of the short tests, at most 32)
  COORDFS_SLOW      the limits of the mount tests are multiplied by it (default: about 4 for each test that shares
                    a processor, under sanitizers 2 more)
  COORDFS_CASES     mount tests run only the cases whose names match this regular expression
  COORDFS_CASE_S    a case of a mount test that takes longer has hung: see tests/lib/watchdog.sh
  COORDFS_KERNEL    see tests/kernel/vm.sh
  COORDFS_EXITS     see tests/mount/queues/queue_exits.sh
  COORDFS_KILLS, COORDFS_WAITERS, COORDFS_DELEGATIONS
                    see tests/mount/cluster/leader_kill.sh, many_waiters.sh, delegation.sh
  COORDFS_CRASHES, COORDFS_RESTARTS   see tests/mount/cluster/kill_mounted.sh, restart_mounted.sh
  COORDFS_ROLLBACKS  see tests/mount/cluster/supervisor.sh, kubernetes.sh
  COORDFS_READER_KILLS  see tests/mount/cluster/kill_notifier.sh
  COORDFS_OLDER     see tests/mount/cluster/upgrade.sh
  COORDFS_SCENARIOS, COORDFS_STRIDE   see tests/mount/cluster/kill_steps.sh, tests/mount/inotify/inotify_kills.sh
  COORDFS_LINK, COORDFS_LINK_MB   see tests/mount/cluster/slow_link.sh
  COORDFS_CATCH_UP_S  see tests/mount/cluster/catching_up.sh
  COORDFS_HANGS     see tests/mount/cluster/pause_node.sh
  COORDFS_CALLS, COORDFS_GRANTS, COORDFS_SEED   see tests/mount/locks/random_locks.sh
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
SHORT_JOBS=${COORDFS_JOBS:-$((PROCESSORS < 27 ? PROCESSORS + 6 : 32))} # without sanitizers, tests mostly wait

STRICT=0
if [ "$(uname -m)${CC:-}${CFLAGS:-}${CPPFLAGS:-}" = x86_64 ] && grep -qsx VERSION_CODENAME=bookworm /etc/os-release; then
	STRICT=1
fi
STRICT=${COORDFS_STRICT:-$STRICT}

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
	local dir=$1 compiler=$2 werror=false
	shift 2

	[ "$STRICT" != 1 ] || werror=true
	if [ -f "$dir/build.ninja" ]; then
		meson configure "$dir" -Dwerror=$werror "$@"
	else
		env CC="$compiler" meson setup "$dir" -Dwerror=$werror "$@"
	fi
}

# Also checks that all generated files are declared as dependencies: if one is not, a first build fails on some
# machines.
build_gcc() {
	configure build-gcc "${CC:-gcc}" && ninja -C build-gcc && ninja -C build-gcc -t missingdeps
}

build_asan() {
	configure build-asan clang -Dparanoid=true -Db_lundef=false -Db_sanitize=address,undefined && ninja -C build-asan
}

is_sanitized() { [[ $1 == *asan* ]]; }

# make_builds KIND...: makes the builds to be tested. A build that fails counts as a failed test, and is then left out.
make_builds() {
	local kind

	for kind in "$@"; do
		if "build_$kind" >"$scratch/out" 2>&1; then
			{ grep -F 'warning:' "$scratch/out" || true; } | tail -n 20 | indent
			ok "build: $kind"
			builds+=("build-$kind")
		else
			{ grep -E -A 8 'error:|FAILED:|ERROR:' "$scratch/out" || cat "$scratch/out"; } |
				tail -n 60 | indent
			not_ok "build: $kind"
		fi
	done
}

# --- unit, sim, fuzz: tests that meson runs -----------------------------------------------------

# report_meson BUILD LOG: prints the results from meson's log, which has one JSON object for each test. A name there is
# "coordfs:SUITE / NAME" or, with newer versions of meson, "SUITE - coordfs:NAME".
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
	done < <(jq -r '"\(.name | sub("coordfs:"; "") | sub(" [/-] "; ": ")) (\(.duration * 10 | round / 10) s\t\(.result)\t\(tojson)"' "$2")
}

# meson_tests SUITE NAME [OPTION...]: runs the tests on each of `builds`; meson_report prints the results. The time limits are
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

# mount_files NAME: prints the files of these tests or this folder, or of all tests if NAME is empty.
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
		is_listed "$LONGEST $APART" "$file" || echo "$file"
	done
}

is_listed() { # LIST FILE
	local name=${2##*/}

	[[ " $1 " == *[[:space:]]"${name%.sh}"[[:space:]]* ]]
}

# Each of the functions plan_... prints a line "BUILD FILE [clients]" for each run of a mount test.

plan_short() {
	local file

	for file in $(mount_files ""); do
		is_listed "$LONG" "$file" || echo "${builds[0]} $file"
	done
}

# With one build, as in COORDFS_BUILD, the short tests are not repeated.
plan_long() {
	local file

	for file in $(mount_files ""); do
		if [ "${#builds[@]}" -gt 1 ] && ! is_listed "$UNSANITIZED" "$file"; then
			echo "${builds[1]} $file"
		elif is_listed "$LONG" "$file"; then
			echo "${builds[0]} $file"
		fi
	done
	plan_on_clients
}

plan_on_clients() { printf "${builds[0]//%/%%} %s clients\n" tests/mount/{cache,queues,locks,programs}/*.sh; }

# plan_named NAME: a test that is asked for by name runs on every build.
plan_named() {
	local file build

	if [ -z "$1" ]; then
		plan_short
		plan_long
	elif [ "$1" = on_clients ]; then
		plan_on_clients
	else
		for file in $(mount_files "$1"); do
			for build in "${builds[@]}"; do
				echo "$build $file"
			done
		done
	fi
}

is_heavy() { is_listed "$HEAVY" "$1"; } # FILE

# run_mount JOBS PLAN [ARGUMENT]: runs the mount tests that the function PLAN prints, JOBS at a time, because they mostly wait.
run_mount() {
	local build file on slot pid heavy_free=$(((PROCESSORS + 1) / 2))
	local -a free=() test=() heavy=() light=()

	[ "${#builds[@]}" != 0 ] || return 0
	for ((slot = 0; slot < $1; slot++)); do
		free+=("$slot")
	done
	while read -r build file on; do
		if [ ! -e "$file" ]; then
			not_ok "mount: no such test, $file"
		elif is_heavy "$file"; then
			heavy+=("$build $file")
		else
			light+=("$build $file $on")
		fi
	done < <("${@:2}")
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

# --- histories ----------------------------------------------------------------------------------

# histories_start ARGUMENT...: starts the generated histories in the background; histories_report prints the results.
histories_start() {
	local -a options=(--build "${builds[0]}")

	[ "${#builds[@]}" = 1 ] || options+=(--sanitized "${builds[1]}")
	: >"$scratch/histories.out"
	{
		local rc=0

		python3 -u tests/histories/main.py "${options[@]}" "$@" </dev/null >>"$scratch/histories.out" 2>&1 || rc=$?
		echo "$rc" >"$scratch/histories.rc"
	} &
	histories_pid=$!
}

histories_output() {
	if [ -e "$scratch/histories.rc" ]; then
		cat "$scratch/histories.out"
	else
		tail -n +1 -s 0.2 -f --pid="$histories_pid" "$scratch/histories.out"
	fi
}

# Prints the results as they come, until the histories have ended.
histories_report() {
	local line rc before=$failed

	while IFS= read -r line || [ -n "$line" ]; do
		case $line in
		"ok "*) ok "histories: ${line#ok }" ;;
		"not ok "*) not_ok "histories: ${line#not ok }" ;;
		"skip "*) skip "histories: ${line#skip }" ;;
		*) echo "$line" ;;
		esac
	done < <(histories_output)
	rc=$(cat "$scratch/histories.rc") || rc=unknown
	if [ "$rc" != 0 ] && [ "$failed" = "$before" ]; then
		not_ok "histories: ended with status $rc"
	fi
}

run_histories() { # ARGUMENT...
	[ "${#builds[@]}" != 0 ] || return 0
	histories_start "$@"
	histories_report
}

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
	[[ $1 != ./tests/sim/world.c ]] || python3 -S tests/draws.py || return 1
	[[ $1 != */fs_internal.h ]] || python3 -S tests/calls.py "${builds[0]:-}" || return 1
	[[ $1 != ./docs/guarantees.md ]] || python3 -S tests/lib/guarantees.py "$1" || return 1
	case $1 in
	*.sh | ./.ci/run) shellcheck -x "$1" ;;
	*.[ch]) clang-format --dry-run --Werror "$1" && python3 -S tests/includes.py "$1" ;;
	*.py) python_is_clean "$1" ;;
	*/dashboard.js) eslint_is_clean "$1" && types_fit "$1" ;;
	*.js) eslint_is_clean "$1" ;;
	*.[158]) manual_is_clean "$1" ;;
	*.md) tests/lib/markdown.py "$1" ;;
	*.yml) actionlint "$1" ;;
	esac
}

# The files that have fast linters, and those that have slow ones.
FAST_LINT='\.([ch158]|md)$'
SLOW_LINT='\.(sh|py|js)$|^\./\.ci/run$'
PATH=$PATH:$PWD/build-actionlint/bin # see .ci/run
! command -v actionlint >/dev/null || SLOW_LINT+='|^\./\.github/workflows/'

# lint FILES NAME: checks the files that match the expression FILES and whose path contains NAME; lint_report prints the results.
lint() {
	local i
	local -a files

	rm -f "$scratch"/lint*
	find . -type d \( -name .git -o -path './build*' -o -path ./cluster \) -prune -o -type f -print |
		{ grep -E -- "$1" | grep -F -- "$2" || true; } | sort >"$scratch/lint.files"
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
		run_mount "$JOBS" plan_named "$QUICK"
		;;
	mount) run_mount "$JOBS" plan_named "$2" ;;
	lint)
		lint "$FAST_LINT|$SLOW_LINT" "$2"
		lint_report "$2"
		tidy "$2" >"$scratch/tidy.out" 2>&1 || true
		tidy_report
		;;
	kubernetes) run_kubernetes ;;
	short) run_short ;;
	long) run_long ;;
	esac
}

# on_build BUILD COMMAND...: runs the command as if there were no other build.
on_build() {
	local -a builds=("$1")

	"${@:2}"
}

idle() { renice -n 19 -p "$BASHPID" >/dev/null && "$@"; } # COMMAND...; call it in the background

# run_beside_mounts BUILD LINTER JOBS PLAN: linters and simulations need processors but no exact timing, and the mount tests
# the opposite, so all run together.
run_beside_mounts() {
	local linting simulations

	{ [ "$STRICT" != 1 ] || idle "$2"; } &
	linting=$!
	on_build "$1" run_meson unit ""
	on_build "$1" run_meson fuzz ""
	idle on_build "$1" meson_tests sim "" --wrapper "${PWD@Q}/tests/lib/idle.sh" &
	simulations=$!
	run_mount "$3" "$4"
	wait "$simulations" "$linting" 2>/dev/null || true # bash forgets a child that has ended long ago
	on_build "$1" meson_report sim
	if [ "$STRICT" = 1 ]; then
		lint_report ""
	else
		skip "lint: the sources are written for the linters of Debian 12; 'tests/run.sh lint' runs those of this system"
	fi
}

lint_fast() { lint "$FAST_LINT" ""; }

lint_slow() {
	lint "$SLOW_LINT" ""
	tidy "" >"$scratch/tidy.out" 2>&1
}

run_short() { [ "${#builds[@]}" = 0 ] || run_beside_mounts "${builds[0]}" lint_fast "$SHORT_JOBS" plan_short; }

run_long() {
	command -v actionlint >/dev/null || skip "lint: .github/workflows: no actionlint, which Debian lacks; .ci/run installs it"
	[ "${#builds[@]}" != 0 ] || return 0
	histories_start
	run_beside_mounts "${builds[-1]}" lint_slow "$JOBS" plan_long
	histories_report
	[ "$STRICT" != 1 ] || tidy_report
}

# prepare KIND: installs the packages, and makes the builds, that these tests need.
prepare() {
	local -a packages=() kinds=(gcc)

	if [ -n "${COORDFS_BUILD:-}" ]; then
		builds=("$COORDFS_BUILD")
		return
	fi
	# shellcheck disable=SC2207 # names of packages
	[ "$1" = quick ] || packages+=($(deps_node) "${DEPS_TEST[@]}")
	[[ $1 == @(quick|short|kubernetes) ]] || packages+=("${DEPS_LONG[@]}")
	[[ $1 == @(quick|short|lint|histories|kernel|kubernetes) ]] || kinds+=(asan)
	# Other systems than Debian do not have all programs of the tests.
	if ! deps_have_apt && ! deps_install "${packages[@]}"; then
		echo "going on: the tests that need these will fail or be skipped" >&2
		packages=()
	fi
	# shellcheck disable=SC2046 # an empty result must give no argument
	deps_install $(deps_compiler) "${DEPS_BUILD[@]}" "${packages[@]}" || exit 1
	[[ $1 != @(long|mount) ]] || deps_unpack build-servers "${DEPS_UNPACKED[@]}" || true # their cases are skipped
	builds=()
	make_builds "${kinds[@]}"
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
	local kind=${1:-short} name=${2:-} part began path=$PATH

	case $kind in
	-h | --help)
		usage
		exit 0
		;;
	quick | short | long | all | unit | sim | fuzz | mount | histories | kernel | kubernetes | lint) ;;
	*)
		usage >&2
		exit 2
		;;
	esac
	for part in ${kind/all/short long}; do
		began=$SECONDS
		PATH=$path prepare "$part" # a build must not remember the link of use_system_python
		if [ "$part" = kernel ] && [ "$failed" = 0 ]; then
			run_kernel "$name"
			return
		fi
		use_system_python
		if [ "$part" = histories ]; then
			run_histories "${@:2}"
		else
			run "$part" "$name"
		fi
		[[ $part != @(short|long) ]] || echo "the $part tests took $((SECONDS - began)) s"
	done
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
