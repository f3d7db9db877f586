# Finds one library. This file is installed, because programs that link the static libraries need the same search.
cmake_policy(VERSION 3.21...3.25)

# klamm_library(NAME TITLE DEBIAN_PACKAGES options...): describes a library. klamm_find tries the first four options in this order.
#   TARGETS names...    targets that a parent project or the package may define; the first that exists is used
#   PACKAGE name        a CMake package. FIND_MODULE name is one of CMake's own modules instead.
#   PKG_CONFIG name     a pkg-config module
#   HEADER file [LIBRARY name]  plain files. KLAMM_<NAME>_INCLUDE_DIR and KLAMM_<NAME>_LIBRARY name them, and skip the packages.
#   VERSION minimum     compared with the version of the package or module
#   TEST condition      the same minimum for plain files, as a preprocessor condition that follows HEADER
#   HEADERS_ONLY        the library is not linked, even if its package offers that
function(klamm_library name title)
  set_property(GLOBAL PROPERTY KLAMM_LIBRARY_${name} TITLE ${title} DEBIAN ${ARGN})
endfunction()

# Sets lib_TITLE, lib_TARGETS and so on, `prefix` for cache entries, and `chosen_include`. The latter is set if HEADER is in a prefix
# that the user named. Then a package of the system describes another copy, and must not be used.
macro(klamm_read_library name)
  get_property(description GLOBAL PROPERTY KLAMM_LIBRARY_${name})
  cmake_parse_arguments(lib HEADERS_ONLY "TITLE;DEBIAN;PACKAGE;FIND_MODULE;PKG_CONFIG;HEADER;LIBRARY;VERSION;TEST" TARGETS ${description})
  string(TOUPPER KLAMM_${name} prefix)
  set(chosen_include chosen_include-NOTFOUND)
  if(lib_HEADER)
    find_path(chosen_include ${lib_HEADER} NO_CACHE NO_CMAKE_SYSTEM_PATH NO_SYSTEM_ENVIRONMENT_PATH)
  endif()
endmacro()

# The klamm_try_* functions set `found`, `libraries`, `includes`, and `version` or `plain` in their caller.
function(klamm_try_targets)
  foreach(target ${lib_TARGETS})
    if(TARGET ${target})
      set(package ${lib_PACKAGE}${lib_FIND_MODULE})
      string(TOUPPER "${package}" upper)
      foreach(variable ${upper}_VERSION ${package}_VERSION)
        if("${${variable}}" MATCHES "^[0-9]")  # a parent may keep a Git tag there
          set(version ${${variable}} PARENT_SCOPE)
        endif()
      endforeach()
      set(found TRUE PARENT_SCOPE)
      set(libraries ${target} PARENT_SCOPE)
      set(includes $<TARGET_PROPERTY:${target},INTERFACE_INCLUDE_DIRECTORIES> PARENT_SCOPE)
      return()
    endif()
  endforeach()
endfunction()

function(klamm_try_pkg_config)
  if(NOT lib_PKG_CONFIG OR (CMAKE_CROSSCOMPILING AND NOT DEFINED ENV{PKG_CONFIG_LIBDIR}))  # it would describe the host
    return()
  endif()
  find_package(PkgConfig QUIET)
  if(PKG_CONFIG_FOUND)
    pkg_check_modules(${prefix}_PC QUIET IMPORTED_TARGET ${lib_PKG_CONFIG})
  endif()
  if(NOT ${prefix}_PC_FOUND)
    return()
  endif()
  if(chosen_include)
    file(REAL_PATH "${chosen_include}" chosen)
    file(REAL_PATH "${${prefix}_PC_INCLUDEDIR}" described)
    cmake_path(IS_PREFIX chosen "${described}" same_copy)
    if(NOT same_copy)
      return()
    endif()
  endif()
  set(definitions ${${prefix}_PC_CFLAGS_OTHER})
  list(FILTER definitions INCLUDE REGEX "^-D")  # other options, such as -pthread, would disable the precompiled headers
  set_property(TARGET PkgConfig::${prefix}_PC PROPERTY INTERFACE_COMPILE_OPTIONS ${definitions})
  set(found TRUE PARENT_SCOPE)
  set(libraries PkgConfig::${prefix}_PC PARENT_SCOPE)
  set(includes "${${prefix}_PC_INCLUDE_DIRS}" PARENT_SCOPE)
  set(version "${${prefix}_PC_VERSION}" PARENT_SCOPE)
endfunction()

