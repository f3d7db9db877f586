# Random pairs of schemas on our Avro codec, Apache's Java library and fastavro. The long form is ./dev stress avro.
add_executable(klamm-avro-peer peer.cc)
klamm_harness_settings(klamm-avro-peer)
target_compile_options(klamm-avro-peer PRIVATE ${compile_quickly})
target_link_libraries(klamm-avro-peer PRIVATE klamm_avro)
klamm_test(differential.avro TIER full SANITIZED SINGLE_THREADED TARGETS klamm-avro-peer NEEDS avro schemas TIMEOUT 600
           COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/differential_avro.py)
