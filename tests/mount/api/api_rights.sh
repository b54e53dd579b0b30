#!/usr/bin/env bash
# api_rights.sh - for every path, HTTP grants and denies the same as the rights of the file.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

[ "$(id -u)" = 0 ] || skip_all "needs root, to be another user"
cluster_up 1
chmod a+x "$work" "$cluster" # for the user nobody

as_nobody() { # COMMAND, in the mounted tree
	(cd "$(mnt 1)" && setpriv --reuid 65534 --regid 65534 --clear-groups timeout $((5 * SLOW)) sh -c "$1")
}

as_root() { # PATH BODY
	curl -s -f -m $((30 * SLOW)) --unix-socket "$cluster/node1/http.sock" "http://localhost$1" -d "$2"
}

in_hand() { # QUEUE: takes a message as a client of root; prints its id
	as_root /queue/push "{\"queue_name\":\"$1\",\"message\":\"root's\"}" >/dev/null
	as_root /queue/pop "{\"queue_name\":\"$1\",\"ttl\":600}" | jq -r .id
}

# may yes|no METHOD PATH BODY [COMMAND]: checks if a client without a token may make this request, and if the user
# nobody may do the same with files, by COMMAND. Messages in hand and requests of operators have no file.
may() {
	local status said
	echo "$3" >>"$work/paths"
	if [ "$2" = GET ]; then
		status=$(api 1 "$3" -I -o "$work/answer") # the stream of events never ends
	else
		status=$(api 1 "$3" -d "$4" -o "$work/answer")
	fi
	case $status in
	2??) said=yes ;;
	403) said=no ;;
	*) said="$status $(cat "$work/answer")" ;;
	esac
	expect_equal "$1" "$said" "over HTTP: $3 $4"
	if [ -n "${5:-}" ]; then
		said=no
		as_nobody "$5" && said=yes
		expect_equal "$1" "$said" "with files: $5"
	fi
}

