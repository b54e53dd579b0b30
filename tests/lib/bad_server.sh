# shellcheck shell=bash
# bad_server.sh - the table of coordctl's long-running commands, the kinds of address, and the ways for one server to be bad.
#
# A case has one fault of node 1, which is the first of each address. All commands run through it side by side, at all kinds of
# address. The proxies are at the bridge. coordctl runs there too, or behind a link with a round trip of 600 ms.
# shellcheck disable=SC2154,SC2016 # variables of cluster.sh and net.sh; inner shells expand variables

# shellcheck source=tests/lib/net.sh
. "$SOURCE/tests/lib/net.sh"
# shellcheck source=tests/lib/proxies.sh
. "$SOURCE/tests/lib/proxies.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

export COORDFS_SOCKET=$cluster/node3/http.sock
TTL=$((8 + 2 * SLOW))s
# Linux shares the processors among sessions. Each node, proxy and command has its own, so that none starves the others.
# shellcheck disable=SC2034 # for net.sh
NET_WRAPPER=(setsid)
BESIDE_PROXIES=(setsid nsenter "--net=/run/netns/$(host 0)")
COMMANDS=(lock_run once_per standby acquire busy_worker idle_worker pop slow_pop push_wait value_run watch cron)
KINDS=(list name nginx haproxy tcp)
declare -A URLS=(
	[list]="https://$NET.1:8081,https://$NET.2:8081,https://$NET.3:8081"
	[name]=http://all.test:8081
	[nginx]=https://$NET.9:8001/coordfs
	[haproxy]=https://$NET.9:8002
	[tcp]=http://$NET.9:8003
)

# --- the commands -----------------------------------------------------------------------------------------------------
# Each has steps, which get a name for its lock, queue or value: begin_, is_ready_, and after the fault finish_ and
# check_. Between the last two, the command has to end with the status 0.

# start NAME ARGUMENT...: starts coordctl at the kind of address with which the name ends.
start() {
	nsenter --net="/run/netns/$(host "$place")" unshare -m sh -c 'mount --bind "$0" /etc/hosts && exec "$@"' "$work/hosts" \
		env -u COORDFS_SOCKET RESOLV_MULTI=on setsid coordctl --url "${URLS[${1##*-}]}" --ca "$work/authorities" \
		--token-file "$work/tokens" "${@:2}" >"$1.out" 2>"$1.said" &
	process[$1]=$!
}

# The command $work/job NAME runs for as long as the case has a lock on the file `gate`.
printf '%s\n' '#!/bin/sh' 'echo >>"$1.began" && flock -s gate true && echo >>"$1.ended"' | install /dev/stdin "$work/job"

has_run_once() { has_lines "$1.began" 1 && has_lines "$1.ended" 1; }

is_drained() { ctl queue wait -w $((5 * SLOW)) "$1"; }

begin_lock_run() { start "$1" lock run --ttl $TTL "$1" "$work/job" "$1"; }
is_ready_lock_run() { [ -e "$1.began" ]; }
check_lock_run() { has_run_once "$1"; }

begin_once_per() { start "$1" lock run --ttl $TTL --once-per month "$1" "$work/job" "$1"; }
is_ready_once_per() { [ -e "$1.began" ]; }
check_once_per() { ctl get "once-per-month/$1" | grep '"done"'; }

begin_standby() { ctl lock acquire --lease ahead --ttl 1h "$1" && begin_lock_run "$1"; }
is_ready_standby() { waiters_are 3 "$1" 1; }
finish_standby() { ctl lock release --lease ahead "$1"; }
check_standby() { has_run_once "$1"; }

begin_acquire() { ctl lock acquire --lease ahead --ttl 1h "$1" && start "$1" lock acquire --lease "$1" --ttl 1h "$1"; }
is_ready_acquire() { waiters_are 3 "$1" 1; }
finish_acquire() { finish_standby "$1"; }
check_acquire() { holders_are 3 "$1" 1; }

begin_busy_worker() { ctl queue push "$1" job && start "$1" queue run --once --ttl $TTL "$1" "$work/job" "$1"; }
is_ready_busy_worker() { [ -e "$1.began" ]; }
check_busy_worker() { has_run_once "$1" && is_drained "$1"; }

