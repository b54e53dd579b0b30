#!/bin/sh
# install.sh - installs, upgrades or removes coordfs. archive.sh puts it at the top of the archive.
#
# Every file appears by a rename, and the programs in bin/ come last. They start only the release that they belong to, so
# no process gets a mix of two releases, even if this script is interrupted.

set -eu
umask 022

MACHINE=@machine@
RELEASE=@release@
HELPER=/sbin/mount.coordfs # where mount(8) looks

usage() {
	cat <<'END'
usage: install.sh [--prefix DIR] [--remove]

Installs coordfs under DIR (default /usr/local), or replaces the release that is there. It starts
and stops nothing. --remove removes the installed files. Settings and data always stay.
A copy of this script is installed as DIR/lib/coordfs/install.sh.
END
}

die() {
	echo "install.sh: $*" >&2
	exit 1
}

is_root() { [ "$(id -u)" = 0 ]; }

reload_systemd() {
	if is_root && [ -d /run/systemd/system ]; then
		systemctl daemon-reload || true # the files are in place without it, too
	fi
}

# Prints the pids of the processes that run from this directory.
users_of() { grep -l -s -F " $1/" /proc/[0-9]*/maps | cut -d / -f 3 | xargs; }

# remove_listed: removes the files that the standard input names, and then coordfs's own directories if they are empty.
remove_listed() {
	sed -n "s|..*|$prefix/& $prefix/&.new|p" | xargs rm -f
	for dir in lib/coordfs share/coordfs share/doc/coordfs; do
		find "$prefix/$dir" -depth -type d -exec rmdir {} \; 2>/dev/null || true
	done
}

# --- install ------------------------------------------------------------------------------------

check_machine() {
	[ -f "$here/SHA256SUMS" ] || die "this copy can only --remove: to install, run the install.sh of an unpacked archive"
	[ "$(uname -s) $(uname -m)" = "Linux $MACHINE" ] ||
		die "this archive is for Linux on $MACHINE, and this is $(uname -s) on $(uname -m): there are archives for x86_64 and aarch64"
	case $(dpkg-query -W -f '${db:Status-Status}' coordfs 2>/dev/null) in
	"" | not-installed | config-files) ;;
	*) die "the Debian package coordfs is installed: upgrade that, or remove it first (apt-get remove coordfs)" ;;
	esac
	(cd "$here" && sha256sum -c SHA256SUMS >/dev/null) || die "the archive is damaged: download and unpack it again"
}

# The files of the archive. The units are templates there.
files() { sed 's/^[0-9a-f]*  //; s/\.service\.in$/.service/; s|^install\.sh$|lib/coordfs/&|' "$here/SHA256SUMS"; }

# stage FILE: makes $prefix/FILE.new.
stage() {
	new=$prefix/$1.new
	[ -d "${new%/*}" ] || mkdir -p "${new%/*}"
	[ ! -e "$new" ] || rm "$new"
	case $1 in # unlike cp(1), cat(1) does not pass on the mode that the unpacked file has got
	*.service) sed "s|@bindir@|$prefix/bin|" "$here/$1.in" >"$new" ;;
	lib/coordfs/install.sh) cat "$here/install.sh" >"$new" ;;
	*) cat "$here/$1" >"$new" ;;
	esac
	case $1 in
	bin/* | sbin/* | lib/coordfs/install.sh) chmod 755 "$new" ;;
	esac
}

# put: installs the files that the standard input names, and only if all of them could be copied.
put() {
	names=$(cat)
	for file in $names; do
		stage "$file"
	done
	echo "$names" | sed "s|.*|$prefix/&.new|" | xargs sync
	for file in $names; do
		mv -f "$prefix/$file.new" "$prefix/$file"
	done
}

# A release stays while a process runs it. So does the one that is being replaced: a process may be just starting.
remove_unused_releases() {
	# The launchers have the paths of their release. busybox's grep finds nothing behind a NUL.
	started=$(cat "$prefix/bin/coordd" "$prefix/bin/coordctl" 2>/dev/null | tr '\0' '\n' | grep -a -F ../lib/coordfs/ || true)
	for dir in "$home"/*/; do
		dir=${dir%/}
		case $started in
		*"/${dir##*/}/"*) ;;
		*) [ ! -d "$dir" ] || [ -n "$(users_of "$dir")" ] || rm -r "$dir" ;;
		esac
	done
}

