# shellcheck shell=bash
# days.sh - the days of week.sh. A day stands between `morning` and `evening`, works after any other day, and is in one of the lists at the end.
# shellcheck disable=SC2016,SC2034,SC2154 # the shells of the machines expand their commands; variables of week.sh

leading_server() { at 1 coordctl members | sed -n 's/.* leader  *n\(.\):7101 .*/\1/p' | grep .; }

# --- accidents ----------------------------------------------------------------------------------

a_machine_reboots() {
	local machine
	machine=$(one_of "${MOUNTED[@]}")
	morning "$machine"
	reboot_machine "$machine"
	evening
}

is_past() { [ "$SECONDS" -ge "$1" ]; }

# outage SERVER SECONDS: the server loses its power. The others say so, and still do all the work after that time.
outage() {
	local end=$((SECONDS + $2)) i
	local -a others
	read -r -a others <<<"${MOUNTED[*]/$1/}"

	power_off "$1"
	for i in "${others[@]}"; do
		wait_until 30 members_are "$i" "$1"
		expect_status 1 run "$i" checks
	done
	wait_until 30 prometheus_has 'up{job="coordfs"} == 0' instance "n$1:8081"
	wait_until $(($2 + 1)) is_past "$end"
	finish_jobs "$today" "${others[0]}"
	work_goes_on "${others[@]}"
	wait_until 30 problems_are "${others[0]}" member_dead
}

# The outage outlasts the leases of coordctl.
the_leading_server_is_dead_for_a_while() {
	local server
	server=$(leading_server)
	morning "$server"
	outage "$server" 15
	power_on "$server"
	evening
}

# The outage outlasts --worry-after, and the delays of the alerts.
a_server_is_dead_for_minutes() {
	local server
	server=$(one_of "${SERVERS[@]}")
	morning "$server"
	outage "$server" 150
	wait_until 60 prometheus_has 'ALERTS{alertstate="firing", problem!="no_exit_status"}' alertname "CoordfsMemberDead CoordfsNodeDown"
	power_on "$server"
	evening
}

# A shell that sits in the tree keeps the old mount alive, so no watcher hears of an unmount.
stop_coordd_in_use() { # MACHINE
	local before
	at "$1" systemd-run --unit shell --service-type exec --working-directory /mnt/coord/cache sleep infinity
	before=$(at "$1" systemctl show -P NRestarts holder@1)
	at "$1" systemctl stop coordd
	wait_until 30 has_restarted "$1" holder@1 "$before"
	expect_equal inactive "$(at "$1" systemctl show -P ActiveState coordd)" "coordd, after a service has started again"
	at "$1" systemctl start coordd
}

coordd_stops_while_the_tree_is_in_use() {
	local server
	server=$(one_of "${SERVERS[@]}")
	morning "$server" "$MONITOR"
	on_each stop_coordd_in_use "$server" "$MONITOR"
	evening
	at "$server" systemctl stop shell
	at "$MONITOR" systemctl stop shell
}

# Each app keeps its last good limit meanwhile. Nobody puts the instances back: they register again.
directories_of_values_are_removed_and_put_back() {
	local machine limit
	machine=$(one_of "${MOUNTED[@]}")
	morning
	limit=$(at "$machine" cat /etc/app/limit)
	at "$machine" sh -ec 'tar -C /mnt/coord/cache -cf app.tar app; rm -r /mnt/coord/cache/app'
	wait_until 10 at "$machine" rm -r /mnt/coord/cache/web # fails if an instance is back before the directory is gone
	all_have loaded "$limit" "${MOUNTED[@]}"
	at "$machine" tar -C /mnt/coord/cache -xf app.tar
	all_have loaded "$limit conf$limit" "${MOUNTED[@]}"
	evening
}

values_that_were_removed_by_mistake_come_back_from_a_backup() {
	local server limit
	server=$(one_of "${SERVERS[@]}")
	morning
	limit=$(at "$server" cat /etc/app/limit)
	at "$server" sh -c 'find /mnt/coord/cache/app -type f -exec sync {} +'
	at "$server" coordctl queue push --delay 30d --unique ann reminders 'call Ann'
	run "$server" backup
	at "$(one_of "${CLIENTS[@]}")" rm -r /mnt/coord/cache/app /mnt/coord/queues/reminders
	all_have loaded "$limit" "${MOUNTED[@]}"
	run "$server" backup-check
	run "$server" backup-copy
	run "$server" backup-queue
	[[ $(at "$server" coordctl queue delayed reminders) == *"call Ann"* ]]
	at "$server" coordctl queue delete reminders
	all_have loaded "$limit conf$limit" "${MOUNTED[@]}"
	evening
}

