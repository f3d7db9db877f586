# shellcheck shell=bash
# What the scripts of ./dev share. It changes to the repository's root.
# These scripts also run on macOS, so they keep to Bash 3.2 and to POSIX's options.
set -euo pipefail
[ "${BASH_VERSINFO[0]}" -ge 5 ] || set +u  # Bash before 4.4 takes an empty array for an unset variable
origin=$PWD
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

say() { printf 'dev: %s\n' "$*" >&2; }
skip() { say "skipped: $*"; exit 77; }
die() { say "$*"; exit 1; }

# shellcheck source=packaging/dev/install.sh
. packaging/dev/install.sh
# shellcheck source=packaging/dev/tests.sh
. packaging/dev/tests.sh

export PYTHONPATH=$PWD/tests/support/python PYTHONDONTWRITEBYTECODE=1
# These settings let ccache hit in another clone, and with precompiled headers. In depend mode, a miss needs no preprocessor pass.
export CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1 CCACHE_SLOPPINESS=pch_defines,time_macros CCACHE_PCH_EXTSUM=1 CCACHE_DEPEND=1
export ASAN_OPTIONS=detect_stack_use_after_return=1:strict_string_checks=1:allocator_may_return_null=0 UBSAN_OPTIONS=print_stacktrace=1
export TSAN_OPTIONS=second_deadlock_stack=1:history_size=4:suppressions=$PWD/tests/support/tsan_suppressions.txt
export KLAMM_GOLDEN_SEEDS=$PWD/build/release/golden/seeds  # Kafka's classes write these inputs for the fuzz targets

count_processors() { getconf _NPROCESSORS_ONLN; }

# absolute_path PATH: resolves PATH against the folder in which the user has called ./dev.
absolute_path() {
  case $1 in
    /*) printf '%s\n' "$1" ;;
    *) printf '%s\n' "$origin/$1" ;;
  esac
}

# asks_for_help ARGS...
asks_for_help() {
  local word
  for word in "$@"; do
    if [[ $word == -h || $word == --help ]]; then return 0; fi
  done
  return 1
}

# show_help_if_asked ARGS...: calls the script's usage(), and exits.
show_help_if_asked() {
  if asks_for_help "$@"; then
    usage
    exit 0
  fi
}

# take_preset ARGS...: sets `preset` from --preset, and `words` to the other arguments.
take_preset() {
  preset='' words=()
  while [ $# -gt 0 ]; do
    case $1 in
      --preset) [ $# -gt 1 ] || die "--preset needs a name, such as debug"; preset=$2; shift ;;
      --preset=*) preset=${1#*=} ;;
      -*) die "unknown option '$1'; see --help" ;;
      *) words+=("$1") ;;
    esac
    shift
  done
}

# update_tree TREE: fails if TREE must be configured first.
update_tree() {
  [[ -f $1/build.ninja && ! CMakePresets.json -nt $1/CMakeCache.txt ]] && ninja -C "$1" build.ninja
}

# configure PRESET: creates build/PRESET, or brings it up to date.
configured=' '
configure() {
  local preset=$1 tree=build/$1 needs=()
  [[ $configured != *" $preset "* || ! -f $tree/build.ninja ]] || return 0
  case $preset in
    debug) enter_tree "$tree"; needs=(clang) ;;
    release | mutants) enter_tree "$tree" ;;
    asan | tsan | fuzz) install_packages clang sanitizers; enter_tree "$tree" ;;
    arm64) install_packages build clang ;;
    macos) ;;  # tests/package/toolchains/macos.sh provides its tools
    portable) use_portable_toolchain ;;
    *) die "there is no preset '$preset'; try debug, release, asan or tsan" ;;
  esac
  update_tree "$tree" >/dev/null 2>&1 || configure_or_install "$preset" "${needs[@]}"
  # Editors get the commands of the tree that ./dev test uses, or of the first tree that has all parts.
  if [[ $preset == debug || ($preset == release && ! -d build/debug) ]] && [ "$tree/compile_commands.json" -nt compile_commands.json ]; then
    python3 packaging/dev/unity.py commands "$tree" >compile_commands.json
  fi
  configured+="$preset "
}

# build PRESET TARGETS...
build() {
  configure "$1"
  local -x GLIBC_TUNABLES=glibc.malloc.hugetlb=1  # huge pages save a compiler 5 % of its time
  [ $# -eq 1 ] || python3 packaging/dev/progress.py "building in build/$1" ninja -C "build/$1" -k "${max_failures:-1}" "${@:2}"
}
