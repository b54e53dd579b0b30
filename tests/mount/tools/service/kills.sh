# shellcheck shell=bash
# kills.sh SOURCE BUILD TTL - kills coordd twenty times under a real systemd, while services hold locks. service.sh runs
# this as the first process of a machine: namespaces of its own. Exit status 77: systemd cannot run there.

ip link set lo up
mount -t tmpfs none /run
mount -t tmpfs none /dev/shm
mount -t cgroup2 none /sys/fs/cgroup || exit 77
export HOME=/run/home XDG_RUNTIME_DIR=/run/user/0 SYSTEMD_UNIT_PATH=/run/units
mkdir -p /run/{systemd/system,user/0,units,home,etc}
(umask 077 && head -c 32 /dev/urandom | base64 >/run/etc/secret)
echo "COORDD_OPTIONS=--id 1 --peers 1=127.0.0.1:7101 --ttl $3 --election-timeout 50ms --heartbeat 10ms" >/run/etc/options
: >/run/etc/client
trap 'cat /run/coordd.log' EXIT

# unit NAME: writes a unit that needs no other part of a system.
unit() { sed 's/^\[Unit\]/&\nDefaultDependencies=no/' >"/run/units/$1"; }

ctl() { systemctl --user "$@"; }

# The limits need capabilities that a container may lack.
sed "/network-online/d; /^LimitNOFILE/d; /^OOMScoreAdjust/d; s|@bindir@|$2|; s|/var/lib/coordfs|/run/node|
	s|/mnt/coord|/run/tree|; s|/etc/coordfs|/run/etc|g; s|^\[Service\]|&\nStandardOutput=append:/run/coordd.log|" \
	"$1/etc/coordd.service.in" | unit coordd.service
for needs in Requires Wants; do
	{
		python3 "$1/tests/lib/manual.py" show images.service | sed "/^ExecStart=/d; /^\[Install\]/,\$d; s/^After=\(.*\)/&\n$needs=\1/"
		echo "ExecStart=/usr/bin/flock /run/tree/locks/$needs sleep infinity"
	} | unit $needs.service
done
echo '[Unit]' | unit default.target
/lib/systemd/systemd --user --log-target=console &
until ctl show-environment >/dev/null 2>&1; do
	kill -0 $! || exit 77
	sleep 0.05
done

ctl start Requires Wants
until [ "$(jq '[.locks[].n_holders] | add' /run/tree/status/locks)" = 2 ]; do sleep 0.05; done
before=$(ctl show -P MainPID coordd Requires Wants)
for _ in {1..20}; do
	kill -KILL "$(cat /run/node/coordd.pid)"
	flock /run/tree/locks/other true # the next coordd answers
done
ctl reload coordd
[ "$(grep -c 'WARN supervisor.restart' /run/coordd.log)" = 20 ]
[ "$(ctl show -P MainPID coordd Requires Wants)" = "$before" ]
for needs in Requires Wants; do
	[ "$(flock -n /run/tree/locks/$needs true || echo $?)" = 1 ]
done
[ "$(pgrep -c -x coordd-guard)" = 1 ]

ctl stop Wants coordd
[ "$(ctl show -P Result coordd)" = success ]
if pgrep coordd || mkdir /run/tree/locks; then
	exit 1
fi
