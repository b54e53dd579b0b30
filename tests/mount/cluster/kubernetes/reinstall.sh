# shellcheck shell=bash
# reinstall.sh - cases of kubernetes.sh that remove its release and install it again, while the manual's applications use their claim.
# shellcheck disable=SC2154,SC2034 # variables of cluster.sh and chart.sh; the list is for kubernetes.sh

has_value() { [ "$(kubectl exec "$1" -- cat /coord/tree/cache/kept)" = "$2" ]; } # POD VALUE

set_value() { kubectl exec survivor -- sh -ec "echo $1 >/coord/tree/cache/kept; sync /coord/tree/cache/kept"; } # VALUE

# applications_work_with VALUE: in a container that has run all the time, in a new pod, and in those that ended with their locks.
applications_work_with() {
	local job=$SECONDS-again

	eventually 120 has_servers 3
	eventually 120 has_value survivor "$1"
	expect_equal 0 "$(kubectl get pod survivor -o 'jsonpath={..restartCount}')" "restarts"
	idle_pod default newcomer
	eventually 60 has_value newcomer "$1"
	kubectl delete pod newcomer "$LIMIT"
	server queue push jobs "$job"
	wait_until 330 grep -q -x "done $job" "$work/history" # the kubelet waits up to five minutes before it restarts a container
	eventually 330 is_contended leader
	expect_failure grep 'two holders' "$work/history"
}

pods_get_their_tree_back_after_an_uninstallation() {
	kubectl delete deployments shell "${NODES[@]}" "${NODES[@]/#/flock-}"
	idle_pod default survivor
	set_value saved
	take_first_backup
	k exec backups -- cat "/backups/$(backups)" >"$work/coordfs.backup"
	k delete pod backups "$LIMIT"
	set_value later
	helm uninstall coordfs -n coordfs # and no wait for the old pods
	documented 'helm install' "$LIMIT"
	applications_work_with later
}

restore() {
	documented coordfs-restore-begun
	documented 'helm uninstall' "$LIMIT"
	documented 'delete pvc -l' "$LIMIT"
	documented 'delete secret coordfs-token'
	documented restore=true
	documented 'until kubectl'
	documented 'coordctl restore'
	applications_work_with saved
	refused 'already exists' documented coordfs-restore-begun
	kubectl -n default delete configmap coordfs-restore-begun
}

pods_get_their_tree_back_after_a_restore() { restore; }

so_they_do_if_the_namespace_was_deleted() {
	set_value later
	kubectl delete namespace coordfs "$LIMIT"
	restore
}

REINSTALL=(pods_get_their_tree_back_after_an_uninstallation pods_get_their_tree_back_after_a_restore
	so_they_do_if_the_namespace_was_deleted)