http_forbids_what_files_forbid() {
	local q v hand open_hand mine
	outlast_kills 1
	q=$(mnt 1)/queues
	v=$(mnt 1)/cache
	(umask 0 && echo one >"$q/open")
	(umask 022 && echo one >"$q/readable" && echo one >"$q/readable")
	(umask 077 && echo one >"$q/private")
	flock "$(lock 1 private)" chmod 600 "$(lock 1 private)" # makes it permanent
	mkdir -m 755 "$v/dir"
	mkdir -m 777 "$v/open"
	mkdir -m 700 "$v/secret"
	(umask 0 && echo x >"$v/dir/open" && echo x >"$v/secret/open")
	(umask 077 && echo x >"$v/dir/private")
	(umask 022 && echo x >"$v/dir/readable")
	hand=$(in_hand private)
	open_hand=$(in_hand open)

	flock "$(lock 1 slot.2)" chmod 600 "$(lock 1 slot.2)"
	may no POST /lock/acquire '{"lock_id":"slot","client_id":"slots","max":2}' 'flock -n locks/slot.2 true'
	may no POST /lock/acquire '{"lock_id":"slot","lease_id":"slots","max":2}'
	may yes POST /queue/push '{"queue_name":"open","message":"x"}' 'echo x >>queues/open'
	may no POST /queue/push '{"queue_name":"readable","message":"x"}' 'echo x >>queues/readable'
	may no POST /queue/push '{"queue_name":"private","message":"x"}' 'echo x >>queues/private'
	may no POST /queue/push '{"queue_name":"private@dead","message":"x"}' 'echo x >>queues/private@dead'
	may yes POST /queue/push '{"queue_name":"new","message":"x"}' 'echo x >>queues/new2'
	may yes POST /queue/pop '{"queue_name":"readable"}' 'head -n1 queues/readable'
	may no POST /queue/pop '{"queue_name":"private"}' 'head -n1 queues/private'
	may yes POST /queue/peek '{"queue_name":"readable"}' 'cat queues/readable@peek'
	may no POST /queue/peek '{"queue_name":"private"}' 'cat queues/private@peek'
	may yes POST /queue/set '{"queue_name":"open","max_depth":0}' 'setfattr -n user.coordfs.max_depth -v 0 queues/open'
	may no POST /queue/set '{"queue_name":"readable","max_depth":0}' 'setfattr -n user.coordfs.max_depth -v 0 queues/readable'
	may yes POST /queue/set '{"queue_name":"made","max_depth":0}'
	may yes POST /queue/remove '{"queue_name":"open","id":"1"}'
	may no POST /queue/remove '{"queue_name":"readable","id":"1"}'
	may yes POST /queue/requeue '{"queue_name":"open"}' 'setfattr -n user.coordfs.requeue -v all queues/open'
	may no POST /queue/requeue '{"queue_name":"readable"}' 'setfattr -n user.coordfs.requeue -v all queues/readable'
	may no POST /queue/skip '{"queue_name":"readable"}'
	may no POST /queue/purge '{"queue_name":"readable"}'
	may no POST /queue/delete '{"queue_name":"open"}' 'rm -f queues/open'
	may yes POST /queue/delete '{"queue_name":"new"}' 'rm queues/new2'
	may yes POST /queue/show '{"queue_name":"readable","id":"1"}'
	may no POST /queue/show '{"queue_name":"private","id":"1"}'
	as_root /queue/push '{"queue_name":"inbox","message":"x"}' >"$work/pushed"
	chmod 622 "$(queue 1 inbox)"
	may no POST /queue/purge '{"queue_name":"inbox"}'
	may no POST /queue/remove '{"queue_name":"inbox","id":"1"}' "setfattr -n user.coordfs.remove -v $(jq -r .id "$work/pushed") queues/inbox"
	may yes POST /queue/finished '{"queue_name":"readable"}'
	may no POST /queue/finished '{"queue_name":"private"}'
	may yes POST /queue/results '{"queue_name":"readable","first_id":"1"}'
	may yes POST /queue/results '{"queue_name":"inbox","first_id":"1"}'
	may no POST /queue/results '{"queue_name":"private","first_id":"1"}'
	may no POST /queue/peek '{"queue_name":"private","delayed":true}' 'cat queues/private@delayed'
	may yes POST /queue/wait '{"queue_name":"private"}' # status/queues has these counts, too
	may yes POST /queue/workers '{"queue_name":"private"}'
	may yes POST /writable '{"queue_name":"private"}'
	answers 200 .writable api 1 /writable -d '{"queue_name":"open"}'
	for body in '{"queue_name":"readable"}' '{"queue_name":"inbox"}' '{"queue_name":"none"}' '{"lock_id":"open"}'; do
		answers 200 '.writable == false' api 1 /writable -d "$body"
	done
	may no POST /queue/bury "{\"queue_name\":\"private\",\"id\":\"$hand\"}"
	may no POST /queue/renew "{\"queue_name\":\"private\",\"id\":\"$hand\"}"
	may no POST /queue/nack "{\"queue_name\":\"private\",\"id\":\"$hand\"}"
	may no POST /queue/ack "{\"queue_name\":\"private\",\"id\":\"$hand\"}"
	may no POST /queue/ack "{\"queue_name\":\"open\",\"id\":\"$open_hand\"}"
	mine=$(api 1 /queue/pop -d '{"queue_name":"open"}' | head -n1 | jq -r .id)
	may yes POST /queue/renew "{\"queue_name\":\"open\",\"id\":\"$mine\"}"
	may yes POST /queue/ack "{\"queue_name\":\"open\",\"id\":\"$mine\"}"
	as_root /queue/ack "{\"queue_name\":\"private\",\"id\":\"$hand\"}"

	may yes POST /cache/read '{"key":"dir/readable"}' 'cat cache/dir/readable'
	may no POST /cache/read '{"key":"dir/private"}' 'cat cache/dir/private'
	may no POST /cache/read '{"key":"secret/open"}' 'cat cache/secret/open'
	may yes POST /cache/list '{"key":"dir"}' 'ls cache/dir'
	may no POST /cache/list '{"key":"secret"}' 'ls cache/secret'
	may yes POST /cache/write '{"key":"dir/open","value":"x"}' 'echo x >cache/dir/open'
	may no POST /cache/write '{"key":"dir/open","value":"x","ttl":1}'
	may yes POST /cache/write '{"key":"brief","value":"x","ttl":1}'
	may no POST /cache/write '{"key":"dir/readable","value":"x"}' 'echo x >cache/dir/readable'
	may no POST /cache/write '{"key":"dir/new","value":"x"}' 'echo x >cache/dir/new'
	may no POST /cache/write '{"key":"dir/sub/new","value":"x"}' 'mkdir cache/dir/sub'
	may no POST /cache/write '{"key":"secret/open","value":"x"}' 'echo x >cache/secret/open'
	may yes POST /cache/write '{"key":"open/new","value":"x"}' 'echo x >cache/open/new2'
	may yes POST /cache/write '{"key":"new","value":"x"}' 'echo x >cache/new2'
	may yes POST /cache/replace '{"key":"open/new","value":"y"}' 'mv cache/open/new2 cache/open/new'
	may no POST /cache/replace '{"key":"dir/open","value":"y"}' 'mv cache/new2 cache/dir/open'
	may yes POST /cache/commit '{"write":[{"key":"open/made","value":"y"}]}' 'echo y >cache/open/made2'
	may no POST /cache/commit '{"write":[{"key":"dir/open","value":"y"}]}' 'mv cache/new2 cache/dir/open'
	may no POST /cache/commit '{"if":[{"key":"secret/open","version":"0"}]}' 'cat cache/secret/open'
	may no POST /cache/commit '{"remove":[{"key":"dir/open"}]}' 'rm -f cache/dir/open'
	may yes POST /cache/add '{"key":"visits"}' 'echo 1 >cache/visits2'
	may no POST /cache/add '{"key":"dir/readable"}' 'echo 1 >cache/dir/readable'
	may yes POST /cache/hold '{"key":"mine","client_id":"c","value":"x"}'
	may yes POST /cache/renew '{"key":"mine","client_id":"c"}'
	may yes POST /cache/release '{"key":"mine","client_id":"c"}'
	may no POST /cache/hold '{"key":"dir/open","client_id":"c","value":"x"}'
	(umask 0 && echo x >"$v/roots" && echo x >"$v/open/roots" && echo x >"$v/open/roots2" && echo x >"$v/dir/given")
	chown 65534 "$v/dir/given"
	may no POST /cache/remove '{"key":"roots"}' 'rm -f cache/roots'
	may no POST /cache/remove '{"key":"dir/given"}' 'rm -f cache/dir/given'
	may yes POST /cache/remove '{"key":"open/roots"}' 'rm cache/open/roots2'
	may yes POST /cache/remove '{"key":"new"}' 'rm cache/new2'
	as_root /history/set '{"key":"open","keep":600}'
	may no POST /history/read "{\"key\":\"open/new\",\"at\":\"$(date -Ins)\"}" "cat history/$(date -Ins)/open/new"
	may no POST /history/list "{\"key\":\"open\",\"at\":\"$(date -Ins)\"}" "ls history/$(date -Ins)/open"
	may no POST /history/changes '{"key":"open"}'
	may no POST /history/forget '{"key":"open"}'
	may no POST /history/set '{"key":"open","keep":0}'

	may yes POST /lock/acquire '{"lock_id":"free","client_id":"c"}' 'flock -n locks/free2 true'
	may no POST /lock/acquire '{"lock_id":"private","client_id":"c"}' 'flock -n locks/private true'
	may yes POST /lock/renew '{"client_id":"c"}'
	may yes POST /lock/acquire '{"lock_id":"leased","lease_id":"l"}'
	may no POST /lock/acquire '{"lock_id":"private","lease_id":"l"}'
	may yes POST /lease/end '{"lease_id":"l"}'
	may yes POST /lock/write '{"lock_id":"free","client_id":"c","value":"x"}'
	may yes POST /lock/read '{"lock_id":"free"}' 'cat locks/free'
	may no POST /lock/read '{"lock_id":"private"}' 'cat locks/private'
	(umask 077 && set -C && echo x >"$(lock 1 named)")
	may no POST /lock/read '{"lock_id":"named"}' 'cat locks/named'
	as_root /lock/acquire '{"lock_id":"public","client_id":"leader","ttl":600}'
	may no POST /lock/write '{"lock_id":"public","client_id":"leader","value":"x"}' 'echo x >locks/public'
	may yes POST /lock/release '{"lock_id":"free","client_id":"c"}'
	as_root /lock/acquire '{"lock_id":"private","client_id":"roots","ttl":600}'
	may no POST /lock/acquire '{"lock_id":"free","client_id":"roots"}'
	may no POST /lock/renew '{"client_id":"roots"}'
	may no POST /lock/release '{"lock_id":"private","client_id":"roots"}'
	mc kill 1
	mc start 1
	may no POST /lock/release '{"lock_id":"private","client_id":"roots"}'
	as_root /lock/release '{"lock_id":"private","client_id":"roots"}'

	may yes GET /lock/status '' 'cat status/locks'
	may yes GET /lease/status ''
	may yes GET /store/status ''
	may yes GET /queue/status '' 'cat status/queues'
	may yes GET /cache/status '' 'cat status/cache'
	may yes GET /raft/status '' 'cat status/raft'
	may yes GET /nodes '' 'cat status/nodes'
	may yes GET /ring '' 'cat status/ring'
	may yes GET /sessions '' 'cat status/sessions'
	may yes GET /clients '' 'cat status/clients'
	may yes GET /version '' 'cat status/version'
	may yes GET /problems '' 'cat status/problems'
	may yes GET /past '' 'cat status/past'
	may yes GET /metrics '' 'cat status/metrics'
	may yes GET '/events?kept=1' '' ': <status/events'
	may yes GET /healthz ''
	may yes GET /livez ''
	may yes GET /readyz ''
	may no POST /members '{"op":"remove","id":1}'
	may no POST /lock/break '{"lock_id":"free"}'
	may no POST /restart ''
	may no POST /salvage ''
	may no POST /log/level '{}'
	may no GET /debug ''
	may no GET /backup ''
	may no POST /backup/failed ''
	may no POST /backup/saved ''
	may no POST /queue/restore '{"queue_name":"open","part":"IgNApAM="}'
	may no POST /token/create '{}'
	may no POST /token/revoke '{"name":"farm"}'
	may no POST /token/create/http '{}'
	may no POST /token/revoke/old '{"name":"farm"}'
	may no GET /token/list ''
}

