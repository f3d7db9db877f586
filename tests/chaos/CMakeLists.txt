# The fault proxy and its tests: seeded produce and consume runs with broker kills, and close and wakeup during every blocking
# call. The long forms are ./dev stress chaos-records and chaos-calls.
add_library(klamm_fault_proxy STATIC ../support/fault_proxy/fault_profile.cc ../support/fault_proxy/faulty_pipe.cc
            ../support/fault_proxy/fault_proxy.cc)
klamm_compile_settings(klamm_fault_proxy)
klamm_precompile(klamm_fault_proxy)
target_link_libraries(klamm_fault_proxy PUBLIC klamm_test_support)
klamm_unit_tests(fault_proxy TIER full LIBRARIES klamm_fault_proxy)

if(KLAMM_BUILD_BROKER)
  file(GLOB sources CONFIGURE_DEPENDS *.cc)
  list(REMOVE_ITEM sources ${CMAKE_CURRENT_SOURCE_DIR}/main.cc ${CMAKE_CURRENT_SOURCE_DIR}/slow_names.cc)
  add_library(klamm_chaos STATIC ${sources})
  klamm_compile_settings(klamm_chaos)
  klamm_precompile(klamm_chaos)
  target_link_libraries(klamm_chaos PUBLIC klamm_fault_proxy klamm::klamm)
  klamm_unit_tests(chaos TIER full LIBRARIES klamm_chaos)

  add_executable(klamm-chaos main.cc slow_names.cc)
  klamm_harness_settings(klamm-chaos)
  target_compile_options(klamm-chaos PRIVATE ${compile_quickly})
  target_link_libraries(klamm-chaos PRIVATE klamm_chaos CLI11::CLI11 ${CMAKE_DL_LIBS})
  add_dependencies(klamm-chaos klamm-broker)
  set(options TIER full TARGETS klamm-chaos TIMEOUT 600 PROPERTIES COST 100)
  set(broker --broker $<TARGET_FILE:klamm-broker>)
  klamm_test(chaos.records ${options} COMMAND klamm-chaos records ${broker} --runs 8 --seed 1)
  klamm_test(chaos.calls ${options} COMMAND klamm-chaos calls ${broker} --runs 336 --seed 1)
  klamm_test(chaos.calls_mutants ${options} COMMAND klamm-chaos calls ${broker} --runs 42 --seed 1 --mutants)
endif()
