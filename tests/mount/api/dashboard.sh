#!/usr/bin/env bash
# dashboard.sh - opens the page at / in a browser, and checks what it says of a cluster in different states.
#
# The pictures are in the build directory, in pictures/: dashboard-STATE-desk.png and dashboard-STATE-phone.png.
#
#   DASHBOARD_NAMES  the number of values in the directory that is paged and searched (default 45)

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"
# shellcheck source=tests/lib/proxies.sh
. "$(dirname "$0")/../../lib/proxies.sh"
# shellcheck source=tests/lib/browser.sh
. "$(dirname "$0")/../../lib/browser.sh"

export TOKEN DASHBOARD_NAMES=${DASHBOARD_NAMES:-45}
mkdir -p "$BUILD/pictures"

shows() { # STATE [URL]
	browse "$SOURCE/tests/mount/api/dashboard/look.js" "${2:-$(url 1)}/" "$1" "$BUILD/pictures/dashboard"
}

all_is_well() {
	hold a 1 build
	hold b 2 '<img src=x onerror=alert(1)>'
	hold c 3 $'\u202egnp.exe \e[31m'
	ctl lock run --message '<b>OPS-17</b>' release -- sleep 1000 &
	: >"$(queue 2 mails)"
	cat "$(queue 2 mails)" &
	shows well
}

it_works_behind_a_proxy_with_a_prefix() {
	command -v nginx || skip "no nginx"
	proxy_start nginx-manual $((port + 24)) 127.0.0.1:$((port + 16)) 127.0.0.1:$((port + 17)) 127.0.0.1:$((port + 18))
	hold a 1 build
	ctl put motd hello
	shows prefix "${proxy_url[nginx-manual]}"
}

status_ends_with() { ctl status | grep -x "$1"; } # LINE: the last one of the problems

a_lock_that_others_wait_for_is_no_alarm() {
	hold_value 2 deploy
	flock "$(value 1 deploy)" touch "$work/granted" &
	flock "$(value 3 deploy)" touch "$work/granted" &
	wait_until 10 eval 'ctl status | grep "lock cache/deploy: 2 programs wait"'
	wait_until 10 status_ends_with 'All else is well.'
	shows blocked
	wait_until 10 test -e "$work/granted" # an operator has broken the lock
	wait
	rm "$(value 1 deploy)"
}

a_queue_that_nobody_reads_needs_attention() {
	seq 5000 >"$(queue 1 jobs)"
	shows stuck
	rm "$(queue 1 jobs)"
}

