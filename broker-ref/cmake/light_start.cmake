# Link options that make klamm-broker start faster and use less memory. Each applies only where the toolchain supports it.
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

# Loads a shared OpenSSL on first use. The stubs define its functions, so the linker drops the library.
if(NOT (PROJECT_IS_TOP_LEVEL AND OPENSSL_SSL_LIBRARY AND CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|aarch64)$" AND CMAKE_SIZEOF_VOID_P EQUAL 8))
  return()
endif()
block()
  file(REAL_PATH ${OPENSSL_SSL_LIBRARY} ssl)
  if(ssl MATCHES "/libssl[.]so[.][0-9.]+$")
    set(generator ${CMAKE_CURRENT_LIST_DIR}/openssl_stubs.py)
    set(stubs ${CMAKE_CURRENT_BINARY_DIR}/openssl_stubs.cc)
    add_custom_command(OUTPUT ${stubs} DEPENDS ${generator} klamm_net klamm_security klamm_authentication VERBATIM
                       COMMAND ${Python3_EXECUTABLE} ${generator} ${stubs} ${CMAKE_NM} ${ssl} ${OPENSSL_CRYPTO_LIBRARY}
                               $<TARGET_FILE:klamm_net> $<TARGET_FILE:klamm_security> $<TARGET_FILE:klamm_authentication>)
    target_sources(klamm-broker PRIVATE ${stubs} ${src}/program/openssl_loader.cc)
    # Link-time optimization cannot see what assembly defines or uses.
    set_property(SOURCE ${stubs} ${src}/program/openssl_loader.cc PROPERTY COMPILE_OPTIONS -fno-lto)
    set_property(TARGET klamm-broker PROPERTY KLAMM_LOADS_OPENSSL TRUE)
  endif()
endblock()
