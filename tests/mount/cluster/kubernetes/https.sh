# shellcheck shell=bash
# https.sh - cases of kubernetes.sh for the HTTP API of its release, as a pod of another namespace uses it. The servers keep the
# certificate of the last case, so those that follow join and take backups with it.
# shellcheck disable=SC2154,SC2034 # variables of cluster.sh and chart.sh; the list is for kubernetes.sh

give_caller() { kubectl exec -i caller -- sh -c "umask 077; cat >/tmp/$2" <"$work/$1"; } # FILE NAME

in_caller() { kubectl exec caller -- sh -ec "cd /tmp; $1"; } # SCRIPT

# call PATH BODY
call() { in_caller "curl -fsS --cacert ca.pem -H \"Authorization: Bearer \$(cat token)\" https://coordfs.coordfs.svc:8081$1 -d '$2'"; }

lease_has_its_lock() { call /lock/renew '{"lease_id": "caller"}' | grep -F '"over-https"'; }

https_works_at_the_names_of_the_services() {
	local name

	idle_pod default caller
	documented 'coordctl ca'
	documented base64decode
	give_caller ca.pem ca.pem
	give_caller token token
	in_caller "$(manual_command 'coordctl --url')" | grep coordfs-3:7101
	for name in coordfs.coordfs{,.svc,.svc.cluster.local} coordfs-2.coordfs coordfs-3.coordfs.coordfs.svc; do
		in_caller "curl -fsS --cacert ca.pem https://$name:8081/healthz"
	done
	k exec -i coordfs-1 -- curl -fsS --cacert /dev/stdin https://coordfs:8081/healthz <"$work/ca.pem"
	call /lock/acquire '{"lock_id": "over-https", "lease_id": "caller", "ttl": "2h"}'
}

prometheus_gets_a_token_that_only_reads_and_a_lease_outlives_the_upgrade() {
	add_kind PodMonitor
	add_kind PrometheusRule
	eventually 30 documented podMonitor.enabled "$LIMIT"
	eventually 180 is_rolled_out 3
	scrape http
	eventually 60 lease_has_its_lock
	nothing_was_lost
}

the_servers_take_a_certificate_of_the_administrator() {
	local -a new=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90)

	"${new[@]}" -subj /CN=authority -keyout "$work/ca.key" -out "$work/ca.crt"
	"${new[@]}" -subj /CN=coordfs -keyout "$work/tls.key" -out "$work/tls.crt" -CA "$work/ca.crt" -CAkey "$work/ca.key" \
		-addext subjectAltName=DNS:coordfs.coordfs.svc -addext basicConstraints=CA:FALSE
	documented 'create secret generic coordfs-tls'
	eventually 30 documented servers.tlsSecret "$LIMIT"
	eventually 180 is_rolled_out 3
	give_caller ca.crt ca.pem
	eventually 60 in_caller "$(manual_command 'coordctl --url')"
	eventually 60 lease_has_its_lock
	in_caller 'curl -sS http://coordfs-1.coordfs:8081/metrics' | grep not_encrypted
	scrape https
	nothing_was_lost
	kubectl delete pod caller "$LIMIT"
}

HTTPS=(https_works_at_the_names_of_the_services prometheus_gets_a_token_that_only_reads_and_a_lease_outlives_the_upgrade
	the_servers_take_a_certificate_of_the_administrator)
