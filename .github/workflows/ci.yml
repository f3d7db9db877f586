name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: python:3.15-bookworm  # Debian 12
      # Tests put clusters in network namespaces. --init reaps killed brokers.
      options: --privileged --init
    env:
      CCACHE_DIR: /ccache
      CCACHE_MAXSIZE: 1G
      LANG: C.UTF-8
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0  # the linters need the history to tell which files are new
      - uses: ./.github/actions/tools
      - uses: actions/cache@v6
        with:
          path: /ccache
          key: ccache-${{ github.sha }}
          restore-keys: ccache-
      - run: .ci/run
