#!/usr/bin/env bash
# coordctl_leases.sh - the lock commands of coordctl with leases of the cluster, and the recipes that use them.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/watchers.sh
. "$SOURCE/tests/lib/watchers.sh"

cluster_up 3
mc up --clients 1 >"$work/up.log" 2>&1 || fail "no client: $(cat "$work/up.log")"

ALL=$(url 1),$(url 2),$(url 3)
TTL=$((8 + SLOW))s

far() { coordctl --url "$ALL" "$@"; }

is_ready() { curl -fs "$(url "$1")/readyz"; } # NODE

all_are_ready() { is_ready 1 && is_ready 2 && is_ready 3; }

is_taken() { expect_status 1 flock -n "$(lock "${2:-3}" "$1")" true; } # LOCK [NODE]

becomes_free() { flock -w $((10 * SLOW)) "$(lock 3 "$1")" true; } # LOCK

# --- lock acquire, renew, release --------------------------------------------------------------------------------

a_lock_outlives_its_command() {
	local id token
	in_new_dir
	id=$(ctl lock acquire --ttl 2d --message 'ticket OPS-17' kept)
	is_taken kept
	expect_status 1 ctl_on 2 lock acquire -n --ttl 1m kept >printed 2>said
	grep "^coordctl: kept is held by $(id -un) under lease $id, since .*: ticket OPS-17$" said
	expect_no_output "the id" cat printed
	ctl_on 2 lock list | grep " lease $id ($(id -un): ticket OPS-17) .* kept$"
	expect_status 7 ctl_on 2 lock acquire -w 0.3 -E 7 --ttl 1m kept
	wait_until 10 waiters_are 2 kept 0
	token=$(token 3 kept)
	ctl_on 2 --json lock acquire --lease "$id" --ttl 2d kept |
		jq -e ".token_string == \"$token\" and .lease_id == \"$id\" and .ttl == 172800"
	ctl_on 3 --json lock renew --lease "$id" | jq -e '.ttl == 172800'
	expect_no_output "the output" ctl_on 3 lock renew --lease "$id" --ttl 1h kept
	expect_status 1 ctl_on 3 lock renew --lease "$id" another
	expect_no_output "the output" ctl_on 2 lock release --lease "$id" kept
	becomes_free kept
	expect_status 1 ctl lock release --lease "$id" kept
	expect_status 1 ctl lock renew --lease "$id"
}

# Checks L22.
a_lease_ends_by_its_ttl_a_break_or_a_release() {
	ctl lock acquire --lease short --ttl 1m short
	ctl lock renew --lease short --ttl 0.5 short
	becomes_free short
	expect_status 1 ctl lock renew --lease short short 2>"$work/said"
	grep 'the lease short does not hold short' "$work/said"
	ctl lock acquire --lease many --ttl 1h one
	ctl lock acquire --lease many --ttl 1h -s two
	ctl lock acquire --lease reader --ttl 1h -s -n two
	ctl_on 2 lock break one
	expect_status 1 ctl lock renew --lease many one
	ctl lock renew --lease many two
	ctl lock release --lease many
	ctl lock release --lease reader
	becomes_free two
}

only_a_renewal_shortens_a_lease() {
	ctl lock acquire --lease other --ttl 1h busy
	ctl lock acquire --lease job --ttl 1h long
	expect_status 1 ctl_on 2 lock acquire -n --lease job --ttl 2s busy
	ctl --json lock renew --lease job long | jq -e '.ttl == 3600'
	ctl_on 2 --json lock acquire --lease job --ttl 2s brief | jq -e '.ttl == 3600'
	ctl_on 3 --json lock acquire --lease job --ttl 2h long | jq -e '.ttl == 7200'
	ctl --json lock renew --lease job --ttl 10m | jq -e '.ttl == 600'
	ctl --json lock acquire --ttl 29s unnamed | jq -e '.ttl == 29'
	ctl lock release --lease job
	ctl lock release --lease other
}

