#!/usr/bin/env bash
# api_hostile.sh - clients that misbehave do not disturb the node.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

http_port() { echo $((port + 16)); }

what_is_wrong_is_named() {
	answers 400 '.error == "bad_json"' api 1 /lock/acquire -d 'lock_id=x'
	answers 400 '.error == "bad_json"' api 1 /lock/acquire -d '{"lock_id":{}}'
	answers 400 '.error == "bad_json"' api 1 /lock/acquire -X POST
	answers 400 '.message | contains("client_id")' api 1 /lock/acquire -d '{"lock_id":"x"}'
	answers 400 '.message | contains("lock_id")' api 1 /lock/acquire -d '{"lock_id":"a/b","client_id":"c"}'
	answers 400 '.message | contains("ttl")' acquire 1 x c '"ttl":-1'
	answers 400 '.message | contains("type")' acquire 1 x c '"type":"odd"'
	answers 404 '.error == "no_path"' api 1 /nowhere
	answers 405 '.error == "method_not_allowed"' api 1 /lock/acquire
	answers 405 '.error == "method_not_allowed"' api 1 /raft/status -X DELETE
	api 1 /raft/status -X OPTIONS -D - | grep -i '^allow: GET'
	expect_equal 200 "$(api 1 /raft/status -I | tail -n 1)" "status of HEAD"
}

# For each field that openapi.json describes: the path's example, with a value of each other type in that field. A
# text of digits counts as a whole number, and so is not among the wrong values.
fields_of_the_wrong_type_are_refused() {
	local path body count=0
	local -a requests=()
	api 1 /openapi.json | head -n -1 | jq -r '
		{string: "true", number: 1, boolean: true} as $values |
		.paths | to_entries[] | .key as $path | .value.post.requestBody.content["application/json"] // empty |
		.example as $example | .schema.properties | to_entries[] | .key as $field |
		select(.value.description // "" | endswith("is kept as its text") | not) |
		[.value.type | .. | strings | sub("integer"; "number")] as $types |
		$values | to_entries[] | select(.key | IN($types[]) | not) |
		select(.key != "number" or ($field | IN("id", "version", "not_version", "after", "pop_tag") | not)) |
		select(.key != "number" or [$path, $field] != ["/history/changes", "cursor"]) |
		"\($path) \($example + {($field): .value} | tojson)"' >"$work/wrong"
	while read -r path body; do
		requests+=(--next -s -m $((30 * SLOW)) --unix-socket "$cluster/node1/http.sock" "http://node$path" -d "$body")
		count=$((count + 1))
	done <"$work/wrong"
	[ "$count" -gt 100 ]
	curl "${requests[@]:1}" | jq -r .error | paste - "$work/wrong" >"$work/refusals"
	expect_no_output "requests that were not refused" matching_lines -v ^bad_field "$work/refusals"
}

pages_of_others_may_not_ask() {
	answers 403 '.error == "forbidden"' api 1 /lock/status -H 'Host: evil.example'
	answers 403 '.error == "forbidden"' api 1 /lock/acquire -H 'Origin: http://evil.example' -d '{}'
	answers 200 .locks api 1 /lock/status -H "Origin: $(url 1)"
	answers 200 .locks api 1 /lock/status -H "Host: localhost:$(http_port)"
}

# raw REQUEST: sends the request unchanged; prints the status of the answer.
raw() {
	exec 8<>"/dev/tcp/127.0.0.1/$(http_port)"
	printf '%b' "$1" >&8
	head -n1 <&8 | cut -d' ' -f2
	exec 8>&-
}

unusual_requests_are_understood_or_refused() {
	local lengths='Content-Length: 2\r\nContent-Length: 30\r\n'
	expect_equal 200 "$(raw 'GET http://127.0.0.1/version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n')" "absolute form"
	expect_equal 200 "$(raw 'GET http://localhost HTTP/1.1\r\nHost: localhost\r\n\r\n')" "without a path"
	expect_equal 403 "$(raw 'GET http://evil.example/version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n')" "another host"
	expect_equal 400 "$(raw "POST /lock/renew HTTP/1.1\r\nHost: 127.0.0.1\r\n$lengths\r\n{}")" "two lengths"
	api 1 /docs/swagger-ui.css -H 'Accept-Encoding: identity' -D "$work/headers" >"$work/css"
	expect_failure grep -i '^content-encoding' "$work/headers"
}

what_is_too_large_is_refused() {
	head -c 3000000 /dev/zero | tr '\0' '[' >"$work/large"
	answers 413 '.error == "too_large"' api 1 /queue/push --data-binary "@$work/large"
	answers 413 '.error == "too_large"' api 1 /queue/push -X POST -H 'Transfer-Encoding: chunked' -T "$work/large"
	{
		printf '{"queue_name":"q","message":"'
		head -c 1000000 "$work/large"
		printf '"}'
	} >"$work/message"
	answers 413 '.error == "too_big"' api 1 /queue/push --data-binary "@$work/message"
	expect_equal 431 "$(api 1 /raft/status -H "X: $(head -c 40000 "$work/large")" | tail -c 4)" "status"
}

# Requests with large bodies that wait for a day must not fill the node's memory: some of them are refused, but small
# requests are not.
many_large_ones_are_too_many() {
	cat >"$work/large.py" <<-'PYTHON'
		import select, socket, sys
		address = ("127.0.0.1", int(sys.argv[1]))
		def ask(body):
		    s = socket.create_connection(address)
		    s.sendall(b'POST /lock/acquire HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %d\r\n\r\n%s' % (len(body), body))
		    return s
		assert b'"granted":true' in ask(b'{"lock_id":"large","client_id":"c","ttl":600}').recv(65536)
		def large(i): return ask(b'{"lock_id":"large","client_id":"%d","timeout":86400}' % i + b' ' * 2000000)
		waiting = []
		while len(waiting) < 200:
		    waiting.append(large(len(waiting)))
		    if select.select(waiting, [], [], 0 if len(waiting) < 100 else 0.1)[0]: break
		for refused in select.select(waiting, [], [])[0]:  # a busy node refuses late, and not always the last one
		    assert b' 503 ' in refused.recv(65536)
		    waiting.remove(refused)
		assert len(waiting) >= 100, len(waiting)
		assert b'"granted":false' in ask(b'{"lock_id":"large","client_id":"d"}').recv(65536)
		for s in waiting: s.close()
	PYTHON
	timeout $((60 * SLOW)) python3 "$work/large.py" "$(http_port)"
	answers 200 .released release 1 large c
	head -c 2000000 /dev/zero | tr '\0' ' ' >"$work/spaces"
	wait_until 10 large_ones_are_heard
}

large_ones_are_heard() { api 1 /lock/acquire --data-binary "@$work/spaces" | grep bad_json; }

# Each connection does something odd, but correct requests are still answered.
odd_connections_are_survived() {
	cat >"$work/odd.py" <<-'PYTHON'
		import os, random, socket, struct, sys
		random.seed(os.environ["COORDFS_SEED"])
		address = ("127.0.0.1", int(sys.argv[1]))
		ask = b'POST /lock/acquire HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %d\r\n\r\n%s'
		def post(body): return ask % (len(body), body)
		def connect(data):
		    s = socket.create_connection(address)
		    s.sendall(data)
		    return s
		good = post(b'{"lock_id":"odd","client_id":"c"}')
		# Pipelined requests are answered in their order.
		s = connect(good * 20 + b'GET /healthz HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r\n')
		answers = b''
		while data := s.recv(65536): answers += data
		assert answers.count(b'"granted":true') == 20 and b'"ok":true' in answers, answers
		# A client that closes its side is answered, but one that does so while its request waits has gone.
		s = connect(good)
		s.shutdown(socket.SHUT_WR)
		assert b'"granted":true' in s.recv(65536)
		s = connect(post(b'{"lock_id":"odd","client_id":"d","timeout":60}'))
		s.shutdown(socket.SHUT_WR)
		assert s.recv(65536) == b''
		# Requests that are begun and then abandoned, reset, or cut off.
		rest = []
		for i in range(300):
		    cut = random.randrange(len(good))
		    s = connect(good[:cut])
		    if i % 3 == 0: s.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack('ii', 1, 0))
		    if i % 3 == 2: rest.append(s)
		    else: s.close()
		for _ in range(300):
		    s = connect(random.randbytes(random.randrange(1, 3000)) + b'\r\n\r\n')
		    rest.append(s)
		# More silent connections than the limit: a client that sends a request is still served.
		for _ in range(1500): rest.append(socket.create_connection(address))
		s = connect(good)
		assert b'"granted":true' in s.recv(65536)
	PYTHON
	(ulimit -n 4096 && timeout $((60 * SLOW)) python3 "$work/odd.py" "$(http_port)")
	answers 200 .released release 1 odd c
	answers 200 .ok api 1 /healthz
	wait_until 10 is_free 1 odd
}

