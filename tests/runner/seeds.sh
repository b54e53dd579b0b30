# shellcheck shell=bash
# seeds.sh - the part of tests/run.sh that draws new seeds. All other runs have fixed ones, so that CI is repeatable.
# shellcheck disable=SC2154 # variables of run.sh

NEW_SIMULATIONS=${COORDFS_SIMULATIONS:-500}
NEW_HISTORIES_MINUTES=${COORDFS_HISTORIES_MINUTES:-30}

# The unit tests and mount tests that run afterwards get a new seed, unless the user has chosen one.
draw_seed() {
	export COORDFS_SEED=${COORDFS_SEED:-$((SRANDOM % 1000000000))}
	export INPUT_SEED=$COORDFS_SEED
	echo "the seed is new: COORDFS_SEED=$COORDFS_SEED INPUT_SEED=$INPUT_SEED repeats a test with it"
}

plan_drawing() {
	local build file on

	while read -r build file on; do
		! grep -q -E 'SEED|RANDOM' "$file" || echo "$build $file $on"
	done < <(plan_ci)
}

run_new_simulations() {
	local seeds=$COORDFS_SEED-$((COORDFS_SEED + NEW_SIMULATIONS - 1))

	if "${builds[0]}/tests/sim/sim" --seeds "$seeds" --jobs "$PROCESSORS" >"$scratch/seeds.out" 2>&1; then
		ok "sim: seeds $seeds"
	else
		tail -n 100 "$scratch/seeds.out" | indent
		not_ok "sim: seeds $seeds"
	fi
}

run_seeds() {
	[ "${#builds[@]}" != 0 ] || return 0
	draw_seed
	run_meson unit ""
	running simulations run_new_simulations
	running histories run_histories --minutes "$NEW_HISTORIES_MINUTES"
	run_mount "$JOBS" plan_drawing
}
