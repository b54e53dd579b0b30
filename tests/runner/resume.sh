# shellcheck shell=bash
# resume.sh - the part of tests/run.sh that lets the tests of a release go on where they were stopped.
#
# Each test has a label, "KIND, PLACE: NAME", and a checksum of the programs and of its own files: see sums.py. When it is
# reported to have passed, its checksum goes to a file in the build. In all other runs than those of a release, no test has a
# checksum, and so each one is due.
# shellcheck disable=SC2154 # variables of run.sh

declare -A due_sums=() earlier=() # by label: the tests that have still to pass, and those that passed in an earlier run
passed_file=""

is_due() { [ -z "${earlier[$1]:-}" ]; } # LABEL

# due_names KIND PLACE NAME...: prints those that are due.
due_names() {
	local name

	for name in "${@:3}"; do
		! is_due "$1, $2: $name" || echo "$name"
	done
}

note_passed() { # LABEL
	[ -n "${due_sums[$1]:-}" ] || return 0
	echo "${due_sums[$1]} $1" >>"$passed_file"
	unset 'due_sums[$1]'
}

# resume_start PLAN: the function PLAN prints the labels of all tests.
resume_start() {
	local sum label
	local -A has_passed=()

	"$1" | sort -u | python3 tests/runner/sums.py "${builds[@]}" >"$scratch/sums"
	passed_file=${builds[0]}/passed-tests
	touch "$passed_file"
	while read -r sum _; do
		has_passed[${sum:-none}]=1
	done <"$passed_file"
	while read -r sum label; do
		if [ -n "${has_passed[$sum]:-}" ]; then
			earlier[$label]=1
		else
			due_sums[$label]=$sum
		fi
	done <"$scratch/sums"
	passed=$((passed + ${#earlier[@]}))
	echo "${#due_sums[@]} tests are to run. ${#earlier[@]} have passed on these programs; to repeat them, remove $passed_file"
}

resume_report() {
	[ -n "$passed_file" ] || return 0
	if [ "${#due_sums[@]}" = 0 ]; then
		echo "all tests of a release have passed on these programs"
		return
	fi
	printf '%s\n' "${!due_sums[@]}" | sort | awk -F ': ' '
		$1 != group { printf "%snot yet passed on these programs: %s:", (NR > 1 ? "\n" : ""), $1; group = $1 }
		{ printf " %s", $2 }
		END { print "" }'
}
