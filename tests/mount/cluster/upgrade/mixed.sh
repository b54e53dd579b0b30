#!/usr/bin/env bash
# mixed.sh - the last release and this build take over each other's open queues, and share failing jobs. upgrade.sh runs it.
#
# The cases build on each other: node 1 changes its release several times; then nodes 2 and 3 are upgraded, and last the client c1.
#
#   COORDFS_OLDER  build directory of the last release
# shellcheck disable=SC2016 # the inner shells expand their variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"

declare -A builds=([old]=${COORDFS_OLDER:?} [new]=$BUILD)

# Nodes may be running the file that this replaces.
install_release() { cp "${builds[$1]}/coordd" "$work/coordd.new" && mv "$work/coordd.new" "$work/coordd"; } # old|new

install_release old
cp "$COORDFS_OLDER/coordctl" "$work/" # makes the token of the client
export COORDFS_COORDD=$work/coordd
cluster_up 3 --ttl $((5 * SLOW))s

ctl() { "${builds[$1]}/coordctl" --socket "$cluster/node$2/http.sock" "${@:3}"; } # old|new MACHINE ARGUMENT...

runs() { cmp -s "${builds[$2]}/coordd" "/proc/$(node_pid "$1")/exe"; } # MACHINE old|new

# change_to old|new MACHINE: the mount stays. The node refuses while it is too busy.
change_to() {
	runs "$2" "$1" && return
	install_release "$1"
	wait_until 20 ctl "$1" "$2" restart
	runs "$2" "$1"
}

# is_left QUEUE TEXT [MACHINE]: does the queue have these messages, and none in flight?
is_left() { [ "$(queue_attribute "${3:-2}" "$1" inflight)" = 0 ] && [ "$(sort "$(queue "${3:-2}" "$1")@peek" | xargs)" = "$2" ]; }

# --- takeovers ----------------------------------------------------------------------------------

# pause NAME: a program says that it has come so far, and waits until the case lets it go on.
cat >"$work/pause" <<'SCRIPT'
#!/bin/sh
echo >"$1.reached"
read -r _ <"$1.go"
SCRIPT
chmod +x "$work/pause"

# begin NAME SCRIPT: runs the script with the path of a new queue in $0, until it calls "$@". That queue has one job.
begin() {
	mkfifo "$work/$1.go"
	echo job >"$(queue 1 "$1")"
	bash -c "$2" "$(queue 1 "$1")" "$work/pause" "$work/$1" &
	process[$1]=$!
	wait_until 10 test -e "$work/$1.reached"
}

ends_with() { # NAME STATUS
	timeout $((10 * SLOW)) tee "$work/$1.go" <<<go
	expect_status "$2" wait "${process[$1]}"
}

# open_queues_pass FROM TO
open_queues_pass() {
	change_to "$1" 1
	begin "done-$2" 'exec 3<"$0"; read -r -u 3 _; "$@" 3<&-'
	begin "failed-$2" 'exec 3<"$0"; read -r -u 3 _; "$@" 3<&-; exit 1'
	begin "helped-$2" 'exec 3<"$0"; head -n 1 <&3; "$@" 3<&-; exit 1'
	begin "part-$2" 'exec 3<"$0"; dd bs=1 count=1 <&3; "$@" 3<&-; [ "$(head -n 1 <&3)" = ob ]'
	begin "ended-$2" 'exec 3>>"$0"; printf "one\ntw" >&3; "$@" 3>&-; echo o >&3'
	begin "last-$2" 'exec 3>>"$0"; printf "one\ntwo" >&3; "$@" 3>&-'
	begin "cut-$2" 'exec 3>>"$0"; printf "one\ntw" >&3; "$@" 3>&-; kill -9 $$'
	change_to "$2" 1
	expect_equal 1 "$(queue_attribute 2 "done-$2" inflight)" "jobs in flight"
	ends_with "done-$2" 0
	ends_with "failed-$2" 1
	ends_with "helped-$2" 1
	ends_with "part-$2" 0
	ends_with "ended-$2" 0
	ends_with "last-$2" 0
	ends_with "cut-$2" 137
	wait_until 10 is_left "done-$2" ""
	wait_until 10 is_left "failed-$2" job
	wait_until 10 is_left "helped-$2" job
	wait_until 10 is_left "part-$2" ""
	wait_until 10 is_left "ended-$2" "job one two"
	wait_until 10 is_left "last-$2" "job one two"
	wait_until 10 is_left "cut-$2" "job one"
}

jobs_in_flight_and_half_lines_pass_to_the_new_release() { open_queues_pass old new; }

jobs_in_flight_and_half_lines_pass_back() { open_queues_pass new old; }

