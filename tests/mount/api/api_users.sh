#!/usr/bin/env bash
# api_users.sh - every user may use the node's socket, with the rights that the user has on the mount.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/api.sh
. "$(dirname "$0")/../../lib/api.sh"

[ "$(id -u)" = 0 ] || skip_all "needs root, to be another user"
mkdir -p "$cluster"
mkdir -m 700 "$cluster/node1" # as coordd makes it
cluster_up 1 --ttl $((5 * SLOW))s
chmod a+x "$work" "$cluster"
cp "$BUILD/coordctl" "$work/"

# Users without accounts. Only Ann is in the group 4000, as a supplementary one.
as() { # USER COMMAND...
	case $1 in
	root) "${@:2}" ;;
	ann) setpriv --reuid 4001 --regid 4101 --groups 3999,4000 "${@:2}" ;;
	bob) setpriv --reuid 4002 --regid 4102 --clear-groups "${@:2}" ;;
	nobody) setpriv --reuid 65534 --regid 65534 --clear-groups "${@:2}" ;;
	esac
}

ask() { # USER PATH [BODY]: prints the body, and then the status
	as "$1" curl -s -m $((30 * SLOW)) -w '%{http_code}\n' --unix-socket "$cluster/node1/http.sock" "http://node$2" ${3:+-d "$3"}
}

# may yes|no USER PATH BODY [COMMAND]: the user may make this request, or not, and the same holds for COMMAND in the mount.
may() {
	local answer said=no
	answer=$(ask "$2" "$3" "$4")
	expect_equal "$([ "$1" = yes ] && echo 200 || echo 403)" "${answer: -3}" "status of $3 $4 for $2: $answer"
	if [ -n "${5:-}" ]; then
		(cd "$(mnt 1)" && as "$2" timeout $((5 * SLOW)) sh -c "$5") && said=yes
		expect_equal "$1" "$said" "with files: $5"
	fi
}

owner_is() { expect_equal "$1" "$(stat -c '%u:%g %a' "$(mnt 1)/$2")" "owner and mode of $2"; }

share() { chown root:4000 "$2" && chmod "$1" "$2"; } # MODE FILE

the_socket_is_all_that_others_reach_in_the_directory() {
	local file
	expect_failure as ann ls "$cluster/node1"
	for file in "$cluster"/node1/*; do
		case $file in
		*/http.sock | */coordd.log) ;; # mount-cluster.sh makes the log
		*) expect_failure as ann test -r "$file" ;;
		esac
	done
	# Other tests have nodes too, which coordctl then lists.
	as ann "$work/coordctl" status >"$work/found" 2>&1 || grep -F "  $cluster/node1/http.sock" "$work/found"
	as ann "$work/coordctl" --socket "$cluster/node1/http.sock" lock run anns -- true
}

queues_follow_their_modes() {
	printf '1\n2\n3\n' >"$(queue 1 team)"
	share 660 "$(queue 1 team)"
	may yes ann /queue/push '{"queue_name":"team","message":"x"}' 'echo x >>queues/team'
	may no bob /queue/push '{"queue_name":"team","message":"x"}' 'echo x >>queues/team'
	may yes ann /queue/push '{"queue_name":"team@dead","message":"x"}' 'echo x >>queues/team@dead'
	may no bob /queue/push '{"queue_name":"team@dead","message":"x"}' 'echo x >>queues/team@dead'
	may yes ann /queue/peek '{"queue_name":"team"}' 'cat queues/team@peek'
	may no bob /queue/peek '{"queue_name":"team"}' 'cat queues/team@peek'
	may yes ann /queue/pop '{"queue_name":"team"}' 'head -n1 queues/team'
	may no bob /queue/pop '{"queue_name":"team"}' 'head -n1 queues/team'
	may no bob /queue/pop '{"queue_name":"team@dead"}' 'head -n1 queues/team@dead'
	may yes ann /queue/set '{"queue_name":"team","max_depth":0}' 'setfattr -n user.coordfs.max_depth -v 0 queues/team'
	may no bob /queue/set '{"queue_name":"team","max_depth":0}' 'setfattr -n user.coordfs.max_depth -v 0 queues/team'
	may yes bob /queue/push '{"queue_name":"bobs","message":"x"}'
	owner_is "4002:4102 644" queues/bobs
	may yes bob /queue/set '{"queue_name":"set","max_depth":9}'
	owner_is "4002:4102 644" queues/set
}

