set(src ${CMAKE_CURRENT_SOURCE_DIR}/src)
set(public ${CMAKE_CURRENT_SOURCE_DIR}/include)
include(klamm_codegen)

klamm_layer(klamm_base ${src}/base INCLUDES ${public} ${src} DEPENDS Threads::Threads PRIVATE ${CMAKE_DL_LIBS})
klamm_layer(klamm_json ${src}/json DEPENDS klamm_base PRIVATE klamm_dep::json)
klamm_layer(klamm_compress ${src}/compress DEPENDS klamm_base PRIVATE klamm_dep::zlib klamm_dep::zstd klamm_dep::lz4 klamm_dep::snappy FEATURES LIBDEFLATE)
klamm_layer(klamm_record ${src}/record DEPENDS klamm_base klamm_compress)
klamm_layer(klamm_protocol ${src}/protocol DEPENDS klamm_json SOURCES ${KLAMM_PROTOCOL_SOURCES} INCLUDES ${KLAMM_PROTOCOL_INCLUDE}
            COLD HOT src/protocol/decode.cc src/protocol/encode.cc src/protocol/frame.cc
                     ${KLAMM_PROTOCOL_INCLUDE}/protocol/00_produce.cc ${KLAMM_PROTOCOL_INCLUDE}/protocol/01_fetch.cc)
klamm_layer(klamm_net ${src}/net DEPENDS klamm_base PRIVATE klamm_dep::asio klamm_dep::openssl)
# What Asio defines outside its namespace, which klamm_layer.cmake renames.
foreach(name detail_posix_thread_function signal_handler handler_alloc_helpers handler_cont_helpers handler_invoke_helpers prefer_fn
        query_fn require_fn require_concept_fn execution_bulk_execute_fn execution_connect_fn execution_execute_fn execution_schedule_fn
        execution_set_done_fn execution_set_error_fn execution_set_value_fn execution_start_fn execution_submit_fn)
  target_compile_definitions(klamm_net PRIVATE asio_${name}=klamm_asio_${name})
endforeach()
klamm_layer(klamm_http ${src}/http DEPENDS klamm_net FEATURES CURL COLD)
klamm_layer(klamm_security ${src}/security DEPENDS klamm_json klamm_http PRIVATE klamm_dep::openssl FEATURES GSSAPI COLD)
klamm_layer(klamm_client ${src}/client DEPENDS klamm_base klamm_protocol klamm_net klamm_security)
set_property(SOURCE ${src}/client/network/node_versions.cc ${src}/client/version.cc
             APPEND PROPERTY COMPILE_DEFINITIONS KLAMM_VERSION="${PROJECT_VERSION}")
klamm_layer(klamm_producer ${src}/producer DEPENDS klamm_client klamm_record)
klamm_layer(klamm_consumer ${src}/consumer DEPENDS klamm_client klamm_record FEATURES RE2)
klamm_layer(klamm_admin ${src}/admin DEPENDS klamm_client COLD)
set_property(TARGET klamm_admin PROPERTY UNITY_BUILD_BATCH_SIZE 7)  # as one file, it would take minutes
klamm_layer(klamm_processing ${src}/processing DEPENDS klamm_producer klamm_consumer klamm_admin)
klamm_layer(klamm_reading ${src}/reading DEPENDS klamm_consumer)

# These run per record, and a unity build would change what is inlined.
klamm_compile_alone(src/base/crc32c.cc src/consumer/fetch/fetched_partition.cc src/producer/application/network_producer.cc
                    src/protocol/decode.cc src/protocol/encode.cc src/protocol/frame.cc)
klamm_compile_alone(src/base/check.cc)  # the test package.installed.quiet lets only this object abort

klamm_public_target(klamm klamm::klamm ${public} klamm_producer klamm_consumer klamm_admin klamm_processing klamm_reading)

if(KLAMM_BUILD_SERDES)
  klamm_layer(klamm_avro ${src}/avro DEPENDS klamm_json)
  klamm_layer(klamm_serdes ${src}/serdes DEPENDS klamm_avro klamm_client PRIVATE klamm_dep::re2)
  klamm_public_target(klamm_with_serdes klamm::serdes ${public} klamm_serdes klamm)
endif()
