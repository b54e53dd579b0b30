# shellcheck shell=bash
# meson.sh - the part of tests/run.sh for the tests that meson runs: unit, sim and fuzz.
# shellcheck disable=SC2154 # variables of run.sh

SHORT_SIMULATIONS="sim_scenarios sim_seeds"

# report_meson BUILD LOG: prints the results from meson's log, which has one JSON object for each test. A name there is
# "coordfs:SUITE / NAME" or, with newer versions of meson, "SUITE - coordfs:NAME".
report_meson() {
	local label result test

	while IFS=$'\t' read -r label result test; do
		label+=", $1)"
		case $result in
		OK) ok "$label" ;;
		SKIP) skip "$label: $(jq -r '.stdout // ""' <<<"$test" | tail -n 1)" ;;
		*)
			jq -r '.stdout // "", .stderr // ""' <<<"$test" | tail -n 100 | indent
			not_ok "$label: $result"
			;;
		esac
	done < <(jq -r '"\(.name | sub("coordfs:"; "") | sub(" [/-] "; ": ")) (\(.duration * 10 | round / 10) s\t\(.result)\t\(tojson)"' "$2")
}

# meson_tests SUITE NAME [OPTION...]: runs the tests on each of `builds`; meson_report prints the results. The time limits are
# only for tests that hang: on a busy machine any test may take many times as long as usual.
meson_tests() {
	local build rc
	local -a names

	for build in ${builds[@]+"${builds[@]}"}; do
		names=()
		if [ -n "$2" ]; then
			read -r -a names <<<"$2"
		elif [ "$1" = sim ] && is_sanitized "$build"; then
			read -r -a names <<<"$SHORT_SIMULATIONS" # the other seeds run without sanitizers
		fi
		rm -f "$build/meson-logs/$1"*.json # meson appends the name of a wrapper
		rc=0
		meson test -C "$build" --no-rebuild --suite "$1" --logbase "$1" --timeout-multiplier 20 "${@:3}" \
			${names[@]+"${names[@]}"} >"$scratch/$1-${build//\//_}.out" 2>&1 || rc=$?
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
