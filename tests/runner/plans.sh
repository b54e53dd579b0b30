# shellcheck shell=bash
# plans.sh - the part of tests/run.sh that chooses mount tests and their builds, by tests/mount/lists.sh.
# shellcheck disable=SC2154 # variables of run.sh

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

# build_in_ci FILE: prints the build on which the long tests run it.
build_in_ci() { if is_listed "$SANITIZED" "$1"; then echo "${builds[-1]}"; else echo "${builds[0]}"; fi; }

# Each of the functions plan_... prints a line "BUILD FILE [clients]" for each run of a mount test.

plan_short() {
	local file

	for file in $(mount_files ""); do
		! is_listed "$SHORT" "$file" || echo "${builds[0]} $file"
	done
}

# With one build, as in COORDFS_BUILD, the short tests are repeated only on clients.
plan_long() {
	local file

	for file in $(mount_files "$ON_CLIENTS"); do
		echo "${builds[0]} $file clients"
	done
	for file in $(mount_files ""); do
		if [ "${#builds[@]}" -gt 1 ] && is_listed "$SANITIZED" "$file"; then
			echo "${builds[1]} $file"
		elif ! is_listed "$SHORT $RELEASE $TIMED" "$file"; then
			echo "${builds[0]} $file"
		fi
	done
}

plan_ci() { plan_short && plan_long; }

plan_timed() {
	local name

	for name in $TIMED; do
		echo "${builds[0]} $(mount_files "$name")"
	done
}

plan_release() {
	local file

	plan_on_clients
	for file in $(mount_files ""); do
		is_listed "$SHORT" "$file" || echo "${builds[0]} $file"
		if [ "${#builds[@]}" -gt 1 ] && ! is_listed "$UNSANITIZED" "$file"; then
			echo "${builds[1]} $file"
		fi
	done
}

# Three tests are about servers only. On clients they skip all cases, and so could never pass.
plan_on_clients() {
	local file

	for file in tests/mount/{cache,queues,locks,programs}/*.sh; do
		is_listed "cache_no_lease queue_backlog queue_repair" "$file" || echo "${builds[0]} $file clients"
	done
}

# plan_named NAME: a test that is asked for by name runs on every build.
plan_named() {
	local file build

	if [ -z "$1" ]; then
		plan_short
		plan_release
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
