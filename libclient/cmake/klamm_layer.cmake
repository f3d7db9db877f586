# How our own targets are compiled. None of this is forced on a project that links Klamm.
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # the scan would silently turn off unity builds
set(CMAKE_C_STANDARD 23)

# A stack protector, fortified calls and full RELRO. Flags that a user or a parent project chose stay, and the sanitizers cannot see
# into fortified calls.
if(PROJECT_IS_TOP_LEVEL AND sanitizers EQUAL -1)
  set(optimized $<CONFIG:Release,RelWithDebInfo,MinSizeRel>)
  if(NOT klamm_flags MATCHES stack-protector)
    add_compile_options($<${optimized}:-fstack-protector-strong>)
  endif()
  if(NOT klamm_flags MATCHES _FORTIFY_SOURCE)  # some compilers define it themselves
    add_compile_options("$<${optimized}:-U_FORTIFY_SOURCE;-D_FORTIFY_SOURCE=3>")
  endif()
  add_link_options("$<$<AND:${optimized},$<NOT:$<PLATFORM_ID:Darwin>>>:LINKER:-z,relro,-z,now>")
endif()

# A header-only library is compiled into our objects as weak symbols. If a program links us statically and uses another version of
# that library, the linker mixes the two. So our copy gets other names. nlohmann-json already has a namespace per version.
# package.installed.symbols checks the result.
add_compile_definitions(asio=klamm_asio)

# klamm_use_application_asio(TARGET): lets a test or example use Asio under its real name, as an application does.
function(klamm_use_application_asio target)
  target_link_libraries(${target} PRIVATE klamm_dep::asio)
  target_compile_options(${target} PRIVATE -Uasio)
  target_compile_definitions(${target} PRIVATE ASIO_HAS_CO_AWAIT=1 ASIO_HAS_STD_COROUTINE=1)  # Asio 1.22 does not detect Clang's
endfunction()

# Language level, warnings and visibility.
# A compiler spends two to three seconds per source on the templates that our headers use. A unity build pays that once for many.
function(klamm_compile_settings target)
  target_compile_features(${target} PUBLIC cxx_std_23)
  set_target_properties(${target} PROPERTIES CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON POSITION_INDEPENDENT_CODE ON
                        CXX_EXTENSIONS OFF UNITY_BUILD "${KLAMM_UNITY_BUILD}" UNITY_BUILD_BATCH_SIZE 20
                        UNITY_BUILD_FILENAME_PREFIX ${target}_)
  if(PROJECT_IS_TOP_LEVEL)  # ccache then hits in another clone. A parent's root would come first in our include path.
    set_property(TARGET ${target} PROPERTY UNITY_BUILD_RELOCATABLE ON)
  endif()
  target_compile_options(${target} PRIVATE -Wall -Wextra -Wpedantic -Wno-missing-field-initializers)
  if(NOT APPLE)  # libc++ annotates std::mutex, so Clang would object to the lock that our Mutex keeps
    target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:Clang>:-Wthread-safety>)
  endif()
  # GCC takes the sources of a unity build for headers, and the unused half of a std::expected for a value that is read.
  target_compile_options(${target} PRIVATE "$<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage;-Wno-maybe-uninitialized>")
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND KLAMM_PRECOMPILE)
    target_compile_options(${target} PRIVATE --param=ggc-min-heapsize=700000)  # GCC then collects its garbage less often
    if(CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)  # -O2 implies these. Without them, -O1 and -Og reject its precompiled headers.
      target_compile_options(${target} PRIVATE -munroll-only-small-loops -mvzeroupper)
    endif()
  endif()
endfunction()

