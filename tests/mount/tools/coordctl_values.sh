#!/usr/bin/env bash
# coordctl_values.sh - get, put, ls, rm and queue delete work without a mount, and the command of lock run writes its lock's value.
# shellcheck disable=SC2016 # inner shells expand the variables

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

far() { coordctl --url "$(url 2)" "$@"; }

prints() { expect_equal "$1" "$("${@:2}")" "output of ${*:2}"; } # TEXT COMMAND...

values_stay_whole() {
	in_new_dir
	{ printf '\0\xff\n' && head -c $((1500 * 1024 - 3)) /dev/urandom; } >bytes
	far put whole/bytes <bytes
	ctl get cache/whole/bytes | cmp - bytes
	expect_status 125 ctl get whole/bytes >/dev/full
	echo >>bytes
	expect_status 125 far put whole/bytes <bytes
	expect_status 125 far put whole/bytes <.
	head -c -1 bytes | cmp - <(if has_mounts; then cat "$cache/whole/bytes"; else ctl get whole/bytes; fi)
	far put whole/text -- $'-5\n'
	far get whole/text | cmp - <(echo -5)
	far put whole/text '' <bytes
	far get whole/text | cmp - /dev/null
}

# Checks V20.
put_warns_of_an_empty_input() {
	in_new_dir
	echo old | coordctl put piped 2>said
	[ ! -s said ]
	expect_failure sh -c 'false >out && coordctl put piped <out'
	prints old ctl get piped
	: | coordctl put piped 2>said
	grep 'warning: standard input had no bytes' said
	ctl get piped | cmp - /dev/null
	coordctl put piped '' 2>said
	[ ! -s said ]
}

a_version_is_a_condition() {
	local first second
	expect_status 1 far get if >"$work/out"
	test ! -s "$work/out"
	prints 0 far get --print-version if
	expect_status 3 far put --if-version 7 if a
	first=$(far put --if-version 0 --print-version if a)
	prints "$first" ctl get --print-version if
	expect_status 3 ctl put --if-version 0 if b
	second=$(ctl put --if-version "$first" --print-version if b)
	expect_status 3 far put --if-version "$first" if c
	expect_status 3 far rm --if-version "$first" if
	expect_status 3 far rm --if-version 0 if
	expect_status 2 far rm --if-version '' if
	far --json get if | jq -e --arg v "$second" '.value == "b" and .version == $v'
	if has_mounts; then echo 'not written back yet' >"$cache/if"; else ctl put if c; fi
	expect_status 3 far rm --if-version "$second" if
	far rm --if-version "$(far get --print-version if)" if
	expect_status 1 ctl get if
	expect_status 1 ctl rm if
}

# Of a write and a removal that name the same version, exactly one succeeds.
a_removal_takes_no_newer_value() {
	local version removed written
	for _ in {1..10}; do
		version=$(ctl put --print-version race old) removed=0 written=0
		ctl_on 2 rm --if-version "$version" race &
		ctl put --if-version "$version" race new || written=$?
		wait $! || removed=$?
		case $removed$written in
		03) expect_status 1 ctl get race ;;
		30) prints new ctl get race ;;
		*) fail "rm has ended with $removed, and put with $written" ;;
		esac
	done
}

# Checks V20.
a_replaced_value_stays_whole_for_its_readers() {
	need_mounts
	local node name was
	for name in limit "$(printf 'é%.0s' {1..127})"; do
		ctl put --replace "kept/$name" 100
		chmod 640 "$cache/kept/$name"
		[ "$(id -u)" != 0 ] || chown 1234:5678 "$cache/kept/$name"
		setfattr -n user.coordfs.ttl -v 1h "$cache/kept/$name"
		was=$(stat -c '%a %u %g' "$cache/kept/$name")
		for node in 1 2; do
			ctl put --replace "kept/$name" 100
			exec 3<"$(mnt $node)/cache/kept/$name"
			prints 3 stat -L -c %s /dev/fd/3
			ctl put --replace "kept/$name" 25000
			prints 100 dd bs=3 count=1 status=none <&3
			prints 25000 cat "$(mnt $node)/cache/kept/$name"
		done
		prints "$was" stat -c '%a %u %g' "$cache/kept/$name"
		prints 3600 getfattr --only-values -n user.coordfs.ttl "$cache/kept/$name"
		prints "$name" ctl ls kept
		ctl rm "kept/$name"
	done
}

