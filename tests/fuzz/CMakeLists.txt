# Tests with lying peers. They are generated from the schemas, so new APIs are covered automatically.
add_executable(hostile_decoders hostile/decoder_test.cc hostile/claims.cc)
klamm_harness_settings(hostile_decoders)
target_link_libraries(hostile_decoders PRIVATE klamm_test_allocations klamm_protocol GTest::gtest GTest::gtest_main)
klamm_cases(fuzz.hostile.decoder PROGRAM hostile_decoders TIER full SANITIZED SINGLE_THREADED)

if(KLAMM_BUILD_BROKER)
  klamm_gtest_program(hostile_broker "hostile/broker_test.cc;hostile/memory_test.cc;hostile/claims.cc"
                      klamm_test_allocations klamm_test_support klamm_broker)
  klamm_gtest_program(hostile_clients "hostile/client_test.cc;hostile/client_steps.cc;hostile/proxy.cc;hostile/claims.cc"
                      klamm_test_support klamm_broker klamm::klamm)
  target_compile_definitions(hostile_clients PRIVATE KLAMM_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
  klamm_test(fuzz.hostile.client TIER full TARGETS hostile_clients TIMEOUT 600 COMMAND hostile_clients PROPERTIES COST 100)
  klamm_test(fuzz.hostile LONG "all malformed and extreme input"
             TARGETS hostile_decoders hostile_broker hostile_clients COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/hostile/run.sh)
  if(NOT KLAMM_THREADS_ONLY)  # it replaces operator new
    klamm_cases(fuzz.hostile.broker PROGRAM hostile_broker TIER full SANITIZED)
  endif()
endif()
if(KLAMM_THREADS_ONLY)
  return()
endif()

# Each fuzz target replays its seeds and committed corpus as a test. With KLAMM_LIBFUZZER (in build/fuzz), ./dev stress fuzz
# runs them under libFuzzer.
set(seeds ${CMAKE_CURRENT_BINARY_DIR}/seeds)

add_custom_target(fuzz_targets)
add_custom_target(fuzz_seeds COMMAND fuzz_make_seeds ${seeds})
klamm_harness(fuzz_make_seeds OPTIMIZED SOURCES targets/make_seeds.cc LINK klamm_protocol klamm_record)
add_dependencies(fuzz_targets fuzz_seeds)
klamm_test(fuzz.targets.make_seeds TIER full SANITIZED TARGETS fuzz_make_seeds PROVIDES fuzz_seeds COMMAND fuzz_make_seeds ${seeds})
klamm_test(fuzz LONG "each fuzz target under libFuzzer"
           PRESET fuzz TARGETS fuzz_targets COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --build build/fuzz)

# klamm_fuzz_target(NAME libraries...): builds fuzz_NAME from targets/NAME_fuzz.cc and adds the test fuzz.targets.NAME.
function(klamm_fuzz_target name)
  klamm_harness(fuzz_${name} OPTIMIZED SOURCES targets/${name}_fuzz.cc targets/entry.cc LINK ${ARGN})
  if(KLAMM_LIBFUZZER)
    target_compile_definitions(fuzz_${name} PRIVATE KLAMM_LIBFUZZER)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  endif()
  add_dependencies(fuzz_targets fuzz_${name})
  set(seed_makers fuzz_seeds)
  if(name MATCHES "^(request|response|stored|batch)$" AND sanitizers EQUAL -1)  # a sanitized tree reads the release tree's seeds
    list(APPEND seed_makers golden_seeds)
  endif()
  klamm_test(fuzz.targets.${name} TIER full FEATURES ${features_of_${name}} SANITIZED TARGETS fuzz_${name} REQUIRES ${seed_makers}
             COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --replay ${name} --program $<TARGET_FILE:fuzz_${name}> --seeds ${seeds}
                     --golden ${PROJECT_BINARY_DIR}/golden/seeds)
endfunction()

klamm_fuzz_target(request klamm_protocol)
klamm_fuzz_target(response klamm_protocol klamm_consumer)
klamm_fuzz_target(stored klamm_protocol)
klamm_fuzz_target(codec klamm_compress)
klamm_fuzz_target(message_set klamm_record)
if(KLAMM_BUILD_SERDES)
  klamm_fuzz_target(avro klamm_avro)
  klamm_fuzz_target(registry_client klamm_serdes)
endif()
klamm_fuzz_target(sasl klamm_security)
klamm_fuzz_target(proxy klamm_net)
klamm_fuzz_target(java_store klamm_net klamm_dep::openssl)
if(KLAMM_BUILD_BROKER)
  klamm_fuzz_target(batch klamm_record klamm_log)
  klamm_fuzz_target(records klamm_record klamm_log)
  klamm_fuzz_target(segment klamm_log)
  klamm_fuzz_target(properties klamm_producer klamm_consumer klamm_config)
  set(features_of_oauth CJOSE)
  klamm_fuzz_target(oauth klamm_authentication klamm_dep::openssl)
  set(features_of_kerberos GSSAPI)
  klamm_fuzz_target(kerberos klamm_authentication)
  klamm_use_features(fuzz_kerberos GSSAPI)
endif()
if(KLAMM_BUILD_TOOLS)
  klamm_fuzz_target(formats klamm_formats)
  klamm_fuzz_target(registry klamm_registry klamm_http_server)
  klamm_fuzz_target(command_line klamm_tools)
endif()
