#!/usr/bin/env bash
# commands.sh - measures the commands that people wait for, each beside its peer: coordctl, and the unpacking of files.

set -euo pipefail

# shellcheck source=bench/lib.sh
. "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/lib.sh"

usage() {
	cat <<'TEXT'
usage: bench/commands.sh [OPTIONS]

Builds coordfs, brings up three servers and a client, and measures on the client. In each round, every command takes
its turn beside its peer. Prints medians over the rounds, and the ratios. etcdctl and GNU parallel are measured if they
are installed.

  calls   one call of coordctl --version, queue push and lock run; beside echo, flock and etcdctl lock
  jobs    queue run -- true, with one worker and with four; beside xargs, a loop on the mount, and parallel
  batch   jobs that print a line: queue push --wait --results with four workers; beside parallel -k -j 4
  http    pop and ack over one connection, and the processor time that each node spends on them
  unpack  tar unpacks 200 small files into cache/; beside a local disk

options:
  --rounds N    default 5
  --calls N     of each command in a round; default 100
  --jobs N      of each measure in a round; default 2000
  --only PARTS  some of the above, with commas
  --port PORT   the first of twelve ports on 127.0.0.1; default 7401
  --dir DIR     where the work directory is made, on a real disk; default /var/tmp
  --build DIR   build there, and keep it; default inside the work directory
  --help
TEXT
}

FILES=200
PARALLEL_SHARE=10 # parallel gets a tenth of the jobs, and etcdctl a tenth of the calls: both are slow

rounds=5
calls=100
jobs=2000
only=calls,jobs,batch,http,unpack
port=7401
base=/var/tmp

cleanup() { work_remove; }

# --- calls --------------------------------------------------------------------------------------

# call WHO COUNT COMMAND...: prints the median time of a call from a shell.
call() {
	local i began

	for ((i = 0; i < $2; i++)); do
		began=${EPOCHREALTIME/./}
		"${@:3}" >/dev/null || return
		echo $((${EPOCHREALTIME/./} - began))
	done >"$work/times"
	sort -n "$work/times" | awk -v who="$1" '{ us[NR] = $1 } END { print who, "call", us[int((NR + 1) / 2)] / 1000, "ms" }'
}

echo_into_queue() { /bin/echo x >"$tree/queues/pushed"; }

round_calls() {
	record call echo "$calls" echo_into_queue
	record call version "$calls" "$build/coordctl" --version
	record call queue-push "$calls" "$build/coordctl" queue push pushed x
	record call flock "$calls" flock "$tree/locks/by-flock" true
	record call lock-run "$calls" "$build/coordctl" lock run by-coordctl -- true
	if has_etcd && command -v etcdctl >/dev/null; then
		etcd_start $((port + 6))
		ETCDCTL_API=3 record call etcdctl-lock $((calls / PARALLEL_SHARE + 1)) \
			etcdctl --endpoints "127.0.0.1:${server_ports[0]}" lock bench true
		servers_stop
	fi
}

# --- jobs ---------------------------------------------------------------------------------------

# rate WHO COUNT COMMAND...: prints the jobs per second of a command that reads COUNT jobs from its input or the queue.
rate() {
	local began

	seq "$2" >"$work/jobs"
	began=$EPOCHREALTIME
	"${@:3}" <"$work/jobs" || return
	awk -v who="$1" -v n="$2" -v began="$began" -v now="$EPOCHREALTIME" 'BEGIN { print who, "jobs", n / (now - began), "1/s" }'
}

rate_of_queue() { # WHO COMMAND...
	seq "$jobs" >"$tree/queues/jobs"
	rate "$1" "$jobs" "${@:2}" && ! "$build/coordctl" queue pop -n jobs >&2
}

read_loop() { while read -r _; do /bin/true; done <"$tree/queues/jobs@drain"; }

round_jobs() {
	local n

	for n in 1 4; do
		record rate "xargs-$n" "$jobs" xargs -n 1 -P $n true
		record rate_of_queue "queue-run-$n" "$build/coordctl" queue run -n -j $n jobs -- true
		if parallel --version 2>/dev/null | grep -q GNU; then
			record rate "parallel-$n" $((jobs / PARALLEL_SHARE + 1)) parallel --will-cite -j $n true
		fi
	done
	record rate_of_queue read-loop read_loop
}

# The workers wait already, as they do on other machines.
round_batch() {
	local workers share=$((jobs / PARALLEL_SHARE + 1))

	"$build/coordctl" queue set --keep-results 10m batch
	"$build/coordctl" queue run -j 4 -w 600 -I {} batch -- echo {} &
	workers=$!
	if parallel --version 2>/dev/null | grep -q GNU; then
		record rate parallel-k "$share" prints_its_input parallel --will-cite -k -j 4 echo
	fi
	record rate batch "$jobs" prints_its_input "$build/coordctl" queue push --wait --results batch
	kill "$workers"
	wait "$workers" || true # it ends by the signal
}

prints_its_input() { "$@" | cmp - "$work/jobs" >&2; } # COMMAND...

round_http() {
	seq "$jobs" >"$tree/queues/http"
	record "$SOURCE/bench/cost.py" "$work/cluster" "$SOURCE/bench/http_jobs.py" "$COORDFS_SOCKET" http
}

# --- unpack -------------------------------------------------------------------------------------

unpack() { # WHO DIR
	local began

	mkdir "$2"
	began=${EPOCHREALTIME/./}
	tar -x -f "$work/files.tar" -C "$2" || return
	echo "$1 unpack $(((${EPOCHREALTIME/./} - began) / FILES)) us"
	rm -r "$2"
}

round_unpack() {
	if [ ! -e "$work/files.tar" ]; then
		mkdir "$work/files"
		seq $((FILES * 200)) | split -l 200 - "$work/files/"
		tar -c -f "$work/files.tar" -C "$work/files" .
	fi
	record unpack local-disk "$work/unpacked"
	record unpack cache "$tree/cache/unpacked"
}

# --- results ------------------------------------------------------------------------------------

# Prints the ratio of each command to its peer, as the median of the rounds' ratios.
ratios() {
	local pair

	for pair in version/echo queue-push/echo lock-run/flock queue-run-1/xargs-1 queue-run-4/xargs-4 batch/parallel-k cache/local-disk; do
		awk -v pair="$pair" '
			BEGIN { split(pair, who, "/") }
			$1 == who[2] { peer = $3 }
			$1 == who[1] && peer > 0 { print pair, "ratio", $3 / peer, "times", $5 }' "$results"
	done
}

main() {
	parse_options "rounds|calls|jobs|port" "$@"
	work_make "$base"
	note "building"
	# shellcheck disable=SC2119 # no program of bench/ is needed
	build_release
	cluster up -n 3 --clients 1 --port "$port" --http-port $((port + 3)) --coordd "$build/coordd" >/dev/null
	tree=$work/cluster/mntc1
	unset COORDFS_URL
	export COORDFS_SOCKET=$work/cluster/nodec1/http.sock
	run_rounds "$rounds"
	ratios >"$work/ratios"
	cat "$work/ratios" >>"$results"
	echo "# who metric median unit least most rounds"
	medians 100
	[ "$failures" = 0 ] || die "$failures measures have failed, see above"
}

main "$@"
