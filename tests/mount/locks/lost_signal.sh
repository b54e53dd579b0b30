#!/usr/bin/env bash
# lost_signal.sh - when a lock is lost, all processes that have inherited its descriptor get a signal: also the
# command of flock(1) and its children, not only flock(1) itself.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 3 --ttl 3s

# sleeper WHO: prints a command that writes its pid to $work/WHO, and sleeps until a signal ends it.
sleeper() { echo "echo \$\$ >$work/$1; exec sleep 1000"; }

is_there() { [ -s "$work/$1" ]; } # WHO

ended() { is_gone "$(cat "$work/$1")"; } # WHO

# A process cannot close its files while coordd is paused, but it has given up its memory by then.
has_fatal_signal() { ! grep -qs '^VmSize' "/proc/$(cat "$work/$1")/status"; } # WHO

breaks() { # NAME
	expect_equal 200 "$(curl -s -o "$work/out" -w '%{http_code}' \
		-H "Authorization: Bearer $(cat "$cluster/secret")" \
		-d "{\"op\":\"break\",\"name\":\"$1\"}" "http://127.0.0.1:$port/locks")" "status"
}

# under NAME: runs flock(1) on node 1 with a command that starts another one and waits for it.
under() {
	rm -f "$work/shell" "$work/child"
	flock "$(lock 1 "$1")" sh -c "echo \$\$ >$work/shell; sh -c '$(sleeper child)'; :" &
	wait_until 10 is_there child
}

all_have_ended() {
	wait_until 10 ended shell
	wait_until 10 ended child
}

the_command_of_flock_is_told_of_a_forced_release() {
	under forced
	breaks forced
	all_have_ended
	within 5000 flock -w $((5 * SLOW)) "$(lock 2 forced)" true
}

# Checks L6.
a_coordd_without_a_free_descriptor_tells_the_command() {
	local pid limit

	pid=$(node_pid 1)
	limit=$(prlimit --pid "$pid" --nofile --output SOFT --noheadings --raw)
	under scarce
	# shellcheck disable=SC2064 # the trap runs after these variables are gone
	trap "prlimit --pid $pid --nofile=$limit:; case_cleanup" EXIT
	prlimit --pid "$pid" --nofile=16:
	"$BUILD/coordctl" --socket "$cluster/node2/http.sock" lock break scarce
	all_have_ended
	grep "fs.signal pid=$!" "$cluster/node1/coordd.log"
}

# The command's own open lives on in its child, and the command has only the holder's left.
a_command_that_has_passed_its_own_open_on_is_told() {
	flock "$(lock 1 passed)" bash -c "exec 8<$(lock 1 passed); sh -c '$(sleeper heir)' & exec 8<&-; $(sleeper passer)" &
	wait_until 10 is_there heir
	wait_until 10 is_there passer
	breaks passed
	wait_until 10 ended passer
	wait_until 10 ended heir
}

# The same is true of locks on values.
the_command_of_flock_is_told_when_the_session_is_lost() {
	local value=$cluster/mnt1/cache/value
	echo 1 >"$value"
	flock "$value" sh -c "$(sleeper value)" &
	sh -c "$(sleeper reader-of-value)" <"$value" &
	wait_until 10 is_there value
	wait_until 10 is_there reader-of-value
	under paused
	mc pause 1
	within 8000 flock -w $((8 * SLOW)) "$(lock 2 paused)" true
	within 8000 flock -w $((8 * SLOW)) "$cluster/mnt2/cache/value" true
	mc resume 1
	all_have_ended
	wait_until 10 ended value
	expect_failure ended reader-of-value
	kill "$(cat "$work/reader-of-value")"
}

are_running() { # COUNT
	[ "$(cat "$work"/many.* 2>/dev/null | wc -l)" = "$1" ]
}

# The node cannot handle so many commands in one turn of its event loop.
forty_commands_are_all_told() {
	local i
	for i in {1..40}; do
		flock "$(lock 1 "many$i")" sh -c "sh -c '$(sleeper "many.$i")'; :" &
	done
	wait_until 20 are_running 40
	mc pause 1
	within 8000 flock -w $((8 * SLOW)) "$(lock 2 many1)" true
	mc resume 1
	for i in {1..40}; do
		wait_until 10 ended "many.$i"
	done
}

child_of() { pgrep -P "$1" >"$work/$2"; } # PID WHO

