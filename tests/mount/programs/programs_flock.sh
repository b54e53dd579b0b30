#!/usr/bin/env bash
# programs_flock.sh - common programs take locks with flock(2) and fcntl(2), on three nodes.
#
# Exclusion is tested in the same way for all programs: runs on all nodes at once add one to a number in a local
# file, by reading and writing it. If the sum is too small, two of them held the lock at the same time.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

ROUNDS=20
cluster_up 3

cat >"$work/add-one" <<'TEXT'
#!/bin/sh
read -r n <"$1"
echo $((n + 1)) >"$1"
TEXT
chmod +x "$work/add-one"

repeat() { # TIMES COMMAND...
	local i times=$1
	shift

	for ((i = 0; i < times; i++)); do
		"$@" || fail "exit status $?: $*"
	done
}

# adds_up NAME COMMAND...: runs add-one through this command, in which LOCK stands for the lock's file, or VALUE for
# a file in cache/, and checks the sum.
adds_up() {
	local name=$1 node
	local -a pids=() words
	shift

	echo 0 >"$work/number"
	for node in 1 2 3; do
		words=("${@/#VALUE/$(value "$node" "$name")}")
		repeat $ROUNDS timeout $((30 * SLOW)) "${words[@]/#LOCK/$(lock "$node" "$name")}" \
			"$work/add-one" "$work/number" &
		pids+=($!)
	done
	wait_for_all "${pids[@]}"
	expect_equal $((3 * ROUNDS)) "$(cat "$work/number")" "what $1 has counted"
	wait_until 5 is_free 1 "$name"
}

wait_for_all() {
	local pid

	for pid; do
		wait "$pid"
	done
}

flock_of_util_linux_counts() { adds_up flock flock LOCK; }

setlock_of_daemontools_counts() { adds_up setlock setlock LOCK; }

chpst_of_runit_counts() { adds_up chpst chpst -l LOCK; }

with_lock_ex_of_chiark_utils_counts() { adds_up with-lock-ex with-lock-ex -w LOCK; }

perl_counts() {
	# shellcheck disable=SC2016 # perl's variables
	adds_up perl perl -MFcntl=:flock -e \
		'open my $f, ">>", shift or die $!; flock $f, LOCK_EX or die $!; system(@ARGV) == 0 or die' LOCK
}

filelock_counts() { python_counts filelock; }

# The manual sends it there, because version 4 creates its file with O_EXCL before it locks.
filelock_counts_in_cache() {
	(set -C && : >"$(value 1 filelock)") # all that is left of a program that was killed in between
	adds_up filelock /usr/bin/python3 "$SOURCE/tests/mount/programs/programs.py" filelock run VALUE
}

portalocker_counts() { python_counts portalocker; }

python_counts() {
	adds_up "$1" /usr/bin/python3 "$SOURCE/tests/mount/programs/programs.py" "$1" run LOCK
}

# Cron jobs often do this: if the lock is taken, the second job ends, with a status that tells it.
the_second_goes_away_and_says_so() {
	hold one 1 cron
	expect_status 1 flock -n "$(lock 2 cron)" true
	expect_status 42 flock -n -E 42 "$(lock 2 cron)" true
	expect_status 1 flock -w 0.2 "$(lock 2 cron)" true
	expect_status 111 setlock -n "$(lock 2 cron)" true
	expect_status 0 setlock -nx "$(lock 2 cron)" false
	expect_status 111 chpst -L "$(lock 2 cron)" true
	expect_status 255 with-lock-ex -f "$(lock 2 cron)" true
	expect_status 0 with-lock-ex -q "$(lock 2 cron)" false
	drop one
	expect_status 3 timeout $((10 * SLOW)) flock "$(lock 2 cron)" sh -c 'exit 3'
	wait_until 5 is_free 1 cron
	expect_status 3 setlock -n "$(lock 2 cron)" sh -c 'exit 3'
}

# python_waits MODULE: one process gives up in time, and another gets the lock when its holder is killed.
python_waits() {
	local module=$1 ready=$work/$1.pid
	local -a program=(/usr/bin/python3 "$SOURCE/tests/mount/programs/programs.py" "$module")

	# shellcheck disable=SC2016 # the inner shell expands it
	"${program[@]}" run "$(lock 1 "$module")" setpriv --pdeathsig KILL \
		sh -c 'echo $PPID >"$0"; exec sleep 1000' "$ready" &
	wait_until 10 test -s "$ready"
	expect_status 9 "${program[@]}" try "$(lock 2 "$module")"
	timeout $((20 * SLOW)) "${program[@]}" run "$(lock 3 "$module")" true &
	kill -KILL "$(cat "$ready")"
	wait $! || fail "exit status $?: $module does not get the lock"
	wait_until 5 is_free 1 "$module"
}

filelock_gives_up_in_time_and_survives_a_killed_holder() { python_waits filelock; }

portalocker_gives_up_in_time_and_survives_a_killed_holder() { python_waits portalocker; }

# dpkg_on NODE: runs dpkg with its own database, whose lock files are locks of the cluster.
dpkg_on() { dpkg --admindir="$work/dpkg$1" --configure -a; }

dpkg_asks_for_its_two_locks() {
	local node file

	for node in 1 2; do
		mkdir -p "$work/dpkg$node"/{info,updates,triggers}
		touch "$work/dpkg$node"/{status,available}
		for file in lock lock-frontend; do
			ln -s "$(lock "$node" "dpkg-$file")" "$work/dpkg$node/$file"
		done
	done
	dpkg_on 1
	for file in lock lock-frontend; do
		expect_status 2 with-lock-ex -w "$(lock 2 "dpkg-$file")" \
			dpkg --admindir="$work/dpkg1" --configure -a
		wait_until 5 is_free 1 "dpkg-$file"
	done
	dpkg_on 1
	for file in lock lock-frontend; do # dpkg does not wait, and node 2 may hear of the release a moment later
		with-lock-ex -w "$(lock 2 "dpkg-$file")" true
	done
	dpkg_on 2
}

run_cases \
	flock_of_util_linux_counts \
	setlock_of_daemontools_counts \
	chpst_of_runit_counts \
	with_lock_ex_of_chiark_utils_counts \
	perl_counts \
	filelock_counts \
	filelock_counts_in_cache \
	portalocker_counts \
	the_second_goes_away_and_says_so \
	filelock_gives_up_in_time_and_survives_a_killed_holder \
	portalocker_gives_up_in_time_and_survives_a_killed_holder \
	dpkg_asks_for_its_two_locks
