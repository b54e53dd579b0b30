# shellcheck shell=bash
# api.sh - verbs for the HTTP API, for mount tests that have sourced cluster.sh.

# shellcheck disable=SC2154 # the port is of cluster.sh
url() { echo "http://127.0.0.1:$((port + 16 + $1 - 1))"; } # NODE

all_urls() { echo "$(url 1),$(url 2),$(url 3)"; }

# api NODE PATH [CURL-OPTION...]: prints the body, and then the HTTP status on a line of its own.
api() {
	local node=$1 path=$2
	shift 2

	curl -s -m $((30 * SLOW)) -w '%{http_code}\n' "$@" "$(url "$node")$path"
}

# post MACHINE PATH BODY [CURL-OPTION...]: like api, but at the socket of a node or a client, and so as the user of the test.
post() { curl -s -m $((30 * SLOW)) -w '%{http_code}\n' --unix-socket "$(socket "$1")" -d "$3" "${@:4}" "http://localhost$2"; }

# post_body MACHINE PATH BODY: prints only the body of the answer, and fails if that is an error.
post_body() { post "$@" -f -S -w ''; }

# post_status MACHINE PATH BODY: prints only the HTTP status. The body goes to $work/answer.
# shellcheck disable=SC2154 # of cluster.sh
post_status() { post "$@" -o "$work/answer"; }

# answers STATUS FILTER COMMAND...: fails unless the command prints this status and jq's FILTER is true
# of the body.
answers() {
	local want=$1 filter=$2 answer
	shift 2

	answer=$("$@")
	expect_equal "$want" "$(tail -n 1 <<<"$answer")" "status of $*: $answer"
	[ "$answer" != "$want" ] || fail "no body: $*" # jq -e succeeds without input
	head -n -1 <<<"$answer" | jq -e "$filter" || fail "not $filter: $answer"
}

# On client mounts, the port is that of a server, whose client has a lease of its own.
has_no_lease() { # NODE
	[ "$(api "$1" /raft/status | head -n 1 | jq .lease_ms)" = 0 ] &&
		{ [ -z "${COORDFS_ON_CLIENTS:-}" ] || [ "$(raft "$1" .lease_ms)" = 0 ]; }
}

is_healthy() { [ "$(api "$1" /healthz | tail -n 1)" = 200 ]; } # NODE

is_served() { is_healthy 1 && is_healthy 2 && is_healthy 3; }

# acquire NODE LOCK CLIENT [FIELDS]: FIELDS are further fields of the request, such as '"timeout":5'.
acquire() {
	api "$1" /lock/acquire -d "{\"lock_id\":\"$2\",\"client_id\":\"$3\"${4:+,$4}}"
}

release() { api "$1" /lock/release -d "{\"lock_id\":\"$2\",\"client_id\":\"$3\"}"; } # NODE LOCK CLIENT

pop() { api "$1" /queue/pop -d "{\"queue_name\":\"$2\"${3:+,$3}}"; } # NODE QUEUE [FIELDS]
