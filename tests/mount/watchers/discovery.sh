#!/usr/bin/env bash
# discovery.sh - Prometheus and Traefik follow values that other machines change, and the recipe for service discovery works.
#
# The test has a network namespace without a route to the outside, and both servers listen on its loopback address.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/clients.sh
. "$(dirname "$0")/../../lib/clients.sh"
# shellcheck source=tests/lib/ctl.sh
. "$(dirname "$0")/../../lib/ctl.sh"
# shellcheck source=tests/lib/watchers.sh
. "$(dirname "$0")/../../lib/watchers.sh"

PATH=$PATH:$SOURCE/build-servers:$SOURCE/build-traefik/bin # see etc/cluster/deps.sh and .ci/run
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY

# Only the client is unplugged, so only its --ttl is waited for.
cluster_up 3 --ttl 10m
mc up --coordd "$work/bin/coordd" --clients 1 -- --ttl $((3 + SLOW / 2))s >"$work/up.log"

has_watches() { [ "$(cat "/proc/$1/fdinfo/"* | grep -c '^inotify')" = "$2" ]; } # PID COUNT

# prometheus_up NODE PORT DIRECTORIES: with ./prometheus.yml, and the node's tree at /mnt/coord. Prometheus reads each directory
# before it watches it, and would miss a change in between.
prometheus_up() {
	command -v prometheus || skip "no prometheus; tests/run.sh long unpacks it"
	"${WITH_TREE[@]}" "$(mnt "$1")" prometheus --config.file prometheus.yml --storage.tsdb.path data \
		--web.listen-address "127.0.0.1:$2" 2>"$work/said" &
	targets=http://127.0.0.1:$2/api/v1/targets
	wait_until 20 has_watches $! "$3"
}

# Prometheus passes on what it has discovered every five seconds.
targets_become() { wait_until 15 targets_are "$@"; } # PORT...

targets_are() {
	[ "$(curl -s -m "$SLOW" "$targets" | grep -o '"instance":"[^"]*' | sed 's/.*://' | sort | paste -s -d ' ')" = "$*" ]
}

target() { echo "[{\"targets\": [\"127.0.0.1:$1\"]}]"; } # PORT

# Each change has a directory and a job of its own, so the event of one change cannot reveal another.
prometheus_follows() {
	local there how first=8000

	in_new_dir
	there=$(mnt 1)/cache
	echo scrape_configs: >prometheus.yml
	for how in rewrite mv rm; do
		mkdir "$there/$how"
		target $((++first)) >"$there/$how/f.json"
		echo "- {job_name: $how, file_sd_configs: [{files: [/mnt/coord/cache/$how/*.json], refresh_interval: 1d}]}" >>prometheus.yml
	done
	prometheus_up 2 9090 3
	targets_become 8001 8002 8003
	change rewrite "$there/rewrite/f.json" "$(target 8004)"
	change mv "$there/mv/f.json" "$(target 8005)"
	change rm "$there/rm/f.json"
	targets_become 8004 8005
}

route() { echo "http: {routers: {$1: {rule: 'Path(\`/$1\`)', service: ping@internal}}}"; } # NAME

serves() { [ "$(curl -s -m "$SLOW" -o /dev/null -w '%{http_code}' "http://127.0.0.1:8080/$1")" = "$2" ]; } # NAME STATUS

# Traefik ignores a configuration that is empty, so one file stays.
traefik_follows() {
	local there how

	command -v traefik || skip "no traefik; .ci/run shows how to install it"
	in_new_dir
	there=$(mnt 1)/cache/routes
	mkdir "$there"
	route stays >"$there/stays.yml"
	route first >"$there/f.yml"
	HOME=$PWD XDG_CONFIG_HOME=$PWD traefik --global.checkNewVersion=false --global.sendAnonymousUsage=false --ping.manualRouting \
		--entryPoints.web.address=127.0.0.1:8080 --providers.providersThrottleDuration=10ms \
		--providers.file.directory="$(mnt 2)/cache/routes" >"$work/said" 2>&1 &
	wait_until 20 serves first 200
	for how in rewrite mv; do
		change $how "$there/f.yml" "$(route $how)"
		wait_until 10 serves $how 200
	done
	change rm "$there/f.yml"
	wait_until 10 serves mv 404
	serves stays 200
}

# instance NODE PORT: the recipe's server only has to live.
instance() {
	PATH=$PWD:$PATH COORDFS_SOCKET=$cluster/node$1/http.sock address=127.0.0.1:$2 bash -e register.sh &
	process[$2]=$!
}

the_recipe_lets_prometheus_follow_instances() {
	in_new_dir
	recipe register >register.sh
	recipe prometheus | sed /refresh_interval/d >prometheus.yml # only events may reveal a change
	printf '#!/bin/sh\nexec sleep infinity\n' >my-server
	chmod +x my-server
	instance c1 8001
	wait_until 10 test -s "$(mnt 2)/cache/web/127.0.0.1:8001.json"
	prometheus_up 2 9091 1
	targets_become 8001
	instance 1 8002
	instance 3 8003
	targets_become 8001 8002 8003
	drop 8002
	unplug c1
	targets_become 8003
	plug_in c1
	targets_become 8001 8003
	kill -0 "${process[8001]}"
}

run_cases prometheus_follows traefik_follows the_recipe_lets_prometheus_follow_instances
