# shellcheck shell=bash
# suites.sh - the part of tests/run.sh that says what the short, the long and the release tests are, and what runs beside what.
#
# Linters and simulations need processors but no exact timing, and the mount tests and histories the opposite. So the first two run
# in the background of the others, with a low priority until the others have ended. The histories run without mount tests, which they
# would starve. The mount tests that measure time run last, and alone.
# shellcheck disable=SC2154 # variables of run.sh

RELEASE_HISTORIES=20

# on_build BUILD COMMAND...: runs the command as if there were no other build.
on_build() {
	local -a builds=("$1")

	"${@:2}"
}

# idle COMMAND...: call it in the background. With a niceness of 19, the command would stand still beside any other load.
idle() { renice -n 10 -p "$BASHPID" >/dev/null && "$@"; }

# hurry PID: undoes idle for the process and its descendants, as far as this user may. Any of them may have ended.
hurry() {
	local child

	renice -n "$(nice)" -p "$1" >/dev/null 2>&1 || return 0
	[ "$(ps -o sid= -p "$1" | xargs)" != "$1" ] || { nice >"/proc/$1/autogroup"; } 2>/dev/null || true # see tests/lib/idle.sh
	for child in $(pgrep -P "$1"); do
		hurry "$child"
	done
}

# finished PID...: waits for jobs whose results are in files.
finished() {
	local job

	for job in $(jobs -p -r); do
		[[ " $* " != *" $job "* ]] || hurry "$job"
	done
	wait "$@" 2>/dev/null || true # bash forgets a child that has ended long ago
}

lint_if_strict() { [ "$STRICT" != 1 ] || idle lint "$1" ""; } # LINTERS

lint_report_if_strict() { # LINTERS
	if [ "$STRICT" != 1 ]; then
		skip "lint: the sources are written for the linters of Debian 12; 'tests/run.sh lint' runs those of this system"
	elif [ -n "$1" ]; then
		lint_report "$1" ""
	fi
}

skip_missing_actionlint() {
	command -v actionlint >/dev/null || skip "lint: .github/workflows: no actionlint, which Debian lacks; .ci/run installs it"
}

idle_simulations() { idle meson_tests sim "$1" --wrapper "${PWD@Q}/tests/lib/idle.sh $MESON_WRAPPER" "${@:2}"; } # NAMES OPTION...

short_meson_tests() {
	meson_tests unit "" --num-processes $((PROCESSORS + 1)) # the longest ones mostly wait
	meson_tests fuzz ""
	meson_tests sim "$SHORT_SIMULATIONS"
}

run_short() {
	local linting testing suite

	[ "${#builds[@]}" != 0 ] || return 0
	lint_if_strict "$FAST_LINTERS" &
	linting=$!
	short_meson_tests &
	testing=$!
	run_mount "$SUITE_JOBS" plan_short
	finished "$testing" "$linting"
	for suite in unit fuzz sim; do
		meson_report "$suite"
	done
	lint_report_if_strict "$FAST_LINTERS"
}

# They are not idle, because some of them have real timers.
long_meson_tests() {
	meson_tests unit "" --num-processes $(((PROCESSORS + 1) / 2))
	meson_tests fuzz "" --num-processes $(((PROCESSORS + 1) / 2))
}

run_long() {
	local linting simulations testing linters="shellcheck_alone $SLOW_LINTERS"

	skip_missing_actionlint
	[ "${#builds[@]}" != 0 ] || return 0
	lint_if_strict "$linters" &
	linting=$!
	idle_simulations "" --no-suite planted &
	simulations=$!
	running histories run_histories
	on_build "${builds[-1]}" long_meson_tests &
	testing=$!
	spare_jobs=$SPARE_JOBS run_mount "$SUITE_JOBS" plan_long
	finished "$testing" "$simulations" "$linting"
	run_mount 1 plan_timed
	on_build "${builds[-1]}" meson_report unit
	on_build "${builds[-1]}" meson_report fuzz
	meson_report sim
	lint_report_if_strict "$linters"
}

# --- release ------------------------------------------------------------------------------------

RELEASE_LINTERS="$FAST_LINTERS shellcheck $SLOW_LINTERS"

plan_whole_release() { plan_short && plan_release; }

plan_untimed_release() { plan_whole_release | grep -v -x -F -f <(plan_timed); }

# shellcheck disable=SC2046,SC2086 # several names
release_labels() {
	local build suite name file on commit

	for build in "${builds[@]}"; do
		for suite in unit fuzz sim; do
			for name in $(meson_names "$build" "$suite"); do
				echo "$suite, $build: $name"
			done
		done
	done
	while read -r build file on; do
		mount_test_label "$build" "$file" "$on"
	done < <(plan_whole_release)
	commit=$(released_commit)
	for name in $(released_names "$commit"); do
		echo "released, $commit: $name"
	done
	echo "histories, fixed: $RELEASE_HISTORIES"
	[ "$STRICT" != 1 ] || printf 'lint, sources: %s\n' $RELEASE_LINTERS
}

# A result is kept only once it is reported, so nothing runs in the background for long. The seeds of the histories are one test,
# since each rule must judge some call of theirs. The mount tests come early: CI runs the fewest of them, and a fix repeats all tests.
# shellcheck disable=SC2046,SC2086 # several names
run_release() {
	local linting linters build suite names name before

	skip_missing_actionlint
	[ "${#builds[@]}" != 0 ] || return 0
	resume_start release_labels
	draw_seed # only now, or no earlier result would count
	for build in "${builds[@]}"; do
		for suite in unit fuzz; do
			names=$(due_names "$suite" "$build" $(meson_names "$build" "$suite") | xargs)
			[ -z "$names" ] || on_build "$build" run_meson "$suite" "$names"
		done
	done
	run_mount "$SUITE_JOBS" plan_untimed_release
	run_mount 1 plan_timed
	linters=$(due_names lint sources $RELEASE_LINTERS)
	lint_if_strict "$linters" &
	linting=$!
	if is_due "histories, fixed: $RELEASE_HISTORIES"; then
		before="$failed $skipped"
		running histories run_histories --fixed "$RELEASE_HISTORIES"
		[ "$failed $skipped" != "$before" ] || note_passed "histories, fixed: $RELEASE_HISTORIES"
	fi
	finished "$linting"
	lint_report_if_strict "$linters"
	for build in "${builds[@]}"; do
		for name in $(due_names sim "$build" $(meson_names "$build" sim)); do
			on_build "$build" run_meson sim "$name"
		done
	done
	running "the tests of the last release" run_released ""
}
