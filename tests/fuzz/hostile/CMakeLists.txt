# Tests with lying peers. They are generated from the schemas, so new APIs are covered automatically.
add_executable(hostile_decoders decoder_test.cc claims.cc)
klamm_harness_settings(hostile_decoders)
target_link_libraries(hostile_decoders PRIVATE klamm_test_allocations klamm_protocol GTest::gtest GTest::gtest_main)
klamm_cases(hostile.decoders PROGRAM hostile_decoders TIER full SANITIZED SINGLE_THREADED TIMEOUT 300)

if(KLAMM_BUILD_BROKER)
  add_executable(hostile_broker broker_test.cc memory_test.cc claims.cc)
  klamm_test_settings(hostile_broker)
  target_link_libraries(hostile_broker PRIVATE klamm_test_allocations klamm_test_support klamm_broker GTest::gtest GTest::gtest_main)
  add_executable(hostile_clients client_test.cc client_steps.cc proxy.cc claims.cc)
  klamm_test_settings(hostile_clients)
  target_compile_definitions(hostile_clients PRIVATE KLAMM_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
  target_link_libraries(hostile_clients PRIVATE klamm_test_support klamm_broker klamm::klamm GTest::gtest GTest::gtest_main)
  klamm_test(hostile.clients TIER full TARGETS hostile_clients TIMEOUT 600 COMMAND hostile_clients PROPERTIES COST 100)
  if(NOT KLAMM_THREADS_ONLY)  # it replaces operator new
    klamm_cases(hostile.broker PROGRAM hostile_broker TIER full SANITIZED TIMEOUT 300)
  endif()
endif()
