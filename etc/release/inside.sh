#!/bin/sh
# inside.sh ARCHITECTURE archive|package|both - the part of build.sh that runs in the minimal system. It fills /release/out.

set -eu
cd /release/source
export COORDFS_SWAGGER_UI=/release/swagger-ui.tgz TMPDIR=/tmp
unset CC CFLAGS CPPFLAGS LDFLAGS # those of the machine outside

die() {
	echo "inside.sh: $*" >&2
	exit 1
}

apt-get indextargets 'Label: Debian-Security' | grep -q . ||
	die "mmdebstrap has made a system without security updates: use a newer mmdebstrap"
compiler=build-essential
[ "$1" = "$(dpkg --print-architecture)" ] || compiler=crossbuild-essential-$1
apt-get -qq install -y --no-install-recommends "$compiler" patchelf jq
apt-get -qq build-dep -y --no-install-recommends -a "$1" .
mkdir /release/out
if [ "$2" = archive ]; then
	dpkg-buildpackage --rules-target=build -a "$1"
else
	dpkg-buildpackage -b -us -uc -a "$1"
	cp ../coordfs*.deb /release/out/ # with coordfs-dbgsym, which resolves backtraces
fi
[ -s debian/build/api/swagger-ui-license ] || die "coordd was built without the API explorer"
[ "$2" = package ] || etc/release/archive.sh debian/build /release/out
[ "$2" != both ] || etc/release/sources.sh /release/out/coordfs-*.tar.gz
