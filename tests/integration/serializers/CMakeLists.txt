# These are in the full tier, because their headers take long to compile.
if(NOT KLAMM_THREADS_ONLY)
  klamm_gtest_program(serializers_allocations allocation_test.cc klamm_test_allocations klamm_serdes)
  klamm_cases(serializers.allocations PROGRAM serializers_allocations TIER full)
endif()

klamm_gtest_program(serializers_json json_test.cc klamm_serdes klamm_dep::json)
klamm_cases(serializers.json PROGRAM serializers_json TIER full SANITIZED SINGLE_THREADED)

if(KLAMM_BUILD_BROKER AND KLAMM_BUILD_TOOLS)
  klamm_gtest_program(serializers_outage outage_test.cc klamm_serdes klamm::registry klamm::broker)
  klamm_cases(serializers.outage PROGRAM serializers_outage TIER full FEATURES CURL SANITIZED)
endif()

if(KLAMM_HAS_PROTOC)
  klamm_gtest_program(serializers_protobuf protobuf_test.cc klamm_serdes)
  klamm_protobuf_sources(serializers_protobuf . invoice money)
endif()
klamm_test(serializers.protobuf TIER full FEATURES PROTOC TARGETS serializers_protobuf COMMAND serializers_protobuf)
