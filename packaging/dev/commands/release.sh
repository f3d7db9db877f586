#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev release [dist | deb] [test]

Makes the wheel, the sources, the SDK and the Debian packages in
build/artifacts, with checksums.

  dist  make only the wheel and the portable SDK, in build/dist
  deb   make only the Debian packages, in build/packages
  test  also install and use each package

example: ./dev release dist
TEXT
}

case ${1:-} in
  dist) exec "$BASH" packaging/dist/make.sh "${@:2}" ;;
  deb) exec "$BASH" packaging/debian/make.sh "${@:2}" ;;
esac
show_help_if_asked "$@"
[[ -z $* || $* == test ]] || die "release takes dist, deb, test or nothing, not '$*'"
has dpkg || die "a release includes Debian packages, so it needs Debian; ./dev release dist works here"
install_packages build
rm -rf build/artifacts
python3 packaging/release.py check
packaging/dist/make.sh "$@"
packaging/debian/make.sh "$@"
build/env/dist/bin/python3 packaging/release.py collect build/artifacts build/dist/* build/packages/*.deb
[ $# -gt 0 ] || exit 0
provide pytest openssl
exec python3 tests/package/test_dist.py sources build/artifacts
