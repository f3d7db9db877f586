# The public headers use std::stop_token. libc++ 18 and 19 hide it without an option, which programs then need too.
set(klamm_public_options "")
if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
  include(CheckCXXSymbolExists)
  block(PROPAGATE klamm_public_options)
    set(CMAKE_CXX_STANDARD 20)
    check_cxx_symbol_exists(__cpp_lib_jthread version KLAMM_STOP_TOKEN)
    if(NOT KLAMM_STOP_TOKEN)
      set(CMAKE_REQUIRED_DEFINITIONS -fexperimental-library)
      check_cxx_symbol_exists(__cpp_lib_jthread version KLAMM_EXPERIMENTAL_STOP_TOKEN)
      if(NOT KLAMM_EXPERIMENTAL_STOP_TOKEN)
        message(FATAL_ERROR "Klamm needs std::stop_token: at least libc++ 18 (Xcode 16) or libstdc++ 11")
      endif()
      set(klamm_public_options $<$<COMPILE_LANG_AND_ID:CXX,Clang,AppleClang>:-fexperimental-library>)
    endif()
  endblock()
  add_compile_options(${klamm_public_options})
endif()

# klamm_layer(NAME DIRECTORY [DEPENDS other layers or libraries...] [PRIVATE libraries...] [INCLUDES directories...]
#             [SOURCES extra generated sources...] [EXCEPT regex])
# One static library per layer, made of every .cc below DIRECTORY; an #include goes only downwards (tests/lint/layering.txt).
function(klamm_layer name directory)
  cmake_parse_arguments(arg "" EXCEPT "DEPENDS;PRIVATE;SOURCES;INCLUDES" ${ARGN})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${directory}/*.cc)
  if(arg_EXCEPT)
    list(FILTER sources EXCLUDE REGEX "${arg_EXCEPT}")
  endif()
  add_library(${name} STATIC ${sources} ${arg_SOURCES})
  klamm_compile_settings(${name})
  target_include_directories(${name} PUBLIC ${arg_INCLUDES})
  target_link_libraries(${name} PUBLIC ${arg_DEPENDS} PRIVATE ${arg_PRIVATE})
  klamm_precompile(${name})
endfunction()

# klamm_public_target(NAME ALIAS INCLUDE LAYERS...): what our own programs link instead of an installed library. It passes on the
# public headers in INCLUDE, but none of the layers' include directories and definitions. A parent project could not export such a
# target, so it gets ALIAS from packaging/CMakeLists.txt.
function(klamm_public_target name alias include)
  add_library(${name} INTERFACE)
  if(PROJECT_IS_TOP_LEVEL)
    add_library(${alias} ALIAS ${name})
  endif()
  target_compile_features(${name} INTERFACE cxx_std_20)
  target_compile_options(${name} INTERFACE ${klamm_public_options})
  target_include_directories(${name} INTERFACE ${include})
  foreach(layer ${ARGN})
    target_link_libraries(${name} INTERFACE $<LINK_ONLY:${layer}>)
  endforeach()
endfunction()

# klamm_precompile(TARGET): if KLAMM_PRECOMPILE is on, precompiles the common headers once for all targets. This can hide a
# missing #include, so tests/lint/standard_headers.py checks for those.
function(klamm_precompile target)
  if(KLAMM_PRECOMPILE)
    if(NOT TARGET klamm_precompiled)
      klamm_add_precompiled(klamm_precompiled)
    endif()
    target_link_libraries(${target} PRIVATE Threads::Threads)  # before glibc 2.34 this adds -pthread, which must match
    klamm_use_precompiled(${target} klamm_precompiled)
  endif()
endfunction()

# klamm_add_precompiled(OWNER HEADERS...): a target that only precompiles headers, for libraries.
function(klamm_add_precompiled owner)
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/precompiled.cc CONTENT "")
  add_library(${owner} OBJECT ${PROJECT_BINARY_DIR}/precompiled.cc)
  klamm_compile_settings(${owner})
  target_link_libraries(${owner} PRIVATE klamm_dep::fmt klamm_dep::expected Threads::Threads)
  klamm_precompiled_headers(${owner} ${ARGN})
endfunction()

# klamm_precompiled_headers(TARGET HEADERS...): precompiles the common headers and HEADERS in TARGET, for reuse by other targets.
function(klamm_precompiled_headers target)
  target_precompile_headers(${target} PRIVATE <algorithm> <atomic> <chrono> <cstring> <deque> <functional> <map> <memory> <mutex> <optional> <set>
                            <span> <string> <thread> <unordered_map> <variant> <vector> <fmt/format.h> <tl/expected.hpp> ${ARGN})
  if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
    # Clang loads only the declarations that a source uses. So add the messages, and those of our headers that most sources include.
    set(client ${PROJECT_SOURCE_DIR}/libclient)
    set(messages ${PROJECT_BINARY_DIR}/libclient/generated)
    file(GLOB own RELATIVE ${messages} ${messages}/protocol/[0-9]*.h)
    list(APPEND own base/buffer.h base/check.h base/clock.h base/logging.h base/mutex.h base/buffer_chain.h base/random.h base/result.h
         base/state_table.h base/thread.h klamm/record.h net/loop.h net/transport.h protocol/codec.h record/batch.h filesystem future list)
    list(TRANSFORM own REPLACE ".+" "<\\0>")
    target_precompile_headers(${target} PRIVATE ${own})
    target_include_directories(${target} PRIVATE ${client}/include ${client}/src ${messages})
    # Clang stores absolute paths in the result, so another clone must not get it from ccache. For the sources that use it, ccache
    # hashes this constant file instead (pch_external_checksum), and the headers themselves, which Clang lists as dependencies.
    set_target_properties(${target} PROPERTIES CXX_COMPILER_LAUNCHER "")
    file(CONFIGURE OUTPUT CMakeFiles/${target}.dir/cmake_pch.hxx.pch.sum CONTENT "${target}\n")
  endif()
endfunction()
if(KLAMM_PRECOMPILE AND CMAKE_CXX_COMPILER_ID MATCHES "Clang")  # CMake also names the header, by a path that ccache leaves absolute
  set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -Xclang -include-pch -Xclang <PCH_FILE>)
endif()

# klamm_use_precompiled(TARGET OWNER): reuses OWNER's precompiled headers. Both targets need the same compile options.
function(klamm_use_precompiled target owner)
  set_target_properties(${target} PROPERTIES PRECOMPILE_HEADERS_REUSE_FROM ${owner})
endfunction()

# On x86, -O2 implies these options since GCC 13. Unless -O1 and -Og have them too, GCC rejects the headers precompiled with -O2.
set(klamm_options_of_o2 "")
if(KLAMM_PRECOMPILE AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  include(CheckCXXCompilerFlag)
  check_cxx_compiler_flag(-munroll-only-small-loops KLAMM_UNROLLS_SMALL_LOOPS)
  if(KLAMM_UNROLLS_SMALL_LOOPS)
    set(klamm_options_of_o2 -munroll-only-small-loops -mvzeroupper)
  endif()
endif()

# klamm_optimize_less(TARGET [HOT_SOURCES...]): for code that runs per request or less often. In the release preset, GCC compiles it
# with -O1, which saves a quarter of the time. HOT_SOURCES keep -O2. Other compilers and build types are unaffected.
function(klamm_optimize_less target)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo" AND KLAMM_PRECOMPILE)
    target_compile_options(${target} PRIVATE -O1 -Wno-maybe-uninitialized)  # with -O1, GCC 16 warns about an empty std::optional
    set_property(SOURCE ${ARGN} APPEND PROPERTY COMPILE_OPTIONS -O2)
  endif()
endfunction()

# klamm_compile_alone(SOURCES...): keeps these sources out of the unity build.
function(klamm_compile_alone)
  set_property(SOURCE ${ARGN} PROPERTY SKIP_UNITY_BUILD_INCLUSION ON)
endfunction()

# Language level, warnings and visibility of our own targets; never forced on a project that links Klamm.
# A compiler spends two to three seconds per source on the templates that our headers use. A unity build pays that once for many.
function(klamm_compile_settings target)
  target_compile_features(${target} PUBLIC cxx_std_20)
  set_target_properties(${target} PROPERTIES CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON
                                             POSITION_INDEPENDENT_CODE ON CXX_EXTENSIONS OFF
                                             UNITY_BUILD "${KLAMM_UNITY_BUILD}" UNITY_BUILD_BATCH_SIZE 20)
  set_property(GLOBAL APPEND PROPERTY KLAMM_TARGETS ${target})
  target_compile_options(${target} PRIVATE -Wall -Wextra -Wpedantic -Wno-missing-field-initializers ${klamm_options_of_o2}
                         $<$<CXX_COMPILER_ID:Clang,AppleClang>:-Wthread-safety>
                         $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)  # GCC takes the sources of a unity build for headers
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND KLAMM_PRECOMPILE)  # GCC then collects its garbage less often
    target_compile_options(${target} PRIVATE --param=ggc-min-heapsize=700000)
  endif()
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 12)  # for KLAMM_CHECK
    target_compile_definitions(${target} PRIVATE __FILE_NAME__=__FILE__)
  endif()
endfunction()
