# shellcheck shell=bash
# mount.sh - the part of tests/run.sh that runs mount tests, several at a time.
# shellcheck disable=SC2153,SC2154 # variables of run.sh and lists.sh

BUSY_PERCENT=80 # arbitrary: leaves time for a test that wakes up

# sweep DIR: removes the processes (by pid) and mounts below DIR that a killed test has left.
sweep() {
	local cmdline pid target
	local -a targets

	while read -r cmdline; do
		pid=${cmdline#/proc/}
		kill -KILL "${pid%/cmdline}" 2>/dev/null || true # it may have ended already
	done < <(grep -l -s -z -F -f <(echo "$1/") -- /proc/[0-9]*/cmdline)
	# The list is read before the first unmount, which changes it.
	mapfile -t targets < <(awk '{print $5}' /proc/self/mountinfo)
	for target in ${targets[@]+"${targets[@]}"}; do
		if [[ $target == "$1"/* ]]; then
			umount -l "$target" 2>/dev/null || fusermount3 -uz "$target" ||
				echo "$target stays mounted" >&2
		fi
	done
}

# mount_test SLOT BUILD FILE [clients]: runs one test in the directory of its slot. Its output and status go to files there.
mount_test() {
	local dir=$scratch/mount$1 slow=$((JOBS > 1 ? 4 * ((JOBS + PROCESSORS - 2) / PROCESSORS) : 4)) rc=0 began=$SECONDS
	local -a sizes=()

	if is_sanitized "$2"; then
		slow=$((slow + 2))
	fi
	if is_sanitized "$2" || [ -n "${4:-}" ]; then
		sizes=(COORDFS_KILLS="${COORDFS_KILLS:-3}" COORDFS_WAITERS="${COORDFS_WAITERS:-2000}"
			COORDFS_DELEGATIONS="${COORDFS_DELEGATIONS:-2000}"
			COORDFS_SUITES="${COORDFS_SUITES:-check release sync}")
	fi
	[ -z "${4:-}" ] || sizes+=(COORDFS_ON_CLIENTS=1)
	slow=${COORDFS_SLOW:-$slow}
	env COORDFS_BUILD="$2" COORDFS_SLOW="$slow" COORDFS_SLOT=$((${COORDFS_SLOT:-0} + $1)) TMPDIR="$dir" COORDFS_RUNNING="$running_file" \
		COORDFS_CROWDED="$crowded" ${sizes[@]+"${sizes[@]}"} timeout -k 10 $((600 * slow)) "$3" </dev/null >"$dir.out" 2>&1 || rc=$?
	echo "$rc $((SECONDS - began))" >"$dir.rc"
}

# mount_test_label BUILD FILE [clients]: prints the label of a whole test, for resume.sh.
mount_test_label() {
	local name=${2##*/}

	echo "mount, $1: ${3:+clients_}${name%.sh}"
}

# mount_label LABEL BUILD: adds the build to the label of a case, which may end with a time: "NAME (3.2 s)".
mount_label() {
	case $1 in
	*" s)") echo "mount: ${1%)}, $2)" ;;
	*) echo "mount: $1 ($2)" ;;
	esac
}

# mount_report SLOT BUILD FILE [clients]: prints the results of a mount test. A status other than 0 without a failed case
# also counts as a failure.
mount_report() {
	local dir=$scratch/mount$1 name line rc took before=$failed passed_before=$passed
	local on=${4:+clients_}
	name=$on$(basename "$3" .sh)

	while IFS= read -r line; do
		case $line in
		"ok "*) ok "$(mount_label "$on${line#ok }" "$2")" ;;
		"not ok "*) not_ok "$(mount_label "$on${line#not ok }" "$2")" ;;
		"skip "*) skip "$(mount_label "$on${line#skip }" "$2")" ;;
		*) echo "$line" ;;
		esac
	done <"$dir.out"
	read -r rc took <"$dir.rc"
	if [ "$rc" != 0 ] && [ "$failed" = "$before" ]; then
		not_ok "mount: $name ended with status $rc ($2)"
	fi
	echo "  $name: $took s"
	note_time "$took" "mount: $name, $2"
	[ "$failed" != "$before" ] || [ "$passed" = "$passed_before" ] || note_passed "$(mount_test_label "${@:2}")"
	sweep "$dir"
	rm -rf --one-file-system "$dir" "$dir.out" "$dir.rc" || true # the directory of all tests goes at the end
}

