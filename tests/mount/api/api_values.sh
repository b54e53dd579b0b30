#!/usr/bin/env bash
# api_values.sh - shared values over HTTP: all clients see a change at once.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

read_value() { api "$1" /cache/read -d "{\"key\":\"$2\"${3:+,$3}}"; } # NODE KEY [FIELDS]

write_value() { # NODE KEY VALUE [FIELDS]
	api "$1" /cache/write -d "{\"key\":\"$2\",\"value\":\"$3\"${4:+,$4}}"
}

a_write_is_seen_on_every_node() {
	local i node
	answers 404 '.error == "not_found"' read_value 2 seen
	for i in 1 2 3 4 5 6; do
		node=$((i % 3 + 1))
		answers 200 .version write_value $node seen "value $i"
		for node in 1 2 3; do
			answers 200 ".value == \"value $i\"" read_value $node seen
		done
	done
}

a_write_to_a_link_changes_neither_link_nor_target() {
	post_body 1 /cache/write '{"key":"linked/target","value":"1"}'
	ln -s target "$(mnt 1)/cache/linked/link"
	answers 409 '.error == "symlink"' post 1 /cache/write '{"key":"linked/link","value":"2"}'
	answers 409 '.error == "symlink"' post 1 /cache/add '{"key":"linked/link"}'
	expect_equal "target 1" "$(readlink "$(mnt 1)/cache/linked/link") $(<"$(mnt 1)/cache/linked/target")" "the link and its target"
	rm -r "$(mnt 1)/cache/linked"
}

the_version_of_a_missing_value_replaces_nothing() {
	local key version

	for key in missing missing-dir/value; do
		version=$(read_value 1 $key | head -n 1 | jq .version)
		answers 200 .version write_value 2 $key theirs
		answers 409 '.error == "stale"' write_value 1 $key mine "\"version\":$version"
		answers 200 '.value == "theirs"' read_value 1 $key
		answers 200 .version write_value 1 $key mine '"version":null'
	done
	answers 404 '.version == "0"' read_value 1 never '"not_version":"0","timeout":0.01'
}

