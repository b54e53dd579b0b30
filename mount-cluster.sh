#!/usr/bin/env bash
# mount-cluster.sh - runs a cluster of coordfs nodes on this machine, each with its own mount point where that is possible.
#
# All state is in one directory, so the script can be called again at any time, by its owner or root:
# DIR/config has the settings of the first `up`, and DIR/nodeN/coordd.pid the pid of each node. The
# script signals a pid only if /proc shows that it is the coordd of this directory, because the system
# may have given the number to another process.

set -euo pipefail
unset CDPATH # with it, cd may choose another directory, and prints its name

SOURCE=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
# shellcheck source=etc/cluster/deps.sh
. "$SOURCE/etc/cluster/deps.sh"
# shellcheck source=etc/cluster/nodes.sh
. "$SOURCE/etc/cluster/nodes.sh"
# shellcheck source=etc/cluster/clients.sh
. "$SOURCE/etc/cluster/clients.sh"
# shellcheck source=etc/cluster/store.sh
. "$SOURCE/etc/cluster/store.sh"
# shellcheck source=etc/cluster/demo.sh
. "$SOURCE/etc/cluster/demo.sh"
# shellcheck source=etc/cluster/fuse.sh
. "$SOURCE/etc/cluster/fuse.sh"
# shellcheck source=etc/cluster/welcome.sh
. "$SOURCE/etc/cluster/welcome.sh"

SLOW=${COORDFS_SLOW:-1} # factor for time limits, set by tests
READY_LIMIT_S=$((60 * SLOW)) # arbitrary, generous: a start takes about a second
STOP_LIMIT_S=$((15 * SLOW))  # arbitrary; a clean shutdown hands leadership over and unmounts
MAX_NODES=32      # arbitrary
MAX_CLIENTS=1000  # arbitrary
HTTP_ABOVE=980    # gives 8081 for the default --port
SOCKET_PATH_BYTES=108 # sun_path in unix(7)
FIRST_PORT=7101
PORT_STEP=40 # between clusters: room for MAX_NODES and a store

usage() {
	cat <<'TEXT'
usage: ./mount-cluster.sh [VERB] [OPTIONS]

Runs coordfs nodes on this machine: DIR/mnt1 ... DIR/mntN are the mount points, DIR/node1 ...
DIR/nodeN hold each node's data, log (coordd.log) and pid (coordd.pid). Clients are c1, c2 ...,
with DIR/mntc1 and DIR/nodec1, and can stand for N below.

Where nothing can be mounted, as in a container with Docker's defaults, a call without a verb starts
the nodes without mounts. coordctl, the HTTP API and the dashboard work all the same.

  up           (default) install what is missing, build, start, wait until every mount answers and
               there is a leader. Call it again at any time: it starts nodes that are down, resumes
               paused ones, replaces stale mounts and leaves healthy nodes alone.
               With -n greater than before it adds nodes, which join the running cluster.
  down         stop every node cleanly and unmount; data stays (to start afresh, remove DIR)
  status       one line for each node
  stop N       stop node N cleanly: its locks are free half a second later
  restart N    replace node N's coordd by the present one, while its mount, locks and open files stay
  start N      start node N, or resume it if it is paused
  kill N       SIGKILL to node N: its programs keep their locks if it is started again within seconds
  pause N      SIGSTOP to node N
  resume N     SIGCONT to node N
  logs N [-f]  the last lines of node N's log; -f follows it
  demo         ten seconds: two nodes contend for a lock, one is killed, the other gets the lock

options, before or after the verb:
  -n NODES         number of nodes (up; default 3)
  --clients COUNT  number of client mounts; fewer than before stops the rest (up; default 0)
  --no-mount       run the nodes without mounts, until all of them are down (up, demo)
  --dir DIR        where it all lives (default ./cluster)
  --port PORT      node N listens on 127.0.0.1, port PORT+N-1 (until a node has started; default
                   7101, or the first of 7141, 7181 ... that no other cluster or program uses)
  --http-port PORT clients reach node N's HTTP API on 127.0.0.1, port PORT+N-1 (default: 980 above
                   the nodes' own, so 8081)
  --store WHAT     where messages and values are kept: redis starts a server of the cluster's own, on
                   port PORT-1, with its data in DIR/redis; redis://HOST:PORT[,...] is one that runs
                   (until a node has started; default: in the log, and each node's memory)
  --coordd FILE    run this coordd; build nothing, and install only missing tools (up)
  -- OPTION...     further options for coordd, such as --ttl 2s or --deadlock report (up; see
                   coordd --help)
  --help

The numbers, the ports, --store, --coordd and the options after -- are kept in DIR/config, so later
calls need only --dir. The environment variables COORDFS_PORT and COORDFS_COORDD stand for --port and
--coordd where these are not given.
TEXT
}

say() { printf '%s\n' "$*"; }

die() {
	printf 'mount-cluster.sh: %s\n' "$*" >&2
	exit 1
}

usage_error() {
	printf 'mount-cluster.sh: %s (see --help)\n' "$*" >&2
	exit 2
}

# --- options and settings ---------------------------------------------------------------------

arguments="" # quoted, each after a space
verb=""
has_verb=false
node=""
follow=false
opt_nodes=""
opt_clients=""
opt_dir=./cluster
opt_port=""
opt_http_port=""
opt_store=""
opt_no_mount=false
opt_coordd=""
opt_coordd_options=()
has_coordd_options=false

is_number() { [[ $1 =~ ^[1-9][0-9]{0,8}$ ]]; }

parse_word() {
	case $1 in
	up | down | status | stop | start | restart | kill | pause | resume | logs | demo)
		[ -z "$verb" ] || usage_error "two verbs, $verb and $1"
		verb=$1
		has_verb=true
		;;
	*)
		if ! is_number "${1#c}" || [ -n "$node" ]; then
			usage_error "cannot make sense of '$1'"
		fi
		node=$1
		;;
	esac
}

