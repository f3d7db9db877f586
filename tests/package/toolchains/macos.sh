#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../../../packaging/dev/common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev stress package.toolchains.macos

Links the libraries, the broker and the tools for macOS 26, and inspects the
results. It runs none of them.
TEXT
}

show_help_if_asked "$@"
select_toolchain
max_failures=0
toolchain=macos
packaging/conda/create macos-tools
packaging/conda/create macos-linker
CONDA_OVERRIDE_OSX=26.0 packaging/conda/create macos osx-arm64
unset CONDA_PREFIX PREFIX PKG_CONFIG_PATH  # pkg-config would find libraries for Linux there
export PATH=$PWD/build/env/macos-tools/bin:$PATH
python3 packaging/cross/prepare.py macos
build macos installed klamm-python klamm-demo
python3 tests/package/check_macos.py build/macos
