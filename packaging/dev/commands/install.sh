#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev install PREFIX [--preset debug|release]

Installs the libraries, the broker and the tools below PREFIX, from the demo's
unoptimized build. For production and measurements, add --preset release.

example: ./dev install ~/klamm-sdk
TEXT
}

# explain_use PREFIX: prints the variables that a user's shell and CMake project need.
explain_use() {
  local path=$1/bin prefixes=$1 tools='' environment=$PWD/build/env/dev
  if [ "$toolchain" != system ]; then
    say "they need $environment, and your programs need its compiler"
    path+=:$environment/bin prefixes+=:$environment tools=' CC=gcc CXX=g++ CMAKE_GENERATOR=Ninja'
  fi
  say "to use them:  export PATH=$(printf %q "$path"):\$PATH CMAKE_PREFIX_PATH=$(printf %q "$prefixes")$tools"
}

# By default this continues the demo's build, so that a new user compiles the client and the broker only once.
main() {
  take_preset "$@"
  [[ ${#words[@]} -eq 1 && -n ${words[0]} ]] || die "install takes one folder, as in: ./dev install ~/klamm-sdk"
  [[ ${preset:=debug} =~ ^(debug|release)$ ]] || die "install takes --preset debug or release, not '$preset'"
  local prefix
  prefix=$(absolute_path "${words[0]}")
  if ! mkdir -p "$prefix" || [ ! -w "$prefix" ]; then
    die "cannot write to '$prefix'; choose a folder of your own, or see docs/guide/building.md"
  fi
  build "$preset" installed
  rm -f "build/$preset/install_manifest.txt"  # root owns it after a sudo cmake --install
  cmake --install "build/$preset" --prefix "$prefix" --strip >/dev/null
  say "installed the libraries, the broker and the tools in $prefix"
  [ "$preset" = release ] || say "they are unoptimized; for production and measurements, add --preset release"
  explain_use "$prefix"
}

show_help_if_asked "$@"
select_toolchain
main "$@"
