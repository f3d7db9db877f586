# Random histories of a broker on a disk that fails, in virtual time. The long form is ./dev stress sim-disk.
file(GLOB sources CONFIGURE_DEPENDS *.cc)
list(FILTER sources EXCLUDE REGEX "(/main|_test)[.]cc$")
add_library(klamm_histories STATIC ${sources})
klamm_harness_settings(klamm_histories)
target_link_libraries(klamm_histories PUBLIC klamm_faulty_disk klamm_node)
klamm_test_program(disk_schedules . klamm_histories)
klamm_cases(sim.disk_schedules PROGRAM disk_schedules TIER full SANITIZED SINGLE_THREADED)

add_executable(klamm-histories main.cc)
klamm_harness_settings(klamm-histories)
target_link_libraries(klamm-histories PRIVATE klamm_histories klamm_sim_runner)
klamm_test(sim.disk TIER full TARGETS klamm-histories COMMAND klamm-histories --runs 100)
