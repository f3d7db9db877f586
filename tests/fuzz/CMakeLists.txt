add_subdirectory(hostile)
if(KLAMM_THREADS_ONLY)
  return()
endif()

# Each fuzz target replays its seeds and committed corpus as a test. With KLAMM_LIBFUZZER (the asan and fuzz presets), ./dev fuzz
# runs them under libFuzzer.
set(seeds ${CMAKE_CURRENT_BINARY_DIR}/seeds)

add_custom_target(fuzz_targets)
add_custom_target(fuzz_seeds COMMAND fuzz_make_seeds ${seeds})
add_executable(fuzz_make_seeds targets/make_seeds.cc)
klamm_harness_settings(fuzz_make_seeds)
target_link_libraries(fuzz_make_seeds PRIVATE klamm_protocol klamm_record)
add_dependencies(fuzz_targets fuzz_seeds)
klamm_test(fuzz.make_seeds TIER full SANITIZED TARGETS fuzz_make_seeds PROVIDES fuzz_seeds COMMAND fuzz_make_seeds ${seeds})

if(KLAMM_LIBFUZZER)
  # Only the code that the targets reach reports its coverage, because that slows all other tests. Unlike
  # -fsanitize=fuzzer-no-link, this option leaves the precompiled headers valid.
  set(coverage -fsanitize-coverage=inline-8bit-counters,pc-table,indirect-calls,trace-cmp)
  add_compile_options(${coverage})
  foreach(layer base compress record protocol security client producer consumer log config authentication tools)
    if(TARGET klamm_${layer})
      target_compile_options(klamm_${layer} PRIVATE ${coverage})
    endif()
  endforeach()
  # Optimize only the code where the targets spend their time. It cannot use headers precompiled without -O1.
  add_library(klamm_precompiled_optimised OBJECT ${CMAKE_BINARY_DIR}/precompiled.cc)
  klamm_compile_settings(klamm_precompiled_optimised)
  target_compile_options(klamm_precompiled_optimised PRIVATE -O1)
  target_link_libraries(klamm_precompiled_optimised PRIVATE fmt::fmt tl::expected)
  klamm_precompiled_headers(klamm_precompiled_optimised)
  foreach(layer base compress record log config)
    if(TARGET klamm_${layer})
      target_compile_options(klamm_${layer} PRIVATE -O1)
      set_target_properties(klamm_${layer} PROPERTIES PRECOMPILE_HEADERS_REUSE_FROM klamm_precompiled_optimised)
    endif()
  endforeach()
  foreach(source decode encode print frame stored_record)
    set_source_files_properties(${PROJECT_SOURCE_DIR}/libclient/src/protocol/${source}.cc TARGET_DIRECTORY klamm_protocol
                                PROPERTIES COMPILE_OPTIONS -O1 SKIP_PRECOMPILE_HEADERS ON)
  endforeach()
endif()

# klamm_fuzz_target(NAME libraries...): builds fuzz_NAME from targets/NAME_fuzz.cc and adds the test fuzz.NAME.
function(klamm_fuzz_target name)
  add_executable(fuzz_${name} targets/${name}_fuzz.cc targets/entry.cc)
  klamm_harness_settings(fuzz_${name})
  target_link_libraries(fuzz_${name} PRIVATE ${ARGN})
  if(KLAMM_LIBFUZZER)
    target_compile_definitions(fuzz_${name} PRIVATE KLAMM_LIBFUZZER)
    target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
  endif()
  add_dependencies(fuzz_targets fuzz_${name})
  set(seed_makers fuzz_seeds)
  if(name MATCHES "^(request|response|stored|batch)$" AND NOT KLAMM_LIBFUZZER)  # a sanitized tree reads the release tree's seeds
    list(APPEND seed_makers golden_seeds)
  endif()
  klamm_test(fuzz.${name} TIER full SANITIZED TARGETS fuzz_${name} REQUIRES ${seed_makers} TIMEOUT 300
             COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/run.py --replay ${name} --program $<TARGET_FILE:fuzz_${name}> --seeds ${seeds}
                     --golden ${CMAKE_BINARY_DIR}/golden/seeds)
endfunction()

klamm_fuzz_target(request klamm_protocol)
klamm_fuzz_target(response klamm_protocol klamm_consumer)
klamm_fuzz_target(stored klamm_protocol)
klamm_fuzz_target(codec klamm_compress)
klamm_fuzz_target(sasl klamm_security)
if(KLAMM_BUILD_BROKER)
  klamm_fuzz_target(batch klamm_record klamm_log)
  klamm_fuzz_target(records klamm_record klamm_log)
  klamm_fuzz_target(segment klamm_log)
  klamm_fuzz_target(properties klamm_producer klamm_consumer klamm_config)
  klamm_fuzz_target(oauth klamm_authentication)
endif()
if(KLAMM_BUILD_TOOLS)
  klamm_fuzz_target(command_line klamm_tools)
endif()