open_files_keep_their_inode_numbers_and_their_signal() {
	local tree numbers service
	tree=$(mnt 1)
	change_to old 1
	echo 1 | tee "$tree"/{cache,queues}/{open,closed}
	exec 7<"$tree/cache/open" 8>>"$tree/queues/open"
	service=$(sh -c 'exec 9>"$0"; flock 9; sleep 1000 >/dev/null & echo $!' "$tree/locks/open")
	numbers=$(stat -c %i "$tree"/{cache,queues,locks}/open)
	change_to new 1
	expect_equal "$numbers" "$(stat -c %i "$tree"/{cache,queues,locks}/open)" "the numbers by name"
	expect_equal "$numbers" "$(stat -L -c %i "/proc/$service/fd"/{7,8,9})" "the numbers by descriptor"
	[ "$(stat -c %i "$tree"/{cache,queues}/closed | sort -n | tail -n 1)" -lt $((1 << 53)) ]
	expect_failure flock -n "$(mnt 2)/locks/open" true
	ctl new 1 lock break open
	wait_until 10 is_gone "$service"
}

has_none_in_flight() { [ "$(queue_attribute 2 "$1" inflight)" = 0 ]; } # QUEUE

# closed_job_passes FROM TO: the worker closes the queue, and restarts the node itself, as coordd waits only five seconds for its end.
closed_job_passes() {
	local name=closed-$2 began
	change_to "$1" 1
	install_release "$2"
	echo job >"$(queue 1 "$name")"
	began=$(now_ms)
	expect_status 7 bash -c 'read -r _ <"$0"; "$@" && exit 7' "$(queue 1 "$name")" \
		"${builds[$2]}/coordctl" --socket "$cluster/node1/http.sock" restart
	runs 1 "$2"
	wait_until 10 has_none_in_flight "$name"
	is_left "$name" job || since_then "$began" 5000
	wait_until 10 is_left "$name" job
}

the_new_release_sees_the_end_of_a_worker_that_has_closed_its_queue() { closed_job_passes old new; }

the_old_release_sees_the_end_of_a_worker_that_has_closed_its_queue() { closed_job_passes new old; }

outlive_lease() { # SECONDS
	answers 200 .granted acquire 2 timer timer "\"ttl\":$1"
	flock -w $((30 * SLOW)) "$(lock 2 timer)" true
}

# The command outlives all that the first process of the new release has promised.
a_command_under_a_lock_survives_the_way_back_and_forth() {
	local ttl=$((2 + 2 * SLOW))
	change_to new 1
	mkfifo "$work/command.go"
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" lock run --ttl "${ttl}s" command -- "$work/pause" "$work/command" &
	process[command]=$!
	wait_until 10 test -e "$work/command.reached"
	outlive_lease "$ttl"
	change_to old 1
	outlive_lease "$ttl"
	change_to new 1
	expect_status 1 flock -n "$(lock 1 command)" true
	ends_with command 0
}

# --- machines of both releases ------------------------------------------------------------------

