name: Nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
      - uses: actions/checkout@v7
      - id: list
        run: echo "parts=$(.ci/full --list | jq --raw-input --null-input --compact-output '[inputs]')" >>"$GITHUB_OUTPUT"

  full:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      image: python:3.15-bookworm
      options: --privileged --init  # as in ci.yml
    env:
      LANG: C.UTF-8
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0  # the linters need the history to tell which files are new
      - uses: ./.github/actions/tools
      - run: .ci/full ${{ matrix.part }}

  # This user has no compiler and no CMake, so ./dev takes them from conda-forge.
  without-root:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: debian:12
      options: --init
    steps:
      - name: Install Git
        run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v7
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - name: Create an ordinary user
        run: |
          install -m 755 "$(command -v micromamba)" /usr/local/bin
          useradd --create-home user
          cp -R . /home/user/klamm
          chown -R user /home/user/klamm
      - run: runuser --login user --command 'klamm/dev demo'
      - run: runuser --login user --command 'klamm/dev install sdk && sdk/bin/klamm --version'
      - run: runuser --login user --command 'klamm/dev test'

  arm64:
    runs-on: ubuntu-24.04-arm
    timeout-minutes: 90
    container:
      image: python:3.15-bookworm
      options: --privileged --init  # the packages are tested in a chroot
    env:
      LANG: C.UTF-8
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/tools
      - run: ./dev demo
      - run: ./dev test
      - run: ./dev release dist test
      - uses: actions/upload-artifact@v7
        with:
          name: linux-arm64
          path: build/dist

  macos:
    runs-on: macos-26
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/tools
      - name: Add the second loopback address that some tests need
        run: sudo ifconfig lo0 alias 127.0.0.2
      - run: /bin/bash dev demo  # the system's Bash 3.2
      - run: /bin/bash dev test
      - run: /bin/bash dev release dist
      - uses: actions/upload-artifact@v7
        with:
          name: macos-arm64
          path: build/dist

  cross:
    strategy:
      fail-fast: false
      matrix:
        arguments: [arm64, "arm64 '^unit[.]'", macos]
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: python:3.15-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/tools
      - run: ./dev stress package.toolchains.${{ matrix.arguments }}
