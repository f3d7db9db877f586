# shellcheck shell=bash
# The part of ./dev that installs tools and libraries: with apt, with Homebrew, or from conda-forge into build/env/dev.

# debian_packages NEED: a test's NEEDS name these keys. COMMAND=PACKAGE is satisfied if the command exists.
debian_packages() {
  local pip='python3-venv ca-certificates'
  case $1 in
    build)
      echo ninja=ninja-build pkg-config=pkg-config ccache=ccache git=git libasio-dev libssl-dev \
        libzstd-dev liblz4-dev libsnappy-dev zlib1g-dev libdeflate-dev libre2-dev libcli11-dev libgtest-dev \
        libgmock-dev nlohmann-json3-dev libboost-dev prometheus-cpp-dev libxxhash-dev \
        libcurl4-openssl-dev libkrb5-dev libcjose-dev libprotobuf-dev libprotoc-dev protoc=protobuf-compiler \
        libsqlite3-dev libpq-dev librdkafka-dev python3-dev make=make ;;  # the user's own CMake project needs make
    clang) echo clang++-22=clang-22 ld.lld-22=lld-22 ;;
    fmt) echo libfmt-dev ;;
    tidy) echo clang-tidy-22=clang-tidy-22 ;;
    qemu) echo qemu-aarch64=qemu-user ;;
    sanitizers) echo llvm-22 libclang-rt-22-dev ;;  # without symbols, the suppressions match nothing
    jre) echo java=default-jre-headless mvn=maven ca-certificates ;;  # enough for Apache Kafka, but not for the tests
    # Debian's Java, Go and Node.js are too old for the peers, so klammtest/languages.py asks the user for them.
    kafka | olderkafka | streams | spring | junit | avro | oteljava) ;;
    go | franz | franzsr | kotel | kafkajs | vitest | platformatic | oidc) echo ca-certificates ;;
    confluentgo) echo gcc=gcc ca-certificates ;;
    confluent | aiokafka | kafkapython | schemas | otelpython | conan | plots) echo "$pip" ;;
    pytest | fastapi) echo "python3-dev $pip" ;;
    packers) echo "python3-dev $pip strip=binutils" ;;
    linters) echo "python3=python3 $pip shellcheck=shellcheck" ;;
    chromium) echo "chromium=chromium $pip" ;;
    kerberos) echo krb5-kdc krb5-admin-server krb5-user libsasl2-modules-gssapi-mit python3-gssapi ;;
    namespaces) echo unshare=util-linux ip=iproute2 ;;
    proxies) echo microsocks=microsocks tinyproxy=tinyproxy-bin ;;
    sphinx) echo "doxygen=doxygen python3-dev $pip" ;;
    vcpkg) echo curl=curl zip=zip unzip=unzip ca-certificates ;;
    headers) echo ca-certificates ;;
    benchmark) echo libbenchmark-dev ;;
    postgres) echo postgresql ;;
    libuv) echo libuv1-dev ;;
    fonts) echo fonts-inter fonts-jetbrains-mono ;;
    debugger) echo procps gdb=gdb-minimal ;;
    prometheus) echo promtool=prometheus curl=curl ;;
    curl | jq | tmux | kcat | openssl | buildah | debootstrap) echo "$1=$1" ;;
    *) die "no packages are listed for '$1'" ;;
  esac
}
homebrew_packages=(llvm cmake ninja pkgconf ccache python asio openssl@3 zstd lz4 snappy libdeflate re2 cli11 googletest
  nlohmann-json boost prometheus-cpp xxhash krb5 cjose protobuf librdkafka)
downloads=' kafka olderkafka streams spring junit confluent confluentgo schemas avro aiokafka kafkapython pytest fastapi packers franz franzsr kafkajs vitest platformatic oidc chromium linters headers oteljava otelpython kotel sphinx conan vcpkg plots '  # these also fetch programs into build/peers

has() { command -v "$1" >/dev/null 2>&1; }