every_path_is_among_them() {
	api 1 /openapi.json | head -n -1 | jq -r '.paths | keys[]' | sort >"$work/documented"
	sed 's/?.*//' "$work/paths" | sort -u | comm -13 - "$work/documented" >"$work/forgotten"
	expect_no_output "paths without a row" matching_lines -vx -e / -e /docs -e /openapi.json "$work/forgotten"
}

the_names_in_a_private_directory_are_in_no_report() {
	local keys
	cat "$(mnt 1)/cache/dir/open" "$(mnt 1)/cache/secret/open"
	keys=$(jq -c '[.cached[].key]' "$(mnt 1)/status/cache")
	grep -q '"dir/open"' <<<"$keys"
	expect_failure grep secret/ <<<"$keys"
}

only_who_may_remove_a_value_gives_it_an_end() {
	local file
	file=$(mnt 1)/cache/theirs
	(umask 0 && echo x >"$file")
	expect_failure as_nobody 'setfattr -n user.coordfs.ttl -v 1 cache/theirs'
	(umask 0 && mkdir "$(mnt 1)/cache/shared" && echo x >"$(mnt 1)/cache/shared/theirs")
	as_nobody 'setfattr -n user.coordfs.ttl -v 600 cache/shared/theirs'
	as_nobody 'echo x >cache/mine; setfattr -n user.coordfs.ttl -v 600 cache/mine'
}

