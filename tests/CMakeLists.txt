include(${CMAKE_CURRENT_SOURCE_DIR}/suites.cmake)

add_library(klamm_test_environment OBJECT support/process/test_environment.c)
set_target_properties(klamm_test_environment PROPERTIES POSITION_INDEPENDENT_CODE ON)
target_compile_definitions(klamm_test_environment PRIVATE SOURCE_ROOT="${PROJECT_SOURCE_DIR}")
link_libraries(klamm_test_environment)
include_directories(${CMAKE_CURRENT_SOURCE_DIR})

# For test code whose speed does not matter. Unlike with -O0, the libraries' precompiled headers stay valid.
set(gcc_release $<AND:$<CXX_COMPILER_ID:GNU>,$<CONFIG:RelWithDebInfo>>)
set(compile_quickly $<${gcc_release}:-Og>)
add_compile_options($<${gcc_release}:-g0>)
# gold links the test programs in a fraction of the default linker's time.
if(NOT CMAKE_EXE_LINKER_FLAGS MATCHES "-fuse-ld=")
  include(CheckLinkerFlag)
  check_linker_flag(CXX -fuse-ld=gold KLAMM_HAS_GOLD)
endif()
add_link_options($<$<AND:${gcc_release},$<BOOL:${KLAMM_HAS_GOLD}>>:-fuse-ld=gold>)

# The asan preset optimizes only the code where the tests spend their time. It cannot use headers precompiled without -O1.
if(KLAMM_PRECOMPILE AND CMAKE_CXX_FLAGS_${build_type} MATCHES "-O0 .*-fsanitize=address")
  foreach(layer base compress record log config)
    if(TARGET klamm_${layer})
      target_compile_options(klamm_${layer} PRIVATE -O1)
      klamm_precompile(klamm_${layer} _optimised)
    endif()
  endforeach()
  target_compile_options(klamm_precompiled_optimised PRIVATE -O1)
  foreach(source decode encode print frame stored_record)
    set_source_files_properties(${PROJECT_SOURCE_DIR}/libclient/src/protocol/${source}.cc TARGET_DIRECTORY klamm_protocol
                                PROPERTIES COMPILE_OPTIONS -O1 SKIP_PRECOMPILE_HEADERS ON)
  endforeach()
endif()

# Settings for simulators, fuzzers and other optimized test code. They reuse the libraries' precompiled headers.
function(klamm_harness_settings target)
  klamm_compile_settings(${target})
  target_compile_options(${target} PRIVATE -fPIC)  # must match the precompiled headers
  klamm_precompile(${target})
endfunction()

# klamm_harness(TARGET [LIBRARY] [OPTIMIZED] SOURCES patterns... [EXCEPT stems...] LINK libraries...): a program or static library
# with those settings. Unless its speed matters, it is compiled quickly. A pattern matches no *_test.cc.
function(klamm_harness target)
  cmake_parse_arguments(PARSE_ARGV 1 arg "LIBRARY;OPTIMIZED" "" "SOURCES;EXCEPT;LINK")
  file(GLOB sources CONFIGURE_DEPENDS ${arg_SOURCES})
  foreach(excluded _test ${arg_EXCEPT})
    list(FILTER sources EXCLUDE REGEX "${excluded}[.]cc$")
  endforeach()
  if(arg_LIBRARY)
    add_library(${target} STATIC ${sources})
  else()
    add_executable(${target} ${sources})
  endif()
  klamm_harness_settings(${target})
  target_link_libraries(${target} PUBLIC ${arg_LINK})
  if(NOT arg_OPTIMIZED)
    target_compile_options(${target} PRIVATE ${compile_quickly})
  endif()
endfunction()

# Settings for GoogleTest programs. Test code is always unoptimized and shares precompiled headers, which halves its compile time.
function(klamm_test_settings target)
  klamm_compile_settings(${target})
  target_compile_options(${target} PRIVATE -O0)
  if(NOT target STREQUAL klamm_test_headers)
    set_property(TARGET ${target} PROPERTY PRECOMPILE_HEADERS_REUSE_FROM klamm_test_headers)
  endif()
endfunction()
file(CONFIGURE OUTPUT test_headers.cc CONTENT "int main() {}\n")
add_executable(klamm_test_headers ${CMAKE_CURRENT_BINARY_DIR}/test_headers.cc)  # an executable, because libraries use different options
klamm_test_settings(klamm_test_headers)
target_link_libraries(klamm_test_headers PRIVATE klamm_base GTest::gtest GTest::gmock)
klamm_precompiled_headers(klamm_test_headers gtest/gtest.h gmock/gmock.h)

