# The toolchain of `./dev stress package.toolchains.macos`: Clang, Apple's linker, and the SDK that prepare.py assembles.
set(CMAKE_SYSTEM_NAME Darwin)
set(CMAKE_SYSTEM_VERSION 25.0.0)
set(CMAKE_SYSTEM_PROCESSOR arm64)
set(CMAKE_OSX_DEPLOYMENT_TARGET 26.0 CACHE STRING "")
set(KLAMM_WITH_PROTOBUF OFF CACHE BOOL "")  # packaging/conda/macos.txt has none

block(PROPAGATE CMAKE_C_COMPILER CMAKE_CXX_COMPILER CMAKE_CXX_STANDARD_INCLUDE_DIRECTORIES CMAKE_FIND_ROOT_PATH
                CMAKE_EXE_LINKER_FLAGS_INIT CMAKE_SHARED_LINKER_FLAGS_INIT CMAKE_MODULE_LINKER_FLAGS_INIT)
  cmake_path(SET build NORMALIZE ${CMAKE_CURRENT_LIST_DIR}/../../build)
  set(tools ${build}/env/macos-tools/bin)
  set(apple ${build}/env/macos-linker/bin/arm64-apple-darwin20.0.0)
  set(sdk ${build}/peers/macos-sdk)

  set(CMAKE_OSX_SYSROOT ${sdk} CACHE PATH "")
  set(CMAKE_C_COMPILER ${tools}/clang)
  set(CMAKE_CXX_COMPILER ${tools}/clang++)
  set(CMAKE_CXX_STANDARD_INCLUDE_DIRECTORIES ${sdk}/libcxx-config)
  foreach(kind EXE SHARED MODULE)
    set(CMAKE_${kind}_LINKER_FLAGS_INIT "--ld-path=${apple}-ld -mlinker-version=956")
  endforeach()
  foreach(tool ar ranlib strip install_name_tool)
    string(TOUPPER CMAKE_${tool} variable)
    set(${variable} ${apple}-${tool} CACHE FILEPATH "")
  endforeach()

  set(CMAKE_FIND_ROOT_PATH ${build}/env/macos ${build}/peers/macos-libraries ${sdk}/opt ${build}/macos/installed)
  set(ENV{PKG_CONFIG_LIBDIR} ${build}/env/macos/lib/pkgconfig:${build}/peers/macos-libraries/lib/pkgconfig)
  set(Python3_INCLUDE_DIR ${build}/env/macos-tools/include/python3.15 CACHE PATH "")  # the limited API is the same on both systems
endblock()

set(CMAKE_C_COMPILER_TARGET arm64-apple-macos26)
set(CMAKE_CXX_COMPILER_TARGET arm64-apple-macos26)
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
foreach(kind LIBRARY INCLUDE PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
