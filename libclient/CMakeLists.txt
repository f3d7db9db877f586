set(src ${CMAKE_CURRENT_SOURCE_DIR}/src)
set(public ${CMAKE_CURRENT_SOURCE_DIR}/include)
include(klamm_codegen)

klamm_layer(klamm_base ${src}/base INCLUDES ${public} ${src} DEPENDS fmt::fmt tl::expected Threads::Threads)
klamm_layer(klamm_compress ${src}/compress DEPENDS klamm_base PRIVATE ZLIB::ZLIB PkgConfig::ZSTD PkgConfig::LZ4 PkgConfig::DEFLATE Snappy::snappy)
klamm_layer(klamm_record ${src}/record DEPENDS klamm_base klamm_compress)
klamm_layer(klamm_protocol ${src}/protocol DEPENDS klamm_base SOURCES ${KLAMM_PROTOCOL_SOURCES} INCLUDES ${KLAMM_PROTOCOL_INCLUDE})
set(hot_messages ${KLAMM_PROTOCOL_INCLUDE}/protocol/00_produce.cc ${KLAMM_PROTOCOL_INCLUDE}/protocol/01_fetch.cc)
klamm_optimize_less(klamm_protocol ${src}/protocol/decode.cc ${src}/protocol/encode.cc ${src}/protocol/frame.cc ${hot_messages})
klamm_layer(klamm_net ${src}/net DEPENDS klamm_base PRIVATE asio::asio OpenSSL::SSL)
klamm_rename(klamm_net ${klamm_asio_globals})
klamm_layer(klamm_security ${src}/security DEPENDS klamm_base klamm_net PRIVATE OpenSSL::Crypto nlohmann_json::nlohmann_json ${CMAKE_DL_LIBS})
klamm_optimize_less(klamm_security)
klamm_layer(klamm_client ${src}/client DEPENDS klamm_base klamm_protocol klamm_net klamm_security)
set_property(SOURCE ${src}/client/node_versions.cc APPEND PROPERTY COMPILE_DEFINITIONS KLAMM_VERSION="${PROJECT_VERSION}")
klamm_layer(klamm_producer ${src}/producer DEPENDS klamm_client klamm_record)
klamm_layer(klamm_consumer ${src}/consumer DEPENDS klamm_client klamm_record PRIVATE PkgConfig::RE2)
klamm_layer(klamm_admin ${src}/admin DEPENDS klamm_client)
klamm_optimize_less(klamm_admin)
klamm_layer(klamm_processing ${src}/processing DEPENDS klamm_producer klamm_consumer klamm_admin)

# The target that users link. It combines all layers.
klamm_public_target(klamm klamm::klamm ${public} klamm_producer klamm_consumer klamm_admin klamm_processing)

if(KLAMM_BUILD_SERDES)
  klamm_layer(klamm_avro ${src}/avro DEPENDS klamm_base PRIVATE nlohmann_json::nlohmann_json)

  klamm_layer(klamm_serdes ${src}/serdes DEPENDS klamm_avro klamm_client PRIVATE nlohmann_json::nlohmann_json PkgConfig::RE2)
  # Optional: without valijson, the JSON serializer cannot validate.
  find_path(KLAMM_VALIJSON_INCLUDE valijson/validator.hpp)
  if(KLAMM_VALIJSON_INCLUDE)
    target_include_directories(klamm_serdes SYSTEM PRIVATE ${KLAMM_VALIJSON_INCLUDE})
    # The namespace is renamed, so that it cannot clash with an application's own version.
    set_property(SOURCE ${src}/serdes/json_validator.cc APPEND PROPERTY COMPILE_DEFINITIONS
                 KLAMM_HAS_VALIJSON VALIJSON_USE_EXCEPTIONS=1 valijson=klamm_valijson)
  endif()
  klamm_public_target(klamm_with_serdes klamm::serdes ${public} klamm_serdes klamm)
endif()
