# growth.gp - draws the chart of `scenarios.sh --growth` for draw.sh, with the parts of parts.gp.

eval chart("growth", 2)

clients = "set xlabel 'clients of 3 servers'; set xtics (0, 4, 8, 12); set xrange [-1.8:13.8]"
rate(who) = line(who . "-# queue_rate", BLUE, "") . above(who . "-# queue_rate", 0, "count")
role(who, name, shift, colour) = bars(sprintf("%s-# queue_cpu_%s", who, name), shift, colour, name)

# A cluster has three nodes.
THREES = "clusters-# queue_rate"
threes = part(THREES, sprintf("(3 * $1):2 with linespoints lw 2 pt 7 ps 0.5 lc rgb '%s' title '1 to 4 clusters of three'", GREEN))
threes = threes . part(THREES, sprintf("(3 * $1):3:(0):($4 - $3) with vectors heads size screen 0.003,90 fixed lw 1.2 lc rgb '%s' notitle", GREEN))
threes = threes . part(THREES, "(3 * $1):4:($1 > 1 ? count($2) : '') with labels offset -1,0.7 font ',12' textcolor rgb INK notitle")

eval panel("messages per second, by nodes")
set xlabel 'nodes'; set xtics (1, 3, 5, 6, 7, 9, 12); set xrange [0:13]
eval from_zero("%g")
eval draw(line("machines-# queue_rate", BLUE, "one cluster") . below("machines-# queue_rate", 0.3, "count") . threes)

eval panel("messages per second, by clients")
eval clients
eval from_zero("%g")
eval draw(rate("clients"))

eval panel("processor time of a machine for one message")
eval nodes(1)
eval from_zero("%g us")
set boxwidth 0.48
eval draw(role("machines", "leader", -0.5, YELLOW) . role("machines", "voter", 0, GREEN) . role("machines", "learner", 0.5, PINK))

eval panel("processor time of a machine for one message")
eval clients
eval from_zero("%g us")
set boxwidth 0.96
eval draw(role("clients", "leader", -1, YELLOW) . role("clients", "voter", 0, GREEN) . role("clients", "client", 1, BLUE))

unset multiplot
