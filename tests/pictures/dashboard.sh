#!/usr/bin/env bash
# dashboard.sh [DIRECTORY] - runs the work of a small web shop on a cluster of three nodes, and takes the manual's pictures
# of the dashboard, by default into docs/pictures/. The shop's programs only sleep; all that the pictures show of them is real.
#
# It needs root, the packages of the dashboard's test, pngquant, and for the same look fonts-inter.
#
#   DASHBOARD_SECONDS  for how long the shop works before the pictures (default 290, which nearly fills the charts)

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/browser.sh
. "$SOURCE/tests/lib/browser.sh"

[ "$(id -u)" = 0 ] || fail "needs root, to give each node a host name"
command -v pngquant >/dev/null || fail "needs pngquant"

pictures=${1:-$SOURCE/docs/pictures}
HOSTS=(- web-1 web-2 batch-1)
export TOKEN=a-token-for-operators PATH=$work/bin:$BUILD:$PATH

# start NODE COMMAND...: runs a command in the background, on the node's machine.
start() {
	COORDFS_SOCKET=$cluster/node$1/http.sock nsenter --uts --target "$(node_pid "$1")" "${@:2}" >>"$work/programs.log" 2>&1 &
}

ctl() { coordctl --socket "$cluster/node1/http.sock" "$@"; }

program() { # NAME SCRIPT
	printf '#!/bin/sh\n%s\n' "$2" >"$work/bin/$1"
	chmod +x "$work/bin/$1"
}

start_machines() {
	local node
	(umask 077 && echo "$TOKEN" >"$work/token")
	cluster_up 3 --http-token "$work/token" --worry-after 1h
	for node in 1 2 3; do
		mc stop "$node"
		# shellcheck disable=SC2016 # the inner shell expands it
		unshare --uts sh -c 'hostname "$0" && exec "$@"' "${HOSTS[node]}" "$SOURCE/mount-cluster.sh" start --dir "$cluster" "$node"
	done >/dev/null
}

# shellcheck disable=SC2016 # the programs expand it
install_programs() {
	local name
	mkdir "$work/bin"
	for name in pg_dump migrate ffmpeg shop reindex; do
		program $name 'exec sleep 1d'
	done
	program resize 'case $COORDFS_MESSAGE in *.heic) echo "unsupported image format: HEIC" >&2; exit 1 ;; esac; exec sleep 3'
	program send-mail 'exec sleep 2'
	program charge 'exec sleep 2.5'
	program render-pdf 'exec sleep 5'
	program notify 'exec sleep 1.5'
	program sync-stock 'exec sleep 4'
}

write_values() (
	mkdir -p "$(mnt 1)"/cache/shop/{carts,releases,templates}
	cd "$(mnt 1)/cache/shop"
	echo '{"checkout": "v2", "gift_cards": true, "search_suggestions": false}' >features.json
	echo 250 >rate-limit
	echo 'Free shipping until Sunday' >banner
	setfattr -n user.coordfs.ttl -v 172800 banner
	seq -f '{"sku": "A-%g", "price": 19.90, "currency": "EUR"}' 1000 4200 >prices.jsonl
	echo '{"USD": 1.08, "GBP": 0.85, "CHF": 0.96}' >exchange-rates.json
	setfattr -n user.coordfs.ttl -v 3600 exchange-rates.json
	echo 'image: shop:4.12.0' >releases/4.12.0
	ln -s releases/4.12.0 current-release
)

start_services() {
	ctl queue set --max-deliveries 1 thumbnails
	touch "$(mnt 1)"/queues/{orders,mails,invoices,webhooks}
	start 1 coordctl queue run -j 2 orders -- charge
	start 2 coordctl queue run -j 2 orders -- charge
	start 2 coordctl queue run -j 3 mails -- send-mail
	start 3 coordctl queue run -j 3 thumbnails -- resize
	start 1 coordctl queue run thumbnails -- resize
	start 3 coordctl queue run -j 2 invoices -- render-pdf
	start 1 coordctl queue run -j 2 webhooks -- notify
	start 1 coordctl value run shop/primary 10.0.4.11:8080 -- shop

	printf '%s\n' CRON_TZ=UTC '# name: sync-stock' '*/5 * * * * sync-stock' '# name: expire-carts' '*/15 * * * * true' \
		'# name: sales-report' '30 6 * * mon-fri true' >"$work/crontab"
	start 3 coordctl cron "$work/crontab"
	wait_until 10 ctl cron run sync-stock
	wait_until 10 ctl cron run expire-carts
	wait_until 10 ctl cron run sales-report
}

take_locks() {
	start 3 coordctl lock run --message 'backup before release 4.13' database -- pg_dump
	wait_until 10 holders_are 1 database 1
	start 1 coordctl lock run database -- migrate
	start 2 coordctl lock run database -- reindex
	start 3 coordctl lock run --max 2 video-encoder -- ffmpeg
	start 2 coordctl lock run --max 2 video-encoder -- ffmpeg
	wait_until 10 holders_are 1 video-encoder.2 1
	start 1 coordctl lock run --max 2 video-encoder -- ffmpeg
	start 3 coordctl lock run --max 2 video-encoder -- ffmpeg
}

push() { # QUEUE COUNT FORMAT: the format has one %d
	local i
	for ((i = 0; i < $2; i++)); do
		# shellcheck disable=SC2059 # it is a format
		printf "$3\n" $((++serial))
	done >>"$(queue 1 "$1")"
}

# Customers come in waves, a newsletter goes out, and a supplier uploads photos.
serve_customers() {
	local tick serial=48200 wave=(3 5 8 11 12 10 7 4 3 2 4 6)
	RANDOM=1
	push invoices 160 '{"order": %d}'
	push thumbnails 90 'products/%d.jpg'
	for ((tick = 0; ; tick++)); do
		push orders $((wave[tick / 3 % 12] + 2 + RANDOM % 3)) '{"order": %d}'
		push mails $((tick == 20 ? 1200 : 2 + RANDOM % 5)) '{"template": "news", "customer": %d}'
		push thumbnails $((tick % 16 == 8 ? 70 : 2 + RANDOM % 3)) 'products/%d.jpg'
		push webhooks $((tick % 9 == 4 ? 25 : 2 + RANDOM % 4)) '{"event": "paid", "order": %d}'
		((tick % 12 != 0 || tick > 30)) || push thumbnails 1 'uploads/IMG_%d.heic'
		echo $serial >"$(mnt 2)/cache/shop/last-order"
		echo $((RANDOM % 90)) >"$(mnt 3)/cache/shop/carts/cart-$serial"
		sleep 5
	done
}

stop_programs() {
	local pids
	mapfile -t pids < <(jobs -p)
	kill "${pids[@]}" 2>/dev/null || true # some may have ended
	wait
}

trap 'stop_programs; cleanup' EXIT
start_machines
install_programs
write_values
start_services
take_locks
serve_customers &
sleep "${DASHBOARD_SECONDS:-290}"
browse "$SOURCE/tests/pictures/take.js" "$(url 1)/" "$work"
for picture in "$work"/dashboard-*.png; do
	pngquant --force --strip --nofs --output "$pictures/${picture##*/}" 128 "$picture"
done
