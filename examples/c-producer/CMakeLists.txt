# To build it standalone: cmake -B build && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(klamm_example_c_producer LANGUAGES C)
if(NOT TARGET klamm::c)  # not inside Klamm's own build
  find_package(klamm REQUIRED COMPONENTS c)
endif()
add_executable(c-producer main.c)
set_target_properties(c-producer PROPERTIES C_STANDARD 23)
target_link_libraries(c-producer PRIVATE klamm::c)
