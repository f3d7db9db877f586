name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  version:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v4
      - name: Check that the tag is the project's version
        run: test "$GITHUB_REF_NAME" = "v$(packaging/release.py version)"
      - run: packaging/release.py check

  linux:
    needs: version
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    container:
      image: debian:12
      options: --privileged --init  # the tests mount file systems in a chroot
    env:
      LANG: C.UTF-8
    steps:
      - name: Install Git
        run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v4
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: ./dev test
      - run: ./dev release test
      - name: Leave the files for all platforms to one runner
        if: endsWith(matrix.runner, '-arm')
        run: cd build/artifacts && rm "klamm-${GITHUB_REF_NAME#v}.tar.gz" NOTES.md SHA256SUMS
      - uses: actions/upload-artifact@v4
        with:
          name: ${{ matrix.runner }}
          path: build/artifacts

  macos:
    needs: version
    runs-on: macos-15  # the first whose default Xcode is 16
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v4
      - name: Add the second loopback address that some tests need
        run: sudo ifconfig lo0 alias 127.0.0.2
      - run: ./dev test
      - run: ./dev release dist
      - uses: actions/upload-artifact@v4
        with:
          name: macos
          path: build/dist

  draft:
    needs: [linux, macos]
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          merge-multiple: true
      - run: sha256sum -- *klamm* >SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --verify-tag --notes-file NOTES.md ./*klamm* SHA256SUMS
        env:
          GH_TOKEN: ${{ github.token }}
