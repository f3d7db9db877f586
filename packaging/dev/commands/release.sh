#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev release [test]
       ./dev release dist [test]

Makes the wheel, the SDK and the sources in build/artifacts, with checksums.

  test       install and use the files that ./dev release has made
  dist       make only the wheel and the portable SDK, in build/dist
  dist test  make those two, then install and use them

example: ./dev release && ./dev release test
TEXT
}

make_release() {
  rm -rf build/artifacts
  python3 packaging/release.py check
  packaging/dist/make.sh
  build/env/dist/bin/python3 packaging/release.py collect build/artifacts build/dist/*
}

# It makes nothing again. Otherwise the release workflow would upload one set of files and test another.
test_release() {
  [ -f build/artifacts/SHA256SUMS ] || die "build/artifacts has no release; run ./dev release first"
  packaging/dist/test.sh build/artifacts
  provide build pytest openssl
  python3 tests/package/test_dist.py sources build/artifacts
}

[ "${1:-}" != dist ] || exec "$BASH" packaging/dist/make.sh "${@:2}"
show_help_if_asked "$@"
[ "$(uname)" = Linux ] || die "release needs Linux; ./dev release dist works here"
case $* in
  '') make_release ;;
  test) test_release ;;
  *) die "release takes dist, test or nothing, not '$*'" ;;
esac
