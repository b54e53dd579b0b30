# shellcheck shell=bash
# watchers.sh - verbs for the mount tests in which programs watch values. Source it after cluster.sh.
# shellcheck disable=SC2154 # variables of cluster.sh

# change HOW FILE TEXT: HOW is rewrite, mv or rm.
change() {
	case $1 in
	rewrite) echo "$3" >"$2" ;;
	mv) echo "$3" >"$2.new" && mv "$2.new" "$2" ;;
	rm) rm "$2" ;;
	esac
}

# recipe NAME [TREE]: prints the block of the manual that begins with ```LANGUAGE NAME, with TREE in the place of /mnt/coord.
recipe() { python3 "$SOURCE/tests/lib/manual.py" show "$1" | sed "s|/mnt/coord|${2:-&}|g"; }

# A command that runs its arguments in a new mount namespace, in which the directory $1 is bound at /mnt/coord. Other tests' mounts
# are not kept alive there, and the command dies with the case.
# shellcheck disable=SC2016,SC2034 # the inner shell expands it; for the tests
WITH_TREE=(setpriv --pdeathsig KILL unshare -m sh -ec 'findmnt -rn -t fuse.coordfs -o TARGET | grep -v -F "$0/" | xargs -r umount -lc || true
	mount -t tmpfs tmpfs /mnt && mkdir /mnt/coord && mount --rbind "$1" /mnt/coord && shift && exec "$@"' "$work")

need_namespaces() { "${WITH_TREE[@]}" "$work" unshare -pf --mount-proc true || skip "no namespaces here"; }
