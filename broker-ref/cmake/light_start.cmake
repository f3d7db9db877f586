# A link option that makes klamm-broker start faster and use less memory, where the toolchain supports it.
if(NOT LINUX)
  return()
endif()

# Shrinks the table of relocations from 400 KB to 6 KB. An older loader would ignore the packed ones.
include(CheckCXXSourceCompiles)
block()
  set(CMAKE_REQUIRED_QUIET ON)
  set(CMAKE_REQUIRED_LINK_OPTIONS LINKER:-z,pack-relative-relocs LINKER:--fatal-warnings)
  set(CMAKE_TRY_COMPILE_TARGET_TYPE EXECUTABLE)  # a toolchain file may turn off linking in checks
  check_cxx_source_compiles("#include <stdlib.h>\n#if __GLIBC__ * 100 + __GLIBC_MINOR__ >= 236\nint main() {}\n#endif" KLAMM_PACKS_RELOCATIONS)
  if(KLAMM_PACKS_RELOCATIONS)
    target_link_options(klamm-broker PRIVATE LINKER:-z,pack-relative-relocs)
  endif()
endblock()
