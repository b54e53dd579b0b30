# charts.gp - draws the charts of docs/reference/choosing.md for draw.sh, with the parts of parts.gp.

# --- locks beside other systems -----------------------------------------------------------------

eval chart("locks", 1)

eval panel("lock + unlock, a lock for each client (dashed: p99)")
eval doubling("clients", 64)
eval times(10, 1e4)
eval draw(percentiles("coordfs lock_#c", BLUE, "coordfs") . percentiles("etcd lock_#c", YELLOW, "etcd") \
	. percentiles("redis lock_#c", GREEN, "Redis, durable") . percentiles("redis-everysec lock_#c", LIME, "Redis, not durable"))

eval panel("8 clients want one lock: grants per second")
eval places(4, '"coordfs" 0, "etcd" 1, "Redis,\ndurable" 2, "Redis,\nnot durable" 3')
eval thousands
set boxwidth 0.38
grants(m) = sprintf("coordfs handover_8c_%s,etcd handover_8c_%s,redis handover_8c_%s,redis-everysec handover_8c_%s", m, m, m, m)
eval draw(bars(grants("rate"), 0.2, GREY, "all grants") \
	. bars(grants("changes"), -0.2, BLUE, "grants to another client") . above(grants("changes"), -0.28, "count"))

# --- locks by nodes and by contention -----------------------------------------------------------

eval chart("locks-nodes", 1)

eval panel("lock + unlock, with the wait (dashed: p99)")
eval nodes(1)
eval times(10, 1e4)
eval draw(percentiles("nodes-# lock_1c", BLUE, "1 client") . percentiles("nodes-# handover_8c", PINK, "8 clients, one lock"))

eval panel("grants per second, 3 nodes")
eval doubling("clients", 64)
eval rates(1e3, 1e5)
eval draw(line("coordfs lock_#c_rate", BLUE, "a lock for each") . line("coordfs handover_#c_rate", PINK, "one lock for all"))

# --- queues -------------------------------------------------------------------------------------

eval chart("queues", 2)

eval panel("time of a push, by node (rings: p99)")
eval places(3, '"the leader" 0, "the owner of\nthe queue" 1, "another" 2')
eval times(100, 1e4)
pushes(p) = sprintf("push-leader queue_1p_put_%s,push-owner queue_1p_put_%s,push-other queue_1p_put_%s", p, p, p)
eval draw(calls(pushes("p50"), pushes("p99"), BLUE, ""))

eval panel("messages per second, one queue")
eval doubling("producers, and as many consumers", 256)
eval thousands
eval draw(line("coordfs queue_#p_rate", BLUE, "coordfs") . line("redis queue_#p_rate", GREEN, "Redis, durable") \
	. line("redis-everysec queue_#p_rate", LIME, "Redis, not durable"))

eval panel("messages per second, 16 producers, 3 nodes")
eval doubling("queues", 16)
eval thousands
eval draw(line("queues-# queue_16p_rate", BLUE, ""))

eval panel("messages per second, 16 producers, 8 queues")
eval nodes(1)
set xlabel "nodes, all on the same cores"
eval thousands
eval draw(line("nodes-# queue_16p_rate", BLUE, ""))

# --- values -------------------------------------------------------------------------------------

eval chart("values", 1)

eval panel("time of a read or write of 1 KiB (rings: p99)")
eval places(6, '"hit" 0, "hit,\nnokcache" 1, "miss" 2, "write" 3, "Redis\nGET" 4, "Redis\nSET" 5')
eval times(0.1, 1e3)
ours(p) = sprintf("coordfs read_1c_%s,nokcache read_1c_%s,coordfs value_miss_%s,coordfs value_take_%s", p, p, p, p)
theirs(p) = sprintf(",,,,redis-everysec value_miss_%s,redis-everysec value_take_%s", p, p)
eval draw(calls(ours("p50"), ours("p99"), BLUE, "coordfs") . calls(theirs("p50"), theirs("p99"), LIME, "Redis, not durable"))

eval panel("calls per second: 12 clients, 19 reads to a write")
eval places(4, '"coordfs" 0, "coordfs,\nnokcache" 1, "Redis,\ndurable" 2, "Redis,\nnot durable" 3')
eval thousands
set boxwidth 0.38
mix(m) = sprintf("coordfs value_%s_12c_rate,nokcache value_%s_12c_rate,redis value_%s_12c_rate,redis-everysec value_%s_12c_rate", m, m, m, m)
eval draw(bars(mix("mix"), -0.2, BLUE, "Zipf") . bars(mix("uniform"), 0.2, GREY, "uniform"))

unset multiplot
