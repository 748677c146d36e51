name: Test

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: debian:12
      options: --privileged --init # tests make network namespaces
    steps:
      - name: Install what the actions need
        run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the lint asks the history which files are new
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install the toolchain
        run: tools/install-toolchain /opt/toolchain >>"$GITHUB_PATH"
      - name: Build and test
        run: |
          git config --global --add safe.directory "$PWD"
          .ci/run
