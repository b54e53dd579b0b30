#!/usr/bin/env bash
# name_locks.sh - locks that are taken by creating a file or directory, with O_EXCL, mkdir, link or rename: what
# releases them, and what does not. Also tests tools that lock like this.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

TTL_MS=4000
cluster_up 3 --ttl ${TTL_MS}ms
chmod a+x "$work" # for other users

# shellcheck disable=SC2317 # expect_failure calls it
make() { (set -C && echo "$BASHPID" >"$1") 2>/dev/null; }

as() { setpriv --reuid "$1" --regid nogroup --clear-groups sh -c "$2"; } # USER COMMAND

is_gone_everywhere() { # NAME
	absent "$(lock 1 "$1")" && absent "$(lock 2 "$1")" && absent "$(lock 3 "$1")"
}

is_everywhere() { [ -e "$(lock 1 "$1")" ] && [ -e "$(lock 2 "$1")" ] && [ -e "$(lock 3 "$1")" ]; }

one_shell_makes_the_file_and_everybody_reads_it() {
	make "$(lock 1 file)"
	wait_until 5 test -s "$(lock 2 file)"
	expect_equal "$(cat "$(lock 1 file)")" "$(cat "$(lock 2 file)")" "the value"
	expect_failure make "$(lock 1 file)"
	expect_failure make "$(lock 2 file)"
	expect_failure mkdir "$(lock 3 file)"
	expect_status 1 flock -n "$(lock 3 file)" true
	rm "$(lock 1 file)"
	make "$(lock 1 file)" # works at once: a removal is committed before it returns
	rm "$(lock 1 file)"
	wait_until 5 is_gone_everywhere file
}

a_directory_is_made_once() {
	mkdir -m 700 "$(lock 1 dir)"
	wait_until 5 test -d "$(lock 2 dir)"
	expect_equal "drwx------ 2" "$(stat -c '%A %h' "$(lock 2 dir)")" "its attributes"
	expect_failure mkdir "$(lock 1 dir)"
	expect_failure mkdir "$(lock 2 dir)"
	expect_failure make "$(lock 3 dir)"
	expect_no_output "what is in it" ls -A "$(lock 3 dir)"
	expect_failure touch "$(lock 1 dir)/file"
	expect_failure rm "$(lock 1 dir)"
	[ "$(lock_report 3 dir | jq -r '.type + " " + .holders[0].kind')" = "directory name" ]
	rmdir "$(lock 1 dir)"
	mkdir "$(lock 1 dir)"
	rmdir "$(lock 1 dir)"
	wait_until 5 is_gone_everywhere dir
	make "$(lock 2 dir)"
	rm "$(lock 2 dir)"
}

# The kernel handles flock(2) on directories by itself, so it would succeed without locking anything in the cluster.
a_directory_is_no_file_to_lock() {
	mkdir "$(lock 1 directory)"
	wait_until 5 test -d "$(lock 2 directory)"
	expect_status 66 flock "$(lock 2 directory)" true 2>"$work/out"
	grep -q 'Is a directory' "$work/out"
	expect_no_output "what is in it" ls -A "$(lock 2 directory)"
	python3 -c 'import shutil, sys; shutil.rmtree(sys.argv[1])' "$(lock 1 directory)"
}

# Programs on the same node can take a lock again at once, even if the other nodes do not know of its release yet.
what_was_just_released_can_be_made() {
	local i
	for i in {1..10}; do
		flock "$(lock 2 again)" true
		mkdir "$(lock 2 again)"
		rmdir "$(lock 2 again)"
		flock "$(lock 2 "first$i")" true
		make "$(lock 2 "first$i")"
		rm "$(lock 2 "first$i")"
	done
}

the_mode_is_what_the_umask_leaves() {
	(umask 027 && make "$(lock 1 mode)" && mkdir "$(lock 1 mode-dir)")
	expect_equal "640 750" "$(stat -c %a "$(lock 1 mode)" "$(lock 1 mode-dir)" | xargs)" "modes"
	rm "$(lock 1 mode)"
	rmdir "$(lock 1 mode-dir)"
}

