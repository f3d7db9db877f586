# Random programs on Kafka's Java clients and on Klamm's, whose results must be the same. The long form is
# ./dev stress differential-clients. The test has fixed seeds, so that a faster machine runs the same programs.
add_executable(klamm-interpreter interpreter.cc)
klamm_harness_settings(klamm-interpreter)
target_compile_options(klamm-interpreter PRIVATE ${compile_quickly})
target_link_libraries(klamm-interpreter PRIVATE klamm::klamm)
klamm_test(differential.clients TIER full TARGETS klamm-interpreter klamm-broker NEEDS kafka TIMEOUT 400
           COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/differential_clients.py --runs 110 PROPERTIES COST 90)
