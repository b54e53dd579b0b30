# shellcheck shell=bash
# kubernetes.sh - a real Kubernetes of two nodes, with Services and DNS, for a test that has sourced cluster.sh.
#
# Sourcing it starts the test again as the first process of new namespaces, which have no route to the outside. When the
# test ends, the kernel ends all its processes and mounts. No registry is needed: see add_image.
#
# Each node has its own mounts, pids, cgroups and host name. Its /run, /var/lib, /var/log and /dev/shm are below
# /run/nodes/NAME for the test. The nodes share the kernel and one network, which enforces no NetworkPolicy.
# shellcheck disable=SC2154 # variables of cluster.sh

# shellcheck source=etc/cluster/deps.sh
. "$SOURCE/etc/cluster/deps.sh"

NODES=(node1 node2) # nodeN has the address 10.244.0.N
API_IP=10.244.0.1
PATH=$PATH:$SOURCE/build-kubernetes/bin # see tests/run.sh

check_machine() {
	local program

	for program in etcd coredns kube{-apiserver,-controller-manager,-scheduler,-proxy,let,ctl} helm; do
		command -v "$program" >/dev/null || skip_all "no $program: 'tests/run.sh kubernetes' installs it if there is micromamba"
	done
	[ "$(id -u)" = 0 ] || skip_all "a kubelet needs root"
	need_fuse
	grep -q '^[0-9]*:memory:' /proc/self/cgroup || skip_all "this test sets up a kubelet for cgroup v1 only"
	unshare -nmupiCf --mount-proc sh -ec 'ip link add type bridge; ip link add type veth; iptables -t nat -A OUTPUT -j ACCEPT
		grep -q overlay /proc/filesystems; : </dev/kmsg' 2>"$work/said" ||
		skip_all "no namespaces with a bridge, NAT, overlays and /dev/kmsg here: $(tail -n 1 "$work/said")"
	if [ -d /run/systemd/system ] && [ -n "$(deps_missing "${DEPS_KUBERNETES[@]}")" ]; then
		skip_all "install ${DEPS_KUBERNETES[*]}" # not unasked: systemd would keep containerd running
	fi
	deps_install "${DEPS_KUBERNETES[@]}" >"$work/said" 2>&1 || skip_all "no containerd to be had: $(tail -n 1 "$work/said")"
}

make_cgroup() { # DIR
	mkdir "$1" || return
	if [ -e "$1/cpuset.cpus" ]; then
		cat "$1/../cpuset.cpus" >"$1/cpuset.cpus"
		cat "$1/../cpuset.mems" >"$1/cpuset.mems"
	fi
	[ ! -e "$1/cpu.shares" ] || echo 8192 >"$1/cpu.shares" # as eight processes; by default all would count as one
}

