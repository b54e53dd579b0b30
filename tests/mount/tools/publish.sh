#!/usr/bin/env bash
# publish.sh - etc/release/publish.sh pushes the images of two architectures and the chart to a registry on this machine.

# shellcheck source=tests/lib/cluster.sh
. "$(dirname "$0")/../../lib/cluster.sh"
# shellcheck source=etc/cluster/deps.sh
. "$SOURCE/etc/cluster/deps.sh"

PATH=$PATH:$SOURCE/build-helm/bin:$SOURCE/build-kubernetes/bin:$SOURCE/build-servers
[ "$(id -u)" = 0 ] || skip_all "not root"
command -v helm >/dev/null || skip_all "no helm; .ci/run shows how to install it"
deps_install buildah || skip_all "no buildah"
deps_unpack "$SOURCE/build-servers" docker-registry || skip_all "no docker-registry"

VERSION=$(sed -n "s/^  version: '\(.*\)',/\1/p" "$SOURCE/meson.build")
HOST=127.0.0.1:$(free_port)
export HOME=$work KUBECONFIG=$work/none SSL_CERT_FILE=$work/registry.pem
export REGISTRY=$HOST/team REGISTRY_USER=releases REGISTRY_PASSWORD=right

get() { # PATH [OPTION OF CURL...]
	curl -fsS --cacert "$SSL_CERT_FILE" -u "$REGISTRY_USER:$REGISTRY_PASSWORD" "${@:2}" "https://$HOST/v2/$1"
}

start_registry() {
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=registry -addext subjectAltName=IP:127.0.0.1 \
		-keyout "$work/registry.key" -out "$SSL_CERT_FILE"
	# shellcheck disable=SC2016 # bcrypt's settings
	perl -e 'print "$ARGV[0]:", crypt($ARGV[1], q($2b$04$) . "." x 22), "\n"' "$REGISTRY_USER" "$REGISTRY_PASSWORD" >"$work/users"
	cat >"$work/registry.yml" <<-END
		version: 0.1
		storage: {inmemory: {}}
		auth: {htpasswd: {realm: test, path: "$work/users"}}
		http: {addr: "$HOST", tls: {certificate: "$SSL_CERT_FILE", key: "$work/registry.key"}}
	END
	docker-registry serve "$work/registry.yml" >"$work/registry.out" 2>&1 &
	wait_until 20 get ""
}

# make_image MACHINE ARCHITECTURE: writes an image of one file, as `docker save` does.
make_image() {
	local dir=$work/image-$1

	mkdir -p "$dir" "$work/release"
	echo "$1" >"$dir/machine"
	tar -C "$dir" -cf "$dir/layer.tar" machine
	jq -n --arg architecture "$2" --arg layer "sha256:$(sha256sum <"$dir/layer.tar" | cut -c 1-64)" \
		'{os: "linux", $architecture, config: {}, rootfs: {type: "layers", diff_ids: [$layer]}}' >"$dir/config.json"
	jq -n --arg name "coordfs-node:$VERSION" '[{Config: "config.json", RepoTags: [$name], Layers: ["layer.tar"]}]' >"$dir/manifest.json"
	tar -C "$dir" -czf "$work/release/coordfs-$VERSION-image-$1.tar.gz" manifest.json config.json layer.tar
}

publish() { "$SOURCE/etc/release/publish.sh" "$work/release"; }

the_image_and_the_chart_are_pushed_only_with_the_right_settings() {
	start_registry
	expect_failure publish # there is no image yet
	make_image x86_64 amd64
	make_image aarch64 arm64
	REGISTRY="" expect_failure publish
	REGISTRY_PASSWORD=wrong expect_failure publish
	get _catalog | jq -e '.repositories == []'

	publish
	get "team/coordfs-node/manifests/$VERSION" \
		-H 'Accept: application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.oci.image.index.v1+json' |
		jq -e '[.manifests[].platform.architecture] | sort == ["amd64", "arm64"]'
	expect_failure helm pull "oci://$REGISTRY/charts/coordfs" --version "$VERSION" -d "$work" # no login has stayed
	helm registry login -u "$REGISTRY_USER" --password-stdin "$HOST" <<<"$REGISTRY_PASSWORD"
	helm template "oci://$REGISTRY/charts/coordfs" --version "$VERSION" | grep -F "image: \"$REGISTRY/coordfs-node:$VERSION\""
}

run_cases the_image_and_the_chart_are_pushed_only_with_the_right_settings
