# shellcheck shell=bash
# deps.sh - lists the Debian packages that coordfs needs, and installs the missing ones.
#
# Sourced by mount-cluster.sh, tests/run.sh and etc/site/build.sh. If no package is missing, apt does not run.
# Otherwise there is one `apt-get update` and one `apt-get install`. No package is ever removed. The names are those of Debian 12 and 13.
# Without apt nothing is installed: deps_lacks looks for the programs and libraries themselves.
# shellcheck disable=SC2034 # the lists are used by the scripts that source this file

# To build coordd and to use a mounted cluster.
DEPS_BUILD=(
	meson ninja-build pkgconf libc6-dev
	fuse3 libfuse3-dev libuv1-dev libcurl4-openssl-dev libmicrohttpd-dev libgnutls28-dev
	libcjson-dev libhiredis-dev libprotobuf-c-dev protobuf-c-compiler libxxhash-dev uthash-dev
	libcmocka-dev nettle-dev libgmp-dev libunistring-dev
	attr curl jq procps
)

# The oldest versions with which coordfs builds. meson.build has them too, except that of glibc, for <sys/pidfd.h>.
declare -gA DEPS_OLDEST=(["libc6-dev"]=2.36 ["libfuse3-dev"]=3.14 ["libgnutls28-dev"]=3.6.13 ["meson"]=1.0.0)

# The programs that the short tests call, beside Node.js. None of these packages starts or enables a service.
DEPS_TEST=(
	util-linux python3 perl tzdata iproute2 xz-utils dash zsh busybox sqlite3 inotify-tools entr
	daemontools runit chiark-utils-bin python3-filelock python3-portalocker lockfile-progs procmail liblockfile-bin
)

# The programs that only the other mount tests call.
DEPS_PROGRAMS=(
	man-db groff-base python3-croniter python3-jsonschema golang-go iptables openssl default-jdk-headless ruby php-cli gawk mawk
	fish bash-completion stress-ng fio strace redis-server rsync git e2fsprogs xxd build-essential systemd
)

# To build the manual as a site: etc/site/build.sh.
DEPS_SITE=(mkdocs mkdocs-material cmark-gfm mandoc)

# Also needed for the long tests: the second compiler, sanitizers, slow linters, a browser, an emulator, podman, and Debian's tools.
DEPS_LONG=(
	clang libclang-rt-dev clang-format clang-tidy shellcheck flake8 mypy eslint node-typescript
	chromium haproxy xfsprogs btrfs-progs gnuplot-nox
	qemu-system-x86 kmod patchelf podman sudo
	dpkg-dev debhelper lintian mmdebstrap
	"${DEPS_SITE[@]}"
)

# Servers for the long tests. They are unpacked, not installed: Debian would start them, and have them listen on all addresses.
DEPS_UNPACKED=(prometheus nginx)

DEPS_COVERAGE=(llvm) # for `tests/run.sh coverage` only

# For tests/mount/cluster/containers.sh only, if COORDFS_CONTAINERS asks for it: nobody should get a Docker engine
# unasked.
DEPS_CONTAINERS=(docker.io docker-compose mmdebstrap)
DEPS_PODMAN=(podman podman-compose aardvark-dns crun) # if COORDFS_PODMAN asks for it

DEPS_GVISOR=(runsc) # for tests/mount/tools/clean_container.sh only

# For tests/mount/cluster/kubernetes.sh only, if the programs of Kubernetes are there.
DEPS_KUBERNETES=(containerd runc containernetworking-plugins conntrack)

# Prints the package of the compiler: gcc, or clang if CC says so. For any other CC, the user installs it.
deps_compiler() {
	case ${CC:-gcc} in
	gcc | cc) echo gcc ;;
	clang) echo clang ;;
	esac
}

# Prints Debian's packages of Node.js and npm, unless both commands exist already.
deps_node() {
	if ! command -v node >/dev/null || ! command -v npm >/dev/null; then
		echo nodejs npm
	fi
}

# Prints the package of podman's runtime, unless the command exists already: Docker's own packages have it, and exclude Debian's.
deps_runc() { PATH=$PATH:/usr/sbin command -v runc >/dev/null || echo runc; }

# deps_missing PACKAGE...: prints the packages that are not installed, one per line. The flavours of libcurl's headers
# exclude each other, and any of them will do.
deps_missing() {
	local installed package

	installed=$(dpkg-query -W -f '${db:Status-Status} ${Package}\n' "$@" 'libcurl4-*-dev' 2>/dev/null || true)
	for package in "$@"; do
		if ! grep -qx "installed ${package/#libcurl4-openssl-dev/libcurl4-.*-dev}" <<<"$installed"; then
			echo "$package"
		fi
	done
}

deps_have_apt() { command -v dpkg-query >/dev/null && command -v apt-get >/dev/null; }

