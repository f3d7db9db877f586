set(here ${CMAKE_CURRENT_SOURCE_DIR})

# klamm_golden(NAME options of klamm_test...): compares us with what Apache Kafka's own classes write and read.
function(klamm_golden name)
  klamm_test(conformance.golden.${name} TIER full NEEDS kafka TIMEOUT 600 COMMAND ${python} ${here}/golden/test_${name}.py ${ARGN})
endfunction()
klamm_golden(errors)
klamm_harness(golden_assignors SOURCES golden/golden_assignors.cc LINK klamm_consumer klamm_dep::json)
klamm_golden(assignors TARGETS golden_assignors)
klamm_harness(golden_messages SOURCES golden/golden_messages.cc golden/pairs.cc golden/json_message.cc LINK klamm_protocol klamm_dep::json)
klamm_harness(golden_batches SOURCES golden/golden_batches.cc golden/batches.cc LINK klamm_record klamm_protocol klamm_dep::json)
foreach(name messages batches)  # these save Kafka's output for the fuzz targets
  klamm_golden(${name} TARGETS golden_${name} PROVIDES golden_seeds ENVIRONMENT KLAMM_GOLDEN_SEEDS=${CMAKE_BINARY_DIR}/golden/seeds)
endforeach()
# Compares the protocol schemas with the definitions in Kafka's jars.
klamm_test(conformance.golden.schema TIER full NEEDS kafka
           COMMAND ${python} ${PROJECT_SOURCE_DIR}/libclient/codegen/check_against_kafka.py ${PROJECT_SOURCE_DIR}/build/peers/kafka/libs)

# Random pairs of schemas on our Avro codec, Apache's Java library and fastavro.
if(KLAMM_BUILD_SERDES)
  klamm_harness(klamm-avro-peer SOURCES differential/avro/peer.cc LINK klamm_avro)
  klamm_test(conformance.differential.avro TIER full SANITIZED SINGLE_THREADED TARGETS klamm-avro-peer NEEDS avro schemas TIMEOUT 600
             COMMAND ${python} ${here}/differential/avro/run.py)
  klamm_test(conformance.differential.avro LONG "random pairs of Avro schemas, which Klamm, Apache's Java library and fastavro must resolve alike"
             TARGETS klamm-avro-peer NEEDS avro schemas COMMAND ${python} ${here}/differential/avro/run.py)
endif()
if(NOT KLAMM_BUILD_BROKER)
  return()
endif()

klamm_harness(golden_configs SOURCES golden/golden_configs.cc LINK klamm_client klamm_config klamm_dep::json)
klamm_golden(configs TARGETS golden_configs)
klamm_harness(golden_evictions SOURCES golden/golden_evictions.cc LINK klamm_replica klamm_dep::json)
klamm_golden(evictions TARGETS golden_evictions)
klamm_test(conformance.golden LONG "many samples of each message and batch, compared with Kafka's classes"
           TARGETS golden_messages golden_batches golden_configs golden_evictions golden_assignors NEEDS kafka
           COMMAND ${python} ${here}/golden/run.py)

# Random sequences of requests to klamm-broker and to Apache Kafka, whose responses must be the same.
klamm_harness(klamm_differential LIBRARY SOURCES differential/requests/*.cc EXCEPT /main LINK klamm_test_support klamm_record klamm_protocol klamm_dep::json)
target_include_directories(klamm_differential PRIVATE ${PROJECT_SOURCE_DIR}/broker-ref/src)  # for the tables of configuration keys
klamm_harness(klamm-differential SOURCES differential/requests/main.cc LINK klamm_differential klamm_dep::cli11)
target_compile_definitions(klamm-differential PRIVATE KLAMM_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
add_dependencies(klamm-differential klamm-broker)
# Starts its own Apache Kafka after the shared clusters have stopped.
klamm_test(conformance.differential.requests TIER full TARGETS klamm-differential NEEDS kafka
           COMMAND ${python} ${here}/differential/requests/test_requests.py PROPERTIES COST 200 RESOURCE_LOCK kafka DEPENDS support.stop_kafka3)
klamm_test(conformance.differential.requests LONG "random requests to klamm-broker and Apache Kafka, whose responses must agree"
           TARGETS klamm-differential NEEDS kafka COMMAND ${python} ${here}/differential/requests/run.py)
klamm_test_program(differential_harness differential/requests klamm_differential klamm_broker)
klamm_cases(conformance.differential.requests.runner PROGRAM differential_harness TIER full SANITIZED)

# Random programs on Kafka's Java clients and on Klamm's, whose results must be the same.
# The test has fixed seeds, so that a faster machine runs the same programs.
klamm_harness(klamm-interpreter SOURCES differential/clients/interpreter.cc LINK klamm::klamm)
klamm_test(conformance.differential.clients TIER full TARGETS klamm-interpreter klamm-broker NEEDS kafka TIMEOUT 400
           COMMAND ${python} ${here}/differential/clients/run.py --runs 121 PROPERTIES COST 90)
klamm_test(conformance.differential.clients LONG "random programs on Kafka's Java clients and Klamm's, whose results must agree"
           TARGETS klamm-interpreter klamm-broker NEEDS kafka COMMAND ${python} ${here}/differential/clients/run.py)

# The same requests go to a single node of Klamm or of Apache Kafka.
klamm_test_program(conformance api klamm_test_cluster klamm_test_support)
target_sources(conformance PRIVATE api/conformance.cc api/controller.cc api/topics.cc api/transactions.cc)
klamm_cases(conformance.api.klamm PROGRAM conformance TIER quick)
klamm_on_kafka(conformance.api kafka SANITIZED TARGETS conformance COMMAND conformance)
