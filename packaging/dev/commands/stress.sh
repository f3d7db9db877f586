#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev stress                 list the long forms of the tests
       ./dev stress NAME [ARGS...]  build and run one
       ./dev stress NAME --help     print its options

The long forms include fuzzing, and builds with other toolchains.
./dev test all runs none of them. Those with seeds take these options:

  --runs N  run N seeds
  --seed S  start with seed S
  --jobs N  run N seeds at a time
  --kafka   use Apache Kafka instead of klamm-broker, if the test's help says so

example: ./dev stress sim.cluster --runs 5000 --seed 1
TEXT
}

show_help_if_asked "${1:-}"
update_long_forms
if [ $# -eq 0 ]; then
  echo "usage: ./dev stress NAME [ARGS...], where NAME is one of these:"
  list_long_forms stress
elif [ -n "$(find_long_form "$1")" ]; then
  abort_on_bugs
  run_long_form "$@"
else
  list_long_forms stress >&2
  die "there is no stress test '$1'"
fi