# The test's cgroups are children of the caller's, so that the caller's limits hold.
make_cgroups() {
	local name path dir

	while IFS=: read -r _ name path; do
		name=${name#name=}
		dir=/sys/fs/cgroup/$name${path%/}/${work##*/}
		[ -n "$name" ] || continue
		make_cgroup "$dir" 2>"$work/said" || skip_all "no cgroups can be made: $(cat "$work/said")"
		cgroups+=("$dir")
	done </proc/self/cgroup
}

remove_cgroups() {
	local dir

	for dir in "${cgroups[@]}"; do
		comes_true $((30000 * SLOW)) find "$dir" -depth -type d -delete 2>/dev/null || echo "not ok kubernetes: $dir is left"
	done
}

run_in_namespaces() {
	local dir rc=0

	cgroups=()
	trap 'case_cleanup; remove_cgroups; cleanup' EXIT
	make_cgroups
	(
		for dir in "${cgroups[@]}"; do echo $BASHPID >"$dir/cgroup.procs"; done
		COORDFS_IN_KUBERNETES=1 TMPDIR=$work exec unshare -nmupiCf --mount-proc --kill-child "$0"
	) &
	wait $! || rc=$?
	exit "$rc"
}

if [ -z "${COORDFS_IN_KUBERNETES:-}" ]; then
	check_machine
	run_in_namespaces
fi
trap - EXIT # the outer process removes the files, when nothing is mounted any more

export HOME=$work KUBECONFIG=$work/kubeconfig
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY

# Hides what a kubelet would change in /sys and /proc. Call it in each new pair of mount and cgroup namespaces.
isolate_kernel() {
	local name file dir

	umount -l /sys
	mount -t sysfs -o ro sysfs /sys
	mount -t tmpfs tmpfs /sys/fs/cgroup
	while IFS=: read -r _ name _; do
		[ -n "$name" ] || continue
		dir=/sys/fs/cgroup/${name#name=}
		mkdir "$dir"
		mount -t cgroup -o "${name/#name=/none,name=}" cgroup "$dir"
	done </proc/self/cgroup
	# Only the sysctls of this network namespace can be written. The kubelet gets plain files for the others that it sets.
	mount --bind /proc/sys /proc/sys
	mount --bind /proc/sys/net /proc/sys/net
	mount -o remount,bind,ro /proc/sys
	for file in vm/{overcommit_memory,panic_on_oom} kernel/{panic,panic_on_oops,keys/root_maxkeys,keys/root_maxbytes}; do
		cat "/proc/sys/$file" >"/run/${file##*/}"
		mount --bind "/run/${file##*/}" "/proc/sys/$file"
	done
}

isolate() {
	local dir

	# These copies would keep the mounts of other tests alive.
	findmnt -rn -o TARGET,FSTYPE | awk '$2 ~ /^(fuse\.coordfs|nsfs)$/ || $1 ~ /\/coordfs-[a-z_]*\.......\// { print $1 }' |
		sort -r | xargs -r -n 1 umount -lc || true
	for dir in /run /dev/shm /var/lib /var/log; do
		mount -t tmpfs tmpfs "$dir"
	done
	for dir in /etc /opt /usr/libexec; do
		mkdir -p "/run/upper$dir" "/run/work$dir"
		mount -t overlay -o "lowerdir=$dir,upperdir=/run/upper$dir,workdir=/run/work$dir" overlay "$dir"
	done
	isolate_kernel
}

make_network() {
	local node

	hostname control
	rm -f /etc/hosts /etc/resolv.conf
	echo "127.0.0.1 localhost control ${NODES[*]}" >/etc/hosts
	echo "nameserver 127.0.0.1" >/etc/resolv.conf
	ip link set lo up
	ip link add cni0 address 02:00:00:00:00:01 type bridge
	for node in "${NODES[@]}"; do
		ip addr add "10.244.0.${node#node}/24" dev cni0
	done
	ip link set cni0 up
	ip route add 10.96.0.0/24 dev cni0
	echo 1 >/proc/sys/net/ipv4/ip_forward
}

# daemon PROGRAM ARGUMENT...: its log is $work/PROGRAM.log.
daemon() { (cd "$work" && setsid -f "$@" </dev/null >"$1.log" 2>&1); }

# on NODE COMMAND...: runs the command as root on that node.
on() { nsenter -t "$(<"/run/nodes/$1/pid")" -m -u -p -i -C --wdns="$PWD" "${@:2}"; }

# eventually SECONDS COMMAND...: like wait_until, for commands that take much processor time.
eventually() {
	local end=$((SECONDS + $1 * SLOW))
	shift

	until "$@" >"$work/said" 2>&1; do
		[ "$SECONDS" -lt "$end" ] || fail "never true: $*"
		sleep 0.7
	done 2>/dev/null
}

start_api_server() {
	local token

	daemon etcd --data-dir /run/etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
	openssl req -x509 -newkey rsa:2048 -nodes -keyout "$work/key.pem" -out "$work/cert.pem" -subj /CN=test -days 2 \
		-addext "subjectAltName=IP:$API_IP,IP:10.96.0.1"
	token=$(openssl rand -hex 16)
	echo "$token,admin,1,system:masters" >"$work/tokens.csv"
	daemon kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $API_IP --tls-cert-file cert.pem \
		--tls-private-key-file key.pem --token-auth-file tokens.csv --authorization-mode RBAC --allow-privileged \
		--service-account-key-file key.pem --service-account-signing-key-file key.pem --service-account-issuer test \
		--service-cluster-ip-range 10.96.0.0/24 --watch-cache=false --kubelet-preferred-address-types InternalIP
	(umask 077 && cat >"$KUBECONFIG") <<-END
		---
		{apiVersion: v1, kind: Config, current-context: test, contexts: [{name: test, context: {cluster: test, user: admin}}],
		 clusters: [{name: test, cluster: {server: "https://$API_IP:6443", certificate-authority: "$work/cert.pem"}}],
		 users: [{name: admin, user: {token: "$token"}}]}
	END
}

start_controllers() {
	# The times of kubeadm.
	printf '.:53 {\nbind %s\nkubernetes cluster.local {\nkubeconfig %s test\nttl 30\n}\ncache 30\n}\n' \
		$API_IP "$KUBECONFIG" >"$work/Corefile"
	daemon kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 \
		--service-account-private-key-file key.pem --root-ca-file cert.pem --node-monitor-grace-period 1h
	daemon kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
	daemon kube-proxy --kubeconfig kubeconfig --cluster-cidr 10.244.0.0/24 --conntrack-max-per-core 0 --oom-score-adj 0
	daemon coredns -conf Corefile
}

configure_node() { # NODE
	local dir=/run/nodes/$1/run number=${1#node}

	mkdir -p "$dir/cni.d" "/run/nodes/$1"/{var/lib,var/log,dev/shm}
	chmod 1777 "/run/nodes/$1/dev/shm"
	cat >"$dir/cni.d/pods.conflist" <<-END
		{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "cni0", "hairpinMode": true,
		 "ipam": {"type": "host-local", "subnet": "10.244.0.0/24", "routes": [{"dst": "10.96.0.0/24"}],
		 "rangeStart": "10.244.0.$((number * 120 - 110))", "rangeEnd": "10.244.0.$((number * 120 + 9))"}}]}
	END
	cat >"$dir/containerd.toml" <<-END
		version = 2
		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "localhost/pause:1"
		restrict_oom_score_adj = true # a lower score would need CAP_SYS_RESOURCE
		cni = {bin_dir = "/usr/lib/cni", conf_dir = "/run/cni.d"}
	END
	cat >"$dir/kubelet.yaml" <<-END
		---
		{kind: KubeletConfiguration, apiVersion: kubelet.config.k8s.io/v1beta1, healthzPort: 0, address: 10.244.0.$number,
		 authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}, authorization: {mode: AlwaysAllow},
		 containerRuntimeEndpoint: "unix:///run/containerd/containerd.sock", cgroupDriver: cgroupfs, failCgroupV1: false,
		 failSwapOn: false, oomScoreAdj: 0, maxOpenFiles: $(ulimit -Hn), clusterDNS: [$API_IP], clusterDomain: cluster.local,
		 resolvConf: "", evictionHard: {memory.available: 10Mi}, imageGCHighThresholdPercent: 100, syncFrequency: 10s}
	END
}

# The first process of a node, which also reaps its orphans.
node_init() { # NODE
	local dir

	for dir in /var/lib /var/log /dev/shm /run; do
		mount --bind "/run/nodes/$1$dir" "$dir"
	done
	isolate_kernel
	mount --make-rshared /
	hostname "$1"
	containerd -c /run/containerd.toml >/var/log/containerd.log 2>&1 &
	until ctr version; do sleep 0.1; done
	kubelet --config /run/kubelet.yaml --kubeconfig "$KUBECONFIG" --node-ip "10.244.0.${1#node}" >/var/log/kubelet.log 2>&1 &
	echo $! >/run/kubelet.pid
	wait
}

start_node() { # NODE
	local dir

	configure_node "$1"
	(
		for dir in /sys/fs/cgroup/*; do
			make_cgroup "$dir/$1"
			echo $BASHPID >"$dir/$1/cgroup.procs"
		done
		setsid unshare -mupiCf --mount-proc bash -ec "$(declare -f isolate_kernel node_init); node_init $1" \
			</dev/null >"/run/nodes/$1/var/log/init.log" 2>&1 &
		wait_until 60 test -s "/run/nodes/$1/run/kubelet.pid"
		pgrep -P $! >"/run/nodes/$1/pid"
	)
}

signal_kubelet() { on "$1" kill "-$2" "$(<"/run/nodes/$1/run/kubelet.pid")"; } # NODE SIGNAL

# add_programs ROOT PROGRAM...: copies programs of this machine, with their libraries, to the tree of an image.
add_programs() {
	local root=$1 program
	shift

	mkdir -p "$root/usr/bin"
	for program; do
		program=$(type -P "$program")
		cp "$program" "$root/usr/bin/"
		{ ldd "$program" || true; } | grep -o '/[^ ]*' || true # a script has none
	done | sort -u | xargs -r cp -L --parents -t "$root"
}

# add_image ROOT NAMES [ENTRYPOINT...]: gives each node an image with the files of ROOT. Blanks separate the names.
add_image() {
	local dir node
	dir=$(mktemp -d /run/image.XXXXXX)

	tar -C "$1" -cf "$dir/layer.tar" .
	jq -n --arg layer "sha256:$(sha256sum <"$dir/layer.tar" | cut -c -64)" --arg arch "$(dpkg --print-architecture)" \
		'{os: "linux", architecture: $arch, rootfs: {type: "layers", diff_ids: [$layer]},
		config: {Env: ["PATH=/usr/bin"], Entrypoint: $ARGS.positional}}' --args "${@:3}" >"$dir/config.json"
	jq -n --arg name "$2" '[{Config: "config.json", RepoTags: ($name / " "), Layers: ["layer.tar"]}]' >"$dir/manifest.json"
	for node in "${NODES[@]}"; do
		tar -C "$dir" -c config.json manifest.json layer.tar | on "$node" ctr -n k8s.io images import -
	done
	rm -r "$dir"
}

# add_volumes COUNT: volumes of the default class. Like a cloud's disks, they fit either node, and get the pod's fsGroup.
add_volumes() {
	local i

	{
		echo '---
{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer,
 allowVolumeExpansion: true, metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}}'
		for i in $(seq "$1"); do
			mkdir -p "$work/volumes/$i"
			echo "---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: local-$i}, spec: {capacity: {storage: 20Gi}, accessModes: [ReadWriteOnce],
 storageClassName: local, local: {path: $work/volumes/$i}, nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions:
 [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}"
		done
	} | kubectl create -f -
}

kubernetes_up() {
	local node

	isolate
	make_network
	start_api_server
	eventually 60 kubectl get --raw /readyz
	start_controllers
	for node in "${NODES[@]}"; do
		start_node "$node"
	done
	add_programs /run/pause sleep
	add_image /run/pause localhost/pause:1 sleep infinity
	eventually 60 kubectl wait --for condition=Ready "${NODES[@]/#/node/}" --timeout 10s
	eventually 60 kubectl get serviceaccount default
}