a_replacement_keeps_to_versions() {
	local first second
	expect_status 3 far put --replace --if-version 7 swapped/v a
	first=$(far put --replace --if-version 0 --print-version swapped/v a)
	expect_status 3 ctl put --replace --if-version 0 swapped/v b
	second=$(ctl put --replace --if-version "$first" --print-version swapped/v b)
	prints "$second" far get --print-version swapped/v
	expect_status 3 far put --replace --if-version "$first" swapped/v c
	expect_status 125 far put --replace swapped c
	answers 400 '.message | contains("/cache/replace")' api 1 /cache/write -d '{"key":"swapped/v","value":"c","replace":true}'
	prints b ctl get swapped/v
}

# All plain replacements succeed. Of those that name one version, exactly one does.
replacements_at_once_leave_one_value() {
	local version i won
	local -a writers
	for _ in 1 2 3; do
		writers=()
		for i in 1 2 1 2; do
			ctl_on $i put --replace raced/v any &
			writers+=($!)
		done
		for i in "${writers[@]}"; do wait "$i"; done
		version=$(ctl get --print-version raced/v)
		won=$(for i in 1 2 3 4; do
			{ ! ctl_on $((i % 2 + 1)) put --replace --if-version "$version" raced/v $i || echo $i; } &
		done)
		prints "$won" ctl get raced/v
	done
	wait_until 10 eval '[ "$(ctl ls raced)" = v ]'
}

rm_takes_only_the_name() {
	need_mounts
	ctl put names/sub/value x
	ln -s sub/value "$cache/names/link"
	prints x far get names/link
	ctl rm names/link
	prints x far get names/sub/value
	expect_status 125 ctl rm names/sub
	expect_status 125 ctl get names/sub
	expect_status 1 ctl rm names/none/value
	ctl rm names/sub/value
	ctl rm names/sub
	prints '' ls "$cache/names"
}

lists() { expect_equal "$1" "$("${@:2}" | paste -s -d ' ')" "output of ${*:2}"; } # NAMES COMMAND...

ls_lists_names_and_keys() {
	need_mounts
	local key way
	for key in app/b app/sub/c app/a app/subway apple; do
		ctl put "listed/$key" x
	done
	ln -s a "$cache/listed/app/link"
	mkdir "$cache/listed/empty"
	for way in ctl far; do
		lists "app/ apple empty/" $way ls listed
		lists "a b link sub/ subway" $way ls cache/listed/app/
		lists "listed/app/a listed/app/b listed/app/link listed/app/sub/ listed/app/sub/c listed/app/subway" $way ls -R listed/app
		lists "listed/app/sub/c listed/app/subway" $way ls --prefix listed/app/su
		lists "listed/app/sub/c" $way ls --prefix listed/app/sub/
		lists "listed/apple listed/app/sub/c" $way ls listed/apple listed/empty listed/app/sub
	done
	ctl ls | grep -x listed/
	ctl ls / | grep -x listed/
	ctl ls --prefix lis | grep -x listed/apple
	lists '"value" "value" "link" "directory" "value"' jq .type <(ctl --json ls listed/app)
	far ls --json listed/apple | jq -e --arg v "$(ctl get --print-version listed/apple)" '.key == "listed/apple" and .version == $v'
	expect_no_output "an empty directory" coordctl ls listed/empty
	expect_status 1 ctl ls --prefix listed/x
	expect_status 1 ctl ls listed/appl listed/apple >"$work/out"
	prints listed/apple cat "$work/out"
	expect_status 125 ctl ls listed//app
}

ls_prints_odd_names_as_text() {
	need_mounts
	mkdir "$cache/odd"
	(cd "$cache/odd" && touch -- -n 'a b' $'c\n\e[2J' é ÿ $'\xff')
	ctl ls odd | diff - <(printf '%s\n' -n 'a b' '"c\u000a\u001b[2J"' é ÿ '"\u00ff"')
	ctl --json ls odd | jq -e -s '.[2].key == "odd/c\n\u001b[2J" and map(.not_utf8) == [null, null, null, null, null, true]'
	expect_status 1 ctl ls $'odd/\e[2J' 2>"$work/out"
	grep -F '"odd/\u001b[2J": there is no' "$work/out"
}

