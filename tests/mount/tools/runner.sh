#!/usr/bin/env bash
# runner.sh - tests/run.sh says what is running, reports unit tests that hang, leave a process, or skip a case,
# and repeats the mount tests of a change.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

# A copy of the runner, which reports each second, around a project with such tests.
project=$work/project
mkdir "$project"
(cd "$SOURCE" && cp -r --parents etc/cluster tests/{run.sh,runner,lib,mount/lists.sh,unit/needs.h} "$project")
cd "$project"
sed -i 's/^PROGRESS_S=[0-9]*/PROGRESS_S=1/' tests/runner/progress.sh
cat >meson.build <<-TEXT
	project('coordfs')
	sh = find_program('sh')
	test('waits', sh, args: ['-c', 'cat gate'], suite: 'unit')
	test('hangs', sh, args: ['-c', 'trap "" TERM; echo \$\$ >pid; exec sleep 999'], suite: 'unit')
	test('leaves', sh, args: ['-c', 'sleep 999 & echo \$! >pid; exit 1'], suite: 'unit')
	test('skips', sh, args: ['-c', './skips'], suite: 'unit')
	test('lacks', sh, args: ['-c', 'echo needs more; exit 77'], suite: 'unit')
	test('other', sh, suite: 'sim') # with only one suite, meson does not name it
TEXT
meson setup build >"$work/said" 2>&1 || fail "$(cat "$work/said")"
mkfifo build/gate
export COORDFS_BUILD=build

# is_shown NAME ARGUMENT...: this run, which waits at the gate, says that NAME is running.
is_shown() {
	env -u COORDFS_CASES tests/run.sh "${@:2}" >"$work/said" &
	wait_until 20 grep -x "running: $1 ([0-9]* s)" "$work/said"
	echo >build/gate
	wait $!
	expect_equal "1 passed, 0 failed" "$(tail -n 1 "$work/said")" "the last line"
}

a_running_unit_test_is_shown() { is_shown "sh -c cat gate" unit waits; }

a_running_case_is_shown() {
	need_mounts
	printf '%s\n' '#!/bin/bash' '. tests/lib/cluster.sh' 'it_waits() { cat build/gate; }' 'run_cases it_waits' |
		install -D /dev/stdin tests/mount/more/slow.sh
	is_shown "mount: slow:it waits" mount slow
}

a_unit_test_that_hangs_is_ended_and_named() {
	cp -a "$project" "$work/impatient"
	sed -i "s/^UNIT_HANG_S=170/UNIT_HANG_S=$((1 + SLOW / 4))/" "$work/impatient/tests/runner/meson.sh"
	COORDFS_BUILD=$project/build expect_status 1 "$work/impatient/tests/run.sh" unit hangs >"$work/said"
	grep -x 'hangs has not ended, and was killed after [0-9]* s' "$work/said"
	grep -x 'failed: unit: hangs .*: TIMEOUT' "$work/said"
	wait_until 5 is_gone "$(cat build/pid)"
}

a_process_that_a_unit_test_leaves_is_not_waited_for() {
	expect_status 1 tests/run.sh unit leaves >"$work/said"
	grep -x 'failed: unit: leaves .*: FAIL' "$work/said"
	wait_until 5 is_gone "$(cat build/pid)"
}

a_skipped_case_has_its_reason_and_fails_ci() {
	cc -x c -o build/skips --include={setjmp,stdarg,stddef,stdint,cmocka,tests/unit/needs}.h - -lcmocka <<-'TEXT'
		static void it_lacks(void **state) { need_file("/proc/none"); }
		static void it_has(void **state) { need_file("/proc"); }
		static const struct CMUnitTest tests[] = {cmocka_unit_test(it_lacks), cmocka_unit_test(it_has)};
		int main(void) { return cmocka_run_group_tests(tests, NULL, NULL); }
	TEXT
	tests/run.sh unit "skips lacks" >"$work/said"
	grep -x 'skipped: unit: lacks .*: needs more' "$work/said"
	grep -x 'skipped: unit: skips .*: it lacks: needs /proc/none' "$work/said"
	grep -x '1 passed, 0 failed, 2 skipped' "$work/said"
	COORDFS_EXPECTED_SKIPS=$SOURCE/.ci/expected-skips expect_status 1 tests/run.sh unit skips
}

