# shellcheck shell=bash
# released.sh - the part of tests/run.sh that runs the mount tests of an earlier release against the programs of this build.
#
# Those tests stand for the programs that users have written. They run from a copy of their own sources, under their own runner.
# shellcheck disable=SC2154 # variables of run.sh

DIFFERENCES=tests/release/differences.txt

# These run only if they are named: they build or boot a system, or test the scripts and documents of their own sources.
RELEASED_LEFT_OUT="archive benchmarks clean_container containers debian_kernel default_container filesystems helm_chart kubernetes manual newest_libfuse
	other_systems package publish released_tests runner site upgrade upgrade_leased watchdog"

# released_differences COMMIT: prints the lines of the list that apply to the tests of this commit.
released_differences() {
	local name rest applies=true

	while read -r name rest; do
		if [ "$name" = release ]; then
			applies=true
			git merge-base --is-ancestor "$1" "${rest%% *}" || applies=false
		elif $applies; then
			echo "$name $rest"
		fi
	done < <(sed '/^#/d; /^$/d' "$DIFFERENCES")
}

# released_reason LABEL: prints why the case with this label differs, or fails if it must not.
released_reason() {
	local name=${1#mount: } pattern reason

	name=${name% (*}
	while read -r pattern reason; do
		# shellcheck disable=SC2053 # a pattern
		if [[ ${name// /_} == $pattern && -n $reason ]]; then
			echo "$reason"
			return
		fi
	done <"$scratch/differences"
	return 1
}

# released_unpack COMMIT DIR: makes a checkout that shares the build and the installed programs. `git archive` would change a file.
released_unpack() {
	local -x GIT_INDEX_FILE=$scratch/index

	git read-tree "$1"
	git checkout-index --all --prefix="$2/"
	# Those tests find a guard by its command line, which its inspector has too.
	[ ! -e "$2/tests/lib/cluster.sh" ] ||
		sed -i '/^guards() { pgrep [^|]*$/ s/; }/ | grep -v -x -F -f <(pgrep -x coordd-inspect); }/' "$2/tests/lib/cluster.sh"
	find "$PWD" -mindepth 1 -maxdepth 1 -name 'build-*' -exec ln -s -f -t "$2" {} +
	ln -s -f -n "$(realpath "${builds[0]}")" "$2/$(basename "${builds[0]}")"
}

released_commit() { echo "${COORDFS_RELEASE:-$(awk '$1 == "release" { print $2; exit }' "$DIFFERENCES")}"; }

released_names() { # COMMIT
	local file

	for file in $(git ls-tree -r --name-only "$1" tests/mount | grep -x 'tests/mount/[^/]*/[^/]*\.sh'); do
		is_listed "$RELEASED_LEFT_OUT" "$file" || basename "$file" .sh
	done
}

# released_report COMMIT: counts the results that the other runner prints. The output of a case comes before its result.
released_report() {
	local line reason said='' has_ended=false before=$failed ran=false

	while IFS= read -r line; do
		case $line in
		"ok "*) ok "${line#ok } of $1" && ran=true ;;
		"skip "*) skip "${line#skip } of $1" ;;
		"not ok "*)
			if reason=$(released_reason "${line#not ok }"); then
				echo "differs ${line#not ok } of $1: $reason"
				ran=true
			else
				printf %s "$said"
				not_ok "${line#not ok } of $1"
			fi
			;;
		[0-9]*" passed, "*) has_ended=true ;;
		*)
			if [[ $line =~ ^\ \ ([a-z0-9_]+):\ [0-9]+\ s$ ]]; then # the end of a test
				[ "$failed" != "$before" ] || ! $ran || note_passed "released, $1: ${BASH_REMATCH[1]}"
				before=$failed ran=false
			fi
			said+=$line$'\n'
			continue
			;;
		esac
		said=
	done
	printf %s "$said"
	$has_ended || not_ok "released: the tests of $1 have not run to their end"
}

# run_released NAMES: without names, runs all but RELEASED_LEFT_OUT.
run_released() {
	local commit names dir=$scratch/released

	[ "${#builds[@]}" != 0 ] || return 0
	commit=$(released_commit)
	if ! git cat-file -e "$commit:tests/run.sh" 2>/dev/null; then
		not_ok "released: git has no commit '$commit' with tests; in a shallow clone, run git fetch --unshallow"
		return
	fi
	# shellcheck disable=SC2046 # several names
	names=${1:-$(due_names released "$commit" $(released_names "$commit"))}
	[ -n "$names" ] || return 0
	released_differences "$commit" >"$scratch/differences"
	released_unpack "$commit" "$dir"
	mkfifo "$dir.out"
	# As a job with a child, cleanup() ends the runner and waits for it.
	{
		trap : INT TERM # also after a signal to the whole process group
		COORDFS_BUILD=$(basename "${builds[0]}") "$dir/tests/run.sh" mount "$names" ||
			true # its lines have the results
	} >"$dir.out" 2>&1 &
	released_report "$commit" <"$dir.out"
}
