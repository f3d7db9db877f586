# To build it standalone: cmake -B build && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(klamm_example_sqlite_offsets LANGUAGES CXX)
if(NOT TARGET klamm::klamm)  # not inside Klamm's own build
  find_package(klamm REQUIRED)
endif()
find_package(SQLite3 REQUIRED)
add_executable(sqlite-offsets main.cc)
if(TARGET SQLite3::SQLite3)
  target_link_libraries(sqlite-offsets PRIVATE klamm::klamm SQLite3::SQLite3)
else()  # older versions of CMake have only this name
  target_link_libraries(sqlite-offsets PRIVATE klamm::klamm SQLite::SQLite3)
endif()
