# To build it standalone: cmake -B build && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(klamm_example_asio_server LANGUAGES CXX)
add_executable(asio-server main.cc)
if(NOT TARGET klamm::klamm)  # not inside Klamm's own build
  find_package(klamm REQUIRED)
  find_path(ASIO_INCLUDE_DIR asio.hpp REQUIRED)  # Debian: libasio-dev
  target_include_directories(asio-server SYSTEM PRIVATE ${ASIO_INCLUDE_DIR})
  # Asio 1.22 does not detect Clang's coroutines.
  target_compile_definitions(asio-server PRIVATE ASIO_HAS_CO_AWAIT=1 ASIO_HAS_STD_COROUTINE=1)
endif()
target_link_libraries(asio-server PRIVATE klamm::klamm)