# The first process of a pid namespace ignores all signals for which it has no handler, except SIGKILL.
the_first_process_of_a_container_ends() {
	unshare --pid --fork true || skip "no pid namespaces"
	local file
	file=$(lock 1 container) # not below: its shell would be taken for a child
	flock "$file" unshare --pid --fork sleep 1000 &
	wait_until 10 child_of $! unshare
	wait_until 10 child_of "$(cat "$work/unshare")" first
	breaks container
	wait_until 10 ended unshare
	wait_until 10 ended first
}

# Without the guard, the mount has ended with coordd.
the_command_of_flock_is_told_after_a_restart() {
	local guard
	under restarted
	daemon flock orphan
	guard=$(guards 1)
	mc kill 1
	kill -KILL "$guard" || true # if that took longer than the lease, the guard has told them and ended
	mc start 1
	all_have_ended
	wait_until 10 ended orphan
}

# The shell holds the lock, and its children inherit the descriptor, except one that has closed it.
only_who_has_the_descriptor_is_told() {
	local own
	own="flock 9; sh -c '$(sleeper outside)' 9>&- & $(sleeper inside)"
	sh -c "{ $own; } 9>'$(lock 1 own)'" &
	wait_until 10 is_there outside
	wait_until 10 is_there inside
	flock "$(lock 1 own)" sh -c "$(sleeper waiter)" &
	wait_until 10 waiters_are 1 own 1
	breaks own
	wait_until 10 ended inside
	wait_until 10 is_there waiter # it has waited for the lock, and has it now
	expect_failure ended outside
	expect_failure ended waiter
	kill "$(cat "$work/outside")" "$(cat "$work/waiter")"
}

# The command has not inherited the descriptor, and opens a file of the same name on another file system.
who_has_a_file_of_the_same_name_is_not_told() {
	mkdir -p "$work/locks"
	flock -o "$(lock 1 same)" sh -c "exec 8>$work/locks/same; $(sleeper reader)" &
	wait_until 10 is_there reader
	breaks same
	wait_until 10 is_gone $!
	expect_failure ended reader
	kill "$(cat "$work/reader")"
}

# Waiters have opened the lock themselves, not inherited it, so its loss does not concern them. Their parents may end
# first.
who_waits_goes_on_waiting() {
	flock "$(lock 1 wait)" sh -c "$(sleeper owner)" &
	wait_until 10 is_there owner
	(flock "$(lock 1 wait)" sh -c "$(sleeper next)" &)
	wait_until 10 waiters_are 1 wait 1
	sh -c "exec 9>'$(lock 1 wait)'; (sh -c '$(sleeper beside)' &); flock 9; $(sleeper last)" &
	wait_until 10 waiters_are 1 wait 2
	wait_until 10 is_there beside
	breaks wait
	wait_until 10 ended owner
	wait_until 10 is_there next
	expect_failure ended next
	expect_failure ended beside
	kill "$(cat "$work/next")"
	wait_until 10 is_there last
	kill "$(cat "$work/last")" "$(cat "$work/beside")"
}

KINDS=(flock posix ofd excl view value)

# daemon KIND NAME: takes a lock, passes its open file to a process in another session, and ends if the lock allows that.
daemon() {
	python3 - "$1" "$(lock 1 "$2")" "$cluster/mnt1/cache/$2" "$(sleeper "$2")" <<-'PYTHON' &
		import fcntl, os, signal, struct, subprocess, sys
		kind, lock, value, command = sys.argv[1:]
		path = {"view": lock + "@ex", "value": value}.get(kind, lock)
		fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_EXCL * (kind == "excl"))
		if kind in ("flock", "value"):
		    fcntl.flock(fd, fcntl.LOCK_EX)
		if kind in ("posix", "ofd"):
		    whole = struct.pack("hhqqi4x", fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0)
		    fcntl.fcntl(fd, fcntl.F_SETLKW if kind == "posix" else fcntl.F_OFD_SETLKW, whole)
		subprocess.run(["setsid", "-f", "sh", "-c", command], pass_fds=[fd])
		if kind == "posix":
		    signal.pause()
	PYTHON
	[ "$1" = posix ] || wait $!
	wait_until 10 is_there "$2"
}

# Checks L6.
a_daemon_is_told_whatever_its_lock() {
	local kind
	for kind in flock posix ofd excl view; do
		daemon $kind broken-$kind
		breaks broken-$kind
		wait_until 10 ended broken-$kind
	done
}

