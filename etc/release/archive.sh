#!/usr/bin/env bash
# archive.sh BUILD OUT - packs the programs of a build directory into OUT/coordfs-VERSION-linux-MACHINE.tar.gz, with every
# library that they load. Run it on the Debian system that has built them: the libraries and licences come from its packages.
# It also writes the list of the archive's components, in CycloneDX's format, to OUT/coordfs-VERSION-linux-MACHINE.cdx.json.
#
#   bin/PROGRAM            launcher.c, which starts the program of the same name in ...
#   lib/coordfs/RELEASE/   the programs and the libraries. RELEASE differs if any of these does
#   lib/coordfs/RELEASE/glibc/   glibc and its loader, for systems that have an older one or none
#   sbin/ share/ lib/systemd/    as `meson install` makes them; install.sh completes the units

set -euo pipefail
shopt -s inherit_errexit
umask 022
export LC_ALL=C

die() {
	echo "archive.sh: $*" >&2
	exit 1
}

[ $# = 2 ] || die "usage: etc/release/archive.sh BUILD OUT"
for tool in patchelf jq; do
	command -v $tool >/dev/null || die "$tool is missing: apt-get install $tool"
done
top=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../..
build=$1
out=$2
case $(readelf -h "$build/coordd") in
*X86-64*) machine=x86_64 ;;
*AArch64*) machine=aarch64 ;;
*) die "$build/coordd is neither for x86-64 nor for arm64" ;;
esac
triplet=$machine-linux-gnu
version=$("$top/etc/version.sh")
name=coordfs-$version-linux-$machine
# Two builds of one commit must give the same bytes, so the only date is that of the last release, as in Debian's package.
epoch=$(date -d "$(sed -n '/^ -- /{s/.*>  //p;q}' "$top/debian/changelog")" +%s)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
tree=$work/$name
runtime=$work/runtime
docs=$tree/share/doc/coordfs

# The package that has this library. dpkg knows it under /lib or /usr/lib.
package_of() { # SONAME
	awk -F ': ' -v path="/lib/$triplet/$1" '!/^diversion/ && ($2 == path || $2 == "/usr" path) { print $1 }' "$work/owners" | grep . ||
		die "no package has /usr/lib/$triplet/$1"
}

add_library() { # SONAME
	local package file=$1

	[[ ! -e $runtime/$1 && ! -e $runtime/glibc/$1 && $1 != ld-linux* ]] || return 0
	package=$(package_of "$1")
	[[ ${package%:*} != @(libc6|libgcc-s1) ]] || file=glibc/$1
	echo "$package $file" >>"$work/libraries"
	install -m 644 "/usr/lib/$triplet/$1" "$runtime/$file"
	add_needed "$runtime/$file"
}

add_needed() { # FILE
	local needed library

	needed=$(patchelf --print-needed "$1")
	for library in $needed; do
		add_library "$library"
	done
}

# Sets $release.
add_programs() {
	local program library loader rpath

	mkdir -p "$runtime/glibc"
	dpkg-query -S "*/lib/$triplet/lib*.so.*" >"$work/owners"
	for program in coordd coordctl; do
		"$triplet-strip" --strip-debug -o "$runtime/$program" "$tree/bin/$program"
		add_needed "$runtime/$program"
	done
	add_library libcurl.so.4 # the programs load it when they need it
	add_library libgcc_s.so.1 # libc loads it when a thread exits or is cancelled
	# A preloaded library of an older system may need these, and that system's own do not work with another libc.
	for library in libm.so.6 libdl.so.2 libpthread.so.0 librt.so.1 libutil.so.1 libanl.so.1 libresolv.so.2; do
		add_library $library
	done
	loader=$(patchelf --print-interpreter "$runtime/coordd")
	cp "/usr/lib/$triplet/${loader##*/}" "$runtime/glibc/ld.so"
	echo "$(package_of libc.so.6) glibc/ld.so" >>"$work/libraries"
	release=$version-$(find "$runtime" -type f -print0 | sort -z | xargs -0 cat | sha256sum | cut -c 1-12)
	rpath=\$ORIGIN/../lib/coordfs/$release
	for program in coordd coordctl; do
		# Unlike RUNPATH, RPATH comes before LD_LIBRARY_PATH, and also counts for the libraries of libraries.
		patchelf --force-rpath --set-rpath "$rpath/glibc:$rpath" "$runtime/$program"
		"$triplet-gcc" -O2 -Wall -Wextra -Werror -ffreestanding -fno-stack-protector -fPIE -static-pie -nostdlib \
			-Wl,-z,noexecstack -DPROGRAM="\"$program\"" -DRUNTIME="\"../lib/coordfs/$release\"" \
			-DSYSTEM_LOADER="\"$loader\"" -DGLIBC_RPATH="\"$rpath/glibc:\"" \
			-o "$tree/bin/$program" "$top/etc/release/launcher.c"
		readelf -r "$tree/bin/$program" | grep -q 'no relocations' || die "the launcher has relocations, which nothing applies"
	done
	mkdir "$tree/lib/coordfs"
	mv "$runtime" "$tree/lib/coordfs/$release"
}

