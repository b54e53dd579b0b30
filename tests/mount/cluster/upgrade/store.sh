#!/usr/bin/env bash
# store.sh - clients of the last release and of this build share bytes while a cluster with Redis is upgraded. upgrade.sh runs it.
#
#   COORDFS_OLDER  build directory of the last release

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../../lib/cluster.sh"
# shellcheck source=tests/lib/redis.sh
. "$SOURCE/tests/lib/redis.sh"

command -v redis-server >/dev/null || skip_all "no redis-server"
cp "${COORDFS_OLDER:?}"/{coordd,coordctl} "$work/"
export COORDFS_COORDD=$work/coordd COORDFS_STORE=redis
cluster_up 3 --ttl $((5 * SLOW))s

# Nodes are running the file that this replaces.
install_from() { cp --remove-destination "$1/coordd" "$work/coordd"; } # BUILD

upgrade() { wait_until 20 "$BUILD/coordctl" --socket "$(socket "$1")" restart; } # MACHINE

passes_bytes() { # FROM TO
	seq 5000 | dd of="$(value "$1" "from-$1")" conv=fsync status=none
	cmp <(seq 5000) "$(value "$2" "from-$1")"
	bulky job >"$(queue "$1" jobs)"
	expect_equal "$(bulky job)" "$(timeout $((20 * SLOW)) head -n 1 "$(queue "$2" jobs)")" "the job"
}

reaches_redis() { # CLIENT
	local before
	before=$(redis dbsize)
	bulky probe >"$(queue "$1" probes)" && [ "$(redis dbsize)" -gt "$before" ]
}

clients_use_redis_at_each_step_of_the_upgrade() {
	local machine

	mc up --clients 2
	install_from "$BUILD"
	for machine in c1 1 2 3; do
		upgrade "$machine"
		passes_bytes c1 c2
		passes_bytes c2 c1
		wait_until 20 reaches_redis c1
		wait_until 20 reaches_redis c2
	done
	install_from "$COORDFS_OLDER"
	mc up --clients 3
	passes_bytes c1 c3
}

run_cases clients_use_redis_at_each_step_of_the_upgrade