values_follow_their_modes() {
	local v
	v=$(mnt 1)/cache
	mkdir "$v/team" "$v/sticky"
	share 2770 "$v/team"
	share 1777 "$v/sticky"
	(umask 0 && echo x >"$v/team/roots" && echo x >"$v/sticky/roots" && echo x >"$v/all-but-the-team")
	share 606 "$v/all-but-the-team"
	may yes ann /cache/write '{"key":"team/sub/new","value":"1"}' 'echo x >cache/team/new'
	owner_is "4001:4000 2755" cache/team/sub
	owner_is "4001:4000 644" cache/team/sub/new
	may yes ann /cache/add '{"key":"team/sub/new"}'
	may no bob /cache/read '{"key":"team/sub/new"}' 'cat cache/team/sub/new'
	may no bob /cache/write '{"key":"team/bobs","value":"x"}' 'echo x >cache/team/bobs'
	may no ann /cache/read '{"key":"all-but-the-team"}' 'cat cache/all-but-the-team'
	may yes bob /cache/read '{"key":"all-but-the-team"}' 'cat cache/all-but-the-team'
	may yes ann /cache/write '{"key":"team/roots","value":"x","ttl":600}' 'setfattr -n user.coordfs.ttl -v 600 cache/team/roots'
	may no ann /cache/write '{"key":"sticky/roots","value":"x","ttl":600}' 'setfattr -n user.coordfs.ttl -v 600 cache/sticky/roots'
	may no ann /cache/write '{"key":"team/roots","value":"x","mode":"0600"}' 'chmod 600 cache/team/roots'
	may yes ann /cache/replace '{"key":"team/roots","value":"y"}'
	owner_is "0:4000 666" cache/team/roots
	may no ann /cache/replace '{"key":"sticky/roots","value":"y"}' 'echo y >cache/sticky/new && mv cache/sticky/new cache/sticky/roots'
	may yes ann /cache/commit '{"write":[{"key":"team/roots","value":"y"}]}'
	owner_is "0:4000 666" cache/team/roots
	may no ann /cache/commit '{"write":[{"key":"team/roots","value":"y","mode":"0600"}]}'
	may no ann /cache/commit '{"write":[{"key":"sticky/roots","value":"y"}]}'
	may no ann /cache/commit '{"write":[{"key":"team","type":"directory","mode":"0700"}]}' 'chmod 700 cache/team'
	may no ann /cache/commit '{"write":[{"key":"team/given","value":"y","uid":0}]}'
	may no ann /cache/commit '{"write":[{"key":"team/given","value":"y","mode":"4755"}]}'
	may yes root /cache/commit '{"write":[{"key":"team/given","value":"y","uid":4002,"gid":4102,"mode":"0600"}]}'
	owner_is "4002:4102 600" cache/team/given
	may no ann /cache/commit '{"write":[{"key":"team/given","value":"z"}]}' 'echo z >cache/team/given'
	chmod 644 "$v/team/roots"
	may no ann /cache/replace '{"key":"team/roots","value":"z"}' 'echo z >cache/team/roots'
	may yes bob /cache/write '{"key":"fixed","value":"x","mode":"0444"}'
	owner_is "4002:4102 444" cache/fixed
	may no bob /cache/write '{"key":"fixed","value":"y"}' 'echo y >cache/fixed'
}