of_two_nodes_that_race_one_wins() {
	local i node won
	for ((i = 0; i < 50; i++)); do
		: >"$work/won"
		for node in 1 2; do
			{ ! mkdir "$(lock "$node" race)" || echo "$node" >>"$work/won"; } 2>/dev/null &
		done
		wait
		won=$(wc -l <"$work/won")
		expect_equal 1 "$won" "winners of round $i"
		rmdir "$(lock "$(cat "$work/won")" race)"
	done
}

of_eight_processes_one_wins() {
	local i node won
	for i in 1 2 3 4 5 6 7 8 9 10; do
		: >"$work/won"
		for node in 1 2 3 1 2 3 1 2; do
			{ ! make "$(lock "$node" crowd)" || echo "$node" >>"$work/won"; } &
		done
		wait
		won=$(wc -l <"$work/won")
		expect_equal 1 "$won" "winners of round $i"
		rm "$(lock "$(cat "$work/won")" crowd)"
	done
}

# The lock also passes to a process on another node that waits in flock.
# Checks L2.
a_flock_waits_for_it_and_gets_it() {
	make "$(lock 1 mixed)"
	wait_until 5 test -e "$(lock 2 mixed)"
	grab w 2 mixed
	wait_until 5 waiters_are 2 mixed 1
	has_not w
	rm "$(lock 1 mixed)"
	wait_until 5 has w
	expect_failure make "$(lock 2 mixed)"
	wait_until 5 test -e "$(lock 1 mixed)"
	expect_failure mkdir "$(lock 1 mixed)"
	drop w
}

its_user_writes_the_value_and_nobody_else() {
	make "$(lock 1 value)"
	echo "of its user" >"$(lock 1 value)"
	echo "and more" >>"$(lock 1 value)"
	wait_until 5 grep -q more "$(lock 2 value)"
	expect_equal "of its user and more" "$(xargs <"$(lock 2 value)")" "the value"
	# shellcheck disable=SC2016 # the inner shell expands it
	expect_failure sh -c 'echo mine >"$1"' sh "$(lock 2 value)"
	chmod 666 "$(lock 1 value)"
	[ "$(id -u)" != 0 ] || expect_failure as nobody "echo mine 1<>'$(lock 1 value)'"
	truncate -s 2 "$(lock 1 value)"
	expect_equal "of" "$(cat "$(lock 1 value)")" "the value"
	python3 -c 'import os, sys; os.truncate(sys.argv[1], 0)' "$(lock 1 value)"
	expect_no_output "the value" cat "$(lock 1 value)"
	rm "$(lock 1 value)"
}

another_users_lock_is_not_removed() {
	[ "$(id -u)" = 0 ] || skip "only root can be other users"
	as nobody "mkdir '$(lock 1 theirs)'"
	wait_until 5 test -d "$(lock 2 theirs)"
	expect_equal nobody "$(stat -c %U "$(lock 2 theirs)")" "whose it is"
	expect_failure as daemon "rmdir '$(lock 1 theirs)'"
	# The lock belongs to the same user, but to another node.
	expect_failure as nobody "rmdir '$(lock 2 theirs)'" 2>"$work/error"
	grep -q 'busy' "$work/error"
	as nobody "rmdir '$(lock 1 theirs)'"
}

# Scripts often end with `rm -f`: each holder of a shared lock may do that, not only the first one.
each_user_that_shares_a_lock_may_rm_it() {
	[ "$(id -u)" = 0 ] || skip "only root can be other users"
	hold a 1 shared -s
	as nobody "flock -s '$(lock 1 shared)' rm -f '$(lock 1 shared)'"
	expect_failure as daemon "rm -f '$(lock 1 shared)'"
	drop a
}

