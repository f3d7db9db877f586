if(KLAMM_BUILD_BINDINGS)
  add_subdirectory(bindings)
endif()
if(NOT KLAMM_BUILD_BROKER)
  return()
endif()
add_subdirectory(faults)
add_subdirectory(event_loops)
if(KLAMM_BUILD_BINDINGS AND KLAMM_BUILD_TOOLS)
  add_subdirectory(python)
endif()

# Tests that run complete brokers inside the test process.
klamm_test_program(embedded_tests embedded klamm_test_certificates klamm_broker klamm::klamm klamm_net)
klamm_cases(embedded PROGRAM embedded_tests TIER quick)
if(KLAMM_BUILD_TOOLS)
  klamm_test_program(record_search_tests record_search klamm_tools klamm_broker klamm::klamm)
  klamm_cases(record_search PROGRAM record_search_tests TIER quick)
  klamm_test_program(inspector_tests inspector klamm_tools klamm_broker klamm::klamm)
  klamm_cases(inspector PROGRAM inspector_tests TIER quick)
endif()

# Producer, consumer and admin tests for every kind of cluster (tests/support/fixtures/test_cluster.h). clients/ runs on all kinds,
# and cluster/ where nodes can be killed. On Klamm, each case is a separate CTest entry with its own broker.
klamm_test_program(clients_tests clients klamm_test_cluster)
foreach(kind klamm klamm3 klamm_tls)
  klamm_cases(clients.${kind} PROGRAM clients_tests TIER quick ENVIRONMENT KLAMM_TEST_CLUSTER=${kind})
endforeach()
klamm_on_kafka(clients kafka TARGETS clients_tests COMMAND clients_tests)
klamm_on_kafka(clients kafka3 TARGETS clients_tests COMMAND clients_tests)

klamm_test_program(cluster_tests cluster klamm_test_cluster)
klamm_cases(cluster.klamm3 PROGRAM cluster_tests TIER quick ENVIRONMENT KLAMM_TEST_CLUSTER=klamm3)
klamm_on_kafka(cluster kafka3 TARGETS cluster_tests COMMAND cluster_tests)