a_wrong_setting_is_found_and_undone() {
	local server client limit good
	server=$(one_of "${SERVERS[@]}")
	client=$(one_of "${CLIENTS[@]}")
	morning
	limit=$(at "$server" cat /etc/app/limit)
	at "$server" sh -c 'find /mnt/coord/cache/app -type f -exec sync {} +'
	run "$server" history-keep
	good=$(next_moment "$server")
	at "$client" coordctl put --replace app/limit $((limit + 1))
	all_have loaded "$((limit + 1)) .*" "${MOUNTED[@]}"
	at "$server" coordctl history app/limit | grep " root  *$(hosts_of "$client") .* replaced "
	run_with_moment "$server" history-undo "$good" | grep -E '^replaced +app/limit$'
	all_have loaded "$limit conf$limit" "${MOUNTED[@]}"
	at "$client" rm -r /mnt/coord/cache/app
	all_have loaded "$limit" "${MOUNTED[@]}"
	run_with_moment "$server" history-undo "$good"
	all_have loaded "$limit conf$limit" "${MOUNTED[@]}"
	evening
}

# By default, systemd gives up after five starts.
a_server_cannot_start_for_a_while() {
	local server
	server=$(one_of "${SERVERS[@]}")
	morning "$server"
	at "$server" mv /etc/coordfs/secret /etc/coordfs/away
	reboot_machine "$server"
	wait_until 30 has_restarted "$server" coordd 6
	expect_equal 0 "$(at "$server" systemctl show -P StartLimitIntervalUSec coordd)" "the limit for starts"
	at "$server" mv /etc/coordfs/away /etc/coordfs/secret
	evening
}

# The socket goes with the directory, so coordctl on that server may lose its leases.
a_data_directory_is_moved_away_and_put_back() {
	local server
	server=$(one_of "${SERVERS[@]}")
	morning "$server"
	at "$server" mv /var/lib/coordfs /var/lib/away
	wait_until 30 at $((server % 3 + 1)) grep dir_removed /mnt/coord/status/problems
	at "$server" mv -T /var/lib/away /var/lib/coordfs
	evening
}

# --- procedures of the guide --------------------------------------------------------------------

all_servers_reboot_one_at_a_time() {
	morning "${SERVERS[@]}"
	reboot_one_at_a_time
	evening
}

a_machine_is_replaced() {
	local output
	morning 3
	discard_machine 3
	wait_until 30 members_are 1 3
	run 1 replace-remove
	new_machine 3
	output=$(run 2 add-node)
	join_server 3 "$output"
	all_become_ready
	open_http_port 3
	equip_server 3
	equip_mounted 3
	evening
}

clients_know() { # ADDRESS
	local i
	for i in "${CLIENTS[@]}"; do
		wait_until 30 at "$i" sh -c "tail -n 1 /var/lib/coordfs/servers | grep -F $1"
	done
}

# gets_its_name_back SERVER ADDRESS: the other days know the servers as n1 to n3.
gets_its_name_back() {
	at "$1" systemctl stop coordd
	at $(($1 % 3 + 1)) coordctl members move "$2" "n$1:7101"
	at "$1" systemctl start coordd
	all_become_ready
}

number_of() { at "$1" cat /mnt/coord/status/raft | jq -e .id; } # SERVER

# The new machine takes the place of the old one in the network, but the server listens only at a second address, n4.
a_server_moves_to_another_machine() {
	local i number
	morning 3
	number=$(number_of 3)
	run 3 move-stop
	at 3 mv server.tar /shared/
	discard_machine 3
	new_machine 3
	ip -n "$(host 3)" addr replace "$NET.44/24" dev eth0
	for i in "${MOUNTED[@]}"; do
		at "$i" sh -c "echo $NET.44 n4 >>/etc/hosts"
	done
	run 1 move-member
	at 3 mv /shared/server.tar .
	run 3 move-start
	all_become_ready
	expect_equal "$number" "$(number_of 3)" "the number of the server"
	clients_know n4:7101
	gets_its_name_back 3 n4
	equip_server 3
	equip_mounted 3
	evening
}

