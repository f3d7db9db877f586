# Attaches the packages of a tag to a draft release. Only Linux on x86-64 must pass. Each other platform joins if it passes.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  version:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    container: python:3.15-bookworm
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/tools
      - name: Check that the tag is the project's version
        run: test "$GITHUB_REF_NAME" = "v$(packaging/release.py version)"
      - run: packaging/release.py check

  # The two Linux jobs are not a matrix, because a matrix has only one result, and a failure on ARM64 would stop the release.
  linux-x86-64:
    needs: version
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container: &debian
      image: python:3.15-bookworm
      options: --privileged --init  # the tests mount file systems in a chroot
      env:
        LANG: C.UTF-8
    steps: &linux-steps
      - uses: actions/checkout@v7
      - uses: ./.github/actions/tools
      - run: ./dev release
      # Upload first: the tests install many packages, and any of those could change the files.
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ github.job }}
          path: build/artifacts
          if-no-files-found: error
      - run: ./dev release test
      - run: ./dev test

  linux-arm64:
    needs: version
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 120
    container: *debian
    steps: *linux-steps

  macos:
    needs: version
    runs-on: macos-26
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/tools
      - run: ./dev release dist
      - uses: actions/upload-artifact@v7
        with:
          name: macos
          path: build/dist
          if-no-files-found: error
      - name: Add the second loopback address that some tests need
        run: sudo ifconfig lo0 alias 127.0.0.2
      - run: ./dev test

  draft:
    needs: [linux-x86-64, linux-arm64, macos]
    # Without always(), a job that has failed or timed out on another platform would skip this one.
    if: always() && needs.linux-x86-64.result == 'success'
    runs-on: ubuntu-latest
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      # A job whose tests have failed has uploaded its files too, so its result decides.
      - if: needs.macos.result == 'success'
        uses: actions/download-artifact@v8
        with:
          name: macos
      - if: needs.linux-arm64.result == 'success'
        uses: actions/download-artifact@v8
        with:
          name: linux-arm64
      # This comes last, so that its sources and notes replace those of ARM64.
      - uses: actions/download-artifact@v8
        with:
          name: linux-x86-64
      - run: sha256sum klamm-* >SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --verify-tag --notes-file NOTES.md klamm-* SHA256SUMS
        env:
          GH_TOKEN: ${{ github.token }}
