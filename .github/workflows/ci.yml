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
      # Tests put clusters in network namespaces, and the sanitizers turn off address randomization. --init reaps killed brokers.
      options: --privileged --init
    env:
      CCACHE_DIR: /ccache
      CCACHE_MAXSIZE: 1G
      LANG: C.UTF-8
    steps:
      - uses: actions/checkout@v4
      - uses: ./.github/actions/languages
      - uses: actions/cache@v4
        with:
          path: /ccache
          key: ccache-${{ github.sha }}
          restore-keys: ccache-
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
