# CI has fixed seeds. This draws new ones each night. tests/README.md says what to do with a seed that finds a fault.
name: New seeds

on:
  schedule:
    - cron: "23 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  tests:
    uses: ./.github/workflows/ci.yml
    with:
      suite: seeds
