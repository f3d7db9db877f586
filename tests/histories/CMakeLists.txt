# Random histories of a broker on a disk that fails, in virtual time. The long form is ./dev stress sim-disk.
add_library(klamm_faulty_disk STATIC ../support/disk_fault.cc ../support/faulty_disk.cc ../support/paged_file.cc)
klamm_harness_settings(klamm_faulty_disk)
target_link_libraries(klamm_faulty_disk PUBLIC klamm_log)
target_link_libraries(unit_log PRIVATE klamm_faulty_disk)
target_link_libraries(unit_node PRIVATE klamm_faulty_disk)

file(GLOB sources CONFIGURE_DEPENDS *.cc)
list(REMOVE_ITEM sources ${CMAKE_CURRENT_SOURCE_DIR}/main.cc)
add_library(klamm_histories STATIC ${sources})
klamm_harness_settings(klamm_histories)
target_link_libraries(klamm_histories PUBLIC klamm_faulty_disk klamm_node)
klamm_unit_tests(histories TIER full LIBRARIES klamm_histories)

add_executable(klamm-histories main.cc)
klamm_harness_settings(klamm-histories)
target_link_libraries(klamm-histories PRIVATE klamm_histories klamm_sim_runner)
klamm_test(sim.disk TIER full TARGETS klamm-histories COMMAND klamm-histories --runs 100)
