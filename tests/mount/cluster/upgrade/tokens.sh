# shellcheck shell=bash
# tokens.sh - the holders of a token from a file, which restart_mounted.sh adds to the load of leased.sh.
# shellcheck disable=SC2154 # variables of cluster.sh

APP_TOKEN="work the-secret-token-of-app name=app lock:locks/app- write:queues/app- write:cache/app-"
OTHER_TOKEN="work the-secret-token-of-other name=other"

write_secret() { # FILE LINE...
	(umask 077 && printf '%s\n' "${@:2}" >"$1.new")
	mv "$1.new" "$1"
}

write_token_files() {
	write_secret "$work/http-tokens" "$APP_TOKEN" "$OTHER_TOKEN"
	write_secret "$work/app.token" the-secret-token-of-app
}

as_app() { "$work/coordctl" --url "$(url "$1")" --token-file "$work/app.token" "${@:2}"; } # SERVER ARGUMENT...

# app_in_background WHO SERVER ARGUMENT...: the program knows only this server, and so has to outlast its restart.
app_in_background() {
	"$work/coordctl" --url "$(url "$2")" --token-file "$work/app.token" "${@:3}" -- sh stay "$1" &
	process[$1]=$!
	wait_until 20 grep -x "$1" begun
}

ask_as() { api "$2" "$3" -H "Authorization: Bearer the-secret-token-of-$1" "${@:4}"; } # WHO SERVER PATH [CURL-OPTION...]

begin_token_holders() { # SERVER...
	local i
	for i; do
		as_app "$i" lock acquire --lease "app$i" --ttl 1h "app-acquired$i"
		as_app "$i" queue push "app-$i" job
		app_in_background "app-lock$i" "$i" lock run --ttl "$LEASE_S" "app-$i"
		app_in_background "app-worker$i" "$i" queue run --ttl "$LEASE_S" -1 "app-$i"
		app_in_background "app-value$i" "$i" value run --ttl "$LEASE_S" "app-$i" up
	done
}

token_holds_all() { # SERVER...
	local i
	for i; do
		as_app "$i" lock renew --lease "app$i" "app-acquired$i"
		answers 200 '.granted == false' ask_as other "$i" /lock/acquire -d "{\"lock_id\":\"app-acquired$i\",\"lease_id\":\"app$i\"}"
		expect_failure as_app "$i" put beyond-its-rules value
		expect_status 1 flock -n "$(lock "$i" "app-$i")" true
		expect_equal up "$(as_app "$i" get "app-$i")" "the token's value at $i"
		expect_equal 1 "$(queue_attribute "$i" "app-$i" inflight)" "the token's jobs in flight at $i"
	done
}

refuses_the_old_token() { [ "$(ask_as app "$1" /version -o /dev/null)" = 401 ]; } # SERVER

# As docs/reference/access.md says. The holders, which still run the old coordctl, follow their file.
# The clients have the same file of tokens, and do not learn of the new token.
token_moves_into_the_cluster() { # SERVER...
	local i token
	token=$(ctl 1 --json token --http --name app --replace | jq -er .token)
	write_secret "$work/app.token" "$token"
	write_secret "$work/http-tokens" "$OTHER_TOKEN"
	for i; do
		wait_until 20 refuses_the_old_token "$i"
	done
}

token_holders_end_well() { # SERVER...
	local i
	for i; do
		wait "${process[app-lock$i]}"
		wait "${process[app-worker$i]}"
		wait "${process[app-value$i]}"
		as_app "$i" queue wait -w $((10 * SLOW)) "app-$i"
	done
}
