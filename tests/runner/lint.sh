# shellcheck shell=bash
# lint.sh - the part of tests/run.sh for the linters. Each linter counts as one test.
# shellcheck disable=SC2154 # variables of run.sh

PATH=$PATH:$PWD/build-actionlint/bin # see .ci/run

# The function lint_NAME checks the files that it is given, and names those with faults. For each linter, the table has the most
# files that one call gets, and an expression for their paths.
declare -A LINTERS=(
	[clang_format]='100 \.[ch]$'
	[includes]='1000 \.[ch]$'
	[procfs]='1000 ^(api|common|core|daemon|fs|include)/.*\.[ch]$'
	[unit_list]='1000 _test\.c$'
	[mount_lists]='1 ^tests/mount/lists\.sh$'
	[repeatable]='1 ^fs/mount/dispatch\.c$'
	[draws]='1 ^tests/sim/world\.c$'
	[calls]='1 /fs_internal\.h$'
	[empty_checks]='1000 ^tests/.*\.sh$'
	[message_types]='1000 \.proto$|_fields_test\.c$|/message_types\.py$'
	[guarantees]='1 ^docs/reference/contract\.md$'
	[guesses]='1 ^docs/internals/guesses\.md$'
	[messages]='1 ^docs/reference/problems\.md$'
	[advice]='1 ^ctl/commands\.c$'
	[mirrors]='1000 \.(sh|py|ya?ml|tpl|jq|build)$|Dockerfile|^\.ci/|^debian/rules$'
	[old_releases]='1000 ^(README|CONTRIBUTING)\.md$|^(core|docs)/.*\.(md|[158])$'
	[changelog]='1 ^CHANGELOG\.md$'
	[markdown]='1000 \.md$'
	[examples]='1000 ^README\.md$|^docs/.*\.(md|[158])$'
	[manual]='1 \.[158]$'
	[site]='1000 \.(md|[158])$|^etc/site/'
	[shellcheck]='1 \.sh$|^\.ci/run$'
	[shellcheck_alone]='1 \.sh$|^\.ci/run$'
	[flake8]='1000 \.py$'
	[mypy]='1000 \.py$'
	[eslint]='1000 \.js$'
	[tsc]='1 /dashboard\.js$'
	[actionlint]='1000 ^\.github/workflows/'
	[clang_tidy]='8 \.c$'
)

# The fast linters need no package of their own.
FAST_LINTERS="includes procfs unit_list mount_lists repeatable draws calls empty_checks guarantees guesses old_releases mirrors markdown"
FAST_LINTERS+=" message_types messages advice examples changelog"
SLOW_LINTERS="clang_format manual flake8 mypy eslint tsc site clang_tidy" # and one of the two for shell scripts
! command -v actionlint >/dev/null || SLOW_LINTERS+=" actionlint"

# --- the linters --------------------------------------------------------------------------------

lint_clang_format() { clang-format --dry-run --Werror "$@"; }

lint_includes() { python3 -S tests/includes.py "$@"; }

# A look at another process can wait for that process, and so for the mount: see fs/proc/procfs.h. Only procfs.c, and the inspector's
# parent in timed_call.c, may name anything in /proc but the files of the system and of the process itself.
lint_procfs() {
	local path='"/proc(?!/(self|thread-self|sys|net)\b|/", \d+\) == 0| [a-z])' rc=0

	grep -H -n -P --exclude=procfs.c --exclude=timed_call.c "$path|SYS_(kcmp|pidfd_getfd)|\b(pidfd_getfd|process_vm_readv|ptrace)\(" "$@" |
		grep -v -P '^[^:]+:\d+:\s*/?\*' || rc=$?
	[ "$rc" != 0 ] || echo "look at other processes only through fs/proc/procfs.h"
	[ "$rc" = 1 ]
}

