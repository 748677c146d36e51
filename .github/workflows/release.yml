# A tag such as v1.0.0 makes a draft of a release. A maintainer reads it, and publishes it.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: debian:12
      options: --privileged --init # the packages are tested in containers
    steps:
      - name: Install what the actions need
        run: apt-get update && apt-get install -y --no-install-recommends bzip2 ca-certificates git
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Install the toolchain
        run: tools/install-toolchain /opt/toolchain >>"$GITHUB_PATH"
      - name: Check the tag
        run: |
          git config --global --add safe.directory "$PWD"
          version=$(sed -n 's/^  VERSION //p' CMakeLists.txt)
          if [ "v$version" != "$GITHUB_REF_NAME" ]; then
            echo "The tag is $GITHUB_REF_NAME, but CMakeLists.txt has the version $version."
            exit 1
          fi
      - name: Make and test the packages
        run: |
          tools/package
          tools/package --arm64
          tools/test --manual
          cd build/packages
          sha256sum -- * > ../SHA256SUMS
          mv ../SHA256SUMS .
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: build/packages

  draft:
    needs: [test, package]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: packages
          path: packages
      - name: Make the draft
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          awk '/^## /{ releases++ } releases == 1' CHANGELOG.md > notes.md
          gh release create "$GITHUB_REF_NAME" packages/* --draft --verify-tag --notes-file notes.md
