#!/usr/bin/env bash
# coordctl_addresses.sh - commands about one node behind a proxy, credentials from pipes or revoked, and a lock acquire that is interrupted.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

(umask 077 && echo admin the-token-of-this-test >"$work/tokens")
cluster_up 3 --ttl 20m --http-token "$work/tokens"
export COORDFS_TOKEN_FILE=$work/tokens

start_proxy() { # URLS [hang:PATH]
	in_new_dir
	python3 "$SOURCE/tests/mount/api/lossy_proxy.py" proxy "$@" >requests &
	wait_until 10 test -s proxy
}

far() { coordctl --url "$(cat proxy)" "$@"; }

# The proxy begins at node 1. On a busy machine, the time to ask again may run out.
a_status_is_of_one_node_or_says_so() {
	start_proxy "$(all_urls)"
	far --json status >report 2>said
	grep 'mixes answers' said || expect_equal 8 "$(sed -n '1~3p' requests | sort -u | wc -l)" "the reports of node 1"
	start_proxy "$(url 1)$(printf ",$(url 2)%.0s" {1..50})"
	far status 2>said
	grep 'mixes answers of the nodes 1 and 2' said
}

a_restart_keeps_to_one_node() {
	start_proxy "$(all_urls)"
	expect_status 125 far restart 2>said
	grep 'leads to several nodes (1 and 2)' said
	expect_failure grep /restart requests
	coordctl --url "$(all_urls)" restart
	start_proxy "$(printf "$(url 1),%.0s" {1..4})$(url 2)"
	expect_status 125 far restart 2>said
	grep 'node 2 has accepted' said
}

become_piped() { exec coordctl --url "$(url 1 | sed s/http/https/)" --ca <(ctl ca) --token-file <(cat "$work/tokens") "$@"; }

piped() { (become_piped "$@"); }

credentials_work_from_pipes() {
	local service
	in_new_dir
	piped status
	piped debug report
	piped backup backup
	piped token --client
	piped lock acquire --ttl 1m piped-acquire
	piped value run piped up true
	piped lock run --ttl 1h piped -- sh -c 'coordctl lock write value && ls -l /proc/self/fd/' >descriptors
	expect_failure grep memfd:token descriptors
	piped queue push piped a b
	piped queue run -n -j 2 --ttl 1h piped true
	coordctl --url "$(url 1)" --token-file /dev/stdin lock run --ttl 1h piped -- coordctl lock write value <<<the-token-of-this-test
	printf '%s\n' CRONTAB_NAME=piped "HOME=$PWD" '# name: job' '0 0 30 2 * touch ran' >piped.cron
	become_piped cron --ttl 1h piped.cron &
	service=$!
	wait_until 20 ctl cron run piped/job
	wait_until 20 test -e ran
	kill $service
	wait $service
}

a_first_renewal_that_hangs_does_not_keep_the_command_from_starting() {
	start_proxy "$(all_urls)" hang:/lock/renew
	far lock run --ttl $((4 + SLOW))s first true
}

# holds TOKEN WHO OPTION... LOCK: the command writes its pid to the file WHO.
holds() {
	# shellcheck disable=SC2016 # the inner shell expands it
	coordctl --url "$(all_urls)" --token-file "$1" lock run --ttl 1h "${@:3}" sh -c 'trap "" TERM; echo $$ >$0; exec sleep 1h' "$2" &
	process[$2]=$!
	wait_until 20 test -s "$2"
}

a_command_of_a_revoked_token_ends_before_its_lock_passes_on() {
	local kind
	in_new_dir
	ctl token --http --name revoked >cluster.token
	echo work the-token-in-the-file | tee file.token >>"$work/tokens"
	wait_until 10 coordctl --url "$(url 1)" --token-file file.token members
	holds "$work/tokens" innocent --shared both
	holds cluster.token sharer --shared both
	for kind in cluster file; do
		holds $kind.token $kind $kind
		flock "$(lock 2 $kind)" test ! -e "/proc/$(cat $kind)" &
		process["next-$kind"]=$!
		wait_until 10 waiters_are 2 $kind 1
	done
	ctl token revoke revoked
	sed -i 2d "$work/tokens"
	for kind in cluster file; do
		expect_status 125 wait "${process[$kind]}"
		wait "${process[next-$kind]}"
	done
	expect_status 125 wait "${process[sharer]}"
	kill -KILL "$(cat innocent)"
	expect_status 137 wait "${process[innocent]}"
	wait_until 30 is_free 2 both
}

# interrupt_acquire PATH LOCK OPTION...: at the first request for the path, whose answer never comes.
interrupt_acquire() {
	start_proxy "$(url 1)" "hang:$1"
	coordctl --url "$(cat proxy)" lock acquire --ttl 1h "${@:3}" "$2" 2>said &
	wait_until 10 grep "^$1" requests
	wait_until 10 holders_are 1 "$2" 1
	kill $!
	expect_status 143 wait $!
}

an_interrupted_acquire_gives_back_only_what_it_has_got() {
	interrupt_acquire /lock/acquire unanswered --lease job
	is_free 1 unanswered
	interrupt_acquire /lock/renew unprinted
	is_free 1 unprinted
	far lock acquire --ttl 1h --lease job earlier
	interrupt_acquire /lock/acquire earlier --lease job
	far lock renew --lease job earlier
}

an_acquire_that_cannot_give_back_prints_the_command() {
	local asker
	in_new_dir
	ctl lock acquire --ttl 1h --lease ahead 'a lock'
	coordctl lock acquire --ttl 1h --lease "ann's" 'a lock' 2>said &
	asker=$!
	wait_until 10 waiters_are 1 'a lock' 1
	mv "$COORDFS_SOCKET" "$COORDFS_SOCKET.away"
	kill $asker
	expect_status 143 wait $asker
	mv "$COORDFS_SOCKET.away" "$COORDFS_SOCKET"
	grep 'To free the lock' said
	ctl lock release --lease ahead
	holders_are 1 'a lock' 1
	env -u COORDFS_SOCKET sh -c "$(tail -n 1 said)"
	is_free 1 'a lock'
}

run_cases \
	a_status_is_of_one_node_or_says_so \
	credentials_work_from_pipes \
	a_first_renewal_that_hangs_does_not_keep_the_command_from_starting \
	a_command_of_a_revoked_token_ends_before_its_lock_passes_on \
	an_interrupted_acquire_gives_back_only_what_it_has_got \
	an_acquire_that_cannot_give_back_prints_the_command \
	a_restart_keeps_to_one_node
