#!/usr/bin/env bash
# system_policies.sh - where the system takes a feature away, the status or the message names the cause and its remedy.
#
# The policies for GnuTLS and the namespaces are real. Yama, AppArmor, SELinux and other kernels are imitated: the node gets their
# files in a mount namespace of its own, and their errors from denials.c.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=tests/lib/problems.sh
. "$SOURCE/tests/lib/problems.sh"

[ "$(id -u)" = 0 ] || skip_all "not root"
unshare -m -p -f --mount-proc true || skip_all "no namespaces"
need_fuse
port=$(free_port)
dir=$work/node
(umask 077 && head -c 32 /dev/urandom | base64 >"$work/secret")
node=("$COORDFS_COORDD" --dir "$dir" --secret-file "$work/secret" --http off --id 1 --peers "1=127.0.0.1:$port" --mount "$work/mnt")
WITHOUT_PTRACE=(setpriv --bounding-set -sys_ptrace)

# The system has no security module, but for the files that it gets by `give FILE TEXT`.
cat >"$work/system" <<'SCRIPT'
set -e
give() { mkdir -p "${1%/*}" && echo "$2" >"$1"; }
boot_id=$(cat /proc/sys/kernel/random/boot_id)
for hidden in /proc/sys/kernel /proc/$$/attr /sys/module /sys/fs/selinux /dev/shm; do
	[ ! -d "$hidden" ] || mount -t tmpfs none "$hidden"
done
give /proc/sys/kernel/random/boot_id "$boot_id"
eval "$1"
exec "${@:2}"
SCRIPT

# on_system SCRIPT DENIALS [COMMAND...]: becomes the node, behind COMMAND, on the system that SCRIPT makes.
on_system() {
	exec unshare -m bash "$work/system" "$1" "${@:3}" env COORDFS_DENY="$2" LD_PRELOAD="$TOOLS/mount_denials.so" \
		ASAN_OPTIONS="${ASAN_OPTIONS:-}:verify_asan_link_order=0:detect_leaks=0" "${node[@]}" 2>"$work/said"
}

# status_with SCRIPT DENIALS [COMMAND...]: runs the node for a moment, and leaves its status in $work/status.
status_with() {
	local pid
	: >"$work/said"
	on_system "$@" &
	pid=$!
	wait_until 20 grep -q fs.mounted "$work/said"
	wait_until 20 grep -q session.live "$work/said"
	status_on "$dir" | tr -s ' \n' ' ' >"$work/status"
	kill "$(pgrep -f -o "^$COORDFS_COORDD --dir $dir ")"
	wait $pid
}

status_has() { grep -e "$1" "$work/status"; }

fails_with() { # SCRIPT DENIALS
	on_system "$@" &
	wait_until 20 is_gone $!
	expect_status 1 wait $!
}

says() { grep "^coordd: .*$1" "$work/said"; }

yama() { echo "give /proc/sys/kernel/yama/ptrace_scope $1"; }

yama_is_named_where_it_hides_programs() {
	status_with "$(yama 1)" "" "${WITHOUT_PTRACE[@]}"
	status_has 'without the page cache.*mappings.*Yama.*CAP_SYS_PTRACE, or set kernel.yama.ptrace_scope to 0'
	grep 'kernel.lacks .*Yama' "$work/said"
	status_with "$(yama 3)" ""
	status_has 'Yama forbids tracing even to root'
}

the_problem_goes_when_yama_allows_tracing() {
	on_system "$(yama 3)" "" &
	appears "$dir" no_page_cache 'kernel: on .*may not trace'
	advised_status_names "$dir" no_page_cache 'Yama forbids'
	kill $!
	wait $!
	on_system "$(yama 0)" "" &
	goes "$dir" no_page_cache
	kill $!
	wait $!
}

yama_is_not_named_where_it_does_no_harm() {
	status_with "$(yama 0)" "" "${WITHOUT_PTRACE[@]}"
	expect_failure status_has Yama
	if setpriv -d -d | grep '^Effective.*sys_ptrace'; then
		status_with "$(yama 2)" ""
		expect_failure status_has Yama
	fi
	node+=(-o nokcache)
	status_with "$(yama 3)" ""
	expect_failure status_has Yama
}

a_kernel_without_process_events_gets_no_advice_to_run_as_root() {
	status_with : "pidfd no-connector"
	status_has 'exit status.*built without process events (CONFIG_PROC_EVENTS)'
	expect_failure status_has 'as root'
}

