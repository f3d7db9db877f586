# To build it standalone: cmake -B build && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(klamm_example_simple_consumer LANGUAGES CXX)
if(NOT TARGET klamm::klamm)  # not inside Klamm's own build
  find_package(klamm REQUIRED)
endif()
add_executable(simple-consumer main.cc)
target_link_libraries(simple-consumer PRIVATE klamm::klamm)
