#!/usr/bin/env bash
# dashboard.sh - opens the page at / in a browser, and checks what it says of a cluster in different states.
#
# The pictures are in the build directory, in pictures/: dashboard-STATE-desk.png and dashboard-STATE-phone.png.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

packages=$BUILD/dashboard-test
CHROMIUM=$(command -v chromium || true)
TOKEN=a-token-for-operators
export CHROMIUM TOKEN

[ -n "$CHROMIUM" ] || skip_all "no chromium"
command -v npm >/dev/null || skip_all "no npm"
if ! cmp -s "$SOURCE/tests/mount/api/dashboard/package.json" "$packages/package.json"; then
	rm -rf "$packages"
	mkdir -p "$packages.new"
	cp "$SOURCE/tests/mount/api/dashboard/package.json" "$packages.new/"
	(cd "$packages.new" && timeout 300 npm install --ignore-scripts --no-audit --no-fund --no-package-lock) \
		>"$work/npm.log" 2>&1 || skip_all "npm cannot get the packages: $(tail -n 1 "$work/npm.log")"
	mv "$packages.new" "$packages"
fi
mkdir -p "$BUILD/pictures"

shows() { # STATE
	NODE_PATH=$packages/node_modules timeout $((120 * SLOW)) \
		node "$SOURCE/tests/mount/api/dashboard/look.js" "$(url 1)/" "$1" "$BUILD/pictures/dashboard"
}

ctl() { "$BUILD/coordctl" --socket "$cluster/node1/http.sock" "$@"; }

all_is_well() {
	hold a 1 build
	hold b 2 '<img src=x onerror=alert(1)>'
	hold c 3 $'\u202egnp.exe \e[31m'
	: >"$(queue 2 mails)"
	cat "$(queue 2 mails)" &
	shows well
}

somebody_has_it() { has "$1" || has "$2"; }

status_ends_with() { ctl status | grep -x "$1"; } # LINE: the last one of the problems

a_lock_that_others_wait_for_is_no_alarm() {
	hold a 2 deploy
	grab b 1 deploy
	grab c 3 deploy
	wait_until 10 waiters_are 1 deploy 2
	wait_until 10 status_ends_with 'All else is well.'
	shows blocked
	wait_until 10 somebody_has_it b c # an operator has broken the lock
}

a_queue_that_nobody_reads_needs_attention() {
	seq 5000 >"$(queue 1 jobs)"
	shows stuck
	rm "$(queue 1 jobs)"
}

dead_letters_need_attention() {
	ctl queue set --max-deliveries 1 mails
	ctl queue push mails one two
	ctl queue run -n mails -- false || true
	ctl queue run -n mails -- false || true
	shows letters
	expect_equal 2 "$(ctl --json queue list | jq '.queues[] | select(.name == "mails").depth')" "what was sent again"
	rm "$(queue 1 mails)"
}

clients_are_a_count_with_a_search() {
	mc up --clients 2
	hold a c1 farm
	shows clients
	mc up --clients 0
}

# shellcheck disable=SC2016 # the inner shell expands it
a_queue_has_a_page_of_its_own() {
	local long=invoices-for-customers-in-the-northern-region
	ctl lock run --once-per day nightly-report -- sh -c 'exit 3' || true
	touch "$(queue 1 $long)"
	ctl queue set --max-deliveries 1 --backoff 10s thumbnails
	ctl queue push thumbnails broken.png '<img src=x onerror=alert(1)>' panorama.tiff harbour.jpg garden.jpg
	ctl queue push --delay 3590 --unique sunset thumbnails sunset.jpg
	"$BUILD/coordctl" --socket "$cluster/node1/http.sock" queue run thumbnails -- \
		sh -c '[ "$COORDFS_MESSAGE" != panorama.tiff ] || sleep 9999; echo "not an image" >&2; exit 1' &
	shows jobs
	expect_equal "panorama.tiff harbour.jpg garden.jpg broken.png" "$(paste -s -d ' ' "$(queue 1 thumbnails@peek)")" "the queue"
	kill $!
	wait $! || true
	rm "$(queue 1 thumbnails)" "$(queue 1 $long)"
	rm -r "$(mnt 1)/cache/once-per-day"
}

it_is_used_by_keyboard() { shows keyboard; }

a_lost_majority_is_seen() {
	mc kill 3
	mc kill 2
	shows majority
	mc up
}

echo "$TOKEN" >"$work/token"
chmod 600 "$work/token"
cluster_up 3 --worry-after 1s --http-token "$work/token"
run_cases \
	all_is_well \
	a_lock_that_others_wait_for_is_no_alarm \
	a_queue_that_nobody_reads_needs_attention \
	dead_letters_need_attention \
	a_queue_has_a_page_of_its_own \
	it_is_used_by_keyboard \
	clients_are_a_count_with_a_search \
	a_lost_majority_is_seen
