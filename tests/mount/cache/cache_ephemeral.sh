#!/usr/bin/env bash
# cache_ephemeral.sh - values that live as long as their maker: user.coordfs.ephemeral, /cache/hold and coordctl value run.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"

TTL_S=$((4 + SLOW))
cluster_up 3 --ttl "${TTL_S}s"

reads() { [ "$(cat "$(value "$1" "$2")")" = "$3" ]; } # NODE NAME TEXT

is_missing() { [[ $(cat "$(value "$1" "$2")" 2>&1) == *'No such file'* ]]; } # NODE NAME

is_unlisted() { [ -z "$(find "$(value "$1" '')" -maxdepth 1 -name "$2")" ]; } # NODE NAME

mark() { setfattr -n user.coordfs.ephemeral -v 1 /dev/fd/9; }

# serve WHO NODE NAME TEXT: starts a service that announces itself as the manual says.
serve() {
	(
		exec 9>"$(value "$2" "$3")"
		mark
		echo "$4" >&9
		exec sleep 1000
	) &
	process[$1]=$!
	wait_until 10 grep -qx sleep "/proc/$!/comm"
	wait_until 10 reads "$2" "$3" "$4"
}

is_alive() { ! is_gone "${process[$1]}"; } # WHO

# Returns when all nodes have looked at their makers again: each has removed a value of its own since.
a_pass_later() {
	local node
	for node in "$@"; do
		serve witness "$node" witness here
		drop witness
		wait_until 10 is_missing "$node" witness
	done
}

is_shown() { jq -e "any(.ephemeral[]; $2)" "$(mnt "$1")/status/cache"; } # NODE FILTER

# Checks V11.
a_value_goes_when_its_program_is_killed() {
	serve web 1 web 10.0.0.1
	reads 2 web 10.0.0.1
	expect_equal 1 "$(getfattr -n user.coordfs.ephemeral --only-values "$(value 2 web)")" "the attribute"
	wait_until 5 is_shown 3 ".key == \"web\" and .pid == ${process[web]} and .command != null"
	cp -a "$(value 2 web)" "$(value 2 copy)"
	drop web
	wait_until 10 is_missing 2 web
	wait_until 5 is_unlisted 3 web
	reads 3 copy 10.0.0.1
}

# Checks V11.
only_the_last_close_for_writing_counts() {
	exec 9>"$(value 1 last)"
	mark
	echo one >&9
	exec 7<"$(value 1 last)"
	exec 8>>"$(value 1 last)" 9>&-
	a_pass_later 1 8>&-
	reads 2 last one
	exec 8>&-
	wait_until 10 is_missing 2 last
	expect_equal one "$(cat <&7)" "what a reader keeps"
}

other_machines_never_read_it_empty() {
	exec 9>"$(value 1 slow)"
	mark
	is_missing 2 slow # waits until the value is not held back any more
	expect_equal 404 "$(post_status 2 /cache/read '{"key":"slow"}')" "a read by HTTP"
	wait_until 5 is_unlisted 2 slow
	echo full >&9
	reads 2 slow full
	exec 7<"$(value 2 slow)"
	exec 8>"$(value 1 slow)"
	is_missing 2 slow
	expect_equal full "$(cat <&7)" "what an open descriptor reads"
}

what_cannot_be_is_refused() {
	echo plain >"$(value 1 plain)"
	exec 9<"$(value 2 plain)"
	[[ $(mark 2>&1) == *'not permitted'* ]] || fail "set without a writer"
	exec 9>>"$(value 1 plain)"
	[[ $(setfattr -n user.coordfs.ephemeral -v 0 /dev/fd/9 2>&1) == *'Invalid argument'* ]] || fail "set to 0"
	mark
	[[ $(head -c 17K /dev/zero | dd bs=17K iflag=fullblock 2>&1 >&9) == *'too large'* ]] || fail "wrote 17 KiB"
	exec 9>"$(value 1 removed)"
	rm "$(value 1 removed)"
	[[ $(mark 2>&1) == *'No such file'* ]] || fail "set on a removed value"
}

names_and_bytes_change_as_for_any_value() {
	serve moved 1 moved.tmp first
	mv "$(value 2 moved.tmp)" "$(value 2 moved)"
	ln "$(value 2 moved)" "$(value 2 linked)"
	echo second >"$(value 3 moved)"
	serve removed 1 removed here
	rm "$(value 2 removed)"
	a_pass_later 1
	reads 1 linked second
	is_missing 2 removed
	drop moved
	wait_until 10 is_missing 2 moved
	wait_until 10 is_missing 2 linked
}

