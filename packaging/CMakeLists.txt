# The files that `cmake --install` installs. Components are named after the Debian packages that contain them.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)
include(klamm_pkg_config)

# The C++ libraries keep their ABI only within a minor version, so that is their soname (docs/compatibility.md).
set(KLAMM_SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})

set(client_layers klamm_base klamm_json klamm_compress klamm_record klamm_protocol klamm_net klamm_http klamm_security klamm_client
                  klamm_producer klamm_consumer klamm_admin klamm_processing)
set(broker_layers klamm_work klamm_log klamm_raft klamm_config klamm_image klamm_controller klamm_replica klamm_coordinator
                  klamm_authentication klamm_server klamm_handlers klamm_replication klamm_share klamm_node klamm_http_server klamm_faults klamm_broker
                  klamm_explore)
# The client layers that the broker depends on. The broker's shared library includes them.
set(common_layers klamm_base klamm_json klamm_compress klamm_record klamm_protocol klamm_net klamm_http klamm_security klamm_client
                  klamm_producer klamm_consumer klamm_admin)
# What the client links, as names of klamm_libraries.cmake.
set(client_needs openssl zlib zstd lz4 snappy)
if(KLAMM_LINK_FMT)
  list(APPEND client_needs libfmt)
endif()
if(KLAMM_HAS_LIBDEFLATE)
  list(APPEND client_needs deflate)
endif()
if(KLAMM_HAS_RE2)
  list(APPEND client_needs re2)
endif()
set(serdes_needs re2)
set(broker_needs re2)
set(registry_needs re2)
if(KLAMM_HAS_PROTOBUF)
  list(APPEND registry_needs protobuf)
endif()
# What a C compiler must add to link C++ objects: libstdc++ or libc++, and libm.
set(cxx_runtime ${CMAKE_CXX_IMPLICIT_LINK_LIBRARIES})
list(FILTER cxx_runtime INCLUDE REGEX "^((std)?c[+][+].*|m)$")
list(TRANSFORM cxx_runtime PREPEND -l)

add_custom_target(installed)  # everything that `cmake --install` installs

set(KLAMM_LIBRARIES static shared CACHE STRING "Kinds of libraries to install")

