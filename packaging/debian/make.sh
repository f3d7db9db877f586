#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../dev/common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev release deb [test]

Makes the Debian packages in build/packages.

  test  also install, use and remove them on a bare Debian; needs root
TEXT
}

show_help_if_asked "$@"
KLAMM_ENV=system  # the packages use Debian's libraries
select_toolchain
case $* in
  '') install_packages deb ;;
  test)
    [ "$(id -u)" -eq 0 ] || skip "a bare Debian in a chroot needs root"
    (install_packages deb debootstrap) || skip "it needs packages that cannot be installed" ;;
  *) die "release deb takes test or nothing, not '$*'" ;;
esac
configure release
# Debian uses its own directories for libraries and zsh completions. Changing them recompiles nothing, and the defaults are
# restored afterwards.
(
  trap 'cmake -B build/release -U CMAKE_INSTALL_LIBDIR -U KLAMM_ZSH_FOLDER >/dev/null' EXIT
  cmake -B build/release -DCMAKE_INSTALL_LIBDIR="lib/$(dpkg-architecture -qDEB_HOST_MULTIARCH)" -DKLAMM_ZSH_FOLDER=share/zsh/vendor-completions >/dev/null
  build release installed
  python3 packaging/debian/make_packages.py build/release build/packages
)
lintian --fail-on error build/packages/*.deb
[ $# -eq 0 ] || exec python3 tests/package/test_debs.py build/packages --suite "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)"
