#!/usr/bin/env bash
# api_commit.sh - several values in one step, over HTTP: at servers and at a client, with large values in Redis.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/redis.sh
. "$SOURCE/tests/lib/redis.sh"

commit() { post "$1" /cache/commit "$2"; } # MACHINE BODY

done_by() { post_body "$1" /cache/commit "$2"; } # MACHINE BODY

n_values() { post_body 1 /cache/list '{}' >/dev/null && jq .values "$(mnt 1)/status/cache"; }

values_are() { [ "$(n_values)" = "$1" ]; } # COUNT

# Checks V38.
a_transfer_needs_the_versions_that_were_read() {
	local first body
	first=$(done_by 1 '{"if":[{"key":"bank/a","version":"0"}],"write":[{"key":"bank/a","value":"100"},{"key":"bank/draft","value":""}]}' |
		jq '.versions[0].version')
	body='{"if":[{"key":"bank/a","version":'$first'},{"key":"bank/b","version":"0"}],
		"write":[{"key":"bank/a","value":"90"},{"key":"bank/b","value":"10"}],"remove":[{"key":"bank/draft"},{"key":"bank/none"}]}'
	done_by c1 "$body" >"$work/done"
	answers 409 ".error == \"stale\" and .versions == $(jq -c .versions "$work/done")" commit 2 "$body"
	expect_equal "90 10" "$(<"$(value 3 bank/a)") $(<"$(value 3 bank/b)")" "the accounts"
	absent "$(value 3 bank/draft)"
	answers 200 '.versions == []' commit 3 "{\"if\":$(jq -c .versions "$work/done")}"
	echo 91 >"$(value 2 bank/a)"
	answers 409 '.error == "stale"' commit 3 "{\"if\":$(jq -c .versions "$work/done")}"
}

# Checks V8, V38, V44.
a_version_does_not_fit_another_value_that_gets_the_key() {
	local by old
	for by in commit mount; do
		done_by 1 '{"write":[{"key":"swap/live/v","value":"a"},{"key":"swap/next/v","value":"b"}]}'
		[ $by = commit ] || echo x | tee -a "$(value 1 swap)"/{live,next}/v
		old=$(post_body 1 /cache/read '{"key":"swap/live/v"}' | jq -e .version)
		(cd "$(value 2 swap)" && mv live was && mv next live && mv was next)
		answers 409 '.error == "stale"' post 3 /cache/write "{\"key\":\"swap/live/v\",\"value\":\"c\",\"version\":$old}"
		answers 409 '.error == "stale"' commit 3 "{\"if\":[{\"key\":\"swap/live/v\",\"version\":$old}]}"
	done
}

# Checks V38.
a_commit_may_need_its_lock() {
	local former token body='{"if_lock":{"lock_id":"deploy","lease_id":"job-7"},"write":[{"key":"deployed","value":"1"}]}'
	answers 409 '.error == "not_held"' commit 1 "$body"
	post_body 1 /lock/acquire '{"lock_id":"other","lease_id":"job-7","ttl":600}'
	post_body 1 /lock/acquire '{"lock_id":"deploy","lease_id":"job-6","ttl":600}'
	answers 409 '.error == "not_held"' commit 2 "$body"
	answers 200 '.granted == false' post 1 /lock/acquire '{"lock_id":"deploy","lease_id":"job-7","timeout":0.1,"keep_place":true}'
	answers 409 '.error == "not_held"' commit 2 "$body"
	absent "$(value 3 deployed)"
	post_body 1 /lease/end '{"lease_id":"job-6"}'
	post_body 1 /lock/acquire '{"lock_id":"deploy","lease_id":"job-7","timeout":60}'
	answers 200 .versions commit c1 "$body"
	former=$(post_body 1 /lock/acquire '{"lock_id":"deploy","lease_id":"job-7"}' | jq .token)
	post_body 1 /lock/release '{"lock_id":"deploy","lease_id":"job-7"}'
	token=$(post_body 1 /lock/acquire '{"lock_id":"deploy","lease_id":"job-7","timeout":60}' | jq .token)
	answers 409 '.error == "not_held"' commit 2 "$(jq ".if_lock.token = $former" <<<"$body")"
	answers 200 .versions commit c1 "$(jq ".if_lock.token = $token" <<<"$body")"
	post_body 1 /lease/end '{"lease_id":"job-7"}'
}

