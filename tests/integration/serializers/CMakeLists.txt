# These are in the full tier, because their headers take long to compile.
if(NOT KLAMM_THREADS_ONLY)
  klamm_gtest_program(serializers_allocations allocation_test.cc klamm_test_allocations klamm_serdes)
  klamm_cases(serializers.allocations PROGRAM serializers_allocations TIER full)
endif()

if(KLAMM_VALIJSON_INCLUDE)
  klamm_gtest_program(serializers_json json_test.cc klamm_serdes nlohmann_json::nlohmann_json)
  klamm_cases(serializers.json PROGRAM serializers_json TIER full SANITIZED SINGLE_THREADED)
endif()

find_program(KLAMM_PROTOC protoc)
if(KLAMM_PROTOC AND TARGET PkgConfig::KLAMM_PROTOBUF)
  set(generated ${CMAKE_CURRENT_BINARY_DIR}/invoice.pb.cc ${CMAKE_CURRENT_BINARY_DIR}/money.pb.cc)
  add_custom_command(OUTPUT ${generated} invoice.pb.h money.pb.h DEPENDS invoice.proto money.proto VERBATIM
                     COMMAND ${KLAMM_PROTOC} -I${CMAKE_CURRENT_SOURCE_DIR} --cpp_out=. invoice.proto money.proto)
  set_source_files_properties(${generated} PROPERTIES COMPILE_OPTIONS -w)
  klamm_gtest_program(serializers_protobuf "protobuf_test.cc;${generated}" klamm_serdes PkgConfig::KLAMM_PROTOBUF)
  target_include_directories(serializers_protobuf SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
  klamm_test(serializers.protobuf TIER full TARGETS serializers_protobuf COMMAND serializers_protobuf)
endif()
