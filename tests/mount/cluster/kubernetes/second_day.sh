# shellcheck shell=bash
# second_day.sh - cases of kubernetes.sh about credentials, refused upgrades, backups and teams. Each has a release of its own.
# shellcheck disable=SC2154,SC2034 # variables of cluster.sh and chart.sh; the list is for kubernetes.sh

CHART_WITH_SECRETS=f4debc1399e8400735c81218340ffd9951c85beb # 0.3.0, which rendered them

k() { kubectl -n "$NS" "$@"; }

# refused TEXT COMMAND...: the command fails, and says TEXT.
refused() {
	expect_failure "${@:2}" 2>"$work/refusal"
	grep -v '^+' "$work/refusal" | grep -F -- "$1" # without the shell's trace
}

is_helm_3() { [[ $(helm version --short) == v3.* ]]; }

# Readiness lags, so the members are asked first.
has_servers() { # COUNT
	server --json members | jq -e --argjson n "$1" '[.nodes[] | select(.voter and .live).addr] as $up |
		($up | sort) == [range($n) | "coordfs-\(. + 1):7101"] and (.nodes | length) == $n' &&
		k get statefulset coordfs -o json | jq -e --argjson n "$1" '.metadata.generation == .status.observedGeneration and
			(.status | .replicas == $n and .readyReplicas == $n)'
}

is_rolled_out() { # COUNT
	has_servers "$1" && k get statefulset coordfs -o json | jq -e '.status | .updatedReplicas == .replicas and .readyReplicas == .replicas'
}

pods_of() { k get pod "$@" -o 'jsonpath={..metadata.uid} {..restartCount}'; } # POD...

# install_with_holder VALUES: also starts the pod "holder", which ends if it loses its lock. The TTLs outlast a busy machine's pauses.
install_with_holder() {
	install_chart --set "claims={$NS},clients.options={--ttl=30s},$1"
	sed 's/command: .*/command: [coordctl, lock, run, --ttl=30s, held, sleep, infinity]/' etc/kubernetes/leader.yaml | as_pod holder |
		jq '.spec += {restartPolicy: "Never", terminationGracePeriodSeconds: 1}' | k create -f -
	eventually 60 lock_is_held
}

lock_is_held() {
	server --json lock list | jq -e 'any(.locks[]; .name == "held" and [.holders[].pod] == ["holder"])' &&
		[ "$(k get pod holder -o 'jsonpath={.status.phase}')" = Running ]
}

# --- credentials --------------------------------------------------------------------------------

credentials() { k get secret coordfs coordfs-token -o json | jq -ec '[.items[].data] | add | select(keys == ["http-token", "secret", "token"])'; }

has_credentials() { # CREDENTIALS
	expect_equal "$1" "$(credentials)" "credentials"
	expect_equal 1 "$(server --json token list | jq '.tokens | length')" "client tokens"
}

helm_changes_no_credential() {
	local NS=credentials before
	local -a force=(--force-replace --server-side=false)

	! is_helm_3 || force=(--force)
	install_chart
	k get secret coordfs -o json | jq -e '.data | map(@base64d) | unique | map(length) == [43, 43]'
	k get secret coordfs -o json | jq -c '{stringData: {"http-token": "the-second-http-token",
		secret: "\(.data.secret | @base64d)\nthe-second-secret"}}' >"$work/patch"
	k patch secret coordfs --patch-file "$work/patch"
	before=$(credentials)
	upgrade_chart --set backup.keep=2
	helm rollback coordfs 1 -n "$NS"
	has_credentials "$before"
	upgrade_chart "${force[@]}"
	has_credentials "$before"
	# A server that has not seen the Secrets yet does not overwrite them, and it has no right to any other.
	k exec coordfs-1 -- sh -ec 'echo secret | sh /etc/coordfs-chart/secret.sh coordfs; echo token | sh /etc/coordfs-chart/secret.sh coordfs-token'
	has_credentials "$before"
	expect_equal no "$(k auth can-i create secrets --as "system:serviceaccount:$NS:coordfs" || true)" "the right to make any Secret"
	remove_chart
}