# Checks V39.
values_are_replaced_as_by_mv_in_one_moment() {
	done_by 1 '{"write":[{"key":"app/a","value":"old","mode":"0640"},{"key":"app/was-file","value":""},{"key":"app/was-dir/x","value":""}]}'
	post_body 1 /history/set '{"key":"app","keep":600}'
	exec 5<"$(value 2 app/a)"
	ln "$(value 2 app/a)" "$(value 2 linked)"
	done_by 3 '{"write":[{"key":"app/a","value":"AAEC","encoding":"base64"},{"key":"app/now","type":"link","value":"a"},
		{"key":"app","type":"directory","mode":"0750"},{"key":"app/was-file/y","value":"y"},{"key":"app/was-dir","value":"z"}],
		"remove":[{"key":"app/was-dir"},{"key":"app/was-file"},{"key":"app/was-dir/x"}]}'
	expect_equal "old old" "$(cat <&5) $(<"$(value 1 linked)")" "the old file"
	expect_equal AAEC "$(base64 "$(value c1 app/now)")" "the new bytes"
	expect_equal "750 640 y z" "$(stat -c %a "$(value 3 app)") $(stat -c %a "$(value 3 app/a)") $(<"$(value 3 app/was-file/y)") $(<"$(value 3 app/was-dir)")" "the tree"
	answers 200 '[.changes[] | select(.key != "app/a" or .change != "attributes").time] | length == 7 and (unique | length) == 1' \
		post 2 /history/changes '{"key":"app"}'
}

what_does_not_fit_the_tree_changes_nothing() {
	local count names
	done_by 1 '{"write":[{"key":"tree/file","value":"1"},{"key":"tree/dir/x","value":"1"},{"key":"tree/link","type":"link","value":"dir"}]}'
	post_body 1 /cache/hold '{"key":"tree/held","client_id":"c","value":"1","ttl":600}'
	count=$(n_values)
	refused() { answers "$1" "$2" commit 2 "{\"write\":[{\"key\":\"tree/new\",\"value\":\"1\"}${3:+,$3}]${4:+,$4}}"; }
	refused 409 '.error == "is_dir" and .key == "tree/dir"' '{"key":"tree/dir","value":"1"}'
	refused 409 '.error == "not_dir" and .key == "tree/file"' '{"key":"tree/file/x","value":"1"}'
	refused 409 '.error == "not_dir" and .key == "tree/link"' '' '"remove":[{"key":"tree/link/x"}]'
	refused 409 '.error == "not_dir" and .key == "tree/link"' '' '"if":[{"key":"tree/link/x","version":"1"}]'
	refused 409 '.error == "ephemeral"' '{"key":"tree/held","value":"1"}'
	refused 409 '.error == "not_empty"' '' '"remove":[{"key":"tree/dir"}]'
	refused 400 '.error == "bad_field"' '{"key":"tree/new","value":"2"}'
	refused 400 '.error == "bad_field"' '{"key":"tree/d/x","value":"2"},{"key":"tree/d/x","value":"2"}'
	refused 400 '.field == "key"' '{"key":"tree/../x","value":"2"}'
	refused 400 '.field == "version"' '{"key":"tree/x","value":"2","version":"1"}'
	refused 400 '.field == "commit"' '' '"commit":null'
	refused 400 '.field == "token"' '' '"if_lock":{"lock_id":"deploy","lease_id":"job-7","token":null}'
	refused 400 '.field == "names"' '' '"if":[{"key":"tree/dir","version":"1","names":null}]'
	refused 400 '.field == "version"' '' '"if":[{"key":"tree/dir","version":null,"names":"1"}]'
	refused 400 '.field == "else"' '' '"else":[]'
	refused 400 '.error == "bad_json"' '{"key":"tree/x","value":{"a":"}"}}'
	refused 400 '.error == "bad_json"' '' '"if":[{"key":"a","version":"0"}'
	names=$(post_body 3 /cache/list '{"key":"tree/dir","details":true}' | jq .names)
	answers 200 .versions commit 2 "{\"if\":[{\"key\":\"tree/dir\",\"names\":$names}]}"
	mv "$(value 1 tree/dir/x)" "$(value 1 tree/dir/y)"
	refused 409 ".error == \"stale\" and .versions[0].names != $names" '' "\"if\":[{\"key\":\"tree/dir\",\"names\":$names}]"
	wait_until 10 values_are "$count"
	post_body 1 /cache/release '{"key":"tree/held","client_id":"c"}'
}

