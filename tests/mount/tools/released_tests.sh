#!/usr/bin/env bash
# released_tests.sh - `tests/run.sh released` runs the tests of an earlier commit on the present build, and allows only listed failures.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

need_fuse
command -v git >/dev/null || skip_all "no git"
unset COORDFS_RELEASE

# A copy of the runner, in a project with two releases. Their test expects the words of the file build/answers.
mkdir -p "$work/project/"{build,tests/release}
(cd "$SOURCE" && cp -r --parents etc/cluster tests/{run.sh,runner,mount/lists.sh} "$work/project")
cd "$work/project" || exit
git init -q

release() { # TAG WORD...
	install -D /dev/stdin tests/mount/all/words.sh <<-SCRIPT
		#!/bin/sh
		for word in ${*:2}; do
			grep -q \$word "\$COORDFS_BUILD/answers" || printf '  no %s\nnot ' \$word
			echo "ok words:it says \$word (0.1 s)"
		done
	SCRIPT
	git add etc tests
	git -c user.name=test -c user.email=test@localhost commit -qm "$1"
	git tag "$1"
}

printf '#!/bin/sh\nexit 3\n' | install -D /dev/stdin tests/mount/all/package.sh
release first kept older
release second kept changed
rm -r tests/mount/all
echo kept >build/answers

lists() { printf '%s\n' "$@" >tests/release/differences.txt; } # LINE...

# ends_with STATUS SUMMARY [NAME]
ends_with() {
	COORDFS_BUILD=build expect_status "$1" tests/run.sh released "${@:3}" >"$work/said"
	expect_equal "$2" "$(tail -n 1 "$work/said")" "the summary"
}

a_case_may_fail_only_with_a_reason_for_its_release() {
	lists 'release second' 'words:it_says_changed' 'words:it_says another case' 'release first' 'words:* too old'
	ends_with 1 "1 passed, 1 failed"
	grep -A 1 -x '  no changed' "$work/said" | grep '^not ok mount: words:it says changed'
	lists 'release second' 'words:it_says_changed the word was wrong'
	ends_with 0 "1 passed, 0 failed"
	grep '^differs .*it says changed.*: the word was wrong$' "$work/said"
}

a_commit_and_tests_can_be_named() {
	lists 'release second' 'words:*_older the word was wrong'
	COORDFS_RELEASE=first ends_with 0 "1 passed, 0 failed" words
	ends_with 1 "0 passed, 2 failed" "package missing"
	COORDFS_RELEASE=third ends_with 1 "0 passed, 1 failed"
	grep "git has no commit 'third'" "$work/said"
}

run_cases a_case_may_fail_only_with_a_reason_for_its_release a_commit_and_tests_can_be_named
