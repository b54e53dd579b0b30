# Fails when Debian has an update for a library in the archive of the latest release. The remedy is a new release.
name: Updates of bundled libraries

on:
  schedule:
    - cron: "43 5 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  updates:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      # The archive for arm64 is built from the same source packages.
      - run: |
          tag=$(gh release view --json tagName --jq .tagName)
          if [ "$tag" = v0.4.0 ]; then
            echo "::notice::0.4.0 has no list of components"
          else
            gh release download "$tag" --pattern 'coordfs-*-linux-x86_64.cdx.json' --output components.json
          fi
        env:
          GH_TOKEN: ${{ github.token }}
      - name: Compare with Debian 12
        if: hashFiles('components.json') != ''
        run: |
          docker run --rm --volume "$PWD:/src:ro" --workdir /src debian:12 sh -ec '
            apt-get update -qq --error-on=any
            apt-get install -qq -y --no-install-recommends jq
            etc/release/updates.sh components.json'
