# shellcheck shell=bash
# coverage.sh - the part of tests/run.sh that reports which lines and branches of the product the tests never reach.
#
# It uses clang's counters in continuous mode (%c), which keeps them in a mapped file. gcov writes its counters only in exit(3),
# but the tests kill many processes, and most others end by _exit(2) or execve(2).
# shellcheck disable=SC2154 # variables of run.sh

# The path of the counters is compiled in, because some tests clear the environment.
build_coverage() {
	local counts="-fprofile-instr-generate=${PWD@Q}/build-coverage/counters/%m%c.profraw"

	CFLAGS="$counts -fcoverage-mapping -fprofile-update=atomic -mllvm -runtime-counter-relocation -Qunused-arguments ${CFLAGS:-}" \
		configure build-coverage clang -Doptimization=1 && ninja -C build-coverage
}

# All processes of a program share one file, and some of them run as other users.
coverage_reset() { # BUILD
	rm -rf "$1/counters"
	"$1/coordd" --version >/dev/null && "$1/coordctl" --version >/dev/null && chmod -R a+rwX "$1/counters"
}

# coverage_report BUILD: prints a line for each folder, and writes the details into the build.
coverage_report() {
	local program
	local -a options=(-instr-profile "$1/counters/all.profdata" "$1/coordd")

	for program in "$1"/coordctl "$1"/tests/{unit,sim,fuzz}/*; do
		[ ! -f "$program" ] || [ ! -x "$program" ] || options+=(-object "$program")
	done
	llvm-profdata merge -sparse -o "$1/counters/all.profdata" "$1"/counters/*.profraw &&
		llvm-cov export -format=lcov -skip-functions "${options[@]}" >"$1/coverage.lcov" &&
		python3 -S tests/lib/unreached.py "$1/coverage.lcov" "$1/unreached.txt"
}

# run_coverage NAME: runs these mount tests, or all tests of CI but the linters.
run_coverage() {
	[ "${#builds[@]}" != 0 ] || return 0
	if ! coverage_reset "${builds[0]}"; then
		not_ok "coverage: ${builds[0]} counts nothing; unset COORDFS_BUILD"
		return
	fi
	if [ -n "$1" ]; then
		run_mount "$JOBS" plan_named "$1"
	else
		run_meson unit ""
		run_meson fuzz ""
		meson_tests sim "" --no-suite planted
		meson_report sim
		run_histories
		run_mount "$SUITE_JOBS" plan_ci
		run_mount 1 plan_timed
	fi
	if coverage_report "${builds[0]}"; then
		ok "coverage: ${builds[0]}/unreached.txt lists what no test has reached"
	else
		not_ok "coverage: the counters cannot be read"
	fi
}
