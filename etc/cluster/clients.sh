# shellcheck shell=bash
# clients.sh - the client mounts of the cluster: c1, c2 and so on. Sourced by mount-cluster.sh.
# shellcheck disable=SC2154 # settings of mount-cluster.sh

is_client() { [[ $1 == c* ]]; }

# client_names FIRST: prints the names of the clients from this number on.
client_names() { seq -f 'c%.0f' "$1" "$clients"; }

# Makes the token that all clients share, unless there is one.
make_client_token() {
	local through command

	[ ! -s "$dir/client-token" ] || return 0
	through=$(ready_node)
	command=$(ask "$through" token --client) || die "node $through makes no token for clients"
	(
		umask 077
		say "${command##* }" >"$dir/client-token.new"
	)
	mv "$dir/client-token.new" "$dir/client-token"
}

client_start() { # NAME
	local i servers=""

	make_client_token
	for ((i = 1; i <= nodes; i++)); do
		servers+=${servers:+,}$(address "$i")
	done
	launch "$1" --connect "$servers" --client-token "$dir/client-token"
}

clients_stop_above() { # COUNT
	# shellcheck disable=SC2046 # a word for each name
	nodes_stop $(client_names $(($1 + 1)))
}

# Gives the cluster the number of clients that --clients asks for, and waits until all are ready.
clients_up() {
	local i

	clients_stop_above "${opt_clients:-$clients}"
	clients=${opt_clients:-$clients}
	config_save
	for i in $(client_names 1); do
		node_repair "$i"
	done
	# shellcheck disable=SC2046 # a word for each name
	await_ready is_ready $(client_names 1)
}
