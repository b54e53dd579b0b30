# shellcheck shell=bash
# clients.sh - runs each client mount of a test as a machine of its own behind a firewall.
#
# Source it right after cluster.sh: it starts the test again in a network namespace. The nodes listen on 127.0.0.1 there,
# as always. Each start of a client gets a new network namespace with a new address, which accepts no connection, and a
# host name: worker1 for c1. Add clients with clients_up, and use them as c1, c2 and so on wherever a node can stand.
# shellcheck disable=SC2154 # variables of cluster.sh

BRIDGE=10.255.255.254

if [ -z "${COORDFS_NETWORK_OF:-}" ]; then
	[ "$(id -u)" = 0 ] || skip_all "network namespaces need root"
	unshare -n sh -ec 'ip link add type veth; iptables -A INPUT -p tcp --syn -j DROP' 2>"$work/net.log" ||
		skip_all "no network namespaces with a firewall here: $(tail -n 1 "$work/net.log")"
	cleanup
	COORDFS_NETWORK_OF=$$ exec unshare -n "$0" "$@"
fi

ip link set lo up
ip link add br0 address 02:00:00:00:00:01 type bridge # else the address changes with its ports
ip addr add "$BRIDGE/8" dev br0
ip link set br0 up
echo 1 >/proc/sys/net/ipv4/conf/br0/route_localnet

# This script stands for coordd. The client's end of the cable is eth0, the other end vPID. Descriptor 7 is the
# network of the test.
mkdir "$work/bin"
ln -s "$BUILD/coordctl" "$work/bin/"
cat >"$work/bin/coordd" <<-SCRIPT
	#!/bin/bash -e
	[[ " \$* " == *" --connect "* ]] || exec "$COORDFS_COORDD" "\$@"
	[ -e /proc/self/fd/7 ] || exec unshare -n -u "\$0" "\$@" 7</proc/self/ns/net
	hostname "worker\${2##*nodec}"
	ip link add eth0 type veth peer name v\$\$ netns $$
	nsenter --net=/proc/self/fd/7 ip link set v\$\$ master br0 up
	echo 1 >/proc/sys/net/ipv4/conf/eth0/route_localnet
	ip addr add 10.\$((\$\$ >> 16)).\$((\$\$ >> 8 & 255)).\$((\$\$ & 255))/8 dev eth0
	ip link set eth0 up
	ip route add 127.0.0.1 via $BRIDGE
	iptables -A INPUT -p tcp --syn -j DROP
	exec "$COORDFS_COORDD" "\$@" 7<&-
SCRIPT
chmod +x "$work/bin/coordd"

clients_up() { mc up --coordd "$work/bin/coordd" --clients "$1"; } # COUNT

# unplug CLIENT, plug_in CLIENT: while the cable is out, packets are lost, and no connection is reset.
unplug() { ip link set "v$(node_pid "$1")" nomaster; }

plug_in() { ip link set "v$(node_pid "$1")" master br0; }
