#!/usr/bin/env bash
# helm_chart.sh - what Helm alone can say about the chart. kubernetes.sh installs it.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/promtool.sh
. "$SOURCE/tests/lib/promtool.sh"

PATH=$PATH:$SOURCE/build-helm/bin:$SOURCE/build-kubernetes/bin
command -v helm >/dev/null || skip_all "no helm; .ci/run shows how to install it"
export HOME=$work KUBECONFIG=$work/none
cd "$SOURCE"
CHART=etc/kubernetes/chart

# shellcheck source=tests/mount/cluster/kubernetes/rendering.sh
. tests/mount/cluster/kubernetes/rendering.sh

kinds() { render "$@" | sed -n 's/^kind: \(PodMonitor\|PrometheusRule\|NetworkPolicy\)$/\1/p' | sort | xargs; }

monitoring_and_the_policy_are_rendered_only_on_request() {
	local on=podMonitor.enabled=true,networkPolicy.enabled=true

	helm lint --strict $CHART --set $on
	expect_no_output "by default" kinds
	expect_no_output "with the values of a release that had none of these" kinds --set podMonitor=null,networkPolicy=null,testPrefixes=null
	expect_equal "NetworkPolicy PodMonitor PrometheusRule" "$(kinds --set $on)" "objects"
	expect_failure render --set networkPolicy.enable=true
	render --set clients.tolerations=null,clients.affinity=null -s templates/test.yaml | grep -F "tolerations: []"
}

prometheus_gets_no_token_with_all_rights() {
	local on=podMonitor.enabled=true

	render -s templates/monitoring.yaml --set $on,existingSecret=mine | grep -F 'credentials: {name: "coordfs-metrics", key: token}'
	render -s templates/servers.yaml --set $on,existingSecret=mine | grep 'secret.sh coordfs-metrics$'
	render --set $on,podMonitor.tokenSecret=mine >"$work/all.yaml"
	expect_failure grep -F 'name: METRICS_TOKEN' "$work/all.yaml"
}

the_rule_notices_that_its_own_servers_are_gone() {
	render -n own -s templates/monitoring.yaml --set podMonitor.enabled=true | sed -n '/^  groups:/,$s/^  //p' >"$work/alerts.yml"
	cp tests/mount/cluster/kubernetes/alerts_test.yml "$work"
	need_promtool
	promtool test rules "$work/alerts_test.yml"
}

# kubernetes.sh shows what goes wrong without each of these.
claims_stay_and_clients_stay_ready_and_outlast_a_servers_start() {
	expect_equal 2 "$(render -s templates/claims.yaml | grep -c 'helm.sh/resource-policy: keep')" "objects that are kept"
	render -s templates/clients.yaml >"$work/clients.yaml"
	grep startupProbe: "$work/clients.yaml"
	expect_failure grep readinessProbe: "$work/clients.yaml"
	grep -F "\`$(grep -o -e '--ttl=[0-9a-z]*' "$work/clients.yaml")\`" docs/reference/containers.md
}

# An empty `from` would admit everybody.
the_policy_has_no_rule_without_peers() {
	render -s templates/network-policy.yaml --set networkPolicy.enabled=true >"$work/policy"
	expect_equal 1 "$(grep -c -e '- from:' "$work/policy")" "rules"
}

mistyped_values_are_refused() {
	local values

	for values in servers.storage=10GB backup.schedule=daily 'claims={A_b}' clients.sharedPath=here \
		'backup.claim=b,clients.connect={a},clients.tokenSecret=t'; do
		expect_failure render --set "$values"
	done
	render --set 'servers.storage=1.5Ti,backup.schedule=@daily,claims={a-1},clients.sharedPath=/run/a' >/dev/null
}

run_cases "${RENDERING[@]}" mistyped_values_are_refused \
	monitoring_and_the_policy_are_rendered_only_on_request the_policy_has_no_rule_without_peers \
	prometheus_gets_no_token_with_all_rights the_rule_notices_that_its_own_servers_are_gone \
	claims_stay_and_clients_stay_ready_and_outlast_a_servers_start