# Strangers may read the pages. Those who read them slowly must leave room for others.
slow_readers_of_pages_are_cut_off() {
	cat >"$work/slow.py" <<-'PYTHON'
		import socket, sys
		page = b'GET /openapi.json HTTP/1.1\r\nHost: 127.0.0.1\r\n'
		def read_slowly():
		    s = socket.socket()
		    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 536) # the kernel then takes less of the answer
		    s.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
		    s.connect(("127.0.0.1", int(sys.argv[1])))
		    s.sendall((page + b'\r\n') * 19 + page + b'Connection: close\r\n\r\n')
		    return s
		readers = [read_slowly() for _ in range(1500)]
		assert readers[-1].recv(1) # coordd has then accepted all of them, in their order
		answers = b''
		try:
		    while data := readers[0].recv(65536): answers += data
		except ConnectionResetError: pass
		assert answers.count(b'HTTP/1.1 200') < 20
	PYTHON
	(ulimit -n 4096 && timeout $((60 * SLOW)) python3 "$work/slow.py" "$(http_port)")
	answers 200 .ok api 1 /healthz
}

a_socket_in_the_directory_needs_no_token() {
	curl -sf --unix-socket "$cluster/node2/http.sock" http://any/version | jq -e .version
	expect_equal 666 "$(stat -c %a "$cluster/node2/http.sock")" "mode of the socket"
}

# A client without a token has the rights that the file gives to others.
rights_of_others_hold() {
	flock "$(lock 1 private)" chmod 600 "$(lock 1 private)"
	wait_until 10 lock_mode_is 2 private 600
	answers 403 '.error == "forbidden"' acquire 2 private c
	curl -sf --unix-socket "$cluster/node2/http.sock" http://any/lock/acquire \
		-d '{"lock_id":"private","client_id":"c","timeout":60}' | jq -e .granted # flock(1) may still be releasing it
}

cluster_up 3
run_cases \
	what_is_wrong_is_named \
	fields_of_the_wrong_type_are_refused \
	pages_of_others_may_not_ask \
	unusual_requests_are_understood_or_refused \
	what_is_too_large_is_refused \
	many_large_ones_are_too_many \
	odd_connections_are_survived \
	slow_readers_of_pages_are_cut_off \
	a_socket_in_the_directory_needs_no_token \
	rights_of_others_hold
