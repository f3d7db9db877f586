# A header-only library is compiled into our objects as weak symbols. If a program links us statically and uses another version of
# that library, the linker mixes the two. So our copy gets other names. nlohmann-json already has a namespace per version.
# package.installed.symbols checks the result.

# klamm_rename(SCOPE NAMES...): compiles each NAME as klamm_NAME, in one target or, if SCOPE is DIRECTORY, in all of ours.
function(klamm_rename scope)
  list(TRANSFORM ARGN REPLACE ".+" "\\0=klamm_\\0" OUTPUT_VARIABLE definitions)
  if(scope STREQUAL "DIRECTORY")
    add_compile_definitions(${definitions})
  else()
    target_compile_definitions(${scope} PRIVATE ${definitions})
  endif()
endfunction()

klamm_rename(DIRECTORY asio tl)  # our private headers name these, and fmt
if(NOT KLAMM_LINK_FMT)
  klamm_rename(DIRECTORY fmt)
  add_compile_definitions(FMT_HEADER_ONLY=1)
endif()

# What Asio defines outside its namespace.
set(klamm_asio_globals asio_detail_posix_thread_function asio_signal_handler)
foreach(name alloc cont invoke)
  list(APPEND klamm_asio_globals asio_handler_${name}_helpers)
endforeach()
foreach(name prefer query require require_concept)
  list(APPEND klamm_asio_globals asio_${name}_fn)
endforeach()
foreach(name bulk_execute connect execute schedule set_done set_error set_value start submit)
  list(APPEND klamm_asio_globals asio_execution_${name}_fn)
endforeach()

# klamm_use_application_asio(TARGET): lets a test or example use Asio under its real name, as an application does.
function(klamm_use_application_asio target)
  target_link_libraries(${target} PRIVATE klamm_dep::asio)
  target_compile_options(${target} PRIVATE -Uasio)
  # Asio 1.22 does not detect Clang's coroutines.
  target_compile_definitions(${target} PRIVATE ASIO_HAS_CO_AWAIT=1 ASIO_HAS_STD_COROUTINE=1)
endfunction()
