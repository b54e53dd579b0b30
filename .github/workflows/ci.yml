# Runs the short and the long tests on Debian 12. Once a week, and for release.yml, it runs `tests/run.sh release`, which has the rest.
# nightly.yml calls it for `tests/run.sh seeds`.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 3 * * 0'
  workflow_call:
    inputs:
      suite:
        type: string
        required: true

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  tests:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ (inputs.suite || github.event_name == 'schedule') && 360 || 60 }} # GitHub ends any job after 360
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26

      # The tests mount FUSE, and make namespaces and cgroups. Before Linux 6.15 the kernel reports exit statuses only to the
      # host's pid and network namespaces, which the `container` key of a job cannot share. /var/tmp has the nodes' data, and
      # must not be an overlay.
      - name: Run the test suite
        env:
          SUITE: ${{ inputs.suite || github.event_name == 'schedule' && 'release' || 'all' }}
        run: |
          docker run --rm --privileged --pid=host --network=host --cgroupns=host --shm-size=2g \
            --volume "$(dirname "$(command -v node)")/..:/opt/node:ro" \
            --volume /var/tmp --volume "$PWD:/src" --workdir /src debian:12 sh -ec '
              PATH=/opt/node/bin:$PATH
              apt-get update -qq
              apt-get install -qq -y --no-install-recommends ca-certificates git
              git config --global --add safe.directory /src
              exec .ci/run "$0"' "$SUITE"
