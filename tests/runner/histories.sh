# shellcheck shell=bash
# histories.sh - the part of tests/run.sh for the generated histories.
# shellcheck disable=SC2154 # variables of run.sh

# histories_start ARGUMENT...: starts the generated histories in the background; histories_report prints the results.
histories_start() {
	local -a options=(--build "${builds[0]}")

	[ "${#builds[@]}" = 1 ] || options+=(--sanitized "${builds[1]}")
	: >"$scratch/histories.out"
	{
		local rc=0

		python3 -u tests/histories/main.py "${options[@]}" "$@" </dev/null >>"$scratch/histories.out" 2>&1 || rc=$?
		echo "$rc" >"$scratch/histories.rc"
	} &
	histories_pid=$!
}

histories_output() {
	if [ -e "$scratch/histories.rc" ]; then
		cat "$scratch/histories.out"
	else
		tail -n +1 -s 0.2 -f --pid="$histories_pid" "$scratch/histories.out"
	fi
}

# Prints the results as they come, until the histories have ended.
histories_report() {
	local line rc before=$failed

	while IFS= read -r line || [ -n "$line" ]; do
		case $line in
		"ok "*) ok "histories: ${line#ok }" ;;
		"not ok "*) not_ok "histories: ${line#not ok }" ;;
		"skip "*) skip "histories: ${line#skip }" ;;
		*) echo "$line" ;;
		esac
	done < <(histories_output)
	rc=$(cat "$scratch/histories.rc") || rc=unknown
	if [ "$rc" != 0 ] && [ "$failed" = "$before" ]; then
		not_ok "histories: ended with status $rc"
	fi
}

run_histories() { # ARGUMENT...
	[ "${#builds[@]}" != 0 ] || return 0
	histories_start "$@"
	histories_report
}
