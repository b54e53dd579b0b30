#!/usr/bin/env bash
# kubernetes.sh - installs the Helm chart in a real Kubernetes, by the commands of docs/reference/containers.md. Pods contend
# for locks and work on a queue, while servers and clients are replaced and killed.
#
# It is in neither the short nor the long tests: `tests/run.sh kubernetes` runs it. Each case of this file, of https.sh and of
# reinstall.sh builds on those before it. The others have releases of their own.
# helm_chart.sh has what needs no Kubernetes.
#
#   COORDFS_ROLLOUTS   so many rounds (default 1). Each has a rollout of the servers, one of the clients, three kills of coordd,
#                      and one of a client's whole container
#   COORDFS_ROLLBACKS  so many rollouts of the clients are rolled back (default 10). A third as many meet a second rollout

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
CASE_S=$((5 * CASE_S))
# shellcheck source=tests/lib/kubernetes.sh
. "$(dirname "$0")/../../lib/kubernetes.sh"
# shellcheck source=tests/lib/chart.sh
. "$SOURCE/tests/lib/chart.sh"
# shellcheck source=tests/mount/cluster/kubernetes/second_day.sh
. tests/mount/cluster/kubernetes/second_day.sh
# shellcheck source=tests/mount/cluster/kubernetes/surroundings.sh
. tests/mount/cluster/kubernetes/surroundings.sh
# shellcheck source=tests/mount/cluster/kubernetes/https.sh
. tests/mount/cluster/kubernetes/https.sh
# shellcheck source=tests/mount/cluster/kubernetes/reinstall.sh
. tests/mount/cluster/kubernetes/reinstall.sh

ROLLBACKS=${COORDFS_ROLLBACKS:-10}
SHARED=/run/coordfs.coordfs
TREE=$SHARED/tree

# --- the applications ---------------------------------------------------------------------------

# The nodes share the kernel, so a file that both have in their directories can tell whether there are two holders.
make_images() {
	fill_image /run/image
	add_image /run/image "$IMAGE ${IMAGE%:1}:2"
	add_programs /run/image inotifywait setfattr
	cat >/run/image/usr/bin/my-service <<-'END'
		#!/usr/bin/bash
		lock=${1:-leader}
		exec 7<"/coord/witness-$lock" 8>>"/coord/tree/cache/$HOSTNAME"
		flock -n 7 || echo "two holders of $lock: $HOSTNAME" >/coord/history
		echo "holds $lock $HOSTNAME" >/coord/history
		while sleep 0.2 7<&-; do echo >&8 || echo "failed write of $HOSTNAME" >/coord/history; done
	END
	cat >/run/image/usr/bin/handle-job <<-'END'
		#!/usr/bin/bash
		job=${1:-$(cat)}
		sleep 0.2
		echo "done $job" >/coord/history
	END
	cat >/run/image/usr/bin/announce <<-'END'
		#!/usr/bin/bash -e
		exec 9>/coord/tree/cache/web/instance
		setfattr -n user.coordfs.ephemeral -v 1 /dev/fd/9
		echo "$HOSTNAME" >&9
		exec sleep infinity
	END
	cat >/run/image/usr/bin/discover <<-'END'
		#!/usr/bin/bash
		inotifywait -m -e close_write,move,delete /coord/tree/cache/web 2>&1 |
			while read -r event; do [[ $event == Setting* ]] || cat /coord/tree/cache/web/instance 2>/dev/null || echo nobody; done
	END
	chmod +x /run/image/usr/bin/{my-service,handle-job,announce,discover}
	add_image /run/image registry.example.com/my-app:1
}

