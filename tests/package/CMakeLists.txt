set(here ${CMAKE_CURRENT_SOURCE_DIR})
klamm_test(package.dev TIER quick SINGLE_THREADED COMMAND ${python} ${here}/test_dev.py)
klamm_test(package.languages TIER quick SINGLE_THREADED COMMAND ${python} ${here}/test_languages.py)
klamm_test(package.dependencies TIER full COMMAND ${python} ${here}/dependencies.py)
klamm_test(package.release TIER full COMMAND ${python} ${here}/test_release.py)

# Each compiles Klamm.
foreach(manager conan vcpkg)
  klamm_test(package.managers.${manager} TIER full NEEDS ${manager} build clang TIMEOUT 4800 COMMAND ${python} ${here}/managers.py ${manager}
             PROPERTIES COST 300)
endforeach()

# Builds with other toolchains.
klamm_test(package.toolchains.arm64 LONG "the demo or the tests on ARM64, under qemu-user"
           COMMAND ${here}/toolchains/arm64.sh)
klamm_test(package.toolchains.macos LONG "link the libraries, the broker and the tools for macOS 26"
           COMMAND ${here}/toolchains/macos.sh)

if(KLAMM_BUILD_BROKER AND KLAMM_BUILD_TOOLS AND KLAMM_BUILD_BINDINGS)
  if(KLAMM_INSTALL AND LINUX AND sanitizers EQUAL -1)
    klamm_test(package.dist TIER full FEATURES CURL TIMEOUT 600 NEEDS packers pytest openssl TARGETS installed klamm-python
               COMMAND ${python} ${here}/test_dist.py local ${CMAKE_BINARY_DIR} PROPERTIES COST 50)
  endif()
endif()
if(NOT (KLAMM_INSTALL AND KLAMM_BUILD_BROKER AND KLAMM_BUILD_TOOLS))
  return()
endif()

# Each public header must compile on its own.
foreach(include libclient/include broker-ref/include tools/explore/include tools/registry/include)
  file(GLOB_RECURSE headers CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}/${include} ${PROJECT_SOURCE_DIR}/${include}/*.h)
  if(NOT KLAMM_HAS_PROTOBUF)
    list(REMOVE_ITEM headers klamm/serdes/protobuf.h)
  endif()
  list(FILTER headers EXCLUDE REGEX "opentelemetry|otel_")  # they need a download; package.installed.headers compiles them
  foreach(header ${headers})
    string(MAKE_C_IDENTIFIER ${header} name)
    file(CONFIGURE OUTPUT headers/${name}.cc CONTENT "#include \"${header}\"\n")
    list(APPEND header_sources ${CMAKE_CURRENT_BINARY_DIR}/headers/${name}.cc)
  endforeach()
endforeach()
add_library(package_headers OBJECT ${header_sources})
klamm_compile_settings(package_headers)
set_property(TARGET package_headers PROPERTY UNITY_BUILD OFF)
klamm_use_application_asio(package_headers)
target_link_libraries(package_headers PRIVATE klamm::broker klamm::registry)

# The tests build these sources as a project of their own. This target only gives editors their compile commands.
add_library(package_downstream OBJECT EXCLUDE_FROM_ALL downstream/client.cc downstream/embedded_test.cc downstream/schemas_test.cc
            downstream/minimal.cc neighbours.cc)
target_link_libraries(package_downstream PRIVATE klamm::broker klamm::registry)

# Tests the package as a new user gets it: installed once, then used from outside the tree.
set(prefix ${CMAKE_BINARY_DIR}/package/prefix)
klamm_test(package.remove_old TIER full PROVIDES empty_prefix COMMAND ${CMAKE_COMMAND} -E rm -rf ${prefix})
klamm_test(package.install TIER full TARGETS installed REQUIRES empty_prefix PROVIDES installed
           COMMAND ${CMAKE_COMMAND} --install ${CMAKE_BINARY_DIR} --prefix ${prefix} --strip)
set(common --prefix ${prefix} --tree ${CMAKE_BINARY_DIR} --cxx ${user_compiler})
if(user_compiler STREQUAL CMAKE_CXX_COMPILER)
  list(APPEND common --define "CMAKE_EXE_LINKER_FLAGS=${CMAKE_EXE_LINKER_FLAGS}")
endif()
if(CMAKE_CXX_COMPILER_LAUNCHER)
  list(APPEND common --define CMAKE_CXX_COMPILER_LAUNCHER=${CMAKE_CXX_COMPILER_LAUNCHER})
endif()
if(NOT "${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${build_type}}" MATCHES "-DNDEBUG")
  list(APPEND common --debug)
endif()
set(options_headers NEEDS fmt TARGETS package_headers opentelemetry_sdk)
set(options_examples FEATURES SQLITE POSTGRES RDKAFKA)
foreach(check find_package find_package_static pkg_config)
  set(options_${check} FEATURES CURL)  # they talk to a schema registry
endforeach()
set(options_fetch_content NEEDS clang headers PROPERTIES COST 150)  # it compiles the library
foreach(check find_package find_package_static pkg_config c headers symbols quiet tools habits completion manual examples absolute_folders add_subdirectory
              exported fetch_content hardened size)
  klamm_test(package.installed.${check} TIER full REQUIRES installed TIMEOUT 1200 COMMAND ${python} ${here}/installed.py ${check} ${common}
             NEEDS debugger PROPERTIES COST 50 ${options_${check}})
endforeach()