a_lease_without_locks_takes_the_next_ttl() {
	local at path
	for at in 2 c1; do
		coordctl --cluster "$(mnt $at)" lock acquire --lease "reused-$at" --ttl 2d reused
		ctl lock release --lease "reused-$at" reused
		coordctl --cluster "$(mnt $at)" --json lock acquire --lease "reused-$at" --ttl 1h reused | jq -e '.ttl == 3600'
		ctl_on 3 --json lock renew --lease "reused-$at" | jq -e '.ttl == 3600'
		ctl lock release --lease "reused-$at"
	done
	far queue push reused job
	for path in /queue/pop /cache/hold; do
		far lock acquire --lease $path --ttl 2h reused
		answers 200 '.ttl == 7200' api 2 $path -d '{"lease_id":"'$path'","queue_name":"reused","timeout":30,"key":"reused","value":"x"}'
		far lock release --lease $path reused
		far --json lock acquire --lease $path --ttl 1h reused | jq -e '.ttl == 7200'
		far lock release --lease $path
	done
}

a_repeated_acquire_replaces_the_message() {
	local most
	most=$(printf 'x%.0s' {1..200})
	in_new_dir
	ctl lock acquire --lease talker --ttl 1h --message old told
	ctl_on 2 lock acquire --lease talker --ttl 1h --message new told
	ctl_on 3 lock acquire --lease talker --ttl 1h told
	ctl_on 3 lock list | grep ': new) .* told$'
	ctl lock acquire --lease talker --ttl 1h --message "$most" told 2>said
	expect_failure grep warning said
	ctl lock acquire --lease talker --ttl 1h --message "y$most" told 2>said
	grep 'warning: .* 200 bytes' said
	answers 200 ".locks[] | select(.name == \"told\").holders[0].message == \"y${most:1}\"" api 1 /lock/status
	ctl lock run --message "y$most" told-too true 2>said
	grep 'warning: .* 200 bytes' said
	ctl lock release --lease talker
}

wrong_command_lines_take_no_lock() {
	expect_status 2 ctl lock acquire wrong
	expect_status 2 ctl lock acquire --ttl 1m --lease '' wrong
	expect_status 2 ctl lock renew wrong
	expect_status 2 ctl lock release wrong
	expect_status 125 ctl lock acquire --ttl 1h wrong >/dev/full
	becomes_free wrong
}

an_ordinary_user_has_leases_of_their_own_on_a_client() {
	local user=(setpriv --reuid 4711 --regid 4711 --clear-groups env -u COORDFS_SOCKET "$work/coordctl" --cluster "$(mnt c1)")
	[ "$(id -u)" = 0 ] || skip "needs root, to be another user"
	install "$BUILD/coordctl" "$work/coordctl"
	chmod a+x "$work" "$cluster"
	"${user[@]}" lock acquire --lease mine --ttl 1h --message 'my turn' users
	expect_status 1 ctl lock acquire -n --lease mine --ttl 1h users 2>"$work/said"
	grep 'held by uid 4711 .*: my turn$' "$work/said"
	expect_status 1 ctl lock release --lease mine users
	"${user[@]}" lock list | grep ' (uid 4711: my turn) .* users$'
	"${user[@]}" lock renew --lease mine users
	"${user[@]}" lock release --lease mine users
	becomes_free users
}

a_waiter_that_is_killed_leaves_the_wait_queue() {
	local how
	ctl lock acquire --lease first --ttl 1h line
	for how in 'acquire --ttl 1h line' 'acquire --ttl 1h --lease second line' 'run --ttl 1h line true'; do
		# shellcheck disable=SC2086 # several words
		coordctl --url "$ALL" lock $how &
		wait_until 10 waiters_are 3 line 1
		kill -KILL $!
		wait_until 10 waiters_are 3 line 0
	done
	ctl lock release --lease first
}