begin_idle_worker() { ctl queue push "$1" </dev/null && start "$1" queue run --once --ttl $TTL "$1" "$work/job" "$1"; }
is_ready_idle_worker() { ctl queue workers "$1" | grep -w "${process[$1]}"; }
finish_idle_worker() { ctl queue push "$1" job; }
check_idle_worker() { check_busy_worker "$1"; }

begin_pop() { ctl queue push "$1" </dev/null && start "$1" queue pop -w 1h --ttl $TTL "$1"; }
is_ready_pop() { is_ready_idle_worker "$1"; }
finish_pop() { ctl queue push "$1" job; }
check_pop() { lines_are "$1.out" job && is_drained "$1"; }

begin_slow_pop() {
	seq 15000 | ctl queue push --whole "$1" # more than a pipe takes
	mkfifo "$1.out"
	sh -c 'read -r _ && "$0" "$1" && cat' "$work/job" "$1" <"$1.out" >/dev/null &
	start "$1" queue pop --whole --ttl $TTL "$1"
}
is_ready_slow_pop() { [ -e "$1.began" ]; }
check_slow_pop() { is_drained "$1"; }

begin_push_wait() { start "$1" queue push --wait "$1" job; }
is_ready_push_wait() { ctl queue peek "$1" | grep job; }
finish_push_wait() { ctl queue pop -w $((30 * SLOW)) "$1"; }
check_push_wait() { is_drained "$1"; }

# A value that has expired would come back with another version.
begin_value_run() { start "$1" value run --ttl $TTL "$1" up "$work/job" "$1"; }
is_ready_value_run() { [ -e "$1.began" ] && ctl get --print-version "$1" >"$1.version"; }
finish_value_run() { ctl get --print-version "$1" | cmp - "$1.version"; }
check_value_run() { has_run_once "$1"; }

begin_watch() { ctl put "$1" old && start "$1" watch --current "$1"; }
is_ready_watch() { grep old "$1.out"; }
finish_watch() { ctl put "$1" new; }
is_done_watch() { grep new "$1.out"; }

begin_cron() {
	printf '%s\n' "CRONTAB_NAME=$1" "HOME=$PWD" '# name: job' "0 0 30 2 * '$work/job' $1" >"$1"
	start "$1" cron --ttl $TTL "$1"
	wait_until 60 eval "sleep 1 && ctl cron run $1/job" &
}
is_ready_cron() { [ -e "$1.began" ]; }
is_done_cron() { ctl --json cron log "$1/job" | grep '"done"'; }
check_cron() { has_run_once "$1"; }

# --- the faults -------------------------------------------------------------------------------------------------------
# before_ runs before the commands start, and break_ when they all run. mend_server undoes each.

break_stopped() { net_stop_all 1; }

break_killed() { kill_coordd_of 1; }

break_powered_off() { cut_off 1 && kill_coordd_of 1; }

break_hung() { kill -STOP "$(node_pid 1)"; }

break_slow() {
	sh -c 'while kill -STOP $0 && sleep 4 && kill -CONT $0; do sleep 0.3; done' "$(node_pid 1)" &
}

break_cut_off() { apart replace 1; }

before_without_the_token() { restart_first other-tokens; }

# restart_first FILE: with these tokens.
restart_first() {
	local net_options=("${net_options[@]}" --http-token "$work/$1")

	! node_pid 1 || is_gone "$(node_pid 1)" || kill_coordd_of 1
	net_start 1
	wait_until 30 serves 1
}

mend_server() {
	if [ -e "$work/broken" ]; then
		join_again 1
		apart replace 1 && apart del 1
		restart_first tokens
		rm "$work/broken"
	fi
}

# --- the table --------------------------------------------------------------------------------------------------------

start_proxies() {
	local -a nodes=("$NET".{1,2,3}:8081)

	with_addresses "$NET.9:8001" "${nodes[@]}" <"$SOURCE/tests/mount/api/nginx-0.6.0.conf" >nginx.own
	{
		of_the_manual haproxy 8002 "${nodes[@]}" | sed "s/127.0.0.1/$NET.9/; s/inter 1s/inter ${SLOW}s/"
		printf '%s\n' "listen tcp" "mode tcp" "option tcplog" "bind $NET.9:8003" "balance roundrobin" "retries 0"
		printf 'server n%s %s\n' 1 "${nodes[0]}" 2 "${nodes[1]}" 3 "${nodes[2]}"
	} >haproxy.own
	run_nginx "$PWD/nginx" <nginx.own &
	run_haproxy "$PWD/haproxy" <haproxy.own &
	wait_until 20 "${BESIDE_PROXIES[@]}" curl -fs --fail-early --cacert "$work/authorities" "${URLS[nginx]}/healthz" "${URLS[haproxy]}/healthz"
}

