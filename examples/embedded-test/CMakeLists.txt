# To build it standalone: cmake -B build && cmake --build build && ctest --test-dir build
cmake_minimum_required(VERSION 4.4)
project(klamm_example_embedded_test LANGUAGES CXX)
if(NOT TARGET klamm::broker)  # not inside Klamm's own build
  find_package(klamm REQUIRED COMPONENTS client broker)
endif()
find_package(GTest REQUIRED)
enable_testing()
add_executable(embedded-test shop.cc shop_test.cc)
target_link_libraries(embedded-test PRIVATE klamm::klamm klamm::broker GTest::gtest GTest::gtest_main)
if(PROJECT_IS_TOP_LEVEL)
  add_test(NAME embedded-test COMMAND embedded-test)
endif()
