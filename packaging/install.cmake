# The files that `cmake --install` installs. CMakeLists.txt makes the libraries, and includes this file.
include(GNUInstallDirs)
include(CMakePackageConfigHelpers)
include(klamm_pkg_config)

set(cmake_folder ${CMAKE_INSTALL_LIBDIR}/cmake/klamm)

# klamm_install_archive(TARGET): what a static library needs besides its file.
function(klamm_install_archive target)
  get_target_property(name ${target} OUTPUT_NAME)
  set(links ${PROJECT_BINARY_DIR}/lib/klamm-static)  # klamm_pkg_config explains this folder
  file(MAKE_DIRECTORY ${links})
  file(CREATE_LINK ../lib${name}.a ${links}/lib${name}.a SYMBOLIC)
  install(FILES ${links}/lib${name}.a DESTINATION ${CMAKE_INSTALL_LIBDIR}/klamm-static)

  # `cmake --install --strip` leaves archives alone.
  set(archive "\${CMAKE_INSTALL_PREFIX}")
  cmake_path(APPEND archive "${CMAKE_INSTALL_LIBDIR}" $<TARGET_FILE_NAME:${target}>)
  install(CODE "if(CMAKE_INSTALL_DO_STRIP)
                  execute_process(COMMAND \"${CMAKE_STRIP}\" -S \"\$ENV{DESTDIR}${archive}\" COMMAND_ERROR_IS_FATAL ANY)
                endif()")
endfunction()

# The libraries. Each has a file of its own, so that klammConfig.cmake can load one kind.
foreach(kind ${kinds})
  get_directory_property(libraries KLAMM_${kind}_LIBRARIES)
  foreach(target ${libraries})
    get_target_property(export ${target} EXPORT_NAME)
    install(TARGETS ${target} EXPORT klamm-${export}-${kind} INCLUDES DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
    install(EXPORT klamm-${export}-${kind} NAMESPACE klamm:: DESTINATION ${cmake_folder})
    export(EXPORT klamm-${export}-${kind} NAMESPACE klamm::)  # otherwise a parent's export() fails
    if(kind STREQUAL "static")
      klamm_install_archive(${target})
    endif()
    list(APPEND header_folders ${${export}_headers})
    list(APPEND installed_targets ${target})
  endforeach()
endforeach()

list(REMOVE_DUPLICATES header_folders)
list(TRANSFORM header_folders APPEND /)
install(DIRECTORY ${header_folders} DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE NOTICES.txt DESTINATION ${CMAKE_INSTALL_DATADIR}/licenses/klamm)

# For find_package. A new minor version requires recompiling. SameMinorVersion becomes SameMajorVersion at 1.0.
configure_package_config_file(klammConfig.cmake.in ${CMAKE_CURRENT_BINARY_DIR}/klammConfig.cmake
                              INSTALL_DESTINATION ${cmake_folder} NO_SET_AND_CHECK_MACRO)
write_basic_package_version_file(${CMAKE_CURRENT_BINARY_DIR}/klammConfigVersion.cmake COMPATIBILITY SameMinorVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/klammConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/klammConfigVersion.cmake
              ${PROJECT_SOURCE_DIR}/libclient/cmake/klamm_find.cmake ${PROJECT_SOURCE_DIR}/libclient/cmake/klamm_libraries.cmake
        DESTINATION ${cmake_folder})

# For pkg-config.
klamm_link_flags(client_flags ${client_needs})
list(JOIN cxx_runtime " " runtime_flags)
if(NOT APPLE)  # as for klamm_archive
  string(APPEND runtime_flags " -Wl,-z,nodelete")
endif()
klamm_pkg_config(klamm "A native C++23 client for Apache Kafka" "" "${client_flags} ${runtime_flags} -pthread")
if(KLAMM_BUILD_BINDINGS)
  klamm_pkg_config(klamm-c "A Kafka client for C and for bindings of other languages" klamm "")
endif()
if(KLAMM_BUILD_SERDES)
  klamm_link_flags(serdes_flags ${serdes_needs})
  klamm_pkg_config(klamm_serdes "Avro, Protobuf and JSON Schema for Klamm, with a Schema Registry client" klamm "${serdes_flags}")
endif()
if(KLAMM_BUILD_BROKER)
  klamm_link_flags(broker_flags ${broker_needs})
  klamm_pkg_config(klamm_broker "A Kafka-compatible broker inside a process" klamm "${broker_flags}")
endif()
if(KLAMM_BUILD_TOOLS)
  klamm_link_flags(registry_flags ${registry_needs})
  klamm_pkg_config(klamm_registry "A schema registry inside a process" klamm_serdes "${registry_flags}")
endif()

# The programs.
foreach(target klamm-broker klamm-cli)
  if(TARGET ${target})
    install(TARGETS ${target})
    list(APPEND installed_targets ${target})
  endif()
endforeach()

# Installs klamm-topics and so on next to klamm. Kafka's script names go in a separate directory that users can add to PATH.
function(klamm_install_link to from)
  cmake_path(GET from PARENT_PATH folder)
  install(CODE "file(MAKE_DIRECTORY \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${folder}\")
                file(CREATE_LINK ${to} \"\$ENV{DESTDIR}\${CMAKE_INSTALL_PREFIX}/${from}\" SYMBOLIC)")
endfunction()
if(KLAMM_BUILD_TOOLS)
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
  install(DIRECTORY ${made}/man/ DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)
  install(FILES ${made}/completions/klamm DESTINATION ${CMAKE_INSTALL_DATADIR}/bash-completion/completions)
  install(FILES ${made}/completions/_klamm DESTINATION ${CMAKE_INSTALL_DATADIR}/zsh/site-functions)
  install(FILES ${made}/completions/klamm.fish DESTINATION ${CMAKE_INSTALL_DATADIR}/fish/vendor_completions.d)
  list(APPEND installed_targets klamm_help_files)
endif()

if(klamm_has_dev_targets)  # a parent project may use the name
  add_custom_target(installed)  # everything that `cmake --install` installs
  add_dependencies(installed ${installed_targets})
endif()
