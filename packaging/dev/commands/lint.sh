#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev lint [--fix]
       ./dev lint tidy [FILE...]

Checks the code with clang-format, black, flake8, shellcheck and mypy.

  --fix  format the C++ and Python code instead
  tidy   run clang-tidy on these C and C++ files, or on all that were added
         after release 0.4

example: ./dev lint --fix
TEXT
}

lint_tidy() {
  local paths=() path
  for path in "$@"; do paths+=("$(absolute_path "$path")"); done
  install_packages tidy
  configure debug
  python3 -m klammtest.peers otelcpp  # the tracing tests include its headers
  exec python3 tests/lint/check_tidy.py build/debug "${paths[@]}"
}

main() {
  case $* in
    '')
      provide linters benchmark
      configure debug
      python3 tests/lint/check_style.py build/debug
      python3 tests/lint/check_types.py ;;
    --fix)
      provide linters
      exec python3 tests/lint/check_style.py --fix ;;
    tidy | 'tidy '*) lint_tidy "${@:2}" ;;
    *) die "lint takes --fix, tidy or nothing, not '$*'" ;;
  esac
}

show_help_if_asked "$@"
select_toolchain
main "$@"
