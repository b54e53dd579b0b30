#!/usr/bin/env bash
# equal_settings.sh - servers report each setting in which they differ, and no difference in spelling.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

port=$(free_port)
SECRET="the-secret-of-all-servers"
A=127.0.0.1:$((port + 8)) B=127.0.0.1:$((port + 9)) # no Redis runs there, and none is needed
CI="work the-token-of-the-builds name=ci"
SOON="read the-token-without-a-name expires=$((EPOCHSECONDS + 86400))"

save() { (umask 077 && printf '%s\n' "${@:2}" >"$work/next") && mv "$work/next" "$work/$1"; } # FILE LINE...

start() { # NODE OPTION...
	"$COORDFS_COORDD" --dir "$work/n$1" --id "$1" --peers "1=127.0.0.1:$port,2=127.0.0.1:$((port + 1)),3=127.0.0.1:$((port + 2))" \
		--secret-file "$work/secret$1" --http "127.0.0.1:$((port + 15 + $1))" --http-token "$work/tokens$1" "${@:2}" &
	process[n$1]=$!
}

stop() { kill "${process[n$1]}" && wait "${process[n$1]}"; } # NODE

each_difference_is_reported_with_its_machines_until_it_ends() {
	local option node

	save secret1 $SECRET
	save secret2 '# a comment' $SECRET
	save secret3 $SECRET the-former-secret-was-left-here
	save tokens1 "$CI lock:locks/a read:cache/" "$SOON"
	save tokens2 "$SOON" '# a comment' "$CI read:cache/ lock:locks/a"
	save tokens3 "$CI lock:locks/a write:cache/" "$SOON"
	start 1 --store-quota 1G --store "redis://one:the-first-password@$A,$B"
	start 2 --store-quota 1024M --store "redis://two:the-second-password@$B,$A"
	start 3 --store "redis://$A"
	wait_until 60 reports "$work/n3" settings_differ setting
	for option in http-token secret-file store store-quota; do
		appears "$work/n1" settings_differ "setting --$option: differs between the servers: one on node 1, node 2; another on node 3$"
	done
	appears "$work/n1" token_expires 'token \(unnamed\): expires in .*: then its requests are refused'
	report_on "$work/n1" problems >"$work/report"
	expect_failure grep -E -e 'http-[0-9a-f]{12}' -e -password@ "$work/report"
	stop 3
	save secret3 $SECRET
	start 3 --store-quota 1G --store "redis://$A,$B"
	wait_until 20 report_on "$work/n3" version # from now on it handles SIGTERM
	for node in 1 2 3; do
		save tokens$node "$CI"
	done
	goes "$work/n1" settings_differ
	goes "$work/n1" token_expires
	for node in 1 2 3; do
		stop $node
	done
}

run_cases each_difference_is_reported_with_its_machines_until_it_ends
