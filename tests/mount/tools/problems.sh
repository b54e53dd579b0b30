#!/usr/bin/env bash
# problems.sh - causes problems on one machine, sees them in the status and the metrics of another one, mends them, and sees them go.
#
# Tests that cause a problem anyway, such as those of Redis and of damage, make the same checks. The first case fails if a row of
# the table has none.

if [ "$(id -u)" = 0 ] && [ "${COORDFS_MOUNT_NAMESPACE:-}" = "" ]; then
	COORDFS_MOUNT_NAMESPACE=1 exec unshare --mount "$0" "$@"
fi

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/ctl.sh
. "$SOURCE/tests/lib/ctl.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

[ "$(id -u)" = 0 ] || skip_all "mounting file systems needs root"

certify() { # MACHINE DAYS
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days "$2" -subj /CN=node -keyout "$work/$1.key" \
		-out "$work/$1.pem" 2>/dev/null
}

# Each machine gets files of its own.
mkdir "$work/bin"
ln -s "$BUILD/coordctl" "$work/bin/"
cat >"$work/bin/coordd" <<-SCRIPT
	#!/bin/bash
	own=$work/\${2##*/node}
	[ -e "\$own.pem" ] || exec "$COORDFS_COORDD" "\$@"
	exec "$COORDFS_COORDD" "\$@" --http-cert "\$own.pem" --http-key "\$own.key" --secret-file "\$own.secret"
SCRIPT
chmod +x "$work/bin/coordd"
export COORDFS_COORDD=$work/bin/coordd

# The page of the manual is made from the table. health_test.c has the two problems that a mount test cannot cause:
# they need 15 million locks, and a newer release.
each_problem_appears_and_goes_in_a_test() {
	local problem file problems
	# shellcheck disable=SC2016 # the quotes of Markdown
	problems=$(sed -n 's/^| `\([a-z_]*\)` |.*/\1/p' "$SOURCE/docs/reference/problems.md" | grep -v -x -e lock_table -e unknown)
	for problem in $problems; do
		file=$(grep -r -l -E "^\s*appears \S+ $problem " "$SOURCE/tests/mount") || fail "no test causes $problem"
		xargs -d '\n' grep -l -E "^\s*goes \S+ $problem\$" <<<"$file" || fail "no test sees $problem go"
	done
}

a_certificate_that_expires() {
	certify 2 3
	appears 1 certificate_expires 'credentials: on node 2, .*--http-cert expires in [23] days'
	appears c1 certificate_expires 'credentials: on node 2, '
	certify 2 90
	goes 1 certificate_expires
	goes c1 certificate_expires
}

files_that_are_refused() {
	echo nonsense >"$work/2.pem"
	: >"$work/2.secret"
	appears 1 credentials_refused 'credentials: on node 2, .*certificate of the HTTP API'
	appears 1 secret_refused 'credentials: on node 2, .*secret'
	certify 2 90
	cat "$cluster/secret" >"$work/2.secret"
	goes 1 credentials_refused
	goes 1 secret_refused
}

# First neither side accepts the other one. Then node 2 does, but speaks with the wrong secret.
a_secret_that_only_one_node_has() {
	local also
	for also in /dev/null "$cluster/secret"; do
		cat - "$also" <<<the-secret-of-node-2-alone >"$work/2.secret"
		appears 1 secret_refused 'credentials: on node 2, .*node [13] has another secret'
		expect_status 125 ctl_on 2 restart 2>"$work/said"
		grep 'Give all nodes the same secret file' "$work/said"
		cat "$cluster/secret" >"$work/2.secret"
		goes 1 secret_refused
	done
}

a_token_that_expires() {
	ctl_on 2 token --client --name later --ttl 30d
	ctl_on 2 token --client --name soon --ttl 3d
	appears 1 token_expires 'token soon: expires in [23] days'
	ctl_on 2 token --client --name over --ttl 1s
	appears 1 token_expires 'token over: has expired: its clients are refused'
	ctl_on 2 token --http --name web --ttl 3d
	appears 1 token_expires 'token web: expires in'
	follow_advice 1 token_expires 'token --client'
	follow_advice 1 token_expires 'token --http'
	follow_advice 1 token_expires 'token revoke'
	goes 1 token_expires
}

# The guard of a client, whose server passes the problem on.
a_guard_that_cannot_start() {
	local pid limit
	pid=$(node_pid c1)
	limit=$(prlimit --pid "$pid" --nofile --noheadings -o SOFT)
	prlimit --pid "$pid" --nofile=3:
	kill -KILL "$(guards c1)"
	appears 1 no_guard 'machine: on .*, the guard cannot be started.*Too many open files'
	appears 2 no_descriptors 'machine: on .*too many open files'
	prlimit --pid "$pid" --nofile="$((limit)):"
	goes 1 no_guard
	goes 2 no_descriptors
	becomes_well 1
}

# All three nodes have the same problem.
a_quota_that_is_reached() {
	head -c 950000 /dev/zero | ctl_on 2 queue push --whole big
	appears 1 quota 'store: on node 1, node [23] and node [23], .*--store-quota'
	rm "$(queue 2 big)"
	goes 1 quota
}

finished_jobs_that_would_fill_the_store() {
	local first
	ctl queue set --keep-results 1d finished
	first=$(push_id finished first)
	seq 4000 >"$(queue 1 finished)"
	cat "$(queue 1 finished@batch@drain)" >/dev/null
	appears 1 results_dropped 'queue finished: its oldest finished jobs were dropped'
	expect_status 125 ctl queue wait --results finished "$first" 2>"$work/said"
	grep 'its result was dropped' "$work/said"
	seq 10000 | ctl put beside
	rm "$(value 1 beside)"
	ctl queue delete finished
	goes 1 results_dropped
	becomes_well 1
}

queues_and_locks_that_wait() {
	echo job >"$(queue 2 unread)"
	echo job >"$(queue 2 paused)"
	ctl queue pause paused
	ctl queue set failing --max-deliveries 1
	echo job >"$(queue 2 failing)"
	echo job >"$(queue 2 long)"
	ctl_on 2 queue run -n failing -- false || true # it reports the failure
	ctl_on 2 queue run -n long -- sh -c "until [ -e '$work/go' ] || [ ! -d '$work' ]; do sleep 0.1; done" &
	hold holder 2 wanted
	grab waiter 3 wanted
	appears 1 queue_stuck 'queue unread: nobody reads it'
	appears 1 queue_paused 'queue paused: paused for'
	appears 1 dead_letters 'dead letters failing: 1 message has failed'
	appears 1 long_job 'job long: a worker on node 2'
	appears 1 lock_wait 'lock wanted: 1 program waits.* node 2 has had it'
	follow_advice 1 dead_letters 'queue dead' | grep job
	follow_advice 1 lock_wait 'lock list' | grep wanted
	follow_advice 1 queue_stuck 'queue set'
	ctl queue set --timeout 1h long
	goes 1 long_job
	touch "$work/go"
	drop holder
	ctl queue resume paused
	cat "$(queue 3 unread@drain)" "$(queue 3 paused@drain)" "$(queue 3 failing@dead@drain)"
	goes 1 queue_stuck
	goes 1 queue_paused
	goes 1 dead_letters
	goes 1 lock_wait
	becomes_well 1
}

# The first worker reads the queue as a file.
# Checks J36.
a_queue_whose_jobs_all_fail() {
	# shellcheck disable=SC2016 # the inner shell expands it
	local worker='exec <"$0"; read -r job; exit 3'
	ctl queue set --backoff 1h deployed
	seq 2 >"$(queue 2 deployed)"
	expect_status 3 bash -c "$worker" "$(queue 2 deployed)"
	expect_status 1 ctl_on 2 queue run -1 -w $((10 * SLOW)) deployed -- sh -c 'printf "no \033[31mdatabase\n" >&2; exit 1'
	appears 1 queue_failing 'queue deployed: 2 failures and no success in .*; 2 jobs wait for a retry'
	status_on 1 | grep -E '^  Job [0-9]+ has failed last: .*exit status 1 on .*: no .*database' | grep -v $'\e'
	expect_no_output "reasons in the report" matching_lines database "$(mnt 1)/status/problems"
	follow_advice 1 queue_failing 'queue pause'
	goes 1 queue_failing
	ctl queue resume deployed
	appears 1 queue_failing 'queue deployed: '
	ctl queue push deployed good
	ctl queue run -1 deployed -- true
	goes 1 queue_failing
	ctl queue delete deployed
}

# The service starts the worker again and again. No job fails, and none is done.
# Checks J46.
a_worker_whose_program_is_missing() {
	seq 3 >"$(queue 2 images)"
	while [ ! -e "$work/resize" ] && [ -d "$work" ]; do
		ctl_on 2 queue run -n images -- "$work/resize" 2>/dev/null || sleep 0.5
	done &
	appears 1 queue_stuck 'queue images: its workers finish no job: 3 messages'
	wait_until 20 eval "status_on 1 | grep -E '^  Job [0-9]+ was given back last: exit status 127 on .*resize'"
	follow_advice 1 queue_stuck 'queue workers'
	ln -s /bin/true "$work/resize"
	wait $!
	ctl queue run -n images -- "$work/resize"
	goes 1 queue_stuck
	ctl queue delete images
}

a_lock_that_was_left_behind() {
	mkdir "$(lock 2 left)"
	ctl_on 3 lock run left true &
	appears 1 lock_wait 'lock left: 1 program waits'
	follow_advice 1 lock_wait 'lock break'
	wait $!
}

has_paused_queues() { [ "$(status_on 1 | grep -c ': paused for')" = "$1" ]; }

a_lock_on_a_value_whose_holder_hangs() {
	hold_value 2 invoices
	flock "$(mnt 3)/cache/invoices" true &
	appears 1 lock_wait 'lock cache/invoices: 1 program waits'
	follow_advice 1 lock_wait 'lock break cache/invoices'
	wait $!
}

advice_can_be_pasted() {
	# shellcheck disable=SC2016 # names that a shell must not expand
	local name names=(-n "it's  \"two\"" '$(false);*' $'line\nbreak\e[0m' größe)
	for name in "${names[@]}"; do
		echo job >"$(mnt 1)/queues/$name"
		ctl queue pause -- "$name"
	done
	wait_until 20 has_paused_queues "${#names[@]}"
	follow_advice 1 queue_paused 'queue resume'
	goes 1 queue_paused
	for name in "${names[@]}"; do
		expect_equal job "$(cat "$(mnt 1)/queues/$name@drain")"
	done
}

# A client has no bytes of values.
a_periodic_job_that_fails_or_stays_away() {
	local -x TZ
	TZ=$(noon_zone)
	in_new_dir
	expect_status 3 ctl_on 2 lock run --once-per month dump -- sh -c 'exit 3'
	appears 1 periodic_job 'periodic job once-per-month/dump: its last run failed'
	appears c1 periodic_job 'periodic job once-per-month/dump: its last run failed'
	report_on 1 metrics | grep -x 'coordfs_problem{problem="periodic_job",key="once-per-month/dump"} 1'
	ctl_on c1 lock run --once-per month dump -- sh "$work/stubborn" &
	appears 1 periodic_job 'periodic job once-per-month/dump: a successful run is overdue'
	touch go
	wait $!
	goes 1 periodic_job
	goes c1 periodic_job
	ctl_on 2 lock run --once-per 1s tick -- true
	appears 1 periodic_job 'periodic job once-per-1s/tick: a whole period has passed without a run'
	follow_advice 1 periodic_job 'lock runs' | grep tick
	follow_advice 1 periodic_job rm
	goes 1 periodic_job
}

a_disk_that_fills_and_fails_a_backup() {
	local free
	free=$(df --output=avail -B1M "$cluster/node3" | tail -n 1)
	fallocate -l $((free - 8))M "$cluster/node3/ballast"
	appears 1 disk_filling 'disk: on node 3, .*almost full: [0-9]+ MiB are free'
	expect_failure cp /dev/zero "$cluster/node3/rest"
	expect_failure ctl_on 3 backup "$work/backup"
	appears 1 snapshot_failed 'disk: on node 3, a snapshot does not fit'
	appears 1 backup_failed 'backup: on node 3, the last backup has failed'
	appears 1 disk_full 'disk: on node 3, .* is full'
	rm "$cluster/node3/ballast" "$cluster/node3/rest"
	goes 1 snapshot_failed
	reports 1 backup_failed 'backup: '
	follow_advice 1 backup_failed backup 3
	goes 1 backup_failed
	goes 1 disk_full
	goes 1 disk_filling
	becomes_well 1
}

a_backup_that_fails_at_its_destination() {
	local file
	mkdir "$work/full"
	mount -t tmpfs -o size=4K none "$work/full"
	expect_failure cp /dev/zero "$work/full/rest"
	for file in full/backup missing/backup; do
		expect_status 125 ctl_on 2 backup "$work/$file"
		appears 1 backup_failed 'backup: on node 2, .*not saved at its destination'
		ctl_on 2 backup "$work/backup"
		goes 1 backup_failed
	done
	umount "$work/full"
}

backup_time() { report_on "$1" metrics | sed -n 's/^coordfs_backup_last_success_timestamp_seconds //p' | grep .; } # NODE

backup_time_is() { [ "$(backup_time "$1")" = "$2" ]; } # NODE TIME

all_nodes_keep_the_time_of_the_last_backup() {
	local before saved node
	ctl_on 2 backup "$work/backup"
	before=$(backup_time 2)
	ctl_on 3 backup - >"$work/backup"
	saved=$(backup_time 3)
	jq -e -n "$before < $saved and $saved < now + 2 and $saved > now - 60 * $SLOW"
	expect_status 125 ctl_on 2 backup - >/dev/full # the node has delivered all of it, from a new snapshot
	for node in 2 3; do                            # the one has the time in its snapshot, the other in its log
		mc kill "$node"
		mc start "$node"
	done
	for node in 1 2 3; do
		wait_until 20 backup_time_is "$node" "$saved"
	done
}

completed() { report_on c1 metrics | sed -n 's/^coordfs_queue_completed_total{queue="counted"} //p'; }

has_completed() { [ "$(completed)" -ge "$1" ]; } # COUNT

completes_one_more() { ctl_on c1 queue push counted job && ctl_on c1 queue pop counted >>"$work/popped" && has_completed 1001; }

# Each server starts from a snapshot, and so counts from 0. No earlier case may restart a server: the client would move back to
# it some seconds later, and miss the jobs in between.
the_counters_of_a_client_outlast_its_server() {
	local node
	seq 1000 >"$(queue c1 counted)"
	cat "$(queue c1 counted@batch@drain)" >/dev/null
	wait_until 20 has_completed 1000
	for node in 1 2 3; do
		ctl_on "$node" backup "$work/backup"
		mc restart "$node"
	done
	wait_until 20 completes_one_more
	[ "$(completed)" -le $((1000 + $(wc -l <"$work/popped"))) ]
	ctl queue delete counted
}

# run_client [COMMAND...]: runs a further client by way of this command.
run_client() {
	mkdir -p "$work/client.mnt"
	exec "$@" "$BUILD/coordd" --dir "$work/client" --mount "$work/client.mnt" --connect "127.0.0.1:$port" \
		--client-token "$work/token" --http off
}

# In a pid namespace, /proc of the outer one is of no use to coordd.
a_kernel_that_hides_processes() {
	local problem
	! status_on 1 | grep "^! kernel" || skip "this kernel does so anyway"
	(umask 077 && ctl --json token --client --name further | jq -r .token >"$work/token")
	run_client unshare --pid --fork --kill-child=TERM "$TOOLS/mount_no_exit_statuses" 2>"$work/client.log" &
	appears 1 unseen_callers 'kernel: on .*cannot see a program in /proc'
	appears 1 no_descendants 'kernel: on .*cannot find the processes'
	appears 1 no_exit_status 'kernel: on .*cannot learn the exit status'
	grep -q fs.no_kcmp "$work/client.log" || fail "no warning of kcmp"
	advised_status_names 1 no_exit_status 'cannot learn the exit status' "$work/client"
	for problem in unseen_callers no_descendants; do
		expect_status 7 follow_advice 1 "$problem" 'lock run' "$work/client" "hidden -- flock -n -E 7 '$(lock 1 hidden)' true"
	done
	for problem in unseen_callers no_exit_status; do
		ctl queue set --max-deliveries 1 hidden
		ctl queue push hidden good bad
		follow_advice 1 "$problem" 'queue run' "$work/client" '-n -I {} hidden -- test {} = good' || [ $? = 1 ]
		wait_until 10 grep -x bad "$(queue 1 hidden)@dead@peek"
		expect_equal bad "$(cat "$(queue 1 hidden)"{,@dead}@peek)" "the jobs that are left"
		ctl queue delete hidden
	done
	kill "$(pgrep -P $!)"
	wait $!
}

# The nodes forget the problems of the former process after 10 seconds, so other cases come in between.
the_same_client_outside_the_namespace() {
	[ -e "$work/token" ] || skip "it has not run"
	run_client &
	wait_until 20 coordctl --socket "$work/client/http.sock" queue list
	goes 1 unseen_callers
	goes 1 no_descendants
	goes 1 no_exit_status
	kill $!
	wait $!
}

# shellcheck disable=SC2016 # for the inner shell
client_on() { run_client unshare --uts sh -c 'hostname "$0" && exec "$@"' "$1" & } # HOST

a_client_that_is_gone() {
	(umask 077 && ctl --json token --client --name going | jq -r .token >"$work/token")
	client_on worker7
	wait_until 20 coordctl --socket "$work/client/http.sock" lock run -n probe true
	kill $!
	wait $!
	appears 1 client_gone 'client worker7: has been gone for '
	client_on worker7
	wait_until 20 coordctl --socket "$work/client/http.sock" lock run -n probe true
	goes 1 client_gone
	kill $!
	wait $!
}

a_client_without_a_server() {
	local node command token
	token=$(ctl clients | awk 'NR == 2 { print $NF }')
	for node in 1 2 3; do
		mc kill "$node"
	done
	appears c1 no_server 'cluster: this client reaches no server'
	command=$(advised c1 no_server 'token list')
	mc up
	goes c1 no_server
	paste_on 1 "$command" | grep -wF "${token:?}"
}

a_clients_directory_is_refused_as_that_of_a_node() {
	mc stop c1
	expect_status 1 "$BUILD/coordd" --dir "$cluster/nodec1" --id 1 --peers "1=127.0.0.1:$((port + 8))" --http off \
		--secret-file "$cluster/secret" 2>"$work/said"
	grep 'nodec1 belongs to a client' "$work/said"
	[ ! -e "$cluster/nodec1/identity" ]
}

the_disk_is_left() {
	mc down
	logs_are_clean
	note_journals "$cluster"
	wait_until 5 umount "$cluster/node3"
}

# Three segments of the log, and the reserve: a node makes them after it has started.
has_its_files() { [ "$(du -sm "$cluster/node3" | cut -f1)" -ge 80 ]; }

mkdir -p "$cluster/node3"
mount -t tmpfs -o size=160M none "$cluster/node3"
ln -s "$work/node3.log" "$cluster/node3/coordd.log" # not on the disk that is full
(umask 077 && head -c 32 /dev/urandom | base64 | tee "$work/2.secret" >"$cluster/secret")
certify 2 90
cluster_up 3 --worry-after 1s --store-quota 1000000
mc up --clients 1 >>"$work/up.log" 2>&1
wait_until 30 has_its_files
run_cases \
	each_problem_appears_and_goes_in_a_test \
	a_kernel_that_hides_processes \
	a_certificate_that_expires \
	files_that_are_refused \
	a_secret_that_only_one_node_has \
	a_token_that_expires \
	a_guard_that_cannot_start \
	a_quota_that_is_reached \
	finished_jobs_that_would_fill_the_store \
	queues_and_locks_that_wait \
	a_queue_whose_jobs_all_fail \
	a_worker_whose_program_is_missing \
	a_lock_that_was_left_behind \
	a_lock_on_a_value_whose_holder_hangs \
	advice_can_be_pasted \
	a_periodic_job_that_fails_or_stays_away \
	a_disk_that_fills_and_fails_a_backup \
	a_backup_that_fails_at_its_destination \
	the_counters_of_a_client_outlast_its_server \
	all_nodes_keep_the_time_of_the_last_backup \
	the_same_client_outside_the_namespace \
	a_client_without_a_server \
	a_client_that_is_gone \
	a_clients_directory_is_refused_as_that_of_a_node \
	the_disk_is_left