# Checks L6.
the_guard_tells_daemons_but_no_reader_or_waiter() {
	local kind
	for kind in "${KINDS[@]}"; do
		daemon "$kind" "paused-$kind"
	done
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" restart
	sh -c "exec 9<>'$(lock 1 paused-flock)'; (flock 9; $(sleeper patient)) &"
	sh -c "sh -c '$(sleeper editor)'; :" <>"$cluster/mnt1/cache/paused-value" &
	setsid -f sh -c "$(sleeper follower)" <"$cluster/mnt1/cache/paused-value"
	wait_until 10 waiters_are 1 paused-flock 1
	wait_until 10 is_there editor
	wait_until 10 is_there follower
	mc pause 1
	for kind in "${KINDS[@]}"; do
		wait_until 20 has_fatal_signal "paused-$kind"
	done
	mc resume 1
	wait_until 20 is_there patient
	expect_failure ended editor
	expect_failure ended follower
	kill "$(cat "$work/patient")" "$(cat "$work/editor")" "$(cat "$work/follower")"
}

# deploys NAME RUNNER: a first deploy leaves a service with an unlocked descriptor. While a second one holds the lock, the service
# starts a worker and a daemon. With the RUNNER "eval", one process makes both deploys.
deploys() {
	mkfifo "$work/$1.go"
	cat >"$work/$1.first" <<-SCRIPT
		exec 9>'$(lock 1 "$1")'
		flock 9
		{ read -r _ <$work/$1.go; setsid -f sh -c '$(sleeper "$1.daemon")'; sh -c '$(sleeper "$1.worker")'; :; } &
		echo \$! >$work/$1.service
		flock -u 9
		sleep 0.02 # the start of a process is known to a hundredth of a second
	SCRIPT
	sh -c "$2 '. $work/$1.first'; exec 9>'$(lock 1 "$1")'; flock 9; (sh -c '$(sleeper "$1.command")'; :); :" &
	wait_until 10 is_there "$1.command"
	echo >"$work/$1.go"
	wait_until 10 is_there "$1.worker"
	wait_until 10 is_there "$1.daemon"
}

# Searches run in turn, so all earlier ones are over when this one has found its command.
searches_end() {
	under last-search
	breaks last-search
	all_have_ended
}

# Checks L6.
a_service_with_an_unlocked_descriptor_is_spared() {
	local name who
	trap 'case_cleanup; cat "$work"/*.{service,worker,daemon,command} | xargs kill 2>/dev/null || true' EXIT
	for name in broken guarded; do
		deploys $name-apart 'sh -c'
		deploys $name-same eval
	done
	for name in broken-{apart,same}; do
		breaks "$name"
		wait_until 10 ended "$name.command"
	done
	mc pause 1
	for name in guarded-{apart,same}; do
		wait_until 20 has_fatal_signal "$name.command"
	done
	mc resume 1
	searches_end
	for who in {broken,guarded}-{apart,same}.{service,worker,daemon}; do
		expect_failure has_fatal_signal "$who"
	done
}

# The daemon is too old to have inherited the later open, which has outlived its opener.
a_later_open_does_not_hide_a_daemon() {
	daemon flock elder
	sleep 0.02 # as in deploys
	sh -c "exec 9<>'$(lock 1 elder)'; sh -c '$(sleeper younger)' &"
	wait_until 10 is_there younger
	breaks elder
	wait_until 10 ended elder
	searches_end
	expect_failure has_fatal_signal younger
	kill "$(cat "$work/younger")"
}

# The descriptor may have another number, and the shell that passed it on may have closed its own.
all_ways_to_inherit_count() {
	flock "$(lock 1 ways)" sh -c "sh -c '$(sleeper moved)' 7>&3 3>&- & exec 3>&-; $(sleeper closed)" &
	wait_until 10 is_there moved
	wait_until 10 is_there closed
	flock "$(lock 1 also)" sh -c "exec 8<'$(lock 1 also)'; $(sleeper also)" &
	wait_until 10 is_there also
	breaks also
	wait_until 10 ended also
	breaks ways
	wait_until 10 ended moved
	expect_failure ended closed
	kill "$(cat "$work/closed")"
}

