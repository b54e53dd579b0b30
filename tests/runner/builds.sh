# shellcheck shell=bash
# builds.sh - the part of tests/run.sh that makes the builds.
# shellcheck disable=SC2154 # variables of run.sh

configure() { # DIR COMPILER OPTION...
	local dir=$1 compiler=$2 werror=false
	shift 2

	[ "$STRICT" != 1 ] || werror=true
	if [ -f "$dir/build.ninja" ]; then
		meson configure "$dir" -Dwerror=$werror "$@"
	else
		env CC="$compiler" meson setup "$dir" -Dwerror=$werror "$@"
	fi
}

# Also checks that all generated files are declared as dependencies: if one is not, a first build fails on some
# machines.
build_gcc() {
	configure build-gcc "${CC:-gcc}" && ninja -C build-gcc && ninja -C build-gcc -t missingdeps
}

build_asan() {
	configure build-asan clang -Dparanoid=true -Db_lundef=false -Db_sanitize=address,undefined && ninja -C build-asan
}

is_sanitized() { [[ $1 == *asan* ]]; }

# make_builds KIND...: makes the builds to be tested. A build that fails counts as a failed test, and is then left out.
make_builds() {
	local kind

	for kind in "$@"; do
		if "build_$kind" >"$scratch/out" 2>&1; then
			{ grep -F 'warning:' "$scratch/out" || true; } | tail -n 20 | indent
			ok "build: $kind"
			builds+=("build-$kind")
		else
			{ grep -E -A 8 'error:|FAILED:|ERROR:' "$scratch/out" || cat "$scratch/out"; } |
				tail -n 60 | indent
			not_ok "build: $kind"
		fi
	done
}