# klamm_layer(NAME [FOLDER] options...): a static library. An #include goes only downwards (tests/lint/layering.txt).
#   FOLDER [EXCEPT regex], SOURCES files...     every .cc below FOLDER, and further sources
#   DEPENDS, PRIVATE, INCLUDES                  public and private libraries, and include directories
#   FEATURES macros...                          optional libraries; see klamm_use_features
#   COLD [HOT sources...]                       see klamm_optimize_less
function(klamm_layer name)
  cmake_parse_arguments(arg COLD EXCEPT "DEPENDS;PRIVATE;SOURCES;INCLUDES;FEATURES;HOT" ${ARGN})
  set(sources "")
  if(arg_UNPARSED_ARGUMENTS)
    file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${arg_UNPARSED_ARGUMENTS}/*.cc)
  endif()
  if(arg_EXCEPT)
    list(FILTER sources EXCLUDE REGEX "${arg_EXCEPT}")
  endif()
  add_library(${name} STATIC ${sources} ${arg_SOURCES})
  klamm_compile_settings(${name})
  target_include_directories(${name} PUBLIC ${arg_INCLUDES})
  target_link_libraries(${name} PUBLIC ${arg_DEPENDS} PRIVATE ${arg_PRIVATE})
  klamm_use_features(${name} ${arg_FEATURES})
  klamm_precompile(${name})
  if(arg_COLD)
    klamm_optimize_less(${name} ${arg_HOT})
  endif()
endfunction()

# klamm_program(NAME SOURCES files... LINK libraries...)
function(klamm_program name)
  cmake_parse_arguments(arg "" "" "SOURCES;LINK" ${ARGN})
  add_executable(${name} ${arg_SOURCES})
  klamm_compile_settings(${name})
  target_link_libraries(${name} PRIVATE ${arg_LINK})
endfunction()

# klamm_public_target(NAME ALIAS INCLUDE LAYERS...): what our own programs link instead of an installed library. It passes on the
# public headers in INCLUDE, but none of the layers' include directories and definitions. A parent project could not export such a
# target, so it gets ALIAS from packaging/CMakeLists.txt.
function(klamm_public_target name alias include)
  add_library(${name} INTERFACE)
  if(PROJECT_IS_TOP_LEVEL)
    add_library(${alias} ALIAS ${name})
  endif()
  target_compile_features(${name} INTERFACE cxx_std_23)
  target_include_directories(${name} INTERFACE ${include})
  target_link_libraries(${name} INTERFACE "$<LINK_ONLY:${ARGN}>")
endfunction()

# klamm_precompile(TARGET [OWNER HEADERS...]): if KLAMM_PRECOMPILE is on, TARGET uses the common headers and HEADERS as the target
# OWNER has precompiled them. This can hide a missing #include, so tests/lint/standard_headers.py checks for those.
function(klamm_precompile target)
  list(POP_FRONT ARGN owner)
  string(PREPEND owner klamm_precompiled)
  if(KLAMM_PRECOMPILE)
    if(NOT TARGET ${owner})
      file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/precompiled.cc CONTENT "")
      add_library(${owner} OBJECT ${PROJECT_BINARY_DIR}/precompiled.cc)
      klamm_compile_settings(${owner})
      target_link_libraries(${owner} PRIVATE Threads::Threads)
      klamm_precompiled_headers(${owner} ${ARGN})
    endif()
    target_link_libraries(${target} PRIVATE Threads::Threads)  # before glibc 2.34 this adds -pthread, which must match
    set_property(TARGET ${target} PROPERTY PRECOMPILE_HEADERS_REUSE_FROM ${owner})
  endif()
endfunction()

# klamm_precompiled_headers(TARGET HEADERS...): precompiles the common headers and HEADERS in TARGET, for reuse by other targets.
function(klamm_precompiled_headers target)
  set(headers algorithm atomic chrono cstring deque expected format functional map memory mutex optional set span string thread
              unordered_map variant vector)
  if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
    # Clang loads only the declarations that a source uses. So add the messages, and those of our headers that most sources include.
    set(messages ${PROJECT_BINARY_DIR}/libclient/generated)
    file(GLOB own RELATIVE ${messages} ${messages}/protocol/[0-9]*.h)
    list(APPEND headers ${own} base/buffer.h base/check.h base/clock.h base/logging.h base/mutex.h base/buffer_chain.h base/random.h base/result.h
         base/state_table.h base/thread.h klamm/record.h net/loop.h net/transport.h protocol/codec.h record/batch.h filesystem future list)
    target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR}/libclient/include ${PROJECT_SOURCE_DIR}/libclient/src ${messages})
    # Clang stores absolute paths in the result, so another clone must not get it from ccache. For the sources that use it, ccache
    # hashes this constant file instead (pch_external_checksum), and the headers themselves, which Clang lists as dependencies.
    set_target_properties(${target} PROPERTIES CXX_COMPILER_LAUNCHER "")
    file(CONFIGURE OUTPUT CMakeFiles/${target}.dir/cmake_pch.hxx.pch.sum CONTENT "${target}\n")
  endif()
  list(APPEND headers ${ARGN})
  list(TRANSFORM headers REPLACE ".+" "<\\0>")
  target_precompile_headers(${target} PRIVATE ${headers})
endfunction()
if(KLAMM_PRECOMPILE AND CMAKE_CXX_COMPILER_ID MATCHES "Clang")  # CMake also names the header, by a path that ccache leaves absolute
  set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -Xclang -include-pch -Xclang <PCH_FILE>)
endif()

# klamm_optimize_less(TARGET [HOT_SOURCES...]): for code that runs per request or less often. In the release preset, GCC compiles it
# with -O1, which saves a quarter of the time. HOT_SOURCES keep -O2. Other compilers and build types are unaffected.
function(klamm_optimize_less target)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo" AND KLAMM_PRECOMPILE)
    target_compile_options(${target} PRIVATE -O1)
    set_property(SOURCE ${ARGN} APPEND PROPERTY COMPILE_OPTIONS -O2)
  endif()
endfunction()

# klamm_compile_alone(SOURCES...): keeps these sources out of the unity build.
function(klamm_compile_alone)
  set_property(SOURCE ${ARGN} PROPERTY SKIP_UNITY_BUILD_INCLUSION ON)
endfunction()
