# The linker options that differ between ELF systems and macOS.

if(APPLE)
  set(CMAKE_LINK_LIBRARY_USING_KLAMM_HIDDEN "LINKER:-load_hidden,<LIB_ITEM>")
  set(CMAKE_LINK_LIBRARY_USING_KLAMM_HIDDEN_SUPPORTED TRUE)
endif()

# klamm_drop_unused_libraries(TARGET): leaves out the shared libraries that TARGET does not call. Each adds to the start time.
function(klamm_drop_unused_libraries target)
  if(APPLE)
    target_link_options(${target} PRIVATE LINKER:-dead_strip_dylibs)
  else()
    target_link_options(${target} PRIVATE LINKER:--as-needed)
  endif()
endfunction()

# klamm_apple_exports(MAP OUTPUT): translates a version script for Apple's linker, which matches mangled names. It reads prefixes
# such as `klamm_*` and `klamm::broker::Embedded::*`. A scope includes its type information, vtables and static variables.
function(klamm_apple_exports map output)
  file(STRINGS ${map} entries REGEX "^ +[A-Za-z0-9_:]+[*];")
  set(patterns "")
  foreach(entry ${entries})
    string(REGEX MATCHALL "[A-Za-z0-9_]+" names ${entry})
    if(entry MATCHES "::")
      set(scope "")
      foreach(name ${names})
        string(LENGTH ${name} length)
        string(APPEND scope ${length}${name})
      endforeach()
      foreach(kind N NK NR NKR NO NKO ZN ZNK GVN GVZN GVZNK TIN TSN TVN)
        string(APPEND patterns "__Z${kind}${scope}*\n")
      endforeach()
    else()
      string(APPEND patterns "_${names}*\n")
    endif()
  endforeach()
  file(CONFIGURE OUTPUT ${output} CONTENT "${patterns}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${map})
endfunction()

# klamm_limit_exports(TARGET MAP [ARCHIVES...]): the shared library exports only the symbols that the version script MAP names, and
# none from a static library. ARCHIVES are the static libraries whose symbols MAP could match.
#
# The library is never unloaded, because an abandoned name lookup keeps running its code until the resolver returns. macOS needs no
# option for that: it never unloads a library that has thread-local variables.
function(klamm_limit_exports target map)
  klamm_drop_unused_libraries(${target})
  if(APPLE)
    set(exports ${CMAKE_CURRENT_BINARY_DIR}/${target}.exports)
    klamm_apple_exports(${map} ${exports})
    # Without -w, the linker warns about every hidden symbol that a pattern matches.
    target_link_options(${target} PRIVATE LINKER:-exported_symbols_list,${exports} LINKER:-w)
    set_property(TARGET ${target} PROPERTY LINK_DEPENDS ${exports})
    foreach(archive ${ARGN})
      set_property(TARGET ${target} PROPERTY LINK_LIBRARY_OVERRIDE_${archive} KLAMM_HIDDEN)
    endforeach()
  else()
    target_link_options(${target} PRIVATE LINKER:--version-script=${map} LINKER:--exclude-libs,ALL LINKER:-z,nodelete)
    set_property(TARGET ${target} PROPERTY LINK_DEPENDS ${map})
    # A sanitizer's runtime is linked into the program, and a parent project has many ways to turn one on.
    if(PROJECT_IS_TOP_LEVEL AND sanitizers EQUAL -1)
      target_link_options(${target} PRIVATE LINKER:--no-undefined)
    endif()
  endif()
endfunction()
