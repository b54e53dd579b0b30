# shellcheck shell=bash
# histories.sh - the part of tests/run.sh for the generated histories.
# shellcheck disable=SC2154 # variables of run.sh

# run_histories ARGUMENT...: prints the results as they come.
run_histories() {
	local line pid rc=0 before=$failed
	local -a options

	[ "${#builds[@]}" != 0 ] || return 0
	options=(--build "${builds[0]}")
	[ "${#builds[@]}" = 1 ] || options+=(--sanitized "${builds[1]}")
	: >"$scratch/histories.out"
	python3 -u tests/histories/main.py "${options[@]}" "$@" </dev/null >>"$scratch/histories.out" 2>&1 &
	pid=$!
	while IFS= read -r line || [ -n "$line" ]; do
		case $line in
		"ok "*) ok "histories: ${line#ok }" ;;
		"not ok "*) not_ok "histories: ${line#not ok }" ;;
		"skip "*) skip "histories: ${line#skip }" ;;
		*) echo "$line" ;;
		esac
	done < <(tail -n +1 -s 0.2 -f --pid="$pid" "$scratch/histories.out")
	wait "$pid" || rc=$?
	if [ "$rc" != 0 ] && [ "$failed" = "$before" ]; then
		not_ok "histories: ended with status $rc"
	fi
}
