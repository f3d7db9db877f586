set(src ${CMAKE_CURRENT_SOURCE_DIR})

# The schema formats.
if(NOT KLAMM_HAS_PROTOBUF)
  set(without_protobuf EXCEPT "/protobuf_[^/]*$")
endif()
klamm_layer(klamm_formats ${src}/schemas/formats ${without_protobuf} INCLUDES ${src} DEPENDS klamm_serdes PRIVATE klamm_security klamm_dep::json COLD)
if(KLAMM_HAS_PROTOBUF)
  target_compile_definitions(klamm_formats PUBLIC KLAMM_HAS_PROTOBUF)
  target_link_libraries(klamm_formats PRIVATE klamm_dep::protobuf)
endif()

# The schema registry, which is also a library for tests.
klamm_layer(klamm_registry ${src}/registry EXCEPT /command.cc$ INCLUDES ${src}/registry/include DEPENDS klamm_formats
            PRIVATE klamm klamm_security klamm_http_server klamm_dep::json)
klamm_public_target(klamm_embedded_registry klamm::registry "${src}/registry/include;${PROJECT_SOURCE_DIR}/libclient/include" klamm_registry)

# The web console's files.
file(GLOB_RECURSE web CONFIGURE_DEPENDS ui/web/*)
add_custom_command(OUTPUT assets.cc DEPENDS ${web} ui/embed.cmake VERBATIM
                   COMMAND ${CMAKE_COMMAND} -DWEB=${src}/ui/web -DOUTPUT=assets.cc -P ${src}/ui/embed.cmake)
klamm_layer(klamm_ui_assets SOURCES ${CMAKE_CURRENT_BINARY_DIR}/assets.cc INCLUDES ${src} DEPENDS klamm_base)

# All commands. They are a library, so that tests can link them.
set(elsewhere "/(manual_)?main[.]cc|/schemas/formats/[^/]*|/registry/[^/]*|/tools/explore/[^/]*")
if(NOT KLAMM_BUILD_BROKER)
  string(APPEND elsewhere "|/kafka/storage/[^/]*|/cluster/explore/[^/]*")  # they use the broker's code
endif()
klamm_layer(klamm_tools ${src} EXCEPT "(${elsewhere})$" SOURCES ${src}/registry/command.cc INCLUDES ${src} DEPENDS klamm klamm_base
            PRIVATE klamm_record klamm_protocol klamm_net klamm_client klamm_security klamm_processing klamm_config klamm_http_server
                    klamm_metrics klamm_registry klamm_ui_assets klamm_dep::cli11 klamm_dep::json klamm_dep::re2)
target_compile_definitions(klamm_tools PUBLIC KLAMM_VERSION="${PROJECT_VERSION}")
if(KLAMM_BUILD_BROKER)
  target_compile_definitions(klamm_tools PRIVATE KLAMM_WITH_BROKER)
  target_link_libraries(klamm_tools PRIVATE klamm_raft klamm_faults klamm_explore)
endif()

klamm_program(klamm-cli SOURCES main.cc LINK klamm_tools)
set_target_properties(klamm-cli PROPERTIES OUTPUT_NAME klamm)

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
foreach(tool ${own_tools} ${tools})
  list(APPEND links COMMAND ${CMAKE_COMMAND} -E create_symlink klamm klamm-${tool})
endforeach()
foreach(tool ${tools})
  list(APPEND links COMMAND ${CMAKE_COMMAND} -E create_symlink ../klamm kafka/kafka-${tool}
                    COMMAND ${CMAKE_COMMAND} -E create_symlink ../klamm kafka/kafka-${tool}.sh)
endforeach()
add_custom_command(TARGET klamm-cli POST_BUILD WORKING_DIRECTORY $<TARGET_FILE_DIR:klamm-cli>
                   COMMAND ${CMAKE_COMMAND} -E make_directory kafka ${links} VERBATIM)

# Man pages and completion scripts, generated from the tools' option tables.
klamm_program(klamm-manual SOURCES manual_main.cc LINK klamm_tools)
add_custom_command(OUTPUT man/klamm.1.gz DEPENDS klamm-cli klamm-manual VERBATIM
                   COMMAND ${CMAKE_COMMAND} -E rm -rf man COMMAND klamm-manual man COMMAND ${KLAMM_GZIP} -9nr man
                   COMMAND ${CMAKE_COMMAND} -E make_directory completions COMMAND klamm-cli completion bash > completions/klamm
                   COMMAND klamm-cli completion zsh > completions/_klamm COMMAND klamm-cli completion fish > completions/klamm.fish)
if(KLAMM_INSTALL AND (NOT CMAKE_CROSSCOMPILING OR CMAKE_CROSSCOMPILING_EMULATOR))  # the programs must run here
  add_custom_target(klamm_help_files ALL DEPENDS man/klamm.1.gz)
endif()
if(klamm_has_dev_targets)
  add_dependencies(programs klamm-cli)
endif()
