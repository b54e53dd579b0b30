# shellcheck shell=bash
# surroundings.sh - cases of kubernetes.sh for `helm test`, the PodMonitor and the NetworkPolicy. They share a release.
#
# This Kubernetes has neither the Prometheus operator nor a network that enforces policies. So the cases read the objects from
# the API server, and do what these say: they scrape the pods, and set up a packet filter.
# shellcheck disable=SC2154,SC2034 # variables of cluster.sh and chart.sh

# add_kind KIND: makes a kind of the Prometheus operator known, without its schema.
add_kind() {
	kubectl apply -f - <<-END
		---
		{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: ${1,,}s.monitoring.coreos.com},
		 spec: {group: monitoring.coreos.com, scope: Namespaced, names: {kind: $1, plural: ${1,,}s}, versions: [{name: v1,
		 served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}
	END
	eventually 30 kubectl get "${1,,}s"
}

helm_test_takes_a_lock_and_passes_a_job_and_a_value() {
	local NS=watched

	add_kind PodMonitor
	add_kind PrometheusRule
	install_chart --set 'claims={watched},podMonitor.enabled=true,podMonitor.labels.release=mine,networkPolicy.enabled=true' \
		--set-json 'networkPolicy.http=[{"podSelector": {"matchLabels": {"role": "scraper"}}}]'
	documented 'helm test coordfs' "$LIMIT" | tee "$work/said"
	expect_equal 4 "$(grep -c '^ok: ' "$work/said")" "checks"
	expect_no_output "names that are left" on node1 find /run/$NS.coordfs/tree/{queues,cache} -name 'helm-test-*'

	upgrade_chart --set testPrefixes.cache=missing/
	expect_failure helm test coordfs -n $NS "$LIMIT"
	kubectl -n $NS logs coordfs-test | grep cache/missing/
	upgrade_chart --set testPrefixes.cache=
}

# selected SELECTOR: prints the addresses of the running pods of $NS that a selector in JSON matches.
selected() {
	kubectl -n "$NS" get pods --field-selector status.phase=Running -o 'jsonpath={range .items[*]}{.status.podIP}{"\n"}{end}' \
		-l "$(jq -er '.matchLabels | to_entries | map("\(.key)=\(.value)") | join(",")' <<<"$1")"
}

secret_value() { k get secret "$1" -o json | jq -er --arg key "$2" '.data[$key] | @base64d'; } # SECRET KEY

# scrape SCHEME: asks each server as the PodMonitor of $NS says, whose token must not be able to write.
scrape() {
	local monitor secret key path port scheme host address
	local -a addresses curl

	monitor=$(k get podmonitor coordfs -o 'jsonpath={.spec}')
	read -r secret key path port scheme host < <(jq -r '.podMetricsEndpoints[] | [.authorization.credentials | .name, .key] +
		[.path, .port, .scheme // "http", .tlsConfig.serverName // "pod"] | @tsv' <<<"$monitor")
	expect_equal "$1" "$scheme" "scheme"
	curl=(curl -sS -H "Authorization: Bearer $(secret_value "$secret" "$key")")
	if [ "$scheme" = https ]; then
		read -r secret key < <(jq -r '.podMetricsEndpoints[].tlsConfig.ca.secret | [.name, .key] | @tsv' <<<"$monitor")
		secret_value "$secret" "$key" >"$work/scraper-ca.pem"
		curl+=(--cacert "$work/scraper-ca.pem")
	fi
	port=$(k get pod coordfs-1 -o "jsonpath={.spec.containers[0].ports[?(@.name == '$port')].containerPort}")
	mapfile -t addresses < <(selected "$(jq .selector <<<"$monitor")")
	expect_equal 3 "${#addresses[@]}" "targets"
	for address in "${addresses[@]}"; do
		"${curl[@]}" --connect-to "::$address:" "$scheme://$host:$port$path" | grep '^coordfs_raft_term '
		"${curl[@]}" --connect-to "::$address:" "$scheme://$host:$port/cache/write" -d '{"key": "k", "value": "v"}' | grep 'your token has the role read'
	done
}

the_pod_monitor_finds_the_metrics_of_each_server_and_the_rule_has_the_alerts() {
	local NS=watched monitor

	scrape http
	monitor=$(kubectl -n $NS get podmonitors -l release=mine -o 'jsonpath={.items[0].spec}')
	grep -F "up{job=~\"$(jq -r '.podMetricsEndpoints[].relabelings[] | select(.targetLabel == "job").replacement' <<<"$monitor").*\"}" "$CHART/alerts.yml"

	kubectl -n $NS get prometheusrules -l release=mine -o 'jsonpath={.items[0].spec}' >"$work/rules"
	diff <(sed -n 's/^ *- alert: //p' "$CHART/alerts.yml") <(jq -r '.groups[].rules[].alert' "$work/rules")
	diff <(sed -n 's/^ *summary: //p' "$CHART/alerts.yml") <(jq '.groups[].rules[].annotations.summary' "$work/rules")
}

# Filters the packets between pods by the policy of $NS, for the pods that run now. Connections that are open are no exception.
enforce_policy() {
	local policy targets rule peer port

	policy=$(kubectl -n "$NS" get networkpolicy coordfs -o 'jsonpath={.spec}')
	targets=$(selected "$(jq .podSelector <<<"$policy")" | paste -s -d ,)
	iptables -N policy
	iptables -A policy -m conntrack --ctdir REPLY -j RETURN
	while read -r rule; do
		for peer in $(jq -c '.from[].podSelector' <<<"$rule"); do
			for port in $(jq '.ports[].port' <<<"$rule"); do
				iptables -A policy -s "$(selected "$peer" | paste -s -d ,)" -p tcp --dport "$port" -j RETURN
			done
		done
	done < <(jq -c '.ingress[]' <<<"$policy")
	iptables -A policy -d "$targets" -j DROP
	iptables -I FORWARD -j policy
}

# dial POD PORT: prints the status of a connection from that pod of $NS to the first server; 124 is a time-out.
dial() { kubectl -n "$NS" exec "$1" -- sh -c "timeout 3 bash -c ': </dev/tcp/coordfs-1/$2'; echo \$?"; }

connects() { [ "$(dial "$@")" = 0 ]; }

is_kept_out() { expect_equal 124 "$(dial "$@")" "status of $1 at port $2"; }

the_network_policy_admits_the_cluster_and_the_named_peers_only() {
	local NS=watched

	idle_pod $NS scraper
	idle_pod $NS stranger
	kubectl -n $NS label pod scraper role=scraper
	eventually 30 connects stranger 7101
	eventually 30 connects stranger 8081
	enforce_policy
	eventually 30 connects scraper 8081
	is_kept_out scraper 7101
	is_kept_out stranger 7101
	is_kept_out stranger 8081
	helm test coordfs -n $NS "$LIMIT"
	kubectl -n $NS wait --for condition=Ready pod/coordfs-{1,2,3} "$LIMIT"
	iptables -D FORWARD -j policy
	iptables -F policy
	iptables -X policy
	kubectl -n $NS delete pod scraper stranger "$LIMIT"
	remove_chart
}

SURROUNDINGS=(helm_test_takes_a_lock_and_passes_a_job_and_a_value
	the_pod_monitor_finds_the_metrics_of_each_server_and_the_rule_has_the_alerts
	the_network_policy_admits_the_cluster_and_the_named_peers_only)
