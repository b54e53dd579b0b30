#!/usr/bin/env bash
# queue_idioms.sh - the first way to read lines that each language offers, against a job that fails, a kill, and a slow
# exit handler. An idiom that docs/reference/programs.md calls safe loses no job. One that it calls unsafe is reported if it does.
#
# Each worker gets the queue and a way to end. It prints each job that it has done, and meets its end in the job "stop".
# shellcheck disable=SC2016 # the workers expand their variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 1 --ttl $((5 * SLOW))s

# On a busy machine, few reads are quick enough to count towards a report. So even the smallest buffer has room for 280 jobs.
{ seq 300 && seq -f 'a job with the number %05g' 301 750; } | sed '3s/.*/stop/' >"$work/jobs"
cd "$work"

none_in_flight() { [ "$(getfattr --absolute-names -n user.coordfs.inflight --only-values "$1")" = 0 ]; } # FILE

# ends QUEUE END COMMAND...: runs the worker until it has failed, or kills it in the job "stop".
ends() {
	local name=$1 end=$2 worker
	shift 2

	cp jobs "$(queue 1 "$name")"
	setsid "$@" "$(queue 1 "$name")" "$end" >"$name.done" &
	worker=$!
	if [ "$end" = kill ]; then
		comes_true $((30000 * SLOW)) grep -q -x busy "$name.done" || true # the check of its output follows
		kill -KILL -- "-$worker"
	fi
	expect_failure wait "$worker"
	wait_until 10 none_in_flight "$(queue 1 "$name")"
	expect_equal "$(head -n 2 jobs)" "$(grep -v -x busy "$name.done")" "$name: the jobs that were done"
}

is_reported() { grep -q " WARN .*queue.reader_failed queue=\"$1\" .* copies=\"$1@taken\"" "$cluster/node1/coordd.log"; } # QUEUE

has_rest() { tail -n +3 jobs | cmp -s - "$(queue 1 "$1@peek")"; } # QUEUE

# listed_as safe|unsafe IDIOM: does the row of the table that has the idiom say so?
listed_as() { grep -F -- "\`$2\`" "$SOURCE/docs/reference/programs.md" | grep -q "^|.*| $1[ :]"; }

# is_safe QUEUE IDIOM COMMAND...
is_safe() {
	local end

	listed_as safe "$2"
	for end in throw kill slow; do
		ends "$1-$end" "$end" "${@:3}"
		wait_until 5 has_rest "$1-$end"
		expect_failure is_reported "$1-$end"
	done
}

# is_unsafe QUEUE IDIOM COMMAND...: all that it has lost can be brought back.
is_unsafe() {
	local end file

	listed_as unsafe "$2"
	for end in throw kill slow; do
		file=$(queue 1 "$1-$end")
		ends "$1-$end" "$end" "${@:3}"
		wait_until 5 is_reported "$1-$end"
		expect_equal "$(sort jobs)" "$(sort -u "$file@taken" "$file@peek")" "$1-$end: jobs that are kept or queued"
	done
}

SHELL_JOB='[ "$job" != stop ] || { [ "$1" != kill ] || { echo busy; sleep 1000; }; exit 1; }; echo "$job"'
SHELL_TRAP='[ "$1" != slow ] || trap "sleep 0.4" EXIT'

shells_are_safe() {
	local shell
	for shell in bash dash; do
		is_safe "$shell-exec" 'while IFS= LC_ALL=C read -r' "$shell" -c "$SHELL_TRAP; exec <\"\$0\" || exit; while IFS= LC_ALL=C read -r job; do $SHELL_JOB; done"
		is_safe "$shell" 'done < NAME' "$shell" -c "$SHELL_TRAP; while read -r job; do $SHELL_JOB; done <\"\$0\""
	done
}

python_is_safe() {
	is_safe python 'for job in open(NAME)' python3 -I -S -c '
import sys, threading, time
if sys.argv[2] == "slow":
    closed = threading.Event()
    threading.Thread(target=lambda: (closed.wait(), time.sleep(0.4))).start()
try:
    with open(sys.argv[1]) as jobs:
        for job in jobs:
            if job == "stop\n":
                if sys.argv[2] == "kill":
                    print("busy", flush=True)
                    time.sleep(1000)
                raise RuntimeError(job)
            print(job, end="", flush=True)
finally:
    if sys.argv[2] == "slow":
        closed.set()'
}

perl_is_safe() {
	is_safe perl 'while (<$queue>)' perl -w -e '
$| = 1;
END { select(undef, undef, undef, 0.4) if $ARGV[1] eq "slow" }
sub work {
	open(my $queue, "<", $ARGV[0]) or die;
	while (<$queue>) {
		if ($_ eq "stop\n") {
			if ($ARGV[1] eq "kill") { print "busy\n"; sleep 1000 }
			die;
		}
		print;
	}
}
work();'
}

ruby_is_safe() {
	is_safe ruby 'File.foreach' ruby -w --disable-gems -e '
$stdout.sync = true
at_exit { sleep 0.4 } if ARGV[1] == "slow"
File.foreach(ARGV[0]) do |job|
  if job == "stop\n"
    (puts "busy"; sleep) if ARGV[1] == "kill"
    raise job
  end
  print job
end'
}