is_heavy() { is_listed "$HEAVY" "$1"; } # FILE

# Sets $ticks to the hundredths of a second for which the processors have worked.
read_busy_ticks() {
	local user nice system irq softirq steal

	read -r _ user nice system _ _ irq softirq steal _ </proc/stat
	ticks=$((user + nice + system + irq + softirq + steal))
}

# Takes a second, and succeeds if the processors had time left.
processors_have_room() {
	local ticks before

	read_busy_ticks
	before=$ticks
	sleep 1
	read_busy_ticks
	((ticks - before <= BUSY_PERCENT * PROCESSORS))
}

# run_mount JOBS PLAN [ARGUMENT]: runs the mount tests that the function PLAN prints, JOBS at a time, because they mostly wait.
# If the caller sets spare_jobs, one more begins after each second in which the processors had room, up to so many more.
run_mount() {
	local build file on slot pid probe="" has_room=0 may_start crowded="" heavy_free=$(((PROCESSORS + 1) / 2))
	local -a free=() test=() heavy=() light=()

	[ "${#builds[@]}" != 0 ] || return 0
	for ((slot = 0; slot < $1 + ${spare_jobs:-0}; slot++)); do
		free+=("$slot")
	done
	while read -r build file on; do
		if ! is_due "$(mount_test_label "$build" "$file" "$on")"; then
			continue
		elif [ ! -e "$file" ]; then
			not_ok "mount: no such test, $file"
		elif [ -n "$MOUNT_OBSTACLE" ] && ! is_listed "$WITHOUT_MOUNTS" "$file"; then
			skip "mount: $(basename "$file" .sh): needs mounts ($build)"
		elif is_heavy "$file"; then
			heavy+=("$build $file")
		else
			light+=("$build $file $on")
		fi
	done < <("${@:2}")
	(($1 == 1 || ${#heavy[@]} + ${#light[@]} == 1)) || crowded=1
	while ((${#heavy[@]} + ${#light[@]} + ${#test[@]} > 0)); do
		may_start=$((${#test[@]} < $1 || (has_room && ${#free[@]} > 0)))
		has_room=0
		if ((may_start && ${#heavy[@]} > 0 && heavy_free > 0)); then
			mount_start "${heavy[0]}"
			heavy=("${heavy[@]:1}")
			heavy_free=$((heavy_free - 1))
		elif ((may_start && ${#light[@]} > 0)); then
			mount_start "${light[0]}"
			light=("${light[@]:1}")
		else
			if [ -z "$probe" ] && ((${#free[@]} > 0 && ${#light[@]} > 0)); then
				processors_have_room &
				probe=$!
			fi
			mount_wait
		fi
	done
}

# mount_start "BUILD FILE [clients]": starts a test for run_mount, in a free slot.
mount_start() {
	slot=${free[-1]}
	unset 'free[-1]'
	mkdir "$scratch/mount$slot"
	chmod a+x "$scratch/mount$slot"
	# shellcheck disable=SC2086 # several words
	running "mount: ${1##*/}" mount_test "$slot" $1 &
	test[$!]="$slot $1"
}

# Waits until run_mount's probe or one of its tests has ended, and reports the test.
mount_wait() {
	local on rc=0

	wait -n -p pid "${!test[@]}" ${probe:+"$probe"} || rc=$? # the status of a test is in a file
	if [ "$pid" = "$probe" ]; then
		probe="" has_room=$((rc == 0))
		return
	fi
	read -r slot build file on <<<"${test[$pid]}"
	mount_report "$slot" "$build" "$file" "$on"
	free+=("$slot")
	if is_heavy "$file"; then
		heavy_free=$((heavy_free + 1))
	fi
	unset "test[$pid]"
}
