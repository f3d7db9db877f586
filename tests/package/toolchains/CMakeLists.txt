# Builds the client inside a parent project, with the tests of the code that depends most on the toolchain. See run.py.
cmake_minimum_required(VERSION 3.25)
project(toolchains LANGUAGES CXX)
cmake_path(SET root NORMALIZE ${PROJECT_SOURCE_DIR}/../../..)
find_package(GTest CONFIG REQUIRED)
set(CMAKE_FIND_PACKAGE_TARGETS_GLOBAL ON)  # the tests link internal layers, which name Klamm's dependencies
add_subdirectory(${root} klamm)

add_executable(certificate certificate.cc)
target_link_libraries(certificate PRIVATE klamm::klamm klamm_security)

set(unit ${root}/tests/unit)
add_executable(tests client_test.cc ${unit}/base/text_test.cc ${unit}/base/thread_test.cc ${unit}/compress/codec_test.cc
                     ${unit}/net/tls_java_store_test.cc)
klamm_compile_settings(tests)
set_target_properties(tests PROPERTIES UNITY_BUILD ON)
target_compile_definitions(tests PRIVATE KLAMM_SOURCE_DIR="${root}")
target_link_libraries(tests PRIVATE klamm::klamm klamm_net OpenSSL::SSL GTest::gmock GTest::gtest_main)
