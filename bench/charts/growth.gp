# growth.gp - draws the chart of `scenarios.sh --growth` for draw.sh, with the parts of parts.gp.

eval chart("growth", 2)

clients = "set xlabel 'clients of 3 servers'; set xtics (0, 4, 8, 12); set xrange [-1.8:13.8]"
rate(who) = line(who . "-# queue_rate", BLUE, "") . above(who . "-# queue_rate", 0, "count")
role(who, name, shift, colour) = bars(sprintf("%s-# queue_cpu_%s", who, name), shift, colour, name)

eval panel("messages per second, by nodes")
eval nodes(1)
eval from_zero("%g")
eval draw(rate("machines"))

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
