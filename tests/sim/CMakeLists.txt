# The seed runner of all simulations.
klamm_harness(klamm_sim_runner LIBRARY OPTIMIZED SOURCES core/command_line.cc core/runner.cc core/subprocess.cc core/workers.cc
              LINK klamm_protocol klamm_dep::cli11)
set_source_files_properties(core/command_line.cc PROPERTIES COMPILE_OPTIONS "${compile_quickly}")  # mostly CLI11

# The network and the threads. Their scheduler and trace are headers.
klamm_harness(klamm_sim_core LIBRARY OPTIMIZED SOURCES core/connection.cc core/fiber.cc core/link.cc core/network.cc core/pipe.cc core/threads.cc
              core/world.cc LINK klamm_net klamm_protocol)
klamm_compile_alone(core/fiber.cc core/memory.cc)  # these configure the C library, and replace operator new
set_property(SOURCE core/fiber.cc PROPERTY SKIP_PRECOMPILE_HEADERS ON)

# The clients in a simulated world.
klamm_harness(klamm_sim_clients LIBRARY OPTIMIZED SOURCES core/memory.cc clients/fake_broker/*.cc clients/workload/*.cc
              LINK klamm_producer klamm_consumer klamm_admin klamm_processing klamm_record klamm_sim_core klamm_sim_runner)
klamm_harness(klamm-sim-clients OPTIMIZED SOURCES clients/main.cc LINK klamm_sim_clients)

add_library(klamm_sim_search OBJECT core/mutation/command.cc core/mutation/search.cc)
klamm_harness_settings(klamm_sim_search)
target_link_libraries(klamm_sim_search PRIVATE klamm_protocol klamm_sim_runner)

# klamm_mutants(TARGET MUTANTS SOURCES LIBRARIES...): builds a program in which each mutant in a directory can be switched on. Its
# patched copies of sources take precedence over the library's at link time. Without KLAMM_MUTANTS, only editors see its main().
function(klamm_mutants target folder sources)
  if(NOT KLAMM_MUTANTS)
    add_library(${target}-main OBJECT EXCLUDE_FROM_ALL ${folder}/main.cc)
    target_link_libraries(${target}-main PRIVATE ${ARGN})
    return()
  endif()
  set(patched ${CMAKE_CURRENT_BINARY_DIR}/${target})
  set(changed names.cc)
  file(GLOB mutants CONFIGURE_DEPENDS ${folder}/*.mutant)
  foreach(mutant ${mutants})
    file(STRINGS ${mutant} lines REGEX "^file ")
    list(TRANSFORM lines REPLACE "^file " "")
    list(APPEND changed ${lines})
    foreach(line ${lines})
      cmake_path(SET original NORMALIZE ${sources}/${line})  # the cluster's mutants also patch the client
      string(REGEX REPLACE ".*/src/([a-z_]+)/.*" "_\\1" layer ${original})  # the last src, because the clone may be in ~/src
      set_property(SOURCE ${patched}/${line} PROPERTY UNITY_GROUP ${layer})
      list(APPEND originals ${original})
    endforeach()
  endforeach()
  list(REMOVE_DUPLICATES originals)
  # The linker replaces whole objects, so each of these needs its own.
  set_property(SOURCE ${originals} DIRECTORY ${PROJECT_SOURCE_DIR}/libclient ${PROJECT_SOURCE_DIR}/broker-ref
               PROPERTY SKIP_UNITY_BUILD_INCLUSION ON)
  list(REMOVE_DUPLICATES changed)
  list(TRANSFORM changed PREPEND ${patched}/)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${mutants})
  add_custom_command(OUTPUT ${changed} DEPENDS ${mutants} ${originals} core/mutation/mutate.py
    COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/core/mutation/mutate.py ${folder} ${sources} ${patched})
  add_executable(${target} ${folder}/main.cc ${changed})
  klamm_harness_settings(${target})
  set_property(TARGET ${target} PROPERTY UNITY_BUILD_MODE GROUP)
  klamm_optimize_less(${target})
  klamm_use_features(${target} RE2)  # as in the sources that it replaces
  target_link_libraries(${target} PRIVATE klamm_sim_search ${ARGN})
endfunction()

