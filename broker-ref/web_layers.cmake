# The layers that both the broker and the tools use, so they are built for either.
block()
  set(src ${CMAKE_CURRENT_LIST_DIR}/src)
  klamm_layer(klamm_http_server ${src}/http_server INCLUDES ${src} DEPENDS klamm_base PRIVATE klamm_net klamm_dep::beast)
  klamm_optimize_less(klamm_http_server)
  klamm_rename(klamm_http_server boost)
  # Boost includes these headers through macros, so the renaming changes their paths too. Boost 1.83 needs only the first.
  foreach(header config/user.hpp preprocessor/iteration/detail/iter/forward1.hpp utility/detail/result_of_iterate.hpp)
    file(CONFIGURE OUTPUT renamed/klamm_boost/${header} CONTENT "#include <boost/${header}>\n")
  endforeach()
  target_include_directories(klamm_http_server SYSTEM PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/renamed)
  target_compile_definitions(klamm_http_server PRIVATE BOOST_DISABLE_ASSERTS)  # in 1.74, a valid last chunk that arrives in pieces fails one

  klamm_layer(klamm_metrics ${src}/metrics INCLUDES ${src} DEPENDS klamm_base klamm_dep::prometheus)
endblock()
