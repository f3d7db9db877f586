set(src ${CMAKE_CURRENT_SOURCE_DIR}/src)
set(public ${CMAKE_CURRENT_SOURCE_DIR}/include)

# The layers that the tools use too.
klamm_layer(klamm_config ${src}/config INCLUDES ${src} DEPENDS klamm_base)
klamm_layer(klamm_http_server ${src}/http_server INCLUDES ${src} DEPENDS klamm_base PRIVATE klamm_net klamm_dep::beast COLD)
target_compile_definitions(klamm_http_server PRIVATE boost=klamm_boost)  # see the same for Asio in klamm_layer.cmake
# Boost includes these headers through macros, so the renaming changes their paths too. Boost 1.83 needs only the first.
foreach(header config/user.hpp preprocessor/iteration/detail/iter/forward1.hpp utility/detail/result_of_iterate.hpp)
  file(CONFIGURE OUTPUT renamed/klamm_boost/${header} CONTENT "#include <boost/${header}>\n")
endforeach()
target_include_directories(klamm_http_server SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/renamed)
target_compile_definitions(klamm_http_server PRIVATE BOOST_DISABLE_ASSERTS)  # in 1.74, a valid last chunk that arrives in pieces fails one
if(klamm_builds_programs)
  klamm_layer(klamm_metrics ${src}/metrics INCLUDES ${src} DEPENDS klamm_base klamm_dep::prometheus)
endif()
if(NOT KLAMM_BUILD_BROKER)
  return()
endif()

klamm_layer(klamm_work ${src}/work INCLUDES ${src} DEPENDS klamm_net)
klamm_layer(klamm_log ${src}/log INCLUDES ${public} ${src} DEPENDS klamm_base klamm_record klamm_protocol klamm_work PRIVATE klamm_dep::xxhash)
klamm_compile_alone(src/log/validator.cc)  # runs per record, and a unity build would change what is inlined
klamm_layer(klamm_raft ${src}/raft DEPENDS klamm_log klamm_net klamm_security PRIVATE klamm_dep::json)
klamm_layer(klamm_image ${src}/image INCLUDES ${src} DEPENDS klamm_base klamm_protocol)
klamm_layer(klamm_controller ${src}/controller DEPENDS klamm_raft klamm_image klamm_config klamm_work COLD)
klamm_layer(klamm_replica ${src}/replica DEPENDS klamm_config klamm_log klamm_image klamm_client klamm_work)
klamm_layer(klamm_coordinator ${src}/coordinator DEPENDS klamm_config klamm_log klamm_image klamm_replica PRIVATE klamm_dep::re2)
klamm_layer(klamm_authentication ${src}/authentication INCLUDES ${src} DEPENDS klamm_security klamm_protocol klamm_config klamm_work
            PRIVATE klamm_dep::re2 klamm_dep::openssl FEATURES CJOSE COLD)
klamm_layer(klamm_server ${src}/server INCLUDES ${src} DEPENDS klamm_authentication klamm_net klamm_protocol klamm_config klamm_image klamm_controller)
klamm_layer(klamm_replication ${src}/replication DEPENDS klamm_replica klamm_controller COLD HOT src/replication/replica_fetcher.cc)
klamm_layer(klamm_share ${src}/share DEPENDS klamm_coordinator klamm_replication)
klamm_layer(klamm_handlers ${src}/handlers DEPENDS klamm_server klamm_share klamm_replica klamm_coordinator klamm_controller PRIVATE klamm_dep::re2
            COLD HOT src/handlers/00_produce.cc src/handlers/01_fetch.cc)
klamm_layer(klamm_node ${src}/node DEPENDS klamm_handlers klamm_replication COLD)
klamm_layer(klamm_faults ${src}/faults DEPENDS klamm_server klamm_share klamm_coordinator klamm_client klamm_http_server COLD)

# The embeddable broker: everything but main().
klamm_layer(klamm_broker ${src}/embedded SOURCES src/broker.cc src/async_log.cc INCLUDES ${public} DEPENDS klamm_node klamm_faults
            PRIVATE klamm_producer klamm_consumer klamm_admin COLD)
set_property(TARGET klamm_broker PROPERTY UNITY_BUILD OFF)  # klamm-broker links only the objects that it needs

# The explorer is a tool that uses only the broker's public interface. C++ tests get it with the broker's library.
set(explore ${PROJECT_SOURCE_DIR}/tools/explore)
klamm_layer(klamm_explore ${explore} INCLUDES ${PROJECT_SOURCE_DIR}/tools ${explore}/include DEPENDS klamm_broker PRIVATE klamm_admin COLD)
klamm_compile_alone(${explore}/embedded.cc)  # otherwise the klamm program would contain a broker
klamm_public_target(klamm_embedded klamm::broker "${public};${explore}/include;${PROJECT_SOURCE_DIR}/libclient/include" klamm_explore)

# Each batch of the top layers includes most headers of the layers below, which is a third of its time.
if(KLAMM_PRECOMPILE AND CMAKE_CXX_COMPILER_ID MATCHES "Clang")
  foreach(layer share handlers replication node broker)
    klamm_precompile(klamm_${layer} _broker node/node_components.h)
  endforeach()
  target_include_directories(klamm_precompiled_broker PRIVATE ${src} ${public})
endif()

if(NOT klamm_builds_programs)
  return()
endif()

# Only the program serves metrics, so that the library needs no prometheus-cpp.
klamm_layer(klamm_broker_metrics SOURCES src/program/metrics_endpoint.cc DEPENDS klamm_broker PRIVATE klamm_metrics COLD)

klamm_program(klamm-broker SOURCES src/program/main.cc src/program/environment.cc src/program/quorum_check.cc
              LINK klamm_broker_metrics klamm_dep::cli11)
klamm_optimize_less(klamm-broker)
klamm_drop_unused_libraries(klamm-broker)
# Shrinks the table of relocations from 400 KB to 6 KB. An older loader would ignore the packed ones.
try_compile(KLAMM_PACKS_RELOCATIONS SOURCE_FROM_CONTENT glibc.cc "#include <stdlib.h>\nstatic_assert(__GLIBC_MINOR__ >= 36);\nint main() {}")
target_link_options(klamm-broker PRIVATE "$<$<BOOL:${KLAMM_PACKS_RELOCATIONS}>:LINKER:-z,pack-relative-relocs>")
target_compile_definitions(klamm-broker PRIVATE KLAMM_VERSION="${PROJECT_VERSION}")
if(klamm_has_dev_targets)
  add_dependencies(programs klamm-broker)
endif()
