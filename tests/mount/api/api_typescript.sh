#!/usr/bin/env bash
# api_typescript.sh - a client in TypeScript is generated from the openapi.json of the sources, passes the strict compiler,
# and serves a lock holder and a worker.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

AS_OF=2027-01-08 # ignore newer packages, so that their releases cannot break this test
sources=$SOURCE/tests/mount/api/typescript
packages=$BUILD/typescript-test

need_npm
if ! cmp -s "$sources/package.json" "$packages/package.json"; then
	rm -rf "$packages"
	mkdir -p "$packages.new"
	cp "$sources/package.json" "$packages.new/"
	(cd "$packages.new" && timeout 300 npm install --before="$AS_OF" --ignore-scripts --no-audit --no-fund --no-package-lock) \
		>"$work/npm.log" 2>&1 || skip_all "npm cannot get the packages: $(tail -n 1 "$work/npm.log")"
	mv "$packages.new" "$packages"
fi

run() { node "$work/client/programs.js" "$1" "$(url 1)" "$(url 2)" "$(url 3)"; } # PROGRAM

the_client_is_generated_and_compiles() {
	mkdir "$work/client"
	cd "$work/client"
	cp "$sources"/{package.json,programs.ts} .
	ln -s "$packages/node_modules" .
	node_modules/.bin/oazapfts --optimistic "$SOURCE/api/pages/openapi.json" api.ts
	node_modules/.bin/tsc --strict --skipLibCheck --target es2022 --module nodenext programs.ts
	diff <(jq -r '.paths[][].operationId' "$SOURCE/api/pages/openapi.json") <(sed -n 's/^export function \(\w*\).*/\1/p' api.ts)
}

has_renewed() { [ "$(grep -c renewed "$work/holder")" -ge "$1" ]; } # TIMES

a_holder_has_its_lock_until_it_releases_it() {
	mkfifo "$work/input"
	run holder <"$work/input" >"$work/holder" &
	exec 3>"$work/input"
	wait_until 20 has_renewed 3
	expect_equal "$(head -n 1 "$work/holder")" "$(lock_report 1 deploy '.holders[0].token_string' | jq -r .)" "the token"
	expect_status 1 flock -n "$(lock 2 deploy)" true
	exec 3>&-
	wait $!
	flock -n "$(lock 3 deploy)" true
}

a_worker_does_its_jobs() {
	answers 200 .done api 1 /queue/set -d '{"queue_name":"jobs","max_deliveries":2}'
	printf '%s\n' first bad last >"$(queue 1 jobs)"
	run worker >"$work/worker"
	expect_equal "1 bad,1 first,1 last,2 bad,dead: it is bad" "$(sort "$work/worker" | paste -s -d ,)" "the deliveries"
}

cluster_up 3
run_cases \
	the_client_is_generated_and_compiles \
	a_holder_has_its_lock_until_it_releases_it \
	a_worker_does_its_jobs
