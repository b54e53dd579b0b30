#!/usr/bin/env bash
# container.sh [--rootfs DIR] [--gvisor] [--OPTION=VALUE]... COMMAND... - runs a command in podman, with its default capabilities,
# devices and seccomp profile. The options are those of `podman run`. Needs root, podman, and runc or, for gVisor, runsc.
#
# The container has no network, unless an option gives it one. Its first process is `sleep`, which reaps no orphans, as in many
# containers for development. Without --rootfs it needs no image: it can read this machine's /usr and /etc, the sources and the
# build COORDFS_BUILD, and has the variables COORDFS_*.

set -euo pipefail

SOURCE=$(cd "$(dirname "$0")/../.." && pwd -P)

# In these namespaces, podman's data and processes end with this script, even if it is killed.
[ $$ = 1 ] || exec unshare --mount --pid --fork --kill-child --mount-proc "$0" "$@"

root=""
runtime=(--runtime=runc)
network=--network=none
options=("--ulimit=nofile=$(ulimit -Hn)" --ulimit=nproc=16384) # podman's own limits need CAP_SYS_RESOURCE

engine() {
	podman "${runtime[@]}" --cgroup-manager=cgroupfs --events-backend=none --storage-driver=vfs --network-config-dir=/run "$@"
}

# Hides the containers of this machine. Its resolv.conf may be a link into /run.
hide_other_containers() {
	local resolver servers dir

	resolver=$(realpath -m /etc/resolv.conf)
	servers=$(cat /etc/resolv.conf)
	mkdir -p /var/lib/containers
	for dir in /run /var/lib/containers /dev/shm; do
		mount -t tmpfs tmpfs "$dir"
	done
	[ -e "$resolver" ] || install -D -m 644 /dev/stdin "$resolver" <<<"$servers"
}

borrow_this_system() {
	local build path

	build=$(cd "$SOURCE" && realpath -e "${COORDFS_BUILD:-build}")
	root=$scratch/root
	install -d "$root"/{,root,var}
	install -d -m 1777 "$root"/{tmp,var/tmp} "$scratch/logs"
	find / -maxdepth 1 -lname '*usr/*' -exec cp -P -t "$root" {} +
	# The top of the sources may be closed to other users.
	while read -r path; do
		[ ! -e "$path" ] || options+=("--volume=$path:$path:ro")
	done < <(printf '%s\n' /usr /etc /var/lib/dpkg "$SOURCE"/{*,.[!.]*} "$build" | sort -u)
	[ ! -d /etc/coordfs ] || options+=(--tmpfs=/etc/coordfs:notmpcopyup)
	export COORDFS_BUILD=$build
	options=("--volume=$scratch/logs:$build/meson-logs" "--workdir=$SOURCE" '--env=COORDFS_*' --env=PATH "${options[@]}")
}

while [[ ${1:?usage: container.sh [--rootfs DIR] [--gvisor] [--OPTION=VALUE]... COMMAND...} == --* ]]; do
	case $1 in
	--rootfs) root=$2 && shift ;;
	# gVisor takes many threads for each process, and panics at podman's limit of 2,048.
	--gvisor) runtime=(--runtime=runsc --runtime-flag=network=none) && options+=(--pids-limit=16384) ;;
	--network=*) network=$1 ;;
	*) options+=("$1") ;;
	esac
	shift
done

hide_other_containers
scratch=$(mktemp -d "${TMPDIR:-/var/tmp}/container.XXXXXX")
trap 'engine rm --force --ignore --time=0 box >/dev/null; rm -rf --one-file-system "$scratch"' EXIT
trap 'exit 130' INT TERM
[ -n "$root" ] || borrow_this_system
engine run --detach --name=box --log-driver=none "$network" "${options[@]}" --rootfs "$root" sleep infinity >/dev/null
engine exec box "$@"