# On the servers, the old names lead nowhere until the cluster works again.
all_servers_are_renumbered() {
	local i commands
	morning "${MACHINES[@]}"
	commands=$(block renumber | sed "s/192\.0\.2/$NET/; s/move 3 /move $(number_of 3) /")
	for i in "${SERVERS[@]}"; do
		at "$i" sh -ec "systemctl stop coordd; rm -f /var/lib/coordfs/address.*; sed -i.old 's/^$NET\.\([123]\) /$NET.20\1 /' /etc/hosts"
		ip -n "$(host "$i")" addr replace "$NET.1$i/24" dev eth0
	done
	for i in "${SERVERS[@]}"; do
		at "$i" systemctl start coordd
	done
	for i in "${SERVERS[@]}"; do
		at "$i" bash -ec "$commands"
	done
	all_become_ready
	for i in "${CLIENTS[@]}"; do
		at "$i" bash -ec "$(block renumber-client | sed "s/192\.0\.2/$NET/g")"
	done
	clients_know "$NET.13:7101"
	for i in "${SERVERS[@]}"; do
		at "$i" mv /etc/hosts.old /etc/hosts
	done
	for i in "${SERVERS[@]}"; do
		gets_its_name_back "$i" "$NET.1$i"
	done
	clients_know n3:7101
	for i in "${CLIENTS[@]}"; do
		at "$i" sh -ec 'coordctl join --client n1,n2,n3 "$(cat /etc/coordfs/client-token)"'
	done
	evening
}

runs_installed_coordd() { at "$1" sh -c 'test "/proc/$(cat /var/lib/coordfs/coordd.pid)/exe" -ef /usr/bin/coordd'; } # MACHINE

# The new package has the same programs under a higher version, since the guide may use what the last release lacks.
# cluster/upgrade.sh mixes two releases.
all_machines_are_upgraded() {
	local leader i
	dpkg-deb -R "$shared"/coordfs_*.deb "$work/next"
	sed -i 's/^Version: .*/&.1/' "$work/next/DEBIAN/control"
	rm "$shared"/coordfs_*.deb
	dpkg-deb -Z none -b "$work/next" "$shared"
	morning
	run 1 backup
	leader=$(leading_server)
	for i in "${CLIENTS[@]}" $((leader % 3 + 1)) $(((leader + 1) % 3 + 1)) "$leader"; do
		copy_package "$i"
		[ "$i" -gt 3 ] || wait_until 60 run "$i" ready
		run "$i" upgrade
		expect_equal "$(dpkg-deb -f "$shared"/coordfs_*.deb Version)" "$(at "$i" dpkg-query -W -f '${Version}' coordfs)" "the version"
		runs_installed_coordd "$i"
	done
	evening
	for i in "${MOUNTED[@]}"; do
		at "$i" systemctl try-restart "${SERVICES[@]}" 'coordfs-cron@*'
	done
	all_is_well
}

# ci_step PROXY BLOCK JOB: a step of a CI job, with the environment of that machine's services.
ci_step() {
	save "$1" "$2" step
	at "$1" systemd-run -q --service-type=oneshot --same-dir -E "CI_JOB_ID=$3" bash -e step
}

# Under the deploy lock, new commands for two cron jobs reach the servers one by one, while one of these jobs runs.
a_release_is_deployed() {
	local i
	morning
	touch "$shared/slow-dump"
	start_dump 1
	sed -i 's/pg_dump -Z 6/pg_dump -Z 9/; s|tick $COORDFS_TIME|&; touch /shared/new-tick|' "$work/crontab"
	printf '#!/bin/sh\necho "$CI_JOB_ID" >>/shared/deployed\n' | write 7 deploy.sh 755
	ci_step 6 deploy-first 41
	expect_failure ci_step 7 deploy-step 42
	for i in $(shuffled "${SERVERS[@]}"); do
		ci_step 7 deploy-step 41
		deploy_crontab "$i"
		wait_until 70 test -e "$shared/new-tick" # so a job is due while the servers differ
	done
	run 5 change
	all_have loaded ".* limit = 200" "${MOUNTED[@]}"
	expect_status 1 at 1 flock -n /mnt/coord/locks/deploy true
	ci_step 6 deploy-last 41
	at 1 flock -n /mnt/coord/locks/deploy true
	expect_equal "41 41 41" "$(xargs <"$shared/deployed")" "the CI jobs that have deployed"
	calls_are pg_dump . 1
	rm "$shared/slow-dump"
	wait_until 30 dump_is_over 1
	evening
	grep -e '-Z 9' "$shared/pg_dump"
}