# The waiter is paused, so that the release may also come between two of its requests.
a_release_ends_the_wait_of_its_lease() {
	local what waiter
	ctl lock acquire --lease ahead --ttl 1h cancelled
	for what in cancelled ''; do
		coordctl lock acquire -E 0 --lease behind --ttl 1h cancelled 2>"$work/said" &
		waiter=$!
		wait_until 10 waiters_are 3 cancelled 1
		kill -STOP $waiter
		answers 409 '.error == "not_held"' api 2 /lock/acquire -d '{"lock_id":"free","lease_id":"none","if_waiting":true}'
		ctl_on 2 lock release --lease behind ${what:+"$what"}
		kill -CONT $waiter
		expect_status 125 wait $waiter
		grep 'the wait is over' "$work/said"
	done
	ctl lock release --lease ahead
	becomes_free cancelled
}

# Sends the requests that a command has sent once more, after the lease has got the lock anew.
late_copies_of_a_release_leave_a_new_grant_alone() {
	local holder how proxy path body
	in_new_dir
	python3 "$SOURCE/tests/mount/api/lossy_proxy.py" proxy "$ALL" /lock/release /lease/end >>requests &
	proxy=$!
	wait_until 10 test -s proxy
	while read -r -u 3 holder how; do
		far lock acquire --lease "$holder" --ttl 1h again
		: >requests
		# shellcheck disable=SC2086 # several words
		coordctl --url "$(cat proxy)" lock $how
		wait_until 10 waiters_are 3 again 0
		[ "$holder" = same ] || far lock release --lease "$holder"
		far lock acquire -n --lease same --ttl 1h again
		grep -E '^/(lock/release|lease/end) ' requests >releases
		while read -r path body; do
			answers 409 '.error == "not_held"' api 2 "$path" -d "$body"
		done <releases
		far lock release --lease same again
	done 3<<-EOF
		same release --lease same again
		same release --lease same
		other acquire -w 0.5 -E 0 --lease same --ttl 1h again
	EOF
	kill $proxy
}

# --- lock run ----------------------------------------------------------------------------------------------------

# begin NAME OPTION...: the command makes NAME.began, waits for the file "go", writes the lock's value, and logs its end.
begin() {
	# shellcheck disable=SC2016 # the inner shell expands it
	coordctl --url "$ALL" lock run --ttl $TTL "${@:2}" -- \
		sh -c 'touch "$0.began"; until [ -e go ]; do sleep 0.1; done; coordctl lock write "$0" && echo "$0" >>"ended-$COORDFS_LOCK"' "$1" &
	runners+=($!)
}

# All commands begin at node 1. Its session has ended when its flock is free.
commands_and_waiters_go_on_without_their_node() { # stop | kill | pause
	local runners=() runner
	local -x TZ
	TZ=$(noon_zone)
	in_new_dir
	wait_until 20 all_are_ready
	begin plain "plain-$1"
	begin slot --max 1 "slots-$1"
	begin periodic --once-per month "periodic-$1"
	wait_until 20 test -e plain.began -a -e slot.began -a -e periodic.began
	begin second "plain-$1"
	wait_until 10 waiters_are 3 "plain-$1" 1
	begin third "plain-$1"
	begin next --max 1 "slots-$1"
	wait_until 10 waiters_are 3 "plain-$1" 2
	hold witness 1 "witness-$1"
	mc "$1" 1
	becomes_free "witness-$1"
	is_taken "plain-$1"
	touch go
	for runner in "${runners[@]}"; do
		wait "$runner"
	done
	lines_are "ended-plain-$1" "plain second third"
	lines_are "ended-slots-$1.1" "slot next"
	far lock run --once-per month "periodic-$1" false
	mc start 1
}

commands_go_on_when_their_node_stops() { commands_and_waiters_go_on_without_their_node stop; }

commands_go_on_when_their_node_hangs() { commands_and_waiters_go_on_without_their_node pause; }

