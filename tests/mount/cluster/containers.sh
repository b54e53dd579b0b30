#!/usr/bin/env bash
# containers.sh - builds the image, and runs a cluster of three containers, which are paused, cut off and killed.
#
# The test needs neither a running Docker engine nor a registry: it starts its own engine, which keeps everything
# in the test's directory, and makes the Debian image from packages of apt. This engine does not change iptables
# rules, so the image is built in the host's network.
#
#   COORDFS_CONTAINERS  1: install an engine if there is none; 0: skip this test. By default, an engine is
#                       installed only on systems without systemd, which would keep it running
#   COORDFS_COMPILE     1: the image compiles its programs, as for users. This is the default on other systems than
#                       Debian 12, where the image takes the programs of the build
#   COORDFS_PODMAN      1: also run the manual's commands for podman

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
CASE_S=$((5 * CASE_S))
# shellcheck source=etc/cluster/deps.sh
. "$SOURCE/etc/cluster/deps.sh"

LOCKS=/mnt/coord/locks
QUEUES=/mnt/coord/queues
HELD=75 # exit status of flock if another process has the lock

[ "${COORDFS_CONTAINERS:-}" != 0 ] || skip_all "COORDFS_CONTAINERS=0"
[ "$(id -u)" = 0 ] || skip_all "a Docker engine needs root"
need_fuse
if [ "${COORDFS_CONTAINERS:-}" != 1 ] && [ -d /run/systemd/system ] && [ -n "$(deps_missing "${DEPS_CONTAINERS[@]}")" ]; then
	skip_all "no Docker engine; COORDFS_CONTAINERS=1 installs one"
fi
deps_install "${DEPS_CONTAINERS[@]}" >"$work/apt.log" 2>&1 ||
	skip_all "no Docker engine to be had: $(tail -n 1 "$work/apt.log")"

compiles() { [ "${COORDFS_COMPILE:-}" = 1 ] || ! grep -q -x VERSION_CODENAME=bookworm /etc/os-release; }

# --- the test's own engine ----------------------------------------------------------------------

export DOCKER_HOST=unix://$work/docker.sock DOCKER_CONFIG=$work/docker DOCKER_BUILDKIT=0
engine="" # its pid

# Keeps the engine's data in memory, if there is enough. The test writes and removes gigabytes, and on a disk that
# would delay the nodes of other tests.
memory_for_data() {
	mkdir "$work/data"
	if [ "$(awk '/^MemAvailable:/ {print $2}' /proc/meminfo)" -gt 12000000 ]; then
		mount -t tmpfs -o size=6g,mode=0711 tmpfs "$work/data"
	fi
}

engine_answers() { docker version >/dev/null 2>&1; }

engine_up() {
	memory_for_data
	dockerd --data-root "$work/data" --exec-root "$work/exec" --pidfile "$work/docker.pid" \
		--host "$DOCKER_HOST" --storage-driver overlay2 --bridge none --iptables=false \
		--ip6tables=false --ip-forward=false --oom-score-adjust 0 </dev/null >"$work/dockerd.log" 2>&1 &
	engine=$!
	comes_true $((30000 * SLOW)) engine_answers
}