declare -A of_cluster=()

token_of_role() { printf %s "${of_cluster[$1]:-$1-$1-$1-$1-$1-}"; } # ROLE

status_of() { # ROLE PATH [BODY]
	curl -s -m $((30 * SLOW)) -o "$work/answer" -w '%{http_code}' "$(url 1)$2" \
		-H "Authorization: Bearer $(token_of_role "$1")" ${3:+-d "$3"}
}

asks() { expect_equal "$1" "$(status_of "${@:2}")" "status of $3 for $2"; } # STATUS ROLE PATH [BODY]

is_admitted() { [ "$(status_of "$1" /nodes)" = 200 ]; } # ROLE

is_refused() { ! is_admitted "$1"; } # ROLE

# restart OPTION...: the node goes on with these options.
restart() {
	mc stop 1
	mc up -- "$@" >"$work/up.log"
}

roles_do_what_they_may() {
	local role
	for role in read work admin; do
		echo "$role $(token_of_role $role)"
	done >"$work/tokens"
	chmod 600 "$work/tokens"
	restart --http-token "$work/tokens"
	check_roles
}

roles_in_the_cluster_do_the_same() {
	local role
	for role in read work admin; do
		of_cluster[$role]=$("$BUILD/coordctl" --socket "$(socket 1)" token --http --role $role)
	done
	check_roles
}

