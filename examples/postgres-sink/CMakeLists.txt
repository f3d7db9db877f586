# To build it standalone: cmake -B build && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(klamm_example_postgres_sink LANGUAGES CXX)
if(NOT TARGET klamm::klamm)  # not inside Klamm's own build
  find_package(klamm REQUIRED)
endif()
find_package(PostgreSQL REQUIRED)
add_executable(postgres-sink main.cc)
target_link_libraries(postgres-sink PRIVATE klamm::klamm PostgreSQL::PostgreSQL)
