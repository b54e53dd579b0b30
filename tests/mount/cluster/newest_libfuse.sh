#!/usr/bin/env bash
# newest_libfuse.sh - a mount, a restart and a kill with the libfuse of Debian sid, and takeovers between it and the system's.
#
# coordd is not built again: a copy of it loads sid's libfuse and C library, which are unpacked once into the build directory.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

sid=$BUILD/sid-libfuse

# Uses the system's package source, with lists of its own.
download() {
	local source name package
	local -a apt=(-qq -o Dir::Etc::SourceList="$work/apt/sid.list" -o Dir::Etc::SourceParts=/dev/null -o Dir::State::Lists="$work/lists"
		-o Dir::Cache="$work/apt" -o Dir::State::status=/dev/null -o Acquire::Languages=none -o Debug::NoLocking=1
		-o APT::Sandbox::User="$(id -un)")

	# shellcheck disable=SC2016 # apt expands it
	source=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep -m 1 '/debian/$')
	mkdir -p "$work/lists/partial" "$work/apt/archives/partial"
	echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $source sid main" >"$work/apt/sid.list"
	timeout 300 apt-get "${apt[@]}" update --error-on=any &&
		name=$(apt-cache "${apt[@]:1}" depends libfuse3-dev | grep -o 'libfuse3-[0-9]\+' | sort -u) &&
		timeout 300 apt-get "${apt[@]}" install -y --download-only --no-install-recommends "$name" || return
	for package in "$work"/apt/archives/*.deb; do
		dpkg-deb -x "$package" "$work/root" || return
	done
	mv "$work/root" "$sid"
}

needed=$(patchelf --print-needed "$BUILD/coordd" | grep libfuse3) || skip_all "no patchelf, or coordd has libfuse built in"
[ -d "$sid" ] || download >"$work/said" 2>&1 || skip_all "the package source has no libfuse of sid: $(tail -n 1 "$work/said")"
newest=$(find "$sid" -name 'libfuse3.so.*' -type f)
loader=$(find "$sid" -name "$(basename "$(patchelf --print-interpreter "$BUILD/coordd")")" -type f)
cp "$BUILD/coordd" "$work/newest"
patchelf --replace-needed "$needed" "$(patchelf --print-soname "$newest")" "$work/newest"
patchelf --set-interpreter "$loader" --force-rpath --set-rpath "${newest%/*}" "$work/newest"
ln -s "$BUILD/coordd" "$work/system"

install_coordd() { cp --remove-destination "$work/$1" "$work/coordd"; } # newest|system

install_coordd newest
export COORDFS_COORDD=$work/coordd
cluster_up 1 --ttl $((10 * SLOW))s

runs_with() { # newest|system
	if grep -q -F "$newest" "/proc/$(node_pid 1)/maps"; then expect_equal "$1" newest libfuse; else expect_equal "$1" system libfuse; fi
}

a_lock_a_job_and_a_value_work() {
	runs_with newest
	note "${newest##*/}"
	expect_status 1 flock "$(lock 1 one)" flock -n "$(lock 1 one)" true
	echo job >"$(queue 1 jobs)"
	expect_equal job "$(cat "$(queue 1 jobs)@drain")" "the job"
	head -c 3000000 /dev/urandom >"$work/large"
	dd if="$work/large" of="$(mnt 1)/cache/large" bs=3M
	cmp "$work/large" "$(mnt 1)/cache/large"
}

restart() { wait_until 20 ctl restart; }

kill_and_start() {
	kill_coordd_of 1
	mc start 1
}

# takes_over HOW newest|system: a holder, a waiter and an open file stay, which only the journal can achieve.
takes_over() {
	local line
	printf 'first\nsecond\n' >"$(mnt 1)/cache/lines"
	exec 5<"$(mnt 1)/cache/lines"
	read -r line <&5
	hold holder 1 kept -r
	grab waiter 1 kept
	wait_until 5 waiters_are 1 kept 1
	install_coordd "$2"
	(exec 5<&- && "$1") # a child that closes the file would wait for the killed coordd
	runs_with "$2"
	read -r line <&5
	expect_equal second "$line" "the next line"
	has_not waiter
	expect_failure told holder signal
	drop holder
	wait_until 10 has waiter
	drop waiter
}

a_restart_keeps_everything() { takes_over restart newest; }

a_kill_keeps_everything() { takes_over kill_and_start newest; }

the_versions_take_over_from_each_other() {
	takes_over restart system
	takes_over kill_and_start newest
	takes_over kill_and_start system
	mc down
	mc up # the kernel has the older version's answer to INIT
	takes_over restart newest
	a_lock_a_job_and_a_value_work
}

run_cases \
	a_lock_a_job_and_a_value_work \
	a_restart_keeps_everything \
	a_kill_keeps_everything \
	the_versions_take_over_from_each_other