# The commands take cache/ off a key, so the key cache/twin would name another value.
ls_prints_keys_that_name_the_same_value() {
	local key
	ctl put twin outer
	ctl put cache/cache/twin inner
	lists twin ctl ls cache/cache/
	for key in "$(ctl ls --prefix cache)" "$(ctl ls -R cache)" "$(ctl --json ls cache | jq -r .key)"; do
		prints inner ctl get "$key"
	done
	ctl rm "$key"
	prints outer ctl get twin
	ctl rm cache/cache
}

a_write_does_not_ignore_ephemeral() {
	answers 400 '.message | contains("/cache/hold")' api 1 /cache/write -d '{"key":"e","value":"1","ephemeral":true}'
	answers 400 '.error == "unknown_field"' api 1 /cache/add -d '{"key":"e","ephemeral":true}'
	expect_status 1 ctl get e
	answers 200 .version api 1 /cache/write -d '{"key":"e","value":"1","ephemeral":false}'
}

an_ephemeral_value_is_not_replaced() {
	coordctl value run alive/n1 old -- sleep infinity &
	wait_until 10 ctl get alive/n1
	expect_status 125 ctl put --replace alive/n1 new 2>"$work/said"
	grep 'is ephemeral' "$work/said"
	prints old ctl get alive/n1
	kill $!
	wait_until 10 eval '! ctl get alive/n1'
}

a_queue_is_deleted_with_its_dead_letters() {
	far queue push old bad good
	expect_status 65 far queue run -1 -D 65 old -- sh -c 'exit 65'
	answers 400 '.error == "bad_field"' api 2 /queue/delete -d '{"queue_name":"old","id":"1"}'
	far queue delete old
	expect_status 1 far queue delete old
	expect_status 1 ctl queue delete old@dead
}

# Whatever way the lock was taken, the options of `lock run` need not be repeated, and the next holder finds no value.
a_leader_publishes_its_address() {
	need_mounts
	local option
	in_new_dir
	for option in "--url=$(url 2),$(url 1)" "--socket=$cluster/node2/http.sock"; do
		ctl lock run "$option" leader -- sh -c 'coordctl lock write a:80 && coordctl lock read leader && cat "$0"' "$(lock 1 leader)" >seen
		prints a:80a:80 cat seen
	done
	coordctl lock run leader -- sh -c 'coordctl lock write a:80; echo $$ >pid; until [ -e go ]; do sleep 0.05; done' &
	has_begun
	prints a:80 far lock read leader
	ctl_on 2 lock run leader -- sh -c 'coordctl lock read leader; echo $?' >seen &
	wait_until 10 waiters_are 1 leader 1
	touch go
	wait $!
	prints 1 cat seen
	printf '\0\xff' >bytes
	ctl lock run --max 2 slots -- sh -c 'coordctl lock write && coordctl lock read "$COORDFS_LOCK"' <bytes >seen
	cmp seen bytes
	head -c 4097 /dev/zero | expect_status 125 ctl lock run leader -- coordctl lock write
}

the_command_writes_the_file_of_its_lock() {
	need_mounts
	prints $'bc\nd\nb' ctl lock run file -- bash -ec 'echo a >"$0"; echo bc >"$0"; echo d >>"$0"; cat "$1"
		python3 -c "import os, sys; os.truncate(sys.argv[1], 1)" "$0"; cat "$1"' "$(lock 1 file)" "$(lock 2 file)"
}

only_the_holder_writes() {
	need_mounts
	in_new_dir
	coordctl lock run only -- sh -c 'echo mine >"$0"; env | grep ^COORDFS_LOCK >variables; echo $$ >pid; exec sleep 600' "$(lock 1 only)" &
	has_begun
	expect_failure sh -c 'echo other >"$0"' "$(lock 1 only)"
	expect_failure ctl lock run another -- sh -c 'echo other >"$0"' "$(lock 1 only)"
	expect_status 125 ctl lock run another -- env COORDFS_LOCK=only coordctl lock write other
	expect_status 2 ctl lock write other
	prints mine far lock read only
	kill $!
	mapfile -t former <variables
	expect_status 125 ctl lock run only -- env "${former[@]}" coordctl lock write late
	expect_status 125 ctl lock run -s only -- coordctl lock write shared
	expect_failure ctl lock run -s only -- sh -c 'echo shared >"$0"' "$(lock 1 only)"
}