# Each of the queues, which have different owners, gets three good jobs and a bad one.
# share_failing_jobs PREFIX RELEASE:MACHINE...
share_failing_jobs() {
	local name machine worker names=("$1"{1..4}) workers=()
	for name in "${names[@]}"; do
		ctl new 1 queue set --max-deliveries 2 "$name"
	done
	for worker in "${@:2}"; do
		for name in "${names[@]}"; do
			wait_until 10 test -e "$(queue "${worker#*:}" "$name")"
			"${builds[${worker%:*}]}/coordctl" --socket "$cluster/node${worker#*:}/http.sock" queue run "$name" -- \
				sh -c 'echo "$COORDFS_MESSAGE" >>"$0"; [ "$COORDFS_MESSAGE" != bad ]' "$work/$name.runs" &
			workers+=($!)
		done
	done
	for name in "${names[@]}"; do
		ctl new 1 queue push "$name" a bad b c
	done
	for name in "${names[@]}"; do
		for machine in 1 2 3 c1; do
			wait_until 30 is_left "$name" "" "$machine"
			wait_until 10 is_left "$name@dead" bad "$machine"
		done
		expect_equal "a b c" "$(grep -v bad "$work/$name.runs" | sort | xargs)" "good jobs that have run"
		expect_equal 2 "$(grep -c bad "$work/$name.runs")" "runs of the bad job"
	done
	kill "${workers[@]}"
}

# works_through_pauses QUEUE RELEASE:MACHINE: the worker buries four bad jobs, and does a good one.
works_through_pauses() {
	ctl new 1 queue set --backoff 0.1s "$1"
	seq 4 | ctl new 1 queue push "$1"
	wait_until 10 test -e "$(queue "${2#*:}" "$1")"
	"${builds[${2%:*}]}/coordctl" --socket "$cluster/node${2#*:}/http.sock" queue run "$1" -- grep -x good &
	wait_until 30 is_left "$1@dead" "1 2 3 4"
	ctl new 1 queue push --wait -w $((30 * SLOW)) "$1" good
	kill $!
}

failing_jobs_are_shared_with_old_members() {
	install_release old
	mc up --clients 1
	change_to new 1
	change_to new 2
	share_failing_jobs members new:1 old:2 old:3 old:c1
	works_through_pauses at_new new:1
	works_through_pauses at_old new:3
}

# Node 1 is new, and node 3 is not.
each_coordctl_runs_commands_through_a_node_of_the_other_release() {
	local pair program at file
	for pair in old:1 new:3; do
		program=${builds[${pair%:*}]}/coordctl at=$(url "${pair#*:}") file=$(mnt c1)/cache/up-${pair%:*}
		"$program" --url "$at" lock run --message why crossed -- \
			sh -c '"$0" lock write "$1" && "$0" --url "$1" lock read crossed' "$program" "$at" | grep -Fx "$at"
		timeout $((20 * SLOW)) "$program" --url "$at" value run --ttl 1h "${file##*/}" up -- \
			sh -c 'until grep -qsx up "$0"; do sleep 0.1; done' "$file"
		wait_until 10 test ! -e "$file"
		"$program" --url "$at" queue set --max-deliveries 9 --whole-lines yes "set-${pair%:*}"
		expect_equal 1 "$(queue_attribute "${pair#*:}" "set-${pair%:*}" whole_lines)" "the setting"
	done
}

# lease_passes FROM TO: one machine takes a lock for a lease, and the other one releases it. The client follows both.
lease_passes() {
	answers 200 .granted api "$1" /lock/acquire -d '{"lock_id":"leased","lease_id":"l","ttl":600,"timeout":60}'
	expect_status 1 flock -n "$(lock c1 leased)" true
	answers 200 '.locks[0].lock_id == "leased"' api "$2" /lock/renew -d '{"lease_id":"l"}'
	answers 200 . api "$2" /lock/release -d '{"lock_id":"leased","lease_id":"l"}'
	flock -w $((10 * SLOW)) "$(lock c1 leased)" true
}

both_releases_serve_one_lease() {
	lease_passes 1 3
	lease_passes 3 1
}

tokens_of_each_release_are_valid_at_the_other() {
	local pair token
	for pair in 1:3 3:1; do
		token=$(ctl new "${pair%:*}" --json token --http --name "web${pair%:*}" | jq -er .token)
		answers 200 . api "${pair#*:}" /version -H "Authorization: Bearer $token"
		ctl old "${pair#*:}" token revoke "web${pair%:*}"
	done
}

save_token() { (umask 077 && ctl new 1 --json token --client --name team "$@" | jq -r .token >"$work/team"); } # OPTION...

team_is_connected() { ctl old 1 --json token list | jq -e 'any(.tokens[]; .name == "team" and .clients == 1)'; }

an_old_client_keeps_its_lease_under_a_new_token() {
	save_token --allow lock:locks/team
	"$COORDFS_OLDER/coordd" --dir "$cluster/nodeteam" --connect "127.0.0.1:$port" --client-token "$work/team" --ttl $((5 * SLOW))s &
	process[team]=$!
	wait_until 20 team_is_connected
	ctl old team lock acquire --lease job --ttl 1h team-1
	save_token --replace --allow lock:locks/team-
	ctl new 1 token revoke --old team
	wait_until 20 team_is_connected
	ctl old team lock renew --lease job --ttl 2h team-1
	ctl old team lock release --lease job
	kill "${process[team]}"
	wait "${process[team]}"
	wipe "$cluster/nodeteam"
}

push_once() { api "$1" /queue/push -H 'Idempotency-Key: k' -d '{"queue_name":"keyed","message":"once"}'; } # MACHINE

a_key_holds_at_both_releases_and_after_the_last_upgrade() {
	answers 200 .id push_once 1
	answers 200 .id push_once 3
	change_to new 3
	answers 200 .id push_once 3
	wait_until 10 is_left keyed once 3
}

# Checks V35.
both_releases_keep_one_history() {
	local at machine
	mkdir "$(value 1 early)"
	ctl new 1 history --keep 1h early/
	ctl old 3 put early/x first
	at=$(date -Ins)
	expect_equal first "$(cat "$(mnt 1)/history/$at/early/x")" "the past"
	ctl new 1 put early/x second
	ctl old 3 put early/x third
	for machine in 1 3 c1; do
		expect_equal first "$(cat "$(mnt "$machine")/history/$at/early/x")" "the past on $machine"
	done
}

# Checks J39.
a_protected_queue_stays_on_both_releases() {
	local machine
	ctl new 1 queue set --protect yes protected
	for machine in 1 3 c1; do
		echo "$machine" >"$(queue "$machine" protected)"
		expect_failure rm "$(queue "$machine" protected)" 2>"$work/error"
		grep 'Operation not permitted' "$work/error"
	done
	wait_until 10 is_left protected "1 3 c1"
}

commit_pair() { post 1 /cache/commit '{"write":[{"key":"pair/a","value":"1"},{"key":"pair/b","value":"2"}]}' "$@"; } # CURL_OPTION...

# refuses_commits MACHINE PATTERN: beside this old one, which the message names. A value is replaced all the same.
refuses_commits() {
	runs "$1" old
	answers 409 ".error == \"too_old\" and (.message | test(\"$2\"))" commit_pair
	absent "$(value "$1" pair)"
	ctl new 1 put --replace swapped/v "for $1"
	expect_equal "for $1" "$(<"$(value "$1" swapped/v)")" "the value"
}

# Checks V40.
a_commit_waits_for_the_last_server() { refuses_commits 3 '^server 3 '; }

# Checks V40.
a_commit_waits_for_the_last_client() { refuses_commits c1 '^client [0-9]+ on '; }

commits_begin_after_the_last_upgrade() { wait_until 20 commit_pair -f; }

a_history_has_the_changes_of_an_old_client() {
	local at
	runs c1 old
	mkdir "$(value 1 kept)"
	ctl new 1 history --keep 1h kept/
	ctl old c1 put kept/x first
	at=$(date -Ins)
	expect_equal first "$(cat "$(mnt 2)/history/$at/kept/x")" "the past"
	rm -r "$(value c1 kept)"
	expect_status 125 ctl new 1 history --restore "$at" kept/ 2>"$work/error"
	grep 'upgrade all' "$work/error"
	ctl new 1 history --forget kept/none
	mc stop c1
	mc start c1
	expect_equal first "$(cat "$(mnt 2)/history/$at/kept/x")" "the past after the removal"
	ctl new 1 history kept/x | grep removed
}

failing_jobs_are_shared_with_an_old_client() {
	runs c1 old
	share_failing_jobs client new:1 old:2 old:c1
	works_through_pauses of_client new:c1
	works_through_pauses of_old_worker old:2
}

an_old_client_does_jobs_of_a_queue_with_results_and_a_rate() {
	runs c1 old
	ctl new 1 queue set --keep-results 1h --rate 20/s paced
	ctl new 1 queue push paced one two
	expect_equal "one two" "$(head -n 2 "$(queue c1 paced)" | xargs)" "the jobs"
	ctl new 1 queue wait --timeout $((30 * SLOW)) paced
}

an_old_client_follows_the_leases_of_new_servers() {
	runs c1 old
	lease_passes 1 2
	change_to new c1
	lease_passes 2 1
}

an_old_client_starts_beside_new_servers() {
	mc stop c1
	install_release old
	mc start c1
	runs c1 old
	lease_passes 1 2
	expect_equal "1 2" "$(<"$(value c1 pair/a)") $(<"$(value c1 pair/b)")" "the values of the commit"
}

run_cases \
	open_files_keep_their_inode_numbers_and_their_signal \
	jobs_in_flight_and_half_lines_pass_to_the_new_release \
	jobs_in_flight_and_half_lines_pass_back \
	the_new_release_sees_the_end_of_a_worker_that_has_closed_its_queue \
	the_old_release_sees_the_end_of_a_worker_that_has_closed_its_queue \
	a_command_under_a_lock_survives_the_way_back_and_forth \
	failing_jobs_are_shared_with_old_members \
	each_coordctl_runs_commands_through_a_node_of_the_other_release \
	both_releases_serve_one_lease \
	tokens_of_each_release_are_valid_at_the_other \
	both_releases_keep_one_history \
	a_protected_queue_stays_on_both_releases \
	a_commit_waits_for_the_last_server \
	a_key_holds_at_both_releases_and_after_the_last_upgrade \
	an_old_client_keeps_its_lease_under_a_new_token \
	failing_jobs_are_shared_with_an_old_client \
	an_old_client_does_jobs_of_a_queue_with_results_and_a_rate \
	a_commit_waits_for_the_last_client \
	an_old_client_follows_the_leases_of_new_servers \
	commits_begin_after_the_last_upgrade \
	an_old_client_starts_beside_new_servers \
	a_history_has_the_changes_of_an_old_client