# Text that fills a body, bytes that are no text, and names that JSON has to escape.
all_that_can_be_written_can_be_read() {
	python3 - "$(url 1)" "$(url 2)" <<-'PYTHON'
		import base64, json, random, sys, urllib.request
		def ask(url, **body):
		    text = json.dumps(body, separators=(",", ":")).encode()
		    return json.load(urllib.request.urlopen(urllib.request.Request(url, text)))
		room = (2 << 20) - len('{"key":"k","value":""}')
		values = [("k", b"x" * room), ("k", b"\1" * (room // 6)), ("k", random.randbytes(room * 3 // 4 - 30)), ("k", b"")]
		values += [("k", b"a\0b"), ("k", b"\xed\xa0\x80"), ("k", "\uffff\U0001f600".encode())]
		values += [(key, b"v") for key in ('a"\\\n\1', "\U0001f600@peek", "n" * 255, "/".join(["d" * 249] * 16))]
		for key, value in values:
		    if value.isascii() and b"\0" not in value:
		        ask(sys.argv[1] + "/cache/write", key=key, value=value.decode())
		    else:
		        ask(sys.argv[1] + "/cache/write", key=key, value=base64.b64encode(value).decode(), encoding="base64")
		    for follow in False, True:
		        got = ask(sys.argv[2] + "/cache/read", key=key, follow=follow)
		        assert value == (base64.b64decode if "encoding" in got else str.encode)(got["value"]), (key, len(value))
	PYTHON
	head -c $((2 * 1024 * 1024 + 1)) /dev/zero >"$(mnt 1)/cache/k"
	answers 413 '.error == "too_big"' read_value 2 k
}

# Checks V21.
a_write_may_ask_for_a_version() {
	local version
	version=$(write_value 1 counted 1 | head -n 1 | jq -r .version)
	answers 200 .version write_value 2 counted 2 "\"version\":\"$version\""
	answers 409 '.error == "stale"' write_value 3 counted 3 "\"version\":\"$version\""
	answers 409 '.error == "stale"' write_value 3 nowhere 3 "\"version\":\"$version\""
	answers 200 '.value == "2"' read_value 3 counted
}

is_there() { [ "$(read_value "$1" "$2" | tail -n 1)" = 200 ]; } # NODE KEY

is_away() { ! is_there "$@"; }

a_value_may_have_an_end() {
	write_value 1 brief x '"ttl":0.5'
	write_value 1 kept x '"ttl":0.5'
	write_value 2 kept y '"ttl":0'
	answers 400 .error write_value 2 kept y '"ttl":-1'
	wait_until 20 is_away 3 brief
	is_there 3 kept
}

a_value_may_be_private() {
	write_value 1 private x '"mode":"0600"'
	expect_equal 600 "$(stat -c %a "$(mnt 2)/cache/private")" "the mode"
	write_value 2 open x
	answers 200 .version write_value 3 open y '"mode":"0640"'
	expect_equal 640 "$(stat -c %a "$(mnt 2)/cache/open")" "the new mode"
	(umask 0 && echo x >"$(mnt 1)/cache/theirs")
	answers 403 .error write_value 1 theirs y '"mode":"0600"'
	answers 400 .error write_value 1 private x '"mode":"640"'
	answers 400 .error write_value 1 private x '"mode":"0888"'
}

# Each client adds one, and retries if the value has changed meanwhile; no increment may be lost.
increments_from_all_nodes_add_up() {
	local node worker workers=()
	answers 200 .version write_value 1 sum 0
	cat >"$work/add.py" <<-'PYTHON'
		import json, sys, urllib.error, urllib.request
		def ask(path, **body):
		    request = urllib.request.Request(sys.argv[1] + path, json.dumps(body).encode())
		    return json.load(urllib.request.urlopen(request))
		for _ in range(20):
		    while True:
		        now = ask("/cache/read", key="sum")
		        try:
		            ask("/cache/write", key="sum", value=str(int(now["value"]) + 1), version=now["version"])
		            break
		        except urllib.error.HTTPError as error:
		            assert error.code == 409, error.read()
	PYTHON
	for node in 1 2 3; do
		python3 "$work/add.py" "$(url $node)" &
		workers+=($!)
	done
	for worker in "${workers[@]}"; do
		wait "$worker"
	done
	answers 200 '.value == "60"' read_value 1 sum
}

# Three clients, each on a node of its own, want to be the first: one is, and its value stays.
a_value_is_created_once() {
	local round node
	for round in {1..20}; do
		for node in 1 2 3; do
			write_value $node "first/$round" "$node" '"version":"0"' >"$work/created$node" &
		done
		wait
		expect_equal "1 200 2 409" "$(tail -qn 1 "$work"/created? | sort | uniq -c | xargs)" "round $round"
		node=$(grep -lx 200 "$work"/created?)
		answers 200 ".value == \"${node: -1}\"" read_value 1 "first/$round"
	done
	answers 409 '.error == "stale"' write_value 2 first/1 x '"version":0'
	: >"$(mnt 1)/cache/by-shell"
	answers 409 '.error == "stale"' write_value 2 by-shell x '"version":"0"'
}

add_to() { api "$1" /cache/add -d "{\"key\":\"$2\"${3:+,$3}}"; } # NODE KEY [FIELDS]

additions_from_all_nodes_add_up() {
	local i
	for i in {1..10}; do
		curl -s -Z --parallel-immediate -m $((30 * SLOW)) -o /dev/null -d '{"key":"visits/all"}' \
			"http://127.0.0.1:[$((port + 16))-$((port + 18))]/cache/add#[1-4]"
	done
	answers 200 '.value == "120"' read_value 2 visits/all
	answers 200 '.value == "20"' add_to 3 visits/all '"by":-100'
	answers 409 '.error == "stale"' add_to 2 visits/all '"version":"1"'
	answers 409 '.error == "no_number"' add_to 2 seen
}

a_number_keeps_its_line_end() {
	echo 7 >"$(mnt 1)/cache/line"
	chmod 666 "$(mnt 1)/cache/line"
	answers 200 '.value == "8"' add_to 2 line
	expect_equal "8" "$(cat "$(mnt 3)/cache/line")" "the number"
	expect_equal 2 "$(stat -c %s "$(mnt 3)/cache/line")" "its size"
}

a_read_waits_for_another_version() {
	local node version reader readers=()
	answers 404 '.error == "not_found"' read_value 1 wait/for/it '"not_version":"0","timeout":0.1'
	for node in 1 2 3; do
		answers 200 '.value == "come"' read_value $node wait/for/it '"not_version":"0"' &
		readers+=($!)
	done
	version=$(write_value 1 wait/for/it come | head -n 1 | jq -r .version)
	for reader in "${readers[@]}"; do
		wait "$reader"
	done
	answers 200 ".version == \"$version\"" read_value 2 wait/for/it "\"not_version\":\"$version\",\"timeout\":0.1"
	answers 200 '.value == "come"' read_value 2 wait/for/it '"not_version":"1"'
	answers 404 '.error == "not_found"' read_value 3 wait/for/it "\"not_version\":\"$version\"" &
	readers=($!)
	rm -r "$(mnt 2)/cache/wait"
	wait "${readers[0]}"
}

bytes_and_directories_are_fine() {
	answers 200 .version write_value 1 x/y/z '/wA=' '"encoding":"base64"'
	answers 200 '.value == "/wA=" and .encoding == "base64"' read_value 2 x/y/z
	answers 200 .version write_value 1 none ''
	answers 200 '.value == ""' read_value 3 none
	answers 409 '.error == "is_dir"' read_value 2 x/y
	answers 400 '.error == "bad_field"' read_value 2 x/../y
	answers 409 '.error == "stale"' write_value 1 unmade/y/z 1 '"version":"7"'
	answers 409 '.error == "stale"' add_to 1 unmade/y/z '"version":"7"'
	[ ! -e "$(mnt 1)/cache/unmade" ] || fail "a refused write has made a directory"
}

# All clients find that the directory is missing. curl does not send the part after #, which only makes the URLs differ.
many_may_write_into_a_new_directory_at_once() {
	local i
	for i in {1..10}; do
		curl -s -Z --parallel-immediate -m $((30 * SLOW)) -w '%{http_code}\n' -o /dev/null \
			-d "{\"key\":\"new$i/d/x\",\"value\":\"\"}" \
			"http://127.0.0.1:[$((port + 16))-$((port + 18))]/cache/write#[1-4]" >>"$work/written"
	done
	expect_equal "120 200" "$(sort "$work/written" | uniq -c | xargs)" "how many were answered what"
}

what_is_synced_outlives_its_node() {
	answers 200 .version write_value 3 synced old
	answers 200 '.value == "1"' add_to 3 drawn
	answers 200 '.value == "2"' add_to 3 drawn
	answers 200 .version write_value 3 synced safe
	mc kill 3
	answers 200 '.value == "3"' add_to 1 drawn
	answers 200 '.value == "safe"' read_value 1 synced
	mc start 3
}

cluster_up 3
run_cases \
	a_write_is_seen_on_every_node \
	a_write_to_a_link_changes_neither_link_nor_target \
	the_version_of_a_missing_value_replaces_nothing \
	all_that_can_be_written_can_be_read \
	a_write_may_ask_for_a_version \
	a_value_may_have_an_end \
	a_value_may_be_private \
	increments_from_all_nodes_add_up \
	a_value_is_created_once \
	additions_from_all_nodes_add_up \
	a_number_keeps_its_line_end \
	a_read_waits_for_another_version \
	bytes_and_directories_are_fine \
	many_may_write_into_a_new_directory_at_once \
	what_is_synced_outlives_its_node
