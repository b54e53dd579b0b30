# shellcheck shell=bash
# meson.sh - the part of tests/run.sh for the tests that meson runs: unit, sim and fuzz.
# shellcheck disable=SC2154 # variables of run.sh

SHORT_SIMULATIONS="sim_scenarios sim_seeds"
UNIT_HANG_S=170 # see meson_wrapper.sh
MESON_WRAPPER="${PWD@Q}/tests/runner/meson_wrapper.sh ${scratch@Q}/running"

# report_skipped_cases LABEL TEST: cmocka passes a program that has skipped some cases. tests/unit/needs.h prints the reasons.
report_skipped_cases() {
	local line

	[[ $2 == *"[  SKIPPED ]"* ]] || return 0
	while read -r line; do
		skip "$1: $line"
	done < <(jq -r .stdout <<<"$2" | awk '
		/^\[ RUN / { name = $NF; reason = "no reason given" }
		/^needs / { reason = $0 }
		/^\[  SKIPPED / && name != "" { gsub("_", " ", name); print name ": " reason }
		/^\[(  SKIPPED |=)/ { name = "" }')
}

# report_meson BUILD LOG: prints the results from meson's log, which has one JSON object for each test. A name there is
# "coordfs:SUITE / NAME" or, with newer versions of meson, "SUITE - coordfs:NAME".
report_meson() {
	local name seconds label result test before

	# From a pipe, bash would read each byte with a call of its own.
	jq -r '"\(.name | sub("coordfs:"; "") | sub("([+][a-z]+)? [/-] "; ": "))\t\(.duration * 10 | round / 10)\t\(if .returncode == 124 then "TIMEOUT" else .result end)\t\(tojson)"' "$2" >"$scratch/results" ||
		not_ok "$2 cannot be read"
	while IFS=$'\t' read -r name seconds result test; do
		label="$name ($seconds s, $1)"
		before=$failed
		note_time "$seconds" "$name, $1"
		case $result in
		OK)
			ok "$label"
			report_skipped_cases "$label" "$test"
			[ "$failed" != "$before" ] || note_passed "${name/:/, $1:}"
			;;
		SKIP) skip "$label: $(jq -j '.stdout // ""' <<<"$test" | tail -n 1)" ;;
		*)
			jq -r '.stdout // "", .stderr // ""' <<<"$test" | tail -n 100 | indent
			not_ok "$label: $result"
			;;
		esac
	done <"$scratch/results"
}

# name_timeouts FILE: saves meson's output, and names a test that has hung without waiting for the others.
name_timeouts() { tee "$1" | sed -u -n -E 's|^ *[0-9]+/[0-9]+ .*[ :]([^ ]+) +FAIL +([0-9]+).* exit status 124.*|\1 has not ended, and was killed after \2 s|p'; }

# meson_names BUILD SUITE: prints the tests that meson_tests runs if it is given no name.
meson_names() {
	if [ "$2" = sim ] && is_sanitized "$1"; then
		echo "$SHORT_SIMULATIONS"
	else
		jq -r --arg suite "coordfs:$2" '.[] | select(.suite | index($suite)) | .name' "$1/meson-info/intro-tests.json"
	fi
}

# meson_tests SUITE NAME [OPTION...]: runs the tests on each of `builds`; meson_report prints the results. The time limits are
# only for tests that hang: on a busy machine any test may take many times as long as usual.
meson_tests() {
	local build rc hang_s=$UNIT_HANG_S
	local -a names

	[ "$1" != sim ] || hang_s=
	for build in ${builds[@]+"${builds[@]}"}; do
		names=()
		if [ -n "$2" ]; then
			read -r -a names <<<"$2"
		elif [ "$1" = sim ] && is_sanitized "$build"; then
			read -r -a names <<<"$SHORT_SIMULATIONS" # the other seeds run without sanitizers
		fi
		rm -f "$build/meson-logs/$1"*.json # meson appends the name of a wrapper
		rc=0
		HANG_S=$hang_s PYTHONUNBUFFERED=1 meson test -C "$build" --no-rebuild --suite "$1" --logbase "$1" --timeout-multiplier 20 \
			--wrapper "$MESON_WRAPPER" "${@:3}" ${names[@]+"${names[@]}"} 2>&1 |
			name_timeouts "$scratch/$1-${build//\//_}.out" || rc=$?
		echo "$rc" >"$scratch/$1-${build//\//_}.rc"
	done
}

meson_report() { # SUITE
	local build before out log

	for build in ${builds[@]+"${builds[@]}"}; do
		out=$scratch/$1-${build//\//_}
		before=$failed
		log=$(echo "$build/meson-logs/$1"*.json)
		if [ -s "$out.rc" ] && [ -s "$log" ]; then
			report_meson "$build" "$log"
		fi
		if [ "$failed" = "$before" ] && { [ "$(cat "$out.rc" 2>/dev/null)" != 0 ] || [ ! -s "$log" ]; }; then
			tail -n 100 "$out.out" | indent
			not_ok "$1: meson test did not run all tests ($build)"
		fi
	done
}

run_meson() { # SUITE NAME
	meson_tests "$1" "$2"
	meson_report "$1"
}