# noting_test FOLDER/NAME [TEXT]: a mount test that notes its name, its seed, and whether it shares the machine.
noting_test() {
	# shellcheck disable=SC2016 # that test expands it
	printf '%s\n' '#!/bin/sh' "# ${2:-}" "echo ${1#*/}"' ${COORDFS_SEED:-} ${COORDFS_CROWDED:+crowded} >>ran' 'echo ok it works' |
		install -D /dev/stdin "tests/mount/$1.sh"
}

the_tests_of_a_change_are_repeated_and_those_that_measure_time_run_alone() {
	need_mounts
	command -v git >/dev/null || skip "no git"
	cp -a "$project" "$work/changed"
	cd "$work/changed"
	rm -rf tests/mount/more
	noting_test more/same
	noting_test more/edited
	noting_test more/caller 'runs program.py'
	noting_test more/flock_death
	echo 'import module' >tests/mount/more/program.py
	touch tests/mount/more/module.py
	git init -q
	git add tests/mount
	git -c user.name=test -c user.email=test@localhost commit -qm before
	COORDFS_BUILD=$project/build tests/run.sh changed HEAD
	absent ran

	noting_test more/added
	echo | tee -a tests/mount/more/{edited.sh,module.py,flock_death.sh}
	COORDFS_BUILD=$project/build COORDFS_JOBS=2 env -u COORDFS_SEED tests/run.sh changed HEAD >"$work/said"
	expect_equal "20 added crowded;20 caller crowded;20 edited crowded;20 flock_death" \
		"$(sort ran | uniq -c | sed 's/^ *//' | paste -s -d ';')" "the runs"
	expect_equal flock_death "$(tail -n 20 ran | uniq)" "the last runs"
	expect_status 1 env COORDFS_BUILD="$project/build" tests/run.sh changed >"$work/said"
	grep 'name the commit before the change' "$work/said"
}

# Each of the tests waits until all have begun, and they are one more than run at a time on a busy machine.
the_long_tests_begin_more_while_the_processors_have_room() {
	local i count=3

	need_mounts
	cp -a "$project" "$work/long"
	cd "$work/long"
	rm -rf tests/mount/more
	for ((i = 0; i < count; i++)); do
		printf '%s\n' '#!/bin/sh' 'echo >>begun' "until [ \$(wc -l <begun) = $count ]; do sleep 0.2; done" 'echo ok it works' |
			install -D /dev/stdin "tests/mount/more/waits$i.sh"
	done
	echo 'LONGEST="" TIMED="" ON_CLIENTS=waits0 SHORT=waits0' >>tests/mount/lists.sh
	echo 'meson_tests() { :; }; meson_report() { :; }; run_histories() { :; }; BUSY_PERCENT=1000000 SUITE_JOBS=2 SPARE_JOBS=1' \
		>>tests/runner/suites.sh
	COORDFS_STRICT=0 timeout $((30 * SLOW)) tests/run.sh long >"$work/said"
	grep "^$count passed, 0 failed" "$work/said"
}

run_cases \
	the_long_tests_begin_more_while_the_processors_have_room \
	a_running_unit_test_is_shown \
	a_running_case_is_shown \
	a_unit_test_that_hangs_is_ended_and_named \
	a_process_that_a_unit_test_leaves_is_not_waited_for \
	a_skipped_case_has_its_reason_and_fails_ci \
	the_tests_of_a_change_are_repeated_and_those_that_measure_time_run_alone