a_second_maker_keeps_its_value_when_the_first_ends() {
	local node
	for node in 1 2; do
		serve old 1 "twice$node" old
		serve new "$node" "twice$node" new
		drop old
		a_pass_later 1
		reads 3 "twice$node" new
		drop new
		wait_until 10 is_missing 3 "twice$node"
	done
}

the_first_maker_may_end_before_the_second_has_set_the_attribute() {
	serve old 1 late old
	exec 9>"$(value 2 late)"
	drop old
	wait_until 10 is_unlisted 1 late
	mark
	echo new >&9
	wait_until 10 reads 3 late new
	echo more >&9
	reads 3 late $'new\nmore'
	exec 9>&-
	wait_until 10 is_missing 3 late
}

a_second_start_that_fails_leaves_the_first_value() {
	local node
	serve old 1 failed old
	for node in 1 2; do
		: >"$(value "$node" failed)"
		wait_until 10 reads 3 failed old
		exec 9>"$(value "$node" failed)"
		is_missing 3 failed
		exec 9>&-
		wait_until 10 reads 3 failed old
		exec 8>"$(value "$node" failed)" 9>"$(value "$node" failed)"
		exec 8>&-
		exec 9>&-
		wait_until 10 reads 3 failed old
	done
	drop old
	wait_until 10 is_missing 3 failed
}

a_second_start_that_crashes_gives_the_first_its_bytes_back() {
	serve first 1 crashed first
	serve second 1 crashed second
	serve third 1 crashed third
	serve fourth 1 crashed fourth
	reads 2 crashed fourth
	drop second
	ctl_on 1 restart
	drop fourth
	wait_until 10 reads 2 crashed third
	drop third
	wait_until 10 reads 2 crashed first
	reads 1 crashed first
	echo update >"$(value 1 crashed)"
	a_pass_later 1
	reads 2 crashed update
}

the_first_maker_gets_the_name_back_when_the_second_ends() {
	serve old 1 back old
	serve new 2 back new
	drop new
	wait_until 10 reads 3 back old
}

it_survives_a_restart_and_a_kill_of_coordd() {
	outlast_kills 1
	serve web 1 stays here
	expect_equal 200 "$(post_status 1 /cache/hold '{"key":"held","client_id":"c","value":"too","ttl":3600}')" "hold"
	ctl_on 1 restart
	kill -KILL "$(node_pid 1)"
	mc start 1
	a_pass_later 1
	wait_until 10 reads 2 stays here
	wait_until 10 reads 2 held too
	is_alive web
	drop web
	expect_equal 200 "$(post_status 1 /cache/release '{"key":"held","client_id":"c"}')" "release"
	wait_until 10 is_missing 2 stays
	wait_until 10 is_missing 2 held
}

# Checks V11.
it_goes_with_a_silent_machine_and_returns_with_it() {
	local begin
	exec 9>"$(value 3 silent)"
	mark
	echo here >&9
	reads 2 silent here
	(
		until [ -e "$work/go" ]; do sleep 0.1; done
		echo again >&9
		exec sleep 1000
	) &
	process[web]=$!
	exec 9>&-
	mc pause 3
	begin=$(now_ms)
	wait_until 30 is_missing 2 silent
	note "gone after $(($(now_ms) - begin)) ms, with --ttl ${TTL_S}s"
	mc resume 3
	wait_until 30 reads 2 silent here
	touch "$work/go"
	wait_until 10 reads 1 silent $'here\nagain'
	is_alive web
	drop web
	wait_until 10 is_missing 2 silent
}

an_http_client_holds_it_under_a_lease() {
	local old='"key":"dir/http","client_id":"old"' new='"key":"dir/http","client_id":"new"'
	expect_equal 200 "$(post_status 1 /cache/hold "{$old,\"value\":\"1\",\"ttl\":3600}")" "the first hold"
	expect_equal 200 "$(post_status 1 /cache/hold "{$new,\"value\":\"2\",\"ttl\":3600}")" "the second hold"
	expect_equal 200 "$(post_status 1 /cache/release "{$old}")" "release"
	a_pass_later 1
	reads 2 dir/http 2
	is_shown 2 '.key == "dir/http" and .client == "new"'
	expect_equal 409 "$(post_status 2 /cache/renew "{$new}")" "a renewal at another node"
	expect_equal 200 "$(post_status 1 /cache/renew "{$new,\"ttl\":1}")" "renew"
	wait_until 10 is_missing 2 dir/http
	expect_equal 409 "$(post_status 1 /cache/renew "{$new}")" "a late renewal"
}

