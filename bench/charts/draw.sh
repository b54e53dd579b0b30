#!/usr/bin/env bash
# draw.sh DOCS - draws charts of the results of bench/scenarios.sh.
#
# DOCS/pictures/figures.txt and growth.txt have the results as lines `WHO METRIC MEDIAN UNIT LEAST MOST ROUNDS`; either may
# be missing. The charts are written to the same directory, and the table in DOCS/reference/choosing.md is replaced.

set -euo pipefail

export LC_ALL=C.UTF-8 # numbers have a decimal point

here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
out=$1/pictures

# Text is light if the browser prefers dark pages. The charts have their own background, because the page around them may
# ignore this preference.
STYLE='<style>
	svg { color: #1f2328; background: #ffffff }
	@media (prefers-color-scheme: dark) { svg { color: #e6edf3; background: #0d1117 } }
</style>'

# plot FIGURES SCRIPT
plot() { [ ! -f "$out/$1" ] || (cd "$out" && CHARTS=$here FIGURES=$1 gnuplot "$here/parts.gp" "$here/$2"); }

plot figures.txt charts.gp
plot growth.txt growth.gp
for picture in "$out"/*.svg; do
	# parts.gp uses the colour #010203 as a placeholder for the colour of text.
	sed -E -e "s/rgb\( *1, *2, *3\)/currentColor/g" -e 's/ color="black"//' \
		-e "s|^<desc>.*|${STYLE//$'\n'/\\n}|" -e '/<title>Gnuplot/d' "$picture" >"$picture.new"
	mv "$picture.new" "$picture"
done

[ -f "$out/figures.txt" ] || exit 0
table=$(awk -f "$here/table.awk" "$out/figures.txt")
if [ -f "$1/reference/choosing.md" ]; then
	sed -i -e '/^<!-- table -->/r /dev/stdin' -e '/^<!-- table -->/,/^<!-- end -->/{//!d}' "$1/reference/choosing.md" <<<"$table"
fi
printf '%s\n' "$table"
