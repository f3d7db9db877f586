# Everything except main(), so that tests can link it. Tools that use internal headers have their own directories.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*.cc)
list(REMOVE_ITEM sources ${CMAKE_CURRENT_SOURCE_DIR}/main.cc ${CMAKE_CURRENT_SOURCE_DIR}/manual_main.cc)
list(FILTER sources EXCLUDE REGEX "/tools/(schemas/formats|registry)/[^/]*$")
list(APPEND sources ${CMAKE_CURRENT_SOURCE_DIR}/registry/command.cc)
if(NOT KLAMM_BUILD_BROKER)
  list(FILTER sources EXCLUDE REGEX /tools/kafka/storage/[^/]*$)  # formats directories with the broker's code
  file(GLOB reader CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/broker-ref/src/config/*.cc)  # reads server.properties
  list(APPEND sources ${reader})
endif()
add_library(klamm_tools STATIC ${sources})
klamm_compile_settings(klamm_tools)
klamm_precompile(klamm_tools)
target_include_directories(klamm_tools PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_compile_definitions(klamm_tools PUBLIC KLAMM_VERSION="${PROJECT_VERSION}")
target_link_libraries(klamm_tools PUBLIC klamm klamm_base PRIVATE klamm_record klamm_protocol klamm_net klamm_client klamm_security klamm_processing klamm_dep::cli11 klamm_dep::json klamm_dep::re2)

if(KLAMM_BUILD_BROKER)
  target_compile_definitions(klamm_tools PRIVATE KLAMM_WITH_BROKER)
  target_link_libraries(klamm_tools PRIVATE klamm_config klamm_raft klamm_faults)
else()
  include(${PROJECT_SOURCE_DIR}/broker-ref/web_layers.cmake)
endif()
target_link_libraries(klamm_tools PRIVATE klamm_http_server klamm_metrics)  # their include path also has config/ and faults/nodes.h

# The schema formats.
klamm_layer(klamm_formats ${CMAKE_CURRENT_SOURCE_DIR}/schemas/formats INCLUDES ${CMAKE_CURRENT_SOURCE_DIR} DEPENDS klamm_serdes
            PRIVATE klamm_security klamm_dep::json)
klamm_optimize_less(klamm_formats)
if(KLAMM_HAS_PROTOBUF)
  target_compile_definitions(klamm_formats PUBLIC KLAMM_HAS_PROTOBUF)
  target_link_libraries(klamm_formats PRIVATE klamm_dep::protobuf)
else()
  get_target_property(format_sources klamm_formats SOURCES)
  list(FILTER format_sources EXCLUDE REGEX "/protobuf_[^/]*$")
  set_property(TARGET klamm_formats PROPERTY SOURCES ${format_sources})
endif()

# The schema registry, which is also a library for tests.
klamm_layer(klamm_registry ${CMAKE_CURRENT_SOURCE_DIR}/registry INCLUDES ${CMAKE_CURRENT_SOURCE_DIR}/registry/include DEPENDS klamm_formats
            PRIVATE klamm klamm_security klamm_http_server klamm_dep::json)
get_target_property(registry_sources klamm_registry SOURCES)
list(FILTER registry_sources EXCLUDE REGEX /command.cc$)
set_property(TARGET klamm_registry PROPERTY SOURCES ${registry_sources})
klamm_public_target(klamm_embedded_registry klamm::registry "${CMAKE_CURRENT_SOURCE_DIR}/registry/include;${PROJECT_SOURCE_DIR}/libclient/include"
                    klamm_registry)
target_link_libraries(klamm_tools PRIVATE klamm_registry)

# The web console's files.
file(GLOB_RECURSE web CONFIGURE_DEPENDS ui/web/*)
add_custom_command(OUTPUT assets.cc DEPENDS ${web} ui/embed.cmake VERBATIM
                   COMMAND ${CMAKE_COMMAND} -DWEB=${CMAKE_CURRENT_SOURCE_DIR}/ui/web -DOUTPUT=assets.cc -P ${CMAKE_CURRENT_SOURCE_DIR}/ui/embed.cmake)
add_library(klamm_ui_assets STATIC ${CMAKE_CURRENT_BINARY_DIR}/assets.cc)
klamm_compile_settings(klamm_ui_assets)
target_include_directories(klamm_ui_assets PRIVATE ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(klamm_tools PRIVATE klamm_ui_assets)

add_executable(klamm-cli main.cc)
klamm_compile_settings(klamm-cli)
set_target_properties(klamm-cli PROPERTIES OUTPUT_NAME klamm)
target_link_libraries(klamm-cli PRIVATE klamm_tools)

# Aliases for the tools: klamm-topics and so on here, and Apache Kafka's script names in a separate directory.
function(klamm_tools_with programs result)
  file(READ commands.def table)
  string(REGEX MATCHALL "\"[a-z0-9-]+\", ${programs}," rows "${table}")
  list(TRANSFORM rows REPLACE "\"(.+)\".*" "\\1")
  set(${result} ${rows} PARENT_SCOPE)
endfunction()
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS commands.def)
klamm_tools_with(KafkaLinks tools)
klamm_tools_with(Link own_tools)
if(NOT KLAMM_BUILD_BROKER)
  list(REMOVE_ITEM tools storage)
endif()
set(KLAMM_TOOL_NAMES ${tools} PARENT_SCOPE)
set(KLAMM_OWN_TOOL_NAMES ${own_tools} PARENT_SCOPE)
set(links "")
foreach(tool ${own_tools})
  list(APPEND links COMMAND ${CMAKE_COMMAND} -E create_symlink klamm klamm-${tool})
endforeach()
foreach(tool ${tools})
  list(APPEND links COMMAND ${CMAKE_COMMAND} -E create_symlink klamm klamm-${tool})
  foreach(ending "" .sh)
    list(APPEND links COMMAND ${CMAKE_COMMAND} -E create_symlink ../klamm kafka/kafka-${tool}${ending})
  endforeach()
endforeach()
add_custom_command(TARGET klamm-cli POST_BUILD WORKING_DIRECTORY $<TARGET_FILE_DIR:klamm-cli>
                   COMMAND ${CMAKE_COMMAND} -E make_directory kafka ${links} VERBATIM)

# Man pages and completion scripts, generated from the tools' option tables.
add_executable(klamm-manual manual_main.cc)
klamm_compile_settings(klamm-manual)
target_link_libraries(klamm-manual PRIVATE klamm_tools)
set(completions ${CMAKE_CURRENT_BINARY_DIR}/completions)
set(scripts "")
foreach(script klamm=bash _klamm=zsh klamm.fish=fish)
  string(REPLACE "=" ";" script ${script})
  list(GET script 0 file)
  list(GET script 1 shell)
  add_custom_command(OUTPUT ${completions}/${file} COMMAND ${CMAKE_COMMAND} -E make_directory ${completions}
                     COMMAND klamm-cli completion ${shell} > ${completions}/${file} DEPENDS klamm-cli VERBATIM)
  list(APPEND scripts ${completions}/${file})
endforeach()
set(man ${CMAKE_CURRENT_BINARY_DIR}/man)
add_custom_command(OUTPUT ${man}/klamm.1.gz COMMAND ${CMAKE_COMMAND} -E rm -rf ${man} COMMAND klamm-manual ${man}
                   COMMAND ${KLAMM_GZIP} -9nr ${man} DEPENDS klamm-manual VERBATIM)
if(KLAMM_INSTALL AND (NOT CMAKE_CROSSCOMPILING OR CMAKE_CROSSCOMPILING_EMULATOR))  # the programs must run here
  add_custom_target(klamm_help_files ALL DEPENDS ${scripts} ${man}/klamm.1.gz)
endif()
if(klamm_has_programs)
  add_dependencies(programs klamm-cli)
endif()