refuses() { # SERVER TOKEN
	[ "$(at 6 curl -s -m 10 -o /dev/null -w '%{http_code}' --cacert /etc/coordfs/ca.pem --oauth2-bearer "$2" "https://n$1:8081/nodes")" = 401 ]
}

no_client_has_an_old_token() { at "$1" coordctl --json token list | jq -e '[.tokens[] | select(.old) | .hosts] | unique == [[]]'; } # SERVER

the_tokens_are_replaced() {
	local server old join i
	server=$(one_of "${SERVERS[@]}")
	morning
	old=$(cat "$work/token")
	run "$server" http-token-replace | tail -n 1 >"$work/token"
	on_each hand_out_token "${PROXIES[@]}"
	run "$server" http-token-revoke-old
	for i in "${SERVERS[@]}"; do
		wait_until 10 refuses "$i" "$old"
	done
	join=$(run "$server" client-token-replace | tail -n 1)
	for i in "${CLIENTS[@]}"; do
		at "$i" sh -c "$join"
		run_said "$i" guide/access.md 'coordctl restart'
	done
	wait_until 10 no_client_has_an_old_token "$server"
	run "$server" client-token-revoke-old
	evening
}

# --- the end: these days give up the installation, so they have no evening --------------------------

# Each client is in the cluster of n1, and so does not get a lock that is held there.
clients_respect() { # LOCK
	local i
	at 1 coordctl lock acquire --lease "$1" --ttl 1h "$1"
	at 1 coordctl put "$1" held
	for i in "${CLIENTS[@]}"; do
		wait_until 60 at "$i" grep held "/mnt/coord/cache/$1"
		expect_status 1 at "$i" flock -n "/mnt/coord/locks/$1" true
	done
}

# n2 and n3 are a majority of the old cluster. For a while, a client reaches only them.
lost_servers_return_after_a_restore() {
	local join i
	power_off 2
	power_off 3
	run 1 loss-stop
	for i in "${CLIENTS[@]}"; do
		run "$i" loss-clients
	done
	run 1 loss-backup
	run 1 loss-restore
	join=$(run 1 loss-token | grep '^coordctl join')
	for i in "${CLIENTS[@]}"; do
		at "$i" sh -c "${join/n1:7101/n1:7101,n2:7101,n3:7101}" # as if new servers had the old names
	done
	power_on 2
	power_on 3
	wait_until 60 at 2 coordctl put old-cluster works
	cut_off 1
	reboot_machine 5
	wait_until 60 at 5 sh -c 'journalctl -q -u coordd | grep "n[23]:7101 refuses the token"'
	expect_failure at 5 flock -n /mnt/coord/locks/restored true
	join_again 1
	clients_respect restored
}

# The clients run on, and get only the new token.
the_cluster_is_set_up_anew() {
	local join i
	power_off 2
	power_off 3
	at 1 rm -rf /var/lib/coordfs.old
	run 1 loss-stop
	run 1 init
	join=$(run 1 client-token | tail -n 1)
	for i in "${CLIENTS[@]}"; do
		at "$i" sh -c "$join"
	done
	clients_respect anew
}

SHORT_DAYS=(the_leading_server_is_dead_for_a_while coordd_stops_while_the_tree_is_in_use the_tokens_are_replaced)
OTHER_DAYS=(
	a_machine_reboots a_server_is_dead_for_minutes directories_of_values_are_removed_and_put_back a_data_directory_is_moved_away_and_put_back
	all_servers_reboot_one_at_a_time a_machine_is_replaced all_machines_are_upgraded a_release_is_deployed
	values_that_were_removed_by_mistake_come_back_from_a_backup a_server_cannot_start_for_a_while
	a_server_moves_to_another_machine all_servers_are_renumbered a_wrong_setting_is_found_and_undone
)
LAST_DAYS=(lost_servers_return_after_a_restore the_cluster_is_set_up_anew)
