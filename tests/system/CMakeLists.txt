if(NOT KLAMM_BUILD_BROKER)
  return()
endif()

# Seeded produce and consume runs behind the fault proxy with broker kills, and close and wakeup during every blocking call.
klamm_harness(klamm_chaos LIBRARY OPTIMIZED SOURCES chaos/*.cc EXCEPT /main /slow_names LINK klamm_fault_proxy klamm::klamm)
klamm_test_program(chaos_harness chaos klamm_chaos)
klamm_cases(system.chaos.harness PROGRAM chaos_harness TIER full SANITIZED)
klamm_harness(klamm-chaos SOURCES chaos/main.cc chaos/slow_names.cc LINK klamm_chaos klamm_dep::cli11 ${CMAKE_DL_LIBS})
add_dependencies(klamm-chaos klamm-broker)
set(options TIER full TARGETS klamm-chaos TIMEOUT 600 PROPERTIES COST 100)
set(broker --broker $<TARGET_FILE:klamm-broker>)
klamm_test(system.chaos.records ${options} COMMAND klamm-chaos records ${broker} --runs 8 --seed 1)
klamm_test(system.chaos.calls ${options} COMMAND klamm-chaos calls ${broker} --runs 336 --seed 1)
klamm_test(system.chaos.calls_mutants ${options} COMMAND klamm-chaos calls ${broker} --runs 42 --seed 1 --mutants)
klamm_test(system.chaos.records LONG "clients behind a faulty proxy, with broker kills"
           TARGETS klamm-chaos COMMAND klamm-chaos records)
klamm_test(system.chaos.calls LONG "close and wakeup during every blocking call"
           TARGETS klamm-chaos COMMAND klamm-chaos calls)
if(NOT KLAMM_BUILD_TOOLS)
  return()
endif()
klamm_test(system.chaos.cluster_chaos LONG "three nodes under load, with kill -9, SIGSTOP, cut links and full disks"
           TARGETS klamm-chaos programs NEEDS namespaces COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/chaos/cluster_chaos.py)
klamm_test(system.chaos.churn LONG "a heap profile of three nodes while topics, groups and transactions come and go; needs heaptrack"
           TARGETS programs COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/chaos/churn.py)

# The test suites of two Go clients, against clusters of klamm-broker.
foreach(suite sarama franz-go)
  klamm_test(system.clients.third_party.${suite} TIER full TARGETS programs NEEDS go namespaces TIMEOUT 1500
             COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/clients/third_party/third_party.py ${suite} PROPERTIES COST 300 RESOURCE_LOCK third_party)
endforeach()
klamm_test(system.clients.third_party LONG "the test suites of sarama and franz-go"
           TARGETS programs NEEDS go namespaces COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/clients/third_party/third_party.py)
klamm_test(system.clients.third_party.confluent_share LONG "the share consumer tests in a clone of confluent-kafka-python"
           TARGETS programs COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/clients/third_party/confluent_share.py)

# klamm_system_test(NAME options...): the suite system.AREA.STEM runs AREA/test_STEM.py, whose cases share brokers.
# A cost starts the long ones first.
function(klamm_system_test name)
  cmake_parse_arguments(arg "STARTS_KAFKA" "" "" ${ARGN})
  set(properties COST 100)
  if(arg_STARTS_KAFKA)  # these run one after another, so they go first
    set(properties COST 200 RESOURCE_LOCK private_kafka)
  endif()
  string(REGEX REPLACE "^system[.](.+)[.](.+)" "\\1/test_\\2.py" script ${name})
  if(NOT EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${script})
    message(FATAL_ERROR "the test ${name} needs the file tests/system/${script}")
  endif()
  klamm_test(${name} TIMEOUT 600 COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/${script} PROPERTIES ${properties} ${arg_UNPARSED_ARGUMENTS})
endfunction()

# Our clients and examples as processes, beside other clients.
klamm_system_test(system.clients.consumer_protocol TIER full TARGETS programs NEEDS kafka confluent platformatic)
klamm_system_test(system.clients.exactly_once TIER full TARGETS programs exactly-once klamm-python NEEDS kafka streams kcat pytest)
klamm_test(system.clients.exactly_once LONG "exactly-once processing under kill -9"
           TARGETS programs exactly-once klamm-python NEEDS kafka streams kcat pytest
           COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/clients/exactly_once.py)
klamm_system_test(system.clients.fastapi_service TIER full TARGETS programs klamm-python NEEDS fastapi kcat)
klamm_test(system.clients.service_kills LONG "the Python example under kill -9 of the service and of leaders"
           TARGETS programs klamm-python NEEDS fastapi kcat COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/clients/service_kills.py)
klamm_system_test(system.clients.metrics TIER full TARGETS programs klamm-python health-check NEEDS kafka streams prometheus pytest)
klamm_system_test(system.clients.mixed_groups TIER full TARGETS programs NEEDS kafka confluent franz)
klamm_test(system.clients.mixed_groups LONG "groups of Java, librdkafka, franz-go and Klamm members that join, leave, crash, freeze and change protocols"
           TARGETS programs NEEDS kafka confluent franz COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/clients/mixed_groups.py)
klamm_system_test(system.clients.mixed_groups_kafka STARTS_KAFKA TIER full TARGETS programs NEEDS kafka confluent franz)
set(networks TIER full TARGETS programs klamm-test-certificates NEEDS proxies)
klamm_system_test(system.clients.networks ${networks})
klamm_system_test(system.clients.networks_kafka STARTS_KAFKA ${networks} kafka)
klamm_system_test(system.clients.other_clients TIER full TARGETS programs klamm-peer NEEDS kcat confluent franz)
klamm_system_test(system.clients.processing TIER full TARGETS programs klamm-processing-peer NEEDS kafka)
klamm_system_test(system.clients.processing_kafka STARTS_KAFKA TIER full TARGETS programs klamm-processing-peer NEEDS kafka)
klamm_test(system.clients.processing_kills LONG "parallel handlers, retries and dead letters under kill -9"
           TARGETS programs klamm-processing-peer NEEDS kafka COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/clients/processing_kills.py)
klamm_system_test(system.clients.redrive TIER full TARGETS programs klamm-peer klamm-processing-peer klamm-transaction-peer NEEDS kcat)
klamm_system_test(system.clients.share_kills TIER full TARGETS programs NEEDS kafka kcat)
klamm_test(system.clients.share_kills LONG "a share group of Java and Klamm members, under kill -9 of members and leaders"
           TARGETS programs NEEDS kafka kcat COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/clients/share_kills.py)
klamm_system_test(system.clients.spring TIER full TARGETS programs klamm-peer klamm-processing-peer NEEDS kafka spring kcat)
klamm_system_test(system.clients.tracing TIER full FEATURES OPENTELEMETRY TARGETS programs klamm-tracing-peer klamm-python
                  NEEDS kafka oteljava otelpython kotel)
klamm_system_test(system.clients.transaction_clients TIER full TARGETS programs klamm-transaction-peer
                  NEEDS kafka streams kcat confluent aiokafka kafkajs)
klamm_system_test(system.clients.transactions_kafka STARTS_KAFKA TIER full TARGETS programs klamm-transaction-peer exactly-once
                  NEEDS kafka streams kcat)
klamm_system_test(system.clients.verifiable TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.clients.verifiable_invariants TIER full)
klamm_system_test(system.clients.verifiable_kafka STARTS_KAFKA TIER full TARGETS programs NEEDS kafka)
klamm_on_kafka(system.clients.zookeeper kafka-2.8.2 COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/clients/test_zookeeper.py
               TARGETS programs)
klamm_test(system.clients.older_brokers LONG "the clients' tests on Apache Kafka 2.1 to 4.0, and leader kills on three nodes of 3.9"
           TARGETS clients_tests cluster_tests NEEDS olderkafka COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/clients/older_brokers.py)

# The broker's log, quorum and replication.
klamm_system_test(system.broker.compacted_state TIER full TARGETS programs NEEDS kafka streams kcat)
klamm_system_test(system.broker.compaction STARTS_KAFKA TIER full TARGETS programs NEEDS kafka streams)
klamm_test(system.broker.compaction LONG "random records, tombstones and transactions, which klamm-broker and Apache Kafka must compact alike"
           TARGETS programs NEEDS kafka streams COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/broker/compaction.py)
klamm_system_test(system.broker.consumer_group_log STARTS_KAFKA TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.broker.edge_settings TIER full TARGETS programs)
klamm_system_test(system.broker.environment TIER quick TARGETS programs)
klamm_system_test(system.broker.follower_reads TIER full TARGETS programs NEEDS kafka kcat)
klamm_system_test(system.broker.growing TIER full TARGETS programs klamm-chaos)
klamm_test(system.broker.upgrade LONG "a rolling restart under load from an older klamm-broker to this one, and back"
           COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/broker/upgrade.sh)
klamm_system_test(system.broker.metrics TIER full TARGETS programs klamm-python NEEDS prometheus pytest)
klamm_system_test(system.broker.quorum TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.broker.quorum_kafka STARTS_KAFKA TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.broker.replication TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.broker.retention TIER full TARGETS programs)
klamm_system_test(system.broker.shortcuts STARTS_KAFKA TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.broker.time TIER full TARGETS programs NEEDS kafka streams confluent)
klamm_test(system.broker.passing_time LONG "the scenarios of advance and expire-members on Apache Kafka, with real waiting"
           TARGETS programs NEEDS kafka streams confluent COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/broker/passing_time.py)
klamm_system_test(system.broker.voters STARTS_KAFKA TIER full TARGETS programs NEEDS kafka)

# TLS, logins, ACLs and quotas.
klamm_system_test(system.security.acls TIER quick TARGETS programs)
klamm_system_test(system.security.acls_kafka STARTS_KAFKA TIER full TARGETS programs NEEDS kafka)
klamm_test(system.security.compare_acls LONG "random ACLs, users and requests, which klamm-broker and Apache Kafka must permit and deny alike"
           TARGETS programs NEEDS kafka COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/security/compare_acls.py)
klamm_system_test(system.security.kerberos TIER full FEATURES GSSAPI TARGETS programs NEEDS kafka kerberos kcat franz kafkapython)
klamm_system_test(system.security.kerberos_kafka STARTS_KAFKA TIER full FEATURES GSSAPI TARGETS programs NEEDS kafka kerberos)
if(LINUX AND NOT CMAKE_CROSSCOMPILING)  # an emulator has its own threads and libraries
  klamm_system_test(system.security.light_start TIER quick TARGETS programs)
endif()
klamm_system_test(system.security.logins TIER full TARGETS programs NEEDS kafka confluent franz kafkapython)
klamm_system_test(system.security.logins_kafka STARTS_KAFKA TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.security.managed TIER full FEATURES CURL CJOSE TARGETS programs klamm-test-certificates NEEDS oidc kafka openssl)
klamm_system_test(system.security.oauth TIER full FEATURES CURL CJOSE TARGETS programs klamm-test-certificates
                  NEEDS oidc kafka confluent franz kafkapython)
klamm_system_test(system.security.oauth_kafka STARTS_KAFKA TIER full FEATURES CURL TARGETS programs klamm-test-certificates
                  NEEDS oidc kafka)
klamm_system_test(system.security.quotas TIER quick TARGETS programs)
klamm_system_test(system.security.stores TIER full TARGETS programs klamm-test-certificates NEEDS kafka openssl)
klamm_system_test(system.security.tls TIER full TARGETS programs klamm-test-certificates NEEDS kafka kcat)
klamm_system_test(system.security.tls_kafka STARTS_KAFKA TIER full TARGETS programs klamm-test-certificates NEEDS kafka openssl)

# The schema registry and its clients.
klamm_system_test(system.schemas.registry TIER full SANITIZED TARGETS programs NEEDS franzsr)
klamm_on_kafka(system.schemas.registry kafka3 COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/schemas/test_registry.py AnyCluster
               TARGETS programs NEEDS franzsr)
add_executable(klamm-registry-client schemas/registry_client_peer.cc)
klamm_compile_settings(klamm-registry-client)
target_link_libraries(klamm-registry-client PRIVATE klamm::serdes)
klamm_system_test(system.schemas.registry_client TIER full FEATURES CURL TARGETS programs klamm-registry-client klamm-test-certificates
                  NEEDS franzsr)
klamm_test(system.schemas.registry_kills TIER full TARGETS programs TIMEOUT 600
           COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/schemas/registry_kills.py --runs 1 --rounds 1)
klamm_test(system.schemas.registry_kills LONG "two schema registries on one topic, under kill -9 and SIGSTOP"
           TARGETS programs NEEDS kafka COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/schemas/registry_kills.py)
klamm_system_test(system.schemas.schema_exchange TIER full FEATURES CURL PROTOC TARGETS programs klamm-schema-peer klamm-python
                  NEEDS schemas confluentgo)

# The commands and the web console.
klamm_system_test(system.tools.bad_input TIER quick TARGETS programs)
klamm_system_test(system.tools.client_files TIER quick TARGETS programs klamm-test-certificates)
klamm_system_test(system.tools.browser TIER full FEATURES CURL PROTOBUF TARGETS programs NEEDS chromium)
klamm_on_kafka(system.tools.browser kafka3 COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/tools/test_browser.py AnyCluster
               TARGETS programs NEEDS chromium)
klamm_test(system.tools.random_walk LONG "random clicks, keys and faults in the web console, with HTML in every field"
           TARGETS programs NEEDS chromium COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/tools/random_walk.py)
klamm_system_test(system.tools.config_tools TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.tools.console_exchange TIER full TARGETS programs NEEDS kafka kcat)
klamm_system_test(system.tools.console_tools TIER quick TARGETS programs)
set(tools COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/tools/test_console_tools.py TARGETS programs)
klamm_test(system.tools.console_tools.klamm_tls ${tools} klamm-test-certificates TIER full TIMEOUT 600
           ENVIRONMENT KLAMM_TEST_CLUSTER=klamm_tls)
klamm_on_kafka(system.tools.console_tools kafka ${tools})
klamm_on_kafka(system.tools.console_tools kafka3 ${tools})
klamm_portable_script(system.tools.console_tools tools/test_console_tools.py)
klamm_system_test(system.tools.destructive_tools TIER quick TARGETS programs)
klamm_system_test(system.tools.dump_log STARTS_KAFKA TIER full TARGETS programs NEEDS kafka kcat)
klamm_test(system.tools.explore TIER full FEATURES CURL SQLITE TARGETS programs example_programs klamm-processing-peer klamm-python
           NEEDS kafka confluent franz kafkajs pytest fastapi TIMEOUT 900
           COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/tools/explore/explore.py --sample PROPERTIES COST 100 PROCESSORS 4)
klamm_test(system.tools.explore LONG "klamm explore on broken and correct programs of four other clients, and on our examples"
           TARGETS programs example_programs klamm-processing-peer klamm-python NEEDS kafka confluent franz kafkajs pytest fastapi
           COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/tools/explore/explore.py)
klamm_system_test(system.tools.group_tools TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.tools.java_admin TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.tools.kafka_broker STARTS_KAFKA TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.tools.perf TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.tools.quorum_tools STARTS_KAFKA TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.tools.replica_tools TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.tools.schema_tools TIER full FEATURES CURL PROTOBUF TARGETS programs NEEDS schemas)
klamm_system_test(system.tools.security_tools TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.tools.security_tools_kafka STARTS_KAFKA TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.tools.server_scripts TIER quick TARGETS programs)
klamm_portable_script(system.tools.server_scripts tools/test_server_scripts.py)
klamm_system_test(system.tools.share_tools TIER full TARGETS programs NEEDS kafka)
set(status TARGETS programs klamm-transaction-peer NEEDS kafka jq)
klamm_system_test(system.tools.status TIER full ${status})
klamm_on_kafka(system.tools.status kafka3 COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/tools/test_status.py ${status})
klamm_system_test(system.tools.copy TIER quick TIMEOUT 900 TARGETS programs klamm-transaction-peer)
klamm_on_kafka(system.tools.copy kafka COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/tools/test_copy.py BetweenClusters TARGETS programs)
klamm_system_test(system.tools.send TIER quick TARGETS programs)
klamm_system_test(system.tools.tail TIER full TARGETS programs klamm-transaction-peer NEEDS kcat jq)
klamm_on_kafka(system.tools.tail kafka COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/tools/test_tail.py
               TARGETS programs klamm-transaction-peer NEEDS kcat jq)
klamm_system_test(system.tools.tail_faults TIER full TARGETS programs)
klamm_system_test(system.tools.top TIER full TARGETS programs NEEDS jq tmux)
klamm_system_test(system.tools.transaction_tools TIER full TARGETS programs NEEDS kafka)
klamm_system_test(system.tools.ui TIER quick TARGETS programs)
klamm_on_kafka(system.tools.ui kafka3 COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/tools/test_ui.py AnyCluster TARGETS programs)
klamm_system_test(system.tools.under_stress TIER full TARGETS programs NEEDS kafka)
