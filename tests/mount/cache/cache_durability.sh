#!/usr/bin/env bash
# cache_durability.sh - what fsync(2) of a value guarantees, and what can be lost without it.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

# With this --writeback, no change is written back during the test unless a program syncs it.
cluster_up 3 --writeback 60m --ttl 2s --cache-size 1M

write_with() { # FILE TEXT PYTHON-EXPRESSION-AFTERWARDS
	python3 - "$@" <<-'PYTHON'
		import os, sys
		f = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
		os.write(f, sys.argv[2].encode())
		eval(sys.argv[3])
	PYTHON
}

# Checks V6.
a_loss_is_reported_until_the_value_is_written_anew() {
	write_with "$(value 1 cut)" first 'os.fsync(f)'
	mkfifo "$work/go"
	python3 - "$(value 1 cut)" "$work/go" <<-'PYTHON' &
		import errno, os, sys
		safe = os.open(sys.argv[1], os.O_WRONLY)
		os.write(safe, b"first")
		os.fsync(safe)
		f = os.open(sys.argv[1], os.O_WRONLY)
		os.write(f, b"other")
		open(sys.argv[2], "w").close()
		open(sys.argv[2]).close()
		def fails(call, *args):
		    try:
		        call(*args)
		        sys.exit(f"{call.__name__} has succeeded")
		    except OSError as e:
		        assert e.errno == errno.EIO, e
		for _ in range(2):
		    for fd in safe, f, os.open(sys.argv[1], os.O_RDONLY):
		        fails(os.fsync, fd)
		    fails(os.rename, sys.argv[1], sys.argv[1] + ".moved")
		    os.pwrite(safe, b"f", 0)  # in place, which does not bring the lost bytes back
		with open(sys.argv[1], "wb") as anew:
		    anew.write(b"first")
		for fd in safe, f:
		    os.fsync(fd)
	PYTHON
	: <"$work/go"
	mc pause 1
	reads 2 cut first
	mc resume 1
	: >"$work/go"
	wait $!
	reads 1 cut first
	grep ' WARN cache.write_lost key="cut" why=session-lost left_out=0$' "$cluster/node1/coordd.log"
}

# Checks V6.
a_lost_append_or_mode_is_reported_once() {
	local name
	cd "$(value 1 .)" || return
	for name in to-sync to-move to-link kept-open; do
		write_with $name one, 'os.fsync(f)'
	done
	exec 5>>kept-open 6>>created
	printf one, >&6
	sync created
	printf lost, >&6
	printf lost, | tee -a to-sync to-move >&5
	chmod 600 to-link
	(
		exec 5>&- 6>&- # each close of a child would wait for the node
		cd / && unset OLDPWD # a new shell would look at both
		mc pause 1
		wait_until 20 has_no_session 2 1
		mc resume 1
	)
	wait_until 20 reads 1 to-sync one,
	expect_failure sync to-sync
	mv to-sync to-sync.1
	expect_failure mv to-move to-move.1
	ln to-move to-move.1
	expect_failure ln to-link to-link.1
	sync to-link
	# The report to another program does not hide the loss from the writer.
	expect_failure sync kept-open
	python3 -c 'import os; os.write(5, b"two,"); os.close(5)'
	expect_failure python3 -c 'import os; os.fsync(5)'
	python3 -c 'import os; os.fsync(5)'
	reads 2 kept-open one,two,
	printf two, >&6
	reads 2 created one,two,
}

a_database_repairs_its_file_after_a_loss() {
	local db
	db=$(value 1 db)
	sqlite3 "$db" 'create table t (n); insert into t values (1)'
	printf lost | dd of="$db" bs=1 seek=5000 conv=notrunc status=none
	mc pause 1
	wait_until 20 has_no_session 2 1
	mc resume 1
	wait_until 20 has_session 2 1
	expect_failure sync "$db"
	sqlite3 "$db" 'insert into t values (3)'
	sync "$db"
	expect_equal "ok 3" "$(sqlite3 "$(value 2 db)" 'pragma integrity_check; select max(n) from t' | xargs)" "the database"
}

a_reader_does_not_mix_lost_and_later_records() {
	write_with "$(value 1 records)" one, 'os.fsync(f)'
	printf lost, >>"$(value 1 records)"
	mkfifo "$work/on"
	python3 - "$(value 1 records)" "$work/on" <<-'PYTHON' &
		import os, sys
		f = os.open(sys.argv[1], os.O_RDONLY)
		head = os.read(f, 99)
		open(sys.argv[2], "w").close()
		open(sys.argv[2]).close()
		got = head + os.read(f, 99)
		assert got == b"one,lost,", got
	PYTHON
	: <"$work/on"
	mc pause 1
	reads 2 records one,
	mc resume 1
	reads 1 records one,
	printf two, >>"$(value 2 records)"
	printf three, >>"$(value 1 records)"
	: >"$work/on"
	wait $!
}

