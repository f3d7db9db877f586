# The layers that both the broker and the tools use, so they are built for either.
block()
  set(src ${CMAKE_CURRENT_LIST_DIR}/src)
  klamm_layer(klamm_http ${src}/http INCLUDES ${src} DEPENDS klamm_base PRIVATE klamm_net klamm_security klamm_dep::beast)
  klamm_optimize_less(klamm_http)
  klamm_rename(klamm_http boost)
  # The renaming would change the path of the user's configuration. Boost 1.74 has an assertion that a valid request can fail.
  target_compile_definitions(klamm_http PRIVATE BOOST_NO_USER_CONFIG BOOST_DISABLE_ASSERTS)

  klamm_layer(klamm_exposition ${src}/exposition INCLUDES ${src} DEPENDS klamm_base klamm_dep::prometheus)
endblock()
