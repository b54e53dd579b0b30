#!/usr/bin/env bash
# coordctl_mishaps.sh - coordctl with proxies, name servers, files and readers that behave oddly.
# shellcheck disable=SC2016 # inner shells expand the variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"

(
	umask 077
	printf 'admin the-secret-token-of-%s name=ci\n' old new >"$work/tokens"
	echo 'work the-secret-token-of-reader read:cache/conf/' | tee "$work/reader" >>"$work/tokens"
)
cluster_up 1 --ttl 20m --http-token "$work/tokens"
export COORDFS_TOKEN_FILE=$work/tokens

UNTIL_GO=(sh -c 'echo $$ >pid; until [ -e go ]; do sleep 0.05; done')

start_proxy() {
	in_new_dir
	python3 "$SOURCE/tests/mount/tools/odd_proxy.py" proxy "$(url 1)" >>requests &
	wait_until 10 test -s proxy
}

far() { coordctl --url "$(cat proxy)" "$@"; }

has_got() { [ "$(grep -c -x "$1" requests)" -ge "$2" ]; } # PATH COUNT

gets_more() { : >requests && wait_until 10 has_got "$@"; } # PATH COUNT

# Checks J1.
a_page_is_no_success() {
	local command pid pids=() site
	start_proxy
	for site in "$(cat proxy)/200" "$(cat proxy)/404,$(cat proxy)/404"; do
		for command in "queue push q job" "queue pop q" "queue list" "put k v" "get k" "lock run l true"; do
			{
				# shellcheck disable=SC2086 # several words
				expect_status 125 coordctl --url "$site" $command 2>"said${#pids[@]}"
				grep 'is not from a node' "said${#pids[@]}"
			} &
			pids+=($!)
		done
	done
	for pid in "${pids[@]}"; do
		wait "$pid"
	done
}

a_page_or_a_node_without_the_new_token_ends_no_command() {
	local how runner
	start_proxy
	(umask 077 && echo the-secret-token-of-old >token)
	far --token-file token lock run --ttl 1h kept -- "${UNTIL_GO[@]}" &
	runner=$!
	has_begun
	echo the-secret-token-of-new >token
	gets_more /lock/renew 3
	for how in unknown 200 403 404; do
		echo "/lock/renew $how" >fault
		wait_until 10 absent fault
	done
	gets_more /lock/renew 1
	touch go
	wait $runner
}

a_page_ends_no_worker() {
	local fault
	start_proxy
	for fault in "pop 429" "ack "{200,404,429,500}; do
		ctl queue push paged job
		echo "/queue/$fault" >fault
		far queue run -1 --ttl 1h paged -- true
		absent fault
		ctl queue wait -w $((10 * SLOW)) paged
	done
}

a_pop_that_hangs_is_repeated_within_w() {
	start_proxy
	ctl queue push hung job
	echo /queue/pop hang >fault
	expect_equal job "$(far queue pop -w 15 --ttl 1h hung)" "the message"
	absent fault
}

a_slow_result_is_sent_once_and_keeps_its_lease() {
	start_proxy
	ctl queue set --keep-results 1h large
	ctl queue push large job
	echo /queue/ack slow >fault
	far queue run -1 --ttl 1h large -- head -c 900000 /dev/zero
	sed -n '\,/queue/ack,,$p; /arrived/q' requests >meanwhile
	expect_equal 1 "$(grep -c /queue/ack meanwhile)" "the acknowledgements"
	grep /queue/renew meanwhile
}

a_change_is_sent_once() {
	start_proxy
	ctl queue push paused job
	echo /queue/set drop >fault
	expect_status 125 far queue pause paused 2>said
	grep 'the connection broke' said
	expect_equal 1 "$(grep -c /queue/set requests)" "the requests"
}

# Checks J13.
a_repeated_request_equals_its_first_try() {
	in_new_dir
	python3 "$SOURCE/tests/mount/tools/repeats.py" "$COORDFS_SOCKET"
}

