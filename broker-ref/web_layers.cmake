# The layers that both the broker and the tools use, so they are built for either.
block()
  set(src ${CMAKE_CURRENT_LIST_DIR}/src)
  klamm_layer(klamm_http ${src}/http INCLUDES ${src} DEPENDS klamm_base PRIVATE klamm_dep::httplib)
  klamm_optimize_less(klamm_http)
  get_target_property(httplib klamm_dep::httplib INTERFACE_LINK_LIBRARIES)
  if(httplib STREQUAL "httplib::httplib")
    get_target_property(httplib_type httplib::httplib TYPE)
  endif()
  if(NOT httplib OR httplib_type STREQUAL "INTERFACE_LIBRARY")  # header-only
    klamm_rename(klamm_http httplib)
  endif()

  klamm_layer(klamm_exposition ${src}/exposition INCLUDES ${src} DEPENDS klamm_base klamm_dep::prometheus)
endblock()
