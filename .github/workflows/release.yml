name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: debian:12  # the oldest supported system, because it decides which glibc the binaries need
      options: --privileged --init  # the tests mount file systems in a chroot
    env:
      LANG: C.UTF-8
    steps:
      - name: Install Git
        run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Check that the tag is the project's version
        run: grep -F "project(klamm VERSION ${GITHUB_REF_NAME#v} " CMakeLists.txt
      - run: ./dev dist test
      - uses: actions/upload-artifact@v4
        with:
          name: dist
          path: build/dist

  draft:
    needs: build
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: dist
      - run: sha256sum klamm-* >SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --verify-tag --generate-notes klamm-* SHA256SUMS
        env:
          GH_TOKEN: ${{ github.token }}