function(klamm_try_files)
  if(NOT lib_HEADER)
    return()
  endif()
  find_path(${prefix}_INCLUDE_DIR ${lib_HEADER} NO_CACHE)
  if(lib_LIBRARY)
    find_library(${prefix}_LIBRARY ${lib_LIBRARY} NO_CACHE)
  endif()
  if(EXISTS "${${prefix}_INCLUDE_DIR}/${lib_HEADER}" AND (NOT lib_LIBRARY OR EXISTS "${${prefix}_LIBRARY}"))
    set(found TRUE PARENT_SCOPE)
    set(libraries "${${prefix}_LIBRARY}" PARENT_SCOPE)
    set(includes ${${prefix}_INCLUDE_DIR} PARENT_SCOPE)
    set(plain TRUE PARENT_SCOPE)
  endif()
endfunction()

# Sets `found` to whether the compiler accepts the header. A compiler with its own sysroot does not see all that CMake finds.
function(klamm_check_header)
  set(source "#include <${lib_HEADER}>\n")
  if(lib_TEST)
    string(APPEND source "#if !(${lib_TEST})\n#error too old\n#endif\n")
  endif()
  string(SHA1 key "${source};${includes};${libraries}")
  if(key STREQUAL "${${prefix}_CHECKED}")
    return()
  endif()
  set(file ${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/${prefix}.cc)
  file(WRITE ${file} "${source}")
  list(FILTER includes EXCLUDE REGEX "^[$]<")  # the target in `libraries` has these
  set(CMAKE_TRY_COMPILE_TARGET_TYPE STATIC_LIBRARY)
  try_compile(${prefix}_COMPILES ${CMAKE_CURRENT_BINARY_DIR} ${file} CXX_STANDARD 20 CMAKE_FLAGS "-DINCLUDE_DIRECTORIES=${includes}"
              LINK_LIBRARIES ${libraries} ${klamm_check_libraries})
  if(${prefix}_COMPILES)  # a failure is tried again, because the user may have installed something
    set(${prefix}_CHECKED ${key} CACHE INTERNAL "")
  endif()
  set(found ${${prefix}_COMPILES} PARENT_SCOPE)
endfunction()

# klamm_define(NAME INCLUDES LIBRARIES): defines the target klamm_dep::NAME.
function(klamm_define name includes libraries)
  add_library(klamm_dep::${name} INTERFACE IMPORTED)
  set_target_properties(klamm_dep::${name} PROPERTIES INTERFACE_INCLUDE_DIRECTORIES "${includes}" INTERFACE_LINK_LIBRARIES "${libraries}")
endfunction()

# klamm_find(NAME [CHECK]): defines klamm_dep::NAME if the library is there. CHECK also compiles its header.
# Sets klamm_version_found, and klamm_parent_target if the library's target existed before.
function(klamm_find name)
  if(TARGET klamm_dep::${name})
    return()
  endif()
  klamm_read_library(${name})
  foreach(variable found libraries includes version plain)
    set(${variable} "")
  endforeach()
  klamm_try_targets()
  set(klamm_parent_target "${libraries}" PARENT_SCOPE)
  set(check "")
  if(NOT found)  # a parent's target may not be built yet, so it cannot be checked
    set(check ${ARGN})
  endif()
  if(NOT found AND NOT ${prefix}_INCLUDE_DIR)
    if(lib_FIND_MODULE)
      find_package(${lib_FIND_MODULE} QUIET)
    elseif(lib_PACKAGE AND chosen_include)
      find_package(${lib_PACKAGE} QUIET CONFIG NO_CMAKE_SYSTEM_PATH NO_SYSTEM_ENVIRONMENT_PATH)
    elseif(lib_PACKAGE)
      find_package(${lib_PACKAGE} QUIET CONFIG)
    endif()
    klamm_try_targets()
    if(NOT found)
      klamm_try_pkg_config()
    endif()
  endif()
  if(NOT found)
    klamm_try_files()
    set(check ${check} ${lib_TEST})
  endif()
  set(klamm_version_found "${version}" PARENT_SCOPE)
  if(version AND lib_VERSION AND version VERSION_LESS lib_VERSION)
    unset(${prefix}_PC_FOUND CACHE)  # the next run asks pkg-config again
    return()
  endif()
  if(found AND check AND CMAKE_CXX_COMPILER_LOADED)  # a project in C only links the library
    klamm_check_header()
  endif()
  if(NOT found)
    return()
  elseif(lib_HEADERS_ONLY)
    set(libraries "")
  endif()
  if(plain)  # only now, so that files which are too old do not hide newer ones from the next run
    set(${prefix}_INCLUDE_DIR ${includes} CACHE PATH "The directory that contains ${lib_HEADER}")
    if(libraries)
      set(${prefix}_LIBRARY ${libraries} CACHE FILEPATH "The library of ${lib_TITLE}")
    endif()
  endif()
  klamm_define(${name} "${includes}" "${libraries}")
endfunction()
