if(KLAMM_BUILD_BINDINGS)
  add_subdirectory(bindings/c)
endif()
if(KLAMM_BUILD_SERDES)
  # The serializers are in the full tier, because their headers take long to compile.
  if(NOT KLAMM_THREADS_ONLY)
    klamm_gtest_program(serializers_allocations clients/serdes/allocation_test.cc klamm_test_allocations klamm_serdes)
    klamm_cases(integration.clients.serdes.allocation PROGRAM serializers_allocations TIER full)
  endif()

  klamm_gtest_program(serializers_json clients/serdes/json_test.cc klamm_serdes klamm_dep::json)
  klamm_cases(integration.clients.serdes.json PROGRAM serializers_json TIER full SANITIZED SINGLE_THREADED)

  if(KLAMM_BUILD_BROKER AND KLAMM_BUILD_TOOLS)
    klamm_gtest_program(serializers_outage clients/serdes/outage_test.cc klamm_serdes klamm::registry klamm::broker)
    klamm_cases(integration.clients.serdes.outage PROGRAM serializers_outage TIER full FEATURES CURL SANITIZED)
  endif()

  if(KLAMM_HAS_PROTOC)
    klamm_gtest_program(serializers_protobuf clients/serdes/protobuf_test.cc klamm_serdes)
    klamm_protobuf_sources(serializers_protobuf clients/serdes invoice money)
  endif()
  klamm_test(integration.clients.serdes.protobuf TIER full FEATURES PROTOC TARGETS serializers_protobuf COMMAND serializers_protobuf)
endif()
if(NOT KLAMM_BUILD_BROKER)
  return()
endif()

# Tests every fault on embedded and multi-process clusters, through the C++ API, HTTP and scenario files.
klamm_test_program(faults_tests broker/faults klamm_test_support klamm_explore klamm::klamm)
klamm_cases(integration.broker.faults PROGRAM faults_tests TIER quick DISCOVERY TEST_FILTER -Processes/* NO_PRETTY_VALUES)
if(KLAMM_BUILD_TOOLS)
  klamm_test(integration.broker.faults.processes TIER quick TARGETS faults_tests programs COMMAND faults_tests --gtest_filter=Processes/*
             PROPERTIES COST 100)
  klamm_test(integration.tools.cluster TIER quick TARGETS programs COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/tools/test_cluster.py
             PROPERTIES COST 100)
  klamm_test(integration.tools.broker_data TIER quick TARGETS programs COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/tools/test_broker_data.py
             PROPERTIES COST 100)
  klamm_test(integration.tools.explore TIER quick TARGETS programs COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/tools/test_explore.py
             PROPERTIES COST 100)
  klamm_portable_script(integration.tools.cluster tools/test_cluster.py)
  klamm_portable_script(integration.tools.explore tools/test_explore.py)
endif()

# The same tests of <klamm/asio.h> with Asio and with Boost.Asio. bindings/c tests libuv.
add_executable(asio_tests clients/asio_test.cc)
add_executable(boost_asio_tests EXCLUDE_FROM_ALL clients/asio_test.cc)  # building it downloads Boost
foreach(program asio_tests boost_asio_tests)
  klamm_compile_settings(${program})
  klamm_use_application_asio(${program})
  target_compile_options(${program} PRIVATE -O0)
  target_link_libraries(${program} PRIVATE klamm::klamm klamm::broker GTest::gtest GTest::gtest_main)
endforeach()
add_custom_target(boost_headers COMMAND ${CMAKE_COMMAND} -E env PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support/python
                                        ${python} -m klammtest.peers boost)
add_dependencies(boost_asio_tests boost_headers)
target_include_directories(boost_asio_tests SYSTEM PRIVATE ${PROJECT_SOURCE_DIR}/build/peers/boost/usr/include)
target_compile_definitions(boost_asio_tests PRIVATE KLAMM_USE_BOOST_ASIO)
klamm_test(integration.clients.asio TIER full SANITIZED TARGETS asio_tests COMMAND asio_tests)
klamm_test(integration.clients.asio.boost TIER full TARGETS boost_asio_tests COMMAND boost_asio_tests)
klamm_portable(integration.clients.asio asio_tests * TIER full)

add_executable(opentelemetry_tests clients/opentelemetry_test.cc)
klamm_compile_settings(opentelemetry_tests)
klamm_use_opentelemetry(opentelemetry_tests)
target_compile_options(opentelemetry_tests PRIVATE -O0)
target_link_libraries(opentelemetry_tests PRIVATE klamm::klamm klamm::broker GTest::gtest GTest::gmock GTest::gtest_main)
klamm_test(integration.clients.opentelemetry TIER full FEATURES OPENTELEMETRY TARGETS opentelemetry_tests COMMAND opentelemetry_tests)

if(KLAMM_BUILD_BINDINGS AND KLAMM_BUILD_TOOLS)
  add_subdirectory(bindings/python)
endif()

# Tests that run complete brokers inside the test process.
klamm_test_program(embedded_tests broker/embedded klamm_test_certificates klamm_broker klamm::klamm klamm_net)
klamm_cases(integration.broker.embedded PROGRAM embedded_tests TIER quick)
if(KLAMM_BUILD_TOOLS)
  klamm_gtest_program(record_search_tests tools/record_search_test.cc klamm_tools klamm_broker klamm::klamm)
  klamm_cases(integration.tools.record_search PROGRAM record_search_tests TIER quick)
  klamm_gtest_program(inspector_tests tools/inspector_test.cc klamm_tools klamm_broker klamm::klamm)
  klamm_cases(integration.tools.inspector PROGRAM inspector_tests TIER quick)
  klamm_gtest_program(reset_offsets_tests tools/reset_offsets_test.cc klamm_tools klamm_broker klamm::klamm)
  klamm_cases(integration.tools.reset_offsets PROGRAM reset_offsets_tests TIER quick)
endif()

# Producer, consumer and admin tests for every kind of cluster (tests/support/fixtures/test_cluster.h).
# On Klamm, each case is a separate CTest entry with its own broker.
file(GLOB client_tests CONFIGURE_DEPENDS clients/*_test.cc)
list(FILTER client_tests EXCLUDE REGEX "/(asio|opentelemetry|node_killed)_test[.]cc$")  # these are separate programs
klamm_gtest_program(clients_tests "${client_tests}" klamm_test_cluster)
foreach(kind klamm klamm3 klamm_tls)
  klamm_cases(integration.clients.${kind} PROGRAM clients_tests TIER quick ENVIRONMENT KLAMM_TEST_CLUSTER=${kind})
endforeach()
klamm_on_kafka(integration.clients kafka SANITIZED TARGETS clients_tests COMMAND clients_tests)
foreach(kind kafka-2.8.2 kafka-3.9.1 kafka3)
  klamm_on_kafka(integration.clients ${kind} TARGETS clients_tests COMMAND clients_tests)
endforeach()

# These run only on clusters whose nodes can be killed.
klamm_gtest_program(cluster_tests clients/node_killed_test.cc klamm_test_cluster)
klamm_cases(integration.clients.node_killed.klamm3 PROGRAM cluster_tests TIER quick ENVIRONMENT KLAMM_TEST_CLUSTER=klamm3)
klamm_on_kafka(integration.clients.node_killed kafka3 TARGETS cluster_tests COMMAND cluster_tests)
