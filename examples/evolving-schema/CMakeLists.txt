# To build it standalone: cmake -B build && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(klamm_example_evolving_schema LANGUAGES CXX)
if(NOT TARGET klamm::klamm)  # not inside Klamm's own build
  find_package(klamm REQUIRED COMPONENTS serdes)
endif()
add_executable(evolving-schema main.cc)
target_link_libraries(evolving-schema PRIVATE klamm::serdes)
