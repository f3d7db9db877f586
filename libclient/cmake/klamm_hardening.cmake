# Hardens the optimized builds with a stack protector, fortified calls and full RELRO. A parent project keeps its own flags, and the
# sanitizers cannot see into fortified calls.
if(NOT PROJECT_IS_TOP_LEVEL OR NOT sanitizers EQUAL -1)
  return()
endif()

# klamm_compiler_defines(RESULT MACROS...): says whether the compiler or the user's flags define one of MACROS when they optimize.
function(klamm_compiler_defines result)
  list(JOIN ARGN " && !defined " others)
  set(CMAKE_TRY_COMPILE_CONFIGURATION ${CMAKE_BUILD_TYPE})
  set(CMAKE_TRY_COMPILE_TARGET_TYPE STATIC_LIBRARY)
  try_compile(is_defined SOURCE_FROM_CONTENT defines.cc "#if !defined ${others}\n#error\n#endif\n" NO_CACHE COMPILE_DEFINITIONS -O2)
  set(${result} ${is_defined} PARENT_SCOPE)
endfunction()

block()
  set(optimized $<CONFIG:Release,RelWithDebInfo,MinSizeRel>)

  # Many distributions turn these on themselves. Ours would then replace a stronger level, or cause a warning.
  klamm_compiler_defines(is_protected __SSP_STRONG__ __SSP_ALL__)
  if(NOT is_protected)
    add_compile_options($<${optimized}:-fstack-protector-strong>)
  endif()
  klamm_compiler_defines(is_fortified _FORTIFY_SOURCE)
  if(NOT is_fortified)
    add_compile_options($<${optimized}:-D_FORTIFY_SOURCE=2>)
  endif()

  if(NOT APPLE)  # its linker has no -z
    add_link_options("$<${optimized}:LINKER:-z,relro,-z,now>")
  endif()
endblock()
