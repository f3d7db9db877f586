# Random histories of a broker on a disk that fails, in virtual time. The long form is ./dev stress sim-disk.
file(GLOB sources CONFIGURE_DEPENDS *.cc)
list(FILTER sources EXCLUDE REGEX "(/main|_test)[.]cc$")
add_library(klamm_sim_disk STATIC ${sources})
klamm_harness_settings(klamm_sim_disk)
target_link_libraries(klamm_sim_disk PUBLIC klamm_faulty_disk klamm_sim_records klamm_sim_runner)
klamm_test_program(disk_schedules . klamm_sim_disk)
klamm_cases(sim.disk_schedules PROGRAM disk_schedules TIER full SANITIZED SINGLE_THREADED)

add_executable(klamm-sim-disk main.cc)
klamm_harness_settings(klamm-sim-disk)
target_link_libraries(klamm-sim-disk PRIVATE klamm_sim_disk)
klamm_test(sim.disk TIER full TARGETS klamm-sim-disk COMMAND klamm-sim-disk --runs 100)