a_lease_of_the_cluster_holds_it_at_any_node() {
	local old='"key":"dir/leased","lease_id":"old"' new='"key":"dir/leased","lease_id":"new"'
	expect_equal 200 "$(post_status 1 /cache/hold "{$old,\"value\":\"1\",\"ttl\":\"2d\"}")" "the first hold"
	expect_equal 200 "$(post_status 2 /cache/renew "{$old}")" "a renewal at another node"
	jq -e '.ttl == 172800' "$work/answer"
	expect_equal 200 "$(post_status 2 /cache/hold "{$new,\"value\":\"2\",\"ttl\":3600}")" "the second hold"
	expect_equal 409 "$(post_status 3 /cache/renew "{$old}")" "a renewal of the replaced value"
	expect_equal 409 "$(post_status 3 /cache/release "{$old}")" "a release of the replaced value"
	expect_equal 200 "$(post_status 3 /lease/end '{"lease_id":"old"}')" "the end of the first lease"
	echo 3 >"$(value 3 dir/leased)"
	a_pass_later 1 2 3
	reads 1 dir/leased 3
	is_shown 2 '.key == "dir/leased" and (.client | test("^#[0-9]+$"))'
	expect_equal 200 "$(post_status 3 /cache/release "{$new}")" "release"
	is_missing 1 dir/leased
	expect_equal 409 "$(post_status 1 /cache/renew "{$new}")" "a renewal after the release"
	expect_equal 200 "$(post_status 3 /cache/hold "{$new,\"value\":\"4\"}")" "the third hold"
	expect_equal 200 "$(post_status 1 /cache/renew "{$new,\"ttl\":1}")" "a short renewal"
	wait_until 10 is_missing 2 dir/leased
}

a_lease_passes_it_back_to_a_program() {
	serve web 1 both program
	expect_equal 200 "$(post_status 1 /cache/hold '{"key":"both","lease_id":"both","value":"lease","ttl":3600}')" "hold"
	a_pass_later 1
	reads 2 both lease
	expect_equal 200 "$(post_status 2 /lease/end '{"lease_id":"both"}')" "the end of the lease"
	wait_until 10 reads 2 both program
}

with_a_url_coordctl_keeps_it_whichever_server_stops() {
	local urls node version
	[ -z "${COORDFS_ON_CLIENTS:-}" ] || skip "the servers are not the machines that this script stops"
	urls=$(printf 'http://127.0.0.1:%s,' $((port + 16)) $((port + 17)) $((port + 18)))
	coordctl --url "${urls%,}" value run --ttl $TTL_S far text -- sleep 1000 &
	process[job]=$!
	wait_until 10 reads 2 far text
	version=$(ctl get --print-version far)
	for node in 1 2; do
		mc stop $node
		a_pass_later 3
		mc start $node
		wait_until 30 reads $node far text
	done
	expect_equal "$version" "$(ctl get --print-version far)" "the version"
	rm "$(value 2 far)"
	wait_until 10 reads 2 far text
	drop job
	wait_until 10 is_missing 2 far
}

# A value that was removed and made again has another inode number.
with_a_url_it_stays_when_a_second_start_crashes() {
	local url=http://127.0.0.1:$((port + 16)) inode text
	coordctl --url "$url" value run --ttl 1h twice first -- sleep 1000 &
	process[job]=$!
	wait_until 10 reads 2 twice first
	inode=$(stat -c %i "$(value 2 twice)")
	for text in first second; do
		expect_status 7 ctl --url "$url" value run twice $text -- sh -c 'exit 7'
		a_pass_later 1 2 3
		wait_until 10 reads 2 twice first
		expect_equal "$inode" "$(stat -c %i "$(value 2 twice)")" "the inode after a start with '$text'"
	done
	drop job
	wait_until 10 is_missing 2 twice
}