check_roles() {
	asks 200 read /nodes
	asks 404 read /cache/read '{"key":"none"}'
	asks 403 read /cache/write '{"key":"k","value":"x"}'
	grep -q 'your token has the role read, and this takes a token of the role work' "$work/answer"
	asks 200 work /cache/write '{"key":"k","value":"x"}'
	asks 200 work /lock/acquire '{"lock_id":"l","client_id":"c'$BASHPID'"}'
	asks 200 work /queue/push '{"queue_name":"jobs","message":"x"}'
	asks 403 work /queue/pop '{"queue_name":"jobs@dead"}'
	asks 403 work /lock/break '{"lock_id":"l"}'
	asks 403 work /queue/delete '{"queue_name":"jobs"}'
	asks 403 read /cache/remove '{"key":"k"}'
	asks 403 read /history/changes '{"key":"open"}'
	asks 200 work /history/changes '{"key":"open"}'
	asks 403 work /backup
	asks 403 work /members '{"op":"remove","id":9}'
	grep -q 'your token has the role work, and this takes a token of the role admin' "$work/answer"
	asks 404 admin /members '{"op":"remove","id":9}'
	asks 200 admin /lock/break '{"lock_id":"l"}'
	asks 401 stranger /nodes
}

tokens_change_without_a_restart() {
	asks 401 new /nodes
	echo "read $(token_of_role new)" >>"$work/tokens"
	wait_until 10 is_admitted new
	echo "nonsense" >>"$work/tokens"
	wait_until 10 grep -q 'line 5 of the token file' "$cluster/node1/coordd.log"
	asks 200 new /nodes
	sed -i -e 4,5d "$work/tokens"
	wait_until 10 is_refused new
}

# The same port speaks TLS, with a certificate of the cluster's authority.
other_machines_can_use_tls() {
	local -a far=(--url "https://localhost:$((port + 16))" --token-file "$work/token")
	token_of_role read >"$work/token"
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" ca >"$work/ca.pem"
	curl -s -f --cacert "$work/ca.pem" "https://127.0.0.1:$((port + 16))/healthz"
	"$BUILD/coordctl" "${far[@]}" --ca "$work/ca.pem" members | grep "127.0.0.1:$port"
	expect_status 125 "$BUILD/coordctl" "${far[@]}" members 2>"$work/error"
	grep 'does not prove itself: --ca needs' "$work/error"
	expect_status 125 "$BUILD/coordctl" "${far[@]}" --ca "$work/ca.pem" queue push jobs x 2>"$work/error"
	grep 'a token of the role work' "$work/error"
}

has_name() { # HOST
	curl -s -f --noproxy '*' --cacert "$work/ca.pem" --connect-to "::127.0.0.1:$((port + 16))" "https://$1/livez"
}

the_certificate_has_the_names_that_it_is_given() {
	local name

	expect_status 60 has_name coordfs.example
	restart --http-token "$work/tokens" --http-names 'coordfs.example,192.0.2.1,[2001:db8::1]'
	for name in coordfs.example 192.0.2.1 '[2001:db8::1]' localhost; do
		has_name "$name"
	done
	expect_status 60 has_name other.example
	for name in '' 'a,' a:8081 'a b'; do
		expect_status 2 "$COORDFS_COORDD" --http-names "$name" --version
	done
}

the_token_for_metrics_reads_no_contents() {
	(umask 077 && token_of_role scraper >"$work/read-token")
	restart --http-token "$work/tokens" --http-metrics-token "$work/read-token"
	asks 200 scraper /metrics
	asks 403 scraper /cache/write '{"key":"k","value":"x"}'
	asks 200 work /cache/write '{"key":"k","value":"x"}'
	asks 403 scraper /cache/read '{"key":"k"}'
	asks 200 work /queue/push '{"queue_name":"scraped","message":"x"}'
	asks 403 scraper /queue/peek '{"queue_name":"scraped"}'
	token_of_role second >"$work/read-token"
	wait_until 10 is_admitted second
	is_refused scraper
	echo "admin $(token_of_role second)" >"$work/read-token"
	wait_until 10 grep -q 'read-token is not valid: give only one line' "$cluster/node1/coordd.log"
	asks 403 second /backup
	expect_status 2 "$COORDFS_COORDD" --dir "$work/none" --secret-file "$cluster/secret" --http-metrics-token "$work/read-token"
}

