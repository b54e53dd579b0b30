#!/usr/bin/env bash
# other_systems.sh - mount-cluster.sh and tests/run.sh on a system without apt, and with another compiler.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=etc/cluster/deps.sh
. "$SOURCE/etc/cluster/deps.sh"

# A copy of the scripts, around a project whose one source has a warning.
project=$work/project
mkdir -p "$project/"{etc,tests/mount}
cp -r "$SOURCE/etc/cluster" "$project/etc/"
cp "$SOURCE/mount-cluster.sh" "$project/"
cp -r "$SOURCE/tests/run.sh" "$SOURCE/tests/runner" "$project/tests/"
cp "$SOURCE/tests/mount/lists.sh" "$project/tests/mount/"
printf '%s\n' "project('p', 'c')" "executable('p', 'p.c')" >"$project/meson.build"
printf '%s\n' '#warning "another taste"' 'int main(void) { return 0; }' >"$project/p.c"
unset COORDFS_BUILD COORDFS_COORDD

# without PROGRAM...: sets PATH to a directory with all programs but these and apt.
without() {
	rm -rf "${work:?}/bin"
	mkdir "$work/bin"
	ln -s /usr/bin/* "$work/bin/"
	ln -s "$(command -v node)" "$(command -v npm)" "$work/bin/" 2>/dev/null || true # they may be there
	(cd "$work/bin" && rm -f apt-get dpkg-query "$@")
	PATH=$work/bin
}

named() { sed -n 's/^  \(the .*\)/\1/p' "$work/said" | paste -s -d ';'; }

# So the table of deps.sh is right for each package that this machine has.
nothing_that_is_there_is_named() {
	local -a installed all=(gcc "${DEPS_BUILD[@]}" "${DEPS_TEST[@]}" "${DEPS_LONG[@]}" "${DEPS_CONTAINERS[@]}" "${DEPS_KUBERNETES[@]}")
	deps_have_apt || skip "needs apt, to know what is there"
	mapfile -t installed < <(printf '%s\n' "${all[@]}" | grep -v -x -F -f <(deps_missing "${all[@]}"))
	[ "${#installed[@]}" -gt "${#DEPS_BUILD[@]}" ] || fail "only these are installed: ${installed[*]}"
	without
	deps_install "${installed[@]}"
}

both_scripts_name_what_the_build_lacks() {
	local file
	mkdir "$work/pc"
	for file in $(pkg-config --variable pc_path pkg-config | tr : ' '); do
		cp -n "$file"/*.pc "$work/pc/" 2>/dev/null || true # there may be none
	done
	rm "$work/pc/libuv.pc"
	export PKG_CONFIG_LIBDIR=$work/pc
	without ninja getfattr
	expect_status 1 "$project/mount-cluster.sh" --dir "$work/cluster" 2>"$work/said"
	expect_equal "the program ninja;the library libuv, with its headers;the program getfattr" "$(named)" "mount-cluster.sh"
	expect_status 1 "$project/tests/run.sh" quick 2>"$work/said"
	expect_equal "the program ninja;the library libuv, with its headers;the program getfattr" "$(named)" "run.sh"
}

headers_and_modules_are_looked_for() {
	mkdir "$work/modules"
	echo "raise ImportError" >"$work/modules/filelock.py"
	without
	CPPFLAGS=-nostdinc PYTHONPATH=$work/modules expect_status 1 deps_install uthash-dev python3-filelock 2>"$work/said"
	expect_equal "the header uthash.h;the Python module filelock" "$(named)" "what is missing"
}

# The project has no tests, so each run fails later.
a_warning_fails_only_a_strict_run() {
	without ruby
	COORDFS_STRICT=0 expect_status 1 "$project/tests/run.sh" >"$work/said" 2>&1
	grep -x "  the program ruby" "$work/said"
	grep "warning: .*another taste" "$work/said"
	grep -x "ok build: gcc" "$work/said"
	grep "^skip lint: " "$work/said"
	COORDFS_STRICT=1 expect_status 1 "$project/tests/run.sh" quick >"$work/said" 2>&1
	grep -x "not ok build: gcc" "$work/said"
}

run_cases nothing_that_is_there_is_named both_scripts_name_what_the_build_lacks headers_and_modules_are_looked_for \
	a_warning_fails_only_a_strict_run
