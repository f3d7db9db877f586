# Tests the library from strict, warning-free C, and checks what it exports.
set(header ${PROJECT_SOURCE_DIR}/bindings/c/include/klamm.h)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${header})
execute_process(COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/header_example.py ${header}
                OUTPUT_VARIABLE example COMMAND_ERROR_IS_FATAL ANY)
file(CONFIGURE OUTPUT header_example.c CONTENT "${example}" @ONLY)

set(sources_c_client main.c check.c admin.c arguments.c producing.c consuming.c groups.c parallel.c share.c transactions.c)
set(sources_c_starved starved.c)
set(sources_c_header_example ${CMAKE_CURRENT_BINARY_DIR}/header_example.c)
foreach(program c_client c_starved c_header_example)
  add_executable(${program} ${sources_${program}})
  set_target_properties(${program} PROPERTIES C_EXTENSIONS OFF)
  target_compile_options(${program} PRIVATE -Wall -Wextra -Wpedantic -Werror)
  target_link_libraries(${program} PRIVATE klamm::c Threads::Threads)
endforeach()
set_property(TARGET c_header_example PROPERTY C_STANDARD 99)  # the oldest C that may include the header

set(here ${CMAKE_CURRENT_SOURCE_DIR})
klamm_test(integration.bindings.c.exports TIER full TARGETS klamm-c c_header_example
           COMMAND ${python} ${here}/check_exports.py $<TARGET_FILE:klamm-c>)
klamm_test(integration.bindings.c.starved TIER full TARGETS c_starved COMMAND c_starved)
# Loads the library at run time. Exports its symbols, because one of them overrides a libc function.
add_executable(c_unload unload.c)
set_target_properties(c_unload PROPERTIES C_EXTENSIONS OFF ENABLE_EXPORTS ON)
target_include_directories(c_unload PRIVATE ${PROJECT_SOURCE_DIR}/bindings/c/include)
target_link_libraries(c_unload PRIVATE ${CMAKE_DL_LIBS})
add_dependencies(c_unload klamm-c)
klamm_test(integration.bindings.c.unload TIER full TARGETS c_unload COMMAND c_unload $<TARGET_FILE:klamm-c>)
if(NOT KLAMM_BUILD_BROKER)
  return()
endif()

add_executable(c_libuv EXCLUDE_FROM_ALL libuv.c check.c)  # only this program needs libuv
target_compile_options(c_libuv PRIVATE -Wall -Wextra -Werror)
target_link_libraries(c_libuv PRIVATE klamm::c uv)
klamm_test(integration.bindings.c.libuv TIER full SANITIZED NEEDS libuv TARGETS klamm-broker c_libuv
           COMMAND ${python} ${here}/test_libuv.py)

set(test COMMAND ${python} ${here}/test_c.py TARGETS programs c_client)
klamm_test(integration.bindings.c.klamm TIER full SANITIZED ${test} ENVIRONMENT KLAMM_TEST_CLUSTER=klamm)
klamm_test(integration.bindings.c.klamm_tls TIER full ${test} klamm-test-certificates ENVIRONMENT KLAMM_TEST_CLUSTER=klamm_tls)
klamm_on_kafka(integration.bindings.c kafka ${test})
