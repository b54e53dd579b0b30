# table.awk - makes the tables of docs/reference/choosing.md from the figures of bench/scenarios.sh.

function duration(us) {
	return us >= 1000 ? sprintf("%.1f ms", us / 1000) : sprintf(us >= 10 ? "%.0f us" : "%.2f us", us)
}

# Rounds to three digits: 1234567 becomes 1,230,000.
function count(n, text, rest) {
	n = sprintf("%.0f", sprintf("%.3g", n))
	for (text = ""; length(n) > 3; n = rest) {
		text = "," substr(n, length(n) - 2) text
		rest = substr(n, 1, length(n) - 3)
	}
	return n text
}

function cell(name) {
	if (!(name in value)) {
		return "–"
	}
	return unit[name] == "us" ? duration(value[name]) : count(value[name]) "/s"
}

# `ours` is the metric of coordfs, and `theirs` that of the other systems, if it has another name.
function row(title, ours, theirs) {
	theirs = theirs == "" ? ours : theirs
	printf "| %s | %s | %s | %s | %s |\n", title, cell("coordfs " ours), cell("etcd " theirs), cell("redis " theirs),
		cell("redis-everysec " theirs)
}

function job_row(title, metric) {
	printf "| %s | %s | %s | %s | %s | %s |\n", title, cell("coordfs " metric), cell("valkey " metric), cell("nats " metric),
		cell("redis " metric), cell("redis-everysec " metric)
}

# Rounds to two digits, without an exponent.
function short(x) {
	return sprintf("%.2g", x) + 0
}

function ratio(name) {
	return name in value ? short(value[name]) " (" short(least[name]) " to " short(most[name]) ")" : "–"
}

function ratio_row(title, metric) {
	printf "| %s | %s | %s | %s | %s | %s |\n", title, ratio("coordfs/etcd " metric), ratio("coordfs/valkey " metric),
		ratio("coordfs/nats " metric), ratio("coordfs/redis " metric), ratio("coordfs/redis-everysec " metric)
}

NR == 1 {
	about = substr($0, 3)
}

!/^#/ {
	value[$1 " " $2] = $3
	unit[$1 " " $2] = $4
	least[$1 " " $2] = $5
	most[$1 " " $2] = $6
}

END {
	print "Measured on " about "."
	print ""
	print "| coordfs divided by | etcd | Valkey | NATS | Redis, durable | Redis, not durable |"
	print "|---|---|---|---|---|---|"
	ratio_row("time of lock + unlock", "lock_1c_p50")
	ratio_row("grants of one lock to 8 clients", "handover_8c_rate")
	ratio_row("jobs, 16 producers", "queue_16p_rate")
	ratio_row("processor time for a job, 16 producers", "queue_16p_cpu_busiest")
	ratio_row("the same, 256 producers", "queue_256p_cpu_busiest")
	ratio_row("time of a read", "read_1c_p50")
	ratio_row("time of open, read and close", "openread_1c_p50")
	print ""
	print "| jobs of 100 bytes | coordfs | Valkey | NATS | Redis, durable | Redis, not durable |"
	print "|---|---|---|---|---|---|"
	job_row("a push, 1 producer, p50", "queue_1p_put_p50")
	job_row("16 producers, 16 consumers", "queue_16p_rate")
	job_row("processor time of the busiest server for one of them", "queue_16p_cpu_busiest")
	job_row("256 producers, 256 consumers", "queue_256p_rate")
	job_row("processor time of the busiest server for one of them", "queue_256p_cpu_busiest")
	print ""
	print "| locks and values | coordfs | etcd | Redis, durable | Redis, not durable |"
	print "|---|---|---|---|---|"
	row("lock + unlock, 1 client, p50", "lock_1c_p50")
	row("the same, p99", "lock_1c_p99")
	row("64 clients, a lock for each", "lock_64c_rate")
	row("8 clients want one lock: grants", "handover_8c_rate")
	row("of these, to another client than before", "handover_8c_changes")
	row("read of 1 KiB, p50", "read_1c_p50", "value_miss_p50")
	row("open, read and close, as `cat` does, p50", "openread_1c_p50", "value_miss_p50")
	row("the first read after a write elsewhere, p50", "value_miss_p50")
	row("write of 1 KiB that was read elsewhere, p50", "value_take_p50")
	row("12 clients, 19 reads to a write", "value_mix_12c_rate")
}
