# shellcheck shell=bash
# booted.sh - machines that boot a Debian with its own systemd and cron, for tests that have sourced cluster.sh, net.sh and machines.sh.
#
# A machine is a container: $root with a layer of its own, which outlasts a reboot. It can change neither the settings of the kernel
# nor the clock, and has no network but that of net.sh. All machines have $work/shared at /shared.
# shellcheck disable=SC2154 # variables of cluster.sh and machines.sh

HOSTS=([1]=n1 n2 n3 w1 w2 nginx haproxy) # the name of each machine, by its number
CGROUP=$(findmnt -n -f -t cgroup2 -o TARGET || true)$(sed -n 's/^0:://p' /proc/self/cgroup)/${work##*/}

# The first process of a machine. Arguments: the shared root, the machine's directory, the shared directory, the host name.
# shellcheck disable=SC2016 # that shell expands it
BOOT='
	mount -t overlay none -o "lowerdir=$1,upperdir=$2/upper,workdir=$2/work" "$2/root"
	cd "$2/root"
	mount -t proc proc proc
	mount --bind -o ro proc/sys proc/sys
	mount -t sysfs -o ro sysfs sys
	mount -t cgroup2 none sys/fs/cgroup
	mount -t tmpfs -o mode=755 none dev
	cp -a /dev/{null,zero,full,random,urandom,tty,fuse} dev/
	ln -s pts/ptmx dev/ptmx
	mkdir -p shared
	mount --bind "$3" shared
	echo "$4" >etc/hostname
	pivot_root . media
	umount -l /media
	mount --make-rshared /
	exec setpriv --bounding-set -sys_module,-sys_time,-sys_rawio,-syslog,-sys_tty_config env -i container=other /lib/systemd/systemd'

remove_cgroup() { [ ! -e "$1" ] || find "$1" -depth -type d -exec rmdir {} +; } # DIR

# Runs a machine until its first process is killed. reboot(2) ends a pid namespace with SIGHUP.
keep_running() { # NUMBER
	local dir=$work/booted$1 status=129

	while [ "$status" = 129 ]; do
		mkdir -p "$CGROUP/$1"
		(
			echo $BASHPID >"$CGROUP/$1/cgroup.procs"
			echo $BASHPID >"$dir/pid"
			exec nsenter --net="/run/netns/$(host "$1")" unshare -m -p -u -i -C -f --kill-child bash -ec "$BOOT" bash "$root" "$dir" "$work/shared" "${HOSTS[$1]}"
		) && status=0 || status=$?
		wait_until 10 remove_cgroup "$CGROUP/$1"
		echo >>"$dir/ends"
	done
}

power_on() { # NUMBER
	join_again "$1"
	(set +x && keep_running "$1") >"$work/booted$1/console" 2>&1 &
	echo $! >"$work/booted$1/keeper"
	disown # so that case_cleanup does not kill it
}

# The link goes first, so that no peer sees a connection end.
power_off() { # NUMBER
	local dir=$work/booted$1

	[ -e "$dir/keeper" ] || return 0
	cut_off "$1"
	is_gone "$(cat "$dir/keeper")" || kill -KILL "$(cat "$dir/pid")" || true # it may be ending
	wait_until 20 is_gone "$(cat "$dir/keeper")"
	rm "$dir/keeper" "$dir/pid"
}

# Makes a new machine, and boots it. Its layer is in memory: when an overlay is unmounted, the kernel syncs the whole disk below it.
boot() { # NUMBER
	local dir=$work/booted$1 i

	mkdir -p "$dir" "$work/shared"
	mount -t tmpfs none "$dir"
	mkdir -p "$dir"/{upper/etc,work,root}
	echo 127.0.0.1 localhost >"$dir/upper/etc/hosts"
	for i in "${!HOSTS[@]}"; do
		echo "$NET.$i ${HOSTS[i]}" >>"$dir/upper/etc/hosts"
	done
	: >"$dir/upper/etc/machine-id"
	: >"$dir/ends"
	power_on "$1"
}

# at NUMBER COMMAND...: runs a command as root does after a login.
at() {
	local pid name

	# Under set -e, $(<FILE) would end the case if the machine is just rebooting.
	read -r pid <"$work/booted$1/pid" && read -r -d ' ' pid <"/proc/$pid/task/$pid/children" && read -r name <"/proc/$pid/comm" || return
	[ "$name" = systemd ] || return # before that, it has the files of the host
	nsenter -t "$pid" -a -r env -i -C /root PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root "${@:2}"
}

reboots_are() { [ "$(wc -l <"$work/booted$1/ends")" = "$2" ]; } # NUMBER COUNT

has_booted() { at "$1" systemctl -q is-active multi-user.target; } # NUMBER

reboot_machine() { # NUMBER
	local before
	before=$(wc -l <"$work/booted$1/ends")
	at "$1" systemctl reboot || true # it may be killed
	wait_until 60 reboots_are "$1" $((before + 1))
	wait_until 60 has_booted "$1"
}

discard_machine() { # NUMBER
	power_off "$1"
	umount -l "$work/booted$1"
	rmdir "$work/booted$1"
}

discard_machines() {
	local i
	for i in "${!HOSTS[@]}"; do
		[ ! -e "$work/booted$i" ] || discard_machine "$i"
	done
	remove_cgroup "$CGROUP"
	net_down
}

# set_zone NUMBER ZONE HH:MM MOMENT: gives the machine's ZONE the offset with which MOMENT, in Unix seconds, is at that time of day.
set_zone() {
	local offset=$(((10#${3%:*} * 3600 + 10#${3#*:} * 60 - $4 % 86400 + 86400) % 86400))

	printf 'Zone %s %d:%02d:%02d - TEST\n' "$2" $((offset / 3600)) $((offset / 60 % 60)) $((offset % 60)) | at "$1" zic -b fat -
}
