#!/usr/bin/env bash
# week.sh - a week in the life of one installation, which is built from the blocks of the guide: see week/installation.sh.
#
# Each day brings a procedure of the guide or an ordinary accident: see week/days.sh. On each evening, every service must work again by itself,
# nothing on the other machines may have been killed, and the status must be true: see week/checks.sh.
#
#   COORDFS_SEED  draws the order of the days, and the machines that they hit
#   COORDFS_DAYS  "short" (default), "all", or the names of some days, which then run in that order

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/blocks.sh
. "$SOURCE/tests/lib/blocks.sh"
# shellcheck source=tests/lib/services.sh
. "$SOURCE/tests/lib/services.sh"
# shellcheck source=tests/mount/tools/week/installation.sh
. "$SOURCE/tests/mount/tools/week/installation.sh"
# shellcheck source=tests/mount/tools/week/checks.sh
. "$SOURCE/tests/mount/tools/week/checks.sh"
# shellcheck source=tests/mount/tools/week/days.sh
. "$SOURCE/tests/mount/tools/week/days.sh"

# shuffled WORD...: prints the words, one on each line, in an order that depends on the seed and on the running case.
shuffled() {
	local word
	for word; do
		echo "$(md5sum <<<"$SEED ${step:-} $word") $word"
	done | sort | sed 's/.* //'
}

one_of() { shuffled "$@" | sed -n 1p; } # WORD...

show_machines() {
	local i
	for i in "${MACHINES[@]}"; do
		echo "--- ${HOSTS[i]}"
		at "$i" sh -c 'journalctl -q -n 40 -o short-unix; [ ! -d /mnt/coord ] || timeout 10 coordctl status' || true # it may be down
	done 2>&1 | indent
}

case ${COORDFS_DAYS:-short} in
short) days=$(shuffled "${SHORT_DAYS[@]}") ;;
all) days=$(shuffled "${SHORT_DAYS[@]}" "${OTHER_DAYS[@]}" && echo "${LAST_DAYS[@]}") ;;
*) days=$COORDFS_DAYS ;;
esac

echo "  $NAME: COORDFS_SEED=$SEED"
# Each step builds on those before it.
for step in "${INSTALLATION[@]}" all_is_well $days; do
	run_case "$step"
	[ ! -e "$work/skip" ] || break
	if [ "$failures" != 0 ]; then
		show_machines
		exit 1
	fi
done