klamm_mutants(klamm-sim-clients-mutants ${CMAKE_CURRENT_SOURCE_DIR}/clients/mutants ${PROJECT_SOURCE_DIR}/libclient/src klamm_sim_clients)

# Known bugs of the clients on clusters of several brokers, each with its schedule.
klamm_test_program(clients_regressions clients klamm_sim_clients)
target_compile_definitions(clients_regressions PRIVATE KLAMM_SOURCE_DIR="${PROJECT_SOURCE_DIR}")

set(sanitized TIER full SANITIZED SINGLE_THREADED TIMEOUT 600)  # everything runs on one OS thread
set(long TIMEOUT 1200 PROPERTIES PROCESSORS 2)
set(bin ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
klamm_test(sim.clients.regressions ${sanitized} TARGETS clients_regressions COMMAND clients_regressions)
klamm_test(sim.clients.few ${sanitized} TARGETS klamm-sim-clients COMMAND klamm-sim-clients --runs 6)  # each seed takes seconds under a sanitizer
klamm_test(sim.clients TIER full TARGETS klamm-sim-clients ${long} COMMAND klamm-sim-clients --runs 1000 --failures 3)
klamm_test(sim.clients.processing TIER full TARGETS klamm-sim-clients ${long} COMMAND klamm-sim-clients --runs 300 --workload processing,processing-cooperative --failures 3)
klamm_test(sim.clients.long_link_few ${sanitized} TARGETS klamm-sim-clients COMMAND klamm-sim-clients --runs 2 --workload long-link)
klamm_test(sim.clients.long_link TIER full TARGETS klamm-sim-clients ${long} COMMAND klamm-sim-clients --runs 150 --workload long-link --failures 3)
klamm_test(sim.clients.deterministic TIER full TARGETS klamm-sim-clients COMMAND klamm-sim-clients --twice --runs 100 --seed 1000000)
klamm_test(sim.clients.mutants TIER mutants TARGETS klamm-sim-clients-mutants ${long}
           COMMAND ${bin}/klamm-sim-clients-mutants --replay --runs 500 --file ${CMAKE_CURRENT_SOURCE_DIR}/clients/mutants/recorded.txt)
klamm_test(sim.clients LONG "the clients against a model of a cluster"
           TARGETS klamm-sim-clients COMMAND klamm-sim-clients)
klamm_test(sim.clients.mutants LONG "search for a seed that finds each mutant in sim.clients"
           PRESET mutants TARGETS klamm-sim-clients-mutants COMMAND klamm-sim-clients-mutants)
set(client_sources ${PROJECT_SOURCE_DIR}/libclient/src)
set(broker_sources ${PROJECT_SOURCE_DIR}/broker-ref/src)
klamm_test(sim.mutants_apply TIER full PROPERTIES WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}
           COMMAND ${python} core/mutation/mutate.py --check clients/mutants ${client_sources}
                   quorum/mutants ${broker_sources} cluster/mutants ${broker_sources})
klamm_test(sim.core.mutation.mutate TIER full COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/core/mutation/test_mutate.py)

if(NOT KLAMM_BUILD_BROKER)
  return()
endif()

# The metadata quorum in a simulated world: the real driver, core and log of several nodes.
klamm_harness(klamm_sim_quorum LIBRARY OPTIMIZED SOURCES quorum/describe.cc quorum/invariants.cc quorum/replica.cc quorum/run.cc
              LINK klamm_raft klamm_faulty_disk)
target_link_libraries(unit_raft PRIVATE klamm_sim_quorum)

# What retention and compaction may do to a log, for the disk and cluster simulations.
klamm_harness(klamm_sim_records LIBRARY OPTIMIZED SOURCES records/log_history.cc records/record.cc records/compacted_topic_writer.cc LINK klamm_node)

