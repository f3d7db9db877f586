# The layers that both the broker and the tools use, so they are built for either.
block()
  set(src ${CMAKE_CURRENT_LIST_DIR}/src)
  if(TARGET httplib::httplib)
    set(httplib httplib::httplib)
  else()
    set_source_files_properties(${src}/http/server.cc PROPERTIES COMPILE_OPTIONS "${KLAMM_HTTPLIB_CFLAGS_OTHER}" SKIP_PRECOMPILE_HEADERS ON)
    set(httplib PkgConfig::KLAMM_HTTPLIB)
  endif()
  klamm_layer(klamm_http ${src}/http INCLUDES ${src} DEPENDS klamm_base PRIVATE ${httplib})
  klamm_optimize_less(klamm_http)
  get_target_property(httplib_type ${httplib} TYPE)
  if(TARGET httplib::httplib AND httplib_type STREQUAL "INTERFACE_LIBRARY")  # header-only
    klamm_rename(klamm_http httplib)
  endif()

  klamm_layer(klamm_exposition ${src}/exposition INCLUDES ${src} DEPENDS klamm_base ${KLAMM_PROMETHEUS_TARGET})
endblock()
