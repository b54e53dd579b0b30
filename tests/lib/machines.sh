# shellcheck shell=bash
# machines.sh - machines with a minimal Debian, for tests of the package that have sourced cluster.sh and net.sh.
#
# A machine is a set of namespaces: it has a network interface, processes, settings and data of its own. Its programs
# are those in $root.

# shellcheck disable=SC2154 # work and cluster are of cluster.sh
root=$work/root

in_root() {
	chroot "$root" /usr/bin/env -i PATH=/usr/sbin:/usr/bin HOME=/root DEBIAN_FRONTEND=noninteractive \
		${http_proxy:+http_proxy="$http_proxy"} "$@"
}

# A package that was built on Debian 13 does not install on 12.
make_system() { # PACKAGES: with commas
	local suite=bookworm

	! grep -qsx VERSION_CODENAME=trixie /etc/os-release || suite=trixie
	mmdebstrap --quiet --variant=apt --skip=cleanup/apt --dpkgopt=force-unsafe-io --dpkgopt='path-exclude=/usr/share/locale/*' \
		--include="$1" "$suite" "$root" 2>"$work/clean.log" || skip "no clean system can be made: $(tail -n 1 "$work/clean.log")"
	cp /etc/resolv.conf "$root/etc/"
}

install_package() { # FILE
	cp "$1" "$root/coordfs.deb"
	in_root apt-get install -y --no-install-recommends ./coordfs.deb
}

# Starts a machine with an empty disk, which is $cluster/nodeN outside. It is called nN, and has the address 127.0.1.1 for
# this name, as Debian's installer writes it.
machine_up() { # NUMBER
	mkdir -p "$cluster/node$1" "$root/etc/coordfs" "$root/var/lib/coordfs"
	touch "$root/etc/hosts"
	printf "$NET.%d n%d\n" 1 1 2 2 3 3 4 4 5 5 | sed "s/.* n$1$/127.0.1.1 n$1/" >"$work/hosts$1"
	# shellcheck disable=SC2016 # the inner shell expands it
	nsenter --net="/run/netns/$(host "$1")" unshare -m -p -f --kill-child bash -ec '
		umount -a -l -c -n -t fuse.coordfs || true # copies would keep the mounts of other tests alive; some may be gone
		mount --rbind /dev "$1/dev"
		mount -t proc proc "$1/proc"
		mount -t tmpfs none "$1/etc/coordfs"
		mount -t tmpfs none "$1/mnt"
		mount --bind "$2" "$1/var/lib/coordfs"
		mount --bind "$3" "$1/etc/hosts"
		touch "$1/mnt/is_up"
		exec chroot "$1" sleep infinity' bash "$root" "$cluster/node$1" "$work/hosts$1" &
	echo $! >"$work/machine$1"
	disown # so that case_cleanup does not kill it
	wait_until 20 on "$1" test -e /mnt/is_up
}

# Runs a command on a machine.
on() { # NUMBER COMMAND...
	local pid
	pid=$(pgrep -P "$(cat "$work/machine$1")")
	shift
	nsenter -t "$pid" -n -m -p -r -w env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin HOME=/root "$@"
}

machine_down() { # NUMBER
	kill -KILL "$(cat "$work/machine$1")" || true # it may not have started; all its processes end with it
	wait_until 10 is_gone "$(cat "$work/machine$1")"
	rm "$work/machine$1"
}

machines_down() {
	local machine
	for machine in "$work"/machine*; do
		[ ! -e "$machine" ] || machine_down "${machine#"$work/machine"}"
	done
	net_down
}
