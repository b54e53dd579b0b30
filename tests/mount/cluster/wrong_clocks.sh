#!/bin/bash
# wrong_clocks.sh - times to live, delays, periods and tokens are right whatever the wall clock of one machine says or does.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"

HOUR=3600 DAY=86400 YEARS=63072000
MACHINES=(1 2 3 c1)

# These scripts stand for the programs. Each machine has a clock of its own, and coordctl has the clock "ctl".
mkdir "$work/bin" "$work/clocks"
wrap() { # PROGRAM CLOCK
	cat >"$work/bin/$1" <<-SCRIPT
		#!/bin/bash
		export WRONG_CLOCK=$work/clocks/$2 LD_PRELOAD=$TOOLS/mount_wrong_clock.so
		ASAN_OPTIONS=\${ASAN_OPTIONS:-}:verify_asan_link_order=0 exec "$BUILD/$1" "\$@"
	SCRIPT
	chmod +x "$work/bin/$1"
}
# shellcheck disable=SC2016 # the script expands it: the name of its --dir
wrap coordd '${2##*/node}'
wrap coordctl ctl
export COORDFS_COORDD=$work/bin/coordd
PATH=$work/bin:$PATH

set_clock() { ln -sfn -- "$2" "$work/clocks/$1"; } # MACHINE SECONDS-AHEAD

# only_wrong SERVER SECONDS: sets the clocks of the other servers right first.
only_wrong() {
	local node
	for node in 1 2 3; do
		[ "$node" = "$1" ] || set_clock "$node" 0
	done
	wait_until 10 is_not_named_except "$1"
	set_clock "$1" "$2"
}

is_not_named_except() { # SERVER
	local node
	for node in 1 2 3; do
		jq -e "all(.problems[]; .kind != \"clock\" or (.text | test(\"^node [^$1] \") | not))" "$(mnt "$node")/status/problems" ||
			return
	done
}

# is_now MS WHAT: allows for a busy machine, and is far less than any clock here is off.
is_now() {
	local off=$(($1 - $(now_ms)))
	[ "${off#-}" -lt 300000 ] || fail "$2 is off by $off ms"
}

says() { ctl_on "$1" status | grep -x -e "$2"; } # MACHINE LINE

logs() { grep -e "$2" "$cluster/node$1/coordd.log"; } # MACHINE PATTERN

lives() { [ "$(raft "$1" .lease_ms)" -gt 0 ]; } # MACHINE

write_value() { # MACHINE NAME TTL
	local file
	file=$(mnt "$1")/cache/$2
	echo first >"$file"
	setfattr -n user.coordfs.ttl -v "$3" "$file"
}

is_due() { [ "$(getfattr --only-values -n user.coordfs.delayed "$(queue "$1" "$2")")" = "$3" ]; } # MACHINE QUEUE STILL-DELAYED

# begin_long MACHINE...: each machine begins times to live and a delay that outlast the test.
begin_long() {
	local machine i
	for machine in "$@"; do
		for i in 1 2 3; do # for several homes
			write_value "$machine" "long-$machine-$i" 1800
			sync "$(mnt "$machine")/cache/long-$machine-$i"
		done
		ctl_on "$machine" queue push --delay 1800 "long-$machine" job
	done
}

long_ones_stay() { # ASKED, MACHINE...
	local asked=$1 machine i due
	shift
	for machine in "$@"; do
		for i in 1 2 3; do
			expect_equal first "$(cat "$(mnt "$asked")/cache/long-$machine-$i")" "the value of $machine"
		done
		is_due "$asked" "long-$machine" 1 || fail "the job of $machine is due"
		due=$(ctl_on "$asked" --json queue delayed "long-$machine" | jq '.messages[0].due | floor')
		due=$((due - $(raft "$asked" .time) / 1000))
		((due > 600 && due <= 1800)) || fail "the job of $machine is due in $due s"
	done
}

