#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../../../packaging/dev/common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev stress system.broker.upgrade COMMIT | PROGRAM

Restarts the nodes one by one under load: from that commit's klamm-broker, or
that program, to this build's, and back.
TEXT
}

show_help_if_asked "$@"
select_toolchain
[[ $# -eq 1 && $1 != -* ]] || die "system.broker.upgrade takes a commit, or the path of an older klamm-broker"
previous=$1
if [ ! -f "$previous" ]; then
  commit=$(git rev-parse --quiet --verify "$1^{commit}") || die "'$1' is neither a file nor a commit"
  mkdir -p "build/previous/$commit"
  git archive "$commit" | tar -x -C "build/previous/$commit"
  "build/previous/$commit/dev" build klamm-broker >&2
  previous=build/previous/$commit/build/release/bin/klamm-broker
fi
build release klamm-chaos programs
[[ $previous == /* ]] || previous=$PWD/$previous
KLAMM_PREVIOUS_BROKER=$previous exec python3 tests/system/broker/test_growing.py RollingRestartTest