# As on a Raspberry Pi, whose connector is a module.
a_connector_without_process_events_is_named() {
	unshare -U -r true || skip "no user namespaces"
	status_with "mount -t tmpfs none /proc/\$\$/net && give /proc/net/connector 'Name            ID'" pidfd unshare -U -r -m
	status_has 'built without process events'
}

a_pid_namespace_is_named() {
	status_with : pidfd unshare -p -f --mount-proc
	status_has 'do not reach a pid or user namespace, even for root.*WSL2'
	expect_failure status_has 'as root'
}

denied_process_events_are_named() {
	[ "$(readlink /proc/self/ns/pid /proc/self/ns/user | xargs)" = 'pid:[4026531836] user:[4026531837]' ] || skip "in a container"
	status_with : "pidfd connector"
	status_has 'refused although coordd is root.*SELinux'
}

APPARMOR="give /sys/module/apparmor/parameters/enabled Y
	mount -t tmpfs none /etc && give /etc/apparmor.d/fusermount3 profile"
SELINUX="mount -t tmpfs none /sys/fs && give /sys/fs/selinux/enforce"

the_profile_of_fusermount3_is_named() {
	fails_with "$APPARMOR" helper
	grep 'fusermount3: mount failed: Permission denied' "$work/said"
	says "AppArmor's profile for fusermount3: mount below your home directory"
	fails_with "$APPARMOR" mount
	expect_failure says AppArmor
}

the_profile_of_a_container_is_named() {
	fails_with "give /proc/\$\$/attr/apparmor/current 'docker-default (enforce)'" mount
	says 'Permission denied.*AppArmor profile of coordd.*apparmor=unconfined'
}

selinux_is_named_only_if_it_enforces() {
	fails_with "$SELINUX 1" mount
	says 'Permission denied.*SELinux.*ausearch'
	fails_with "$SELINUX 0" mount
	says 'Permission denied$'
}

# A FIPS policy lists what it allows, and Ed25519 is not among that.
cat >"$work/fips" <<'POLICY'
[global]
override-mode = allowlist
[overrides]
secure-hash = SHA256
secure-sig = ECDSA-SECP256R1-SHA256
enabled-curve = SECP256R1
enabled-version = TLS1.3
tls-enabled-mac = AEAD
tls-enabled-group = GROUP-SECP256R1
tls-enabled-cipher = AES-256-GCM
POLICY
FIPS=(env GNUTLS_SYSTEM_PRIORITY_FILE="$work/fips")

a_fips_policy_is_named() {
	fails_with : "" "${FIPS[@]}"
	says 'policy for GnuTLS, such as FIPS, forbids Ed25519.*GNUTLS_SYSTEM_PRIORITY_FILE'
	printf '[overrides]\ndisabled-curve = secp256r1\n' >"$work/policy"
	fails_with : "" env GNUTLS_SYSTEM_PRIORITY_FILE="$work/policy"
	says 'forbids the curve P-256'
}

NEW_MACHINE="mount -t tmpfs none /etc; mount -t tmpfs none /run; [ ! -d /var/lib/coordfs ] || mount -t tmpfs none /var/lib/coordfs"

a_fips_policy_is_named_on_a_machine_that_joins() {
	local pid client token
	: >"$work/said"
	on_system : "" &
	pid=$!
	wait_until 20 grep -q session.live "$work/said"
	expect_status 125 unshare -m bash "$work/system" "$NEW_MACHINE" \
		"${FIPS[@]}" "$BUILD/coordctl" join "127.0.0.1:$port" "$(printf %044d 0)" 2>"$work/joined"
	grep 'such as FIPS, forbids Ed25519' "$work/joined"
	token=$("$BUILD/coordctl" --socket "$dir/http.sock" token --client | tail -n 1)
	COORDFS_CLIENT_TOKEN=${token##* } "${FIPS[@]}" "$COORDFS_COORDD" --dir "$work/client" --connect "127.0.0.1:$port" 2>"$work/connected" &
	client=$!
	wait_until 20 grep 'policy for GnuTLS' "$work/connected"
	kill $client $pid
	wait $client
	wait $pid
}

run_cases \
	yama_is_named_where_it_hides_programs \
	the_problem_goes_when_yama_allows_tracing \
	yama_is_not_named_where_it_does_no_harm \
	a_kernel_without_process_events_gets_no_advice_to_run_as_root \
	a_connector_without_process_events_is_named \
	a_pid_namespace_is_named \
	denied_process_events_are_named \
	the_profile_of_fusermount3_is_named \
	the_profile_of_a_container_is_named \
	selinux_is_named_only_if_it_enforces \
	a_fips_policy_is_named \
	a_fips_policy_is_named_on_a_machine_that_joins