add_licenses() {
	local package library details

	mkdir -p "$docs/licenses"
	cp "$top/debian/copyright" "$docs/licenses/coordfs"
	[ ! -s "$build/api/swagger-ui-license" ] || cp "$build/api/swagger-ui-license" "$docs/licenses/swagger-ui"
	cp -rL /usr/share/common-licenses "$docs/licenses/"
	echo "$(dpkg-query -S /usr/include/uthash.h | sed 's/[:,] .*//') uthash.h" >>"$work/libraries"
	dpkg-query -W -f '${binary:Package} ${source:Package}=${source:Version} ${Version} ${Architecture}\n' >"$work/packages"
	{
		cat <<-END
			The libraries in lib/coordfs/$release/ are unchanged files of Debian's packages. uthash.h is compiled
			into the programs. Each package has its licence in a file here. The texts that these files refer to are in
			common-licenses/.

			Several libraries are under the GNU LGPL. They are linked dynamically, and you may replace them with your own
			builds. Their sources, with Debian's changes, are in $name.sources.tar,
			which is published beside this archive. Each line names the exact source package.

			FILE PACKAGE SOURCE=VERSION PACKAGE-VERSION ARCHITECTURE
		END
		sort -k 2 "$work/libraries" | while read -r package library; do
			read -r _ details < <(grep "^$package " "$work/packages") || die "dpkg does not know $package"
			cp "/usr/share/doc/${package%:*}/copyright" "$docs/licenses/${package%:*}"
			echo "$library ${package%:*} $details"
		done | tee "$work/components"
	} >"$docs/licenses/SOURCES"
}

list_components() {
	local explorer="" sum

	sum=$(sha256sum <"$out/$name.tar.gz" | cut -c 1-64)
	[ ! -s "$build/api/swagger-ui-license" ] || explorer=$(sed -n 's/^VERSION=//p' "$top/api/pages/explorer.sh")
	# shellcheck disable=SC1091 # a file of the system
	jq -n -f "$top/etc/release/components.jq" --rawfile components "$work/components" --rawfile sums "$tree/SHA256SUMS" \
		--arg version "$version" --arg runtime "lib/coordfs/$release/" --arg explorer "$explorer" \
		--arg archive_sum "$sum" \
		--arg system "$(. /etc/os-release && echo "$ID-${VERSION_ID:-sid}")" --arg date "$(date -u -d "@$epoch" +%FT%TZ)" \
		--arg uuid "${sum:0:8}-${sum:8:4}-8${sum:13:3}-8${sum:17:3}-${sum:20:12}" # of version 8, whose bits are the maker's choice
}

meson install -C "$build" --no-rebuild --quiet --destdir "$work/installed"
mv "$(find "$work/installed" -path '*/bin/coordd' -printf '%h/..' | xargs -0 realpath)" "$tree"
rm "$tree"/lib/systemd/system/*
cp "$top"/etc/*.service.in "$tree/lib/systemd/system/"
add_programs
add_licenses
cp -r "$top"/{README.md,CHANGELOG.md,LICENSE,docs} "$docs/"
sed "s/@machine@/$machine/; s/@release@/$release/" "$top/etc/release/install.sh" >"$tree/install.sh"
chmod +x "$tree/install.sh"
(cd "$tree" && find . -type f -printf '%P\n' | sort | xargs sha256sum >"$work/sums")
mv "$work/sums" "$tree/SHA256SUMS"
tar -C "$work" --sort=name --owner=0 --group=0 --numeric-owner --mode=u+w,go-w,a+rX,a-s --mtime="@$epoch" --format=gnu \
	--use-compress-program='gzip -n' -cf "$out/$name.tar.gz" "$name"
list_components >"$out/$name.cdx.json"
