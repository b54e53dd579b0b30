#!/usr/bin/env bash
# updates.sh LIST.cdx.json - names the libraries of an archive for which Debian has an update. Run it after `apt-get update`,
# on the release of Debian and the architecture that the archive was built for.
#
# Updates of a point release count too: Debian fixes less urgent vulnerabilities there, and not in its security archive.
# The exit status is 0 if there is no update, 1 if there is one, and 2 if this script cannot tell.

set -Eeuo pipefail
shopt -s extglob
export LC_ALL=C
trap 'exit 2' ERR

die() {
	echo "updates.sh: $*" >&2
	exit 2
}

# is_newer VERSION THAN: a mere rebuild, which ends with +bN, has the same sources.
is_newer() { dpkg --compare-versions "${1%+b+([0-9])}" gt "${2%+b+([0-9])}"; }

[ $# = 1 ] || die "usage: etc/release/updates.sh LIST.cdx.json"
packages=$(jq -r '.components[] | select(.purl | startswith("pkg:deb/")) |
	(.purl | capture("arch=(?<arch>[^&]+)&distro=debian-(?<debian>[^&]+)")) as $p | "\(.name) \(.version) \($p.arch) \($p.debian)"' "$1")
[ -n "$packages" ] || die "$1 names no package of Debian"
read -r _ _ _ debian <<<"$packages"
# shellcheck disable=SC2016 # fields of apt
security=$(apt-get indextargets --format '$(RELEASE)' 'Created-By: Packages' 'Label: Debian-Security' "Version: $debian" | sed -n 1p)
[ -n "$security" ] || die "apt has no list of the security updates of Debian $debian: run apt-get update, on that release"

status=0
while read -r package bundled architecture _; do
	# Each line has a version and where it is, the newest first.
	offers=$(apt-cache madison "$package:$architecture" | awk -F ' *[|] *' '/ Packages$/ { print $2, $3 }')
	[ -n "$offers" ] || die "apt does not know $package for $architecture"
	read -r newest _ <<<"$offers"
	is_newer "$newest" "$bundled" || continue
	kind="an update of a point release"
	while read -r version _ suite _; do
		if [ "$suite" = "$security/main" ] && is_newer "$version" "$bundled"; then
			kind="a security update"
		fi
	done <<<"$offers"
	echo "$package has $kind: the archive has $bundled, and Debian has $newest"
	status=1
done <<<"$packages"
[ $status != 0 ] || echo "none of the $(wc -l <<<"$packages") packages has an update"
exit $status
