#!/usr/bin/env bash
# failover.sh - coordctl with several addresses, and when it cannot reach the cluster.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

cluster_up 3 --ttl $((2 * SLOW))s

ctl() { "$BUILD/coordctl" --url "$(all_urls)" "$@"; }

waits_at() { lock_report 3 "$1" | jq -e "any(.waiters[]?; .node == $2)"; } # LOCK NODE

wrong_addresses_are_named() {
	expect_status 2 "$BUILD/coordctl" --url "$(url 1),n2:8081" status 2>"$work/error"
	grep "'n2:8081' does not begin with http" "$work/error"
	expect_status 125 "$BUILD/coordctl" --url "$(url 8),$(url 9)" lock run none -- true 2>"$work/error"
	grep "nor do the other nodes" "$work/error"
	# On a busy machine, a build with sanitizers cannot read the system's authorities within the time for a connect.
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=other -keyout "$work/other.key" -out "$work/other.pem"
	expect_status 125 "$BUILD/coordctl" --url "$(url 1 | sed s/^http:/https:/),$(url 9)" --ca "$work/other.pem" status 2>"$work/error"
	grep "$(url 1 | sed s/^http:/https:/) does not prove itself" "$work/error"
}

# A node that hangs accepts connections, and answers nothing.
a_wait_goes_on_at_another_node() { # pause | stop
	local standby
	wait_until 20 is_served
	answers 200 .granted acquire 3 "$1" holder '"ttl":600'
	"$BUILD/coordctl" --url "$(all_urls)" lock run "$1" -- touch "$work/$1" &
	standby=$!
	wait_until 10 waits_at "$1" 1
	mc "$1" 1
	ctl queue push "$1" job
	expect_equal job "$(ctl queue pop -w 30 "$1")" "message"
	release 3 "$1" holder # the lock may have ended with the session of a busy node
	wait "$standby"
	[ -e "$work/$1" ]
	mc start 1
}

a_node_that_hangs_is_left() { a_wait_goes_on_at_another_node pause; }

a_node_that_stops_is_left() { a_wait_goes_on_at_another_node stop; }

an_outage_is_told_once() {
	local standby
	wait_until 20 is_served
	mc pause 2
	mc pause 3
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" lock run outage -- true 2>"$work/said" &
	standby=$!
	wait_until 20 grep "cannot reach the cluster" "$work/said"
	mc kill 1 # another reason, in the same outage
	mc resume 2
	mc resume 3
	mc start 1
	wait "$standby"
	expect_equal 1 "$(grep -c "cannot reach the cluster" "$work/said")" "lines"
}

ctl_on() { "$BUILD/coordctl" --socket "$cluster/node$1/http.sock" "${@:2}"; } # NODE ARGUMENT...

# starts WHO COMMAND...: its output and errors go to $work/WHO.
starts() {
	"${@:2}" >"$work/$1" 2>&1 &
	process[$1]=$!
}

says() { wait "${process[$1]}" && grep -e "$2" "$work/$1"; } # WHO PATTERN

# A queue's owner is replaced only when its session has expired. A new owner first has to learn what is in flight.
reads_wait_for_the_next_owner() {
	local owner at id
	wait_until 20 is_served
	printf 'taken\nwaiting\n' >"$(queue 1 owned)"
	owner=$(getfattr --absolute-names -n user.coordfs.owner --only-values "$(queue 1 owned)")
	at=$((owner % 3 + 1))
	id=$(api "$at" /queue/pop -d '{"queue_name":"owned","timeout":30,"ttl":600}' | head -n 1 | jq -e -r .id)
	mc kill "$owner"
	starts show ctl_on "$at" queue show owned "$id"
	starts workers api "$at" /queue/workers -d '{"queue_name":"owned"}'
	starts peek ctl_on "$at" queue peek owned
	starts list ctl_on "$at" queue list
	says show "in flight"
	says workers "\"id\":\"$id\""
	says peek waiting
	says list owned
	mc start "$owner"
}

reads_without_a_majority_never_say_that_they_took_effect() {
	local path
	wait_until 20 is_served
	echo job >"$(queue 1 read)"
	mc pause 2
	mc pause 3
	for path in peek show workers wait purge; do
		starts "$path" api 1 "/queue/$path" -d "{\"queue_name\":\"read\"$([ $path != show ] || echo ',"id":"1"')}"
	done
	for path in peek show workers wait; do
		says "$path" "the cluster does not answer: ask again"
	done
	says purge "may have taken effect"
	mc resume 2
	mc resume 3
}

# Without the limit, a request to a node that hangs would take a minute.
each_w_holds_while_the_node_hangs_or_input_is_open() {
	local way command waiter waiters=()
	mkfifo "$work/input"
	wait_until 20 is_served
	expect_status 124 ctl_on 1 queue push --wait -w 0.2 open <>"$work/input"
	mc pause 1
	for way in "--socket=$cluster/node1/http.sock" "--url=$(url 1)" "--url=$(url 1),$(url 1)"; do
		for command in "lock run -w 0.2 --max 2 w true" "lock acquire -w 0.2 --ttl 1 w" "queue pop -w 0.2 w" \
			"queue run -w 0.2 w true" "queue wait -w 0.2 w" "queue wait -w 0.2 w 1" "queue push --wait -w 0.2 w job"; do
			# shellcheck disable=SC2086 # several words
			timeout $((7 + 2 * SLOW)) "$BUILD/coordctl" "$way" $command &
			waiters+=($!)
		done
	done
	for waiter in "${waiters[@]}"; do
		expect_status 125 wait "$waiter"
	done
	mc resume 1
}

# The proxy passes the probes to healthy nodes. The first request of a watch reads, and the second one waits.
a_request_that_hangs_behind_a_proxy_is_repeated() {
	local kind proxies=()
	local -A watchers
	ctl put proxied value
	for kind in hang hang-wait; do
		python3 "$SOURCE/tests/mount/api/lossy_proxy.py" "$work/proxy-$kind" "$(all_urls)" $kind:/cache/read >"$work/requests-$kind" &
		proxies+=($!)
		wait_until 10 test -s "$work/proxy-$kind"
		timeout $((30 + 3 * SLOW)) "$BUILD/coordctl" --url "$(cat "$work/proxy-$kind")" watch --once proxied >"$work/seen-$kind" &
		watchers[$kind]=$!
		wait_until 10 grep -q not_version "$work/requests-$kind"
	done
	ctl put proxied changed
	for kind in hang hang-wait; do
		wait "${watchers[$kind]}"
		grep -x changed "$work/seen-$kind"
	done
	[ "$(grep -c '"timeout":10' "$work/requests-hang-wait")" -ge 2 ]
	kill "${proxies[@]}"
}

run_cases \
	wrong_addresses_are_named \
	a_request_that_hangs_behind_a_proxy_is_repeated \
	a_node_that_hangs_is_left \
	a_node_that_stops_is_left \
	each_w_holds_while_the_node_hangs_or_input_is_open \
	an_outage_is_told_once \
	reads_wait_for_the_next_owner \
	reads_without_a_majority_never_say_that_they_took_effect
