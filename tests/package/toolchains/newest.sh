#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../../../packaging/dev/common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev stress package.toolchains.newest [sample | update]

Builds everything with conda-forge's GCC, CMake and libraries, with warnings as
errors, and runs the tests.

  sample  only check the sources that include a library's header
  update  pin the newest versions in packaging/conda/dev.txt first
TEXT
}

show_help_if_asked "$@"
select_toolchain
pins=packaging/conda/dev.txt
[[ $* =~ ^(sample|update)?$ ]] || die "package.toolchains.newest takes sample, update or nothing, not '$*'"
mkdir -p build
if [ "$*" = update ]; then
  sed '/^sysroot/!s/=.*//' "$pins" >build/newest.txt
  packaging/conda/create build/newest.txt
  python3 packaging/dev/newest.py pin "$pins" build/env/newest
  git --no-pager diff --unified=0 "$pins"
fi
# The environment has a name of its own, because ./dev would otherwise use it from then on.
cp "$pins" build/newest.txt
use_conda newest build/newest.txt
configure newest
[ "$*" != sample ] || exec python3 packaging/dev/newest.py sample build/newest build/env/newest
max_failures=0 build newest all
run_tests newest
