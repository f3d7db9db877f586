# The clients in a simulated world. The long form is ./dev stress sim-clients.
file(GLOB sources CONFIGURE_DEPENDS world/*.cc cluster/*.cc run/*.cc search/*.cc)
add_library(klamm_sim STATIC ${sources})
klamm_harness_settings(klamm_sim)
target_link_libraries(klamm_sim PUBLIC klamm_producer klamm_consumer klamm_admin klamm_record)

set_source_files_properties(main.cc planted/find.cc quorum/command.cc PROPERTIES COMPILE_OPTIONS ${compile_quickly})  # mostly CLI11
add_executable(klamm-sim main.cc)
klamm_harness_settings(klamm-sim)
target_link_libraries(klamm-sim PRIVATE klamm_sim CLI11::CLI11)

add_library(klamm_sim_search OBJECT planted/find.cc planted/hunt.cc)
klamm_harness_settings(klamm_sim_search)
target_link_libraries(klamm_sim_search PRIVATE klamm_protocol CLI11::CLI11)

# klamm_planted(TARGET FAULTS SOURCES LIBRARY): builds a program in which each fault in a directory can be switched on. Its patched
# copies of sources take precedence over the library's at link time. Without KLAMM_MUTANTS, only editors see its main().
function(klamm_planted target folder sources library)
  if(NOT KLAMM_MUTANTS)
    add_library(${target}-main OBJECT EXCLUDE_FROM_ALL ${folder}/main.cc)
    target_link_libraries(${target}-main PRIVATE ${library})
    return()
  endif()
  set(planted ${CMAKE_CURRENT_BINARY_DIR}/${target})
  set(changed names.cc)
  file(GLOB faults CONFIGURE_DEPENDS ${folder}/*.fault)
  foreach(fault ${faults})
    file(STRINGS ${fault} lines REGEX "^file ")
    list(TRANSFORM lines REPLACE "^file " "")
    list(APPEND changed ${lines})
    foreach(line ${lines})
      set_source_files_properties(${planted}/${line} PROPERTIES KLAMM_COPY_OF ${sources}/${line})
    endforeach()
    list(TRANSFORM lines PREPEND ${sources}/)
    list(APPEND originals ${lines})
  endforeach()
  list(REMOVE_DUPLICATES originals)
  foreach(original ${originals})
    set_property(GLOBAL APPEND PROPERTY KLAMM_PATCHED_${original} ${target})  # for klamm_batches.cmake
  endforeach()
  list(REMOVE_DUPLICATES changed)
  list(TRANSFORM changed PREPEND ${planted}/)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${faults})
  add_custom_command(OUTPUT ${changed} DEPENDS ${faults} ${originals} planted/plant.py
    COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/planted/plant.py ${folder} ${sources} ${planted})
  add_executable(${target} ${folder}/main.cc ${changed})
  klamm_harness_settings(${target})
  klamm_optimize_less(${target})
  target_link_libraries(${target} PRIVATE klamm_sim_search ${library})
endfunction()

klamm_planted(klamm-sim-planted ${CMAKE_CURRENT_SOURCE_DIR}/planted ${PROJECT_SOURCE_DIR}/libclient/src klamm_sim)

# Known faults of the clients on clusters of several brokers, each with its schedule.
klamm_test_program(client_cases ../cases klamm_sim)

set(sanitized TIER full SANITIZED SINGLE_THREADED TIMEOUT 300)  # everything runs on one OS thread
set(long TIMEOUT 1200 PROPERTIES PROCESSORS 2)
set(bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
klamm_test(client_cases ${sanitized} TARGETS client_cases COMMAND client_cases)
klamm_test(sim.few ${sanitized} TARGETS klamm-sim COMMAND klamm-sim --seeds 6)  # each seed takes seconds under a sanitizer
klamm_test(sim.seeds TIER full TARGETS klamm-sim ${long} COMMAND klamm-sim --seeds 1000 --failures 3)
klamm_test(sim.deterministic TIER full TARGETS klamm-sim TIMEOUT 300 COMMAND klamm-sim --twice --seeds 100 --first 1000000)
klamm_test(sim.planted TIER mutants TARGETS klamm-sim-planted ${long}
           COMMAND ${bin}/klamm-sim-planted --replay --seeds 500 --file ${CMAKE_CURRENT_SOURCE_DIR}/planted/recorded.txt)

# The metadata quorum in a simulated world: the real driver, core and log of several nodes. The long form is ./dev stress sim-quorum.
if(NOT KLAMM_BUILD_BROKER)
  return()
endif()
add_library(klamm_sim_quorum STATIC quorum/command.cc quorum/replica.cc quorum/rules.cc quorum/run.cc quorum/sentences.cc search/workers.cc)
klamm_harness_settings(klamm_sim_quorum)
target_link_libraries(klamm_sim_quorum PUBLIC klamm_raft klamm_faulty_disk PRIVATE CLI11::CLI11)
target_link_libraries(unit_raft PRIVATE klamm_sim_quorum)

# Whole nodes that replicate partitions, and known schedules for them.
add_library(klamm_sim_cluster STATIC nodes/cluster.cc nodes/network.cc nodes/partition_history.cc nodes/rules.cc)
klamm_harness_settings(klamm_sim_cluster)
target_link_libraries(klamm_sim_cluster PUBLIC klamm_node klamm_sim_quorum)
klamm_test_program(cluster_schedules nodes klamm_sim_cluster)
klamm_cases(sim.schedules PROGRAM cluster_schedules ${sanitized})

# The same nodes with real clients and random faults. The long form is ./dev stress sim-cluster.
add_library(klamm_sim_nodes STATIC nodes/applications.cc nodes/client_machine.cc nodes/requests.cc nodes/run.cc nodes/troubles.cc
  nodes/transaction_ledger.cc nodes/transactions.cc nodes/workload.cc world/fiber.cc world/memory.cc)
klamm_harness_settings(klamm_sim_nodes)
target_link_libraries(klamm_sim_nodes PUBLIC klamm_sim_cluster klamm_producer klamm_consumer)

# klamm_broker_simulation(NAME SEEDS FEW): adds the programs and tests of the quorum or nodes simulation.
# FEW seeds run under the sanitizers.
function(klamm_broker_simulation name seeds few)
  set(program klamm-sim-${name})
  set(planted ${CMAKE_CURRENT_SOURCE_DIR}/${name}/planted)
  add_executable(${program} ${name}/main.cc)
  klamm_harness_settings(${program})
  target_link_libraries(${program} PRIVATE klamm_sim_${name})
  klamm_planted(${program}-planted ${planted} ${PROJECT_SOURCE_DIR}/broker-ref/src klamm_sim_${name})

  klamm_test(sim.${name}_few ${sanitized} TARGETS ${program} COMMAND ${program} --seeds ${few} --jobs 1)
  klamm_test(sim.${name} TIER full TARGETS ${program} ${long} COMMAND ${program} --seeds ${seeds})
  klamm_test(sim.${name}_deterministic TIER full TARGETS ${program} TIMEOUT 300 COMMAND ${program} --twice --seeds 20 --first 1000000)
  klamm_test(sim.${name}_planted TIER mutants TARGETS ${program}-planted ${long}
             COMMAND ${bin}/${program}-planted --replay --file ${planted}/recorded.txt)
endfunction()
klamm_broker_simulation(quorum 2000 30)
klamm_broker_simulation(nodes 300 4)