# A lookup never gets past a hosts file that is a pipe without a writer.
a_lookup_that_hangs_holds_nothing_up() {
	local asker
	local -a hanging=(unshare -m sh -c 'mount --bind hosts /etc/hosts && mount --bind order /etc/nsswitch.conf && exec "$@"' -)
	in_new_dir
	mkfifo hosts
	echo 'hosts: files' >order
	"${hanging[@]}" true || skip "needs a mount namespace"
	timeout $((20 * SLOW)) "${hanging[@]}" coordctl --url "http://gone.test,$(url 1)" lock run --ttl 1h named -- true
	"${hanging[@]}" coordctl --url http://gone.test lock run named -- true &
	asker=$!
	wait_until 10 grep '^Threads:.[2-9]' "/proc/$asker/status"
	kill $asker
	wait_until 10 is_gone $asker
}

files_may_be_pipes_or_relative() {
	local -a secure=(coordctl --url "$(url 1 | sed s/http/https/)")
	in_new_dir
	ctl ca >ca.pem
	"${secure[@]}" --ca <(cat ca.pem) lock run --ttl 1h piped -- coordctl lock write value
	"${secure[@]}" --ca ca.pem --token-file ../tokens lock run --ttl 1h moved -- env -C / coordctl lock write value
	ctl queue push piped job
	"${secure[@]}" --ca <(cat ca.pem) --token-file <(cat ../tokens) queue run -n -j 2 --ttl 1h piped -- true
}

a_rule_for_a_directory_lets_a_watcher_wait_for_it() {
	local watcher
	start_proxy
	far --token-file "$work/reader" watch --once conf/ >seen &
	watcher=$!
	wait_until 10 has_got /cache/read 2
	ctl put conf/app setting
	wait $watcher
	rm -r "$(value 1 conf)"
	ctl put conf secret
	expect_status 125 far --token-file "$work/reader" get conf
	expect_status 125 far --token-file "$work/reader" get con
}

idle_workers_outlast_an_outage() {
	local pool
	in_new_dir
	ctl queue push pool first
	ctl queue run -j 2 -w "$SLOW" --ttl 1h pool -- "${UNTIL_GO[@]}" &
	pool=$!
	has_begun
	kill -STOP "$(node_pid 1)"
	# The outage lasts until a later command with the same -w has given up on the node's answer.
	expect_status 125 ctl lock run -w "$SLOW" witness true
	kill -CONT "$(node_pid 1)"
	ctl queue push pool second
	touch go
	wait $pool
	ctl queue wait -w $((10 * SLOW)) pool
}

a_dead_letter_that_keeps_failing_ends_the_worker() {
	local options
	in_new_dir
	ctl queue push letters job
	ctl queue run -n -D 1 letters -- false
	for options in "-D 1" -n "-n -d 0.01"; do
		# shellcheck disable=SC2086 # several words
		expect_status 125 timeout $((20 * SLOW)) coordctl queue run $options letters@dead -- false 2>said
		grep 'has failed again and keeps its place' said
	done
	expect_equal job "$(ctl queue run -n letters@dead -- cat)" "the dead letter"
}

a_pop_renews_for_a_slow_reader() {
	start_proxy
	head -c 100000 /dev/zero | ctl queue push --whole slow
	far queue pop --whole --ttl 1h slow | { wait_until 10 has_got /queue/renew 1 >&2 && wc -c >count; }
	expect_equal 100000 "$(cat count)" "the bytes"
	ctl queue wait -w $((10 * SLOW)) slow
}

run_cases \
	a_page_is_no_success \
	a_page_or_a_node_without_the_new_token_ends_no_command \
	a_page_ends_no_worker \
	a_pop_that_hangs_is_repeated_within_w \
	a_slow_result_is_sent_once_and_keeps_its_lease \
	a_change_is_sent_once \
	a_repeated_request_equals_its_first_try \
	a_lookup_that_hangs_holds_nothing_up \
	files_may_be_pipes_or_relative \
	a_rule_for_a_directory_lets_a_watcher_wait_for_it \
	idle_workers_outlast_an_outage \
	a_dead_letter_that_keeps_failing_ends_the_worker \
	a_pop_renews_for_a_slow_reader