a_break_ends_the_command_before_the_next_holder_begins() {
	local runner
	in_new_dir
	coordctl --url "$ALL" lock run --ttl $TTL broken -- "${STUBBORN[@]}" &
	runner=$!
	has_begun
	ctl_on 2 lock break broken
	far lock run broken -- "${IS_OVER[@]}"
	expect_status 125 wait $runner
}

# --- recipes -----------------------------------------------------------------------------------------------------

step() { CI_JOB_ID=$1 CI_COMMIT_TITLE="Ship $1" COORDFS_URL=$(url "$2") bash -e -c "$(recipe "deploy-$3")"; } # JOB NODE STEP

the_deploy_lock_spans_the_steps_of_a_job() {
	local second
	in_new_dir
	wait_until 20 all_are_ready
	# shellcheck disable=SC2016 # the script expands it
	printf '#!/bin/sh\necho "$CI_JOB_ID" >>deployed\n' | install /dev/stdin deploy.sh
	step 1 1 first
	step 2 2 first &
	second=$!
	wait_until 10 waiters_are 3 deploy 1
	ctl lock list | grep 'lease job-1 (.*: Ship 1) '
	step 1 2 step
	expect_status 1 step 2 3 step
	mc stop 1
	step 1 3 step
	step 1 2 last
	wait $second
	expect_status 1 step 1 3 step
	step 2 3 step
	step 2 3 last
	becomes_free deploy
	lines_are deployed "1 1 2"
	mc start 1
}

# on_server NODE RECIPE: systemctl only asks for the reboot, and sleep takes a tenth of its time.
on_server() {
	(
		export server=$1
		# shellcheck disable=SC2317 # the recipe calls them
		hostname() { echo "server$server"; }
		# shellcheck disable=SC2317
		systemctl() { touch "$1-$server"; }
		# shellcheck disable=SC2317
		sleep() { command sleep "0.$1"; }
		export -f hostname systemctl sleep
		COORDFS_SOCKET=$cluster/node$1/http.sock bash -e -c "$(recipe "$2" | sed "s|/var/lib/coordfs/|$cluster/node$1/|")"
	)
}

asked_to_reboot() { compgen -G 'reboot-?'; }

has_failed_twice() { [ "$(grep -c 'curl: ' said)" -ge 2 ]; }

the_rolling_reboot_never_has_two_servers_down() {
	local node
	in_new_dir
	mc stop 3
	wait_until 20 expect_failure is_ready 1
	wait_until 20 expect_failure is_ready 2
	on_server 1 reboot 2>>said &
	on_server 2 reboot 2>>said &
	wait_until 20 has_failed_twice
	expect_failure asked_to_reboot
	mc start 3
	on_server 3 booted
	on_server 3 reboot &
	for _ in 1 2 3; do
		wait_until 30 asked_to_reboot
		node=$(asked_to_reboot | cut -d- -f2)
		all_are_ready
		mc stop "$node"
		is_taken reboot $((node % 3 + 1))
		mc start "$node"
		expect_equal "reboot-$node" "$(asked_to_reboot)" "the servers that reboot"
		mv "reboot-$node" "rebooted-$node"
		on_server "$node" booted
	done
	ls rebooted-1 rebooted-2 rebooted-3
	becomes_free reboot
}

run_cases \
	a_lock_outlives_its_command \
	a_lease_ends_by_its_ttl_a_break_or_a_release \
	only_a_renewal_shortens_a_lease \
	a_lease_without_locks_takes_the_next_ttl \
	a_repeated_acquire_replaces_the_message \
	wrong_command_lines_take_no_lock \
	an_ordinary_user_has_leases_of_their_own_on_a_client \
	a_waiter_that_is_killed_leaves_the_wait_queue \
	a_release_ends_the_wait_of_its_lease \
	late_copies_of_a_release_leave_a_new_grant_alone \
	a_break_ends_the_command_before_the_next_holder_begins \
	commands_go_on_when_their_node_stops \
	commands_go_on_when_their_node_hangs \
	the_deploy_lock_spans_the_steps_of_a_job \
	the_rolling_reboot_never_has_two_servers_down