# The owner of the file depends on the user that looks, but must not change because another user looks at the same time.
whose_it_is_does_not_depend_on_who_looked_last() {
	[ "$(id -u)" = 0 ] || skip "only root can be other users"
	python3 - "$(lock 1 looked)" <<-'PYTHON'
		import fcntl, os, sys
		name, parent = sys.argv[1], os.getpid()
		os.setgroups([])
		os.setgid(65534)
		other = os.fork()
		if other == 0:
		    os.setuid(1)
		    while os.getppid() == parent:
		        os.path.exists(name)
		    os._exit(0)
		os.setuid(65534)
		fd = os.open(name, os.O_RDWR | os.O_CREAT, 0o666)
		fcntl.flock(fd, fcntl.LOCK_EX)
		for _ in range(1000):
		    os.unlink(name)
	PYTHON
}

a_link_is_the_same_file() {
	make "$(lock 1 temp)"
	ln "$(lock 1 temp)" "$(lock 1 linked)"
	expect_equal "2 2 1" "$(stat -c %h "$(lock 1 temp)" "$(lock 1 linked)" | xargs) \
$(stat -c %i "$(lock 1 temp)" "$(lock 1 linked)" | uniq | wc -l)" "links, and how many files"
	expect_equal "$(cat "$(lock 1 temp)")" "$(cat "$(lock 1 linked)")" "the value"
	expect_failure ln "$(lock 1 temp)" "$(lock 1 linked)"
	rm "$(lock 1 temp)"
	expect_equal 1 "$(stat -c %h "$(lock 1 linked)")" "links"
	wait_until 5 test -e "$(lock 2 linked)"
	expect_failure mkdir "$(lock 2 linked)"
	rm "$(lock 1 linked)"
}

a_move_is_a_lock_as_well() {
	make "$(lock 1 old)"
	mv -n "$(lock 1 old)" "$(lock 1 new)"
	absent "$(lock 1 old)"
	[ -s "$(lock 1 new)" ]
	make "$(lock 1 newer)"
	mv "$(lock 1 newer)" "$(lock 1 new)" # both belong to this node
	absent "$(lock 1 newer)"
	make "$(lock 2 theirs)"
	wait_until 5 test -e "$(lock 1 theirs)"
	expect_failure mv "$(lock 1 new)" "$(lock 1 theirs)"
	expect_failure mv -T "$(lock 1 new)" "$(mnt 1)/queues/new"
	mkdir "$(lock 1 d)"
	mv -T "$(lock 1 d)" "$(lock 1 e)"
	rmdir "$(lock 1 e)"
	rm "$(lock 1 new)" "$(lock 2 theirs)"
}

is_cut_off() { [ "$(raft "$1" .lease_ms)" = 0 ]; } # NODE

# Checks L15.
it_outlives_the_process_and_a_restart_of_the_node() {
	outlast_kills 2
	make "$(lock 2 stays)"
	mkdir "$(lock 2 stays-dir)"
	wait_until 5 is_everywhere stays
	mc kill 2
	mc start 2
	wait_until 10 has_lease 2
	test -s "$(lock 2 stays)"
	expect_failure make "$(lock 1 stays)"
	expect_failure make "$(lock 2 stays)"
	rm "$(lock 2 stays)"
	rmdir "$(lock 2 stays-dir)"
	wait_until 5 is_gone_everywhere stays
}

makes_at_last() { mkdir "$1" 2>/dev/null; }

# Checks L15.
the_death_of_the_node_frees_it_in_time() {
	local begin took
	make "$(lock 3 dies)"
	wait_until 5 is_everywhere dies
	begin=$(now_ms)
	mc kill 3
	wait_until 20 makes_at_last "$(lock 1 dies)"
	took=$(($(now_ms) - begin))
	note "free after $took ms"
	[ "$took" -le $(((TTL_MS + 1000) * SLOW)) ] || fail "free only after $took ms"
	mc start 3
	wait_until 5 test -d "$(lock 3 dies)"
	rmdir "$(lock 1 dies)"
}