parse_options() {
	[ $# = 0 ] || printf -v arguments ' %q' "$@"
	while [ $# -gt 0 ]; do
		case $1 in
		-h | --help)
			usage
			exit 0
			;;
		-n | --clients | --dir | --port | --http-port | --store | --coordd)
			[ $# -ge 2 ] || usage_error "$1 needs a value"
			case $1 in
			-n) opt_nodes=$2 ;;
			--clients) opt_clients=$2 ;;
			--dir) opt_dir=$2 ;;
			--port) opt_port=$2 ;;
			--http-port) opt_http_port=$2 ;;
			--store) opt_store=$2 ;;
			--coordd) opt_coordd=$2 ;;
			esac
			shift
			;;
		-f) follow=true ;;
		--no-mount) opt_no_mount=true ;;
		--)
			shift
			opt_coordd_options=("$@")
			has_coordd_options=true
			break
			;;
		-*) usage_error "unknown option $1" ;;
		*) parse_word "$1" ;;
		esac
		shift
	done
	verb=${verb:-up}
}

check_port_option() { # OPTION VALUE
	if [ -n "$2" ] && { ! is_number "$2" || [ "$2" -gt $((65536 - MAX_NODES)) ]; }; then
		usage_error "$1 takes a number from 1 to $((65536 - MAX_NODES)), not '$2'"
	fi
}

