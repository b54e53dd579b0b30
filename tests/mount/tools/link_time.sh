#!/usr/bin/env bash
# link_time.sh - the programs work if they are built with link-time optimisation, which some distributions turn on for every package.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

# shellcheck disable=SC2034 # for watchdog.sh
CASE_S=$((5 * CASE_S))
need_fuse
export COORDFS_COORDD=$work/build/coordd

ctl() { "$work/build/coordctl" --socket "$(socket "$1")" "${@:2}"; } # NODE ARGUMENT...

# The optimiser sees across files, and so may warn of more.
they_are_built_without_a_warning() {
	meson setup "$work/build" "$SOURCE" --buildtype=release -Db_lto=true -Dtests=false
	nice ninja -C "$work/build" -j 2 coordd coordctl >"$work/said" 2>&1
	expect_no_output "warnings" matching_lines -A 8 'warning: .*\[-W' "$work/said"
}

a_lock_a_job_and_a_value_are_shared() {
	cluster_up 3
	expect_status 1 ctl 1 lock run build -- flock -n "$(lock 2 build)" true
	ctl 1 queue push jobs paint
	expect_equal paint "$(head -n 1 "$(queue 2 jobs)")" "the job"
	ctl 1 put limit 100
	expect_equal 100 "$(cat "$(value 3 limit)")" "the value"
}

the_pages_are_those_of_the_sources() {
	local page

	for page in "$SOURCE"/api/pages/{openapi.json,dashboard/*.{css,js}}; do
		curl -sf --unix-socket "$(socket 1)" "http://localhost/${page##*/}" | cmp - "$page"
	done
}

run_cases they_are_built_without_a_warning a_lock_a_job_and_a_value_are_shared the_pages_are_those_of_the_sources