# Without this, a test that nobody has listed would never run.
lint_unit_list() {
	local file name list rc=0

	list=$(<tests/unit/meson.build)
	for file in "$@"; do
		name=${file#tests/unit/}
		if [[ $list != *"['${name%_test.c}'"* ]]; then
			echo "$file: the list of unit tests lacks it"
			rc=1
		fi
	done
	return "$rc"
}

# Without this, a test that was renamed would drop out of its lists.
lint_mount_lists() {
	local name rc=0

	for name in $SHORT $RELEASE $APART $SANITIZED $ON_CLIENTS $UNSANITIZED $WITHOUT_MOUNTS $QUICK $LONGEST $HEAVY $TIMED; do
		if ! compgen -G "tests/mount/*/$name.sh" >/dev/null; then
			echo "$1: there is no test $name"
			rc=1
		fi
	done
	while read -r name; do
		if ! is_listed "$TIMED" "$name"; then
			echo "$1: TIMED lacks $name, which measures time"
			rc=1
		fi
	done < <(grep -l -w expect_in_time tests/mount/*/*.sh)
	return "$rc"
}

lint_repeatable() { python3 -S tests/repeatable.py; }

lint_draws() { python3 -S tests/draws.py; }

lint_calls() { python3 -S tests/calls.py "${builds[0]:-}"; }

lint_empty_checks() { python3 -S tests/lib/empty_checks.py "$@"; }

lint_message_types() { python3 -S tests/message_types.py; }

lint_guarantees() { python3 -S tests/lib/guarantees.py "$1"; }

lint_guesses() { python3 -S tests/guesses.py; }

lint_messages() { python3 -S tests/lib/messages.py; }

lint_advice() { python3 -S tests/lib/advice.py; }

# A script takes the host of a package mirror or a registry from the machine's settings, a variable, or the tool's default. Otherwise it
# fails where only the machine's own mirror can be reached.
lint_mirrors() {
	local hosts='(deb|ftp(\.[a-z]+)?|security|snapshot|archive|ports)\.(debian\.org|ubuntu\.com)|dl-cdn\.alpinelinux\.org'
	local rc=0

	hosts+='|registry\.(npmjs|yarnpkg|k8s)\.|(pypi|pythonhosted|anaconda|rubygems|proxy\.golang|maven(\.apache)?)\.org|crates\.io'
	hosts+='|(ghcr|quay|gcr)\.io|docker\.io/|\.docker\.(io|com)\b|\bdeb(-src)? (\[[^]]*\] )?(https?|ftp)://[a-z]'
	grep -H -n -E "$hosts" "$@" || rc=$?
	[ "$rc" = 1 ]
}

# The manual tells the present. Only the changelog and the page about upgrades name a release before the latest one.
lint_old_releases() {
	local old rc=0

	old=$(sed -n 's/^## //p' CHANGELOG.md | sed '/^Unreleased$/d' | sed '1d; s/\./\\./g' | paste -s -d '|')
	grep -H -n -o -E --exclude=stability.md "(^|[^0-9.])($old)([^0-9.]|\.( |$)|$)" "$@" || rc=$?
	[ "$rc" != 0 ] || echo "move what this says about an old release to docs/reference/stability.md"
	[ "$rc" = 1 ]
}

lint_changelog() { python3 -S etc/release/changelog.py; }

lint_markdown() { python3 -S tests/lib/markdown.py "$@"; }

lint_examples() { python3 -S tests/lib/examples.py "$@"; }

lint_manual() {
	local said

	said=$(MANROFFSEQ='' man --warnings -E UTF-8 -l -Tutf8 -Z "$1" 2>&1 >/dev/null)
	echo "$said"
	[ -z "$said" ]
}

# Builds the whole site, whichever pages are given, and checks its links and anchors.
lint_site() { python3 -B etc/site/build.py "$scratch/lint/site"; }

lint_shellcheck() { shellcheck -x "$1"; }

# With -x, each script is analysed together with all that it sources, which takes over ten times as long. So this linter does it only to
# confirm a complaint. It misses variables that are never set, at which `set -u` ends a script.
lint_shellcheck_alone() { shellcheck --exclude SC1091,SC2153,SC2154 "$1" >/dev/null || lint_shellcheck "$1"; }

lint_flake8() { flake8 "$@"; }

lint_mypy() { mypy --strict --cache-dir=/dev/null "$@"; }

# Debian's eslint does not find its modules if node is not Debian's.
lint_eslint() { NODE_PATH=/usr/share/nodejs eslint --format unix "$@"; }

# Checks the types of a page's script and of all that it imports.
lint_tsc() {
	tsc --allowJs --checkJs --noEmit --strict --target es2022 --module es2022 --moduleResolution node \
		--lib es2022,dom,dom.iterable "$1"
}

lint_actionlint() { actionlint "$@"; }

# .clang-tidy lists the checks.
lint_clang_tidy() { clang-tidy --quiet -p "$scratch/lint" "$@" 2>&1 | sed '/warnings\? generated/d'; }

# --- running them -------------------------------------------------------------------------------

# Prints the files that the first build compiles. clang-tidy gets their options, once for a file that several targets compile.
compiled_files() {
	jq 'unique_by(.file)' "${builds[0]:-}/compile_commands.json" >"$scratch/lint/compile_commands.json" &&
		jq -r '.[] | "\(.directory)/\(.file)"' "$scratch/lint/compile_commands.json" | xargs realpath --relative-to=.
}

# files_of LINTER: prints those of the chosen files that the linter checks.
files_of() {
	local chosen=$scratch/lint/chosen

	case $1 in
	clang_tidy) compiled_files | { grep -x -F -f - "$chosen" || true; } ;;
	mypy) sed '/^tests\//d' "$chosen" ;; # tests have no types: they would be longer, and fail as soon as something is wrong
	*) cat "$chosen" ;;
	esac | { grep -E -- "${LINTERS[$1]#* }" || true; }
}

# run_linter LINTER: for each call that has not succeeded, a file LINTER.N.out stays, with the files in LINTER.N.files.
run_linter() {
	local at=$scratch/lint/$1 size=${LINTERS[$1]%% *} i
	local -a files

	files_of "$1" >"$at.files" 2>"$at.list.out" || return 0
	mapfile -t files <"$at.files"
	for ((i = 0; i < ${#files[@]}; i += size)); do
		((i < PROCESSORS * size)) || wait -n || true # its outcome is in a file
		printf '%s\n' "${files[@]:i:size}" >"$at.$i.files"
		("lint_$1" "${files[@]:i:size}" >"$at.$i.out" 2>&1 && rm "$at.$i.out" "$at.$i.files") &
	done
	wait
	rm "$at.list.out"
}

# lint LINTERS NAME: checks the files whose path contains NAME; lint_report prints the results.
lint() {
	local linter

	rm -rf "$scratch/lint"
	mkdir "$scratch/lint"
	find . -type d \( -name .git -o -path './build*' -o -path ./cluster \) -prune -o -type f -print |
		{ grep -F -- "$2" || true; } | cut -c 3- | sort >"$scratch/lint/chosen"
	for linter in $1; do
		running "lint: ${linter//_/-}" run_linter "$linter"
	done
}

# faulty_files LINTER: prints the files that the failed calls have named, or that they were given alone.
faulty_files() {
	local list

	for list in "$scratch/lint/$1".[0-9]*.files; do
		[ -e "$list" ] || continue
		if [ "$(wc -l <"$list")" = 1 ]; then
			cat "$list"
		else
			grep -o -F -f "$list" "${list%.files}.out" || true # the fault may be in a header
		fi
	done | sort -u
}

lint_report() { # LINTERS NAME
	local linter at faulty before=$((passed + failed))

	for linter in $1; do
		at=$scratch/lint/$linter
		if [ ! -e "$at.files" ]; then
			not_ok "lint: ${linter//_/-} did not run"
		elif compgen -G "$at.*.out" >/dev/null; then
			tail -q -n 100 "$at".*.out | sed -n '1,300 p' | indent
			faulty=$(faulty_files "$linter" | paste -s -d ' ')
			not_ok "lint: ${linter//_/-}${faulty:+: $faulty}"
		elif [ -s "$at.files" ]; then
			ok "lint: ${linter//_/-} (files: $(wc -l <"$at.files"))"
			note_passed "lint, sources: $linter"
		elif [ -z "$2" ]; then
			not_ok "lint: ${linter//_/-} has found no file to check"
		fi
	done
	[ $((passed + failed)) != "$before" ] || not_ok "lint: no file to check is called $2"
}

run_lint() { # NAME
	local linters="$FAST_LINTERS shellcheck $SLOW_LINTERS"

	lint "$linters" "$1"
	lint_report "$linters" "$1"
}
