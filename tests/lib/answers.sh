# shellcheck shell=bash
# answers.sh - checks the output of commands in the background, for mount tests that have sourced cluster.sh.

# By WHO: a pattern for what ${process[WHO]} writes to $work/answer-WHO.
declare -A wanted=()

# shellcheck disable=SC2154 # of cluster.sh
all_answers_are_right() {
	local who

	for who in "${!wanted[@]}"; do
		wait "${process[$who]}" || true # its output tells
		# shellcheck disable=SC2053 # a pattern
		[[ $(<"$work/answer-$who") == ${wanted[$who]} ]] ||
			fail "$who: wanted '${wanted[$who]}', got '$(<"$work/answer-$who")'"
	done
}
