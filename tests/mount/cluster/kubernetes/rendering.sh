# shellcheck shell=bash
# rendering.sh - cases of kubernetes.sh that need only Helm.
# shellcheck disable=SC2154,SC2034 # variables of cluster.sh and chart.sh; the list is for kubernetes.sh

TEAM='clients.connect={a,b},clients.tokenSecret=team'

render() { helm template coordfs "$CHART" "$@"; }

the_chart_passes_helm_lint() {
	helm lint --strict "$CHART"
	helm lint --strict "$CHART" --set servers.replicas=5,existingSecret=mine,claims=null,backup.claim=b,restore=true,servers.tlsSecret=t
	helm lint --strict "$CHART" --set "$TEAM"
}

wrong_values_are_refused() {
	local value

	for value in servers.replicas=4 server.replicas=5 clients.option=--ttl=10s backup.keep=0 servers.updateStrategy=Never \
		'clients.connect={a}'; do
		expect_failure render --set "$value"
	done
}

values_reach_the_pods() {
	local value

	render | grep "image: \"coordfs-node:$(sed -n 's/^version: //p' "$CHART/Chart.yaml")\""
	render --set image.tag=1,image.digest=sha256:0a | grep 'image: "coordfs-node:1@sha256:0a"'
	render --set image=r/n:1 | grep 'image: "r/n:1"'
	helm template "$CHART" --set image.repository=r/n,image.tag=2 2>"$work/said" | grep 'image: "r/n:2"'
	expect_no_output warnings cat "$work/said"
	for value in {servers,clients}.{affinity.a,podAnnotations.a,podLabels.a,extraVolumes\[0\].name,extraVolumeMounts\[0\].name}; do
		render --set "$value=marked" | grep '":"marked"[,}]'
	done
}

all_objects_name_their_namespace() {
	render --set backup.claim=b >"$work/all.yaml"
	expect_equal "$(grep '^kind:' "$work/all.yaml" | grep -c -v 'PersistentVolume$')" "$(grep -c '^  namespace:' "$work/all.yaml")" \
		"objects that name their namespace"
}

renderings_are_equal_and_have_no_secret() {
	render >"$work/all.yaml"
	render | diff "$work/all.yaml" -
	expect_failure grep '^kind: Secret' "$work/all.yaml"
}

a_release_for_a_team_has_only_clients_and_claims() {
	expect_equal "DaemonSet PersistentVolume PersistentVolumeClaim" \
		"$(render --no-hooks --set "$TEAM" | sed -n 's/^kind: //p' | sort | paste -s -d ' ')" "objects"
}

RENDERING=(the_chart_passes_helm_lint wrong_values_are_refused values_reach_the_pods all_objects_name_their_namespace
	renderings_are_equal_and_have_no_secret a_release_for_a_team_has_only_clients_and_claims)
