# Random sequences of requests to klamm-broker and to Apache Kafka, whose responses must be the same. The long form is
# ./dev stress differential.
file(GLOB sources CONFIGURE_DEPENDS *.cc)
list(FILTER sources EXCLUDE REGEX "(/main|_test)[.]cc$")
add_library(klamm_differential STATIC ${sources})
klamm_harness_settings(klamm_differential)
target_compile_options(klamm_differential PRIVATE ${compile_quickly})
target_link_libraries(klamm_differential PUBLIC klamm_test_support klamm_record klamm_protocol klamm_dep::json)
# For the tables of configuration keys.
target_include_directories(klamm_differential PRIVATE ${PROJECT_SOURCE_DIR}/broker-ref/src)

add_executable(klamm-differential main.cc)
klamm_harness_settings(klamm-differential)
target_compile_options(klamm-differential PRIVATE ${compile_quickly})
target_compile_definitions(klamm-differential PRIVATE KLAMM_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
target_link_libraries(klamm-differential PRIVATE klamm_differential klamm_dep::cli11)
add_dependencies(klamm-differential klamm-broker)
# Starts its own Apache Kafka after the shared clusters have stopped.
klamm_test(differential.requests TIER full TARGETS klamm-differential NEEDS kafka TIMEOUT 300
           COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/test_differential.py
           PROPERTIES COST 200 RESOURCE_LOCK kafka DEPENDS peers.kafka3.down)

klamm_test_program(differential_harness . klamm_differential klamm_broker)
klamm_cases(differential.harness PROGRAM differential_harness TIER full SANITIZED)