apply_chart() { helm template coordfs "$CHART" -n "$NS" --skip-tests --set "image=$IMAGE,claims=null" "$@" | kubectl apply -f -; }

a_second_rendering_changes_no_credential() {
	local NS=rendered before

	kubectl create namespace "$NS"
	apply_chart
	eventually 120 has_servers 3
	before=$(eventually 30 credentials && credentials)
	apply_chart --set "image=${IMAGE%1}2"
	eventually 180 is_rolled_out 3
	has_credentials "$before"

	# Even without the client token, a server with a lost volume joins the others.
	server queue push kept job
	k delete secret/coordfs-token pvc/data-coordfs-1 pod/coordfs-1 "$LIMIT"
	eventually 120 has_servers 3
	eventually 30 credentials
	expect_equal job "$(server queue pop kept)" "the job"
	kubectl delete namespace "$NS" --wait=false
}

a_release_of_the_chart_that_rendered_secrets_keeps_them() {
	local NS=old before

	git cat-file -e $CHART_WITH_SECRETS || skip "these sources lack the history with 0.3.0"
	mkdir -p "$work/old"
	git archive "$CHART_WITH_SECRETS:$CHART" | tar -x -C "$work/old"
	CHART=$work/old install_with_holder 'servers.options={--timeo=31s}'
	before=$(credentials)
	eventually 60 has_servers 3
	upgrade_chart --wait "$LIMIT"
	eventually 180 is_rolled_out 3
	has_credentials "$before"
	k get pod coordfs-1 -o json | jq -e '.spec.containers[0].args == ["--timeo=31s"]'
	if is_helm_3; then # it rolls back to no revision with an object that exists outside the release
		refused 'no Secret with the name' helm rollback coordfs 1 -n "$NS"
		CHART=$work/old upgrade_chart
	else
		helm rollback coordfs 1 -n "$NS"
	fi
	eventually 180 is_rolled_out 3
	has_credentials "$before"
	lock_is_held
	upgrade_chart --set backup.claim=backups --dry-run=server | grep 'schedule: "30 2'
	k delete pod holder
	remove_chart
}

# --- the majority -------------------------------------------------------------------------------

is_unready() { [ "$(k get pod "$1" -o 'jsonpath={.status.conditions[?(@.type=="Ready")].status}')" = False ]; } # POD

lacks_image() { k get pod "$1" -o 'jsonpath={..waiting.reason}' | grep ErrImageNeverPull; } # POD

stop_server() { # POD
	k set image "pod/$1" "coordd=$IMAGE-missing"
	eventually 60 lacks_image "$1"
	eventually 30 is_unready coordfs-3
}

an_upgrade_is_refused_while_a_server_is_down() {
	local NS=down others

	install_with_holder 'imagePullPolicy=Never'
	eventually 60 has_servers 3
	others=$(pods_of coordfs-1 coordfs-3)
	stop_server coordfs-2
	refused 'replacing coordfs-3 could end the majority' upgrade_chart --set "image=$IMAGE-missing"
	upgrade_chart --set backup.keep=2 # replaces no server
	upgrade_chart --set 'servers.options={--timeo=31s},servers.updateStrategy=OnDelete'
	refused 'could end the majority' upgrade_chart --set servers.updateStrategy=RollingUpdate
	k delete pod coordfs-2 "$LIMIT"
	eventually 120 has_servers 3
	k get pod coordfs-2 -o json | jq -e '.spec.containers[0].args == ["--timeo=31s"]'
	expect_equal "$others" "$(pods_of coordfs-1 coordfs-3)" "the other servers"

	# A rollout that is stuck at its first server needs no such steps.
	eventually 30 upgrade_chart --set "image=$IMAGE-missing,servers.updateStrategy=RollingUpdate"
	eventually 60 lacks_image coordfs-3
	upgrade_chart --set "image=$IMAGE"
	eventually 180 is_rolled_out 3
	lock_is_held
	k delete pod holder
	remove_chart
}