# klamm_gtest_program(TARGET SOURCES libraries...)
function(klamm_gtest_program target sources)
  add_executable(${target} ${sources})
  klamm_test_settings(${target})
  target_link_libraries(${target} PRIVATE ${ARGN} GTest::gtest GTest::gmock GTest::gtest_main)
endfunction()

# klamm_test_program(TARGET DIRECTORY libraries...): a GoogleTest program of every *_test.cc in DIRECTORY.
function(klamm_test_program target directory)
  cmake_path(ABSOLUTE_PATH directory NORMALIZE)
  file(GLOB sources CONFIGURE_DEPENDS ${directory}/*_test.cc)
  klamm_gtest_program(${target} "${sources}" ${ARGN})
endfunction()

# klamm_unit_tests(NAME libraries...): the program unit_NAME and the suite unit.NAME, from unit/NAME.
# Its *_allocation_test.cc become unit.NAME.allocations. They replace operator new, which would hide mismatched deletes in the other
# tests from the address sanitizer, and conflicts with the thread sanitizer.
function(klamm_unit_tests name)
  set(options TIER quick)
  set(single_threaded avro compress record protocol config raft image coordinator share handlers)
  if(name IN_LIST single_threaded)
    list(APPEND options SINGLE_THREADED)
  endif()
  file(GLOB sources CONFIGURE_DEPENDS unit/${name}/*_test.cc)
  file(GLOB counting unit/${name}/*_allocation_test.cc)
  list(REMOVE_ITEM sources ${counting})
  klamm_gtest_program(unit_${name} "${sources}" ${ARGN})
  klamm_cases(unit.${name} PROGRAM unit_${name} ${options})
  if(counting AND NOT KLAMM_THREADS_ONLY)
    klamm_gtest_program(unit_${name}_allocations "${counting}" klamm_test_allocations ${ARGN})
    klamm_cases(unit.${name}.allocations PROGRAM unit_${name}_allocations ${options})
  endif()
endfunction()

# klamm_protobuf_sources(TARGET DIRECTORY NAMES...): compiles DIRECTORY/NAME.proto into a target. Needs KLAMM_HAS_PROTOC.
function(klamm_protobuf_sources target directory)
  cmake_path(ABSOLUTE_PATH directory NORMALIZE)
  foreach(name ${ARGN})
    set(generated ${CMAKE_CURRENT_BINARY_DIR}/${name}.pb.cc)
    add_custom_command(OUTPUT ${generated} ${name}.pb.h DEPENDS ${directory}/${name}.proto VERBATIM
                       COMMAND ${KLAMM_PROTOC} -I${directory} --cpp_out=. ${name}.proto)
    set_source_files_properties(${generated} PROPERTIES COMPILE_OPTIONS -w)
    target_sources(${target} PRIVATE ${generated})
  endforeach()
  target_include_directories(${target} SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
  target_link_libraries(${target} PRIVATE klamm_dep::protobuf)
endfunction()

# klamm_use_opentelemetry(TARGET): links a program with OpenTelemetry's SDK. Building it downloads the SDK, which is for Linux on
# x86-64, so its tests need FEATURES OPENTELEMETRY.
if(LINUX AND CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64 AND NOT CMAKE_CROSSCOMPILING)
  set(KLAMM_HAS_OPENTELEMETRY ON)
endif()
add_custom_target(opentelemetry_sdk COMMAND ${CMAKE_COMMAND} -E env PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support/python
                                            ${python} -m klammtest.peers otelcpp)
function(klamm_use_opentelemetry target)
  set(sdk ${PROJECT_SOURCE_DIR}/build/peers/otel-cpp)
  set_target_properties(${target} PROPERTIES EXCLUDE_FROM_ALL ON)
  add_dependencies(${target} opentelemetry_sdk)
  target_include_directories(${target} SYSTEM PRIVATE ${sdk}/include)
  target_link_directories(${target} PRIVATE ${sdk}/lib)
  target_link_libraries(${target} PRIVATE opentelemetry_exporter_ostream_span opentelemetry_trace opentelemetry_resources opentelemetry_common)
endfunction()

add_subdirectory(support)

foreach(layer base json compress record protocol security producer consumer admin processing)
  klamm_unit_tests(${layer} klamm_${layer})
endforeach()
klamm_use_features(unit_security CURL GSSAPI)
# The codecs as a build without libdeflate has them.
if(KLAMM_HAS_LIBDEFLATE)
  file(GLOB codecs CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/libclient/src/compress/*.cc)
  klamm_gtest_program(unit_compress_zlib "unit/compress/codec_test.cc;${codecs}" klamm_base klamm_dep::zlib klamm_dep::zstd klamm_dep::lz4
                      klamm_dep::snappy)
  klamm_cases(unit.compress.zlib PROGRAM unit_compress_zlib TIER quick SINGLE_THREADED DISCOVERY TEST_FILTER "Gzip.*:*/gzip")
endif()
if(KLAMM_BUILD_SERDES)
  klamm_unit_tests(avro klamm_avro)
endif()
klamm_unit_tests(net klamm_net klamm_test_support klamm_test_certificates klamm_dep::openssl ${CMAKE_DL_LIBS})
target_compile_definitions(unit_net PRIVATE KLAMM_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
klamm_unit_tests(client klamm_client klamm_test_support)
target_link_libraries(unit_client PRIVATE klamm_producer klamm_consumer klamm_admin)  # for the settings of each
if(KLAMM_BUILD_TOOLS)
  klamm_unit_tests(schemas klamm_formats)
  klamm_unit_tests(registry klamm_registry klamm_http_server)
  klamm_unit_tests(tools klamm_tools klamm_record klamm_protocol)
  if(KLAMM_BUILD_BROKER)
    klamm_unit_tests(kafka klamm_tools klamm_config klamm_raft)
  endif()
endif()
if(KLAMM_BUILD_BROKER)
  foreach(layer work config log raft image controller replica coordinator share authentication server handlers node broker explore)
    klamm_unit_tests(${layer} klamm_${layer})
  endforeach()
  klamm_unit_tests(http_server klamm_http_server klamm_test_support)
  klamm_use_features(unit_authentication CJOSE)
  target_link_libraries(unit_authentication PRIVATE klamm_dep::json)
  target_link_libraries(unit_broker PRIVATE klamm_broker_metrics klamm_test_support)
  target_link_libraries(unit_server PRIVATE klamm_test_certificates)
  target_link_libraries(unit_log PRIVATE klamm_faulty_disk)
  target_link_libraries(unit_node PRIVATE klamm_faulty_disk)
  target_link_libraries(unit_handlers PRIVATE klamm_node)
endif()

if(KLAMM_BUILD_SERDES)
  klamm_unit_tests(serdes klamm_serdes)
endif()

if(CMAKE_CROSSCOMPILING_EMULATOR MATCHES qemu-aarch64)
  klamm_test(unit.base.crc_instructions TIER quick TARGETS unit_base
             COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/unit/base/check_crc_instructions.py
                     ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:unit_base>)
endif()

klamm_test(unit.codegen TIER quick SINGLE_THREADED COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/unit/test_codegen.py)

# The consumer's tests again, with an I/O thread that is slower than the application; see ConsumerFixture.
klamm_test(unit.consumer.delayed TIER quick SINGLE_THREADED TARGETS unit_consumer ENVIRONMENT KLAMM_TEST_DELAYS_TASKS=1 COMMAND unit_consumer)

# klamm_portable(NAME PROGRAM FILTER options...): the suite NAME.portable, which runs these cases with the platform layer's portable forms.
function(klamm_portable name program filter)
  klamm_test(${name}.portable SANITIZED TIMEOUT 600 TARGETS ${program} ENVIRONMENT KLAMM_PORTABLE=1 ${ARGN}
             COMMAND ${program} --gtest_filter=${filter} PROPERTIES FAIL_REGULAR_EXPRESSION "Running 0 tests")
endfunction()
klamm_portable(unit.base unit_base Platform.* TIER quick)  # the full tier does not build the unit tests
# POSIX cannot see a close that follows unread data.
klamm_portable(unit.net unit_net -Connection.DetectsPeerCloseWhileReadingIsPaused TIER quick)

# klamm_portable_script(NAME SCRIPT): the same for a script that tests the programs.
function(klamm_portable_script name script)
  klamm_test(${name}.portable TIER full TARGETS programs TIMEOUT 600 ENVIRONMENT KLAMM_PORTABLE=1
             COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/${script})
endfunction()

# The compiler of a user's programs. On Linux that is usually GCC, even if ./dev has built Klamm with Clang.
set(user_compiler ${CMAKE_CXX_COMPILER})
if(LINUX AND CMAKE_CXX_COMPILER_ID STREQUAL Clang AND NOT CMAKE_CXX_FLAGS MATCHES "-stdlib=libc")
  set(user_compiler g++)
endif()

foreach(directory integration conformance sim system fuzz package docs lint bench)
  add_subdirectory(${directory})
endforeach()
