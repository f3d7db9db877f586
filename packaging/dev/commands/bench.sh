#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev bench [CASE...] [ARGS...]  measure Klamm beside its peers
       ./dev bench NAME [ARGS...]       run another benchmark; it has a --help
       ./dev bench --list               list the cases and the other benchmarks
TEXT
}

if [[ $# -gt 0 && $1 != -* ]]; then
  update_long_forms
  if [ -n "$(find_long_form "bench.$1")" ]; then run_long_form "bench.$1" "${@:2}"; fi
fi
if asks_for_help "$@"; then
  usage
  echo
  if has python3; then python3 tests/bench/bench.py --help; fi
  exit
fi
select_toolchain
case " $* " in
  *" --list "*)
    configure release
    python3 tests/bench/bench.py "$@"
    printf '\nOther benchmarks:\n'
    list_long_forms bench
    exit ;;
  *" --report "*) ;;
  *)
    install_packages kafka confluent franz namespaces
    build release programs bench_clients
    for peer in kafka confluent franz; do fetch $peer || say "could not fetch the peer $peer"; done ;;
esac
provide plots
exec build/peers/plots/bin/python3 tests/bench/bench.py "$@"
