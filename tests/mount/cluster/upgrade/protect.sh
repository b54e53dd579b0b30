#!/usr/bin/env bash
# protect.sh - protect and queue restore wait for the last server, and a client of the last release removes no protected queue. upgrade.sh runs it.
#
#   COORDFS_OLDER  build directory of the last release

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/api.sh
. "$SOURCE/tests/lib/api.sh"
# shellcheck source=tests/lib/proxies.sh
. "$SOURCE/tests/lib/proxies.sh"

cp "${COORDFS_OLDER:?}"/{coordd,coordctl} "$work/"
export COORDFS_COORDD=$work/coordd
cluster_up 3 --ttl $((5 * SLOW))s
mc up --clients 1 >/dev/null

# The node refuses while it is too busy.
upgrade() { # MACHINE
	cp "$BUILD/coordd" "$work/coordd.new"
	mv "$work/coordd.new" "$work/coordd"
	wait_until 20 ctl_on "$1" restart
	cmp "$BUILD/coordd" "/proc/$(node_pid "$1")/exe"
}

# A report of one server says nothing about the server that gets the next request.
protect_is_refused_behind_a_proxy_of_both_releases() {
	command -v haproxy >/dev/null || skip "no haproxy"
	local proxy=127.0.0.1:$((port + 24)) new old
	new=$(url 2) old=$(url 3)
	upgrade 2
	run_haproxy "$work/proxy" <<-END &
		listen coordfs
			bind $proxy
			use-server new if METH_GET
			server new ${new#*//} weight 0
			server old ${old#*//}
	END
	wait_until 20 curl -fs -m 5 "http://$proxy/healthz"
	expect_status 125 "$BUILD/coordctl" --url "http://$proxy" queue set --backoff 10s --protect yes proxied 2>"$work/said"
	grep -i upgrade "$work/said"
	absent "$(queue 3 proxied)"
}

both_wait_for_the_last_server() {
	cd "$work" || return
	ctl queue set --whole-lines yes jobs
	ctl queue push jobs a b
	ctl queue push --delay 1d jobs later
	ctl backup backup
	ctl queue delete jobs
	upgrade 1
	upgrade 2
	expect_status 125 ctl queue restore backup jobs 2>said
	grep -i upgrade said
	absent "$(queue 1 jobs)"
	ctl queue set --whole-lines yes other
	expect_status 125 ctl queue set --protect yes other
	expect_status 125 ctl_on 3 queue set --backoff 10s --protect yes other 2>said
	grep -i upgrade said
	printf half | expect_status 125 ctl queue push other
	ctl_on 3 queue push other still-served
	ctl queue delete other
	upgrade 3
	wait_until 10 ctl queue restore backup jobs
	ctl queue set --protect yes jobs
}

# Checks J39.
an_old_client_uses_a_protected_queue_and_cannot_remove_it() {
	cmp "$COORDFS_OLDER/coordd" "/proc/$(node_pid c1)/exe"
	printf half | expect_status 125 ctl queue push jobs
	expect_status 125 ctl_on c1 queue set --backoff 10s --protect no jobs
	expect_failure rm "$(queue c1 jobs)" 2>"$work/said"
	grep 'Operation not permitted' "$work/said"
	expect_failure mv "$(queue c1 jobs)" "$(queue c1 renamed)"
	expect_failure install /dev/null "$(queue c1 jobs)"
	echo c >"$(queue c1 jobs)"
	expect_equal "a b c later" "$(cat "$(queue c1 jobs)"{@drain,@delayed} | xargs)" "the jobs"
}

a_new_client_counts_dropped_lines_and_deletes_the_queue() {
	upgrade c1
	printf half | expect_failure tee "$(queue c1 jobs)"
	wait_until 10 jq -e '.queues[] | select(.name == "jobs") | .dropped_lines == 2 and .protect' "$(mnt c1)/status/queues"
	expect_failure rm "$(queue c1 jobs)"
	ctl_on c1 queue delete jobs
	absent "$(queue 1 jobs)"
}

run_cases protect_is_refused_behind_a_proxy_of_both_releases both_wait_for_the_last_server \
	an_old_client_uses_a_protected_queue_and_cannot_remove_it a_new_client_counts_dropped_lines_and_deletes_the_queue
