# Tests a tag that etc/release.sh has made, builds its downloads, attests them, and attaches them to a draft of a release.
# publish.yml goes on when that draft is published.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  tests:
    uses: ./.github/workflows/ci.yml
    with:
      suite: release

  packages:
    needs: tests
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    strategy:
      matrix:
        debian: [12, 13]
        architecture: [amd64, arm64]
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # In Debian, which has the keys of its own archive. mmdebstrap needs the right to mount.
      - name: Build the package, and for Debian 12 the archive with its list of components and its sources
        run: |
          docker run --rm --privileged --volume "$PWD:/src" --workdir /src debian:13 sh -ec '
            apt-get update -qq
            apt-get install -qq -y --no-install-recommends ca-certificates git mmdebstrap npm
            git config --global --add safe.directory /src
            etc/release/build.sh ${{ matrix.debian }} ${{ matrix.architecture }}'
      - uses: actions/upload-artifact@v4
        with:
          name: debian${{ matrix.debian }}-${{ matrix.architecture }}
          path: build-release/

  images:
    needs: tests
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: etc/release/build.sh image
      - uses: actions/upload-artifact@v4
        with:
          name: image-${{ matrix.runner }}
          path: build-release/

  draft:
    needs: [packages, images]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v4
        with:
          path: build-release
          merge-multiple: true
      - run: etc/release/build.sh source
      - run: etc/release/build.sh sums
      - uses: actions/attest-build-provenance@v3
        with:
          subject-path: build-release/*
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." build-release/*
        env:
          GH_TOKEN: ${{ github.token }}
