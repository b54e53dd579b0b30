# shellcheck shell=bash
# welcome.sh - what `up` prints at its end: the nodes, and commands to paste. Sourced by mount-cluster.sh.
# shellcheck disable=SC2154 # settings of mount-cluster.sh

quoted() { printf %q "$1"; }

# sudo_to UID: prints the words that run a command as this user.
sudo_to() {
	if [ "$1" = 0 ]; then
		echo "sudo "
	else
		echo "sudo -u $(quoted "$(id -nu "$1" 2>/dev/null || echo "#$1")") "
	fi
}

# What a printed command begins with. After sudo, it is pasted by another user than the one who owns the cluster.
if [ "${SUDO_UID:-$EUID}" = "$EUID" ] || [ "$SUDO_UID" = 0 ]; then
	AS_OWNER=""
else
	AS_OWNER=$(sudo_to "$EUID")
fi

this_script() {
	if [[ $0 == */* ]] || [ ! -e "$0" ]; then
		quoted "$0"
	else
		quoted "./$0"
	fi
}

# own_command ARGUMENT...: prints a call of this script for this cluster, which works in the present directory.
own_command() {
	local where=""

	[ "$opt_dir" = ./cluster ] || where=" --dir $(quoted "$opt_dir")"
	say "$AS_OWNER$(this_script)${*:+ $*}$where"
}

# coordctl_command N: prints the words that run coordctl at node N.
coordctl_command() {
	local coordctl

	coordctl=$(find_coordctl)
	say "$AS_OWNER$(quoted "${coordctl/#"$PWD"\//./}") --socket $(quoted "$opt_dir/node$1/http.sock")"
}

welcome_with_mounts() {
	local i first second

	first=$(quoted "$opt_dir/mnt1")
	second=$(quoted "$opt_dir/mnt$((nodes > 1 ? 2 : 1))")
	if [ "$nodes" = 1 ]; then
		say "One node is up:"
	else
		say "$nodes nodes are up, all of them show the same tree:"
	fi
	for ((i = 1; i <= nodes; i++)); do
		say "  $opt_dir/mnt$i  http://$(http_address "$i")/"
	done
	case $clients in
	0) ;;
	1) say "A client has the tree at $opt_dir/mntc1" ;;
	*) say "$clients clients have the tree at $opt_dir/mntc1 to mntc$clients" ;;
	esac
	cat <<-TEXT

		Try next, in two terminals:
		  ${AS_OWNER}flock $first/locks/build sh -c 'echo mine; sleep 5'
		  ${AS_OWNER}flock $second/locks/build echo 'mine now'
		and look at:
		  ${AS_OWNER}jq . $first/status/locks
	TEXT
}

welcome_without_mounts() {
	local first second

	first=$(coordctl_command 1)
	second=$(coordctl_command $((nodes > 1 ? 2 : 1)))
	if [ "$nodes" = 1 ]; then
		say "One node is up, without a mount."
	else
		say "$nodes nodes are up, without mounts."
	fi
	[ "$clients" = 0 ] || say "The first client has its socket at $opt_dir/nodec1/http.sock"
	cat <<-TEXT
		The dashboard is at http://$(http_address 1)/ (a container shares it if started with --network host).

		Try next a lock, a job and a value:
		  $first lock run build -- echo mine
		  $first queue push jobs paint
		  $second queue pop jobs
		  echo 100 | $first put limit
		  $second get limit
		and look at:
		  $first status
	TEXT
}

welcome() {
	if $mounts; then
		welcome_with_mounts
	else
		welcome_without_mounts
	fi
	say "  $(own_command status)"
	say "  $(own_command demo)"
	say "  $(own_command --help)"
}