# short_ones_end MACHINE...: a time to live and a delay of a second, begun on each machine, end neither early nor late.
short_ones_end() {
	local machine pid
	local -a pids=()
	for machine in "$@"; do
		(
			began=$(now_ms)
			write_value "$machine" "short-$machine" 1
			wait_until 10 test ! -e "$(mnt "$machine")/cache/short-$machine"
			[ $(($(now_ms) - began)) -ge 900 ] || fail "the value of $machine has expired early"
		) &
		pids+=($!)
		(
			began=$(now_ms)
			ctl_on "$machine" queue push --delay 1 "short-$machine" job
			ctl_on "$machine" queue pop --timeout $((10 * SLOW)) "short-$machine"
			[ $(($(now_ms) - began)) -ge 900 ] || fail "the job of $machine has come early"
		) &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do
		wait "$pid"
	done
}

times_are_right() {
	local machine
	for machine in "${MACHINES[@]}"; do
		wait_until 20 lives "$machine"
		is_now "$(raft "$machine" .time)" "the time of $machine"
	done
	short_ones_end "${MACHINES[@]}"
	long_ones_stay 1 "${MACHINES[@]}"
}

a_new_cluster_has_the_time_of_most_servers() {
	mc up --clients 1
	begin_long "${MACHINES[@]}"
	times_are_right
}

wrong_clocks_are_named() {
	local machine host
	host=$(jq -r '.clients[0].host' "$(mnt 2)/status/clients")
	for machine in "${MACHINES[@]}"; do
		wait_until 10 says "$machine" "- clock: node 1 is 60 min behind the cluster's time"
		wait_until 10 says "$machine" "- clock: $host is 24 h behind the cluster's time"
	done
	appears 2 clock 'clock: node 1 '
	logs 1 'clock.wrong node=1 ahead_ms=-3[56]'
	logs c1 'clock.wrong node=[0-9]* ahead_ms=-86[34]'
	cat "$cluster"/node[123]/coordd.log | grep -F "host=\"$host\"" | grep clock.wrong
	set_clock 1 0
	set_clock c1 0
	goes 2 clock
	wait_until 10 says 2 'All is well.'
	logs 1 'clock.right'
	set_clock c1 -$DAY
}

# Programs remove lock files that look old.
files_have_the_time_of_the_cluster() {
	local file
	mkdir "$(lock c1 dated)"
	echo 1 >"$(mnt c1)/cache/written"
	echo 1 >"$(mnt c1)/cache/touched"
	touch "$(mnt c1)/cache/touched"
	for file in locks/dated cache/written cache/touched; do
		is_now "$(stat -c %Y "$(mnt 2)/$file")000" "$file"
	done
	wait_until 5 holders_are 2 dated 1
	is_now "$(lock_report 2 dated | jq '.holders[0].since')" "the age of the lock"
	rmdir "$(lock c1 dated)"
}

the_clock_of_the_leader_jumps() {
	local node
	node=$(leader 1)
	only_wrong "$node" $YEARS
	set_clock c1 $YEARS
	wait_until 10 says c1 "- clock: node $node is 730 days ahead of the cluster's time"
	times_are_right
}

a_server_with_a_wrong_clock_is_replaced_and_killed() {
	local node
	node=$(leader 1)
	only_wrong "$node" -$YEARS
	wait_until 20 ctl_on "$node" restart
	is_now "$(raft "$node" .time)" "the time after the restart"
	mc kill "$node"
	set_clock "$node" $YEARS
	mc start "$node"
	times_are_right
}

# Two servers that disagree are no majority of clocks.
all_servers_start_anew_and_one_stays_away() {
	local push='{"queue_name":"repeated","message":"once","id":"the-same"}'
	answers 200 .id api 1 /queue/push -d "$push"
	mc stop c1
	mc stop 3 # while the others can end its session
	mc down
	set_clock 1 $YEARS
	set_clock 2 0
	set_clock 3 0
	mc start 1
	wait_until 10 api 1 /raft/status
	answers 200 '.time == 0' api 1 /raft/status
	answers 503 .error api 1 /queue/push -d "$push"
	mc start 2
	wait_until 20 lives 1
	is_now "$(raft 1 .time)" "the time of node 1"
	answers 200 .id api 1 /queue/push -d "$push"
	expect_equal once "$(cat "$(queue 1 repeated@peek)")" "messages of a repeated push"
	short_ones_end 1 2
	long_ones_stay 2 "${MACHINES[@]}"
	mc up
}

