# The C API, also used by bindings for other languages: one shared library that contains the client and exports only klamm_*. It
# is separate from libklamm.so because the C++ ABI changes more often, and so that a wheel or a Go program ships a single file.
# packaging/CMakeLists.txt makes the static library from the same objects.
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/src/*.cc)
add_library(klamm-c SHARED ${sources})
add_library(klamm::c ALIAS klamm-c)
klamm_compile_settings(klamm-c)
klamm_precompile(klamm-c)
set_property(SOURCE src/error.cc APPEND PROPERTY COMPILE_DEFINITIONS KLAMM_VERSION="${PROJECT_VERSION}")
target_include_directories(klamm-c PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>)
target_link_libraries(klamm-c PRIVATE klamm::klamm klamm_base)
klamm_limit_exports(klamm-c ${CMAKE_CURRENT_SOURCE_DIR}/klamm.map)
if(CMAKE_EXE_LINKER_FLAGS MATCHES "-static-libstdc[+][+]")  # as in a program, no C++ crosses this library's boundary
  target_link_options(klamm-c PRIVATE -static-libstdc++)
endif()
set_target_properties(klamm-c PROPERTIES SOVERSION 1 VERSION 1.${PROJECT_VERSION} EXPORT_NAME c
                                         LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)

if(KLAMM_INSTALL)
  include(GNUInstallDirs)
  target_include_directories(klamm-c INTERFACE $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  install(TARGETS klamm-c EXPORT klamm-c-shared LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT libklamm-c1 NAMELINK_COMPONENT libklamm-dev)
  install(EXPORT klamm-c-shared NAMESPACE klamm:: DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/klamm COMPONENT libklamm-dev)
  install(FILES include/klamm.h include/klamm_admin.h include/klamm_errors.h include/klamm_assignor.h include/klamm_loop.h
                include/klamm_parallel.h include/klamm_share.h
          DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT libklamm-dev)
endif()