check_options() {
	case $verb in
	stop | start | restart | kill | pause | resume | logs)
		[ -n "$node" ] || usage_error "$verb needs the number of a node"
		;;
	*)
		[ -z "$node" ] || usage_error "$verb takes no number"
		;;
	esac
	if [ -n "$opt_nodes" ]; then
		[ "$verb" = up ] || usage_error "-n is for up"
		if ! is_number "$opt_nodes" || [ "$opt_nodes" -gt $MAX_NODES ]; then
			usage_error "-n takes a number from 1 to $MAX_NODES, not '$opt_nodes'"
		fi
	fi
	if [ -n "$opt_clients" ]; then
		[ "$verb" = up ] || usage_error "--clients is for up"
		if [ "$opt_clients" != 0 ] && { ! is_number "$opt_clients" || [ "$opt_clients" -gt $MAX_CLIENTS ]; }; then
			usage_error "--clients takes a number from 0 to $MAX_CLIENTS, not '$opt_clients'"
		fi
	fi
	check_port_option --port "$opt_port"
	check_port_option --http-port "$opt_http_port"
	if [ -n "$opt_http_port" ] && [ "$verb" != up ]; then
		usage_error "--http-port is for up"
	fi
	if [ -n "$opt_store" ] && { [ "$verb" != up ] || [[ $opt_store != redis && $opt_store != redis*://* ]]; }; then
		usage_error "--store is for up, and takes redis or redis://HOST:PORT, not '$opt_store'"
	fi
	if $has_coordd_options && [ "$verb" != up ]; then
		usage_error "options for coordd are for up"
	fi
	if $opt_no_mount && [[ $verb != @(up|demo) ]]; then
		usage_error "--no-mount is for up and demo"
	fi
	if $follow && [ "$verb" != logs ]; then
		usage_error "-f is for logs"
	fi
}

# Settings of this cluster. The first `founders` nodes create it together. Once all of them have been ready,
# it is `founded`, and every further node joins it.
nodes=0
clients=0
founders=0
founded=false
mounts=true
port=""
http_port=""
store=""
coordd="" # given by the user; if empty, prepare() builds $program
coordd_options=()
program=$SOURCE/build/coordd

config_load() {
	local key value

	[ -f "$dir/config" ] || return 0
	while IFS='=' read -r key value; do
		case $key in
		nodes) nodes=$value ;;
		clients) clients=$value ;;
		founders) founders=$value ;;
		founded) founded=$value ;;
		mounts) mounts=$value ;;
		port) port=$value ;;
		http_port) http_port=$value ;;
		store) store=$value ;;
		coordd) coordd=$value ;;
		option) coordd_options+=("$value") ;;
		esac
	done <"$dir/config"
}

config_save() {
	local option

	{
		say "nodes=$nodes"
		say "clients=$clients"
		say "founders=$founders"
		say "founded=$founded"
		say "mounts=$mounts"
		say "port=$port"
		say "http_port=$http_port"
		say "store=$store"
		say "coordd=$coordd"
		for option in ${coordd_options[@]+"${coordd_options[@]}"}; do
			say "option=$option"
		done
	} >"$dir/config.new"
	[[ $store != *@* ]] || chmod 600 "$dir/config.new" # the URL has a password
	mv "$dir/config.new" "$dir/config"
}

# has_identity N: has the node ever started, as a founder or by joining?
has_identity() { [ -s "$dir/node$1/identity" ]; }

is_new() {
	local i

	for ((i = 1; i <= founders; i++)); do
		if has_identity "$i"; then
			return 1
		fi
	done
}