five_servers_become_three_without_numbers() {
	local NS=five

	install_with_holder 'imagePullPolicy=Never,servers.replicas=5'
	eventually 60 has_servers 5
	stop_server coordfs-2
	refused 'going to three could end the majority' upgrade_chart --set servers.replicas=3
	k delete pvc/data-coordfs-2 pod/coordfs-2 "$LIMIT" # it gets another number
	eventually 120 has_servers 5
	refused 'change servers.replicas alone' upgrade_chart --set "servers.replicas=3,image=${IMAGE%1}2"
	eventually 30 documented 'servers.replicas=3'
	documented 'wait --for delete' "$LIMIT"
	refused stays server members remove "$(server --json members | jq '.nodes[] | select(.addr == "coordfs-2:7101").id')"
	refused stays server members remove coordfs-2
	documented 'remove coordfs-5'
	refused 'coordfs-2 stays, because it runs and coordfs-4:7101 is down' server members remove coordfs-2
	documented 'remove coordfs-4'
	documented 'delete pvc/data-coordfs-4' "$LIMIT"
	eventually 60 has_servers 3
	lock_is_held
	k delete pod holder
	remove_chart
}

# --- backups ------------------------------------------------------------------------------------

run_job() { # NAME CONDITION
	k create job "$1" --from cronjob/coordfs-backup
	k wait --for "condition=$2" "job/$1" "$LIMIT"
}

backups() { k exec backups -- ls /backups; }

take_first_backup() {
	k create -f - <<<'{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"},
		"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}'
	documented backup.claim=backups
	documented 'create job'
	k wait --for condition=Complete job/first "$LIMIT"
	k create -f etc/kubernetes/backups.yaml
	eventually 60 backups
}

set_http_token() { k patch secret coordfs -p "$(jq -nc --arg text "$1" '{stringData: {"http-token": $text}}')"; } # TEXT

a_backup_of_the_cronjob_starts_a_cluster_in_a_new_namespace() {
	local NS=saved first kept token

	install_chart --set 'backup.keep=2,backup.schedule=0 0 31 2 *'
	take_first_backup
	first=$(backups)
	upgrade_chart --set "backup.ca=$(server ca)"
	run_job over-https Complete
	server queue push kept old
	token=$(k get secret coordfs -o json | jq -r '.data["http-token"] | @base64d')
	set_http_token "read a-token-that-only-reads"$'\n'"admin a-token-with-a-rule read:cache/"$'\n'"admin $token name=all"
	run_job with-roles Complete
	kept=$(backups)
	expect_equal 2 "$(wc -l <<<"$kept")" "backups"
	expect_failure grep -F "$first" <<<"$kept"

	set_http_token "work $token"
	upgrade_chart --set backup.keep=1
	run_job failing Failed
	k logs job/failing | grep 'no admin token'
	expect_equal "$kept" "$(backups)" "backups after a failure"
	k exec backups -- cat "/backups/$(tail -n 1 <<<"$kept")" >"$work/coordfs.backup"
	remove_chart

	NS=restored
	documented restore=true --set "claims={$NS}"
	eventually 60 waits_for_a_restore coordfs-1
	eventually 60 waits_for_a_restore coordfs-2
	documented 'coordctl restore'
	eventually 120 has_servers 3
	idle_pod "$NS" reader
	expect_equal old "$(eventually 60 k exec reader -- cat /coord/tree/status/version && k exec reader -- coordctl queue pop kept)" "the job"
	server queue push kept new
	refused 'is not empty' documented 'coordctl restore'
	k delete pvc/data-coordfs-1 pod/coordfs-1 "$LIMIT"
	eventually 120 has_servers 3
	expect_equal new "$(server --json queue peek kept | jq -r '.messages[].message')" "jobs, with restore=true left in place"
	k delete pod reader
	remove_chart
}

waits_for_a_restore() { k logs "$1" | grep 'or for a restore'; } # POD

# --- teams --------------------------------------------------------------------------------------

in_team() { kubectl -n "$1" exec user -- sh -ec "cd /coord/tree; $2"; } # NAMESPACE SCRIPT