make_certificate() { # NAME
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj "/CN=$1" \
		-addext "subjectAltName=DNS:localhost" -keyout "$work/key.pem" -out "$work/new.pem" 2>/dev/null
	mv "$work/new.pem" "$work/cert.pem"
}

shows_certificate() { # NAME
	curl -s -v --cacert "$work/cert.pem" "https://localhost:$((port + 16))/healthz" 2>&1 | grep "subject: CN=$1"
}

the_certificate_may_be_the_administrators() {
	make_certificate first
	restart --http-token "$work/tokens" --http-cert "$work/cert.pem" --http-key "$work/key.pem"
	shows_certificate first
	make_certificate second
	wait_until 10 shows_certificate second
	asks 200 read /nodes # plain HTTP on the same machine
	expect_status 1 "$COORDFS_COORDD" --dir "$work/none" --secret-file "$cluster/secret" --id 1 \
		--peers "1=127.0.0.1:$((port + 8))" --http-cert "$work/tokens" --http-key "$work/key.pem" 2>"$work/error"
	grep 'are not a certificate and its key' "$work/error"
	[ ! -e "$work/none" ]
}

# from_afar PID PATH: prints the status of a plain request from another address in the network of that process.
from_afar() {
	nsenter -t "$1" -n curl -s --noproxy '*' -m $((30 * SLOW)) --interface 192.0.2.1 -o /dev/null -w '%{http_code}' \
		-H "Authorization: Bearer $(token_of_role read)" "http://192.0.2.2:8081$2"
}

has_own_network() { [ ! "/proc/$1/ns/net" -ef /proc/self/ns/net ]; } # PID

is_ready_from_afar() { has_own_network "$1" && [ "$(from_afar "$1" /readyz)" = 200 ]; } # PID

# start_afar DIR OPTION...: starts a node in a network of its own, and sets pid.
start_afar() {
	unshare -n sh -ec 'ip link set lo up; ip addr add 192.0.2.1 dev lo; ip addr add 192.0.2.2 dev lo; exec "$@"' sh \
		"$COORDFS_COORDD" --dir "$1" --secret-file "$cluster/secret" --id 1 --peers 1=192.0.2.2:7101 --http 0.0.0.0:8081 "${@:2}" &
	pid=$!
	wait_until 30 is_ready_from_afar "$pid"
}

with_that_certificate_only_probes_may_be_plain() {
	local pid pair

	unshare -n true || skip "no network namespaces"
	make_certificate own
	start_afar "$work/alone" --http-token "$work/tokens" --http-cert "$work/cert.pem" --http-key "$work/key.pem"
	for pair in 200:/livez 200:/healthz 403:/metrics 403:/ 403:/nowhere; do
		expect_equal "${pair%:*}" "$(from_afar "$pid" "${pair#*:}")" "status of ${pair#*:}"
	done
	kill "$pid"
	wait "$pid"
}

the_port_opens_to_other_machines_without_a_file() {
	local pid

	unshare -n true || skip "no network namespaces"
	start_afar "$work/fileless" --http-require-token
	expect_equal 401 "$(from_afar "$pid" /metrics)" "the status for a wrong token"
	of_cluster["read"]=$("$BUILD/coordctl" --socket "$work/fileless/http.sock" token --http --role read)
	expect_equal 200 "$(from_afar "$pid" /metrics)" "the status for the new token"
	kill "$pid"
	wait "$pid"
}

run_cases \
	only_who_may_remove_a_value_gives_it_an_end \
	http_forbids_what_files_forbid \
	every_path_is_among_them \
	the_names_in_a_private_directory_are_in_no_report \
	roles_do_what_they_may \
	roles_in_the_cluster_do_the_same \
	tokens_change_without_a_restart \
	other_machines_can_use_tls \
	the_certificate_has_the_names_that_it_is_given \
	the_token_for_metrics_reads_no_contents \
	the_certificate_may_be_the_administrators \
	with_that_certificate_only_probes_may_be_plain \
	the_port_opens_to_other_machines_without_a_file
