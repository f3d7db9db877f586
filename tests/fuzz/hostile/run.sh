#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../../../packaging/dev/common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev stress fuzz.hostile [CASES]

Sends all malformed and extreme input to the decoders, the broker and the
clients. The regular expression CASES selects the clients' cases.
TEXT
}

show_help_if_asked "$@"
[[ $# -le 1 && ${1:-} != -* ]] || die "fuzz.hostile takes only a regular expression for the client cases"
build/release/bin/hostile_decoders
KLAMM_HOSTILE_ALL=1 build/release/bin/hostile_broker
if [ $# -gt 0 ]; then export KLAMM_HOSTILE_CASES=$1; fi
KLAMM_HOSTILE_ALL=1 exec build/release/bin/hostile_clients