# Both pods have the same user, so only the tokens keep them apart.
two_teams_share_machines_and_nothing_else() {
	local NS=teams team

	install_chart
	refused 'would delete the servers' upgrade_chart --set 'clients.connect={a},clients.tokenSecret=a'
	kubectl create namespace a
	kubectl create namespace b
	documented 'coordctl token'
	documented 'create secret generic team-a'
	documented 'helm install team-a' "$LIMIT"
	documented 'helm test team-a' "$LIMIT"
	server token --client --allow write:locks/b- --allow write:queues/b- --allow write:cache/b/ | sed 's/.* //' >"$work/token"
	k create secret generic team-b --from-file "$work/token"
	helm get values team-a -n "$NS" -o yaml |
		helm install team-b "$CHART" -n "$NS" -f - --set 'clients.tokenSecret=team-b,claims={b}' --wait "$LIMIT"
	for team in a b; do
		idle_pod $team user
		in_team $team "mkdir cache/$team; echo private >cache/$team/value; echo job >queues/$team-jobs; flock locks/$team-lock true"
	done
	for team in a:b b:a; do
		refused 'Permission denied' in_team "${team%:*}" "cat cache/${team#*:}/value"
		refused 'Permission denied' in_team "${team%:*}" "rm queues/${team#*:}-jobs"
		refused 'Permission denied' in_team "${team%:*}" "head -n 1 queues/${team#*:}-jobs"
	done
	refused 'Permission denied' on node1 cat "/run/$NS.team-a/tree/cache/b/value" # as root
	expect_equal $'private\njob' "$(in_team b 'cat cache/b/value; coordctl queue pop b-jobs')" "what team b has"
}

# Builds on the case above.
a_namespace_that_is_made_again_gets_its_claim() {
	local NS=teams

	kubectl delete namespace a "$LIMIT"
	kubectl wait --for 'jsonpath={.status.phase}=Released' "pv/$NS.team-a.a" "$LIMIT"
	kubectl create namespace a
	helm upgrade team-a "$CHART" -n "$NS" --reuse-values --wait "$LIMIT"
	idle_pod a user
	expect_equal private "$(in_team a 'cat cache/a/value')" "the value"
	helm rollback team-a 1 -n "$NS" --wait "$LIMIT"
	expect_equal Bound "$(kubectl -n a get pvc coordfs -o 'jsonpath={.status.phase}')" "the claim"

	# The same between an uninstallation and an installation.
	helm get values team-a -n "$NS" -o yaml >"$work/values.yaml"
	helm uninstall team-a -n "$NS" --cascade foreground --wait "$LIMIT"
	kubectl delete namespace a "$LIMIT"
	kubectl wait --for 'jsonpath={.status.phase}=Released' "pv/$NS.team-a.a" "$LIMIT"
	kubectl create namespace a
	helm install team-a "$CHART" -n "$NS" -f "$work/values.yaml" --wait "$LIMIT"
	expect_equal Bound "$(kubectl -n a get pvc coordfs -o 'jsonpath={.status.phase}')" "the claim"
}

# Builds on the cases above.
no_namespace_keeps_the_tree_unnoticed() {
	local NS=teams command

	refused 'the namespace b would keep the tree' helm upgrade team-b "$CHART" -n "$NS" --reuse-values --set-json 'claims=[]'
	command=$(grep -o "kubectl -n b delete [^']*" "$work/refusal")
	kubectl -n b delete pod user "$LIMIT"
	$command "$LIMIT"
	helm upgrade team-b "$CHART" -n "$NS" --reuse-values --set-json 'claims=[]'
	expect_no_output claims kubectl -n b get pvc -o name
	kubectl delete namespace a b "$LIMIT"
	helm uninstall team-a team-b -n "$NS"
	remove_chart
}

SECOND_DAY=(helm_changes_no_credential a_second_rendering_changes_no_credential a_release_of_the_chart_that_rendered_secrets_keeps_them
	an_upgrade_is_refused_while_a_server_is_down five_servers_become_three_without_numbers
	a_backup_of_the_cronjob_starts_a_cluster_in_a_new_namespace two_teams_share_machines_and_nothing_else
	a_namespace_that_is_made_again_gets_its_claim no_namespace_keeps_the_tree_unnoticed)
