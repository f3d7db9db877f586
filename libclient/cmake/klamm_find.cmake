# Finds one library. This file is installed, because programs that link the static libraries need the same search.
cmake_policy(VERSION 4.4)

# klamm_library(NAME TITLE DEBIAN_PACKAGES options...): describes a library. klamm_find tries the first three options in this order.
#   TARGETS names...    targets that a parent project or the package may define; the first that exists is used
#   PACKAGE name        for find_package
#   HEADER file [LIBRARY name]  plain files. KLAMM_<NAME>_INCLUDE_DIR and KLAMM_<NAME>_LIBRARY name them, and skip the package.
#   VERSION minimum     of the package
#   TEST condition      the same minimum for plain files, as a preprocessor condition that follows HEADER
#   HEADERS_ONLY        the library is not linked, even if its target offers that
#   PKG_CONFIG name     its module, whose flags our own pkg-config files repeat
function(klamm_library name title)
  set_property(GLOBAL PROPERTY KLAMM_LIBRARY_${name} TITLE ${title} DEBIAN ${ARGN})
endfunction()

# Sets lib_TITLE, lib_TARGETS and so on, and `prefix` for cache entries.
macro(klamm_read_library name)
  get_property(description GLOBAL PROPERTY KLAMM_LIBRARY_${name})
  cmake_parse_arguments(lib HEADERS_ONLY "TITLE;DEBIAN;PACKAGE;PKG_CONFIG;HEADER;LIBRARY;VERSION;TEST" TARGETS ${description})
  string(TOUPPER KLAMM_${name} prefix)
endmacro()

# klamm_define(NAME INCLUDES LIBRARIES): defines the target klamm_dep::NAME.
function(klamm_define name includes libraries)
  if(lib_HEADERS_ONLY)
    set(libraries "")
  endif()
  add_library(klamm_dep::${name} INTERFACE IMPORTED)
  set_target_properties(klamm_dep::${name} PROPERTIES INTERFACE_INCLUDE_DIRECTORIES "${includes}" INTERFACE_LINK_LIBRARIES "${libraries}")
endfunction()

function(klamm_define_from_target name)
  foreach(target ${lib_TARGETS})
    if(TARGET ${target} AND NOT TARGET klamm_dep::${name})
      klamm_define(${name} $<TARGET_PROPERTY:${target},INTERFACE_INCLUDE_DIRECTORIES> ${target})
    endif()
  endforeach()
endfunction()

# Says whether the compiler accepts the header in `folder`. A compiler with its own sysroot does not see all that CMake finds.
function(klamm_check_header result folder)
  if(lib_TEST AND CMAKE_CXX_COMPILER_LOADED)  # a project in C only links the library
    set(CMAKE_TRY_COMPILE_TARGET_TYPE STATIC_LIBRARY)
    try_compile(compiles SOURCE_FROM_CONTENT check.cc "#include <${lib_HEADER}>\n#if !(${lib_TEST})\n#error too old\n#endif\n" NO_CACHE
                CMAKE_FLAGS "-DINCLUDE_DIRECTORIES=${folder};${OPENSSL_INCLUDE_DIR}")  # cjose's headers include OpenSSL's
    set(${result} ${compiles} PARENT_SCOPE)
  endif()
endfunction()

# klamm_find(NAME): defines klamm_dep::NAME if the library is there.
function(klamm_find name)
  klamm_read_library(${name})
  klamm_define_from_target(${name})
  if(lib_PACKAGE AND NOT TARGET klamm_dep::${name} AND NOT ${prefix}_INCLUDE_DIR)
    # If the header is in a prefix that the user named, a package of the system describes another copy.
    set(only_named NO_CMAKE_SYSTEM_PATH NO_SYSTEM_ENVIRONMENT_PATH)
    find_file(klamm_named_header "${lib_HEADER}" NO_CACHE ${only_named})
    if(NOT lib_HEADER OR NOT klamm_named_header)
      set(only_named "")
    endif()
    find_package(${lib_PACKAGE} ${lib_VERSION} QUIET ${only_named})
    if(${lib_PACKAGE}_FOUND)
      klamm_define_from_target(${name})
    endif()
  endif()
  if(lib_HEADER AND NOT TARGET klamm_dep::${name})
    find_path(${prefix}_INCLUDE_DIR ${lib_HEADER} VALIDATOR klamm_check_header)
    if(lib_LIBRARY)
      find_library(${prefix}_LIBRARY ${lib_LIBRARY})
    endif()
    if(EXISTS "${${prefix}_INCLUDE_DIR}/${lib_HEADER}" AND (NOT lib_LIBRARY OR ${prefix}_LIBRARY))
      klamm_define(${name} ${${prefix}_INCLUDE_DIR} "${${prefix}_LIBRARY}")
    endif()
  endif()
endfunction()
