#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev demo [--ui] [FILE] [--preset NAME]

Sends a real text, or FILE, through three nodes, and kills the leader halfway.

  --ui           keep the cluster running under a light load, with a web console
  --preset NAME  debug (default), release, asan or tsan; see ./dev build --help

example: ./dev demo /etc/services
TEXT
}

# The demo runs in the tree of ./dev test, so that the two compile the client and the broker only once.
main() {
  local others=() arguments=() targets=(klamm-demo) cluster=() word
  for word in "$@"; do
    if [ "$word" = --ui ]; then arguments+=(--ui); else others+=("$word"); fi
  done
  take_preset "${others[@]}"
  local bin=build/${preset:=debug}/bin
  if [ ${#arguments[@]} -gt 0 ]; then
    targets+=(programs)
    # The short lag time lets the user watch a paused node leave the ISR within seconds.
    cluster=("$bin/klamm" cluster run --ui-port 0 --fault-port 0 --override min.insync.replicas=2
      --override replica.lag.time.max.ms=5000 --)
  fi
  [ ${#words[@]} -le 1 ] || die "demo takes one file"
  for word in "${words[@]}"; do
    word=$(absolute_path "$word")
    [ -r "$word" ] || die "cannot read '$word'"
    arguments+=("$word")
  done
  configure "$preset"
  [ -x "$bin/klamm-demo" ] || say "the first run compiles the client and the broker, which takes a few minutes"
  build "$preset" "${targets[@]}"
  # The nodes' logs would scroll the console's address away.
  [ ${#cluster[@]} -eq 0 ] || exec 2> >(trap '' INT; grep --line-buffered -Ev '^(\[[^]]*\] (info|warning)|ready|ui) ' >&2)
  exec "${cluster[@]}" "$bin/klamm-demo" "${arguments[@]}"
}

show_help_if_asked "$@"
select_toolchain
main "$@"
