#!/usr/bin/env bash
# api_waits.sh - a request that waits for an hour is answered as soon as its event has come, also among many others.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

# begin PATH FIELDS: node 1 has the request when this returns. Its answer goes to $work/answer.
begin() {
	rm -f "$work/sent"
	api 1 "$1" -d "{$2,\"timeout\":3600}" -v >"$work/answer" 2>"$work/sent" &
	waiting=$!
	wait_until 10 grep '^> POST' "$work/sent"
	api 1 /queue/wait -d '{"queue_name":"none"}' # catches up, as the other request does
}

ends_with() { # STATUS FILTER
	wait "$waiting"
	answers "$1" "$2" cat "$work/answer"
}

# The server spreads its connections over several daemons of libmicrohttpd.
each_of_many_requests_gets_its_own_answer() {
	python3 - "$((port + 16))" <<-'PYTHON'
		import http.client, json, sys
		def ask(path, **fields):
		    node = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]))
		    node.request("POST", path, json.dumps(fields))
		    return node
		def value(node):
		    return json.load(node.getresponse()).get("value")
		for size in (300, 150):
		    reads = [ask("/cache/read", key=f"{size}-{i % 3}", not_version="0", timeout=3600) for i in range(size)]
		    for key in (2, 0, 1):
		        value(ask("/cache/write", key=f"{size}-{key}", value=str(key)))
		        assert {value(read) for read in reads[key::3]} == {str(key)}
		    for read in reads:
		        read.close()
	PYTHON
}

watchers() { python3 "$(dirname "$0")/watchers.py" "$1" "$cluster/node1" "$(mnt 2)"; } # CASE

watchers_of_a_large_value_share_one_answer() { need_mounts && watchers crowd; }

a_watcher_wakes_only_when_its_own_path_changes() { need_mounts && watchers paths; }

a_client_that_hangs_up_at_once_keeps_nothing() { python3 "$(dirname "$0")/impatient.py" hang_up $((port + 16)); }

a_push_that_is_repeated_on_its_way_counts_once() { python3 "$(dirname "$0")/impatient.py" repeat $((port + 16)); }

a_pop_follows_its_names() {
	need_mounts
	touch "$(queue 2 second)" "$(queue 2 leaves)"
	begin /queue/pop '"queue_names":["first","second"]'
	echo made >"$(queue 2 first)"
	ends_with 200 '.message == "made"'
	echo renamed >"$(queue 2 other)"
	begin /queue/pop '"queue_names":["comes","second"]'
	mv "$(queue 2 other)" "$(queue 2 comes)"
	ends_with 200 '.message == "renamed"'
	begin /queue/pop '"queue_name":"leaves"'
	mv "$(queue 2 leaves)" "$(queue 2 left)"
	ends_with 404 '.error == "not_found"'
}

a_wait_ends_however_the_queue_is_emptied() {
	need_mounts
	printf '1\n2\n' >"$(queue 2 jobs)"
	begin /queue/wait '"queue_name":"jobs"'
	read -r _ <"$(queue 2 jobs)"
	read -r _ <"$(queue 2 jobs)"
	ends_with 200 .empty
	api 2 /queue/push -d '{"queue_name":"jobs","message":"x","delay":3600}'
	begin /queue/wait '"queue_name":"jobs"'
	api 2 /queue/purge -d '{"queue_name":"jobs","only":"delayed"}'
	ends_with 200 .empty
	echo x >"$(queue 2 jobs)"
	begin /queue/wait '"queue_name":"jobs"'
	rm "$(queue 2 jobs)"
	ends_with 404 '.error == "not_found"'
}

a_listing_waits_for_another_version() {
	need_mounts
	local version
	mkdir "$(mnt 2)/cache/listed"
	version=$(api 1 /cache/list -d '{"key":"listed"}' | head -n 1 | jq .version)
	begin /cache/list "\"key\":\"listed\",\"not_version\":$version"
	mkdir "$(mnt 2)/cache/listed/new"
	ends_with 200 '.entries[0].name == "new" and .total == 1'
	version=$(api 1 /cache/list -d '{"key":"listed/new"}' | head -n 1 | jq .version)
	begin /cache/list "\"key\":\"listed/new\",\"not_version\":$version"
	rmdir "$(mnt 2)/cache/listed/new"
	ends_with 404 '.error == "not_found"'
}

# follow WANTED: asks node 1 with the last cursor, as the user nobody. WANTED lists "reset" and the entries.
follow() {
	api 1 /cache/list -d "{\"key\":\"followed\",\"recursive\":true,\"cursor\":${cursor:-\"\"},\"timeout\":0}" >"$work/answer"
	answers 200 "[.reset, (.entries | map(.name + \":\" + .type) | unique[])] == $1" cat "$work/answer"
	cursor=$(head -n 1 "$work/answer" | jq .cursor)
}

a_cursor_lists_only_the_changes_that_the_user_may_see() {
	need_mounts
	local dir cursor=
	dir=$(mnt 2)/cache/followed
	umask 022
	mkdir -p "$dir/old"
	follow '[true, "old:directory"]'
	mkdir -m 700 "$dir/closed"
	ln -s old "$dir/closed/link"
	mkdir "$dir/old/new" "$dir-beside"
	follow '[false, "closed:directory", "old/new:directory"]'
	follow '[false]'
	rm -r "$dir/old"
	follow '[false, "old:removed"]'
	chmod 755 "$dir/closed"
	follow '[true, "closed/link:link", "closed:directory"]'
}

cluster_up 2
run_cases \
	each_of_many_requests_gets_its_own_answer \
	watchers_of_a_large_value_share_one_answer \
	a_watcher_wakes_only_when_its_own_path_changes \
	a_client_that_hangs_up_at_once_keeps_nothing \
	a_push_that_is_repeated_on_its_way_counts_once \
	a_pop_follows_its_names \
	a_listing_waits_for_another_version \
	a_cursor_lists_only_the_changes_that_the_user_may_see \
	a_wait_ends_however_the_queue_is_emptied
