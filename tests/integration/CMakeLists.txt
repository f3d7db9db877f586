if(KLAMM_BUILD_BINDINGS)
  add_subdirectory(bindings)
endif()
if(KLAMM_BUILD_SERDES)
  # The serializers are in the full tier, because their headers take long to compile.
  if(NOT KLAMM_THREADS_ONLY)
    klamm_gtest_program(serializers_allocations serializers/allocation_test.cc klamm_test_allocations klamm_serdes)
    klamm_cases(serializers.allocations PROGRAM serializers_allocations TIER full)
  endif()

  klamm_gtest_program(serializers_json serializers/json_test.cc klamm_serdes klamm_dep::json)
  klamm_cases(serializers.json PROGRAM serializers_json TIER full SANITIZED SINGLE_THREADED)

  if(KLAMM_BUILD_BROKER AND KLAMM_BUILD_TOOLS)
    klamm_gtest_program(serializers_outage serializers/outage_test.cc klamm_serdes klamm::registry klamm::broker)
    klamm_cases(serializers.outage PROGRAM serializers_outage TIER full FEATURES CURL SANITIZED)
  endif()

  if(KLAMM_HAS_PROTOC)
    klamm_gtest_program(serializers_protobuf serializers/protobuf_test.cc klamm_serdes)
    klamm_protobuf_sources(serializers_protobuf serializers invoice money)
  endif()
  klamm_test(serializers.protobuf TIER full FEATURES PROTOC TARGETS serializers_protobuf COMMAND serializers_protobuf)
endif()
if(NOT KLAMM_BUILD_BROKER)
  return()
endif()

# Tests every fault on embedded and multi-process clusters, through the C++ API, HTTP and scenario files.
klamm_test_program(faults_tests faults klamm_test_support klamm_explore klamm::klamm)
klamm_cases(faults PROGRAM faults_tests TIER quick DISCOVERY TEST_FILTER -Processes/* NO_PRETTY_VALUES)
if(KLAMM_BUILD_TOOLS)
  klamm_test(faults.processes TIER quick TARGETS faults_tests programs COMMAND faults_tests --gtest_filter=Processes/* PROPERTIES COST 100)
  klamm_test(faults.cluster_tool TIER quick TARGETS programs COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/faults/test_cluster_tool.py
             PROPERTIES COST 100)
  klamm_test(faults.explore_tool TIER quick TARGETS programs COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/faults/test_explore_tool.py
             PROPERTIES COST 100)
endif()

# The same tests of <klamm/asio.h> with Asio and with Boost.Asio. bindings/ tests libuv.
add_executable(asio_tests event_loops/asio_test.cc)
add_executable(boost_asio_tests EXCLUDE_FROM_ALL event_loops/asio_test.cc)  # building it downloads Boost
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
klamm_test(event_loops.asio TIER full SANITIZED TARGETS asio_tests COMMAND asio_tests)
klamm_test(event_loops.boost_asio TIER full TARGETS boost_asio_tests COMMAND boost_asio_tests)

add_executable(opentelemetry_tests tracing/opentelemetry_test.cc)
klamm_compile_settings(opentelemetry_tests)
klamm_use_opentelemetry(opentelemetry_tests)
target_compile_options(opentelemetry_tests PRIVATE -O0)
target_link_libraries(opentelemetry_tests PRIVATE klamm::klamm klamm::broker GTest::gtest GTest::gmock GTest::gtest_main)
klamm_test(tracing.cpp TIER full FEATURES OPENTELEMETRY TARGETS opentelemetry_tests COMMAND opentelemetry_tests)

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
klamm_on_kafka(clients kafka SANITIZED TARGETS clients_tests COMMAND clients_tests)
foreach(kind kafka-2.8.2 kafka-3.9.1 kafka3)
  klamm_on_kafka(clients ${kind} TARGETS clients_tests COMMAND clients_tests)
endforeach()

klamm_test_program(cluster_tests cluster klamm_test_cluster)
klamm_cases(cluster.klamm3 PROGRAM cluster_tests TIER quick ENVIRONMENT KLAMM_TEST_CLUSTER=klamm3)
klamm_on_kafka(cluster kafka3 TARGETS cluster_tests COMMAND cluster_tests)
