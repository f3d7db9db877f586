# TLS certificates, generated at test time. The program writes them to files for tests in other languages.
add_library(klamm_test_certificates STATIC net/certificates.cc)
klamm_compile_settings(klamm_test_certificates)
target_link_libraries(klamm_test_certificates PRIVATE klamm_dep::openssl)
klamm_program(klamm-test-certificates SOURCES net/make_certificates.cc LINK klamm_test_certificates)

# Raw sockets, and the launcher of broker processes.
klamm_harness(klamm_test_support LIBRARY OPTIMIZED SOURCES net/socket.cc process/broker_process.cc LINK klamm_base)
# Replaces operator new in the programs that link it.
add_library(klamm_test_allocations OBJECT process/allocations.cc)
klamm_compile_settings(klamm_test_allocations)

klamm_harness(klamm_fault_proxy LIBRARY OPTIMIZED SOURCES net/fault_proxy/*.cc LINK klamm_test_support)
klamm_test_program(fault_proxy_tests net/fault_proxy klamm_fault_proxy)
klamm_cases(support.net.fault_proxy PROGRAM fault_proxy_tests TIER full SANITIZED)

# Klamm's client, using the line format of peers/README.md.
klamm_harness(klamm-peer SOURCES peers/klamm_peer.cc LINK klamm::klamm)
klamm_harness(klamm-transaction-peer SOURCES peers/transactions/klamm_peer.cc LINK klamm::klamm)
klamm_harness(klamm-processing-peer SOURCES peers/processing_peer.cc LINK klamm::klamm)
klamm_program(klamm-tracing-peer SOURCES peers/otel/klamm_peer.cc LINK klamm::klamm)
klamm_use_opentelemetry(klamm-tracing-peer)
target_compile_options(klamm-tracing-peer PRIVATE -O0)
if(KLAMM_HAS_PROTOC)
  klamm_program(klamm-schema-peer SOURCES peers/schemas/schema_peer.cc LINK klamm::serdes klamm_dep::json)
  target_compile_options(klamm-schema-peer PRIVATE -O0)
  klamm_protobuf_sources(klamm-schema-peer peers/schemas order price)
endif()

if(NOT KLAMM_BUILD_BROKER)
  return()
endif()

klamm_harness(klamm_faulty_disk LIBRARY OPTIMIZED SOURCES fakes/disk_fault.cc fakes/faulty_disk.cc fakes/paged_file.cc LINK klamm_log)
klamm_test_program(fakes_tests fakes klamm_faulty_disk)
klamm_cases(support.fakes PROGRAM fakes_tests TIER full SANITIZED SINGLE_THREADED)

# The fixture and main() of tests that run on every kind of cluster.
klamm_harness(klamm_test_cluster LIBRARY SOURCES fixtures/test_cluster.cc fixtures/test_cluster_main.cc
              LINK klamm_test_certificates klamm_broker klamm::klamm klamm_net GTest::gtest GTest::gmock)
target_compile_definitions(klamm_test_cluster PRIVATE KLAMM_SOURCE_DIR="${PROJECT_SOURCE_DIR}")

# Apache Kafka starts once for all entries that need it, and is killed after the last one. Clusters and their entries run one at
# a time, to suit small machines. This long chain starts first, and other tests run in parallel with it.
set(earlier_stops "")
foreach(kind kafka kafka-2.8.2 kafka-3.9.1 kafka3)
  set(options 1)
  set(needs kafka)
  set(sanitized "")
  if(kind STREQUAL kafka)
    set(sanitized SANITIZED)
  elseif(kind STREQUAL kafka3)
    set(options 3)
  elseif(kind MATCHES "-(.+)")
    set(options 1 --version ${CMAKE_MATCH_1})
    set(needs olderkafka)
  endif()
  set(home ${CMAKE_BINARY_DIR}/peers/${kind})
  set(script ${python} -m klammtest.kafka)
  klamm_test(support.start_${kind} TIER full ${sanitized} NEEDS ${needs} PROVIDES ${kind} COMMAND ${script} up ${options} --home ${home}
             PROPERTIES RESOURCE_LOCK kafka)
  klamm_test(support.stop_${kind} TIER full ${sanitized} COMMAND ${script} down --home ${home}
             PROPERTIES FIXTURES_CLEANUP ${kind} RESOURCE_LOCK kafka)
  if(TEST support.start_${kind})
    set_property(TEST support.start_${kind} PROPERTY DEPENDS ${earlier_stops})  # all of them, because a run may select only some
  endif()
  list(APPEND earlier_stops support.stop_${kind})
endforeach()

# klamm_on_kafka(NAME KIND options...): adds the suite NAME.KIND, which runs against that kind of Apache Kafka cluster.
function(klamm_on_kafka name kind)
  string(REGEX REPLACE "-.*" "" without_version ${kind})
  klamm_test(${name}.${kind} TIER full REQUIRES ${kind} TIMEOUT 600 PROPERTIES RESOURCE_LOCK kafka
             ENVIRONMENT KLAMM_TEST_CLUSTER=${without_version} KLAMM_TEST_KAFKA_HOME=${CMAKE_BINARY_DIR}/peers/${kind} ${ARGN})
endfunction()
