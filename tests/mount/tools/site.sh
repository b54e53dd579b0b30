#!/usr/bin/env bash
# site.sh - builds the manual as a site, and reads each page of it in a browser, in light and in dark.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
CASE_S=$((5 * CASE_S))
# shellcheck source=tests/lib/browser.sh
. "$(dirname "$0")/../../lib/browser.sh"

python3 -B "$SOURCE/etc/site/build.py" "$work/site"

the_site_passes_axe_and_finds_the_usual_words() {
	local port
	local -a pages

	port=$(free_port)
	python3 -m http.server --bind 127.0.0.1 --directory "$work/site" "$port" 2>"$work/requests" &
	wait_until 10 curl -sf -o /dev/null "http://127.0.0.1:$port/"
	mapfile -t pages < <(find "$work/site" -name '*.html' -printf '%P\n')
	SLOW=$((3 * SLOW)) browse "$SOURCE/tests/mount/api/dashboard/site.js" "http://127.0.0.1:$port/" "${pages[@]}"
}

run_cases the_site_passes_axe_and_finds_the_usual_words
