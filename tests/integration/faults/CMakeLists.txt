# Tests every fault on embedded and multi-process clusters, through the C++ API, HTTP and scenario files.
klamm_test_program(faults_tests . klamm_test_support klamm_broker klamm::klamm)
klamm_cases(faults PROGRAM faults_tests TIER quick DISCOVERY TEST_FILTER -Processes/* NO_PRETTY_VALUES)

if(KLAMM_BUILD_TOOLS)
  klamm_test(faults.processes TIER quick TARGETS faults_tests programs TIMEOUT 300 COMMAND faults_tests --gtest_filter=Processes/* PROPERTIES COST 100)
  klamm_test(faults.cluster_tool TIER quick TARGETS programs TIMEOUT 300 COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/test_cluster_tool.py
             PROPERTIES COST 100)
endif()
