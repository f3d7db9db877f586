# Tests of the Python package. They run with pytest on the package in the build tree.
macro(klamm_pytest_options file)
  set(pytest_options NEEDS pytest TARGETS klamm-python klamm-cli klamm-broker
      COMMAND ${CMAKE_COMMAND} -E env --modify PYTHONPATH=path_list_prepend:${CMAKE_BINARY_DIR}/python
              ${PROJECT_SOURCE_DIR}/build/peers/pytest/bin/python3 -m pytest -q -p no:cacheprovider ${CMAKE_CURRENT_SOURCE_DIR}/${file})
endmacro()

# klamm_pytest(NAME options of klamm_test...): the suite integration.bindings.python.NAME, from test_NAME.py.
function(klamm_pytest name)
  klamm_pytest_options(test_${name}.py)
  klamm_test(integration.bindings.python.${name} TIER full ${ARGN} ${pytest_options})
endfunction()

# klamm_pytest_on_both(NAME options...): its variants .klamm and .kafka. KLAMM_TEST_CLUSTER names the broker.
function(klamm_pytest_on_both name)
  klamm_pytest_options(test_${name}.py)
  klamm_test(integration.bindings.python.${name}.klamm TIER full ENVIRONMENT KLAMM_TEST_CLUSTER=klamm ${ARGN} ${pytest_options})
  klamm_on_kafka(integration.bindings.python.${name} kafka ${ARGN} ${pytest_options})
endfunction()

klamm_pytest(login FEATURES CURL CJOSE GSSAPI NEEDS oidc kafka openssl kerberos TARGETS klamm-test-certificates)
klamm_pytest(admin)
klamm_pytest_options(test_admin.py)  # starts its own Kafka, because the shared one has no authorizer
klamm_test(integration.bindings.python.admin.kafka TIER full TIMEOUT 600 NEEDS kafka ENVIRONMENT KLAMM_TEST_CLUSTER=kafka
           PROPERTIES RESOURCE_LOCK private_kafka ${pytest_options})
klamm_pytest(config TARGETS klamm-test-certificates)
klamm_pytest(serdes FEATURES PROTOC)
klamm_pytest(serdes_registry TARGETS klamm-test-certificates)
klamm_pytest(generated)
klamm_pytest(loops)
klamm_pytest(interface)
klamm_pytest(texts)
klamm_pytest(kit)
klamm_pytest(plugin)
klamm_pytest(explore)
klamm_pytest(start_positions)
foreach(name producer consumer aio delivery serializers parallel process metrics reading share transform)
  klamm_pytest(${name})
endforeach()
klamm_pytest(arguments)
klamm_pytest_options(test_otel.py)  # only this Python has OpenTelemetry, so the other tests show that it is optional
list(TRANSFORM pytest_options REPLACE /peers/pytest/ /peers/otel-python/)
klamm_test(integration.bindings.python.otel TIER full NEEDS otelpython ${pytest_options})
klamm_pytest_on_both(interop NEEDS kafka)