# Makes all messages of "mails" dead letters, with one curl. JQ gives the reason of a message.
bury_mails() { # JQ
	post_body 1 /queue/pop '{"queue_name":"mails","count":4096,"ttl":600,"timeout":60}' |
		jq -r --arg url "$(url 1)/queue/bury" --arg auth "Authorization: Bearer $TOKEN" ".messages[] |
			({queue_name: \"mails\", id} + ($1) | tojson | tojson) as \$body |
			\"next\nurl = \(\$url)\nheader = \(\$auth | tojson)\ndata = \(\$body)\"" |
		tail -n +2 | curl -fsS -K - >/dev/null
}

# The first has its reason where 0.2.0 has put it. The second has a key that another job has taken since.
four_hundred_dead_letters_are_paged_searched_and_retried() {
	local hash
	touch "$(queue 1 mails)"
	ctl queue push mails@dead reminder
	hash=$(post_body 1 /queue/peek '{"queue_name":"mails@dead"}' | jq -r '.messages[0].hash')
	mkdir -p "$(mnt 1)/cache/queue-failures/mails"
	echo "$hash exit status 9 on old-host" >"$(mnt 1)/cache/queue-failures/mails/$(printf %03x $((0x${hash: -3} % 1024)))"
	ctl queue push --unique weekly mails newsletter
	seq -f '{"to":"customer%g@example.org","template":"invoice"}' 3 400 | ctl queue push mails
	bury_mails '{reason: (if .message | test("customer387@") then "550 <b>mailbox</b> is full" else "connection refused" end)}'
	ctl queue push --unique weekly mails 'next newsletter'
	post_body 1 /queue/nack "$(post_body 1 /queue/pop '{"queue_name":"mails","timeout":60}' | jq '{queue_name: "mails", id, delay: 3600}')"
	shows letters
	expect_no_output "what the purges have left" cat "$(queue 1 mails@peek)" "$(queue 1 mails@dead@peek)"
	rm "$(queue 1 mails)"
}

clients_are_a_count_with_a_search() {
	mc up --clients 2
	hold a c1 farm
	shows clients
	mc up --clients 0
}

cron_log_has() { [ "$(ctl cron log '<b>backup' | grep -c -E " (done|failed \(3\))$")" = "$1" ]; } # RUNS

run_cron_job_twice() {
	local run service
	printf '%s\n' CRONTAB_NAME=shop CRON_TZ=UTC '# name: <b>backup' "0 2 * * mon-fri mkdir $work/ran 2>&- || { echo 'no <i>database'; exit 3; }" >"$work/crontab"
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" cron "$work/crontab" &
	service=$!
	for run in 1 2; do
		wait_until 10 ctl cron run '<b>backup'
		wait_until 10 cron_log_has "$run"
	done
	kill "$service"
	wait "$service"
}

# shellcheck disable=SC2016 # the inner shell expands it
a_queue_has_a_page_of_its_own() {
	local long=invoices-for-customers-in-the-northern-region
	ctl lock run --once-per day nightly-report -- sh -c 'printf "\033[31mno <b>disk\n\tat main\n" >&2; exit 3' || true
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" lock run leader -- sleep 1000 &
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" value run 'web/<b>1' 10.0.0.1 -- sleep 1000 &
	run_cron_job_twice
	touch "$(queue 1 $long)"
	ctl queue set --max-deliveries 1 --backoff 10s --keep-results 1h thumbnails
	ctl queue push thumbnails meadow.jpg broken.png '<img src=x onerror=alert(1)>' panorama.tiff harbour.jpg garden.jpg
	ctl queue push --delay 3590 --unique sunset thumbnails sunset.jpg
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" queue run thumbnails -- \
		sh -c 'case $COORDFS_MESSAGE in meadow*) exit 0 ;; panorama*) sleep 9999 ;; esac; printf "Error: bad header\n\tat decode\nnot an image\n" >&2; exit 1' &
	shows jobs
	expect_equal "panorama.tiff harbour.jpg garden.jpg broken.png" "$(paste -s -d ' ' "$(queue 1 thumbnails@peek)")" "the queue"
	kill $!
	wait $! || true
	rm "$(queue 1 thumbnails)" "$(queue 1 $long)"
	rm -r "$(mnt 1)/cache/once-per-"{day,cron.shop}
}

leased() { post_body 1 "$1" "{\"lease_id\":\"id-of-$2\",\"ttl\":7200,$3}"; } # PATH LEASE FIELDS

asks_for() { leased /lock/acquire "$1" "\"lock_id\":\"$2\",\"timeout\":0.01,\"keep_place\":true${3:+,$3}"; } # LEASE LOCK [FIELDS]

ask_node() { api "$1" "$2" -H "Authorization: Bearer $TOKEN" | head -n -1; } # NODE PATH

# Is the time left of all leases exact on the leader, and an upper bound elsewhere?
knows_time_left() { # NODE
	ask_node "$1" /lease/status | jq -e --argjson leads "$(raft "$1" '.role == "leader"')" '.total == 8 and all(.leases[];
		.left_exact == $leads and .left_ms > 3600000 and .left_ms <= .ttl_ms and (.left_ms < .ttl_ms or ($leads | not)))'
}

# The arrows for "schema" and "index" cross in the middle.
waiters_count_once_and_leases_are_shown() {
	local lease node
	asks_for a database-migration-of-the-shop
	asks_for c database-migration-of-the-shop
	asks_for b index
	asks_for c index
	asks_for a schema
	asks_for d schema
	for lease in e f g h; do
		asks_for $lease gpu '"max":2'
	done
	ctl queue push renders scene
	leased /queue/pop a '"queue_name":"renders","timeout":60'
	leased /cache/hold a '"key":"hosts/<b>a","value":"10.0.0.7"'
	leased /cache/hold a '"key":"secret/a","value":"x","dir_mode":"0700"'
	wait_until 10 waiters_are 1 gpu.2 2
	shows leases
	ask_node 1 /metrics | grep -x 'coordfs_lock_waiters 5'
	for node in 1 2 3; do
		wait_until 10 knows_time_left $node
	done
	ask_node 1 /lease/status >"$work/leases"
	jq -e '.leases[0] | .n_locks == 2 and .n_jobs == 1 and .n_values == 2' "$work/leases"
	expect_failure grep -e id-of- -e secret/ "$work/leases"
	for lease in a b c d e f g h; do
		post_body 1 /lease/end "{\"lease_id\":\"id-of-$lease\"}"
	done
	rm "$(queue 1 renders)"
}

values_are_browsed() {
	mkdir "$(mnt 1)"/cache/{shop,users}
	(cd "$(mnt 1)/cache/users" && seq -f user-%.0f "$DASHBOARD_NAMES" | xargs -P 16 -n 500 touch)
	(
		cd "$(mnt 1)/cache/shop"
		echo 100 >limit
		printf '<script>alert(1)</script>\033' >'<img src=x onerror=alert(1)>'
		printf '\211PNG\0' >logo.png
		seq 20000 >long
		touch café $'caf\xe9'
		head -c 3M /dev/zero >huge
		ln -s limit current
		ln -s nothing dangling
		ln -s ../users all
	)
	post_body 1 /cache/write '{"key":"shop/session","value":"of ann","ttl":5400}'
	ctl history --keep 1h shop/
	shows values
	TOKEN=$(ctl token --http --name viewer --role read --allow read:cache/shop/session) shows rules
}

it_is_used_by_keyboard() { shows keyboard; }

a_lost_majority_is_seen() {
	mc kill 3
	mc kill 2
	shows majority
	mc up
}

without_a_token_the_page_says_what_is_missing() {
	mc stop 1
	mc up -- --worry-after 1s
	touch "$(queue 1 mails)"
	ctl queue push mails@dead welcome
	ctl queue push open welcome
	chmod 666 "$(queue 1 open)"
	TOKEN='' shows anonymous
}

cluster_up 3 --worry-after 1s --http-require-token
TOKEN=$(ctl token --http --name operator --role admin)
run_cases \
	all_is_well \
	it_works_behind_a_proxy_with_a_prefix \
	a_lock_that_others_wait_for_is_no_alarm \
	a_queue_that_nobody_reads_needs_attention \
	four_hundred_dead_letters_are_paged_searched_and_retried \
	a_queue_has_a_page_of_its_own \
	waiters_count_once_and_leases_are_shown \
	values_are_browsed \
	it_is_used_by_keyboard \
	clients_are_a_count_with_a_search \
	a_lost_majority_is_seen \
	without_a_token_the_page_says_what_is_missing
