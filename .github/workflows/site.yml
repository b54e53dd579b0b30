# Builds the manual of the branch main as a site, and publishes it with GitHub Pages. CONTRIBUTING.md names the setting that this needs.
name: Site

on:
  push:
    branches: [main]
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: site

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Build the site with Debian's packages, and check its links
        run: docker run --rm --volume "$PWD:/src" --workdir /src debian:12 etc/site/build.sh
      - uses: actions/upload-pages-artifact@v3
        with:
          path: build-site

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - id: deploy
        uses: actions/deploy-pages@v4
