# Finds everything that the enabled parts need, and reports all that is missing in one message. The top-level CMakeLists.txt includes
# this once, so every directory sees the imported targets. packaging/klammConfig.cmake.in lists the libraries that users of the
# static library must also link.
set(klamm_missing_names "")
set(klamm_missing_packages "")

# klamm_require(NAME DEBIAN_PACKAGE CONDITION...): reports NAME as missing unless CONDITION holds.
macro(klamm_require name package)
  if(NOT (${ARGN}))
    string(APPEND klamm_missing_names "  ${name} (${package})\n")
    string(APPEND klamm_missing_packages " ${package}")
  endif()
endmacro()

# klamm_require_module(NAME DEBIAN_PACKAGE PREFIX MODULE): requires a pkg-config module, as the target PkgConfig::PREFIX.
macro(klamm_require_module name package prefix module)
  if(PKG_CONFIG_FOUND)
    pkg_check_modules(${prefix} QUIET IMPORTED_TARGET ${module})
    klamm_require(${name} ${package} TARGET PkgConfig::${prefix})
  else()
    klamm_require("${name}, which cannot be found without pkg-config" ${package} FALSE)
  endif()
endmacro()

# vcpkg and Conan ship Asio with a CMake package. Debian ships only the headers.
find_package(asio CONFIG QUIET)
if(NOT TARGET asio::asio)
  find_path(KLAMM_ASIO_INCLUDE_DIR asio.hpp DOC "The directory that contains asio.hpp")
  if(EXISTS "${KLAMM_ASIO_INCLUDE_DIR}/asio.hpp")
    add_library(asio::asio INTERFACE IMPORTED)
    target_include_directories(asio::asio INTERFACE ${KLAMM_ASIO_INCLUDE_DIR})
  endif()
endif()
klamm_require(Asio libasio-dev TARGET asio::asio)

find_package(Threads REQUIRED)  # part of the C library
find_package(fmt QUIET)
klamm_require(fmt libfmt-dev TARGET fmt::fmt)
find_package(tl-expected QUIET)
klamm_require(tl-expected libexpected-dev TARGET tl::expected)
find_package(OpenSSL QUIET)
klamm_require(OpenSSL libssl-dev TARGET OpenSSL::SSL)
find_package(ZLIB QUIET)
klamm_require(zlib zlib1g-dev TARGET ZLIB::ZLIB)
find_package(Snappy QUIET)
klamm_require(Snappy libsnappy-dev TARGET Snappy::snappy)
find_package(nlohmann_json QUIET)
klamm_require(nlohmann-json nlohmann-json3-dev TARGET nlohmann_json::nlohmann_json)
find_package(Python3 QUIET COMPONENTS Interpreter)
klamm_require("Python 3" python3 Python3_Interpreter_FOUND)
find_package(PkgConfig QUIET)
klamm_require(pkg-config pkg-config PKG_CONFIG_FOUND)
klamm_require_module(zstd libzstd-dev ZSTD libzstd)
klamm_require_module(LZ4 liblz4-dev LZ4 liblz4)
klamm_require_module(libdeflate libdeflate-dev DEFLATE libdeflate)
klamm_require_module(RE2 libre2-dev RE2 re2)

if(KLAMM_BUILD_BROKER OR KLAMM_BUILD_TOOLS OR KLAMM_BUILD_TESTS)
  find_package(CLI11 QUIET)
  klamm_require(CLI11 libcli11-dev TARGET CLI11::CLI11)
  klamm_require_module(xxHash libxxhash-dev XXHASH libxxhash)  # only its header is used
endif()
if(KLAMM_BUILD_BROKER OR KLAMM_BUILD_TOOLS)
  # vcpkg and Conan ship cpp-httplib as a header with a CMake package. Debian ships a shared library with a pkg-config file.
  find_package(httplib QUIET)
  if(NOT TARGET httplib::httplib)
    klamm_require_module(cpp-httplib libcpp-httplib-dev KLAMM_HTTPLIB cpp-httplib)
  endif()
  # pkg-config comes first, because Debian's CMake package also requires the HTTP libraries of the parts that we do not use.
  if(PKG_CONFIG_FOUND)
    pkg_check_modules(KLAMM_PROMETHEUS QUIET IMPORTED_TARGET prometheus-cpp-core)
  endif()
  set(KLAMM_PROMETHEUS_TARGET PkgConfig::KLAMM_PROMETHEUS)
  if(NOT TARGET ${KLAMM_PROMETHEUS_TARGET})
    find_package(prometheus-cpp QUIET)
    set(KLAMM_PROMETHEUS_TARGET prometheus-cpp::core)
  endif()
  klamm_require(prometheus-cpp prometheus-cpp-dev TARGET ${KLAMM_PROMETHEUS_TARGET})
endif()
if(KLAMM_BUILD_TOOLS)
  find_program(KLAMM_GZIP gzip)
  klamm_require(gzip gzip KLAMM_GZIP)
  if(PKG_CONFIG_FOUND AND KLAMM_WITH_PROTOBUF)  # unlike FindProtobuf, pkg-config knows that newer versions need Abseil
    find_file(klamm_protobuf_parser google/protobuf/compiler/parser.h NO_CACHE)  # Debian ships this header separately
    if(klamm_protobuf_parser)
      pkg_check_modules(KLAMM_PROTOBUF QUIET IMPORTED_TARGET protobuf>=3.21)
    endif()
    if(NOT TARGET PkgConfig::KLAMM_PROTOBUF)
      message(STATUS "Klamm is built without Protobuf in the registry and the tools: install libprotobuf-dev and libprotoc-dev to change that")
    endif()
  endif()
endif()
if(KLAMM_BUILD_TESTS)
  find_package(GTest QUIET)
  klamm_require(GoogleTest libgtest-dev TARGET GTest::gtest)
  klamm_require(GoogleMock libgmock-dev TARGET GTest::gmock)
endif()
if(KLAMM_BUILD_EXAMPLES)
  find_package(SQLite3 QUIET)  # optional: only one example uses it
endif()

if(klamm_missing_packages)
  message(FATAL_ERROR "Klamm cannot find these dependencies:\n${klamm_missing_names}"
                      "On Debian, install them with:\n  sudo apt-get install${klamm_missing_packages}\n")
endif()

# These libraries are loaded at run time. The sources test for their headers themselves.
foreach(optional "curl/curl.h;libcurl4-openssl-dev;schema registries, OIDC and MSK IAM" "gssapi/gssapi_ext.h;libkrb5-dev;Kerberos"
                 "cjose/cjose.h;libcjose-dev;the broker's checks of signed tokens")
  list(POP_FRONT optional header package)
  unset(klamm_optional_header)
  find_file(klamm_optional_header ${header} NO_CACHE)
  if(NOT klamm_optional_header)
    message(STATUS "Klamm is built without ${optional}: install ${package} to change that")
  endif()
endforeach()

foreach(module RE2 KLAMM_HTTPLIB KLAMM_PROTOBUF)
  if(TARGET PkgConfig::${module})  # their options, such as -pthread, would disable the precompiled headers
    set_property(TARGET PkgConfig::${module} PROPERTY INTERFACE_COMPILE_OPTIONS)
  endif()
endforeach()
