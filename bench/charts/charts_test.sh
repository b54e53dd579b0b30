#!/usr/bin/env bash
# charts_test.sh - checks that the table and the captions of docs/reference/choosing.md match docs/pictures/*.txt, and
# that the charts can be drawn, also without other systems.

set -euo pipefail

here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
docs=$here/../../docs
if ! command -v gnuplot >/dev/null; then
	echo "no gnuplot"
	exit 77 # skipped
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() {
	printf '%s\n' "$*"
	exit 1
}

# draw: runs draw.sh; warnings of gnuplot count as failures.
draw() {
	"$here/draw.sh" "$work" >"$work/table" 2>"$work/said" || fail "draw.sh fails: $(cat "$work/said")"
	[ ! -s "$work/said" ] || fail "draw.sh says: $(cat "$work/said")"
}

# shapes STATUS: runs shapes.py, which must end with this status.
shapes() {
	local rc=0

	"$here/shapes.py" "$work"/pictures/*.txt >"$work/shapes" || rc=$?
	[ "$rc" = "$1" ] || fail "shapes.py ends with $rc, not with $1: $(cat "$work/shapes")"
}

# Only the named figures become points, each with its least and its most.
printf '%s\n' '# a b' 'a lock_4c 2 us 1 3 5' 'a lock_16c 5 us 4 6 5' 'a lock_xc 0 us 0 0 5' 'b lock_4c 8 us 7 9 5' >"$work/few"
[ "$(awk -v names='a lock_#c' -f "$here/points.awk" "$work/few")" = $'4 2 1 3\n16 5 4 6' ] || fail "wrong points of a series"
[ "$(awk -v names=',c lock_4c,b lock_4c' -f "$here/points.awk" "$work/few")" = '2 8 7 9' ] || fail "wrong points of a list"

mkdir "$work/pictures" "$work/reference"
cp "$docs/reference/choosing.md" "$work/reference"
cp "$docs"/pictures/*.txt "$work/pictures"
draw
cmp "$docs/reference/choosing.md" "$work/reference/choosing.md" || fail "the table is not that of the figures: run bench/scenarios.sh --draw"
# The figures of a row in the README are cells of one row of a table, in the same order.
sed -n '/^## How fast/,/^!/p' "$docs/../README.md" | grep '^|' | tail -n +3 >"$work/rows"
while read -r row; do
	cells=$(grep -o -E '[0-9][0-9.,]*( us| ms|/s)' <<<"$row" | sed 's/\./\\./g; s/.*/| & .*/' | tr -d '\n') || fail "no figure in $row"
	grep -q "^|[^|]*$cells" "$work/reference/choosing.md" || fail "the README has figures that docs/reference/choosing.md has not: $row"
done <"$work/rows"
while read -r picture; do
	python3 -c 'import sys, xml.dom.minidom as xml; xml.parse(sys.argv[1])' "$work/$picture" || fail "$picture is no SVG"
	! grep -q -E 'rgb\( *1, *2, *3\)' "$work/$picture" || fail "$picture has text that dark pages do not show"
done < <(grep -o 'pictures/[a-z-]*\.svg' "$work/reference/choosing.md")
shapes 0 # if new figures miss a shape, then its caption has to change with them
! grep '^left out' "$work/shapes" || fail "the figures lack what a caption speaks of: measure with Redis, Valkey, etcd and NATS"

awk '$1 == "nodes-7" && $2 == "lock_1c_p50" { $3 *= 10 } 1' "$docs/pictures/figures.txt" >"$work/pictures/figures.txt"
shapes 1
[ "$(grep ^MISSED "$work/shapes" | cut -d: -f1)" = 'MISSED   more nodes do not slow one client' ] ||
	fail "a slow lock at seven nodes is not named: $(cat "$work/shapes")"

grep -v -E '^(coordfs/|redis|valkey|etcd|nats)' "$docs/pictures/figures.txt" >"$work/pictures/figures.txt"
draw
! grep -q Redis "$work/pictures/queues.svg" || fail "a chart names a system that was not measured"
shapes 0
