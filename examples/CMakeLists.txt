# Each example is one program that uses only the public headers. The tests of docs/guide/examples.md and
# transactions.md run all of them except the demo.
add_executable(klamm-demo demo/demo.cc)
klamm_compile_settings(klamm-demo)
target_link_libraries(klamm-demo PRIVATE klamm_producer klamm_consumer)  # ./dev demo need not build the admin client

set(examples simple-producer simple-consumer commit-patterns sqlite-offsets graceful-shutdown worker-pool exactly-once)
if(KLAMM_BUILD_BROKER AND KLAMM_BUILD_TESTS)
  list(APPEND examples embedded-test)
endif()
add_custom_target(example_programs)
foreach(example ${examples})
  add_subdirectory(${example})
  klamm_compile_settings(${example})
  add_dependencies(example_programs ${example})
endforeach()
if(KLAMM_BUILD_BINDINGS)
  foreach(example c-producer c-consumer)
    add_subdirectory(${example})
    target_compile_options(${example} PRIVATE -Wall -Wextra -Wpedantic)
    add_dependencies(example_programs ${example})
  endforeach()
endif()
