#!/bin/sh
# server.sh - starts a server in its pod, NAME-1 to NAME-$SERVERS. Arguments are passed on to coordd.
#
# A server with an empty volume either founds the cluster with the others, or joins it. The client token tells which: the
# first server stores it in a Secret as soon as the cluster works. So servers that lose their volumes never found a
# second, empty cluster, even if they reach no other server. Nor do they with RESTORE=true.
#
# The address of a server is the name of its pod. In that pod, /etc/hosts resolves it. In all others it is the name of a
# Service, whose address outlives the pod.
set -eu

DIR=/var/lib/coordfs/node
SECRET=/etc/coordfs/secret
TOKEN=/etc/coordfs-clients/token
self=$(hostname)
name=${self%-*}

founders() { seq "$SERVERS" | sed "s/.*/&=$name-&:7101/" | paste -s -d ,; }

healthy_server() {
	for i in $(seq "$SERVERS"); do
		if [ "$name-$i" != "$self" ] && curl -fs -m 2 --noproxy '*' -o /dev/null "http://$name-$i:8081/healthz"; then
			echo "$name-$i"
			return
		fi
	done
	return 1
}

# The names of both Services and of the pod, as the pods of any namespace may write them.
http_names() {
	domain=$(sed -n "s/.*\s$self\.$name\.\(\S*\).*/\1/p" /etc/hosts | head -n 1) # NAMESPACE.svc.CLUSTER
	for host in "$name" "$self" "$self.$name"; do
		echo "$host,$host.${domain%%.*},$host.${domain%%.*}.svc,$host.$domain"
	done | paste -s -d ,
}

await_file() {
	until [ -e "$1" ]; do
		echo "waiting for the kubelet to show the key '${1##*/}' of the Secret in $1" >&2
		sleep 1
	done
}

store_client_token() {
	until command=$(coordctl --socket $DIR/http.sock token --client 2>/dev/null); do
		sleep 0.5
	done
	sh "${0%/*}/secret.sh" "$name-token" <<-END
		token ${command##* }
	END
}

await_file $SECRET
# During an upgrade, a container with the image of 0.4.0 may start again with this script.
if coordd --help | grep -q -e --http-names; then
	set -- --http-names "$(http_names)" "$@"
	if [ -n "${METRICS_TOKEN:-}" ]; then
		await_file "$METRICS_TOKEN"
		set -- --http-metrics-token "$METRICS_TOKEN" "$@"
	fi
fi
while :; do
	if [ -e $DIR/identity ]; then
		set -- --listen 0.0.0.0:7101 "$@"
		break
	elif other=$(healthy_server); then
		set -- --join "$other:7101" --replace --listen "$self:7101" "$@"
		break
	elif [ ! -e $TOKEN ] && [ "${RESTORE:-}" != true ]; then
		set -- --id "${self##*-}" --peers "$(founders)" --listen 0.0.0.0:7101 "$@"
		break
	fi
	echo "the volume is empty: waiting for a majority of the other servers, to join them, or for a restore" >&2
	sleep 2
done
if [ "$self" = "$name-1" ] && [ ! -e $TOKEN ]; then
	(store_client_token &)
fi
exec coordd --supervise --dir $DIR --secret-file $SECRET --http 0.0.0.0:8081 --http-token /etc/coordfs/http-token "$@"
