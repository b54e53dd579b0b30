# shellcheck shell=bash disable=SC2034,SC2154 # variables of the tests, and of cluster.sh
# backlog.sh - for tests of long queues on disk. Source it after cluster.sh.
#
#   COORDFS_BACKLOG_MIB  size of the backlog (default 8)

[ -z "${COORDFS_STORE:-}${COORDFS_ON_CLIENTS:-}" ] || skip_all "it looks at the disks of members"
MIB=${COORDFS_BACKLOG_MIB:-8}
LINES_AT_FIRST=$((MIB * 1024 * 1024 / 100))
LOG=$((MIB < 512 ? MIB * 128 : 65536))K
PATIENCE=$((20 + MIB / 10))

# The queue always has the lines 1 to N, of 100 bytes each.
lines() { seq -f "%.0f $(printf 'x%.0s' {1..98})" "$1" "$2" | cut -c -99; } # FIRST LAST

push_lines() { lines "$2" "$3" | dd of="$1" bs=500000 iflag=fullblock status=none; } # FILE FIRST LAST

# has_backlog FILE COUNT
has_backlog() { cmp <(lines 1 "$2") "$1"; }

kib_in() { du -sk "$@" | awk '{ sum += $1 } END { print sum }'; }

# shellcheck disable=SC2012 # the names are numbers
middle_file() { ls -v "$1"/backlog/* | awk '{ name[NR] = $0 } END { print name[int(NR / 2)] }'; } # DIR

# start_alone DIR [OPTION...]: starts a cluster of one node with the mount DIR.mnt and the log DIR.log, and sets $pid.
start_alone() {
	mkdir -p "$1.mnt"
	coordd --dir "$1" --mount "$1.mnt" --secret-file "$cluster/secret" --http off --snapshot-log "$LOG" "${@:2}" 2>"$1.log" &
	pid=$!
	alone_mount=$1.mnt
	trap clean_up_alone EXIT
}

# After a failure, the node still runs. A kill would leave its guard with the mount and the journal, in the way of the next case.
clean_up_alone() {
	local - job

	set +x # this trace would push the failure out of the report
	for job in $(jobs -p); do
		if [ "$job" = "$pid" ] && kill "$job" 2>/dev/null; then
			comes_true $((PATIENCE * SLOW * 1000)) is_gone "$job" || umount -l "$alone_mount" || true # it may have no mount
		fi
	done
	case_cleanup
}

# alone DIR [OPTION...]: the same, and waits until the node is well.
alone() {
	start_alone "$@"
	wait_until "$PATIENCE" coordctl --socket "$1/http.sock" status
	wait_until 10 test -d "$1.mnt/queues"
}

end_alone() {
	kill "$pid"
	wait "$pid"
}

has_all() { [ "$(raft "$1" .applied)" -ge "$2" ]; } # NODE INDEX
