#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev test [NAME | all] [--preset NAME]

Runs the unit, conformance, integration, client, cluster and fault tests,
unoptimized.

  NAME           build, fetch and run only the tests that match this regular
                 expression. A test's name is its path in tests, with dots.
  all            add the three parts below, which take over an hour
  full           simulations, Apache Kafka, other clients, packages and guides
  mutants        the simulations must find each deliberate bug
  bench          a short form of the benchmarks
  --preset NAME  debug, release, asan or tsan; see ./dev build --help

example: ./dev test unit.producer
TEXT
}

show_help_if_asked "$@"
select_toolchain
take_preset "$@"
run_tests "$preset" "${words[@]}"
