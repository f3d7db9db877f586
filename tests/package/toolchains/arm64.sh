#!/usr/bin/env bash
# shellcheck source=packaging/dev/common.sh
. "$(dirname "$0")/../../../packaging/dev/common.sh"

usage() {
  cat <<'TEXT'
usage: ./dev stress package.toolchains.arm64 [NAME]

Builds the demo, or the tests that match NAME, for ARM64, and runs that under
qemu-user.
TEXT
}

show_help_if_asked "$@"
KLAMM_ENV=system  # the ARM64 libraries are Debian's
select_toolchain
read -ra libraries <<<"$(debian_packages build | tr ' ' '\n' | grep -e '-dev$' | grep -v ^python | tr '\n' ' ')"
install_packages build qemu
packaging/conda/create arm64 linux-aarch64
python3 packaging/cross/prepare.py arm64 "${libraries[@]}"
if [ $# -gt 0 ]; then
  export CTEST_PARALLEL_LEVEL=${CTEST_PARALLEL_LEVEL:-$(count_processors)}  # emulated tests compute more than they wait
  max_failures=0 run_tests arm64 "$@"
else
  build arm64 klamm-demo
  qemu-aarch64 -cpu neoverse-n1 -L build/peers/arm64 build/arm64/bin/klamm-demo
fi
