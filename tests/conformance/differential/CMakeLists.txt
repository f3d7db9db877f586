# Random sequences of requests to klamm-broker and to Apache Kafka, whose responses must be the same. The long form is
# ./dev stress differential.
file(GLOB sources CONFIGURE_DEPENDS *.cc)
list(FILTER sources EXCLUDE REGEX "(/main|_test)[.]cc$")
add_library(klamm_compare STATIC ${sources})
klamm_harness_settings(klamm_compare)
target_compile_options(klamm_compare PRIVATE ${compile_quickly})
target_link_libraries(klamm_compare PUBLIC klamm_test_support klamm_record klamm_protocol nlohmann_json::nlohmann_json)

add_executable(klamm-compare main.cc)
klamm_harness_settings(klamm-compare)
target_compile_options(klamm-compare PRIVATE ${compile_quickly})
target_compile_definitions(klamm-compare PRIVATE KLAMM_SOURCE_DIR="${PROJECT_SOURCE_DIR}")
target_link_libraries(klamm-compare PRIVATE klamm_compare CLI11::CLI11)
add_dependencies(klamm-compare klamm-broker)
# Starts its own Apache Kafka after the shared clusters have stopped.
klamm_test(compare.requests TIER full TARGETS klamm-compare NEEDS kafka TIMEOUT 300 COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/test_compare.py
           PROPERTIES COST 200 RESOURCE_LOCK kafka DEPENDS peers.kafka3.down)

klamm_test_program(differential_harness . klamm_compare klamm_broker)
klamm_cases(differential.harness PROGRAM differential_harness TIER full SANITIZED)