link_helper() {
	if [ "$(readlink "$HELPER")" = "$prefix/sbin/mount.coordfs" ]; then
		return
	elif [ -e "$HELPER" ]; then
		echo "$HELPER belongs to another installation, and stays: mount(8) starts that one."
	elif ! { mkdir -p "${HELPER%/*}" && ln -sf "$prefix/sbin/mount.coordfs" "$HELPER"; }; then
		echo "Without $HELPER, mount(8) and /etc/fstab cannot start coordd. All else works."
	fi
}

install_release() {
	remove_unused_releases
	mkdir -p "$home"
	touch "$list"
	before=$(cat "$list")
	files >>"$list" # first, so that --remove also clears up after an interrupted run
	files | grep "^lib/coordfs/$RELEASE/" | put
	stage bin/coordd
	"$prefix/bin/coordd.new" --version >/dev/null || die "coordd does not run here, so no program was replaced"
	{
		files | grep -v -e "^lib/coordfs/$RELEASE/" -e '^bin/'
		files | grep '^bin/'
	} | put
	files >"$list.new"
	grep -v '^lib/coordfs/.*/' "$list" | grep -v -x -F -f "$list.new" | remove_listed
	mv -f "$list.new" "$list"
	! is_root || link_helper
	reload_systemd
	echo "coordfs ${RELEASE%-*} is installed under $prefix."
	if [ -z "$before" ]; then
		echo "Next: '$prefix/bin/coordctl init' on the first machine, and the command that it prints on the others."
	else
		echo "A running node or client goes on with the old program until: $prefix/bin/coordctl restart"
	fi
}

# --- remove -------------------------------------------------------------------------------------

remove_release() {
	users=$(users_of "$home")
	[ -z "$users" ] || die "coordfs is running (pid $users). Stop it first: 'systemctl disable --now coordd', or without" \
		"systemd 'umount /mnt/coord'. To take a node out of its cluster for good: 'coordctl leave'"
	if is_root && [ "$(readlink "$HELPER")" = "$prefix/sbin/mount.coordfs" ]; then
		rm "$HELPER"
	fi
	for mount in /mnt/coord /mnt/coord-*; do
		! is_root || "$prefix/bin/coordd" --unprotect "$mount" || true # an interrupted installation has no coordd
	done
	remove_listed <"$list"
	rm -r "$home"
	reload_systemd
	echo "coordfs is removed from $prefix. Settings and data stay in /etc/coordfs and /var/lib/coordfs."
}

# --- main ---------------------------------------------------------------------------------------

here=$(dirname "$(readlink -f "$0")")
prefix=/usr/local
[ -f "$here/SHA256SUMS" ] || [ ! -f "$here/installed" ] || prefix=${here%/lib/coordfs}
action=install
while [ $# != 0 ]; do
	case $1 in
	--remove) action=remove ;;
	--prefix=*) prefix=${1#*=} ;;
	--prefix)
		prefix=${2:-}
		[ $# = 1 ] || shift
		;;
	-h | --help) usage && exit ;;
	*) usage >&2 && exit 2 ;;
	esac
	shift
done
case $prefix in
/*) ;;
*) die "--prefix needs an absolute path" ;;
esac
existing=$prefix
until [ -e "$existing" ]; do
	existing=$(dirname "$existing")
done
prefix=$(readlink -f "$existing")/${prefix#"$existing"} # as /proc shows it
prefix=$(printf '%s\n' "$prefix" | sed 's|//*|/|g; s|/$||')
case $prefix in
"" | *[!A-Za-z0-9/._+-]* | */./* | */../* | */. | */..)
	die "--prefix needs a directory such as /opt/coordfs, with only letters, digits and . _ + - in its path"
	;;
esac
home=$prefix/lib/coordfs
list=$home/installed

if [ "$action" = install ]; then
	check_machine
	[ "$prefix" != "$here" ] || die "--prefix needs another directory than that of the archive"
else
	[ -f "$list" ] || die "this script has installed nothing under $prefix: name the directory with --prefix"
fi
if [ ! -d "$existing" ] || [ ! -w "$existing" ]; then
	die "cannot write to $existing: run this as root, or choose another directory with --prefix"
fi
"${action}_release"