start_cable() {
	echo 100000 600 >speed
	"${BESIDE_PROXIES[@]}" "$SOURCE/tests/mount/cluster/slow_cable.py" port8 eth0 speed >cable &
	wait_until 10 grep ready cable
	ip -n "$(host 0)" link set eth0 address 02:00:00:00:00:08 netns "$(host 8)"
	ip -n "$(host 0)" link set port8 master br0 up
	ip -n "$(host 8)" addr add "$NET.8/24" dev eth0
	ip -n "$(host 8)" link set eth0 up
}

has_step() { declare -F "$1" >/dev/null; }

step() { ! has_step "$1" || "$@"; } # FUNCTION [NAME]

while_it_runs() { # FUNCTION NAME
	! is_gone "${process[$2]}" || fail "$2 has ended: $(cat "$2.said")" 2>&1
	"$@"
}

# A service does not end by itself: it has the step is_done_.
is_service() { has_step "is_done_${1%%-*}"; } # NAME

# Collects the statuses before it polls for anything: bash forgets a status when a later child gets the same pid.
expect_good_ends() { # NAME...
	local name

	for name; do
		is_service "$name" || wait "${process[$name]}" || fail "$name has ended with $?: $(cat "$name.said")"
	done
	for name; do
		if is_service "$name"; then
			wait_until 90 while_it_runs "is_done_${name%%-*}" "$name"
			kill "${process[$name]}"
		fi
		step "check_${name%%-*}" "$name"
	done
}

# commands_outlast FAULT near|far
commands_outlast() {
	local place=0 name kind command names=()

	trap 'set +x; case_cleanup' EXIT # so many processes would bury the failure in the trace
	in_new_dir
	mend_server # after a case that has failed
	: >"$work/broken"
	step "before_$1"
	start_proxies
	if [ "$2" = far ]; then
		place=8
		start_cable
	fi
	flock --no-fork gate sleep infinity &
	process[gate]=$!
	wait_until 10 eval '! flock -n gate true'
	for kind in "${KINDS[@]}"; do
		for command in "${COMMANDS[@]}"; do
			names+=("$command-$BASHPID-$kind")
			"begin_$command" "${names[-1]}"
		done
	done
	for name in "${names[@]}"; do
		wait_until 60 while_it_runs "is_ready_${name%%-*}" "$name"
	done
	step "break_$1"
	# The fault lasts until a lease that nobody renews has expired.
	ctl lock acquire --ttl $TTL witness
	ctl lock run -w $((60 * SLOW)) --ttl 1m witness true
	for name in "${names[@]}"; do
		while_it_runs true "$name"
		step "finish_${name%%-*}" "$name"
	done
	drop gate
	expect_good_ends "${names[@]}"
	mend_server
}

the_mended_nodes_stop_cleanly() {
	mend_server
	the_nodes_stop_cleanly
}

# run_table PLACE:FAULT...
run_table() {
	local row cases=()

	need_proxies nginx haproxy
	(umask 077 && echo the-token-of-this-test >"$work/tokens" && echo a-token-of-long-ago >"$work/other-tokens")
	printf '%s all.test\n' "$NET".{1,2,3} >"$work/hosts"
	net_cluster_up --ttl $((4 + SLOW))s --election-timeout $((300 + 150 * SLOW))ms --http 0.0.0.0:8081 --http-token "$work/tokens"
	ip -n "$(host 0)" link set br0 address 02:00:00:00:00:09 # otherwise it changes with the ports
	ip -n "$(host 0)" addr add "$NET.9/24" dev br0
	ip -n "$(host 0)" link set lo up
	ip netns add "$(host 8)"
	proxy_certify "$NET.9" 2>/dev/null
	cat "$proxy_dir"/{ca,proxy}.pem >"$work/authorities"
	for row; do
		cases+=("${row%:*}_commands_outlast_a_server_that_is_${row#*:}")
		eval "${cases[-1]}() { commands_outlast ${row#*:} ${row%:*}; }"
	done
	run_cases "${cases[@]}" the_mended_nodes_stop_cleanly
}
