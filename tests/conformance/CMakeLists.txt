set(here ${CMAKE_CURRENT_SOURCE_DIR})

# klamm_golden(NAME options of klamm_test...): compares us with what Apache Kafka's own classes write and read.
function(klamm_golden name)
  klamm_test(golden.${name} TIER full NEEDS kafka TIMEOUT 600 COMMAND ${python} ${here}/golden/test_${name}.py ${ARGN})
endfunction()
klamm_golden(errors)
klamm_harness(golden_assignors SOURCES golden/golden_assignors.cc LINK klamm_consumer klamm_dep::json)
klamm_golden(assignors TARGETS golden_assignors)
klamm_harness(golden_messages SOURCES golden/golden_messages.cc golden/pairs.cc golden/json_message.cc LINK klamm_protocol klamm_dep::json)
klamm_harness(golden_batches SOURCES golden/golden_batches.cc golden/batches.cc LINK klamm_record klamm_protocol klamm_dep::json)
foreach(name messages batches)  # these save Kafka's output for the fuzz targets
  klamm_golden(${name} TARGETS golden_${name} PROVIDES golden_seeds ENVIRONMENT KLAMM_GOLDEN_SEEDS=${CMAKE_BINARY_DIR}/golden/seeds)
endforeach()

# Random pairs of schemas on our Avro codec, Apache's Java library and fastavro. The long form is ./dev stress avro.
if(KLAMM_BUILD_SERDES)
  klamm_harness(klamm-avro-peer SOURCES differential_avro/peer.cc LINK klamm_avro)
  klamm_test(differential.avro TIER full SANITIZED SINGLE_THREADED TARGETS klamm-avro-peer NEEDS avro schemas TIMEOUT 600
             COMMAND ${python} ${here}/differential_avro/differential_avro.py)
endif()
if(NOT KLAMM_BUILD_BROKER)
  return()
endif()

klamm_harness(golden_configs SOURCES golden/golden_configs.cc LINK klamm_client klamm_config klamm_dep::json)
klamm_golden(configs TARGETS golden_configs)
klamm_harness(golden_evictions SOURCES golden/golden_evictions.cc LINK klamm_replica klamm_dep::json)
klamm_golden(evictions TARGETS golden_evictions)

# Random sequences of requests to klamm-broker and to Apache Kafka, whose responses must be the same. The long form is
# ./dev stress differential.
klamm_harness(klamm_differential LIBRARY SOURCES differential/*.cc EXCEPT /main LINK klamm_test_support klamm_record klamm_protocol klamm_dep::json)
target_include_directories(klamm_differential PRIVATE ${PROJECT_SOURCE_DIR}/broker-ref/src)  # for the tables of configuration keys
klamm_harness(klamm-differential SOURCES differential/main.cc LINK klamm_differential klamm_dep::cli11)
target_compile_definitions(klamm-differential PRIVATE KLAMM_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
add_dependencies(klamm-differential klamm-broker)
# Starts its own Apache Kafka after the shared clusters have stopped.
klamm_test(differential.requests TIER full TARGETS klamm-differential NEEDS kafka
           COMMAND ${python} ${here}/differential/test_differential.py PROPERTIES COST 200 RESOURCE_LOCK kafka DEPENDS peers.kafka3.down)
klamm_test_program(differential_harness differential klamm_differential klamm_broker)
klamm_cases(differential.harness PROGRAM differential_harness TIER full SANITIZED)

# Random programs on Kafka's Java clients and on Klamm's, whose results must be the same. The long form is
# ./dev stress differential-clients. The test has fixed seeds, so that a faster machine runs the same programs.
klamm_harness(klamm-interpreter SOURCES differential_clients/interpreter.cc LINK klamm::klamm)
klamm_test(differential.clients TIER full TARGETS klamm-interpreter klamm-broker NEEDS kafka TIMEOUT 400
           COMMAND ${python} ${here}/differential_clients/differential_clients.py --runs 121 PROPERTIES COST 90)

# The same requests go to a single node of Klamm or of Apache Kafka.
klamm_test_program(conformance api klamm_test_cluster klamm_test_support)
target_sources(conformance PRIVATE api/conformance.cc api/controller.cc api/topics.cc api/transactions.cc)
klamm_cases(conformance.klamm PROGRAM conformance TIER quick)
klamm_on_kafka(conformance kafka SANITIZED TARGETS conformance COMMAND conformance)
