# shellcheck shell=bash
# timing.sh - checks a documented limit of time without COORDFS_SLOW, for mount tests that have sourced cluster.sh.
#
# A busy machine is told from a slow coordfs in two ways. A control measures just before each attempt how long a trivial call takes,
# and the limit grows by a few times that. And a late attempt is repeated: load delays some attempts, a wrong timer nearly all.
#
#   COORDFS_CROWDED  1: other tests run beside this one. Then the attempts are made, and their time is not judged

CONTROLS_ALLOWED=4 # arbitrary: the measured events wake a few processes, and need one or two entries of the log

# boot_ms: prints CLOCK_BOOTTIME, the clock of held_ms. /proc/uptime is in hundredths of a second, rounded down, so add one.
boot_ms() {
	local seconds

	read -r seconds _ </proc/uptime
	echo $((10#${seconds/./} * 10 + 10))
}

# control_ms: prints how long it takes now to start a program that takes a new lock; the median of three.
control_ms() {
	local begin

	for _ in 1 2 3; do
		begin=$(now_ms)
		flock "$(lock 1 "control.$EPOCHREALTIME")" true || exit
		echo $(($(now_ms) - begin))
	done | sort -n | sed -n 2p
}

# expect_in_time MS TIMES ATTEMPT...: repeats the command ATTEMPT until it was in time so many TIMES. The case fails if it is late
# more than twice as often. ATTEMPT calls it_took. Only that time gets another chance: any other finding fails the case at once.
expect_in_time() {
	local limit_ms=$1 times=$2 allowed_ms took_ms control timely=0 late=0
	shift 2

	while ((timely < times)); do
		control=$(control_ms)
		allowed_ms=$((limit_ms + CONTROLS_ALLOWED * control))
		took_ms=
		"$@"
		[ -n "$took_ms" ] || fail "no time was measured: $*"
		if [ -n "${COORDFS_CROWDED:-}" ] || ((took_ms <= allowed_ms)); then
			timely=$((timely + 1))
		else
			late=$((late + 1))
			note "late: it took $took_ms ms, and $allowed_ms ms were allowed"
			((late < 2 * times + 2)) || fail "$late attempts were late, and $timely in time: $*"
		fi
	done
}

it_took() { took_ms=$1; } # MS