many() { jq -cn --arg dir "$1" "{write: [range($2; $3) | {key: \"\(\$dir)/\(.)\", value: tostring}]} + ${4:-{\}}" >"$work/body"; } # DIR FROM TO [OBJECT]

# Checks V40.
a_step_has_a_limit_and_a_new_directory_has_none() {
	local id
	many wide 0 3000 '{more: true}'
	id=$(done_by c1 "@$work/body" | jq .commit)
	absent "$(value 1 wide)"
	answers 409 '.error == "no_commit"' commit 2 "{\"commit\":$id}"
	many wide 3000 6000 "{commit: $id}"
	answers 200 '.versions | length == 3000' commit c1 "@$work/body"
	expect_equal 6000 "$(find "$(value c1 wide)" -type f | wc -l)" "the files"
	many wide 5000 6025
	answers 413 '.error == "too_big"' commit 1 "@$work/body"
	absent "$(value 2 wide/6024)"
	many wide 5001 6025
	answers 200 '.versions | length == 1024' commit 1 "@$work/body"
	expect_equal 6024 "$(<"$(value 2 wide/6024)")" "the last value"
}

# piece MACHINE NUMBER [ID]: stages that MiB of $work/large, and prints the id.
piece() {
	dd if="$work/large" bs=1M skip="$2" count=1 status=none | base64 -w 0 |
		jq -cR "{more: true, ${3:+commit: $3,} write: [{key: \"large\", offset: ($2 * 1048576), value: ., encoding: \"base64\"}]}" >"$work/body"
	done_by "$1" "@$work/body" | jq .commit
}

a_large_value_comes_in_pieces_and_goes_to_redis() {
	local machine id
	for machine in 1 c1; do
		head -c 2500000 /dev/urandom >"$work/large"
		id=$(piece $machine 2 "$(piece $machine 1 "$(piece $machine 0)")")
		done_by $machine "{\"commit\":$id}"
		cmp "$work/large" "$(value 2 large)"
		cmp "$work/large" "$(value c1 large)"
		wait_until 15 parts_are 611
	done
	rm "$(value 1 large)"
}

# Checks V40.
an_abort_and_a_crash_leave_nothing_staged() {
	local count id node
	head -c 100000 /dev/urandom >"$work/large"
	count=$(n_values)
	node=$(($(leader 1) % 3 + 1)) # an election would begin a sweep anyway
	id=$(piece $node 0)
	values_are $((count + 1))
	answers 200 .done commit $node "{\"commit\":$id,\"abort\":true}"
	wait_until 10 values_are "$count"
	id=$(piece $node 0)
	mc kill $node
	mc start $node
	wait_until 20 values_are "$count"
	answers 409 '.error == "no_commit"' commit $node "{\"commit\":$id}"
	wait_until 15 parts_are 0
}