# Checks L15.
a_clean_stop_ends_it() {
	make "$(lock 3 stop)"
	wait_until 5 is_everywhere stop
	mc stop 3
	within 2000 wait_until 2 makes_at_last "$(lock 1 stop)" # node 1 may hear of the end a moment later
	mc start 3
	rmdir "$(lock 1 stop)"
}

# Without a majority, no lock can be created, but the kernel must not keep the directory locked for long.
nothing_hangs_without_a_majority() {
	mc kill 2
	mc kill 3
	expect_status 1 timeout $((10 * SLOW)) mkdir "$(lock 1 alone)"
	wait_until 10 is_cut_off 1
	expect_status 1 timeout $((10 * SLOW)) mkdir "$(lock 1 alone)"
	mkdir "$(lock 1 alone)" 2>"$work/error" &
	wait "$!" && fail "made without a majority"
	grep -q 'timed out' "$work/error"
	within 1000 ls "$(mnt 1)/locks"
	mc start 2
	mc start 3
	wait_until 20 makes_at_last "$(lock 1 alone)"
	rmdir "$(lock 1 alone)"
}

# A process is killed at a random moment of mkdir. Either the lock exists afterwards, or another process can create it
# at once.
a_killed_making_leaves_nothing() {
	python3 - "$(lock 1 killed)" "$SEED" >>"$work/notes" <<-'PYTHON'
		import os, random, signal, sys, time
		name = sys.argv[1]
		random.seed(sys.argv[2])
		made = 0
		for i in range(200):
		    ready, begin = os.pipe()
		    child = os.fork()
		    if child == 0:
		        os.write(begin, b"x")
		        os.mkdir(name)
		        signal.pause()
		    os.read(ready, 1)
		    time.sleep(random.uniform(0, 0.003))
		    os.kill(child, random.choice((signal.SIGKILL, signal.SIGTERM)))
		    os.waitpid(child, 0)
		    os.close(ready)
		    os.close(begin)
		    if os.path.isdir(name):
		        made += 1
		    else:
		        os.mkdir(name)
		    os.rmdir(name)
		print(made, "of 200 were made")
	PYTHON
	wait_until 5 is_gone_everywhere killed
}

# Some programs create the file with O_EXCL and then lock it, such as Python's filelock.
who_makes_a_file_can_lock_it() {
	local how maker
	for how in 'fcntl.flock(f, fcntl.LOCK_EX | fcntl.LOCK_NB)' 'fcntl.lockf(f, fcntl.LOCK_EX)'; do
		python3 -c "import fcntl, os, sys, time
f = open(sys.argv[1], 'x')
print('4711', file=f, flush=True)
while not os.path.exists(sys.argv[2]): time.sleep(0.01)
$how
while os.path.exists(sys.argv[2]): time.sleep(0.01)" "$(lock 1 own)" "$work/locks" &
		maker=$!
		wait_until 10 holders_are 3 own 1
		grab next 3 own # it must wait, and not get the lock in between
		wait_until 10 waiters_are 1 own 1
		touch "$work/locks"
		wait_until 10 is_held_otherwise own
		expect_equal 4711 "$(cat "$(lock 2 own)")" "the value"
		expect_failure mkdir "$(lock 3 own)"
		has_not next
		rm "$work/locks"
		wait_until 10 has next
		wait "$maker"
		drop next
		wait_until 5 is_gone_everywhere own
	done
}

# As Java's createNewFile() and tryLock().
creates_and_then_locks() { # FILE
	python3 -c 'import fcntl, sys
open(sys.argv[1], "x").close()
fcntl.lockf(open(sys.argv[1], "a"), fcntl.LOCK_EX | fcntl.LOCK_NB)' "$1"
}

# Checks L2.
a_request_for_the_own_name_is_reported() {
	make "$(lock 1 foreign)"
	expect_status 1 flock -n "$(lock 1 foreign)" true
	expect_status 1 creates_and_then_locks "$(lock 1 twice)"
	expect_equal 'lock.own_name lock="twice"' "$(grep -o 'lock.own_name [^ ]*' "$cluster/node1/coordd.log")" "warnings"
	rm "$(lock 1 twice)" "$(lock 1 foreign)"
}

