# The libraries that other projects link, whether they install Klamm or add its sources. Each is made of its layers' objects, so nothing
# is compiled twice. Klamm's own programs and tests link the layers instead.

set(common_layers klamm_base klamm_json klamm_compress klamm_record klamm_protocol klamm_net klamm_http klamm_security klamm_client
                  klamm_producer klamm_consumer klamm_admin)  # the broker's shared library includes these too
set(client_layers ${common_layers} klamm_processing klamm_reading)
set(broker_layers klamm_work klamm_log klamm_raft klamm_config klamm_image klamm_controller klamm_replica klamm_coordinator klamm_authentication
                  klamm_server klamm_handlers klamm_replication klamm_share klamm_node klamm_http_server klamm_faults klamm_broker klamm_explore)

# What each library links, as names of klamm_libraries.cmake.
set(client_needs openssl zlib zstd lz4 snappy)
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

# The folders with each library's public headers.
set(klamm_headers ${PROJECT_SOURCE_DIR}/libclient/include)
set(serdes_headers ${klamm_headers})
set(broker_headers ${klamm_headers} ${PROJECT_SOURCE_DIR}/broker-ref/include ${PROJECT_SOURCE_DIR}/tools/explore/include)
set(registry_headers ${klamm_headers} ${PROJECT_SOURCE_DIR}/tools/registry/include)
set(c_headers ${PROJECT_SOURCE_DIR}/bindings/c/include)

# What a C compiler must add to link C++ objects: libstdc++ or libc++, and libm.
set(cxx_runtime ${CMAKE_CXX_IMPLICIT_LINK_LIBRARIES})
list(FILTER cxx_runtime INCLUDE REGEX "^((std)?c[+][+].*|m)$")
list(TRANSFORM cxx_runtime PREPEND -l)

# The kinds of libraries to make.
if(KLAMM_LIBRARIES)
  set(kinds ${KLAMM_LIBRARIES})
elseif(BUILD_SHARED_LIBS)
  set(kinds shared)
elseif(DEFINED BUILD_SHARED_LIBS OR NOT PROJECT_IS_TOP_LEVEL)
  set(kinds static)
else()
  set(kinds static shared)
endif()
if(NOT kinds MATCHES "^(static|shared|static;shared|shared;static)$")
  message(FATAL_ERROR "KLAMM_LIBRARIES must be static, shared or \"static;shared\", not \"${kinds}\"")
endif()

# The kind that a parent project links.
set(linked_kind static)
if(shared IN_LIST kinds AND (BUILD_SHARED_LIBS OR NOT static IN_LIST kinds))
  set(linked_kind shared)
endif()

# klamm_offer(TARGET KIND EXPORT): makes TARGET klamm::EXPORT in a parent project, and lists it for install.cmake.
function(klamm_offer target kind export)
  set_target_properties(${target} PROPERTIES EXPORT_NAME ${export})
  if(NOT PROJECT_IS_TOP_LEVEL AND kind STREQUAL linked_kind)
    add_library(klamm::${export} ALIAS ${target})
  endif()
  set_property(DIRECTORY APPEND PROPERTY KLAMM_${kind}_LIBRARIES ${target})
endfunction()

