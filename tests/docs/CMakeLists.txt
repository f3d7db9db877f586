# Every code block of README.md, the tutorials and docs/guide is compiled and run; pages.py describes the rules.
if(NOT (KLAMM_BUILD_BROKER AND KLAMM_BUILD_TOOLS AND KLAMM_BUILD_BINDINGS))
  return()
endif()

set(pages ${CMAKE_CURRENT_SOURCE_DIR})
set(sources ${CMAKE_CURRENT_BINARY_DIR}/sources)
file(GLOB guides CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/docs/guide/*.md ${PROJECT_SOURCE_DIR}/docs/tutorial*.md)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/README.md ${guides} ${pages}/extract.py ${pages}/pages.py)
execute_process(COMMAND ${python} ${pages}/extract.py ${sources} COMMAND_ERROR_IS_FATAL ANY)
execute_process(COMMAND ${python} ${pages}/extract.py --list OUTPUT_VARIABLE listed COMMAND_ERROR_IS_FATAL ANY)
string(REGEX MATCHALL "[^\n]+" listed "${listed}")

# What a page's commands use besides its own blocks, klamm and klamm-broker.
set(options_tutorial REQUIRES installed ENVIRONMENT CMAKE_PREFIX_PATH=${CMAKE_BINARY_DIR}/package/prefix CXX=${user_compiler})
set(options_guide_librdkafka-tests ${options_tutorial} FEATURES RDKAFKA)
set(options_guide_tls NEEDS openssl)
set(options_guide_metrics NEEDS prometheus)
set(options_guide_registry NEEDS curl)
set(options_guide_c klamm-c)
set(options_guide_quick NEEDS jq FEATURES CURL)
set(options_guide_examples example_programs NEEDS curl FEATURES SQLITE)
set(options_guide_schemas evolving-schema FEATURES CURL)
set(options_guide_tracing NEEDS otelpython FEATURES OPENTELEMETRY)
set(options_guide_transactions exactly-once)
set(options_guide_ci NEEDS curl franz kafkajs)
set(options_guide_fixtures NEEDS kafka junit franz vitest)
set(options_guide_explore-recipes NEEDS kafka junit franz kafkajs)

set(programs "")
foreach(line ${listed})  # the pages come last
  separate_arguments(words UNIX_COMMAND "${line}")
  list(GET words 0 kind)
  list(GET words 1 name)
  if(kind STREQUAL "page")
    list(GET words 2 page)
    set(targets ${programs})
    list(FILTER targets INCLUDE REGEX "^docs_${name}(_[0-9]+)?$")
    if("python" IN_LIST words)
      list(APPEND options_${name} TARGETS klamm-python NEEDS pytest)
    endif()
    klamm_test(docs.${name} TIER full TARGETS programs ${targets} ${options_${name}} TIMEOUT 600 ENVIRONMENT KLAMM_C_LIBRARY=$<TARGET_FILE:klamm-c>
               COMMAND ${python} ${pages}/run.py ${page} --programs ${CMAKE_BINARY_DIR}/docs)
    continue()
  endif()
  list(APPEND programs docs_${name})
  if(kind STREQUAL "c")
    add_executable(docs_${name} ${sources}/${name}.c)
    set_target_properties(docs_${name} PROPERTIES C_STANDARD 99 C_EXTENSIONS OFF RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/docs)
    target_compile_options(docs_${name} PRIVATE -Wall -Wextra -Wpedantic -Werror)
    target_link_libraries(docs_${name} PRIVATE klamm::c)
    continue()
  endif()
  add_executable(docs_${name} ${sources}/${name}.cc)
  klamm_compile_settings(docs_${name})
  target_compile_options(docs_${name} PRIVATE ${compile_quickly})
  target_compile_options(docs_${name} PRIVATE -Wno-unused)  # snippets often leave their results unused
  target_link_libraries(docs_${name} PRIVATE klamm::serdes klamm::broker klamm::registry)
  if(name MATCHES "^guide_tracing")
    klamm_use_opentelemetry(docs_${name})
  endif()
  if(kind STREQUAL "test")
    target_link_libraries(docs_${name} PRIVATE GTest::gtest GTest::gtest_main)
  endif()
  set_target_properties(docs_${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/docs)
endforeach()
klamm_use_application_asio(docs_guide_event-loops)

klamm_test(docs.pages TIER full COMMAND ${python} ${pages}/test_pages.py)
klamm_test(docs.fixtures.broken TIER full TARGETS programs ${options_guide_fixtures} TIMEOUT 600 COMMAND ${python} ${pages}/test_fixtures.py)

# The configuration tables must match the code.
add_executable(klamm-config-tables config_tables.cc)
klamm_compile_settings(klamm-config-tables)
target_link_libraries(klamm-config-tables PRIVATE klamm_client klamm_config)
klamm_test(docs.config_tables TIER full TARGETS klamm-config-tables COMMAND klamm-config-tables --check ${PROJECT_SOURCE_DIR}/docs/config)

klamm_test_program(byte_formats . klamm_consumer klamm_coordinator klamm_log)
klamm_cases(docs.formats PROGRAM byte_formats TIER full SANITIZED)

klamm_test(docs.site TIER full TARGETS programs klamm-python NEEDS sphinx chromium TIMEOUT 1500 PROPERTIES COST 100
           COMMAND ${python} ${pages}/test_site.py)

if(KLAMM_BUILD_EXAMPLES)
  klamm_test(docs.embedded-test TIER full TARGETS embedded-test COMMAND embedded-test)
  klamm_test(docs.services TIER full TARGETS programs order-service klamm-python TIMEOUT 600
             COMMAND ${CMAKE_COMMAND} -E env --modify PYTHONPATH=path_list_prepend:${CMAKE_BINARY_DIR}/python ${python} ${pages}/test_services.py)
  klamm_test(docs.postgres_sink TIER full FEATURES POSTGRES NEEDS postgres TARGETS programs postgres-sink klamm-python TIMEOUT 600
             COMMAND ${CMAKE_COMMAND} -E env --modify PYTHONPATH=path_list_prepend:${CMAKE_BINARY_DIR}/python ${python} ${pages}/test_postgres_sink.py)
  klamm_test(docs.librdkafka-test TIER quick FEATURES RDKAFKA TARGETS librdkafka-test COMMAND librdkafka-test)
  # CTest ignores the exit code of a test that has an expected output, so the shell prints it.
  klamm_test(docs.demo TIER full TARGETS klamm-demo
             COMMAND sh -c [["$0" "$1" && echo "exit code 0"]] $<TARGET_FILE:klamm-demo> ${PROJECT_SOURCE_DIR}/LICENSE
             PROPERTIES PASS_REGULAR_EXPRESSION "Killed  node [1-3].* pause of [0-9,]+ ms.* all [0-9]+ records arrived once and in order.*exit code 0")
  klamm_test(docs.demo_ui TIER full TARGETS klamm-demo programs COMMAND ${python} ${pages}/test_demo_ui.py)
endif()
