# shellcheck shell=bash
# chart.sh - installs the Helm chart, for a test that has sourced kubernetes.sh.
#
# The release is always called coordfs. A case that has a release of its own sets `local NS` to its namespace.
# shellcheck disable=SC2154 # variables of cluster.sh

cd "$SOURCE" || exit
PAGE=docs/reference/containers.md
CHART=etc/kubernetes/chart
IMAGE=registry.example.com/coordfs-node:1
LIMIT=--timeout=$((120 * SLOW))s
NS=coordfs

# fill_image ROOT: the programs of the build, and others that the image of docker/Dockerfile.node has too.
fill_image() {
	add_programs "$1" "$BUILD"/coord{d,ctl} sh bash curl flock fusermount3 hostname grep sed find base64 cat chmod cmp cp cut date \
		dirname head id ln ls mkdir mktemp mv paste rm rmdir seq sleep sort stat sync tail tee test timeout touch tr true wc xargs
	mkdir -p "$1"/{etc,tmp}
	chmod 1777 "$1/tmp"
	ln -s usr/bin "$1/bin"
}

install_chart() { helm install coordfs $CHART -n "$NS" --create-namespace --set "image=$IMAGE" --set-json 'claims=[]' --wait "$LIMIT" "$@"; }

upgrade_chart() { helm upgrade coordfs $CHART -n "$NS" --reuse-values "$@"; }

remove_chart() {
	helm uninstall coordfs -n "$NS"
	kubectl delete namespace "$NS" --wait=false
}

server() { kubectl -n "$NS" exec coordfs-1 -- coordctl "$@"; }

manual_commands() { awk '/^```/ { inside = $0 == "```sh"; next } inside && NF { sub(/ &&$/, ""); print }' "$PAGE"; }

# manual_command TEXT: prints the first command of the manual that contains TEXT, for the release in $NS, and notes it as run.
manual_command() {
	manual_commands | grep -F -- "$1" | sed -n 1p | tee -a "$work/documented" | sed "s/ -n coordfs\b/ -n $NS/" | grep .
}

# documented TEXT [ARGUMENT...]: runs that command as a shell does, in $work.
documented() {
	local line

	line=$(manual_command "$1") || fail "the manual has no command with '$1'"
	shift
	ln -sfn "$SOURCE/etc" "$work/etc"
	(cd "$work" && eval "$line ${*@Q}")
}

# as_pod NAME: turns the Deployment on standard input into a single pod without labels.
as_pod() {
	kubectl create --dry-run=client -o json -f - |
		jq --arg name "$1" '{apiVersion: "v1", kind: "Pod", metadata: {name: $name}, spec: .spec.template.spec}'
}

# idle_pod NAMESPACE NAME [CLAIM]: starts a pod for `kubectl exec`, as restricted as those of the recipes.
idle_pod() {
	sed -e 's/command: .*/command: [sleep, infinity]/' -e "s/claimName: coordfs/claimName: ${3:-coordfs}/" etc/kubernetes/leader.yaml |
		as_pod "$2" | jq '.spec.terminationGracePeriodSeconds = 1' >"$work/pod.json"
	eventually 30 kubectl -n "$1" create -f "$work/pod.json" # a new namespace has no service account yet
	kubectl -n "$1" wait --for condition=Ready "pod/$2" "$LIMIT"
}

# Replaces the function of cluster.sh.
show_failure() {
	local node log

	{
		for node in "${NODES[@]}"; do
			signal_kubelet "$node" CONT || true # it may not have started
		done
		tail -n 5 "$work/kube-apiserver.log" /run/nodes/*/var/log/*.log | cut -c -250 || true
		kubectl get pods -A -o wide || true
		kubectl get events -A --field-selector type=Warning --sort-by lastTimestamp | tail | cut -c -250 || true
		for log in /run/nodes/*/var/log/pods/*/*/*.log; do
			[ -s "$log" ] || continue
			echo "--- ${log#/run/nodes/}"
			tail -n 12 "$log" | cut -d ' ' -f 4- | cut -c -250
		done
		grep -s -v '^done' "$work/history" | tail -n 20 || true
		echo "--- the last lines of the case, with COORDFS_SEED=$SEED"
		tail -n 25 "$work/said" "$work/case.log"
	} 2>&1 | indent || true
}
