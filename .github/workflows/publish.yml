# Pushes the image and the chart of a release when its draft is published. CONTRIBUTING.md names the variables.
name: Publish

on:
  release:
    types: [published]

permissions:
  contents: read

jobs:
  publish:
    runs-on: ubuntu-24.04 # has buildah and Helm
    timeout-minutes: 20
    permissions:
      contents: read
      attestations: read
      packages: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Download the release's images, and verify that release.yml has built them
        run: |
          gh release download "$GITHUB_REF_NAME" --pattern 'coordfs-*-image-*.tar.gz' --dir build-release
          for file in build-release/*; do
            gh attestation verify "$file" --repo "$GITHUB_REPOSITORY" --signer-workflow "$GITHUB_REPOSITORY/.github/workflows/release.yml"
          done
        env:
          GH_TOKEN: ${{ github.token }}
      - run: etc/release/publish.sh build-release
        env:
          REGISTRY: ${{ vars.REGISTRY }}
          REGISTRY_USER: ${{ vars.REGISTRY_USER || github.actor }}
          REGISTRY_PASSWORD: ${{ vars.REGISTRY_USER && secrets.REGISTRY_PASSWORD || !vars.REGISTRY_USER && github.token || '' }}