other_lock_files_belong_in_cache() {
	touch "$(lock 1 touched)" "$(mnt 1)/cache/touched"
	absent "$(lock 2 touched)"
	test -e "$(mnt 2)/cache/touched"
	creates_and_then_locks "$(mnt 1)/cache/twice"
	flock -w $((10 * SLOW)) "$(mnt 2)/cache/twice" true
}

is_held_otherwise() { lock_report 2 "$1" | jq -e '.holders[0].kind | . != null and . != "name"'; } # NAME

# As on any other file system, a signal does not interrupt the creation of a name, unless that has waited for a second.
a_signal_makes_no_making_fail() {
	python3 - "$(lock 1 signalled)" <<-'PYTHON'
		import ctypes, errno, os, signal, sys, time
		name = sys.argv[1].encode()
		libc = ctypes.CDLL(None, use_errno=True)
		signal.signal(signal.SIGALRM, lambda *_: None)
		signal.setitimer(signal.ITIMER_REAL, 0.001, 0.0007)
		for i in range(200):
		    begin = time.monotonic()
		    while libc.mkdir(name, 0o755) != 0:
		        e = ctypes.get_errno()
		        assert e == errno.EINTR and time.monotonic() - begin > 0.9, os.strerror(e)
		        begin = time.monotonic()
		    assert libc.rmdir(name) == 0, os.strerror(ctypes.get_errno())
		signal.setitimer(signal.ITIMER_REAL, 0)
	PYTHON
}

lockfile_progs_work() {
	lockfile-create -r 0 "$(lock 1 progs)"
	wait_until 5 lockfile-check "$(lock 2 progs)"
	expect_failure lockfile-create -r 0 "$(lock 2 progs)"
	lockfile-touch -o "$(lock 1 progs)"
	lockfile-remove "$(lock 1 progs)"
	wait_until 5 is_gone_everywhere progs.lock
	lockfile-create -r 0 "$(lock 2 progs)"
	lockfile-remove "$(lock 2 progs)"
}

dotlockfile_works() {
	dotlockfile -r 0 -l "$(lock 1 dot)"
	wait_until 5 test -e "$(lock 2 dot)"
	expect_failure dotlockfile -r 0 -l "$(lock 2 dot)"
	dotlockfile -u "$(lock 1 dot)"
	wait_until 5 is_gone_everywhere dot
	expect_no_output "what is left" ls -A "$(mnt 1)/locks"
}

lockfile_of_procmail_works() {
	lockfile -1 -r 2 "$(lock 1 mail.lock)"
	wait_until 5 test -e "$(lock 2 mail.lock)"
	expect_failure lockfile -1 -r 1 "$(lock 2 mail.lock)"
	rm -f "$(lock 1 mail.lock)"
	wait_until 5 lockfile -1 -r 1 "$(lock 2 mail.lock)"
	rm -f "$(lock 2 mail.lock)"
	wait_until 5 is_gone_everywhere mail.lock
	expect_no_output "what is left" ls -A "$(mnt 1)/locks"
}

# npm's proper-lockfile makes a directory, sets its times, expects to read them back to the millisecond, and removes it.
times_of_a_directory_are_kept() {
	timeout $((30 * SLOW)) python3 - "$(lock 1 times)" "$(lock 2 times)" <<-'PYTHON'
		import os, sys, time
		a, b = sys.argv[1:]
		def knows(ns): return os.path.exists(b) and os.stat(b).st_mtime_ns == ns
		os.mkdir(a)
		assert abs(os.stat(a).st_mtime - time.time()) < 60
		for ns in (1700000000005000000, 1700000000123456789, 1800000000000000000):
		    os.utime(a, ns=(ns, ns))
		    assert os.stat(a).st_mtime_ns == ns
		while not knows(ns):
		    time.sleep(0.01)
		os.utime(a)
		assert abs(os.stat(a).st_mtime - time.time()) < 60
		os.rmdir(a)
	PYTHON
}

