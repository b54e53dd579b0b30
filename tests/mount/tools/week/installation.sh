# shellcheck shell=bash
# installation.sh - builds the installation of week.sh.
#
#   n1 n2 n3        servers, with the services of lib/services.sh, a holder of an flock, the cluster's crontab and nightly backups
#   w1 w2           clients, with the same services and holder. w1 runs Prometheus
#   nginx haproxy   no tree, but a proxy, through which a worker and several holders of locks work. One holder has a list of URLs instead
# shellcheck disable=SC2016,SC2034,SC2154 # the shells of the machines expand their commands; variables of week.sh

SERVERS=(1 2 3)
CLIENTS=(4 5)
PROXIES=(6 7)
MONITOR=4
MOUNTED=("${SERVERS[@]}" "${CLIENTS[@]}")
MACHINES=("${MOUNTED[@]}" "${PROXIES[@]}")
PROXY_URLS=([6]=https://nginx/coordfs https://haproxy)
REMOTE_HOLDERS=(holder@{1..5} holder@urls)

# on_each FUNCTION MACHINE...: calls the function for all these machines at once.
on_each() {
	local i pid
	local -a pids=()
	for i in "${@:2}"; do
		"$1" "$i" &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do
		wait "$pid"
	done
}

copy_package() { at "$1" sh -c 'rm -f coordfs_*.deb && cp /shared/coordfs_*.deb .'; } # MACHINE

new_machine() { # MACHINE
	boot "$1"
	wait_until 60 has_booted "$1"
	copy_package "$1"
	run "$1" install-package
}

deploy_crontab() { # SERVER
	write "$1" crontab <"$work/crontab"
	run "$1" cron-deploy
}

equip_mounted() { # MACHINE
	install_services "$1"
	unit "$1" holder@ 'ExecStart=flock /mnt/coord/locks/holder-%H-%i sleep infinity'
	at "$1" systemctl enable --now holder@1
}

equip_server() { # SERVER
	stand_in "$1" pg_dump 'while [ -e /shared/slow-dump ]; do sleep 1; done'
	stand_in "$1" fetch-orders
	stand_in "$1" tick
	stand_in "$1" mail 'cat >>/shared/mail'
	at "$1" mkdir /srv/backup
	deploy_crontab "$1"
	run_said "$1" guide/cron.md 'systemctl enable --now coordfs-cron@root'
	run "$1" backup
	save "$1" nightly /etc/cron.d/coordfs
}

# A new file takes the place of the old one, so that no program reads half a token.
hand_out_token() { # PROXY
	write "$1" /etc/coordfs/new 600 <"$work/token"
	at "$1" mv /etc/coordfs/new /etc/coordfs/token
}

equip_proxy() { # PROXY
	local name=${HOSTS[$1]}

	at 1 coordctl ca | write "$1" /etc/coordfs/ca.pem
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj "/CN=$name" -addext "subjectAltName=DNS:$name" \
		-keyout "$work/$name.key" | write "$1" /etc/coordfs/proxy.pem
	write "$1" /etc/coordfs/proxy.pem.key 600 <"$work/$name.key"
	case $name in
	nginx) save "$1" nginx /etc/nginx/conf.d/coordfs.conf ;;
	haproxy) block haproxy | at "$1" tee -a /etc/haproxy/haproxy.cfg ;;
	esac
	hand_out_token "$1"
	printf '%s\n' '[Manager]' "DefaultEnvironment=COORDFS_URL=${PROXY_URLS[$1]} COORDFS_CA=/etc/coordfs/proxy.pem COORDFS_TOKEN_FILE=/etc/coordfs/token" |
		write "$1" /etc/systemd/system.conf.d/coordfs.conf
	install_worker "$1"
	unit "$1" holder@ 'ExecStart=coordctl lock run holder-%H-%i -- sleep infinity'
	printf '%s\n' '[Service]' 'Environment=COORDFS_URL=https://n1:8081,https://n2:8081,https://n3:8081 COORDFS_CA=/etc/coordfs/ca.pem' |
		write "$1" /etc/systemd/system/holder@urls.service.d/urls.conf
	at "$1" systemctl enable --now "$name"
	at "$1" systemctl enable --now images "${REMOTE_HOLDERS[@]}"
}

# The guide's two blocks each begin the list of jobs. The short intervals save time.
equip_monitor() {
	local file
	run 1 prometheus-token | tail -n 1 | at $MONITOR install -o prometheus -m 600 /dev/stdin /etc/prometheus/coordfs-token
	run 1 prometheus-files
	for file in coordfs-alerts.yml coordfs-ca.pem; do
		at 1 cat $file | write $MONITOR /etc/prometheus/$file
	done
	{
		echo 'global: {scrape_interval: 3s, evaluation_interval: 3s}'
		block prometheus-scrape
		block prometheus | sed 1d
	} | write $MONITOR /etc/prometheus/prometheus.yml
	# Series from before a restart of Prometheus count for this long: 20 scrapes, as with its defaults.
	echo 'ARGS=--query.lookback-delta=1m' | write $MONITOR /etc/default/prometheus
	save $MONITOR bound-lines /etc/systemd/system/prometheus.service.d/coordfs.conf
	at $MONITOR systemctl enable --now prometheus
}

# --- cases --------------------------------------------------------------------------------------

# The machines reach no mirror, so the system gets what the package depends on.
a_package_and_a_system_are_made() {
	make_package &
	if [ -d "$root" ]; then
		wait $!
	else
		make_system systemd-sysv,cron,tzdata,curl,nginx,haproxy,prometheus
		wait $!
		in_root apt-get satisfy -y --no-install-recommends "$(dpkg-deb -f "$work"/downloads/coordfs_*.deb Depends)"
		in_root systemctl disable nginx haproxy prometheus
		in_root sh -c 'rm -r /var/lib/apt/lists/* /etc/systemd/system/timers.target.wants' # both would only take time
	fi
	install -D -t "$shared" "$work"/downloads/coordfs_*.deb
}

three_servers_and_two_clients_make_a_cluster() {
	local i join
	net_up "${#MACHINES[@]}" || skip "no network namespaces here"
	on_each new_machine "${MACHINES[@]}"
	start_cluster
	for i in "${SERVERS[@]}"; do
		open_http_port "$i"
	done
	join=$(run 1 client-token | tail -n 1)
	for i in "${CLIENTS[@]}"; do
		at "$i" sh -c "$join"
	done
}

# The guide's cron jobs are rarely due, so one for each minute joins them.
the_services_are_installed() {
	prepare_services
	{ block mail && block jobs && printf '%s\n' '# name: tick' '* * * * * tick $COORDFS_TIME'; } >"$work/crontab"
	touch "$shared/tick"
	run 1 http-token | tail -n 1 >"$work/token"
	on_each equip_server "${SERVERS[@]}"
	equip_monitor
	on_each equip_mounted "${MOUNTED[@]}"
	on_each equip_proxy "${PROXIES[@]}"
}

INSTALLATION=(a_package_and_a_system_are_made three_servers_and_two_clients_make_a_cluster the_services_are_installed)