the_value_leaves_the_record_of_a_job_alone() {
	need_mounts
	in_new_dir
	for _ in 1 2; do
		ctl lock run --once-per week weekly -- sh -ec 'coordctl lock write a; echo b >"$0"; date +%V >>ran' "$(lock 1 weekly)"
	done
	prints '' uniq -d ran # a week may have ended
}

the_holder_writes_after_a_takeover() {
	need_mounts
	in_new_dir
	coordctl lock run kept -- sh -ec 'echo $$ >pid; until [ -e go ]; do sleep 0.05; done
		coordctl lock write a; until echo b >>"$0"; do sleep 0.05; done; coordctl lock read kept' "$(lock 1 kept)" >seen &
	has_begun
	ctl restart
	touch go
	wait_until 10 lines_are seen ab
	wait $!
}

listed_name() { ctl_on 2 --json lock list | jq -er --arg path "$1" '.locks[] | select(.path == $path) | .name'; } # PATH

a_lock_on_a_value_has_its_name() {
	need_mounts
	local key
	in_new_dir
	key=counters/$(printf 'n%.0s' {1..250})
	ctl put "$key" 1
	follow named 1
	hold_value 1 "$key"
	wait_until 10 listed_name "cache/$key"
	listed_name "cache/$key" | grep -x '/[0-9a-f]\{16\}'
	ctl lock list | grep " cache/$key\$"
	ctl --complete lock break cache/ | grep "cache/$key"
	expect_status 1 ctl lock break cache/counters
	expect_status 1 ctl lock break "cache/$key$(printf 'n%.0s' {1..3000})"
	expect_status 1 ctl lock break cache/
	expect_status 125 ctl lock break "$cache/$key" 2>said
	grep "give only cache/$key" said
	ctl_on 2 lock break "cache/$key"
	expect_status 143 wait "$holder"
	flock -w $((10 * SLOW)) "$(mnt 2)/cache/$key" true
	wait_until 10 saw named ".event == \"lock.forced\" and .path == \"cache/$key\""
	saw named ".event == \"lock.lost\" and .path == \"cache/$key\" and .command == \"flock\""
	grep "lock.forced .*path=.\?cache/counters/n" "$cluster/node2/coordd.log"
	grep "fs.lost .*path=.\?cache/counters/n" "$cluster/node1/coordd.log"
}

a_lock_without_a_public_key_is_broken_by_its_number() {
	need_mounts
	local number
	mkdir -m 700 "$cache/private"
	hold_value 1 private/secret
	wait_until 10 listed_name cache/private/secret
	number=$(listed_name cache/private/secret)
	jq -e --arg name "$number" '.locks[] | select(.name == $name) | has("path") | not' "$(mnt 1)/status/locks"
	rm "$cache/private/secret"
	ctl lock list | grep " $number\$"
	ctl lock break "$number"
	expect_status 143 wait "$holder"
}

the_event_names_the_node_that_broke_the_lock() {
	need_mounts
	in_new_dir
	follow forced 1
	coordctl lock run stuck -- sh -c 'echo $$ >pid; exec sleep 600' &
	has_begun
	ctl_on 2 lock break stuck
	wait_until 10 saw forced '.event == "lock.forced"'
	saw forced ".event == \"lock.forced\" and .node == $(id_of 2) and .holders[0].node == $(id_of 1)"
}

cache=$(mnt 1)/cache

cluster_up 2 --ttl 20s
run_cases \
	values_stay_whole \
	put_warns_of_an_empty_input \
	a_version_is_a_condition \
	a_removal_takes_no_newer_value \
	a_replaced_value_stays_whole_for_its_readers \
	a_replacement_keeps_to_versions \
	replacements_at_once_leave_one_value \
	rm_takes_only_the_name \
	ls_lists_names_and_keys \
	ls_prints_odd_names_as_text \
	ls_prints_keys_that_name_the_same_value \
	a_write_does_not_ignore_ephemeral \
	an_ephemeral_value_is_not_replaced \
	a_queue_is_deleted_with_its_dead_letters \
	a_leader_publishes_its_address \
	the_command_writes_the_file_of_its_lock \
	only_the_holder_writes \
	the_value_leaves_the_record_of_a_job_alone \
	a_lock_on_a_value_has_its_name \
	a_lock_without_a_public_key_is_broken_by_its_number \
	the_event_names_the_node_that_broke_the_lock \
	the_holder_writes_after_a_takeover
