# shellcheck shell=bash
# lib.sh - functions that the scripts of bench/ share: options, build, work directory with a cluster, results.
#
# A result is a line `WHO METRIC VALUE UNIT`. Each round appends its lines to $results (see record()), and medians()
# summarises them.
# shellcheck disable=SC2034 # some settings are used by the scripts that source this file

SOURCE=$(dirname "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")")
# shellcheck source=etc/cluster/deps.sh
. "$SOURCE/etc/cluster/deps.sh"
# shellcheck source=bench/peers/servers.sh
. "$SOURCE/bench/peers/servers.sh"

export LC_ALL=C.UTF-8 # numbers are read and written with a decimal point

# For the 12 clients of bench-values on mounts. The cost of inotify events comes in waves of 5 s (SCHEDULE_MERGE_MS), so a
# shorter measure would see only a peak or only a pause.
VALUES_MIX_S=6
FLOOR_LIMIT_S=10 # for the empty file system to be mounted; arbitrary

work=
build=
results=
failures=0 # of measures
floor_pid=
round=0

die() {
	printf '%s: %s\n' "${0##*/}" "$*" >&2
	exit 1
}

note() { printf '# %s\n' "$*" >&2; }

# parse_options NUMBERS ARGUMENT...: sets $only, $base, $build, and the variable of each option that NUMBERS names, as
# in "rounds|port". $only must list all parts before the call. The caller defines the function usage.
parse_options() {
	local numbers=$1 parts=$only

	shift
	while [ $# -gt 0 ]; do
		[ "$1" != --help ] || { usage && exit 0; }
		[ $# -ge 2 ] || die "$1 is not an option or lacks its value; see --help"
		case $1 in
		--only) only=$2 ;;
		--dir) base=$2 ;;
		--build) build=$(readlink -f "$2") ;;
		*)
			[[ $1 =~ ^--($numbers)$ ]] || die "$1 is not an option; see --help"
			[[ $2 =~ ^[1-9][0-9]{0,4}$ ]] || die "$1 takes a number, not '$2'"
			printf -v "${1#--}" %s "$2"
			;;
		esac
		shift 2
	done
	[[ ,$only =~ ^(,(${parts//,/|}))+$ ]] || die "--only takes some of $parts"
	check_disk "$base"
}

# --- work directory -----------------------------------------------------------------------------

# check_disk DIR
check_disk() {
	[ -d "$1" ] || die "$1 is not a directory"
	case $(stat -f -c %T "$1") in
	tmpfs | ramfs) die "$1 is not on a disk: an fdatasync there costs nothing" ;;
	esac
}

# work_make DIR: creates a new work directory in DIR. The script that calls this must define the function cleanup,
# which runs at the end.
work_make() {
	work=$(mktemp -d "$(readlink -f "$1")/coordfs-bench-XXXXXX")
	trap cleanup EXIT
	trap 'exit 130' INT TERM HUP
	results=$work/results
	: >"$results"
}

work_remove() {
	floor_stop
	servers_stop
	if [ -n "$work" ]; then
		cluster down >/dev/null 2>&1 || true # it may not be up
		rm -rf --one-file-system "$work"
	fi
}

# build_release PROGRAM...: builds coordd, coordctl and these programs of bench/ in $build, by default in the work directory.
build_release() {
	deps_install "$(deps_compiler)" "${DEPS_BUILD[@]}" || exit 1
	build=${build:-$work/build}
	if [ ! -f "$build/build.ninja" ]; then
		meson setup "$build" "$SOURCE" -Dbuildtype=release -Dtests=false >"$work/build.log" ||
			die "meson failed: $(tail -n 3 "$work/build.log")"
	fi
	ninja -C "$build" coordd coordctl "${@/#/bench/}" >"$work/build.log" ||
		die "the build failed: $(tail -n 20 "$work/build.log")"
}

cluster() { "$SOURCE/mount-cluster.sh" "$1" --dir "$work/cluster" "${@:2}"; }

# beside_rewrites MOUNT COMMAND...: runs a measure while a program rewrites a value on that mount all the time. The
# names of its metrics begin with rewrites_.
beside_rewrites() {
	local value=$1/cache/rewritten status=0 count=0 rewriter

	echo 0 >"$value" || return
	while echo $((++count)) >"$value"; do :; done &
	rewriter=$!
	"${@:2}" | sed 's/ / rewrites_/' || status=$?
	kill "$rewriter" || status=1 # it has ended, so a write has failed
	wait "$rewriter" || true     # it ends by the signal
	return $status
}

# --- an empty FUSE file system, at $work/floor --------------------------------------------------

floor_start() {
	local i

	mkdir -p "$work/floor"
	"$build/bench/bench-fuse-floor" "$work/floor" &
	floor_pid=$!
	for ((i = 0; i < FLOOR_LIMIT_S * 50; i++)); do
		mountpoint -q "$work/floor" && return 0
		sleep 0.02
	done
	die "the empty file system cannot be mounted"
}

floor_stop() {
	if [ -n "$floor_pid" ]; then
		kill "$floor_pid" 2>/dev/null || true # it may have ended already
		wait "$floor_pid" || true
		floor_pid=
	fi
}

# --- results ------------------------------------------------------------------------------------

# Prints the time that the host of a virtual machine has taken from its cores (steal), and all their time.
ticks() { awk '$1 == "cpu" { printf "%.0f %.0f\n", $9, $2 + $3 + $4 + $5 + $6 + $7 + $8 + $9 }' /proc/stat; }

# steal_since TICKS: prints the percentage of steal since ticks() has printed TICKS.
steal_since() { echo "$1 $(ticks)" | awk '{ print ($4 > $2 ? int(100 * ($3 - $1) / ($4 - $2)) : 0) }'; }

# record COMMAND...: appends the command's result lines to $results, each with the steal while the command ran, and the round.
# If the command fails, prints a note, and counts the failure.
record() {
	local began lines

	began=$(ticks)
	if ! lines=$("$@" | grep -v '^#'); then
		note "failed: ${*##*/}"
		failures=$((failures + 1))
	fi
	awk -v steal="$(steal_since "$began")" -v round="$round" 'NF >= 4 { print $1, $2, $3, $4, steal, round }' <<<"$lines" >>"$results"
}

# run_rounds COUNT: in each round, calls the caller's function round_PART for each part of $only.
run_rounds() {
	local part

	for ((round = 1; round <= $1; round++)); do
		note "round $round of $1"
		for part in ${only//,/ }; do
			"round_$part"
		done
	done
}

# record_ratios TOP BOTTOM [METRIC BOTTOM_METRIC]: appends results of `TOP/BOTTOM`, one for each round in which both were
# measured. Without METRIC, for all rates, all medians of time, and the time of the busiest server.
record_ratios() {
	local lines

	lines=$(awk -v top="$1" -v bottom="$2" -v ours="${3:-}" -v theirs="${4:-}" '
		NR == FNR && $1 == bottom { value[$2, $6] = $3; steal[$2, $6] = $5 }
		NR > FNR && $1 == top && (ours == "" ? $2 ~ /_(rate|p50|changes|busiest)$/ : $2 == ours) {
			k = (ours == "" ? $2 : theirs) SUBSEP $6
			if (value[k] > 0) print top "/" bottom, $2, $3 / value[k], "x", ($5 > steal[k] ? $5 : steal[k]), $6
		}' "$results" "$results")
	[ -z "$lines" ] || echo "$lines" >>"$results"
}

# medians STEAL: prints lines `WHO METRIC MEDIAN UNIT LEAST MOST ROUNDS`, in the order of the measures. Rounds with more
# steal than STEAL percent are left out. If all rounds of a measure had more, the one with the least is taken.
medians() {
	awk -v limit="$1" '
		{ k = $1 " " $2; steal = $5 + 0 }
		NR == FNR && !(k in unit) { order[++keys] = k; unit[k] = $4; calmest[k] = steal }
		NR == FNR && steal < calmest[k] { calmest[k] = steal }
		NR > FNR && (steal <= limit || steal == calmest[k]) { value[k, ++n[k]] = $3 + 0 }
		END {
			for (i = 1; i <= keys; i++) {
				k = order[i]; c = n[k]
				for (a = 2; a <= c; a++) {
					v = value[k, a]
					for (b = a - 1; b >= 1 && value[k, b] > v; b--) {
						value[k, b + 1] = value[k, b]
					}
					value[k, b + 1] = v
				}
				mid = int((c + 1) / 2)
				m = c % 2 ? value[k, mid] : (value[k, mid] + value[k, mid + 1]) / 2
				printf "%s %.4g %s %.4g %.4g %d\n", k, m, unit[k], value[k, 1], value[k, c], c
			}
		}' "$results" "$results"
}
