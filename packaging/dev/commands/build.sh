#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev build [TARGET...] [--preset NAME]

Builds the programs and libraries, or only these CMake targets, in build/NAME.

  --preset release  optimized (default)
  --preset debug    unoptimized, and fast to build
  --preset asan     with the address and undefined-behaviour sanitizers
  --preset tsan     with the thread sanitizer

If the compiler or a library is missing, ./dev installs it with apt or Homebrew.
Without root, it creates a conda-forge environment in build/env instead.
KLAMM_ENV=conda always does that, and KLAMM_ENV=system never.

example: ./dev build klamm-broker
TEXT
}

main() {
  take_preset "$@"
  if [ ${#words[@]} -gt 0 ]; then
    build "${preset:-release}" "${words[@]}"
  elif [ "${preset:-release}" = release ]; then
    build release installed
    say "the programs are in build/release/bin; to install them: ./dev install PREFIX --preset release"
  else
    build "$preset" programs
    say "the programs are in build/$preset/bin"
  fi
}

show_help_if_asked "$@"
select_toolchain
main "$@"
