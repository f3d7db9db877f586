# Tests that run complete brokers inside the test process.
klamm_test_program(integration_tests . klamm_test_certificates klamm_broker klamm::klamm klamm_net)
klamm_cases(integration PROGRAM integration_tests TIER quick)

# Producer, consumer, admin and tool tests for every kind of cluster (tests/support/test_cluster.h). clients/ runs on all kinds,
# and cluster/ where nodes can be killed. ../conformance sends the same requests to a single Klamm or Kafka node.
add_library(klamm_test_cluster STATIC ../support/test_cluster.cc main.cc)
klamm_harness_settings(klamm_test_cluster)
target_compile_options(klamm_test_cluster PRIVATE ${compile_quickly})
target_compile_definitions(klamm_test_cluster PRIVATE KLAMM_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
target_link_libraries(klamm_test_cluster PUBLIC klamm_test_certificates klamm_broker klamm::klamm klamm_net GTest::gtest GTest::gmock)
klamm_test_program(clients_tests clients klamm_test_cluster)
klamm_test_program(cluster_tests cluster klamm_test_cluster)
klamm_test_program(conformance ../conformance klamm_test_cluster klamm_test_support)
target_sources(conformance PRIVATE ../conformance/conformance.cc ../conformance/controller.cc ../conformance/topics.cc ../conformance/transactions.cc)

# On Klamm, each case is a separate CTest entry with its own broker.
klamm_cases(conformance.klamm PROGRAM conformance TIER quick)
klamm_cases(cluster.klamm3 PROGRAM cluster_tests TIER quick ENVIRONMENT KLAMM_TEST_CLUSTER=klamm3)
foreach(kind klamm klamm3 klamm_tls)
  klamm_cases(clients.${kind} PROGRAM clients_tests TIER quick ENVIRONMENT KLAMM_TEST_CLUSTER=${kind})
endforeach()

# Apache Kafka starts once for all entries that need it, and is killed after the last one. Clusters and their entries run one at
# a time, to suit small machines. This long chain starts first, and other tests run in parallel with it.
set(previous_cluster "")
foreach(nodes 1 3)
  string(REPLACE kafka1 kafka kind kafka${nodes})
  set(home ${CMAKE_BINARY_DIR}/peers/${kind})
  set(script ${python} -m klammtest.kafka)
  klamm_test(peers.${kind}.up TIER full NEEDS kafka PROVIDES ${kind} TIMEOUT 300 COMMAND ${script} up ${nodes} --home ${home}
             PROPERTIES RESOURCE_LOCK kafka ${previous_cluster})
  klamm_test(peers.${kind}.down TIER full COMMAND ${script} down --home ${home} PROPERTIES FIXTURES_CLEANUP ${kind} RESOURCE_LOCK kafka)
  set(previous_cluster DEPENDS peers.${kind}.down)
endforeach()

# klamm_on_kafka(NAME KIND options...): adds the suite NAME.KIND, which runs against that kind of Apache Kafka cluster.
function(klamm_on_kafka name kind)
  klamm_test(${name}.${kind} TIER full REQUIRES ${kind} TIMEOUT 600 PROPERTIES RESOURCE_LOCK kafka
             ENVIRONMENT KLAMM_TEST_CLUSTER=${kind} KLAMM_TEST_KAFKA_HOME=${CMAKE_BINARY_DIR}/peers/${kind} ${ARGN})
endfunction()
klamm_on_kafka(clients kafka TARGETS clients_tests COMMAND clients_tests)
klamm_on_kafka(clients kafka3 TARGETS clients_tests COMMAND clients_tests)
klamm_on_kafka(cluster kafka3 TARGETS cluster_tests COMMAND cluster_tests)
klamm_on_kafka(conformance kafka TARGETS conformance COMMAND conformance)
