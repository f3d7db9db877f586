# The Python package. The target klamm-python assembles it from links in <build>/python, which works as PYTHONPATH.
if(NOT KLAMM_HAS_PYTHON)
  return()
endif()

set(package ${PROJECT_BINARY_DIR}/python/klamm)
file(GLOB sources CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/src/*.c)
add_library(klamm-python MODULE EXCLUDE_FROM_ALL ${sources})
target_compile_definitions(klamm-python PRIVATE Py_LIMITED_API=0x030F0000)
target_compile_options(klamm-python PRIVATE -Wall -Wextra $<$<NOT:$<PLATFORM_ID:Darwin>>:-fno-plt>)
target_link_libraries(klamm-python PRIVATE klamm-c klamm_dep::python Threads::Threads)
set_target_properties(klamm-python PROPERTIES C_STANDARD 23 C_STANDARD_REQUIRED ON C_VISIBILITY_PRESET hidden
                                              OUTPUT_NAME _native PREFIX "" SUFFIX .abi3.so LIBRARY_OUTPUT_DIRECTORY ${package})

file(GLOB headers CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/bindings/c/include/*.h)
set(generated ${package}/_c.py ${package}/_constants.py)
add_custom_command(OUTPUT ${generated} DEPENDS generate.py ${headers} VERBATIM
                   COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/generate.py ${package} ${headers})
target_sources(klamm-python PRIVATE ${generated})

file(GLOB_RECURSE modules CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/klamm klamm/*.py klamm/*.pyi klamm/py.typed)
file(GLOB_RECURSE stale ${package}/*.py ${package}/*.pyi)
list(REMOVE_ITEM stale ${generated})
file(REMOVE ${stale} ${package}/py.typed)
file(MAKE_DIRECTORY ${package}/bin ${package}/serdes)
foreach(module ${modules})
  file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR}/klamm/${module} ${package}/${module} SYMBOLIC)
endforeach()
if(CMAKE_RUNTIME_OUTPUT_DIRECTORY)
  foreach(program klamm klamm-broker)
    file(CREATE_LINK ${CMAKE_RUNTIME_OUTPUT_DIRECTORY}/${program} ${package}/bin/${program} SYMBOLIC)
  endforeach()
endif()
