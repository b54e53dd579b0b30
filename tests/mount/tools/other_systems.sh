#!/usr/bin/env bash
# other_systems.sh - mount-cluster.sh and tests/run.sh on a system without apt, with other packages, and with another compiler.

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
printf '%s\n' "project('p', 'c')" "executable('coordd', 'p.c')" "executable('coordctl', 'p.c')" >"$project/meson.build"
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
	local -a installed all=(gcc "${DEPS_BUILD[@]}" "${DEPS_TEST[@]}" "${DEPS_PROGRAMS[@]}" "${DEPS_LONG[@]}" "${DEPS_CONTAINERS[@]}" "${DEPS_KUBERNETES[@]}")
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
	without entr
	COORDFS_STRICT=0 expect_status 1 "$project/tests/run.sh" >"$work/said" 2>&1
	grep -x "  the program entr" "$work/said"
	grep "warning: .*another taste" "$work/said"
	grep -x "ok build: gcc" "$work/said"
	grep "^skip lint: " "$work/said"
	touch "$project/p.c"
	COORDFS_STRICT=1 expect_status 1 "$project/tests/run.sh" quick >"$work/said" 2>&1
	grep -x "not ok build: gcc" "$work/said"
}

# The project's coordd ends at once, so the first command fails after its build.
both_commands_share_one_build() {
	local built
	rm -rf "${project:?}/build"
	expect_status 1 "$project/mount-cluster.sh" -n 1 --dir "$work/built" --port "$(free_port)" >"$work/said" 2>&1
	built=$(stat -c '%i %y' "$project"/build/coord{d,ctl})
	COORDFS_STRICT=1 expect_status 1 "$project/tests/run.sh" quick >"$work/said" 2>&1
	grep -x "ok build: gcc" "$work/said"
	expect_equal "$built" "$(stat -c '%i %y' "$project"/build/coord{d,ctl})" "the programs"
	expect_equal "$project/build" "$(echo "$project"/build*)" "the builds"
}

the_build_of_another_user_is_left_alone() {
	[ "$(id -u)" = 0 ] || skip "needs root, to give the build away"
	rm -rf "${project:?}/build"
	install -d -o 4711 "$project/build"
	COORDFS_STRICT=0 expect_status 1 "$project/tests/run.sh" quick >"$work/said" 2>&1
	[ -x "$project/build-gcc/coordd" ]
	rmdir "$project/build"
}

only_an_expected_skip_passes_in_ci() {
	printf '#!/bin/sh\necho "skip a: too slow a machine"; echo "skip b: no nginx"\n' | install -D /dev/stdin "$project/tests/mount/more/skips.sh"
	COORDFS_BUILD=none "$project/tests/run.sh" mount skips
	COORDFS_BUILD=none COORDFS_EXPECTED_SKIPS=$SOURCE/.ci/expected-skips expect_status 1 "$project/tests/run.sh" mount skips >"$work/said"
	grep '^failed: mount: b: no nginx' "$work/said"
	grep -x '0 passed, 1 failed, 1 skipped' "$work/said"
}

# package NAME VERSION [FIELD...]: prints a paragraph for apt's lists.
package() { printf '%s\n' "Package: $1" "Version: $2" "Architecture: all" "Maintainer: m" "Description: d" "${@:3}" ""; }

installed() { package "$1" 1 "Status: install ok installed" "${@:2}" >>"$DPKG_ADMINDIR/status"; } # NAME [FIELD...]

offered() { package "$@" "Filename: $1.deb" "Size: 1" >>"$DPKG_ADMINDIR/Packages"; } # NAME VERSION [FIELD...]