# Random histories of a broker on a disk that fails.
klamm_harness(klamm_sim_disk LIBRARY OPTIMIZED SOURCES disk/*.cc EXCEPT /main LINK klamm_faulty_disk klamm_sim_records klamm_sim_runner)
klamm_test_program(disk_schedules disk klamm_sim_disk)
klamm_cases(sim.disk.schedules PROGRAM disk_schedules ${sanitized})
klamm_harness(klamm-sim-disk OPTIMIZED SOURCES disk/main.cc LINK klamm_sim_disk)
klamm_test(sim.disk TIER full TARGETS klamm-sim-disk COMMAND klamm-sim-disk --runs 100)
klamm_test(sim.disk LONG "a broker on a disk that fails, fills up and loses unsynced data"
           TARGETS klamm-sim-disk COMMAND klamm-sim-disk)

# Whole nodes that replicate partitions, and known schedules for them.
klamm_harness(klamm_sim_nodes LIBRARY OPTIMIZED SOURCES cluster/cluster.cc cluster/partition_history.cc cluster/invariants.cc
              LINK klamm_sim_records klamm_sim_core klamm_faulty_disk)
klamm_test_program(cluster_schedules cluster klamm_sim_nodes)
klamm_cases(sim.cluster.schedules PROGRAM cluster_schedules ${sanitized})

# The same nodes with real clients and random faults.
klamm_harness(klamm_sim_cluster LIBRARY OPTIMIZED SOURCES cluster/applications.cc cluster/requests.cc cluster/run.cc cluster/faults.cc
              cluster/ownership.cc cluster/compacted_topic.cc cluster/transaction_ledger.cc cluster/transactions.cc cluster/workload.cc core/memory.cc
              cluster/job_queue.cc cluster/share_group.cc cluster/share_ledger.cc
              LINK klamm_sim_nodes klamm_producer klamm_consumer)

# klamm_broker_simulation(NAME SEEDS FEW): adds the programs and tests of the quorum or cluster simulation.
# FEW seeds run under the sanitizers.
function(klamm_broker_simulation name seeds few)
  set(program klamm-sim-${name})
  set(mutants ${CMAKE_CURRENT_SOURCE_DIR}/${name}/mutants)
  klamm_harness(${program} OPTIMIZED SOURCES ${name}/main.cc LINK klamm_sim_runner klamm_sim_${name})
  klamm_mutants(${program}-mutants ${mutants} ${PROJECT_SOURCE_DIR}/broker-ref/src klamm_sim_runner klamm_sim_${name})

  klamm_test(sim.${name}.few ${sanitized} TARGETS ${program} COMMAND ${program} --runs ${few} --jobs 1)
  klamm_test(sim.${name} TIER full TARGETS ${program} ${long} COMMAND ${program} --runs ${seeds})
  klamm_test(sim.${name}.deterministic TIER full TARGETS ${program} COMMAND ${program} --twice --runs 20 --seed 1000000)
  klamm_test(sim.${name}.mutants TIER mutants TARGETS ${program}-mutants ${long}
             COMMAND ${bin}/${program}-mutants --replay --file ${mutants}/recorded.txt)
endfunction()
klamm_broker_simulation(quorum 2000 30)
klamm_test(sim.quorum LONG "the metadata quorum"
           TARGETS klamm-sim-quorum COMMAND klamm-sim-quorum)
klamm_test(sim.quorum.mutants LONG "search for a seed that finds each mutant in sim.quorum"
           PRESET mutants TARGETS klamm-sim-quorum-mutants COMMAND klamm-sim-quorum-mutants)
klamm_broker_simulation(cluster 260 4)
klamm_test(sim.cluster LONG "whole brokers with their clients"
           TARGETS klamm-sim-cluster COMMAND klamm-sim-cluster)
klamm_test(sim.cluster.mutants LONG "search for a seed that finds each mutant in sim.cluster"
           PRESET mutants TARGETS klamm-sim-cluster-mutants COMMAND klamm-sim-cluster-mutants)
klamm_test(sim.cluster.share_few ${sanitized} TARGETS klamm-sim-cluster COMMAND klamm-sim-cluster --runs 1 --workload share,share-cleaner)
klamm_test(sim.cluster.share TIER full TARGETS klamm-sim-cluster ${long} COMMAND klamm-sim-cluster --runs 40 --workload share,share-cleaner)
klamm_test(sim.cluster.share_queue_few ${sanitized} TARGETS klamm-sim-cluster COMMAND klamm-sim-cluster --runs 2 --jobs 1 --workload job-queue)
klamm_test(sim.cluster.share_queue TIER full TARGETS klamm-sim-cluster ${long} COMMAND klamm-sim-cluster --runs 40 --workload job-queue)
