# shellcheck shell=bash
# changed.sh - the part of tests/run.sh that repeats the mount tests of a change on a busy machine, before CI meets their races.
# shellcheck disable=SC2154 # variables of run.sh

REPEATS=20

# tests_with FILE: prints the mount tests that this file of tests/mount/ is, belongs to, or is named by.
tests_with() {
	local folder name

	IFS=/ read -r _ _ folder name _ <<<"$1"
	if [ -f "tests/mount/$folder/${name%.sh}.sh" ]; then
		echo "tests/mount/$folder/${name%.sh}.sh"
	elif [ -n "$name" ]; then
		grep -l -w -F -e "$name" -e "mount_${name%.c}" tests/mount/*/*.sh && return
		# A module counts through the programs that import it.
		grep -l -s -E "^(import|from) ${name%.py}\b" "tests/mount/$folder"/*.py | while read -r name; do
			tests_with "$name"
		done
	fi
}

changed_tests() { # COMMIT
	local file

	{ git diff --name-only --diff-filter=d "$1" -- tests/mount && git ls-files --others --exclude-standard tests/mount; } |
		while read -r file; do
			tests_with "$file" || true # no test may name it
		done | sort -u
}

plan_repeats() { # yes|no: the tests that measure time, or the others
	local file i

	for ((i = 0; i < REPEATS; i++)); do
		for file in "${changed[@]}"; do
			if is_listed "$TIMED" "$file"; then
				[ "$1" = no ] || echo "${builds[0]} $file"
			elif [ "$1" = no ]; then
				echo "$(build_in_ci "$file") $file"
			fi
		done
	done
}

# run_changed [COMMIT]
run_changed() {
	local base busy
	local -a changed

	[ "${#builds[@]}" != 0 ] || return 0
	if ! base=$(git merge-base HEAD "${1:-@{upstream\}}"); then
		not_ok "changed: name the commit before the change, as in 'tests/run.sh changed main'"
		return
	fi
	mapfile -t changed < <(changed_tests "$base")
	if [ "${#changed[@]}" = 0 ]; then
		ok "changed: no mount test differs from ${base:0:8}"
		return
	fi
	echo "$REPEATS times, beside a busy loop: $(basename -a -s .sh "${changed[@]}" | xargs)"
	while :; do :; done &
	busy=$!
	run_mount "$JOBS" plan_repeats no
	run_mount 1 plan_repeats yes
	kill "$busy"
}
