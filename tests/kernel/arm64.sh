#!/usr/bin/env bash
# arm64.sh [COMMAND...] - builds coordfs for arm64 into build-arm64/, and runs the command in an emulated machine whose
# kernel has pages of 16 KiB, as that of a Raspberry Pi 5. Without a command, it runs the tests that depend most on the
# size of pages and on the architecture. Run it as root, by hand, before a release.
#
# The machine's root has the arm64 packages of the host's Debian release. They are only unpacked, so no program of
# arm64 runs on the host.
#
#   COORDFS_KERNEL  the file of another kernel package for arm64 (default: Debian 13's linux-image-arm64-16k)

set -euo pipefail

cd "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../.."
# shellcheck source=etc/cluster/deps.sh
. etc/cluster/deps.sh

TESTS="large_requests cache_pages queue_whole flock_basic restart_mounted kill_mounted readme_tour"
PROGRAMS=(base-files base-passwd bash dash coreutils diffutils findutils grep sed gawk util-linux mount libc-bin
	busybox-static kmod iproute2 python3 perl-base gzip hostname rsync sqlite3 tar zsh)
build=$PWD/build-arm64
root=$build/root

make_root() {
	local link suite
	local -a packages

	mapfile -t packages < <(printf '%s\n' "${DEPS_BUILD[@]}" | grep -v -x -E 'meson|ninja-build|pkgconf|protobuf-c-compiler')
	suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
	rm -rf "$root.part"
	mmdebstrap --quiet --variant=extract --arch=arm64 --include="${packages[*]} ${PROGRAMS[*]}" "$suite" "$root.part"
	while read -r link; do # the linker would follow them to the host's files
		ln -sfnr "$root.part$(readlink "$link")" "$link"
	done < <(find "$root.part/usr/lib" -type l -lname '/*')
	# The scripts of the packages would do this.
	ln -s gawk "$root.part/usr/bin/awk"
	cp "$root.part/usr/share/base-passwd/passwd.master" "$root.part/etc/passwd"
	cp "$root.part/usr/share/base-passwd/group.master" "$root.part/etc/group"
	echo "127.0.0.1 localhost" >"$root.part/etc/hosts"
	mv "$root.part" "$root"
}

# apt gets lists of its own, so that the host's know no other release or architecture.
download_kernel() { # FILE
	local name mirror lists=$build/apt
	local -a options=(-qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o APT::Sandbox::User=root
		-o Dir::State="$lists" -o Dir::State::Status=/dev/null -o Dir::Cache="$lists"
		-o Dir::Etc::SourceList="$lists/sources.list" -o Dir::Etc::SourceParts=/dev/null)

	rm -rf "$lists"
	mkdir -p "$lists/lists/partial"
	deps_apt update
	read -r _ mirror _ < <(deps_debian_sources 'Label: Debian')
	echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" >"$lists/sources.list"
	apt-get "${options[@]}" update
	name=$(apt-cache "${options[@]}" depends linux-image-arm64-16k | awk '$1 == "Depends:" && $2 ~ /^linux-image-/ { print $2 }')
	(cd "$lists" && apt-get "${options[@]}" download "$name")
	mv "$lists"/*.deb "$1"
	rm -rf "$lists"
}

configure() {
	cat >"$build/cross.ini" <<-TEXT
		[constants]
		root = '$root'
		[binaries]
		c = 'aarch64-linux-gnu-gcc'
		ar = 'aarch64-linux-gnu-ar'
		strip = 'aarch64-linux-gnu-strip'
		pkgconfig = 'pkgconf'
		exe_wrapper = ['qemu-aarch64', '-L', root]
		[properties]
		sys_root = root
		pkg_config_libdir = [root / 'usr/lib/aarch64-linux-gnu/pkgconfig', root / 'usr/share/pkgconfig']
		[built-in options]
		c_args = ['--sysroot=' + root, '-D_FORTIFY_SOURCE=3']
		c_link_args = ['--sysroot=' + root]
		[host_machine]
		system = 'linux'
		cpu_family = 'aarch64'
		cpu = 'aarch64'
		endian = 'little'
	TEXT
	meson setup "$build" --cross-file "$build/cross.ini" -Ddebug=false -Doptimization=2
}

deps_install gcc-aarch64-linux-gnu qemu-system-arm qemu-user mmdebstrap kmod busybox xz-utils "${DEPS_BUILD[@]}"
mkdir -p "$build"
[ -d "$root" ] || make_root
[ -f "$build/build.ninja" ] || configure
if [ $# = 0 ]; then
	ninja -C "$build" -t targets rule c_LINKER | grep ^tests/mount/ | xargs ninja -C "$build" coordd coordctl
	set -- tests/run.sh mount "$TESTS"
else
	ninja -C "$build"
fi
[ -n "${COORDFS_KERNEL:-}" ] || [ -f "$build/arm64-16k.deb" ] || download_kernel "$build/arm64-16k.deb"
COORDFS_BUILD=build-arm64 COORDFS_ROOT=$root COORDFS_KERNEL=${COORDFS_KERNEL:-$build/arm64-16k.deb} \
	COORDFS_JOBS=${COORDFS_JOBS:-1} COORDFS_CASE_S=${COORDFS_CASE_S:-3600} tests/kernel/vm.sh "$@"