# ports_are_unused PORT: can this cluster begin at PORT? A cluster in a directory beside this one keeps its ports while it
# is down.
ports_are_unused() {
	local i

	if grep -qsx "port=$1" "$dir"/../*/config || port_answers $(($1 - 1)); then
		return 1
	fi
	for ((i = 0; i < nodes; i++)); do
		if port_answers $(($1 + i)) || { [ -z "$opt_http_port" ] && port_answers $(($1 + HTTP_ABOVE + i)); }; then
			return 1
		fi
	done
}

# Prints the first port for a new cluster.
unused_port() {
	local first

	for ((first = FIRST_PORT; first + PORT_STEP <= FIRST_PORT + HTTP_ABOVE; first += PORT_STEP)); do
		if ports_are_unused $first; then
			say $first
			return 0
		fi
	done
	die "the usual ports from $FIRST_PORT on are taken; choose others with --port"
}

# Merges the options of this `up` with the saved settings. The nodes' own ports, the store and the number of founders
# are fixed once a node has started.
config_merge() {
	if is_new; then
		[ "$nodes" != 0 ] || nodes=3
		nodes=${opt_nodes:-$nodes}
		founders=$nodes
		port=${opt_port:-${port:-${COORDFS_PORT:-}}}
		port=${port:-$(unused_port)}
		store=${opt_store:-$store}
	fi
	if [ -n "$opt_store" ] && [ "$opt_store" != "$store" ]; then
		store=${store##*@} # without a password
		die "this cluster keeps its messages in ${store:-the log}, so --store ${opt_store##*@} is too late"
	fi
	if [ -n "$opt_nodes" ] && [ "$opt_nodes" -lt "$nodes" ]; then
		die "this cluster has $nodes nodes, not $opt_nodes; 'stop N' stops one of them"
	fi
	if [ -n "$opt_port" ] && [ "$opt_port" != "$port" ]; then
		die "this cluster's ports begin at $port; its nodes know each other by them, so --port $opt_port is too late"
	fi
	nodes=${opt_nodes:-$nodes}
	http_port=${opt_http_port:-${http_port:-$((port + HTTP_ABOVE))}}
	coordd=${opt_coordd:-${coordd:-${COORDFS_COORDD:-}}}
	if $has_coordd_options; then
		coordd_options=(${opt_coordd_options[@]+"${opt_coordd_options[@]}"})
	fi
}

address() { say "127.0.0.1:$((port + $1 - 1))"; }

http_address() { say "127.0.0.1:$((http_port + $1 - 1))"; }

founders_list() {
	local i list=""

	for ((i = 1; i <= founders; i++)); do
		list+="${list:+,}$i=$(address "$i")"
	done
	say "$list"
}

# --- acting on a node -------------------------------------------------------------------------

# Closes all descriptors above stderr: a daemon must not inherit a lock of the caller.
close_descriptors() {
	local fd

	for fd in /proc/self/fd/*; do
		fd=${fd##*/}
		if [ "$fd" -gt 2 ] && [ "$fd" != 255 ]; then
			eval "exec $fd>&-"
		fi
	done
}

