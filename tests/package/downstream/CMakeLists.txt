# A project that knows nothing of Klamm's tree and uses what is installed.
cmake_minimum_required(VERSION 3.25)
project(downstream LANGUAGES CXX)
find_package(klamm 0.1 REQUIRED COMPONENTS client broker)
find_package(GTest REQUIRED)
enable_testing()

add_executable(client client.cc)
target_link_libraries(client PRIVATE klamm::klamm)
add_executable(embedded embedded_test.cc)
target_link_libraries(embedded PRIVATE klamm::klamm klamm::broker GTest::gtest GTest::gtest_main)
add_test(NAME embedded COMMAND embedded)