# From now on, apt and dpkg know only the packages of the two functions above, and apt only says what it would do.
with_own_packages() {
	deps_have_apt || skip "needs apt"
	[ "$(id -u)" = 0 ] || skip "needs root, as apt does"
	DPKG_ADMINDIR=$(mktemp -d "$work/apt.XXXXXX")
	export DPKG_ADMINDIR APT_CONFIG=$DPKG_ADMINDIR/apt.conf
	mkdir -p "$DPKG_ADMINDIR"/{lists/partial,archives/partial,apt.conf.d,preferences.d,sources.list.d}
	touch "$DPKG_ADMINDIR/status"
	echo "deb [trusted=yes] file:$DPKG_ADMINDIR ./" >"$DPKG_ADMINDIR/sources.list"
	cat >"$APT_CONFIG" <<-TEXT
		Dir { Etc "$DPKG_ADMINDIR"; State "$DPKG_ADMINDIR"; Cache "$DPKG_ADMINDIR"; Log "$DPKG_ADMINDIR"; };
		Dir::State::status "$DPKG_ADMINDIR/status";
		APT::Get::Simulate "true";
		APT::Sandbox::User "root";
	TEXT
}

no_package_is_removed() {
	with_own_packages
	installed libcurl4-gnutls-dev
	installed fuse
	offered libcurl4-openssl-dev 1 "Conflicts: libcurl4-gnutls-dev"
	offered fuse3 1 "Conflicts: fuse"
	offered jq 1
	deps_install libcurl4-openssl-dev jq 2>"$work/said"
	expect_equal "Inst jq" "$(grep -o -E '^(Inst|Remv) \S+' "$work/said")" "what apt does"
	expect_status 1 deps_install fuse3 2>"$work/said"
	grep 'remove no package' "$work/said"
	expect_no_output "what apt does" matching_lines -E '^(Inst|Remv) ' "$work/said"
}

an_old_library_is_named_before_anything_is_installed() {
	with_own_packages
	offered libfuse3-dev 3.9.5-1build1
	export PKG_CONFIG_LIBDIR=$DPKG_ADMINDIR
	expect_status 1 "$project/mount-cluster.sh" --dir "$work/cluster" 2>"$work/said"
	grep -A 1 -x 'libfuse3-dev is too old: this system has 3.9.5, and the sources need 3.14' "$work/said" | grep 'Use the archive'
	expect_no_output "what apt does" matching_lines -E '^(Inst|E:) ' "$work/said"
	# A newer library that the user has built counts.
	printf '%s\n' 'Name: fuse3' 'Description: d' 'Version: 3.14.0' >"$PKG_CONFIG_LIBDIR/fuse3.pc"
	deps_check_versions libfuse3-dev
}

the_oldest_versions_are_those_of_the_build() {
	expect_equal "${DEPS_OLDEST["meson"]} ${DEPS_OLDEST["libfuse3-dev"]} ${DEPS_OLDEST["libgnutls28-dev"]}" \
		"$(sed -n "s/.*version: '>= \([0-9.]*\)'.*/\1/p" "$SOURCE/meson.build" | xargs)" "versions in meson.build"
}

# The installation brings fusermount3, so its lack must not stop the script before that.
a_user_without_fusermount3_gets_to_the_installation() {
	[ "$(id -u)" = 0 ] || skip "needs root, to be another user"
	chmod a+x "$work"
	install -d -o 4711 "$work/of-user"
	without fusermount3
	# shellcheck disable=SC2016 # the inner shell expands it
	expect_status 1 unshare -m sh -ec 'mount -t tmpfs dev /mnt; mknod -m 666 /mnt/fuse c 10 229; mount --bind /mnt/fuse /dev/fuse; umount /mnt
		exec setpriv --reuid 4711 --regid 4711 --clear-groups "$@"' sh "$project/mount-cluster.sh" up --dir "$work/of-user" 2>"$work/said"
	expect_equal "the program fusermount3" "$(named)" "what is to be installed"
}

run_cases no_package_is_removed an_old_library_is_named_before_anything_is_installed the_oldest_versions_are_those_of_the_build \
	a_user_without_fusermount3_gets_to_the_installation \
	nothing_that_is_there_is_named both_scripts_name_what_the_build_lacks headers_and_modules_are_looked_for \
	a_warning_fails_only_a_strict_run both_commands_share_one_build the_build_of_another_user_is_left_alone only_an_expected_skip_passes_in_ci