port_answers() { (: <>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# Tries for 3 s: a killed node keeps its port until its last write to the disk is finished.
port_is_taken() {
	local i

	for ((i = 0; i < 30; i++)); do
		port_answers "$1" || return 1
		sleep 0.1
	done
}

# check_port N: fails if the ports of node N, which does not run, are taken. It may run then: a call that was killed has
# started it.
check_port() {
	local own=$((port + $1 - 1)) advice="stop what listens there"

	if is_new; then
		advice+=" or use another --port"
	fi
	if port_is_taken "$own"; then
		! comes_anyway "$1" || return 0
		die "port $own is taken, and not by node $1 of this cluster; $advice"
	fi
	own=$((http_port + $1 - 1))
	if port_is_taken "$own"; then
		! comes_anyway "$1" || return 0
		die "port $own is taken, where clients would reach node $1; use another --http-port"
	fi
}

# Prints the number of a ready node, through which another one can join.
ready_node() {
	local i

	for ((i = 1; i <= nodes; i++)); do
		if is_ready "$i"; then
			say "$i"
			return 0
		fi
	done
	die "no node is well enough to let another one join"
}

# is_claimed N: does a coordd use the node's directory? It may not have written its pid yet, if the call that
# started it was killed.
is_claimed() { ! flock -n "$dir/node$1/lock" true; }

# comes_anyway N: did an earlier call, which was killed, start this node? Waits until the node has written its pid.
comes_anyway() {
	local i

	for ((i = 0; i < 10 * READY_LIMIT_S; i++)); do
		if [ ! -e "$dir/node$1/lock" ] || ! is_claimed "$1"; then
			return 1
		fi
		if node_pid "$1" >/dev/null; then
			return 0
		fi
		sleep 0.1
	done
	say "warning: a coordd uses $dir/node$1, and this script cannot find its pid" >&2
	return 1
}

declare -A started=() # node -> pid of the coordd that this call started

# launch N OPTION...: starts the coordd of a node or a client.
launch() {
	local i=$1
	shift

	mkdir -p "$dir/node$i"
	if $mounts; then
		# The mount of a killed node waits for this one.
		is_mounted "$i" || mkdir -p "$dir/mnt$i"
		set -- --mount "$dir/mnt$i" "$@"
	fi
	(
		close_descriptors
		cd /
		exec setsid "$program" --dir "$dir/node$i" "$@" ${coordd_options[@]+"${coordd_options[@]}"}
	) </dev/null >>"$dir/node$i/coordd.log" 2>&1 &
	started[$i]=$!
	disown $! # the shell must not report its end
}

# node_start N: starts the node's process; is_ready tells when the node can be used.
node_start() {
	local i=$1 through url
	local -a origin=()

	if comes_anyway "$i"; then
		return 0
	fi
	if is_client "$i"; then
		client_start "$i"
		return
	fi
	check_port "$i"
	if node_pid "$i" >/dev/null; then
		return 0
	fi
	if is_newcomer "$i"; then
		through=$(ready_node)
		origin=(--join "$(address "$through")")
	elif ! has_identity "$i"; then
		origin=(--id "$i" --peers "$(founders_list)")
	fi
	url=$(store_url)
	launch "$i" ${origin[@]+"${origin[@]}"} --listen "$(address "$i")" --http "$(http_address "$i")" \
		--secret-file "$dir/secret" ${url:+--store "$url"}
}

find_coordctl() {
	if [ -x "${program%/*}/coordctl" ]; then
		say "${program%/*}/coordctl"
	else
		command -v coordctl || die "there is no coordctl beside $program"
	fi
}

# ask N ARGUMENT...: runs coordctl at the socket of a node or a client.
ask() {
	local coordctl

	coordctl=$(find_coordctl) || exit 1
	"$coordctl" --socket "$dir/node$1/http.sock" "${@:2}"
}

# signal_pid SIGNAL PID N
signal_pid() {
	if ! kill "-$1" "$2" 2>/dev/null && is_node "$2" "$3"; then
		die "node $3 (pid $2) runs as another user; only that user or root can signal it"
	fi
}

node_signal() {
	local pid

	pid=$(node_pid "$2") || die "node $2 is not running"
	signal_pid "$1" "$pid" "$2"
}

# is_removed N: has the node been removed from the cluster, according to a ready node?
is_removed() {
	local i id

	id=$(jq -r .id "$dir/node$1/identity" 2>/dev/null) || return 1
	for ((i = 1; i <= nodes; i++)); do
		if is_ready "$i"; then
			raft_status "$i" | jq -e --argjson id "$id" 'all(.servers[]; .id != $id)' >/dev/null 2>&1
			return
		fi
	done
	return 1
}

# await_ready CHECK NODE...: waits until each node passes CHECK. Prints progress, and the log of a node that fails.
await_ready() {
	local check=$1 waiting i next=2
	local -a rest
	shift

	rest=("$@")
	SECONDS=0
	while [ "${#rest[@]}" -gt 0 ]; do
		waiting=()
		for i in "${rest[@]}"; do
			"$check" "$i" || waiting+=("$i")
			if [ -n "${started[$i]:-}" ] && ! kill -0 "${started[$i]}" 2>/dev/null &&
				! is_claimed "$i"; then
				node_log_tail "$i"
				die "node $i did not start"
			fi
		done
		rest=(${waiting[@]+"${waiting[@]}"})
		[ "${#rest[@]}" -gt 0 ] || break
		if [ "$SECONDS" -ge $READY_LIMIT_S ]; then
			for i in "${rest[@]}"; do
				node_log_tail "$i"
			done
			die "node ${rest[*]} not ready after $READY_LIMIT_S s"
		fi
		if [ "$SECONDS" -ge "$next" ]; then
			say "waiting for node ${rest[*]} ($SECONDS s)"
			for i in "${rest[@]}"; do
				# Without its pid, the node cannot be stopped yet.
				if node_pid "$i" >/dev/null && is_removed "$i"; then
					nodes_stop "$i"
					die "node $i was removed from the cluster; remove $dir/node$i, and 'up' lets it join as a new one"
				fi
			done
			next=$((SECONDS + 2))
		fi
		sleep 0.05
	done
}

# wait_while COMPLAINT COMMAND...: waits until the command fails.
wait_while() {
	local end=$((SECONDS + READY_LIMIT_S))

	while "${@:2}" >/dev/null; do
		[ "$SECONDS" -lt "$end" ] || die "$1 after $READY_LIMIT_S s"
		sleep 0.01
	done
}

# await_end PID: waits until a process that is ending has closed its files: the user may want to unmount the disk below
# them. Gives up after a second, as some systems never forget a process that has ended.
await_end() {
	local i

	for ((i = 0; i < 100; i++)); do
		[ -e "/proc/$1" ] || return 0
		sleep 0.01
	done
}

# nodes_stop NODE...: sends SIGTERM to all of them, waits, and sends SIGKILL to those that do not end.
nodes_stop() {
	local i pid
	local -A pids=()

	for i in "$@"; do
		node_pid "$i" >/dev/null || comes_anyway "$i" || continue
		if pid=$(node_pid "$i"); then
			pids[$i]=$pid
			signal_pid TERM "$pid" "$i"
			signal_pid CONT "$pid" "$i"
		fi
	done
	SECONDS=0
	for i in ${pids[@]+"${!pids[@]}"}; do
		# Look at the process: the pid file is removed a little earlier.
		while is_node "${pids[$i]}" "$i"; do
			if [ "$SECONDS" -ge $STOP_LIMIT_S ]; then
				say "node $i has not stopped after $STOP_LIMIT_S s, killing it"
				signal_pid KILL "${pids[$i]}" "$i"
				wait_while "node $i has not ended" is_node "${pids[$i]}" "$i"
				SECONDS=0
			fi
			sleep 0.05
		done
		await_end "${pids[$i]}"
	done
	for i in "$@"; do
		node_unmount "$i"
	done
}

# --- preparations before a node can start -------------------------------------------------------

check_fuse() {
	local obstacle

	obstacle=$(fuse_obstacle)
	[ -z "$obstacle" ] || die "cannot mount: $obstacle. 'up --no-mount' runs the nodes without mounts.
$(fuse_advice)"
}

is_down() {
	local i

	for i in $(seq "$nodes") $(client_names 1); do
		[ "$(node_state "$i")" = dead ] || return 1
	done
}

# Sets $mounts, which can change only while the cluster is down. The verb `up` never gives mounts up unasked, since scripts
# rely on them after it.
choose_mounts() {
	local obstacle

	obstacle=$(fuse_obstacle)
	if ! is_down; then
		if $opt_no_mount && $mounts; then
			die "this cluster runs with mounts. Before --no-mount, run: $(own_command down)"
		fi
	elif $opt_no_mount; then
		mounts=false
	elif [ -z "$obstacle" ]; then
		mounts=true
	elif ! $has_verb || [ "$verb" = demo ]; then
		mounts=false
	fi
	if $mounts; then
		check_fuse
	elif [ -n "$obstacle" ]; then
		say "Nothing is mounted, because $obstacle. coordctl, the HTTP API and the dashboard work all the same."
		fuse_advice
		say ""
	else
		say "Nothing is mounted, because of --no-mount."
	fi
}

# Without a mount, a node is reached only through its socket.
check_socket_paths() {
	if [ "$(say "$dir/nodec$MAX_CLIENTS/http.sock" | wc -c)" -gt $SOCKET_PATH_BYTES ]; then
		die "the path $dir is too long for the sockets of the nodes: choose a shorter one with --dir"
	fi
}

# Otherwise a program could take a local file there for one of the cluster.
remove_mount_points() {
	local point

	for point in "$dir"/mnt*; do
		[[ ${point##*/} =~ ^mntc?[0-9]+$ ]] || continue
		node_unmount "${point##*/mnt}"
		rmdir "$point" || die "$point has local files, which are not in the cluster: move them away"
	done
}

build_failed() {
	tail -n 40 "$dir/build.log" >&2
	die "the build failed; all it said is in $dir/build.log"
}

# prepare: sets $program to the given coordd, or to one that is built from the present sources.
prepare() {
	local out=$SOURCE/build

	if [ -n "$coordd" ]; then
		if $mounts; then
			deps_install fuse3 jq || exit 1
		else
			deps_install curl jq || exit 1
		fi
		if ! program=$(readlink -f "$coordd") || [ ! -x "$program" ]; then
			die "no program at $coordd"
		fi
		coordd=$program
		return
	fi
	# shellcheck disable=SC2046 # an empty result must give no argument
	deps_install $(deps_compiler) "${DEPS_BUILD[@]}" || exit 1
	mkdir -p "$out"
	# tests/run.sh and the calls for other clusters build in the same directory.
	(
		if ! flock -n 7; then
			say "another script builds in $out: waiting for it"
			flock 7
		fi
		if [ ! -f "$out/build.ninja" ]; then
			say "building coordd in $out"
			meson setup "$out" "$SOURCE" >"$dir/build.log" 2>&1 || build_failed
		fi
		ninja -C "$out" coordd coordctl >"$dir/build.log" 2>&1 || build_failed
	) 7>"$out/turn" || exit 1
}

# --- the verbs ----------------------------------------------------------------------------------

need_cluster() {
	[ "$nodes" != 0 ] || die "no cluster in $dir; this makes one: $(own_command)"
	if is_client "$node"; then
		[ "${node#c}" -le "$clients" ] || die "this cluster has no client $node; 'up --clients ${node#c}' adds it"
	elif [ -n "$node" ] && [ "$node" -gt "$nodes" ]; then
		die "this cluster has nodes 1 to $nodes, not $node"
	fi
}

# check_access TEST PATH...: if a path is another user's and fails the test, such as -r, says how to repeat this call as that user.
check_access() {
	local path owner

	for path in "${@:2}"; do
		if ! test "$1" "$path" && owner=$(stat -L -c %u "$path" 2>/dev/null) && [ "$owner" != "$EUID" ]; then
			die "the cluster in $opt_dir belongs to another user. Run: $(sudo_to "$owner")$(this_script)$arguments"
		fi
	done
}

# Waits for other calls: two at once would start a node twice. The other one may take long, to install and build.
take_turn() {
	check_access -w "$dir/turn"
	exec 8>"$dir/turn"
	if ! flock -n 8; then
		say "another mount-cluster.sh is at work in $dir: waiting for it"
		flock 8
	fi
}

make_secret() {
	if [ ! -s "$dir/secret" ]; then
		(
			umask 077
			head -c 24 /dev/urandom | base64 >"$dir/secret.new"
		)
		mv "$dir/secret.new" "$dir/secret"
	fi
}

# is_newcomer N: must the node join? A founder that has lost its directory must, too, because it no longer knows
# its votes.
is_newcomer() { ! has_identity "$1" && { $founded || [ "$1" -gt "$founders" ]; }; }

# Starts, resumes or restarts a node, depending on its state.
node_repair() {
	case $(node_state "$1") in
	paused)
		say "node $1 is paused, resuming it"
		node_signal CONT "$1"
		;;
	running)
		if lacks_mount "$1"; then
			say "node $1 has lost its mount, restarting it"
			nodes_stop "$1"
			node_start "$1"
		fi
		;;
	dead) node_start "$1" ;;
	esac
}

do_up() {
	local i
	local -a members=()

	config_merge
	choose_mounts
	if ! $mounts; then
		check_socket_paths
		remove_mount_points
	fi
	prepare
	for ((i = 1; i <= nodes; i++)); do
		if [ "$(node_state "$i")" = dead ]; then
			check_port "$i"
		fi
	done
	config_save
	make_secret
	store_start
	for ((i = 1; i <= nodes; i++)); do
		if ! is_newcomer "$i"; then
			node_repair "$i"
			members+=("$i")
		fi
	done
	await_ready is_ready "${members[@]}"
	founded=true
	config_save
	# Nodes join one after the other, because the cluster allows only one change of membership at a time.
	for ((i = 1; i <= nodes; i++)); do
		if is_newcomer "$i"; then
			say "node $i joins"
			node_repair "$i"
			await_ready is_ready "$i"
		fi
	done
	clients_up
}

do_down() {
	local i
	local -a all=()

	for ((i = 1; i <= nodes; i++)); do
		all+=("$i")
	done
	clients_stop_above 0 # first: they give their locks back through the nodes
	nodes_stop "${all[@]}"
	store_stop
	say "$nodes nodes are down; their data stays in $opt_dir"
}

do_status() {
	local i pid state mount raft at
	local row='%-5s %-8s %-8s %-12s %-6s %-8s %-10s %-16s %s\n'

	# shellcheck disable=SC2059 # the format is a constant
	printf "$row" node pid state role term applied session address mount
	for i in $(seq "$nodes") $(client_names 1); do
		pid=$(node_pid "$i") || pid=-
		at=-
		is_client "$i" || at=$(address "$i")
		state=$(node_state "$i")
		mount=$opt_dir/mnt$i
		if ! $mounts; then
			mount=-
		elif ! is_mounted "$i"; then
			mount+=" (not mounted)"
		elif [ "$state" = dead ]; then
			mount+=" (stale)"
		fi
		raft=$(raft_status "$i" | jq -r '[.role, .term, .applied, .session // "-"] | join(" ")' 2>/dev/null) || true
		[ -n "$raft" ] || raft="- - - -"
		# shellcheck disable=SC2059,SC2086 # the format is a constant, and $raft is four words
		printf "$row" "$i" "$pid" "$state" $raft "$at" "$mount"
	done
}

count_running() {
	local i count=0

	for ((i = 1; i <= nodes; i++)); do
		if is_running "$i"; then
			count=$((count + 1))
		fi
	done
	say "$count"
}

do_start() {
	local running place=""

	if $mounts; then
		check_fuse
		place=": $opt_dir/mnt$node"
	fi
	prepare
	store_start
	if is_running "$node" && ! lacks_mount "$node"; then
		say "node $node is running already"
		return
	fi
	node_repair "$node"
	await_ready is_answering "$node"
	running=$(count_running)
	if [ $((2 * running)) -gt "$nodes" ]; then
		await_ready is_ready "$node"
		say "node $node is up$place"
	else
		say "node $node is up, but $running of $nodes nodes are no majority: locks wait for the others"
	fi
}

do_stop() {
	node_pid "$node" >/dev/null || die "node $node is not running"
	nodes_stop "$node"
	say "node $node has stopped"
}

do_restart() {
	prepare
	node_pid "$node" >/dev/null || die "node $node is not running"
	ask "$node" restart
}

do_kill() {
	node_signal KILL "$node"
	wait_while "node $node has not ended" node_pid "$node"
	say "node $node is killed; its programs keep their locks if 'start $node' or 'up' follows within seconds"
}

do_pause() {
	node_signal STOP "$node"
	wait_while "node $node has not paused" is_running "$node"
	say "node $node is paused; calls to it wait until 'resume $node'"
}

do_resume() {
	node_signal CONT "$node"
	say "node $node goes on"
}

do_logs() {
	local log=$dir/node$node/coordd.log

	[ -f "$log" ] || die "node $node has no log yet"
	if $follow; then
		exec tail -n 50 -f "$log"
	fi
	tail -n 50 "$log"
}

main() {
	parse_options "$@"
	check_options
	case $opt_dir in -*) opt_dir=./$opt_dir ;; esac
	case $verb in
	up) mkdir -p "$opt_dir" || die "cannot make the directory $opt_dir" ;;
	*) [ -d "$opt_dir" ] || die "no cluster in $opt_dir; this makes one: $(own_command)" ;;
	esac
	check_access -x "$opt_dir"
	[ "$verb" = logs ] || check_access -r "$opt_dir"/node*/coordd.pid # without its pid, a node would seem dead
	dir=$(cd "$opt_dir" && pwd -P)
	# Do this before config_load, because another call may still change the settings.
	case $verb in
	up | demo) take_turn ;;
	start | stop | restart | down)
		if [ -f "$dir/config" ]; then
			take_turn
		fi
		;;
	esac
	config_load
	case $verb in
	up)
		do_up
		welcome
		;;
	demo)
		do_up
		do_demo
		;;
	*)
		need_cluster
		"do_$verb"
		;;
	esac
}

main "$@"