a_standby_keeps_it_for_the_lease_that_has_lost_it() {
	local hold='"key":"standby","standby":true,"ttl":3600' id
	for id in ended living crashed; do
		expect_equal 200 "$(post_status 1 /cache/hold "{$hold,\"lease_id\":\"$id\",\"value\":\"$id\"}")" "the hold of $id"
		[ $id != living ] || expect_equal 200 "$(post_status 1 /lease/end '{"lease_id":"ended"}')" "the end of the first lease"
	done
	hold+=',"lease_id":"living","value":"again","version":"0"'
	expect_equal 409 "$(post_status 2 /cache/hold "{$hold}")" "a hold beside a living lease"
	expect_equal 200 "$(post_status 1 /lease/end '{"lease_id":"crashed"}')" "the end of the last lease"
	a_pass_later 1 2 3
	reads 3 standby crashed
	expect_equal 200 "$(post_status 2 /cache/hold "{$hold}")" "a hold after its end"
	reads 3 standby again
	expect_equal 200 "$(post_status 3 /cache/hold '{"key":"standby","standby":true,"lease_id":"last","value":"last"}')" "hold"
	for id in last living; do
		expect_equal 200 "$(post_status 1 /lease/end "{\"lease_id\":\"$id\"}")" "the end of $id"
	done
	wait_until 10 is_missing 2 standby
	expect_equal 400 "$(post_status 1 /cache/hold '{"key":"standby","standby":true,"client_id":"c","value":"x"}')" "with a client_id"
}

coordctl_keeps_it_around_a_command() {
	expect_status 7 ctl --url "http://127.0.0.1:$((port + 16))" value run job text -- sh -c "grep -qx text '$(value 2 job)' && exit 7"
	wait_until 10 is_missing 2 job
	coordctl value run --ttl 1h cache/job text -- sleep 1000 &
	process[job]=$!
	wait_until 10 reads 2 job text
	rm "$(value 2 job)"
	wait_until 10 reads 2 job text
	drop job
	wait_until 10 is_missing 2 job
}

# The Nth check runs line N of `results`, which it waits for.
results() { printf '%s\n' "$@" >>results; } # COMMAND...

all_checks_have_run() { has_lines_at_least checks $(($(wc -l <results) + 1)); }

coordctl_keeps_it_only_while_the_check_succeeds() {
	local version
	in_new_dir
	touch checks results
	# shellcheck disable=SC2016 # the check's shell expands it
	coordctl value run --check 'echo >>checks; until r=$(sed -n "$(wc -l <checks)p" results | grep .); do sleep 0.1; done; $r' \
		--check-interval 10ms --check-timeout 1h checked text -- sleep 1000 2>said &
	process[job]=$!
	results false
	wait_until 10 all_checks_have_run
	is_missing 2 checked
	results true
	wait_until 10 reads 2 checked text
	version=$(ctl get --print-version checked)
	results false false true false false
	wait_until 10 all_checks_have_run
	a_pass_later 1
	expect_equal "$version" "$(ctl get --print-version checked)" "the version after two failures in a row"
	results false
	wait_until 10 is_missing 2 checked
	grep 'withheld.*exit status 1$' said
	results true
	wait_until 10 reads 2 checked text
	is_alive job
	drop job
	wait_until 10 is_missing 2 checked
	expect_status 125 "$BUILD/coordctl" --socket "$work/none" value run --check true checked text -- true
}

a_check_that_hangs_fails_and_is_killed() {
	in_new_dir
	# shellcheck disable=SC2016 # the check's shell expands it
	coordctl value run --check '[ ! -e hangs ] || { sleep 1000 & echo $! >>hangs; wait; }' --check-interval 100ms --check-failures 1 \
		--check-timeout $((1 + SLOW / 4)) hanging text -- sleep 1000 2>said &
	process[job]=$!
	wait_until 10 reads 2 hanging text
	touch hangs
	wait_until 10 is_missing 2 hanging
	grep -e --check-timeout said
	wait_until 10 has_lines_at_least hangs 2
	is_gone "$(head -n 1 hangs)"
	drop job
	wait_until 10 is_gone "$(tail -n 1 hangs)"
}

coordctl_writes_it_again_after_a_stop_of_coordd() {
	coordctl value run stopped text -- sleep 1000 &
	process[job]=$!
	wait_until 10 reads 2 stopped text
	mc stop 1
	wait_until 30 is_missing 2 stopped
	mc start 1
	wait_until 30 reads 2 stopped text
	is_alive job
}