a_reader_does_not_go_on_in_a_lost_write() {
	write_with "$(value 1 undone)" "$(printf %05000d 0)" 'os.fsync(f)'
	mkfifo "$work/further"
	python3 - "$(value 1 undone)" "$work/further" <<-'PYTHON' &
		import os, sys
		f = os.open(sys.argv[1], os.O_RDONLY)
		os.read(f, 10)
		os.write(os.open(sys.argv[1], os.O_WRONLY), b"1" * 5000)
		open(sys.argv[2], "w").close()
		open(sys.argv[2]).close()
		assert os.read(f, 10) == b"0" * 10
		assert os.pread(f, 10, 0) == b"0" * 10
	PYTHON
	: <"$work/further"
	mc pause 1
	reads 2 undone "$(printf %05000d 0)"
	mc resume 1
	reads 1 undone "$(printf %05000d 0)"
	: >"$work/further"
	wait $!
}

# The other nodes have not seen the new value yet, so it is lost with the session, and the writer gets an error. One
# second after its creation, they would have seen it.
the_writer_of_a_new_value_is_told_that_it_went_with_the_session() {
	local writer begin
	wait_until 20 has_session 2 1 # a client learns late of the session that the last case has made node 1 open
	mkfifo "$work/begun" "$work/end"
	python3 - "$(value 1 begun)" "$work/begun" "$work/end" <<-'PYTHON' &
		import errno, os, sys, time
		begin = int(time.time() * 1000)
		f = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT | os.O_EXCL, 0o640)
		os.write(f, b"one ")
		print(begin, file=open(sys.argv[2], "w"))
		open(sys.argv[3]).close()
		for call in lambda: os.write(f, b"value"), lambda: os.pread(f, 9, 0), lambda: os.fsync(f):
		    try:
		        call()
		        sys.exit("not told")
		    except OSError as e:
		        assert e.errno == errno.EIO, e
	PYTHON
	writer=$!
	read -r begin <"$work/begun"
	kill -STOP "$(node_pid 1)"
	since_then "$begin" 900
	wait_until 20 has_no_session 2 1
	mc resume 1
	: >"$work/end"
	wait $writer
	expect_failure test -e "$(value 2 begun)"
	echo two >>"$(value 1 begun)"
	expect_failure sync "$(value 1 begun)"
	expect_failure mv "$(value 1 begun)" "$(value 1 published)"
}

# If a node dies during a write that has taken less than a second, the value is the one from before the write.
a_value_that_is_being_written_is_the_old_one_after_a_crash() {
	local begin
	write_with "$(value 3 half)" old 'os.fsync(f)'
	begin=$(now_ms)
	exec 5>"$(value 3 half)" 6>"$(value 3 half-new)"
	echo part >&5
	echo part >&6
	kill -KILL "$(node_pid 3)"
	since_then "$begin" 900
	exec 5>&- 6>&-
	reads 2 half old
	expect_failure test -e "$(value 2 half-new)"
	mc start 3
}

try_read() { timeout $((20 * SLOW)) cat "$1" >"$work/read"; } # FILE

# reads NODE NAME TEXT: reads may fail for a while after a fault, but the first one that succeeds must be right.
reads() {
	wait_until 20 try_read "$(value "$1" "$2")"
	expect_equal "$3" "$(<"$work/read")" "$2 on node $1"
}

# Must be the last case: node 1 does not come back.
# Checks V4, V12.
what_is_synced_outlives_its_node_and_disk() {
	write_with "$(value 1 synced)" safe 'os.fsync(f)'
	dd if=<(echo with each write) of="$(value 1 sync)" oflag=sync status=none
	write_with "$(value 1 in-place)" first 'os.fsync(f)'
	dd if=<(echo with each write) of="$(value 1 in-place)" oflag=dsync conv=notrunc status=none
	write_with "$(value 1 synced)" lost '0' # last: the node must not lose it before it is killed
	expect_equal lost "$(cat "$(value 1 synced)")" "before the crash, at the writer's node"
	mc kill 1
	wipe "$cluster/node1"
	reads 2 synced safe
	reads 3 synced safe
	reads 2 sync 'with each write'
	reads 2 in-place 'with each write'
}

run_cases \
	a_loss_is_reported_until_the_value_is_written_anew \
	a_lost_append_or_mode_is_reported_once \
	a_database_repairs_its_file_after_a_loss \
	a_reader_does_not_mix_lost_and_later_records \
	a_reader_does_not_go_on_in_a_lost_write \
	the_writer_of_a_new_value_is_told_that_it_went_with_the_session \
	a_value_that_is_being_written_is_the_old_one_after_a_crash \
	what_is_synced_outlives_its_node_and_disk
