#!/usr/bin/env bash
# Tests the wheel and the archive in a folder, and the container image. It neither rebuilds nor changes those files.
#
# usage: test.sh FOLDER
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../dev/common.sh"

export PATH=$PWD/build/env/dist/bin:$PATH
python3 tests/package/test_dist.py oldest "$1"
[ "$(id -u)" -eq 0 ] || skip "a bare Debian in a chroot needs root"
(install_packages debootstrap buildah namespaces) || skip "it needs packages that cannot be installed"
exec python3 tests/package/test_dist.py bare "$1"