# klamm_installed(TARGET KIND NAME EXPORT name [MAP version script] [PACKAGE name] OBJECTS layers...): links the layers' objects into a
# library, so that nothing is compiled twice.
function(klamm_installed target kind name)
  cmake_parse_arguments(arg "" "EXPORT;MAP;PACKAGE" "OBJECTS" PACKAGE libklamm${KLAMM_SOVERSION} ${ARGN})
  string(TOLOWER ${kind} lower)
  if(NOT lower IN_LIST KLAMM_LIBRARIES)
    return()
  endif()
  set(objects "")
  foreach(layer ${arg_OBJECTS})
    list(APPEND objects $<TARGET_OBJECTS:${layer}>)
  endforeach()
  add_library(${target} ${kind} ${objects})
  set_target_properties(${target} PROPERTIES OUTPUT_NAME ${name} EXPORT_NAME ${arg_EXPORT} LINKER_LANGUAGE CXX
                        ARCHIVE_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
  add_dependencies(installed ${target})
  if(NOT name STREQUAL "klamm-c")
    target_compile_features(${target} PUBLIC cxx_std_20)
    target_compile_options(${target} INTERFACE ${klamm_public_options})
  endif()
  target_include_directories(${target} INTERFACE $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  set(needs ${${arg_EXPORT}_needs} ${client_needs})
  list(TRANSFORM needs PREPEND klamm_dep::)
  target_link_libraries(${target} PRIVATE ${needs} Threads::Threads ${CMAKE_DL_LIBS})
  if(kind STREQUAL "SHARED")
    set_target_properties(${target} PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION ${KLAMM_SOVERSION})
    klamm_limit_exports(${target} ${arg_MAP} ${client_layers} klamm_avro klamm_serdes)
  endif()
  install(TARGETS ${target} EXPORT klamm-${arg_EXPORT}-${lower}
          LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT ${arg_PACKAGE} NAMELINK_COMPONENT libklamm-dev
          ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT libklamm-dev)
  if(kind STREQUAL "STATIC")
    set(links ${PROJECT_BINARY_DIR}/lib/klamm-static)  # klamm_pkg_config explains this folder
    file(MAKE_DIRECTORY ${links})
    file(CREATE_LINK ../lib${name}.a ${links}/lib${name}.a SYMBOLIC)
    install(FILES ${links}/lib${name}.a DESTINATION ${CMAKE_INSTALL_LIBDIR}/klamm-static COMPONENT libklamm-dev)
    # `cmake --install --strip` leaves archives alone.
    set(archive "\${CMAKE_INSTALL_PREFIX}")
    cmake_path(APPEND archive "${CMAKE_INSTALL_LIBDIR}" lib${name}.a)
    install(CODE "if(CMAKE_INSTALL_DO_STRIP)
                    execute_process(COMMAND \"${CMAKE_STRIP}\" -S \"\$ENV{DESTDIR}${archive}\" COMMAND_ERROR_IS_FATAL ANY)
                  endif()" COMPONENT libklamm-dev)
  endif()
  install(EXPORT klamm-${arg_EXPORT}-${lower} NAMESPACE klamm:: DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/klamm COMPONENT libklamm-dev)
endfunction()

# klamm_add_on(NAME BASE PACKAGE LAYERS...): both kinds of a library that builds on another. The shared BASE exports none of its
# internals, so the shared add-on gets hidden copies of the objects that it uses.
function(klamm_add_on name base package)
  set(library klamm_${name})
  klamm_installed(${library}_archive STATIC ${library} EXPORT ${name} OBJECTS ${ARGN})
  klamm_installed(${library}_shared SHARED ${library} EXPORT ${name} MAP ${PROJECT_SOURCE_DIR}/libclient/klamm.map PACKAGE ${package} OBJECTS ${ARGN})
  if(TARGET ${library}_archive)
    target_link_libraries(${library}_archive PUBLIC ${base}_archive)
  endif()
  if(TARGET ${library}_shared)
    target_link_libraries(${library}_shared PRIVATE ${library} INTERFACE ${base}_shared)
  endif()
endfunction()

# The libraries and their headers.
klamm_installed(klamm_archive STATIC klamm EXPORT klamm OBJECTS ${client_layers})
klamm_installed(klamm_shared SHARED klamm EXPORT klamm MAP ${PROJECT_SOURCE_DIR}/libclient/klamm.map OBJECTS ${client_layers})
install(DIRECTORY ${PROJECT_SOURCE_DIR}/libclient/include/klamm DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT libklamm-dev)
klamm_link_flags(client_flags ${client_needs})
list(JOIN cxx_runtime " " runtime_flags)
if(NOT APPLE)  # a plug-in must stay loaded, because a name lookup's thread can outlive its client
  string(APPEND runtime_flags " -Wl,-z,nodelete")
  if(TARGET klamm_archive)
    target_link_options(klamm_archive INTERFACE LINKER:-z,nodelete)
  endif()
endif()
klamm_pkg_config(klamm "A native C++20 client for Apache Kafka" "" "${client_flags} ${runtime_flags} -pthread")
if(KLAMM_BUILD_BINDINGS)
  klamm_installed(klamm_c_archive STATIC klamm-c EXPORT c OBJECTS klamm-c)
  if(TARGET klamm_c_archive)
    target_link_libraries(klamm_c_archive PRIVATE klamm_archive)
    foreach(flag ${cxx_runtime})
      target_link_libraries(klamm_archive INTERFACE $<$<LINK_LANGUAGE:C>:${flag}>)
    endforeach()
  endif()
  klamm_pkg_config(klamm-c "A Kafka client for C and for bindings of other languages" klamm "")
endif()
if(KLAMM_BUILD_SERDES)
  klamm_add_on(serdes klamm libklamm${KLAMM_SOVERSION} klamm_avro klamm_serdes)
  klamm_link_flags(serdes_flags ${serdes_needs})
  klamm_pkg_config(klamm_serdes "Avro, Protobuf and JSON Schema for Klamm, with a Schema Registry client" klamm "${serdes_flags}")
endif()
if(KLAMM_BUILD_BROKER)
  klamm_installed(klamm_broker_archive STATIC klamm_broker EXPORT broker OBJECTS ${broker_layers})
  if(TARGET klamm_broker_archive)
    target_link_libraries(klamm_broker_archive PUBLIC klamm_archive)
  endif()
  klamm_installed(klamm_broker_shared SHARED klamm_broker EXPORT broker MAP ${PROJECT_SOURCE_DIR}/broker-ref/klamm_broker.map
                  OBJECTS ${common_layers} ${broker_layers})
  install(DIRECTORY ${PROJECT_SOURCE_DIR}/broker-ref/include/klamm ${PROJECT_SOURCE_DIR}/tools/explore/include/klamm
          DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT libklamm-dev)
  klamm_link_flags(broker_flags ${broker_needs})
  klamm_pkg_config(klamm_broker "A Kafka-compatible broker inside a process" klamm "${broker_flags}")
  install(TARGETS klamm-broker RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT klamm-broker)
endif()
if(KLAMM_BUILD_TOOLS)
  klamm_add_on(registry klamm_serdes libklamm-registry${KLAMM_SOVERSION} klamm_registry klamm_formats klamm_http_server)
  install(DIRECTORY ${PROJECT_SOURCE_DIR}/tools/registry/include/klamm DESTINATION ${CMAKE_INSTALL_INCLUDEDIR} COMPONENT libklamm-dev)
  klamm_link_flags(registry_flags ${registry_needs})
  klamm_pkg_config(klamm_registry "A schema registry inside a process" klamm_serdes "${registry_flags}")
endif()

foreach(target klamm-broker klamm-cli klamm_help_files klamm-c)
  if(TARGET ${target})
    add_dependencies(installed ${target})
  endif()
endforeach()

configure_package_config_file(klammConfig.cmake.in ${CMAKE_CURRENT_BINARY_DIR}/klammConfig.cmake
                              INSTALL_DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/klamm NO_SET_AND_CHECK_MACRO)
# A new minor version requires recompiling. SameMinorVersion becomes SameMajorVersion at 1.0.
write_basic_package_version_file(${CMAKE_CURRENT_BINARY_DIR}/klammConfigVersion.cmake COMPATIBILITY SameMinorVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/klammConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/klammConfigVersion.cmake
              ${PROJECT_SOURCE_DIR}/libclient/cmake/klamm_find.cmake ${PROJECT_SOURCE_DIR}/libclient/cmake/klamm_libraries.cmake
        DESTINATION ${CMAKE_INSTALL_LIBDIR}/cmake/klamm COMPONENT libklamm-dev)

set(KLAMM_ZSH_FOLDER ${CMAKE_INSTALL_DATADIR}/zsh/site-functions CACHE STRING "Where zsh looks for completions")

# Installs klamm-topics and so on next to klamm. Kafka's script names go in a separate directory that users can add to PATH.
function(klamm_install_link to from)
  cmake_path(GET from PARENT_PATH folder)
  install(CODE "file(MAKE_DIRECTORY \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${folder}\")
                file(CREATE_LINK ${to} \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${from}\" SYMBOLIC)" COMPONENT klamm-tools)
endfunction()
if(KLAMM_BUILD_TOOLS)
  install(TARGETS klamm-cli RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT klamm-tools)
  set(kafka_names ${CMAKE_INSTALL_LIBEXECDIR}/klamm/kafka)
  file(RELATIVE_PATH to_klamm /${kafka_names} /${CMAKE_INSTALL_BINDIR}/klamm)
  foreach(tool ${KLAMM_OWN_TOOL_NAMES})
    klamm_install_link(klamm ${CMAKE_INSTALL_BINDIR}/klamm-${tool})
  endforeach()
  foreach(tool ${KLAMM_TOOL_NAMES})
    klamm_install_link(klamm ${CMAKE_INSTALL_BINDIR}/klamm-${tool})
    klamm_install_link(${to_klamm} ${kafka_names}/kafka-${tool})
    klamm_install_link(${to_klamm} ${kafka_names}/kafka-${tool}.sh)
  endforeach()
endif()
if(TARGET klamm_help_files)
  set(made ${PROJECT_BINARY_DIR}/tools)
  install(DIRECTORY ${made}/man/ DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT klamm-tools PATTERN klamm-broker.1.gz EXCLUDE)
  install(FILES ${made}/man/klamm-broker.1.gz DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT klamm-broker)
  install(FILES ${made}/completions/klamm DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions COMPONENT klamm-tools)
  install(FILES ${made}/completions/_klamm DESTINATION ${KLAMM_ZSH_FOLDER} COMPONENT klamm-tools)
  install(FILES ${made}/completions/klamm.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d COMPONENT klamm-tools)
endif()
