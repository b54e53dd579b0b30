#!/bin/sh
# mount.coordfs DIR MOUNTPOINT [-o OPTION[,OPTION]...] - mount(8) calls this for the type coordfs. It starts
# coordd under its supervisor with the data directory DIR, and returns when the tree is mounted. Both end after umount(8).
#
# ro, allow_other, nokcache, noinotify and deadlock=WHAT are passed on as mount options. peer=ID=HOST:PORT, given once for
# each node, becomes --peers. Any other NAME=VALUE becomes --NAME VALUE.

set -eu

export PATH="${PATH:+$PATH:}/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin" # mount(8) may call this without a PATH
coordd=$(dirname "$(dirname "$(readlink -f "$0")")")/bin/coordd # under the same prefix
[ -x "$coordd" ] || coordd=coordd

die() {
	printf 'mount.coordfs: %s\n' "$*" >&2
	exit 32 # mount(8): "mount failure"
}

[ $# -ge 2 ] || die "usage: mount.coordfs DIR MOUNTPOINT [-o OPTION[,OPTION]...]"
dir=$1
mountpoint=$2
shift 2
given=""
while getopts fnsvN:o:t: opt; do
	case $opt in
	f) exit 0 ;; # dry run
	o) given=$given,$OPTARG ;;
	*) ;; # without meaning for coordfs
	esac
done

# Build the command line of coordd.
peers=""
secret=/etc/coordfs/secret
set -- --supervise
IFS=,
for option in $given; do
	case $option in
	# Ignore options for mount(8) and the kernel. The tree is always mounted nosuid and nodev.
	"" | rw | defaults | dev | nodev | suid | nosuid | exec | noexec | _netdev | x-* | X-* | comment=*) ;;
	auto | noauto | nofail | user | user=* | nouser | users | owner | group | silent | loud) ;;
	atime | noatime | diratime | nodiratime | relatime | norelatime | strictatime | nostrictatime | lazytime | nolazytime) ;;
	ro | allow_other | nokcache | noinotify | deadlock=*) set -- "$@" -o "$option" ;;
	peer=*) peers=${peers:+$peers,}${option#peer=} ;;
	secret-file=*) secret=${option#*=} ;;
	*=*) set -- "$@" "--${option%%=*}" "${option#*=}" ;;
	*) die "the option $option is not known" ;;
	esac
done
unset IFS
set -- "$@" --dir "$dir" --mount "$mountpoint" --secret-file "$secret" # last, so that no options file replaces them
[ -z "$peers" ] || set -- "$@" --peers "$peers"

# All users must be able to pass the directories, to reach the node's socket, and to read nothing in them.
(umask 066 && mkdir -p "$dir" && : >>"$dir/coordd.log" && chmod 600 "$dir/coordd.log")
# coordd makes the mount point itself. After a crash nothing answers there until coordd runs, so do not look at it.
mkdir -p "$(dirname "$mountpoint")" 2>/dev/null || true

# umount(8) returns before its coordd has ended. Wait up to 10 s for that; then the new coordd reports that DIR is in use.
is_ending() {
	[ -e "$dir/lock" ] && ! grep -qF " $mountpoint fuse" /proc/mounts && ! flock -n "$dir/lock" true
}

tries=100
while [ $((tries -= 1)) -ge 0 ] && is_ending; do
	sleep 0.1
done

logged=$(wc -c <"$dir/coordd.log")
setsid "$coordd" "$@" </dev/null >>"$dir/coordd.log" 2>&1 &

has_fuse_open() { # PID
	for fd in "/proc/$1/fd"/*; do
		# shellcheck disable=SC3013 # dash and busybox have it
		[ ! "$fd" -ef /dev/fuse ] || return 0
	done
	return 1
}

# coordd.pid cannot name the child: on a full disk, coordd runs without that file.
has_mounted() { # PID OF THE SUPERVISOR
	children=$(grep -lx "PPid:.$1" /proc/[0-9]*/status | cut -d/ -f3)
	for pid in $children; do
		has_fuse_open "$pid" && [ -e "$mountpoint/status/raft" ] && return 0
	done
	return 1
}

# Prints the fatal line of this start, which a hint or other processes may follow; or else its last line.
reason() {
	said=$(tail -c "+$((logged + 1))" "$dir/coordd.log")
	{ printf '%s\n' "$said" | grep '^coordd: ' || printf '%s\n' "${said:-coordd has ended without a message}"; } | tail -n 1
}

until has_mounted $! 2>/dev/null; do
	kill -0 $! 2>/dev/null || die "$(reason)"
	sleep 0.05
done
