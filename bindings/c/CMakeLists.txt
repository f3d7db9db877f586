# The C API, also used by bindings for other languages: one shared library that contains the client and exports only klamm_*. It
# is separate from libklamm.so so that a wheel or a Go program ships a single file.
# packaging/CMakeLists.txt makes the static library from the same objects.
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/src/*.cc)
add_library(klamm-c SHARED ${sources})
if(PROJECT_IS_TOP_LEVEL)  # as in klamm_public_target
  add_library(klamm::c ALIAS klamm-c)
endif()
klamm_compile_settings(klamm-c)
klamm_precompile(klamm-c)
set_property(SOURCE src/error.cc APPEND PROPERTY COMPILE_DEFINITIONS KLAMM_VERSION="${PROJECT_VERSION}")
target_include_directories(klamm-c PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>)
target_link_libraries(klamm-c PRIVATE klamm klamm_admin)
klamm_limit_exports(klamm-c ${CMAKE_CURRENT_SOURCE_DIR}/klamm.map klamm_net)  # it has Asio's C functions, renamed to klamm_asio_*
if(CMAKE_EXE_LINKER_FLAGS MATCHES "-static-libstdc[+][+]")  # as in a program, no C++ crosses this library's boundary
  target_link_options(klamm-c PRIVATE -static-libstdc++)
endif()
set_target_properties(klamm-c PROPERTIES SOVERSION ${KLAMM_SOVERSION} VERSION ${PROJECT_VERSION} LIBRARY_OUTPUT_DIRECTORY ${klamm_shared_folder})
