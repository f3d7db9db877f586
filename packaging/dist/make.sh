#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../dev/common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev release dist [test]

Makes the Python wheel and a portable archive with the SDK in build/dist, for
glibc 2.28 and later.

  test  also use them with that glibc and on a bare Debian 12 and 13, and build
        and run the container image
TEXT
}

show_help_if_asked "$@"
select_toolchain
[[ -z $* || $* == test ]] || die "release dist takes test or nothing, not '$*'"
if [ "$(uname)" = Darwin ]; then
  [ $# -eq 0 ] || die "release dist test needs Linux"
  build release installed
  [ ! -s build/release/missing.txt ] || die "a package must have all features; install $(missing_names build/release optional)"
  exec packaging/dist/make_macos build/release build/dist
fi
[ -x build/portable/bin/klamm ] || say "the first run compiles Klamm and some libraries: about 30 minutes on two cores"
build portable installed klamm-python
python3 -m pip install -q --disable-pip-version-check --root-user-action ignore -r packaging/dist/requirements.txt
python3 packaging/dist/make_dist.py build/portable build/dist
[ $# -eq 0 ] || exec packaging/dist/test.sh build/dist