# klamm_assemble(TARGET KIND NAME EXPORT name [MAP version script] OBJECTS layers...): links the layers' objects into libNAME, if that
# kind is wanted.
function(klamm_assemble target kind name)
  cmake_parse_arguments(arg "" "EXPORT;MAP" "OBJECTS" ${ARGN})
  if(NOT kind IN_LIST kinds)
    return()
  endif()

  string(TOUPPER ${kind} type)
  list(TRANSFORM arg_OBJECTS REPLACE ".+" "$<TARGET_OBJECTS:\\0>")
  add_library(${target} ${type} ${arg_OBJECTS})
  set_target_properties(${target} PROPERTIES OUTPUT_NAME ${name} LINKER_LANGUAGE CXX LIBRARY_OUTPUT_DIRECTORY ${klamm_shared_folder}
                        ARCHIVE_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)  # a parent's folder has layers with the same names
  klamm_offer(${target} ${kind} ${arg_EXPORT})

  target_include_directories(${target} INTERFACE "$<BUILD_INTERFACE:${${arg_EXPORT}_headers}>")
  if(NOT name STREQUAL "klamm-c")
    target_compile_features(${target} PUBLIC cxx_std_23)
  endif()

  set(needs ${${arg_EXPORT}_needs} ${client_needs})
  list(TRANSFORM needs PREPEND klamm_dep::)
  target_link_libraries(${target} PRIVATE ${needs} Threads::Threads ${CMAKE_DL_LIBS})
  if(kind STREQUAL "shared")
    set_target_properties(${target} PROPERTIES VERSION ${PROJECT_VERSION} SOVERSION ${KLAMM_SOVERSION})
    klamm_limit_exports(${target} ${arg_MAP} ${client_layers} klamm_avro klamm_serdes)
  endif()
endfunction()

# klamm_add_on(NAME BASE LAYERS...): both kinds of a library that builds on another. The shared BASE exports none of its
# internals, so the shared add-on gets hidden copies of the objects that it uses.
function(klamm_add_on name base)
  set(library klamm_${name})
  klamm_assemble(${library}_archive static ${library} EXPORT ${name} OBJECTS ${ARGN})
  klamm_assemble(${library}_shared shared ${library} EXPORT ${name} MAP ${PROJECT_SOURCE_DIR}/libclient/klamm.map OBJECTS ${ARGN})
  if(TARGET ${library}_archive)
    target_link_libraries(${library}_archive PUBLIC ${base}_archive)
  endif()
  if(TARGET ${library}_shared)
    target_link_libraries(${library}_shared PRIVATE ${library} INTERFACE ${base}_shared)
  endif()
endfunction()

klamm_assemble(klamm_archive static klamm EXPORT klamm OBJECTS ${client_layers})
klamm_assemble(klamm_shared shared klamm EXPORT klamm MAP ${PROJECT_SOURCE_DIR}/libclient/klamm.map OBJECTS ${client_layers})
if(TARGET klamm_archive AND NOT APPLE)  # a plug-in must stay loaded, because a name lookup's thread can outlive its client
  target_link_options(klamm_archive INTERFACE LINKER:-z,nodelete)
endif()

if(KLAMM_BUILD_BINDINGS)
  klamm_assemble(klamm_c_archive static klamm-c EXPORT c OBJECTS klamm-c)
  if(TARGET klamm_c_archive)
    target_link_libraries(klamm_c_archive PRIVATE klamm_archive)
    foreach(flag ${cxx_runtime})
      target_link_libraries(klamm_archive INTERFACE $<$<LINK_LANGUAGE:C>:${flag}>)
    endforeach()
  endif()
  if(shared IN_LIST kinds)
    klamm_offer(klamm-c shared c)
  endif()
endif()

if(KLAMM_BUILD_SERDES)
  klamm_add_on(serdes klamm klamm_avro klamm_serdes)
endif()

if(KLAMM_BUILD_BROKER)
  klamm_assemble(klamm_broker_archive static klamm_broker EXPORT broker OBJECTS ${broker_layers})
  if(TARGET klamm_broker_archive)
    target_link_libraries(klamm_broker_archive PUBLIC klamm_archive)
  endif()
  klamm_assemble(klamm_broker_shared shared klamm_broker EXPORT broker MAP ${PROJECT_SOURCE_DIR}/broker-ref/klamm_broker.map
                 OBJECTS ${common_layers} ${broker_layers})
endif()

if(KLAMM_BUILD_TOOLS)
  klamm_add_on(registry klamm_serdes klamm_registry klamm_formats klamm_http_server)
endif()

if(KLAMM_INSTALL)
  include(${CMAKE_CURRENT_SOURCE_DIR}/install.cmake)
endif()