# after_a_file WHO OPEN [COMMAND...]: a shell opens a lock "before" or "while" it is a file of O_EXCL, looks at its descriptor
# while the file is there, and takes the lock after that. COMMAND runs the shell.
after_a_file() {
	local file
	file=$(lock 1 "$1")
	# shellcheck disable=SC2016 # the inner shell expands them
	"${@:3}" sh -ec '
		[ "$1" = while ] || exec 9>>"$0"
		python3 -c "import os, sys; os.open(sys.argv[1], os.O_CREAT | os.O_EXCL)" "$0"
		[ "$1" = before ] || exec 9>>"$0"
		stat -L /dev/fd/9
		rm "$0"
		flock 9
		sh -c "$2"; :' "$file" "$2" "$(sleeper "$1")" &
	wait_until 10 is_there "$1"
}

# Such a file has another inode number than its name, and the kernel keeps the last number that it was told.
a_lock_that_was_a_file_is_found() {
	local who
	after_a_file opened-while while
	after_a_file opened-before before
	after_a_file until-restart while
	for who in opened-while opened-before; do
		breaks $who
		wait_until 10 ended $who
	done
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" restart
	breaks until-restart
	wait_until 10 ended until-restart
}

# The descriptor of a renamed file locks the new name, but fstat(2) gives it the number of the old one.
a_lock_that_was_renamed_is_found() {
	python3 - "$(lock 1 old-name)" "$(lock 1 new-name)" "$(sleeper renamed)" <<-'PYTHON' &
		import fcntl, os, subprocess, sys
		fd = os.open(sys.argv[1], os.O_RDWR | os.O_CREAT | os.O_EXCL)
		os.rename(sys.argv[1], sys.argv[2])
		os.unlink(sys.argv[2])
		fcntl.flock(fd, fcntl.LOCK_EX)
		os.fstat(fd)
		subprocess.run(["sh", "-c", sys.argv[3]], pass_fds=[fd])
	PYTHON
	wait_until 10 is_there renamed
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" restart
	breaks new-name
	wait_until 10 ended renamed
}

# Another user than that of coordd has a separate inode for a lock that is no file. The guard sends these signals.
a_lock_that_was_a_file_is_found_for_any_user() {
	local when
	[ "$(id -u)" = 0 ] || skip "needs a second user"
	chmod 777 "$work"
	for when in before while; do
		after_a_file "user-$when" $when setpriv --reuid 65534 --regid nogroup --clear-groups env PATH=/usr/bin:/bin
	done
	mc pause 1
	within 8000 flock -w $((8 * SLOW)) "$(lock 2 user-while)" true
	mc resume 1
	wait_until 10 ended user-before
	wait_until 10 ended user-while
	wait_until 20 flock -n "$(lock 1 user-while)" true
}

# flock(1) has taken the lock for the shell, which must be reported as the holder.
who_has_it_is_named() {
	sh -c "exec 9>'$(lock 1 named)'; flock 9; $(sleeper named)" &
	wait_until 10 is_there named
	expect_equal "$(cat "$work/named")" "$(lock_report 1 named | jq '.holders[0].opener.pid')" "who has opened it"
	expect_equal "$(cat "$work/named")" "$(python3 - "$(lock 1 named)" <<-'PYTHON'
		import fcntl, os, struct, sys
		ask = struct.pack("hhqqi", fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0)
		print(struct.unpack("hhqqi", fcntl.fcntl(os.open(sys.argv[1], os.O_RDWR), fcntl.F_GETLK, ask))[4])
	PYTHON
	)" "who F_GETLK says has it"
	kill "$(cat "$work/named")"
}

run_cases \
	who_has_a_file_of_the_same_name_is_not_told \
	who_waits_goes_on_waiting \
	a_daemon_is_told_whatever_its_lock \
	the_guard_tells_daemons_but_no_reader_or_waiter \
	a_service_with_an_unlocked_descriptor_is_spared \
	a_later_open_does_not_hide_a_daemon \
	all_ways_to_inherit_count \
	who_has_it_is_named \
	a_command_that_has_passed_its_own_open_on_is_told \
	a_coordd_without_a_free_descriptor_tells_the_command \
	a_lock_that_was_a_file_is_found \
	a_lock_that_was_renamed_is_found \
	a_lock_that_was_a_file_is_found_for_any_user \
	the_command_of_flock_is_told_of_a_forced_release \
	the_command_of_flock_is_told_when_the_session_is_lost \
	the_command_of_flock_is_told_after_a_restart \
	forty_commands_are_all_told \
	the_first_process_of_a_container_ends \
	only_who_has_the_descriptor_is_told