# deps_content PACKAGE: prints something that the package provides on any system, as a kind and a name. By default, that
# is a program with the package's name.
deps_content() {
	case $1 in
	libfuse3-dev) echo library fuse3 ;;
	libuv1-dev) echo library libuv ;;
	libcurl4-openssl-dev) echo library libcurl ;;
	libgnutls28-dev) echo library gnutls ;;
	libhiredis-dev) echo library hiredis ;;
	libcmocka-dev) echo library cmocka ;;
	libgmp-dev) echo library gmp ;;
	libc6-dev) echo header linux/fuse.h ;;
	libunistring-dev) echo header unistr.h ;;
	libclang-rt-dev) echo program clang ;;
	llvm) echo program llvm-cov ;;
	uthash-dev) echo header uthash.h ;;
	lib*-dev | nettle-dev) echo library "${1%-dev}" ;;
	python3-*) echo module "${1#python3-}" ;;
	bash-completion) echo file /usr/share/bash-completion/bash_completion ;;
	attr) echo program getfattr ;;
	btrfs-progs) echo program mkfs.btrfs ;;
	build-essential) echo program make ;;
	chiark-utils-bin) echo program with-lock-ex ;;
	containernetworking-plugins) echo file /usr/lib/cni/bridge ;;
	daemontools) echo program setlock ;;
	debhelper) echo program dh ;;
	default-jdk-headless) echo program javac ;;
	dpkg-dev) echo program dpkg-buildpackage ;;
	e2fsprogs) echo program chattr ;;
	fuse3) echo program fusermount3 ;;
	golang-go) echo program go ;;
	groff-base) echo program groff ;;
	inotify-tools) echo program inotifywait ;;
	iproute2) echo program ip ;;
	liblockfile-bin) echo program dotlockfile ;;
	lockfile-progs) echo program lockfile-create ;;
	mkdocs-material) echo program mkdocs ;; # the place of a theme differs between systems; mkdocs names one that it lacks
	node-typescript) echo program tsc ;;
	nodejs) echo program node ;;
	pkgconf) echo program pkg-config ;;
	procmail) echo program lockfile ;;
	tzdata) echo file /usr/share/zoneinfo/Europe/Berlin ;;
	procps) echo program pgrep ;;
	protobuf-c-compiler) echo program protoc-gen-c ;;
	qemu-system-x86) echo program qemu-system-x86_64 ;;
	runit) echo program chpst ;;
	systemd) echo program systemctl ;;
	util-linux) echo program flock ;;
	xfsprogs) echo program mkfs.xfs ;;
	docker.io | gnuplot-nox | man-db | ninja-build | php-cli | xz-utils) echo program "${1%[.-]*}" ;;
	*) echo program "$1" ;;
	esac
}

# deps_lacks PACKAGE...: prints what this system lacks of the packages' contents, one per line. It cannot find a library
# without pkg-config, or a header without a compiler.
deps_lacks() {
	local package kind name
	local -a cc

	read -r -a cc <<<"${CC:-gcc} ${CPPFLAGS:-} ${CFLAGS:-}"
	for package in "$@"; do
		read -r kind name < <(deps_content "$package")
		case $kind in
		program) PATH=$PATH:/usr/sbin:/sbin command -v "$name" >/dev/null || echo "the program $name" ;;
		library) pkg-config --exists "$name" 2>/dev/null || echo "the library $name, with its headers" ;;
		header) "${cc[@]}" -E - <<<"#include <$name>" >/dev/null 2>&1 || echo "the header $name" ;;
		module) python3 -c "import $name" 2>/dev/null || echo "the Python module $name" ;;
		file) [ -e "$name" ] || echo "the file $name" ;;
		esac
	done
}

# deps_version PACKAGE: prints the version that a build would find, or else the one that apt would install, if any.
deps_version() {
	local kind name

	read -r kind name < <(deps_content "$1")
	case $1:$kind in
	libc6-dev:*) getconf GNU_LIBC_VERSION | cut -d ' ' -f 2 ;;
	*:library) pkg-config --modversion "$name" ;;
	*:program) "$name" --version ;;
	esac 2>/dev/null ||
		LC_ALL=C apt-cache policy "$1" 2>/dev/null | sed -n -E 's/^ *Candidate: ([0-9]+:)?([0-9.]+).*/\2/p'
}

# deps_check_versions PACKAGE...: names those that are too old on this system, and then returns 1.
deps_check_versions() {
	local package version rc=0

	for package in "$@"; do
		[ -n "${DEPS_OLDEST[$package]:-}" ] || continue
		version=$(deps_version "$package") || true # a missing package is reported elsewhere
		if [ -n "$version" ] && ! printf '%s\n' "${DEPS_OLDEST[$package]}" "$version" | sort -c -V 2>/dev/null; then
			echo "$package is too old: this system has $version, and the sources need ${DEPS_OLDEST[$package]}" >&2
			rc=1
		fi
	done
	[ "$rc" = 0 ] || echo "Use the archive of a release, which brings its own libraries: see docs/reference/machines.md" >&2
	return "$rc"
}

