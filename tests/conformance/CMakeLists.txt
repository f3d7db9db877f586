add_subdirectory(golden)
if(NOT KLAMM_BUILD_BROKER)
  return()
endif()
add_subdirectory(differential)
add_subdirectory(differential_clients)

# The same requests go to a single node of Klamm or of Apache Kafka.
klamm_test_program(conformance api klamm_test_cluster klamm_test_support)
target_sources(conformance PRIVATE api/conformance.cc api/controller.cc api/topics.cc api/transactions.cc)
klamm_cases(conformance.klamm PROGRAM conformance TIER quick)
klamm_on_kafka(conformance kafka TARGETS conformance COMMAND conformance)