coordctl_has_the_time_of_the_cluster() {
	local due zone
	# It is noon in this zone, so the day does not change meanwhile.
	zone=UTC$((10#$(date -u +%H) - 12))
	in_new_dir
	for off in -$((3 * DAY)) 0 $((3 * DAY)); do
		set_clock ctl $off
		TZ=$zone ctl lock run --once-per day daily -- sh -c 'echo ran >>runs'
		TZ=$zone ctl queue push --at 18:00 evening job
	done
	lines_are runs ran || fail "runs of a daily job: $(cat runs)"
	due=$(ctl --json queue delayed evening | jq -c '[.messages[].due] | unique')
	expect_equal "[$(TZ=$zone date -d 18:00 +%s)]" "$due" "times of the jobs"
}

invitation() { ctl --json token --secret-file "$cluster/secret" "$@" | jq -r .token; } # OPTION...

# invited SERVER TOKEN: prints the HTTP status of a new machine's request for the secret.
invited() {
	curl -s -k -m $((10 * SLOW)) -o /dev/null -w '%{http_code}' -H "Authorization: Bearer $2" "https://127.0.0.1:$((port + $1 - 1))/secret"
}

is_uninvited() { [ "$(invited 1 "$1")" = 403 ]; } # TOKEN

is_expired() { ctl_on "$1" token list | grep "^$2 .*(expired)"; } # SERVER TOKEN

tokens_expire_by_the_time_of_the_cluster() {
	local off
	for off in $YEARS -$YEARS; do
		only_wrong 1 "$off"
		set_clock ctl $((-off))
		expect_equal 200 "$(invited 1 "$(invitation)")" "a new invitation"
		wait_until 5 is_uninvited "$(invitation --ttl 1)"
		ctl token --client --name "long$off" --ttl 1800
		ctl token --client --name "short$off" --ttl 1
		wait_until 10 is_expired 1 "short$off"
		wait_until 10 is_expired 2 "short$off"
		expect_failure is_expired 1 "long$off"
		expect_failure is_expired 2 "long$off"
	done
}

has_time_near() { # MACHINE SECONDS-AHEAD
	local off=$(($(raft "$1" .time) - $(now_ms) - $2 * 1000))
	[ "${off#-}" -lt 300000 ]
}

# Nothing can tell that its date is wrong.
the_only_server_keeps_durations() {
	local off
	mc down
	logs_are_clean
	wipe "$cluster" "$work"/clocks/*
	cluster_up 1 --ttl $((4 + SLOW))s
	mc up --clients 1
	begin_long 1 c1
	for off in $YEARS -$YEARS; do
		set_clock 1 "$off"
		wait_until 10 has_time_near c1 "$off"
		short_ones_end 1 c1
		long_ones_stay c1 1 c1
	done
	logs 1 'clock.stepped by_ms=-'
	mc down
	mc up
	short_ones_end 1
	long_ones_stay 1 1 c1
}

set_clock 1 -$HOUR
set_clock c1 -$DAY
cluster_up 3 --ttl $((4 + SLOW))s
run_cases \
	a_new_cluster_has_the_time_of_most_servers \
	wrong_clocks_are_named \
	files_have_the_time_of_the_cluster \
	the_clock_of_the_leader_jumps \
	a_server_with_a_wrong_clock_is_replaced_and_killed \
	all_servers_start_anew_and_one_stays_away \
	coordctl_has_the_time_of_the_cluster \
	tokens_expire_by_the_time_of_the_cluster \
	the_only_server_keeps_durations
