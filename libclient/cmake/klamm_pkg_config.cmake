include(GNUInstallDirs)

# klamm_pkg_config(NAME DESCRIPTION REQUIRES_PRIVATE LIBS_PRIVATE): generates NAME.pc for -lNAME. Its paths are relative to the
# file, so the prefix is relocatable. If CMAKE_INSTALL_LIBDIR is absolute, the prefix is written out instead.
#
# A linker prefers the shared library if a folder has both kinds. So --static must first name klamm-static, which has only links to the
# archives. But pkg-config prints Libs.private after Libs. The usual flags are therefore in NAME-link.pc, which it prints after both.
function(klamm_pkg_config name description requires_private libs_private)
  set(prefix ${CMAKE_INSTALL_PREFIX})
  if(NOT IS_ABSOLUTE "${CMAKE_INSTALL_LIBDIR}")
    set(up /prefix)
    cmake_path(RELATIVE_PATH up BASE_DIRECTORY /prefix/${CMAKE_INSTALL_LIBDIR}/pkgconfig)
    set(prefix "\${pcfiledir}/${up}")
  endif()
  foreach(folder libdir includedir)
    string(TOUPPER ${folder} variable)
    set(${folder} "\${prefix}")
    cmake_path(APPEND ${folder} "${CMAKE_INSTALL_${variable}}")  # an absolute path replaces the prefix
  endforeach()
  set(rpath "")
  if(APPLE)  # macOS has no directory that it searches by default
    set(rpath " -Wl,-rpath,\${libdir}")
  endif()
  foreach(suffix .pc -link.pc)
    configure_file(${PROJECT_SOURCE_DIR}/packaging/klamm${suffix}.in ${CMAKE_CURRENT_BINARY_DIR}/${name}${suffix} @ONLY)
    install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${name}${suffix} DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
  endforeach()
endfunction()

# klamm_link_flags(VARIABLE NAMES...): the linker flags of these libraries of klamm_libraries.cmake, for Libs.private. They are not
# named in Requires.private, because pkg-config would then need their files for the shared libraries too.
function(klamm_link_flags variable)
  set(flags "")
  find_package(PkgConfig QUIET)
  foreach(name ${ARGN})
    klamm_read_library(${name})
    if(PKG_CONFIG_FOUND AND NOT CMAKE_CROSSCOMPILING)  # it would describe the host
      pkg_check_modules(${prefix}_PC QUIET ${lib_PKG_CONFIG})
    endif()
    if(${prefix}_PC_FOUND)
      list(APPEND flags ${${prefix}_PC_STATIC_LDFLAGS})
    elseif(name STREQUAL "openssl")
      list(APPEND flags -lssl -lcrypto)
    elseif(lib_LIBRARY)
      list(APPEND flags -l${lib_LIBRARY})
    endif()
  endforeach()
  list(TRANSFORM CMAKE_CXX_IMPLICIT_LINK_DIRECTORIES PREPEND -L OUTPUT_VARIABLE implicit)
  list(REMOVE_ITEM flags -L/usr/lib ${implicit})
  list(JOIN flags " " flags)
  set(${variable} "${flags}" PARENT_SCOPE)
endfunction()
