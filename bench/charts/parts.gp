# parts.gp - colours, axes and parts of plot commands for charts.gp and growth.gp.
#
# gnuplot runs in the directory of the file $FIGURES, and $CHARTS is the directory of this file.

# INK is a placeholder for the colour of text, which depends on the page. The other colours are readable on light and
# dark pages.
INK = "#010203"
BLUE = "#2f81f7"
YELLOW = "#d29922"
GREEN = "#2e9447"
LIME = "#8fc33a"
PINK = "#db61a2"
GREY = "#8b949e"

# --- figures ------------------------------------------------------------------------------------

# A command that prints lines `X MEDIAN LEAST MOST`: see points.awk.
selection(names) = sprintf('awk -v names="%s" -f "$CHARTS/points.awk" "$FIGURES" | sort -n', names)
points(names) = "< " . selection(names)
measured(names) = strlen(system(selection(names))) > 0

# Numbers as text, with three digits as in the table: 12345 becomes 12,300.
rounded(v) = int(sprintf("%.0f", real(sprintf("%.2e", v)))) # gnuplot 5.4 cannot read the 2e+03 of %g
count(v) = rounded(v) >= 1e6 ? sprintf("%.1f million", v / 1e6) : rounded(v) >= 1e3 ? sprintf("%d,%03d", rounded(v) / 1000, rounded(v) % 1000) : sprintf("%d", rounded(v))
duration(us) = us >= 1e3 ? sprintf("%.1f ms", us / 1e3) : us >= 10 ? sprintf("%.0f us", us) : sprintf("%.1f us", us)

# --- parts of a plot command --------------------------------------------------------------------
#
# Each part begins with a comma, and is empty for figures that were not measured. Each point is a median, and has a
# vertical line from the least to the most of its rounds.

part(names, style) = measured(names) ? sprintf(", points('%s') using %s", names, style) : ""
spread(names, shift, colour) = part(names, sprintf("($1 + %g):3:(0):($4 - $3) with vectors heads size screen 0.003,90 fixed lw 1.2 lc rgb '%s' notitle", shift, colour))

line(names, colour, title) = part(names, sprintf("1:2 with linespoints lw 2 pt 7 ps 0.5 lc rgb '%s' title '%s'", colour, title)) . spread(names, 0, colour)
dashed(names, colour, title) = part(names, sprintf("1:2 with lines lw 1.2 dt 2 lc rgb '%s' title '%s'", colour, title)) . spread(names, 0, colour)
percentiles(name, colour, title) = line(name . "_p50", colour, title) . dashed(name . "_p99", "#48" . colour[2:], "") # a little transparent

bars(names, shift, colour, title) = part(names, sprintf("($1 + %g):2 with boxes lc rgb '%s' title '%s'", shift, colour, title)) . spread(names, shift, INK)
dots(names, shift, colour, kind, title) = part(names, sprintf("($1 + %g):2 with points pt %d ps 0.9 lw 1.5 lc rgb '%s' title '%s'", shift, kind, colour, title)) . spread(names, shift, colour)
# The medians as text, above the most or below the least. `text` is count or duration.
above(names, shift, text) = part(names, sprintf("($1 + %g):4:(%s($2)) with labels offset 0,0.7 font ',12' textcolor rgb INK notitle", shift, text))
below(names, shift, text) = part(names, sprintf("($1 + %g):3:(%s($2)) with labels offset 0,-0.9 font ',12' textcolor rgb INK notitle", shift, text))

# Dots for p50, with their medians, and rings for p99.
calls(p50, p99, colour, title) = dots(p50, -0.1, colour, 7, title) . below(p50, -0.1, "duration") . dots(p99, 0.1, colour, 6, "")

draw(parts) = "plot " . parts[2:]

# --- charts and panels --------------------------------------------------------------------------

PANEL_PIXELS = 380 # high

# A chart has two panels in each row.
chart(name, rows) = sprintf("unset multiplot; set term svg size 900,%d font 'sans-serif,13' noenhanced; set output '%s.svg'; set multiplot layout %d,2", rows * PANEL_PIXELS, name, rows)

# Begins a panel, and takes back the axes of the panel before it.
panel(title) = sprintf("set title '%s'; unset logscale; unset offsets; set autoscale; set xtics auto scale 0.5 font ',13'; set ytics auto; set format y '%%g'; set xlabel ' '", title)

set border 3 lc rgb INK
set tics nomirror out scale 0.5 textcolor rgb INK
set title textcolor rgb INK font ",14" offset -2,0
set xlabel textcolor rgb INK offset 0,0.4
set key at graph 0.45, -0.29 center top vertical maxrows 2 Left reverse samplen 1.5 font ",12" textcolor rgb INK
set lmargin 11
set rmargin 3
set bmargin 5.8
set grid y lc rgb GREY lt 1 lw 0.3
set style fill solid 1 noborder

# Axes. A range such as [*<10:1e3<*] includes 10 to 1e3, and is wider if the figures need that.
times(least, most) = sprintf("set logscale y; set yrange [*<%g:%g<*]; ", least, most) . "set ytics ('0.1 us' 0.1, '1 us' 1, '10 us' 10, '100 us' 100, '1 ms' 1e3, '10 ms' 1e4, '100 ms' 1e5, '1 s' 1e6)"
rates(least, most) = sprintf("set logscale y; set yrange [*<%g:%g<*]; ", least, most) . "set ytics ('10' 10, '100' 100, '1,000' 1e3, '10,000' 1e4, '100,000' 1e5, '1 million' 1e6, '10 million' 1e7)"
from_zero(format) = sprintf("set yrange [0:*]; set offsets 0, 0, graph 0.08, 0; set format y '%s'", format)
thousands = from_zero("%.0s%c")
doubling(label, most) = sprintf("set xlabel '%s'; set logscale x; set xtics (1, 4, 16, 64, 256); set xrange [0.85:%g]", label, most * 1.18)
nodes(least) = sprintf("set xlabel 'nodes'; set xtics (1, 3, 5, 7); set xrange [%g:7.9]", least - 0.9)
# Places 0, 1, 2 ... for a list of figures.
places(n, tics) = sprintf("set xrange [-0.6:%g]; set xtics scale 0 font ',12' (%s)", n - 0.4, tics)
