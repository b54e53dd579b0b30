#!/bin/sh
# explorer.sh JS CSS LICENSE - takes in Swagger UI, for /docs: files for coordd to serve.
#
# Where npm or its registry is not to be had they are empty, and /docs is a plain page that says so. The
# version is one, and what npm brings is checked against its sum: what is served runs in the browsers
# of a cluster's operators.
set -eu

VERSION=5.36.1
SUM=028cc336df98832f3a5fd06c4b40e8e900a3fd10ffb2c50df940e8c7979bef770aca46fff26e86a995640c22ac7a809ee4382b5b353386996c9a6f80a77137b8

js=$1 css=$2 license=$3
: >"$js"
: >"$css"
: >"$license"
here=$(dirname "$(realpath "$js")")
work=$(mktemp -d "$here/explorer.XXXXXX")
trap 'rm -rf "$work"' EXIT

give_up() {
	echo "no API explorer: $*" >&2
	exit 0
}

cd "$work"
if [ -n "${COORDFS_SWAGGER_UI:-}" ]; then # the file that npm would bring, for a build without npm
	cp "$COORDFS_SWAGGER_UI" "swagger-ui-dist-$VERSION.tgz"
else
	command -v npm >/dev/null || give_up "npm is missing"
	timeout 30 npm pack --silent --fetch-retries=0 --fetch-timeout=10000 "swagger-ui-dist@$VERSION" \
		>/dev/null 2>&1 || give_up "npm cannot get swagger-ui-dist"
fi
echo "$SUM  swagger-ui-dist-$VERSION.tgz" | sha512sum -c --quiet ||
	give_up "swagger-ui-dist is not what it was"
tar -xzf "swagger-ui-dist-$VERSION.tgz"
cd - >/dev/null
cat "$work/package/swagger-ui-bundle.js" >"$js"
cat "$work/package/swagger-ui.css" >"$css"
cat "$work/package/NOTICE" "$work/package/LICENSE" "$work/package/swagger-ui-bundle.js.LICENSE.txt" >"$license"