# confirm QUESTION: without a terminal, the answer is yes.
confirm() {
  local answer=y
  [ ! -t 0 ] || read -r -p "dev: $1 [Y/n] " answer || return 1
  [[ ${answer:-y} == [yY]* ]]
}

# find_absent NEEDS...: sets `absent` to the Debian packages that are not installed. Without dpkg, it can only check commands.
find_absent() {
  local need entries entry seen=' '
  absent=()
  for need in "$@"; do
    entries=$(debian_packages "$need") || exit
    for entry in $entries; do
      [[ $seen != *" $entry "* ]] || continue
      seen+="$entry "
      case $entry in
        *=*) has "${entry%%=*}" ;;
        *) ! has dpkg-query || [[ $(dpkg-query -W -f='${Status}' "$entry" 2>/dev/null) == *'ok installed'* ]] ;;
      esac || absent+=("${entry##*=}")
    done
  done
}

# apt_install PACKAGES...: as root, or through sudo if the user agrees. Fails if it may not, or if apt does.
apt_install() {
  local sudo=() offered=() package
  has apt-get || return 1
  if [ "$(id -u)" -ne 0 ]; then
    has sudo && [ -t 0 ] || return 1
    sudo=(sudo)
  fi
  say "these Debian packages are not installed: $*"
  confirm "install them with ${sudo:+sudo }apt-get?" || return 1
  "${sudo[@]}" apt-get update -qq || true  # another program may be updating the lists
  # A package that this distribution lacks would stop all others.
  while read -r package; do offered+=("$package"); done < <(apt-cache pkgnames | grep -Fx "${@/#/-e}")
  say "installing"
  "${sudo[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends -o DPkg::Lock::Timeout=900 \
    "${offered[@]}" >/dev/null || return 1
  rm -f build/*/build.ninja  # makes configure() search for the new packages
  [ ${#offered[@]} -eq $# ]
}

# install_packages NEEDS...: installs what other commands than the build need, or prints how to.
install_packages() {
  find_absent "$@"
  if [ ${#absent[@]} -eq 0 ] || apt_install "${absent[@]}"; then return 0; fi
  has apt-get || die "install what Debian calls ${absent[*]}, then try again"
  die "run this, then try again:  sudo sh -c 'apt-get update && apt-get install -y --no-install-recommends ${absent[*]}'"
}

# fetch NEEDS...: downloads those that are not Debian packages.
fetch() {
  local names=() need
  for need in "$@"; do
    if [[ $downloads == *" $need "* ]]; then names+=("$need"); fi
  done
  [ ${#names[@]} -eq 0 ] || python3 -m klammtest.peers "${names[@]}"
}

provide() { install_packages "$@"; fetch "$@"; }

# install_build_packages [NEED]: installs the build's tools and libraries on the system, as far as it can.
install_build_packages() {
  if [ "$(uname)" = Darwin ]; then
    has brew && confirm "run brew install ${homebrew_packages[*]}?" && brew install --quiet "${homebrew_packages[@]}" >&2
  else
    find_absent build "$@"
    [ ${#absent[@]} -gt 0 ] && apt_install "${absent[@]}"
  fi
}

# use_conda NAME [LIST]: takes the compiler, the tools and the libraries from build/env/NAME.
use_conda() {
  local prefix=$PWD/build/env/$1
  packaging/conda/create "${2:-$1}" || exit
  unset PREFIX CONDA_PREFIX  # conda-forge's pkg-config would search there
  toolchain="conda-forge $(cksum <"$prefix/list.txt")"
  export PATH=$prefix/bin:$PATH
  toolchain_variables=("CMAKE_PREFIX_PATH=$prefix" "PKG_CONFIG_PATH=$prefix/lib/pkgconfig:$prefix/share/pkgconfig" CC=gcc CXX=g++
    LDFLAGS=-fuse-ld=lld "CMAKE_TOOLCHAIN_FILE=$PWD/packaging/conda/toolchain.cmake")
}

# use_portable_toolchain: prepares build/portable, with the libraries of packaging/third_party.
use_portable_toolchain() {
  local tree=build/portable/third_party
  packaging/conda/create dist || exit
  toolchain="conda-forge $(cksum <build/env/dist/list.txt)" toolchain_variables=()
  export PATH=$PWD/build/env/dist/bin:$PATH
  unset CMAKE_PREFIX_PATH CFLAGS CXXFLAGS LDFLAGS CPATH CPLUS_INCLUDE_PATH LIBRARY_PATH LD_LIBRARY_PATH
  enter_tree build/portable
  cmake -S packaging/third_party -B $tree -G Ninja --log-level=WARNING --install-prefix "$PWD/$tree/prefix" \
    --toolchain "$PWD/packaging/dist/toolchain.cmake" -DCMAKE_CXX_COMPILER_LAUNCHER=ccache >/dev/null
  python3 packaging/dev/progress.py "building in $tree" ninja -C $tree
}

# select_toolchain: once build/env/dev exists, it stays in use until it is deleted, unless KLAMM_ENV says otherwise.
select_toolchain() {
  toolchain=system toolchain_variables=()
  case ${KLAMM_ENV:-} in
    conda) use_conda dev ;;
    '') [ ! -f build/env/dev/list.txt ] || use_conda dev ;;
    system) ;;
    *) die "KLAMM_ENV must be system or conda, not '$KLAMM_ENV'" ;;
  esac
  if [ "$(uname)" = Darwin ] && has brew; then  # macOS has an older Kerberos, so Homebrew keeps its own out of the search path
    toolchain_variables=("CMAKE_PREFIX_PATH=${CMAKE_PREFIX_PATH:+$CMAKE_PREFIX_PATH:}$(brew --prefix)/opt/krb5")
    PATH=$(brew --prefix)/opt/llvm/bin:$PATH  # Apple's Clang is too old
    toolchain_variables+=("CC=${CC:-clang}" "CXX=${CXX:-clang++}")
  fi
  [ "$(ulimit -n)" != 256 ] || ulimit -Sn 10240  # the default of macOS is too low for a cluster in one process
}

# uses_clang: Clang compiles the unoptimized tree in half of GCC's time.
uses_clang() { [[ $toolchain == system && -z ${CXX:-} ]] && has clang++-22 && has ld.lld-22; }

# old_tools: prints the tools that are missing or too old. apt has no newer ones than those that it has installed.
old_tools() {
  ${CXX:-g++} -E -x c++ - >/dev/null 2>&1 <<<$'#if __GNUC__ < 16 && __clang_major__ < 22\n#error\n#endif' || printf 'required\tGCC 16 or Clang 22\n'
  cmake --list-presets >/dev/null 2>&1 || printf 'required\tCMake 4.4\n'
  python3 -c 'import sys; sys.exit(sys.version_info < (3, 15))' 2>/dev/null || printf 'required\tPython 3.15\n'
}

# has_lost_toolchain_file TREE: CMake keeps the path of its first toolchain file, and fails if that file has moved.
has_lost_toolchain_file() {
  local entry
  entry=$(grep -s '^CMAKE_TOOLCHAIN_FILE:[A-Z]*=/' "$1/CMakeCache.txt") || return 1
  [ ! -f "${entry#*=}" ]
}

# run_cmake PRESET: configures build/PRESET. Returns 1 if a tool or a required library is missing or too old, and says which in
# build/PRESET/missing.txt. Other errors end ./dev.
run_cmake() {
  local name=$1 tree=build/$1 compiler=${CXX:-g++} options=()
  local fuzzing='-O1 -g1 -fsanitize=address,undefined,fuzzer-no-link -fno-sanitize=vptr,function -fno-sanitize-recover=undefined -fno-omit-frame-pointer'
  case $1 in  # some trees are a preset with further options
    debug) if uses_clang; then compiler=clang++-22 options=(--toolchain "$PWD/packaging/dev/clang.cmake"); fi ;;
    mutants) name=release options=(-DKLAMM_MUTANTS=ON) ;;
    fuzz) name=asan compiler=clang++-22 options=(-DKLAMM_LIBFUZZER=ON "-DCMAKE_CXX_FLAGS_DEBUG=$fuzzing") ;;
    asan | tsan | arm64) compiler=clang++-22 ;;
    macos) compiler=clang++ ;;
  esac
  mkdir -p "$tree"
  rm -f "$tree/configure.log"
  { old_tools; has ninja || printf 'required\tNinja\n'; } >"$tree/missing.txt"
  [ ! -s "$tree/missing.txt" ] || return 1
  # CMake keeps the compiler that it has found first, and the variables that a preset no longer sets.
  [ "$(cat "$tree/compiler.txt" 2>/dev/null || echo "$compiler")" = "$compiler" ] || options+=(--fresh)
  if has_lost_toolchain_file "$tree" || [ CMakePresets.json -nt "$tree/CMakeCache.txt" ]; then options+=(--fresh); fi
  echo "$compiler" >"$tree/compiler.txt"
  if has ccache; then options+=(-DCMAKE_CXX_COMPILER_LAUNCHER=ccache); fi
  say "configuring $tree"
  # CMake would take c++. If that is a script, ccache does not know it for GCC, and no other clone gets its precompiled header.
  if CXX=${CXX:-g++} cmake --preset "$name" -B "$tree" -DCMAKE_RUNTIME_OUTPUT_DIRECTORY="$PWD/$tree/bin" "${options[@]}" >"$tree/configure.log" 2>&1; then
    touch "$tree/CMakeCache.txt" "$tree/build.ninja"
  elif grep -q ^required "$tree/missing.txt"; then
    return 1
  else
    cat "$tree/configure.log" >&2
    die "CMake could not configure $tree"
  fi
}

# missing_names TREE KIND: prints the required or the optional dependencies that the tree lacks.
missing_names() { awk -F '\t' -v kind="$2" '$1 == kind { printf "%s%s", n++ ? ", " : "", $2 }' "$1/missing.txt"; }

# configure_or_install PRESET [NEED]: CMake decides what is missing. That comes from the system's package manager where ./dev may
# use it, and otherwise from conda-forge. An optional library alone is no reason for the latter.
configure_or_install() {
  local tree=build/$1 details=docs/guide/building.md
  if run_cmake "$1" && [ ! -s "$tree/missing.txt" ]; then return; fi
  if [[ $toolchain == system && ($(uname) == Darwin || -z $(old_tools)) ]]; then
    install_build_packages "${@:2}" || true
    run_cmake "$1" || true
  fi
  if [[ -n $(missing_names "$tree" required) && $toolchain == system && -z ${KLAMM_ENV:-} && $(uname) == Linux ]]; then
    say "this system lacks $(missing_names "$tree" required)"
    use_conda dev
    enter_tree "$tree"
    run_cmake "$1" || true
  fi
  [ ! -f "$tree/configure.log" ] || details="$tree/configure.log and $details"
  [ -z "$(missing_names "$tree" required)" ] || die "cannot build without $(missing_names "$tree" required); see $details"
  [ ! -s "$tree/missing.txt" ] || say "some features are off, and their tests are skipped, for lack of $(missing_names "$tree" optional)"
}

# enter_tree TREE: exports the toolchain's variables, and empties TREE if it was built with another toolchain.
enter_tree() {
  [ ${#toolchain_variables[@]} -eq 0 ] || export "${toolchain_variables[@]}"
  [ "$(cat "$1/toolchain.txt" 2>/dev/null || echo system)" = "$toolchain" ] || rm -rf "$1"
  mkdir -p "$1"
  echo "$toolchain" >"$1/toolchain.txt"
}
