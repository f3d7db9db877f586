#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev lint [--fix]
       ./dev lint tidy [FILE...]

Checks the code with clang-format, black, flake8 and shellcheck.

  --fix  format the C++ and Python code instead
  tidy   run clang-tidy on these sources, or on the changed ones.
         KLAMM_TIDY_LIMIT=N checks only the latest N.

example: ./dev lint --fix
TEXT
}

# changed_sources: lists the sources that differ from main, the latest changes first. On main, those of the last 20 commits.
changed_sources() {
  local base range=-20
  base=$(git merge-base HEAD origin/main 2>/dev/null || git merge-base HEAD main 2>/dev/null || git rev-parse HEAD)
  [ "$base" = "$(git rev-parse HEAD)" ] || range=$base..HEAD
  { git diff --name-only HEAD; git log --name-only --format= "$range"; } | awk '/[.]cc$/ && !seen[$0]++' |
    while read -r source; do [ ! -f "$source" ] || echo "$source"; done
}

lint_tidy() {
  local sources=("$@") limit=${KLAMM_TIDY_LIMIT:-9999} source
  [ $# -gt 0 ] || while read -r source; do sources+=("$source"); done < <(changed_sources)
  [ ${#sources[@]} -gt 0 ] || { say "no source has changed"; return; }
  [ ${#sources[@]} -le "$limit" ] || { say "checking the latest $limit of ${#sources[@]} sources"; sources=("${sources[@]:0:limit}"); }
  install_packages tidy
  python3 -m klammtest.peers otelcpp  # the tracing tests include its headers
  configure debug
  printf '%s\0' "${sources[@]}" | xargs -0 -n 1 -P "$(count_processors)" clang-tidy --quiet -p . 2>/dev/null | tee build/tidy.log ||
    { grep ' error: ' build/tidy.log || true; die "clang-tidy has found errors"; }
  say "clang-tidy: ${#sources[@]} sources, no errors"
}

main() {
  case $* in
    '')
      provide linters benchmark
      configure debug
      exec python3 tests/lint/check_style.py build/debug ;;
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
