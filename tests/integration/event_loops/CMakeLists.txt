# The same tests of <klamm/asio.h> with Asio and with Boost.Asio. ../bindings tests libuv.
add_executable(asio_tests asio_test.cc)
add_executable(boost_asio_tests EXCLUDE_FROM_ALL asio_test.cc)  # building it downloads Boost
foreach(program asio_tests boost_asio_tests)
  klamm_compile_settings(${program})
  klamm_use_application_asio(${program})
  target_compile_options(${program} PRIVATE -O0)
  target_link_libraries(${program} PRIVATE klamm::klamm klamm::broker GTest::gtest GTest::gtest_main)
endforeach()

add_custom_target(boost_headers COMMAND ${CMAKE_COMMAND} -E env PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support/python
                                        ${python} -m klammtest.peers boost)
add_dependencies(boost_asio_tests boost_headers)
target_include_directories(boost_asio_tests SYSTEM PRIVATE ${PROJECT_SOURCE_DIR}/build/peers/boost/usr/include)
target_compile_definitions(boost_asio_tests PRIVATE KLAMM_USE_BOOST_ASIO)

klamm_test(event_loops.asio TIER full SANITIZED TARGETS asio_tests COMMAND asio_tests)
klamm_test(event_loops.boost_asio TIER full TARGETS boost_asio_tests COMMAND boost_asio_tests)