# Bob knows all that the command knows, but does not descend from the holder.
a_command_writes_its_lock_as_another_user() {
	local runner
	local -a variables
	cd "$work"
	# shellcheck disable=SC2016 # the inner shell expands it
	./coordctl --socket "$cluster/node1/http.sock" lock run dropped -- setpriv --reuid 4002 --regid 4102 --clear-groups \
		sh -c '"$0" lock write a:80 && env | grep ^COORDFS_LOCK && echo written && exec sleep 600' "$work/coordctl" >variables &
	runner=$!
	wait_until 10 grep -x written variables
	mapfile -t variables < <(grep ^COORDFS variables)
	expect_status 125 as bob env "${variables[@]}" "$work/coordctl" lock write b:80
	expect_equal a:80 "$(cat "$(lock 1 dropped)")" "the value of the lock"
	kill "$runner"
	expect_status 143 wait "$runner"
}

locks_follow_their_modes() {
	flock "$(lock 1 team)" chmod 660 "$(lock 1 team)"
	share 660 "$(lock 1 team)"
	may no bob /lock/acquire '{"lock_id":"team","client_id":"b"}' 'flock -n locks/team true'
	may yes ann /lock/acquire '{"lock_id":"team","client_id":"a","type":"shared"}' 'flock -s -n locks/team true'
	expect_equal 4001 "$(lock_report 1 team | jq '.holders[0].uid')" "user of the holder"
}

others_are_refused() { # ID OF THE MESSAGE
	local path
	may no bob /lock/acquire '{"lock_id":"mine","client_id":"anns"}'
	may no bob /lock/acquire '{"lock_id":"other","client_id":"anns"}'
	may no bob /lock/renew '{"client_id":"anns","ttl":0.1}'
	may no bob /lock/release '{"lock_id":"mine","client_id":"anns"}'
	for path in renew nack ack; do
		may no bob /queue/$path "{\"queue_name\":\"open\",\"id\":\"$1\"}"
	done
	answers 403 .error api 1 /lock/renew -d '{"client_id":"nobodys"}' # any user can be at the port
	may yes nobody /lock/renew '{"client_id":"nobodys"}'
	may yes ann /lock/renew '{"client_id":"anns"}'
	may yes ann /queue/renew "{\"queue_name\":\"open\",\"id\":\"$1\"}"
}

knows_ann() (may yes ann /lock/renew '{"client_id":"anns"}')

no_user_acts_for_another() {
	local id
	(umask 0 && echo job >"$(queue 1 open)")
	may yes ann /lock/acquire '{"lock_id":"mine","client_id":"anns","ttl":600}'
	may yes nobody /lock/acquire '{"lock_id":"nobodys","client_id":"nobodys","ttl":600}'
	id=$(ask ann /queue/pop '{"queue_name":"open","ttl":600}' | head -n 1 | jq -r .id)
	others_are_refused "$id"
	wait_until 20 "$work/coordctl" --socket "$cluster/node1/http.sock" restart
	others_are_refused "$id"
	mc kill 1
	mc start 1
	wait_until 10 knows_ann
	others_are_refused "$id"
	may yes root /lock/release '{"lock_id":"mine","client_id":"anns"}'

	may yes bob /queue/push '{"queue_name":"open","message":"first","id":"same"}'
	may yes ann /queue/push '{"queue_name":"open","message":"second","id":"same"}'
	grep -x second "$(queue 1 open)@peek"
}

administration_stays_with_root() {
	may no ann /lock/break '{"lock_id":"team"}'
	may no ann /members '{"op":"remove","id":1}'
	may no ann /restart '{}'
	may no ann /salvage '{}'
	may no ann /backup ''
	may yes ann /lock/status '' 'cat status/locks'
	may yes root /lock/break '{"lock_id":"team"}'
}

run_cases \
	the_socket_is_all_that_others_reach_in_the_directory \
	queues_follow_their_modes \
	values_follow_their_modes \
	a_command_writes_its_lock_as_another_user \
	locks_follow_their_modes \
	no_user_acts_for_another \
	administration_stays_with_root