a_change_of_tokens_ends_a_commit_in_parts() {
	local token id count
	count=$(n_values)
	token=$(post_body 1 /token/create/http '{"name":"team","role":"work"}' | jq -r .token)
	id=$(api 1 /cache/commit -H "Authorization: Bearer $token" -d '{"more":true,"write":[{"key":"late","value":"1"}]}' | head -n 1 | jq -e .commit)
	post_body 1 /token/create/http '{"name":"other","role":"work"}' >"$work/other"
	wait_until 10 values_are "$count"
	answers 409 '.error == "no_commit"' api 1 /cache/commit -H "Authorization: Bearer $token" -d "{\"commit\":$id}"
	absent "$(value 1 late)"
}

# Checks V37. The readers go through the keys in both directions.
readers_on_mounts_never_see_half_of_a_commit() {
	local i machine readers=()
	done_by 1 '{"write":[{"key":"pair/a","value":"0"},{"key":"pair/b","value":"0"}]}'
	for machine in 2 c1; do
		python3 - "$(value $machine pair)" <<-'PYTHON' &
			import itertools, pathlib, sys
			seen = 0
			for name in itertools.cycle("ab"):
			    now = int(pathlib.Path(sys.argv[1], name).read_text())
			    assert now >= seen, (name, now, seen)
			    seen = now
			    if seen == 60:
			        break
		PYTHON
		readers+=($!)
	done
	for i in {1..60}; do
		done_by $((i % 2 * 2 + 1)) "{\"write\":[{\"key\":\"pair/a\",\"value\":\"$i\"},{\"key\":\"pair/b\",\"value\":\"$i\"}]}"
	done
	wait "${readers[0]}"
	wait "${readers[1]}"
}

a_watcher_hears_that_files_are_made_and_written() {
	local machine wanted watchers=()
	done_by 1 '{"write":[{"key":"watched/a","value":"0"},{"key":"watched/b","value":"0"}]}'
	for machine in 1 2 c1; do
		inotifywait -m -e moved_to,delete,create,modify,close_write --format '%e %f' "$(value $machine watched)" \
			>"$work/events$machine" 2>"$work/ready$machine" &
		watchers+=($!)
		wait_until 10 grep established "$work/ready$machine"
	done
	done_by 1 '{"write":[{"key":"watched/sub/c","value":"1"}],"remove":[{"key":"watched/b"}]}'
	answers 200 .version post 1 /cache/replace '{"key":"watched/a","value":"1"}'
	wanted='CREATE,ISDIR sub;DELETE b;CREATE a;MOVED_TO a;MODIFY a;CLOSE_WRITE,CLOSE a'
	for machine in 1 2 c1; do
		wait_until 10 has_lines_at_least "$work/events$machine" 6
		expect_equal "$wanted" "$(paste -sd';' "$work/events$machine")" "the events on $machine"
	done
	kill "${watchers[@]}"
}

# Checks V39.
a_replacement_makes_one_entry_and_no_other_name() {
	done_by 1 '{"write":[{"key":"secrets/key","value":"old"}]}'
	post_body 1 /history/set '{"key":"secrets","keep":600}'
	answers 409 '.error == "stale"' post 2 /cache/replace '{"key":"secrets/key","value":"lost","version":"1"}'
	answers 200 .version post 2 /cache/replace '{"key":"secrets/key","value":"new"}'
	answers 200 '[.changes[] | [.key, .change]] == [["secrets/key", "replaced"]]' post 3 /history/changes '{"key":"secrets"}'
}

COORDFS_STORE=redis cluster_up 3
mc up --clients 1 >"$work/up.log"
run_cases \
	a_transfer_needs_the_versions_that_were_read \
	a_version_does_not_fit_another_value_that_gets_the_key \
	a_commit_may_need_its_lock \
	values_are_replaced_as_by_mv_in_one_moment \
	what_does_not_fit_the_tree_changes_nothing \
	a_large_value_comes_in_pieces_and_goes_to_redis \
	readers_on_mounts_never_see_half_of_a_commit \
	a_watcher_hears_that_files_are_made_and_written \
	a_replacement_makes_one_entry_and_no_other_name \
	a_step_has_a_limit_and_a_new_directory_has_none \
	a_change_of_tokens_ends_a_commit_in_parts \
	an_abort_and_a_crash_leave_nothing_staged
