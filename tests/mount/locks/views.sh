#!/usr/bin/env bash
# views.sh - opening NAME@ex or NAME@sh takes the lock, and closing it releases the lock.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 3 --ttl 3s --lost-signal none

opening_takes_the_lock_and_closing_gives_it_back() {
	exec 9>"$(lock 1 x)@ex"
	expect_status 1 flock -n "$(lock 2 x)" true
	expect_status 1 flock -n -s "$(lock 1 x)" true
	exec 8>&9 9>&-
	expect_status 1 flock -n "$(lock 2 x)" true
	exec 8>&-
	within 5000 flock -w $((5 * SLOW)) "$(lock 2 x)" true
}

readers_share() {
	exec 8<"$(lock 1 shared)@sh" 9<"$(lock 2 shared)@sh"
	flock -n -s "$(lock 3 shared)" true
	expect_status 1 flock -n "$(lock 3 shared)" true
	exec 8>&- 9>&-
	within 5000 flock -w $((5 * SLOW)) "$(lock 3 shared)" true
}

opening_waits_in_line() {
	hold a 1 line
	{ cat "$(lock 2 line)@ex" && echo "it is" >"$work/done"; } &
	wait_until 5 waiters_are 1 line 1
	grab b 3 line
	wait_until 5 waiters_are 1 line 2
	[ ! -e "$work/done" ]
	drop a
	wait_until 5 test -e "$work/done"
	wait_until 5 has b
	drop b
}

an_open_that_would_not_wait_does_not() {
	hold a 1 nonblock
	python3 - "$(lock 2 nonblock)" <<-'PYTHON'
		import os, sys
		for view in "@ex", "@sh":
		    try:
		        os.open(sys.argv[1] + view, os.O_RDWR | os.O_NONBLOCK)
		        sys.exit("opened " + view)
		    except BlockingIOError:
		        pass
	PYTHON
	drop a
	wait_until 5 is_free 2 nonblock
	python3 -c 'import os, sys; os.open(sys.argv[1], os.O_RDWR | os.O_NONBLOCK)' "$(lock 2 nonblock)@ex"
}

an_interrupted_open_leaves_nothing() {
	hold a 1 interrupted
	expect_status 124 timeout 0.5 cat "$(lock 2 interrupted)@sh"
	wait_until 5 waiters_are 1 interrupted 0
	cat "$(lock 2 interrupted)@ex" &
	wait_until 5 waiters_are 1 interrupted 1
	kill -KILL $!
	wait_until 5 waiters_are 1 interrupted 0
	drop a
	wait_until 5 is_free 1 interrupted
}

interrupts_and_grants_may_cross() {
	local i
	for i in $(seq 1 40); do
		timeout -s INT "0.00$((i % 9 + 1))" cat "$(lock $((i % 3 + 1)) cross)@ex" || true
	done
	within 5000 flock -w $((5 * SLOW)) "$(lock 1 cross)" true
	wait_until 5 is_free 2 cross
}

the_holder_writes_its_value() {
	exec 9<>"$(lock 1 value)@ex"
	echo "mine" >&9
	wait_until 5 grep -q mine "$(lock 2 value)"
	expect_equal mine "$(cat "$(lock 1 value)")" "the value"
	exec 9>&-
	wait_until 5 is_free 2 value
}

views_are_not_listed_and_are_as_files() {
	exec 9>"$(lock 1 listed)@ex"
	wait_until 5 test -e "$(lock 2 listed)"
	expect_equal listed "$(ls "$(mnt 1)/locks")" "what is listed"
	[ -f "$(lock 1 listed)@sh" ]
	[ -f "$(lock 1 never)@ex" ]
	expect_failure rm "$(lock 1 listed)@ex"
	expect_failure mkdir "$(lock 1 listed)@ex"
	# shellcheck disable=SC2016 # the inner shell expands it
	expect_failure sh -c 'set -C; : >"$1"' sh "$(lock 1 listed)@ex"
	expect_failure cat "$(lock 1 listed)@xx"
	exec 9>&-
	wait_until 5 is_free 1 listed
}

a_lost_lock_answers_eio() {
	local node=$(($(leader 1) % 3 + 1))
	python3 - "$(lock "$node" lost)@ex" "$work/lost" <<-'PYTHON' &
		import errno, os, select, sys
		fd = os.open(sys.argv[1], os.O_RDWR)
		p = select.poll()
		p.register(fd, select.POLLPRI)
		open(sys.argv[2], "w").write("held\n")
		events = p.poll()[0][1]
		try:
		    os.read(fd, 1)
		except OSError as e:
		    open(sys.argv[2], "w").write("%s %x\n" % (errno.errorcode[e.errno], events))
	PYTHON
	wait_until 10 grep -q held "$work/lost"
	mc pause "$node"
	wait_until 15 flock -w "$SLOW" "$(lock $((node % 3 + 1)) lost)" true
	mc resume "$node"
	wait_until 10 grep -q EIO "$work/lost"
	expect_equal "EIO 18" "$(cat "$work/lost")" "read, and POLLERR|POLLHUP"
}

a_write_shows_that_the_token_is_that_of_the_next_holder() {
	local own
	exec 9>"$(lock 1 leader)@ex"
	own=$(token 1 leader)
	echo "first" >&9
	"$BUILD/coordctl" --socket "$cluster/node2/http.sock" lock break leader
	hold b 2 leader 9>&-
	wait_until 5 test -e "$(lock 1 leader)"
	[ "$(token 1 leader)" -gt "$own" ]
	expect_failure sh -c 'echo second >&9'
	expect_failure python3 -c 'import os; os.fsync(9)'
	exec 9>&-
	drop b
}

run_cases \
	opening_takes_the_lock_and_closing_gives_it_back \
	readers_share \
	opening_waits_in_line \
	an_open_that_would_not_wait_does_not \
	an_interrupted_open_leaves_nothing \
	interrupts_and_grants_may_cross \
	the_holder_writes_its_value \
	views_are_not_listed_and_are_as_files \
	a_lost_lock_answers_eio \
	a_write_shows_that_the_token_is_that_of_the_next_holder
