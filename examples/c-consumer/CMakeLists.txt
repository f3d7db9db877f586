# To build it standalone: cmake -B build && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(klamm_example_c_consumer LANGUAGES C)
if(NOT TARGET klamm::c)  # not inside Klamm's own build
  find_package(klamm REQUIRED COMPONENTS c)
endif()
add_executable(c-consumer main.c)
set_target_properties(c-consumer PROPERTIES C_STANDARD 23)
target_link_libraries(c-consumer PRIVATE klamm::c)
