# shellcheck shell=bash
# builds.sh - the part of tests/run.sh that makes the builds.
# shellcheck disable=SC2154 # variables of run.sh

GCC_TARGETS=(all)

# The tests use the build of mount-cluster.sh, unless that is or will be another user's, as after sudo.
GCC_BUILD=build-gcc
if [ -O build ] || { [ ! -e build ] && [ -O . ]; }; then
	GCC_BUILD=build
fi

configure() { # DIR COMPILER OPTION...
	local dir=$1 compiler=$2 werror=false
	shift 2

	[ "$STRICT" != 1 ] || werror=true
	if [ -f "$dir/build.ninja" ]; then
		meson configure "$dir" -Dwerror=$werror "$@"
	else
		# Backtraces need only -g1, which saves a sixth of the time.
		env CC="$compiler" CFLAGS="-g1 ${CFLAGS:-}" meson setup "$dir" -Dwerror=$werror -Ddebug=false "$@"
	fi
}

# It has the options of mount-cluster.sh, and takes turns with that script. Another option, even -Werror, would compile the product
# again. It also checks that all generated files are declared as dependencies: if one is not, a first build fails on some machines.
build_gcc() (
	mkdir -p "$GCC_BUILD" && exec 7>"$GCC_BUILD/turn" && flock 7 &&
		{ [ -f "$GCC_BUILD/build.ninja" ] || meson setup "$GCC_BUILD"; } &&
		ninja -C "$GCC_BUILD" "${GCC_TARGETS[@]}" && ninja -C "$GCC_BUILD" -t missingdeps
)

# With sanitizers, optimisation makes the build several times as long. core/ is optimised all the same, and compiles in half
# the time if UBSan need not go on after a report.
build_asan() {
	CFLAGS="-fno-sanitize-recover=undefined ${CFLAGS:-}" \
		configure build-asan clang -Doptimization=0 -Dparanoid=true -Db_lundef=false -Db_sanitize=address,undefined &&
		ninja -C build-asan
}

is_sanitized() { [[ $1 == *asan* ]]; }

declare -A building=() # the pid for each kind

# build_start KIND [COMMAND]: makes a build in the background, through the command if there is one. build_report waits for it.
build_start() {
	{
		local rc=0

		running "build: $1" "${@:2}" "build_$1" >"$scratch/build-$1.out" 2>&1 || rc=$?
		echo "$rc" >"$scratch/build-$1.rc"
	} &
	building[$1]=$!
}

# build_report KIND: a build that fails counts as a failed test, and is then left out. In a strict run, a warning of
# the compiler is a failure too.
build_report() {
	local out=$scratch/build-$1.out dir=build-$1

	[ "$1" != gcc ] || dir=$GCC_BUILD
	finished "${building[$1]}"
	unset "building[$1]"
	if [ "$(cat "$scratch/build-$1.rc")" = 0 ]; then
		{ grep -F 'warning:' "$out" || true; } | tail -n 20 | indent
		if [ "$STRICT" = 1 ] && grep -q 'warning: .*\[-W' "$out"; then
			not_ok "build: $1"
		else
			ok "build: $1"
		fi
		builds+=("$dir")
	else
		{ grep -E -A 8 'error:|FAILED:|ERROR:' "$out" || cat "$out"; } | tail -n 60 | indent
		not_ok "build: $1"
	fi
}