make_witnesses() {
	local first=/run/nodes/node1$SHARED second=/run/nodes/node2$SHARED

	mkdir "$first" "$second"
	mkfifo -m 666 "$first/history"
	touch "$first"/witness-{leader,flock,node1,node2} "$work/history"
	ln "$first"/* "$second"
	(cat <>"$first/history" >>"$work/history" &)
}

# recipe NAME NEW-NAME NODE COMMAND: prints a recipe with one replica on that node, and another command.
recipe() {
	sed -e "s/replicas: 2/replicas: 1/" -e "s|command: .*|command: $4|" -e "s/: $1\b/: $2/" \
		-e "s|^      containers:|      nodeSelector: {kubernetes.io/hostname: $3}\n&|" "etc/kubernetes/$1.yaml"
}

# Pushes jobs from outside any pod, and notes those that were accepted.
produce() {
	local i=0

	until [ -e "$work/enough" ]; do
		i=$((i + 1))
		if on node2 sh -c "echo $i >$TREE/queues/jobs"; then
			echo $i >>"$work/pushed"
		else
			echo "failed push of $i" >>"$work/history"
		fi
		sleep 0.25
	done
	touch "$work/produced"
}

report() { on "$1" cat "$TREE/status/$2"; } # NODE REPORT

client_pid() { cat "/run/nodes/$1/var/lib/coordfs.coordfs/node/coordd.pid"; } # NODE

has_other_client() { [[ $(client_pid "$1") != ?("$2") ]]; } # NODE PID

holder_of() { awk -v lock="$1" '$1 == "holds" && $2 == lock { pod = $3 } END { print pod }' "$work/history"; } # LOCK

# is_contended LOCK: does the report name the pod that really holds the lock, and does another pod wait?
is_contended() {
	report node2 locks | jq -e --arg name "$1" --arg pod "$(holder_of "$1")" \
		'any(.locks[]; .name == $name and [.holders[].pod] == [$pod] and any(.waiters[]; .pod and .pod != $pod))'
}

node_of() { kubectl get pod "$1" -o 'jsonpath={.spec.nodeName}'; } # POD

size_of() { on node2 stat -c %s "$TREE/cache/$1"; } # POD

has_grown() { [ "$(size_of "$1")" -gt "$2" ]; } # POD SIZE

# Everything that the loss of a lock or of an open file would change.
fingerprint() {
	grep -v -e '^done' -e '^failed' "$work/history"
	kubectl get pods -l app -o json | jq -c '.items[] | [.metadata.name, (.status.containerStatuses[] | .restartCount, .state)]'
}

is_held_by_its_pod() { # LOCK
	report node2 locks | jq -e --arg name "$1" --arg pod "$(holder_of "$1")" 'any(.locks[]; .name == $name and [.holders[].pod] == [$pod])'
}

# Pods contend for two locks. One more is held on each node, so that no node can lose its locks unnoticed.
locks_are_held() { is_contended leader && is_contended flock && is_held_by_its_pod node1 && is_held_by_its_pod node2; }

settle() {
	kubectl wait --for condition=Ready pods -l app "$LIMIT"
	eventually 60 locks_are_held
	fingerprint >"$work/before"
	failed_calls >"$work/failed"
}

# A kill of coordd may fail a call. A rollout must not.
failed_calls() { sed -n '/^failed/p' "$work/history"; }

nothing_was_lost() {
	local lock

	diff "$work/before" <(fingerprint)
	eventually 30 locks_are_held
	for lock in leader flock "${NODES[@]}"; do
		eventually 30 has_grown "$(holder_of "$lock")" "$(size_of "$(holder_of "$lock")")"
	done
	diff "$work/before" <(fingerprint)
}

# --- cases --------------------------------------------------------------------------------------

kubernetes_starts() {
	kubernetes_up
	add_volumes 60
	make_images
	make_witnesses
	kubectl label namespace default pod-security.kubernetes.io/enforce=restricted
}

one_command_installs_servers_and_clients() {
	documented 'helm install' "$LIMIT"
	eventually 30 documented 'coordctl status'
	expect_equal 1 "$(server --json token list | jq '.tokens | length')" "client tokens"
	report node2 clients | jq -e '[.clients[].host] | sort == ["node1", "node2"]'
	# The API server warns of pods that would break the level.
	kubectl label --dry-run=server namespace coordfs pod-security.kubernetes.io/enforce=restricted 2>"$work/said"
	expect_failure grep 'coordfs-[0-9]' "$work/said"
}

restricted_pods_elect_a_leader_and_work_on_a_queue() {
	local node

	documented 'queue push'
	documented 'apply -f etc/kubernetes/leader.yaml'
	documented 'apply -f etc/kubernetes/workers.yaml'
	# shellcheck disable=SC2016 # for the pod's shell
	recipe workers shell node2 '[sh, -ec, "exec </coord/tree/queues/jobs; while read -r job; do handle-job $job; done; exit 1"]' |
		kubectl create -f -
	for node in "${NODES[@]}"; do
		recipe leader "flock-$node" "$node" '[flock, /coord/tree/locks/flock, my-service, flock]' | kubectl create -f -
		recipe leader "$node" "$node" "[coordctl, lock, run, $node, my-service, $node]" | kubectl create -f -
	done
	kubectl wait --for condition=Available deployments --all "$LIMIT"
	wait_until 30 grep -q -x 'done first' "$work/history"
	(set +x && produce &) 2>/dev/null
	settle
	documented 'lock list' | grep " $(holder_of leader) "
	expect_failure kubectl exec deployment/workers -- sh -c ': >/coord/file'
}

has_logged() { server cron log "$1" | grep "$2"; } # JOB TEXT

ticks() { sed -n 's/^done tick //p' "$work/history"; }

has_ticked() { [ "$(ticks | wc -l)" -ge "$1" ]; } # COUNT

lists_job() { documented 'cron list' | grep " $1\$"; } # JOB

two_replicas_run_each_line_of_a_crontab_once() {
	documented 'apply -f etc/kubernetes/cron.yaml'
	kubectl rollout status statefulset/cron "$LIMIT"
	eventually 60 lists_job my-app/report
	server cron run report
	eventually 60 has_logged report 'sending the report'
	# shellcheck disable=SC2016 # for the job's shell
	sed 's|^    # name: report|    @every 2s echo "done tick $COORDFS_TIME" >/coord/history\n&|' etc/kubernetes/cron.yaml | kubectl apply -f -
	eventually 60 kubectl exec cron-0 -- grep tick /etc/jobs/crontab
	eventually 60 kubectl exec cron-1 -- grep tick /etc/jobs/crontab
	wait_until 60 has_ticked $(($(ticks | wc -l) + 5))
	expect_no_output "times that have run twice" repeated_lines <(ticks)
	documented 'apply -f etc/kubernetes/cron.yaml'
	settle
}

lone_pod() { recipe leader "$2" "$1" "[$2]" | as_pod "$2" | kubectl create -f -; } # NODE PROGRAM

has_discovered() { [ "$(kubectl logs --tail 1 discover)" = "$1" ]; } # NAME

a_pod_hears_of_the_ephemeral_value_of_a_pod_on_another_machine() {
	on node2 install -d -m 777 $TREE/cache/web
	lone_pod node2 discover
	eventually 60 has_discovered nobody
	lone_pod node1 announce
	eventually 60 has_discovered announce
}

# Since the case above, both clients were replaced, and their coordd killed.
the_watch_and_the_value_last_as_long_as_their_pods() {
	eventually 30 on node2 grep -x announce $TREE/cache/web/instance
	eventually 30 has_discovered announce
	kubectl delete pod announce --grace-period 1 "$LIMIT"
	eventually 30 has_discovered nobody
	kubectl delete pod discover --grace-period 1 "$LIMIT"
}

a_rollout_of_the_servers_loses_nothing() {
	documented 'restart statefulset'
	documented 'status statefulset' "$LIMIT"
	nothing_was_lost
	diff "$work/failed" <(failed_calls)
}

# Is each node left with one client pod, which is ready, and has this value of the annotation "round"?
clients_are_of() {
	kubectl -n coordfs get pods -l app.kubernetes.io/component=client -o json | jq -e --arg round "$1" '.items |
		([.[].spec.nodeName] | sort) == ["node1", "node2"] and all(.[]; (.metadata.annotations.round // "") == $round and
		.metadata.deletionTimestamp == null and any(.status.conditions[]; .type == "Ready" and .status == "True"))'
}

a_rollout_of_the_clients_loses_nothing() {
	local first second

	first=$(client_pid node1)
	second=$(client_pid node2)
	documented 'restart daemonset'
	documented 'status daemonset' "$LIMIT"
	eventually 60 clients_are_of "$(kubectl -n coordfs get daemonset coordfs-client -o 'jsonpath={.spec.template.metadata.annotations.round}')"
	has_other_client node1 "$first"
	has_other_client node2 "$second"
	nothing_was_lost
	diff "$work/failed" <(failed_calls)
}

# at_once COMMAND...: pauses the kubelets meanwhile. Helm takes seconds, in which a rollout would pass the moment to be tested.
at_once() {
	local node

	for node in "${NODES[@]}"; do signal_kubelet "$node" STOP; done
	"$@"
	for node in "${NODES[@]}"; do signal_kubelet "$node" CONT; done
}

roll_out() { at_once upgrade_chart --set-string "clients.podAnnotations.round=$1"; } # ROUND

# have_handed_over COUNT PID1 PID2: do so many nodes have another coordd than these?
have_handed_over() {
	local count=0

	! has_other_client node1 "$2" || count=$((count + 1))
	! has_other_client node2 "$3" || count=$((count + 1))
	[ "$count" -ge "$1" ]
}

# Begins a rollout, and returns up to two seconds after its start, or after the first or the second node's takeover. Short
# delays are more likely: until a new pod is ready, Kubernetes prefers the old one, which has handed over.
roll_out_until_some_moment() { # ROUND
	local first second nodes=$(((RANDOM % 5 + 1) / 2)) delay=$((RANDOM % (16 << RANDOM % 8)))

	first=$(client_pid node1)
	second=$(client_pid node2)
	roll_out "$1"
	wait_until 60 have_handed_over "$nodes" "$first" "$second"
	sleep "${delay}e-3"
}

# The supervisor of a pod logs this when it takes the mount back.
takebacks() { cat /run/nodes/*/var/log/pods/coordfs_coordfs-client-*/coordd/*.log | grep -F 'the successor has ended' || true; }

all_is_as_before() { # ROUND
	eventually 60 clients_are_of "$1"
	nothing_was_lost
	diff "$work/failed" <(failed_calls)
	takebacks >>"$work/takebacks"
}

a_rollback_at_any_moment_of_a_rollout_loses_nothing() {
	local round

	roll_out 0
	all_is_as_before 0
	for ((round = 1; round <= ROLLBACKS; round++)); do
		roll_out_until_some_moment "$round"
		at_once helm rollback coordfs -n coordfs
		all_is_as_before 0
	done
	note "$ROLLBACKS rollbacks with COORDFS_SEED=$SEED; $(sort -u "$work/takebacks" | wc -l) times an old pod took the mount back"
}

a_second_rollout_at_any_moment_of_the_first_loses_nothing() {
	local round

	for ((round = 1; round <= (ROLLBACKS + 2) / 3; round++)); do
		roll_out_until_some_moment "first-$round"
		roll_out "second-$round"
		all_is_as_before "second-$round"
	done
}

# has_failed_probes ROUND COUNT: has the probe of a client pod of that round failed so often?
has_failed_probes() {
	local pod

	pod=$(k get pods -o json | jq -er --arg round "$1" 'first(.items[].metadata | select(.annotations.round == $round)).name') &&
		k get events --field-selector "involvedObject.name=$pod,reason=Unhealthy" -o json | jq -e "[.items[].count] | add >= $2"
}

# The pod of the first rollout takes over, but listens where its probe does not ask. The old one must not be deleted meanwhile.
a_second_rollout_after_one_that_gets_not_ready_loses_nothing() {
	local first second

	first=$(client_pid node1)
	second=$(client_pid node2)
	upgrade_chart --set 'clients.podAnnotations.round=stuck,clients.options={--http=127.0.0.1:8082}'
	wait_until 60 have_handed_over 1 "$first" "$second"
	eventually 60 has_failed_probes stuck 10
	upgrade_chart --set clients.podAnnotations.round=mended --set-json 'clients.options=[]'
	all_is_as_before mended
}

has_image() { [ "$(k get pod "$1" -o 'jsonpath={.spec.containers[0].image}')" = "$2" ]; } # POD IMAGE

# The rollback replaces the clients too, while there is no majority.
a_rollback_while_a_server_is_down_loses_nothing() {
	local round

	round=$(k get daemonset coordfs-client -o 'jsonpath={.spec.template.metadata.annotations.round}')
	eventually 30 upgrade_chart --set "image=${IMAGE%1}2,imagePullPolicy=Never,clients.podAnnotations.round=upgraded"
	eventually 180 is_rolled_out 3
	all_is_as_before upgraded
	stop_server coordfs-2
	documented 'helm rollback'
	eventually 60 has_image coordfs-3 "$IMAGE"
	eventually 60 k exec coordfs-3 -- curl -fsS http://127.0.0.1:8081/healthz
	all_is_as_before "$round"
	k delete pod coordfs-2 "$LIMIT"
	eventually 180 is_rolled_out 3
	nothing_was_lost
}

kills_of_coordd_lose_nothing() {
	local node pid

	for node in "${NODES[@]}"; do
		pid=$(client_pid "$node")
		on "$node" kill -KILL "$pid"
		wait_until 30 has_other_client "$node" "$pid"
		nothing_was_lost
	done
	# shellcheck disable=SC2016 # for the pod's shell
	kubectl -n coordfs exec coordfs-1 -- sh -c 'kill -KILL "$(cat /var/lib/coordfs/node/coordd.pid)"'
	eventually 30 server status
	expect_equal 0 "$(kubectl -n coordfs get pod coordfs-1 -o 'jsonpath={.status.containerStatuses[0].restartCount}')" "restarts of the server's container"
	nothing_was_lost
}

is_not_holder() { [ "$(holder_of "$1")" != "$2" ]; } # LOCK POD

# The kubelet is paused, as if it backed off: a new container would signal the holder itself.
a_killed_container_leaves_no_second_holder() {
	local holder node cgroup

	holder=$(holder_of flock)
	node=$(node_of "$holder")
	cgroup=/sys/fs/cgroup/freezer/$node$(on "$node" sed -n 's/^[0-9]*:freezer://p' "/proc/$(client_pid "$node")/cgroup")
	signal_kubelet "$node" STOP
	echo FROZEN >"$cgroup/freezer.state"
	xargs kill -KILL <"$cgroup/cgroup.procs"
	echo THAWED >"$cgroup/freezer.state"
	wait_until 60 is_not_holder flock "$holder"
	signal_kubelet "$node" CONT
	expect_failure grep 'two holders' "$work/history"
	eventually 60 report "$node" version
	# A replica that only waited may be the same container as before. New pods spare the test the kubelet's back-off.
	eventually 60 kubectl exec "deployment/$node" -- cat /coord/tree/status/version
	kubectl delete pods -l app --field-selector "spec.nodeName=$node" --grace-period 1 "$LIMIT"
	settle
}

member_number() { server --json members | jq -e --arg addr "$1:7101" '.nodes[] | select(.addr == $addr).id'; } # POD

a_server_whose_volume_is_lost_replaces_its_former_self() {
	local former

	former=$(member_number coordfs-2)
	documented 'delete pvc' "$LIMIT"
	eventually 120 has_joined_anew coordfs-2 "$former"
	nothing_was_lost
}

has_joined_anew() { has_servers 3 && [ "$(member_number "$1")" -gt "$2" ]; } # POD FORMER-NUMBER

three_servers_become_five() {
	local secrets

	secrets=$(kubectl -n coordfs get secret coordfs coordfs-token -o 'jsonpath={..data}')
	documented 'servers.replicas=5' "$LIMIT"
	eventually 60 has_servers 5
	expect_equal "$secrets" "$(kubectl -n coordfs get secret coordfs coordfs-token -o 'jsonpath={..data}')" "secrets"
	expect_status 125 server secret rotate 2>"$work/said"
	grep 'read-only directory' "$work/said"
	nothing_was_lost
}

five_servers_become_three() {
	eventually 30 documented 'servers.replicas=3'
	documented 'wait --for delete' "$LIMIT"
	documented 'remove coordfs-5'
	documented 'remove coordfs-4'
	documented 'delete pvc/data-coordfs-4' "$LIMIT"
	eventually 60 has_servers 3
	nothing_was_lost
}

the_volumes_grow() {
	documented 'patch pvc'
	documented cascade=orphan "$LIMIT"
	documented 'servers.storage=' "$LIMIT"
	eventually 180 is_rolled_out 3
	expect_equal "20Gi 20Gi" "$(k get statefulset/coordfs pvc/data-coordfs-3 -o 'jsonpath={..requests.storage}')" "sizes"
	nothing_was_lost
}

all_jobs_are_done() { ! sed 's/^/done /' "$work/pushed" | grep -v -x -F -f "$work/history"; }

no_job_was_lost_and_no_lock_had_two_holders() {
	touch "$work/enough"
	wait_until 60 test -e "$work/produced"
	[ -s "$work/pushed" ]
	eventually 60 all_jobs_are_done
	expect_failure grep 'two holders' "$work/history"
	note "$(wc -l <"$work/pushed") jobs, $(grep -c '^holds' "$work/history") grants"
}

waits_for_a_majority() { kubectl -n coordfs logs "$1" | grep 'waiting for a majority'; } # POD

servers_that_lose_their_volumes_found_no_second_cluster() {
	kubectl -n coordfs delete pvc/data-coordfs-{1,2} pod/coordfs-{1,2} "$LIMIT"
	eventually 60 waits_for_a_majority coordfs-1
	eventually 60 waits_for_a_majority coordfs-2
	kubectl delete deployments,statefulsets --all
	kubectl delete pods --all --grace-period 1 "$LIMIT"
	remove_chart
}

each_command_of_the_manual_was_run() { diff <(manual_commands | sort -u) <(sort -u "$work/documented"); }

cases=(kubernetes_starts one_command_installs_servers_and_clients restricted_pods_elect_a_leader_and_work_on_a_queue
	two_replicas_run_each_line_of_a_crontab_once
	a_rollback_at_any_moment_of_a_rollout_loses_nothing a_second_rollout_at_any_moment_of_the_first_loses_nothing
	a_second_rollout_after_one_that_gets_not_ready_loses_nothing a_rollback_while_a_server_is_down_loses_nothing "${HTTPS[@]}")
for _ in $(seq "${COORDFS_ROLLOUTS:-1}"); do
	cases+=(a_pod_hears_of_the_ephemeral_value_of_a_pod_on_another_machine)
	cases+=(a_rollout_of_the_servers_loses_nothing a_rollout_of_the_clients_loses_nothing kills_of_coordd_lose_nothing
		the_watch_and_the_value_last_as_long_as_their_pods a_killed_container_leaves_no_second_holder)
done
cases+=(a_server_whose_volume_is_lost_replaces_its_former_self three_servers_become_five five_servers_become_three
	the_volumes_grow no_job_was_lost_and_no_lock_had_two_holders "${REINSTALL[@]}"
	servers_that_lose_their_volumes_found_no_second_cluster)
for name in "${cases[@]}"; do
	run_cases "$name" # ends the test if the case fails
done
run_cases "${SURROUNDINGS[@]}" "${SECOND_DAY[@]}" each_command_of_the_manual_was_run
