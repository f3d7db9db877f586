# Generates the protocol from schema/*.kdef: KLAMM_PROTOCOL_SOURCES and KLAMM_PROTOCOL_INCLUDE.
set(KLAMM_PROTOCOL_INCLUDE ${CMAKE_CURRENT_BINARY_DIR}/generated)

set(klamm_codegen ${PROJECT_SOURCE_DIR}/libclient/codegen)
set(klamm_schema ${PROJECT_SOURCE_DIR}/libclient/schema)
file(GLOB klamm_inputs CONFIGURE_DEPENDS ${klamm_schema}/*.kdef ${klamm_schema}/records/*.kdef ${klamm_codegen}/*.py)

# The files are generated at configure time, so that all targets and editors find the headers immediately. Changing a schema or
# the generator reruns CMake. Unchanged files keep their timestamps.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${klamm_inputs})
execute_process(COMMAND ${Python3_EXECUTABLE} -B ${klamm_codegen}/klamm_codegen.py ${klamm_schema} ${KLAMM_PROTOCOL_INCLUDE}
                COMMAND_ERROR_IS_FATAL ANY)
execute_process(COMMAND ${Python3_EXECUTABLE} -B ${klamm_codegen}/klamm_codegen.py --list ${klamm_schema} ${KLAMM_PROTOCOL_INCLUDE}
                OUTPUT_VARIABLE KLAMM_PROTOCOL_SOURCES COMMAND_ERROR_IS_FATAL ANY)
list(FILTER KLAMM_PROTOCOL_SOURCES INCLUDE REGEX "\\.cc$")