# deps_root COMMAND...: runs the command as root, with sudo if need be. Returns 126 if it cannot.
deps_root() {
	if [ "$(id -u)" = 0 ]; then
		"$@"
	elif command -v sudo >/dev/null && sudo -n true 2>/dev/null; then
		sudo -n "$@"
	elif command -v sudo >/dev/null && [ -t 0 ]; then
		sudo "$@"
	else
		return 126
	fi
}

DEPS_WAIT_S=600 # arbitrary; new machines often run apt by themselves in the first minutes

# deps_apt ARGUMENT...: runs apt-get, and waits while another apt holds the lock. `apt-get update` ignores
# DPkg::Lock::Timeout.
deps_apt() {
	local said rc waits=false end=$((SECONDS + DEPS_WAIT_S))

	while :; do
		rc=0
		said=$(deps_root env LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get -qq "$@" 3>&1 1>&2 2>&3) || rc=$?
		if [ "$rc" = 0 ] || [ "$SECONDS" -ge "$end" ] || [[ $said != *"Could not get lock"* ]]; then
			printf '%s' "${said:+$said$'\n'}" >&2
			return "$rc"
		fi
		$waits || echo "waiting for another apt to end" >&2
		waits=true
		sleep 1
	done
}

# deps_install PACKAGE...: installs the missing packages. If that fails, prints the reason and returns 1.
deps_install() {
	local -a missing
	local rc=0

	deps_check_versions "$@" || return 1
	if ! deps_have_apt; then
		mapfile -t missing < <(deps_lacks "$@")
		[ "${#missing[@]}" != 0 ] || return 0
		echo "this system has no apt, so install these with its own package manager:" >&2
		printf '  %s\n' "${missing[@]}" >&2
		return 1
	fi
	mapfile -t missing < <(deps_missing "$@")
	if [ "${#missing[@]}" = 0 ]; then
		return 0
	fi
	echo "installing ${missing[*]}" >&2
	deps_apt update || rc=$?
	if [ "$rc" = 126 ]; then
		echo "cannot install: neither root nor sudo. As root, run:" >&2
		echo "  apt-get update && apt-get install -y --no-remove --no-install-recommends ${missing[*]}" >&2
		return 1
	fi
	deps_check_versions "${missing[@]}" || return 1 # apt may have had no lists before
	# Ignore a failed update: apt may know the packages already, and if not, the install fails.
	if ! deps_apt install -y --no-remove --no-install-recommends "${missing[@]}"; then
		echo "cannot install ${missing[*]}: apt-get failed, see above" >&2
		echo "This script lets apt remove no package. To see what it proposes, run as root:" >&2
		echo "  apt-get install --no-install-recommends ${missing[*]}" >&2
		return 1
	fi
}

# deps_debian_sources [FILTER...]: prints apt's lines for Debian's source packages, at the mirrors from which this system has its
# packages. It needs the lists of an `apt-get update`. A filter is one of `apt-get indextargets`.
# shellcheck disable=SC2016,SC2120 # fields of apt
deps_debian_sources() {
	apt-get indextargets --format 'deb-src $(REPO_URI) $(RELEASE) $(COMPONENT)' \
		'Created-By: Packages' 'Origin: Debian' 'Component: main' "$@" | sort -u
}

# deps_unpack DIR PACKAGE...: puts the program that has the package's name into DIR, unless it is there or on PATH. None of the
# package's scripts runs, and the packages that it depends on are not installed. If that fails, prints the reason and returns 1.
deps_unpack() {
	local dir=$1 package
	shift

	for package in "$@"; do
		! PATH=$PATH:$dir command -v "$package" >/dev/null || continue
		echo "unpacking $package into $dir" >&2
		mkdir -p "$dir"
		if ! deps_have_apt || ! (cd "$dir" && deps_fetch_program "$package"); then
			echo "cannot unpack $package: put that program on PATH" >&2
			return 1
		fi
	done
}

# deps_fetch_program PACKAGE: the work of deps_unpack, in the present directory. apt's lists may be missing or out of date.
deps_fetch_program() {
	local -a download=(apt-get -qq -o APT::Sandbox::User="$(id -un)" download "$1")

	{ "${download[@]}" 2>/dev/null || { deps_apt update && "${download[@]}"; }; } &&
		dpkg-deb -x "$1"_*.deb "$1.files" && mv "$1.files"/usr/*bin/"$1" . && rm -r "$1"_*.deb "$1.files"
}