# Stops the engine, with all of its containers and networks.
engine_down() {
	local mount
	local -a mounts

	if engine_answers; then
		docker ps -aq | xargs -r docker rm -f >/dev/null 2>&1 || true # the rest is removed below
		docker network prune -f >/dev/null 2>&1 || true               # so that no bridge is left
	fi
	if [ -n "$engine" ]; then
		kill "$engine" 2>/dev/null || true # it may have ended already
		comes_true $((30000 * SLOW)) is_gone "$engine" || kill -KILL "$engine"
	fi
	# The list is read before the first unmount, which changes it. Later mounts may be inside earlier ones.
	mapfile -t mounts < <(awk '{print $5}' /proc/self/mountinfo | tac)
	for mount in "${mounts[@]}"; do
		if [[ $mount == "$work"/* ]]; then
			umount -l "$mount"
		fi
	done
}

# Makes a base image like Debian's own: without documentation, and with a dpkg that does not sync. It includes the
# packages that the Dockerfile installs, so that they are installed only once.
base_image() {
	local include="gcc ${DEPS_BUILD[*]}"

	compiles || include=$(xargs <"$work/context/programs/packages")
	TMPDIR=$work/data mmdebstrap --quiet --variant=minbase --include="fuse3 curl ca-certificates $include" --dpkgopt=force-unsafe-io \
		--dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' \
		--dpkgopt='path-exclude=/usr/share/locale/*' bookworm - | docker import - debian:bookworm-slim
}

# --- the cluster --------------------------------------------------------------------------------

compose() { docker-compose -f "$SOURCE/docker/docker-compose.yml" "$@"; }

# The files that the Dockerfile needs if it does not compile.
context() {
	mkdir "$work/context"
	(cd "$SOURCE" && cp -r --parents docker etc/cluster "$work/context/")
	"$SOURCE/docker/programs.sh" "$BUILD" "$work/context/programs"
}

# Compiles without optimisation, to save time: the other tests cover the programs themselves.
image() {
	local how="args: {BUILDTYPE: plain}"

	compiles || how="args: {PROGRAMS: programs}, context: $work/context"
	echo "services: {n1: {build: {network: host, $how}}}" >"$work/build.yml"
	compose -f "$work/build.yml" build
}

container() { docker ps -aq --filter "label=com.docker.compose.service=n$1"; } # NODE

inside() { # NODE COMMAND...
	local node=$1
	shift

	docker exec "$(container "$node")" "$@"
}

is_healthy() { # CONTAINER
	[ "$(docker inspect -f '{{.State.Health.Status}}' "$1")" = healthy ]
}

containers_up() {
	local i

	compose up -d
	for i in 1 2 3; do
		wait_until 60 is_healthy "$(container "$i")"
	done
}

# Replaces the function of cluster.sh, which reads log files of the nodes.
show_failure() {
	tail -n 60 "$work/case.log" | indent
	compose logs --no-color --tail 25 2>&1 | indent || true # the engine may be down
}

# step COMMAND: runs a part of the set-up that all cases need.
step() {
	local begin=$SECONDS rc=0

	set +e
	(
		set -e
		"$1"
	) >"$work/case.log" 2>&1
	rc=$?
	set -e
	if [ "$rc" != 0 ]; then
		show_failure
		echo "not ok $NAME: ${1//_/ }"
		exit 1
	fi
	echo "  $1: $((SECONDS - begin)) s"
}

is_held() { # NODE LOCK
	local rc=0

	inside "$1" flock -n -E $HELD "$LOCKS/$2" true || rc=$?
	[ "$rc" = $HELD ]
}

pid_of() { docker inspect -f '{{.State.Pid}}' "$(container "$1")"; } # NODE

link_of() { nsenter -t "$(pid_of "$1")" -n ip link set eth0 "$2"; } # NODE up|down

host_url() { echo "http://127.0.0.1:$((port + $1 - 1))"; } # NODE

# with_token NODE PATH [CURL-OPTION...]: sends a request from the host, as the documentation shows.
with_token() {
	local node=$1 path=$2
	shift 2

	curl -fsS -H "Authorization: Bearer $(inside 1 cat /etc/coordfs/http-token)" "$@" "$(host_url "$node")$path"
}

# --- cases --------------------------------------------------------------------------------------

locks_and_queues_are_common_to_all_containers() {
	local holder

	inside 1 touch "$QUEUES/go" # node 1 looks for it next
	inside 1 flock "$LOCKS/build" head -n 1 "$QUEUES/go" >"$work/got" &
	holder=$!
	wait_until 10 is_held 2 build
	inside 3 sh -c "echo now >$QUEUES/go"
	inside 2 coordctl lock run -w $((10 * SLOW)) build true
	wait "$holder"
	expect_equal now "$(cat "$work/got")" "what the holder has read"
}

knows_a_leader() { with_token "$1" /raft/status | jq -e ".id == $1 and .leader > 0"; } # NODE

the_host_reaches_each_node_by_http_with_the_token() {
	local i

	for i in 1 2 3; do
		expect_equal 401 "$(curl -s -o "$work/body" -w '%{http_code}' "$(host_url "$i")/raft/status")" "status"
		wait_until 10 knows_a_leader "$i"
	done
	with_token 1 /lock/acquire -d '{"lock_id":"web","client_id":"me"}' | jq -e .granted
	is_held 2 web
	with_token 1 /lock/release -d '{"lock_id":"web","client_id":"me"}'
	inside 2 flock -w $((10 * SLOW)) "$LOCKS/web" true
}

# loses_its_lock NODE AWAY BACK: the command AWAY makes NODE unreachable, and BACK reachable again. Meanwhile another
# node gets its lock, and afterwards the old holder must have got a signal.
loses_its_lock() {
	local node=$1 other=$(($1 % 3 + 1)) holder

	inside "$node" flock "$LOCKS/$2" sleep 600 &
	holder=$!
	wait_until 10 is_held "$other" "$2"
	"$2" "$node"
	inside "$other" flock -w $((20 * SLOW)) "$LOCKS/$2" true
	"$3" "$node"
	expect_status 143 wait "$holder" # SIGTERM
	wait_until 30 inside "$node" flock -w 5 "$LOCKS/$2" true
}

paused() { docker pause "$(container "$1")"; }

resumed() { docker unpause "$(container "$1")"; }

cut_off() { link_of "$1" down; }

joined() { link_of "$1" up; }

a_paused_container_loses_its_locks_and_is_told() { loses_its_lock 1 paused resumed; }

a_container_that_is_cut_off_loses_its_locks_and_is_told() { loses_its_lock 2 cut_off joined; }

is_another_process() { # NODE PID
	local pid

	pid=$(pid_of "$1")
	[ "$pid" != 0 ] && [ "$pid" != "$2" ]
}

a_killed_container_is_started_again_as_the_same_node() {
	local pid

	inside 3 flock "$LOCKS/killed" sleep 600 &
	wait_until 10 is_held 1 killed
	pid=$(pid_of 3)
	kill -KILL "$pid"
	inside 1 flock -w $((20 * SLOW)) "$LOCKS/killed" true
	wait_until 30 is_another_process 3 "$pid"
	wait_until 60 is_healthy "$(container 3)"
	expect_equal 3 "$(inside 3 cat /mnt/coord/status/raft | jq .id)" "number"
}

clients() { docker ps -q --filter label=com.docker.compose.service=client; }

clients_are() { [ "$(inside 2 cat /mnt/coord/status/clients | jq .total)" = "$1" ]; } # COUNT

clients_are_scaled_up_and_down() {
	local client

	expect_no_output "clients at first" clients
	compose up -d --no-recreate --scale client=2
	for client in $(clients); do
		wait_until 60 is_healthy "$client"
		docker exec "$client" sh -c "test ! -e /etc/coordfs/secret && hostname >$QUEUES/hosts"
	done
	wait_until 10 clients_are 2
	expect_equal "$(clients | sort)" "$(inside 1 cat "$QUEUES/hosts@drain" | sort)" "hosts that have pushed"
	compose up -d --no-recreate --scale client=0
	wait_until 10 clients_are 0
}

# alone OPTION...: starts a cluster of one node from the unchanged image, and sets $alone to the id of its container.
alone() {
	alone=$(docker run -d --network none -e NODE_ID=1 -e PEERS=1=localhost:7101 "$@" coordfs-node)
	wait_until 60 is_healthy "$alone"
	expect_equal coordfs "$(docker exec "$alone" id -un)" "user"
}

ends_well() {
	docker stop -t $((15 * SLOW)) "$alone"
	expect_equal 0 "$(docker inspect -f '{{.State.ExitCode}}' "$alone")" "exit status"
	docker rm -v "$alone"
}

# The container has no device, no capability and no network. The test chooses the token.
without_fuse_there_is_http() {
	local token="a token of somebody's"

	echo "$token" >"$work/token"
	alone -e HTTP_TOKEN_FILE=/run/secrets/token -v "$work/token:/run/secrets/token:ro"
	docker exec "$alone" curl -fsS -H "Authorization: Bearer $token" \
		-d '{"lock_id":"build","client_id":"me"}' http://127.0.0.1:8081/lock/acquire | jq -e .granted
	ends_well
}

where_fuse_is_for_everybody_the_daemon_need_not_be_root() {
	mknod -m 0666 "$work/fuse" c 10 229
	alone -e MOUNT=/mnt/coord --device "$work/fuse:/dev/fuse" --cap-add SYS_ADMIN \
		--security-opt apparmor:unconfined
	expect_equal mine "$(docker exec "$alone" flock -w $((10 * SLOW)) "$LOCKS/build" echo mine)" "output"
	docker logs "$alone" 2>&1 | grep 'WARN fs.unprotected'
	ends_well
}

# manual NUMBER: prints that block of commands from "The tree in an application's container" of the manual, with a directory of the test.
manual() {
	awk -v block="$1" '/^## The tree/ { on = 1 } on && /^```/ { n++; next } n == 2 * block - 1' \
		"$SOURCE/docs/reference/containers.md" | sed "s|/run/coordfs|$work/run|g"
}

# Prints the ids of the client and its stand-by. This engine has no default network.
client_as_in_the_manual() {
	local token
	token=$(inside 1 cat /etc/coordfs-clients/token)
	servers=n1,n2,n3 token=$token bash -ec "$(manual 2 | sed 's/docker run/& --network docker_cluster/')" | xargs
}

# The health check, without its interval.
answers() { docker exec "$1" curl -fsS http://127.0.0.1:8081/healthz; } # CONTAINER

an_application_keeps_its_lock_until_the_whole_client_is_killed() {
	local old new app
	mkdir "$work/run"
	mount --bind --make-shared "$work/run" "$work/run"
	old=$(client_as_in_the_manual)
	wait_until 60 answers "${old% *}"
	expect_equal mine "$(bash -c "$(manual 3 | sed 's/docker run/& --network none/')")" "output"
	app=$(docker run -d --network none -v "$work/run:/coord:rslave" debian:bookworm-slim flock /coord/tree/locks/app sleep 600)
	wait_until 10 is_held 1 app

	new=$(client_as_in_the_manual)
	wait_until 60 answers "${new% *}"
	xargs docker stop <<<"$old"
	docker exec "${new% *}" sh -c 'kill -KILL "$(cat /var/lib/coordfs/node/coordd.pid)"'
	flock "$work/run/tree/locks/build" true # the next coordd answers
	is_held 1 app

	docker kill "${new% *}"
	inside 1 flock -w $((20 * SLOW)) "$LOCKS/app" true
	docker logs "${new#* }" 2>&1 | grep guard.stood_in
	expect_equal 137 "$(docker wait "$app")" "exit status of a first process that has no handler"
	docker start "${new% *}"
	wait_until 60 flock "$work/run/tree/locks/app" true
	xargs docker stop <<<"$new"
	expect_failure mkdir "$work/run/tree/locks"
	xargs docker rm -v <<<"$old $new $app"
	docker volume rm coordfs
	umount -R "$work/run"
}

# Runs as the first process of new pid and mount namespaces, so podman finds its usual paths empty, and leaves only cgroups.
podman_builds() {
	local dir resolver names

	resolver=$(realpath /etc/resolv.conf) names=$(cat /etc/resolv.conf)
	for dir in /run /var/lib /dev/shm; do
		mount -t tmpfs tmpfs "$dir"
	done
	[ -e "$resolver" ] || install -D -m 644 /dev/stdin "$resolver" <<<"$names"
	mount --make-rshared /
	! mountpoint -q /sys/fs/cgroup/unified || umount /sys/fs/cgroup/unified # crun refuses both versions of cgroups together
	# podman's own limits would need CAP_SYS_RESOURCE.
	cat >"$CONTAINERS_CONF" <<-END
		containers = {log_driver = "k8s-file", default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]}
		engine = {cgroup_manager = "cgroupfs", events_logger = "none", runtime = "crun"}
		network = {network_config_dir = "/run/networks"}
	END
	docker save debian:bookworm-slim | podman load
	export BUILDAH_ISOLATION=chroot # which uses the host's network, and changes nothing in it
	eval "$(head -n 1 "$work/podman.sh")"
	expect_equal 900:900 "$(podman image inspect -f '{{.Config.User}}' coordfs-node)" "user"
	unshare -n bash -exc podman_runs
}

podman_runs() {
	ip link set lo up
	eval "$(tail -n +2 "$work/podman.sh")" >"$work/said"
	grep -x mine "$work/said"
	eval "$(grep '^curl ' "$SOURCE/docs/reference/containers.md")" | jq -e .granted
	for i in 1 2; do
		podman exec "docker_client_$i" coordctl lock run -w $((30 * SLOW)) other true
		expect_status 1 podman exec "docker_client_$i" flock -n /mnt/coord/locks/build true
	done

	token=$(podman exec docker_n1_1 cat /etc/coordfs-clients/token)
	servers=n1,n2,n3 token=$token bash -ec "$(manual 2 | sed 's/docker run/podman run --network docker_cluster/')"
	wait_until 60 test -d "$work/run/tree/locks"
	expect_equal mine "$(bash -c "$(manual 3 | sed 's/^docker/podman/; s/build/app/')")" "output"
	podman stop -t $((15 * SLOW)) docker_n1_1
	expect_equal 0 "$(podman inspect -f '{{.State.ExitCode}}' docker_n1_1)" "exit status"
}

podman_cgroups() { find /sys/fs/cgroup -maxdepth 2 -name libpod_parent; }

remove_podman_cgroups() { podman_cgroups | xargs -I {} find {} -depth -type d -delete; }

# podman ignores some instructions that Docker obeys, and its Compose some options.
the_commands_for_podman_work_as_printed() {
	[ "${COORDFS_PODMAN:-}" = 1 ] || skip "a second build takes long: COORDFS_PODMAN=1"
	deps_install "${DEPS_PODMAN[@]}"
	mkdir -p "$DOCKER_CONFIG"
	echo '{}' >"$DOCKER_CONFIG/config.json" # podman demands it
	awk '/^## podman/ { on = 1 } on && /^```/ { n++; next } n == 1' "$SOURCE/docs/reference/containers.md" >"$work/podman.sh"
	if compiles; then
		cd "$SOURCE"
	else
		cd "$work/context"
		echo "services: {n1: {build: {args: {PROGRAMS: programs}}}}" >docker/docker-compose.override.yml
	fi
	unset COORDFS_HTTP{1,2,3}
	export work SOURCE SLOW CONTAINERS_CONF=$work/containers.conf
	export -f podman_runs podman_builds manual fail expect_equal expect_status wait_until comes_true
	[ -n "$(podman_cgroups)" ] || trap 'comes_true $((10000 * SLOW)) remove_podman_cgroups' EXIT
	unshare -mpf --mount-proc --kill-child bash -exc podman_builds
}

nothing_is_left_of_them() {
	compose down -v
	expect_no_output "containers" docker ps -aq
	expect_no_output "volumes" docker volume ls -q
	expect_no_output "networks" docker network ls -q --filter type=custom
	engine_down
	expect_failure grep -l -s -z -F "$work/" /proc/[0-9]*/cmdline
}

port=$(free_port)
export COORDFS_HTTP1=127.0.0.1:$port COORDFS_HTTP2=127.0.0.1:$((port + 1)) COORDFS_HTTP3=127.0.0.1:$((port + 2))
trap 'engine_down; cleanup' EXIT
engine_up || skip_all "no Docker engine runs here: $(tail -n 1 "$work/dockerd.log")"
compiles || step context
begin=$SECONDS
base_image >"$work/base.log" 2>&1 || skip_all "no image of Debian can be made: $(tail -n 1 "$work/base.log")"
echo "  base_image: $((SECONDS - begin)) s"
step image
step containers_up
run_cases \
	locks_and_queues_are_common_to_all_containers \
	the_host_reaches_each_node_by_http_with_the_token \
	a_paused_container_loses_its_locks_and_is_told \
	a_container_that_is_cut_off_loses_its_locks_and_is_told \
	a_killed_container_is_started_again_as_the_same_node \
	clients_are_scaled_up_and_down \
	without_fuse_there_is_http \
	where_fuse_is_for_everybody_the_daemon_need_not_be_root \
	an_application_keeps_its_lock_until_the_whole_client_is_killed \
	the_commands_for_podman_work_as_printed \
	nothing_is_left_of_them
