#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev docs [site [--preset NAME] | screenshots]

Regenerates docs/config from the code.

  site         build the documentation site in build/site, from the debug tree
               or that of --preset. A first run also compiles that tree, and
               can take over ten minutes.
  screenshots  take the guide's screenshots of the web console

example: ./dev docs site
TEXT
}

main() {
  case $* in
    '')
      build release klamm-config-tables
      build/release/bin/klamm-config-tables docs/config
      git --no-pager diff --stat -- docs/config docs/guide ;;
    site | 'site --preset'*)
      take_preset "$@"
      provide sphinx
      build "${preset:=debug}" programs klamm-python
      say "building the site"
      exec build/peers/sphinx/bin/python3 docs/site/build.py "build/$preset" build/site ;;
    screenshots)
      provide chromium fonts
      exec python3 tests/docs/screenshots.py docs/guide/console ./dev demo --ui --preset release LICENSE ;;
    *) die "docs takes site, screenshots or nothing, not '$*'" ;;
  esac
}

show_help_if_asked "$@"
select_toolchain
main "$@"
