#!/usr/bin/env bash
# certificates.sh - each client of the https port gets a certificate that it can verify.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"

cluster_up 2
https=127.0.0.1:$((port + 16))

verifies() { # AUTHORITY [OPTION OF openssl s_client...]
	openssl s_client -connect "$https" -CAfile "$1" -verify_return_error -verify_ip 127.0.0.1 "${@:2}" </dev/null
}

a_client_without_ed25519_verifies_the_node_by_the_authority_for_browsers() {
	cmp "$cluster"/node{1,2}/browser-authority.pem
	verifies "$cluster/node2/browser-authority.pem" -sigalgs ecdsa_secp256r1_sha256:rsa_pss_rsae_sha256
}

# Also if it prefers ECDSA, as OpenSSL does.
a_client_with_ed25519_verifies_the_node_by_the_authority_of_the_cluster() {
	verifies "$cluster/node2/authority.pem"
}

# The date that means "never", which a time_t of 32 bits need not hold.
certificates_do_not_expire() {
	verifies "$cluster/node1/authority.pem" | openssl x509 -noout -enddate | grep 'Dec 31 23:59:59 9999'
}

# The option stands for the click of a user on the warning.
chromium_opens_the_port() {
	command -v chromium || skip "no chromium"
	timeout $((60 * SLOW)) chromium --headless --no-sandbox --disable-gpu --disable-background-networking \
		--host-resolver-rules='MAP * ~NOTFOUND, EXCLUDE 127.0.0.1' --user-data-dir="$work/chromium" \
		--ignore-certificate-errors --dump-dom "https://$https/healthz" >"$work/page" 2>/dev/null
	grep -F "$(curl -s "http://$https/healthz" | head -c 5)" "$work/page"
}

run_cases \
	a_client_without_ed25519_verifies_the_node_by_the_authority_for_browsers \
	a_client_with_ed25519_verifies_the_node_by_the_authority_of_the_cluster \
	certificates_do_not_expire \
	chromium_opens_the_port
