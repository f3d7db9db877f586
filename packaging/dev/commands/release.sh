#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev release [dist] [test]

Makes the wheel, the SDK and the sources in build/artifacts, with checksums.

  dist  make only the wheel and the portable SDK, in build/dist
  test  also install and use each package

example: ./dev release dist
TEXT
}

[ "${1:-}" != dist ] || exec "$BASH" packaging/dist/make.sh "${@:2}"
show_help_if_asked "$@"
[[ -z $* || $* == test ]] || die "release takes dist, test or nothing, not '$*'"
[ "$(uname)" = Linux ] || die "release needs Linux; ./dev release dist works here"
rm -rf build/artifacts
python3 packaging/release.py check
packaging/dist/make.sh "$@"
build/env/dist/bin/python3 packaging/release.py collect build/artifacts build/dist/*
[ $# -gt 0 ] || exit 0
provide build gcc pytest openssl
exec python3 tests/package/test_dist.py sources build/artifacts
