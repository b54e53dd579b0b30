#!/usr/bin/env bash
# publish.sh DIR - pushes the images that build.sh has made, and the chart of these sources, to a registry.
#
#   $REGISTRY/coordfs-node:VERSION          one image, for the architectures of all DIR/coordfs-VERSION-image-*.tar.gz
#   oci://$REGISTRY/charts/coordfs:VERSION  the chart, with that image as its default
#
#   REGISTRY                           HOST/PATH, such as registry.example.com/team
#   REGISTRY_USER, REGISTRY_PASSWORD   an account that may push there
#
# It needs buildah and helm, and no container engine. The login is kept only while it runs.

set -euo pipefail

die() {
	echo "publish.sh: $*" >&2
	exit 1
}

[ $# = 1 ] || die "usage: etc/release/publish.sh DIR"
for name in REGISTRY REGISTRY_USER REGISTRY_PASSWORD; do
	[ -n "${!name:-}" ] || die "$name is not set: see \"Releases\" in CONTRIBUTING.md"
done
host=${REGISTRY%%/*}
[[ $host == *[.:]* ]] || die "REGISTRY must begin with a host, as in registry.example.com/team"
top=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../..
version=$(sed -n "s/^  version: '\(.*\)',/\1/p" "$top/meson.build")
image=$REGISTRY/coordfs-node:$version
files=("$1/coordfs-$version"-image-*.tar.gz)
[ -e "${files[0]}" ] || die "$1 has no image of coordfs $version"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export REGISTRY_AUTH_FILE=$work/buildah.json HELM_REGISTRY_CONFIG=$work/helm.json

own_buildah() { buildah --root "$work/root" --runroot "$work/run" --storage-driver vfs "$@"; }

package_chart() {
	local named

	cp -r "$top/etc/kubernetes/chart" "$work/chart"
	# The tag is left to appVersion: `helm upgrade --reuse-values` keeps the values of the old chart.
	printf '\nimage: {repository: "%s"}\n' "${image%:*}" >>"$work/chart/values.yaml"
	helm package "$work/chart" --version "$version" --app-version "$version" --destination "$work"
	named=$(helm template "$work/coordfs-$version.tgz" | sed -n 's/^[ -]*image: "\(.*\)"$/\1/p' | sort -u)
	[ "$named" = "$image" ] || die "the chart's pods would run \"$named\", and not $image"
}

push_image() {
	local file unpacked

	own_buildah login --username "$REGISTRY_USER" --password-stdin "$host" <<<"$REGISTRY_PASSWORD"
	own_buildah manifest create localhost/all
	for file in "${files[@]}"; do
		unpacked=$(mktemp "$work/image.XXXXXX")
		gzip -dc "$file" >"$unpacked" # buildah cannot read a compressed one
		own_buildah manifest add localhost/all "docker-archive:$unpacked"
	done
	own_buildah manifest push --quiet --all localhost/all "docker://$image"
}

push_chart() {
	helm registry login --username "$REGISTRY_USER" --password-stdin "$host" <<<"$REGISTRY_PASSWORD"
	helm push "$work/coordfs-$version.tgz" "oci://$REGISTRY/charts"
}

package_chart
push_image # first, so that no chart names an image that is missing
push_chart