names_may_have_an_at() {
	local name
	for name in backup@db1 backup@db1@node-2 x@1 x@example mail@example.org; do
		mkdir "$(lock 1 "$name")"
		expect_failure mkdir "$(lock 2 "$name")"
		rmdir "$(lock 1 "$name")"
		timeout $((10 * SLOW)) cat "$(lock 2 "$name")@ex" # opening it waits for the lock
		flock -w $((10 * SLOW)) "$(lock 3 "$name")" test -e "$(lock 3 "$name")"
	done
}

names_that_are_none_are_refused() {
	local name
	for name in 'with@at' '@ex' 'a@b@ex' '@' 'x@exx'; do
		mkdir "$(lock 1 "$name")" 2>"$work/error" && fail "made $name"
		grep -q 'Invalid argument' "$work/error"
	done
	expect_failure flock -n "$(lock 1 team/job)" true
	expect_failure ln -s x "$(lock 1 symbolic)"
	expect_failure mkfifo "$(lock 1 fifo)"
}

a_refused_link_or_move_changes_no_lock() {
	make "$(lock 1 own)"
	make "$(lock 1 own2)"
	make "$(lock 2 foreign)"
	hold a 1 flocked
	wait_until 5 test -e "$(lock 1 foreign)"
	env -C "$(mnt 1)/locks" python3 - <<-'PYTHON'
		import ctypes, errno, os
		libc = ctypes.CDLL(None, use_errno=True)
		AT_FDCWD, RENAME_EXCHANGE = -100, 2
		def exchange(a, b): return libc.renameat2(AT_FDCWD, a, AT_FDCWD, b, RENAME_EXCHANGE)
		open("../cache/plain", "w").close()
		for want, call, old, new in (
		        ("EPERM", libc.link, b"flocked", b"unmade"), ("EPERM", libc.rename, b"flocked", b"unmade"),
		        ("EBUSY", libc.link, b"foreign", b"unmade"), ("EBUSY", libc.rename, b"foreign", b"unmade"),
		        ("EPERM", libc.link, b"../cache/plain", b"unmade"), ("EXDEV", libc.link, b"own", b"../cache/unmade"),
		        ("EINVAL", exchange, b"own", b"own2")):
		    got = call(old, new) and errno.errorcode[ctypes.get_errno()]
		    assert got == want and os.path.exists(old) and not os.path.exists("unmade"), (call.__name__, old, new, got)
	PYTHON
	drop a
	rm "$(lock 1 own)" "$(lock 1 own2)" "$(lock 2 foreign)" "$(value 1 plain)"
}

cases=(
	one_shell_makes_the_file_and_everybody_reads_it
	a_directory_is_made_once
	a_directory_is_no_file_to_lock
	what_was_just_released_can_be_made
	the_mode_is_what_the_umask_leaves
	of_two_nodes_that_race_one_wins
	of_eight_processes_one_wins
	a_flock_waits_for_it_and_gets_it
	its_user_writes_the_value_and_nobody_else
	another_users_lock_is_not_removed
	each_user_that_shares_a_lock_may_rm_it
	whose_it_is_does_not_depend_on_who_looked_last
	a_link_is_the_same_file
	a_move_is_a_lock_as_well
	times_of_a_directory_are_kept
	names_may_have_an_at
	names_that_are_none_are_refused
	a_refused_link_or_move_changes_no_lock
	a_killed_making_leaves_nothing
	who_makes_a_file_can_lock_it
	a_request_for_the_own_name_is_reported
	other_lock_files_belong_in_cache
	a_signal_makes_no_making_fail
	lockfile_progs_work
	dotlockfile_works
	lockfile_of_procmail_works
	it_outlives_the_process_and_a_restart_of_the_node
	the_death_of_the_node_frees_it_in_time
	a_clean_stop_ends_it
	nothing_hangs_without_a_majority
)
run_cases "${cases[@]}"