coordctl_writes_it_again_if_its_directory_goes_while_its_machine_is_silent() {
	coordctl value run emptied/here text -- sleep 1000 &
	wait_until 10 reads 2 emptied/here text
	mc pause 1
	wait_until 30 is_missing 2 emptied/here
	rmdir "$(value 2 emptied)"
	mc resume 1
	wait_until 30 reads 2 emptied/here text
}

its_own_machine_hears_of_it() {
	command -v inotifywait || skip "no inotifywait"
	in_new_dir
	mkdir "$(value 1 watched)"
	inotifywait -m -e close_write --format %f "$(value 1 watched)" >heard 2>said &
	wait_until 10 grep established said
	serve web 1 watched/file here
	wait_until 10 grep -x file heard
	coordctl value run watched/run here -- sleep 1000 &
	wait_until 10 grep -x run heard
}

a_file_that_is_moved_onto_it_is_permanent() {
	serve web 1 replaced old
	echo new >"$(value 2 replaced.tmp)"
	mv "$(value 2 replaced.tmp)" "$(value 2 replaced)"
	drop web
	a_pass_later 1
	reads 3 replaced new
}

losses() { grep -c session.lost "$cluster/node1/coordd.log" || true; }

has_lost_more_than() { [ "$(losses)" -gt "$1" ]; } # COUNT

versions() { ctl get --print-version outage1 && ctl get --print-version outage2 && ctl get --print-version outage3; }

# Checks V11.
it_stays_through_an_outage_of_the_servers() {
	local before lost
	[ -z "${COORDFS_ON_CLIENTS:-}" ] || skip "the servers are not the machines that this script pauses"
	serve one 1 outage1 here
	serve two 2 outage2 here
	"$BUILD/coordctl" --socket "$cluster/node3/http.sock" value run --ttl $((TTL_S / 2)) outage3 here -- sleep 1000 &
	wait_until 10 reads 1 outage3 here
	before=$(versions)
	lost=$(losses)
	mc pause 2
	mc pause 3
	wait_until 30 has_lost_more_than "$lost"
	mc resume 2
	mc resume 3
	a_pass_later 1 2 3
	expect_equal "$before" "$(versions)" "the versions"
}

a_restored_cluster_does_not_have_it() {
	[ -z "${COORDFS_ON_CLIENTS:-}${COORDFS_STORE:-}" ] || skip "the backup is a server's, with the bytes"
	echo 'lasting bytes' | dd of="$(value 1 lasting)" conv=fsync
	serve web 1 passing 'passing bytes'
	reads 2 passing 'passing bytes'
	ctl backup "$work/backup"
	ctl restore --dir "$work/restored" --listen "127.0.0.1:$((port + 9))" "$work/backup"
	grep -rq 'lasting bytes' "$work/restored"
	expect_status 1 grep -rq 'passing bytes' "$work/restored"
}

run_cases \
	a_value_goes_when_its_program_is_killed \
	only_the_last_close_for_writing_counts \
	other_machines_never_read_it_empty \
	what_cannot_be_is_refused \
	names_and_bytes_change_as_for_any_value \
	a_second_maker_keeps_its_value_when_the_first_ends \
	the_first_maker_may_end_before_the_second_has_set_the_attribute \
	a_second_start_that_fails_leaves_the_first_value \
	a_second_start_that_crashes_gives_the_first_its_bytes_back \
	the_first_maker_gets_the_name_back_when_the_second_ends \
	it_survives_a_restart_and_a_kill_of_coordd \
	it_goes_with_a_silent_machine_and_returns_with_it \
	an_http_client_holds_it_under_a_lease \
	a_lease_of_the_cluster_holds_it_at_any_node \
	a_lease_passes_it_back_to_a_program \
	with_a_url_coordctl_keeps_it_whichever_server_stops \
	with_a_url_it_stays_when_a_second_start_crashes \
	a_standby_keeps_it_for_the_lease_that_has_lost_it \
	coordctl_keeps_it_around_a_command \
	coordctl_keeps_it_only_while_the_check_succeeds \
	a_check_that_hangs_fails_and_is_killed \
	coordctl_writes_it_again_after_a_stop_of_coordd \
	coordctl_writes_it_again_if_its_directory_goes_while_its_machine_is_silent \
	its_own_machine_hears_of_it \
	a_file_that_is_moved_onto_it_is_permanent \
	it_stays_through_an_outage_of_the_servers \
	a_restored_cluster_does_not_have_it
