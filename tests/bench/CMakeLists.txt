# The Klamm and librdkafka clients of ./dev bench.
add_executable(bench-rdkafka clients/rdkafka_client.cc)
klamm_compile_settings(bench-rdkafka)
target_link_libraries(bench-rdkafka PRIVATE Threads::Threads ${CMAKE_DL_LIBS})
add_executable(bench-klamm clients/klamm_client.cc)
klamm_compile_settings(bench-klamm)
target_link_libraries(bench-klamm PRIVATE klamm::klamm Threads::Threads)
add_custom_target(bench_clients DEPENDS bench-rdkafka bench-klamm klamm-test-certificates)
add_custom_target(bench_programs)
add_dependencies(bench_programs bench_clients)

if(KLAMM_HAS_POSTGRES)
  find_package(PostgreSQL REQUIRED)
  add_executable(bench-postgres-loop clients/postgres_loop.cc)
  klamm_compile_settings(bench-postgres-loop)
  target_include_directories(bench-postgres-loop PRIVATE ${PROJECT_SOURCE_DIR}/examples/postgres-sink)
  target_link_libraries(bench-postgres-loop PRIVATE PostgreSQL::PostgreSQL ${CMAKE_DL_LIBS})
endif()

# The micro-benchmarks are skipped if Google Benchmark is not installed.
find_package(benchmark QUIET)
if(benchmark_FOUND AND NOT KLAMM_THREADS_ONLY)
  add_executable(bench-micro micro/micro_bench.cc)
  klamm_compile_settings(bench-micro)
  target_link_libraries(bench-micro PRIVATE klamm_test_allocations klamm_record klamm_protocol klamm_compress benchmark::benchmark)
  add_dependencies(bench_programs bench-micro)
endif()
klamm_test(bench.micro LONG "the codecs; takes Google Benchmark's options"
           TARGETS bench-micro NEEDS benchmark COMMAND bench-micro)

klamm_test(bench.harness TIER full COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/test_bench.py)

# A short run that checks the harness and every peer. It asserts nothing about timing.
if(KLAMM_BUILD_BROKER AND KLAMM_BUILD_TOOLS)
  set(plotting_python ${PROJECT_SOURCE_DIR}/build/peers/plots/bin/python3 -B)
  klamm_test(bench.quick TIER bench TARGETS programs bench_programs NEEDS kafka confluent franz namespaces benchmark plots TIMEOUT 900
             COMMAND ${plotting_python} ${CMAKE_CURRENT_SOURCE_DIR}/bench.py --quick --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  klamm_test(bench.pairs LONG "this build's client or broker against an older build's"
             TARGETS programs bench-klamm COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/pairs.py)
  klamm_test(bench.replication LONG "three nodes, compared with Apache Kafka"
             TARGETS programs NEEDS kafka COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/replication.py)
  klamm_test(bench.share TIER bench TARGETS programs bench-klamm NEEDS kafka TIMEOUT 600 PROPERTIES RESOURCE_LOCK private_kafka
             COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/share.py --quick --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  klamm_test(bench.share LONG "share groups, compared with Java and Apache Kafka"
             TARGETS programs bench-klamm NEEDS kafka COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/share.py)
  klamm_test(bench.incidents TIER bench TARGETS klamm-python NEEDS kafka confluent TIMEOUT 1200 PROPERTIES RESOURCE_LOCK private_kafka
             COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/incidents.py --quick)
  klamm_test(bench.incidents LONG "crashes, restarts and network faults, compared with librdkafka and Java"
             TARGETS klamm-python NEEDS kafka confluent plots COMMAND ${plotting_python} ${CMAKE_CURRENT_SOURCE_DIR}/incidents.py)
  klamm_test(bench.long_link LONG "backlogs on several connections to a distant Apache Kafka, with leader kills and resets; needs root"
             TARGETS klamm-python NEEDS kafka confluent namespaces COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/long_link.py)
  klamm_test(bench.python TIER bench TARGETS programs klamm-python NEEDS pytest
             COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/python.py --quick)
  klamm_test(bench.python LONG "the Python client, compared with confluent-kafka"
             TARGETS programs klamm-python NEEDS pytest COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/python.py)
  klamm_test(bench.features TIER bench TARGETS programs bench-klamm bench-rdkafka klamm-python NEEDS confluent pytest
             COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/features.py --quick --bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
  klamm_test(bench.features LONG "tables and ranges, compared with loops on librdkafka"
             TARGETS programs bench-klamm bench-rdkafka klamm-python NEEDS confluent pytest COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/features.py)
  klamm_test(bench.explore TIER bench TIMEOUT 600 TARGETS programs NEEDS pytest COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/explore.py --quick)
  klamm_test(bench.explore LONG "what klamm explore adds to a run, and the guide's example"
             TARGETS programs NEEDS pytest COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/explore.py)
endif()

if(KLAMM_BUILD_TOOLS AND KLAMM_BUILD_BINDINGS AND KLAMM_HAS_POSTGRES)
  set(services TARGETS programs klamm-python postgres-sink bench-postgres-loop NEEDS pytest confluent postgres
               COMMAND ${CMAKE_COMMAND} -E env --modify PYTHONPATH=path_list_prepend:${CMAKE_BINARY_DIR}/python
                       ${PROJECT_SOURCE_DIR}/build/peers/pytest/bin/python3 -B ${CMAKE_CURRENT_SOURCE_DIR}/services.py)
  klamm_test(bench.services TIER bench TIMEOUT 600 ${services} --quick)
  klamm_test(bench.services LONG "batches into PostgreSQL, an outage, a stop and many partitions" ${services})
endif()
