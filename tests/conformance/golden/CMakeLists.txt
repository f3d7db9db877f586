# Comparison with what Apache Kafka's own classes write and read.

# golden_program(NAME SOURCES... LIBRARIES libraries...)
function(golden_program name)
  cmake_parse_arguments(arg "" "" "LIBRARIES" ${ARGN})
  add_executable(${name} ${arg_UNPARSED_ARGUMENTS})
  klamm_harness_settings(${name})
  target_compile_options(${name} PRIVATE ${compile_quickly})
  target_link_libraries(${name} PRIVATE ${arg_LIBRARIES} klamm_base klamm_dep::json)
endfunction()

golden_program(golden_messages golden_messages.cc pairs.cc json_message.cc LIBRARIES klamm_protocol)
golden_program(golden_batches golden_batches.cc batches.cc LIBRARIES klamm_record klamm_protocol)
golden_program(golden_assignors golden_assignors.cc LIBRARIES klamm_consumer)
klamm_test(golden.assignors TIER full TARGETS golden_assignors NEEDS kafka TIMEOUT 300 COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/test_assignors.py)
if(KLAMM_BUILD_BROKER)
  golden_program(golden_configs golden_configs.cc LIBRARIES klamm_client klamm_config)
  golden_program(golden_evictions golden_evictions.cc LIBRARIES klamm_replica)
  foreach(name configs evictions)
    klamm_test(golden.${name} TIER full TARGETS golden_${name} NEEDS kafka TIMEOUT 300 COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/test_${name}.py)
  endforeach()
endif()

klamm_test(golden.errors TIER full NEEDS kafka TIMEOUT 300 COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/test_errors.py)

# These tests save Kafka's output in golden/seeds, for the fuzz targets.
foreach(name messages batches)
  klamm_test(golden.${name} TIER full TARGETS golden_${name} NEEDS kafka PROVIDES golden_seeds TIMEOUT 600
             ENVIRONMENT KLAMM_GOLDEN_SEEDS=${CMAKE_BINARY_DIR}/golden/seeds COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/test_${name}.py)
endforeach()
