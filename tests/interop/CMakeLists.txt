# klamm_interop(NAME options...): the suite interop.NAME runs test_NAME.py, whose cases share brokers. A cost starts the long ones first.
function(klamm_interop name)
  cmake_parse_arguments(arg "STARTS_KAFKA" "" "" ${ARGN})
  set(properties COST 100)
  if(arg_STARTS_KAFKA)  # these run one after another, so they go first
    set(properties COST 200 RESOURCE_LOCK private_kafka)
  endif()
  klamm_test(interop.${name} TIMEOUT 600 COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/test_${name}.py PROPERTIES ${properties}
             ${arg_UNPARSED_ARGUMENTS})
endfunction()

klamm_interop(tools TIER quick TARGETS programs)
klamm_interop(bad_input TIER quick TARGETS programs)
klamm_interop(verifiable_rules TIER full)
klamm_interop(growing TIER full TARGETS programs klamm-chaos)
foreach(name replica_tools perf java_admin tools_under_stress verifiable mixed_groups quorum replication transaction_tools)
  klamm_interop(${name} TIER full TARGETS programs NEEDS kafka)
endforeach()
klamm_interop(console TIER full TARGETS programs NEEDS kafka kcat)
klamm_interop(follower_reads TIER full TARGETS programs NEEDS kafka kcat)
klamm_interop(tls TIER full TARGETS programs klamm-test-certificates NEEDS kafka kcat)
klamm_interop(clients TIER full TARGETS programs klamm-peer NEEDS kcat confluent franz)
klamm_interop(transaction_clients TIER full TARGETS programs klamm-transaction-peer NEEDS kafka streams kcat confluent aiokafka kafkajs)
klamm_interop(exactly_once TIER full TARGETS programs exactly-once NEEDS kafka streams kcat)

foreach(name quorum_tools quorum_kafka voters kafka_broker verifiable_kafka mixed_groups_kafka)
  klamm_interop(${name} STARTS_KAFKA TIER full TARGETS programs NEEDS kafka)
endforeach()
klamm_interop(dump_log STARTS_KAFKA TIER full TARGETS programs NEEDS kafka kcat)
klamm_interop(tls_kafka STARTS_KAFKA TIER full TARGETS programs klamm-test-certificates NEEDS kafka)
klamm_interop(transactions_kafka STARTS_KAFKA TIER full TARGETS programs klamm-transaction-peer exactly-once NEEDS kafka streams kcat)

# interop.tools on the other kinds of cluster.
set(tools COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/test_tools.py TARGETS programs)
klamm_test(tools.klamm_tls ${tools} klamm-test-certificates TIER full TIMEOUT 600 ENVIRONMENT KLAMM_TEST_CLUSTER=klamm_tls)
klamm_on_kafka(tools kafka ${tools})
klamm_on_kafka(tools kafka3 ${tools})
