# The native files that `pip install .` adds to the Python package. They use the system's shared libraries.
if(NOT TARGET klamm-python)
  message(FATAL_ERROR "Klamm cannot find the headers of Python 3.15 or later.")
endif()
set_property(TARGET klamm-c PROPERTY VERSION)  # a wheel cannot hold links
if(APPLE)
  set_property(TARGET klamm-python PROPERTY INSTALL_RPATH @loader_path/lib)
else()
  set_property(TARGET klamm-python PROPERTY INSTALL_RPATH $ORIGIN/lib)
endif()
install(TARGETS klamm-python LIBRARY DESTINATION klamm)
install(FILES ${PROJECT_BINARY_DIR}/python/klamm/_c.py ${PROJECT_BINARY_DIR}/python/klamm/_constants.py DESTINATION klamm)
install(TARGETS klamm-c LIBRARY DESTINATION klamm/lib NAMELINK_SKIP)
install(TARGETS klamm-cli klamm-broker RUNTIME DESTINATION klamm/bin)
