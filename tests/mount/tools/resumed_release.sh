#!/usr/bin/env bash
# resumed_release.sh - `tests/run.sh release` goes on where it was stopped, repeats what a change may affect, and names what is left.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

need_fuse
command -v git >/dev/null || skip_all "no git"
unset COORDFS_CASES COORDFS_RELEASE
export COORDFS_BUILD=build COORDFS_STRICT=0 COORDFS_JOBS=1 RAN=$work/ran

# A copy of the runner, in a project whose tests note that they run. The second mount test waits while the pipe `gate` exists.
mkdir -p "$work/project/"{docs,tests/{release,histories,lib}}
(cd "$SOURCE" && cp -r --parents etc/cluster tests/{run.sh,runner} "$work/project")
cd "$work/project" || exit
sed -n -E 's/^([A-Z_]+)=".*/\1=/p' "$SOURCE/tests/mount/lists.sh" | install -D /dev/stdin tests/mount/lists.sh

script() { printf '#!/bin/sh\n%s\n' "$2" | install -D /dev/stdin "$1"; } # FILE CODE

mount_test() { script "tests/mount/$1.sh" "echo ${1#*/} >>\$RAN; $2; echo 'ok ${1#*/}:it works'"; } # FOLDER/NAME CODE

mount_test all/old :
git init -q
git add etc tests
git -c user.name=test -c user.email=test@localhost commit -qm released
echo "release $(git rev-parse --short HEAD)" >tests/release/differences.txt
rm tests/mount/all/old.sh
mount_test all/first ': docs/page.md'
mount_test all/second '[ ! -p gate ] || cat gate; [ ! -e broken ] || exit 1'
mount_test all/third ': ./first.sh'
mount_test all/fourth ': tests/lib/helper.sh'
echo : >tests/lib/helper.sh
echo text >docs/page.md
for folder in cache queues locks programs; do
	script "tests/mount/$folder/$folder.sh" "echo ok $folder"
done
printf '%s\n' 'import os' 'print("histories", file=open(os.environ["RAN"], "a"))' 'print("ok seed")' >tests/histories/main.py
echo "project('coordfs')" >meson.build
for suite in unit fuzz sim; do
	script "tests/$suite/run" "echo $suite >>\$RAN"
	echo "test('$suite', files('tests/$suite/run'), suite: '$suite')" >>meson.build
done
meson setup build >"$work/said" 2>&1 || fail "$(cat "$work/said")"
mkdir build/{core,coordd.p}
echo code | tee build/core/a.c.o build/coordd.p/etc_{commit,version}.c.o >/dev/null

# runs STATUS TEST...: a run ends with this status, after just these tests.
runs() {
	: >"$RAN"
	expect_status "$1" tests/run.sh release >"$work/said"
	expect_equal "${*:2}" "$(xargs <"$RAN")" "the tests that ran"
}

left() { sed -n 's/^not yet passed on these programs: //p' "$work/said" | paste -s -d ';'; }

a_stopped_run_names_what_is_left_and_the_next_goes_on() {
	mkfifo gate
	tests/run.sh release >"$work/said" &
	wait_until 30 grep -x second "$RAN"
	kill $!
	expect_status 130 wait $!
	rm gate
	[[ $(left) == "histories, fixed: 20;mount, build: "*" second third;released, "*": old;sim, build: sim" ]]
	runs 0 second third histories sim old
	tail -n 2 "$work/said" | grep -x 'all tests of a release have passed on these programs'
}

a_new_commit_alone_repeats_nothing() {
	echo other | tee build/coordd.p/etc_{commit,version}.c.o
	runs 0
	grep -x '17 passed, 0 failed, [12] skipped' "$work/said"
}

a_changed_test_runs_again_until_it_passes() {
	echo : | tee -a tests/mount/all/second.sh tests/lib/helper.sh tests/sim/run
	touch broken
	runs 1 fourth second sim
	expect_equal "mount, build: second" "$(left)" "what is left"
	rm broken
	runs 0 second
}

a_changed_page_repeats_the_tests_that_may_read_it() {
	echo more >>docs/page.md
	runs 0 unit first third
}

other_programs_repeat_everything() {
	echo other >build/core/a.c.o
	runs 0 unit fuzz first fourth second third histories sim old
	expect_equal 5 "$(grep -c -E '^slow: .* \([0-9.]+ s\)$' "$work/said")" "the lines of the slowest tests"
}

run_cases a_stopped_run_names_what_is_left_and_the_next_goes_on a_new_commit_alone_repeats_nothing \
	a_changed_test_runs_again_until_it_passes a_changed_page_repeats_the_tests_that_may_read_it other_programs_repeat_everything