php_is_safe() {
	is_safe php 'fgets' php -n -d display_errors=stderr -r '
if ($argv[2] == "slow") register_shutdown_function("usleep", 400000);
$queue = fopen($argv[1], "r");
try {
	while (($job = fgets($queue)) !== false) {
		if ($job == "stop\n") {
			if ($argv[2] == "kill") { echo "busy\n"; sleep(1000); }
			throw new Exception($job);
		}
		echo $job;
	}
} finally {
	fclose($queue);
}'
}

AWK='BEGIN { end = ARGV[2]; ARGC = 2 }
$0 == "stop" { if (end == "kill") { print "busy"; fflush(); system("sleep 1000") } exit 1 }
{ print; fflush() }
END { if (end == "slow") system("sleep 0.4") }'

gawk_is_safe_and_mawk_is_not() {
	is_safe gawk 'gawk' gawk "$AWK"
	is_safe mawk-interactive 'mawk -W interactive' mawk -W interactive "$AWK"
	mkdir long && cd long
	sed "301,\$s/\$/ $(printf %0830d 0)/" ../jobs >./jobs # more than the first buffer of a newer mawk
	is_unsafe mawk 'mawk' mawk "$AWK"
}

go_is_safe() {
	cat >worker.go <<-'GO'
		package main

		import (
			"bufio"
			"fmt"
			"os"
			"time"
		)

		func main() {
			if os.Args[2] == "slow" {
				defer time.Sleep(400 * time.Millisecond)
			}
			queue, _ := os.Open(os.Args[1])
			defer queue.Close()
			for jobs := bufio.NewScanner(queue); jobs.Scan(); {
				if jobs.Text() == "stop" {
					if os.Args[2] == "kill" {
						fmt.Println("busy")
						time.Sleep(time.Hour)
					}
					panic("stop")
				}
				fmt.Println(jobs.Text())
			}
		}
	GO
	GOCACHE=$work/go-cache GOPATH=$work/go go build -o worker-go worker.go
	is_safe go 'bufio.Scanner' ./worker-go
}

java_is_safe_except_for_its_scanner() {
	local -a java=(java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -cp . Worker)
	cat >Worker.java <<-'JAVA'
		import java.io.*;
		import java.nio.file.*;
		import java.util.Scanner;
		import java.util.concurrent.locks.LockSupport;

		public class Worker {
			static void work(String job, String end) {
				if (job.equals("stop")) {
					if (end.equals("kill")) {
						System.out.println("busy");
						while (true) LockSupport.park();
					}
					throw new IllegalStateException(job);
				}
				System.out.println(job);
			}

			public static void main(String[] args) throws IOException {
				String idiom = args[0], queue = args[1], end = args[2];
				if (end.equals("slow")) {
					Runtime.getRuntime().addShutdownHook(new Thread(() -> LockSupport.parkNanos(400_000_000)));
				}
				if (idiom.equals("reader")) {
					try (var jobs = new BufferedReader(new FileReader(queue))) {
						for (String job; (job = jobs.readLine()) != null;) work(job, end);
					}
				} else if (idiom.equals("lines")) {
					try (var jobs = Files.lines(Path.of(queue))) {
						jobs.forEach(job -> work(job, end));
					}
				} else {
					try (var jobs = new Scanner(new File(queue))) {
						while (jobs.hasNextLine()) work(jobs.nextLine(), end);
					}
				}
			}
		}
	JAVA
	javac -Xlint -Werror Worker.java
	is_safe java-reader 'BufferedReader.readLine' "${java[@]}" reader
	is_safe java-lines 'Files.lines' "${java[@]}" lines
	is_unsafe java-scanner 'Scanner' "${java[@]}" scanner
}

# The job "stop" takes as long as the stream needs to read over 600 further jobs. It must not empty the queue: node
# does not exit while a read waits.
# Checks J27.
node_is_unsafe() {
	is_unsafe node 'for await' node -e '
const fs = require("fs"), readline = require("readline"), {setTimeout} = require("timers/promises");
const [queue, end] = process.argv.slice(1);
if (end === "slow") process.on("exit", () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400));
(async () => {
	const input = fs.createReadStream(queue);
	for await (const job of readline.createInterface({input})) {
		if (job === "stop") {
			while (input.bytesRead < 11300) await new Promise(next => input.once("data", next));
			if (end === "kill") { console.log("busy"); await setTimeout(1e6); }
			input.destroy();
			throw new Error(job);
		}
		console.log(job);
	}
})();'
}

# The loop begins when cat has filled the pipe with all jobs, and ends cat as a terminal or a service manager would.
# Checks J27.
a_pipe_is_unsafe() {
	is_unsafe pipe 'cat NAME \| while read' bash -c "$SHELL_TRAP"'; cat "$0" | (
		trap "kill 0" EXIT
		while [ -s "$0" ]; do sleep 0.02; done
		while read -r job; do '"$SHELL_JOB"'; done)'
}

run_cases shells_are_safe python_is_safe perl_is_safe ruby_is_safe php_is_safe gawk_is_safe_and_mawk_is_not go_is_safe \
	java_is_safe_except_for_its_scanner node_is_unsafe a_pipe_is_unsafe
