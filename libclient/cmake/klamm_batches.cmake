# A compiler spends two to three seconds per source on the templates that our headers use, even if the headers are precompiled. A
# batch of sources pays that once. CMake's own unity builds are not used, because their absolute paths defeat ccache in a second clone.

set(klamm_unbatched_targets
    klamm_broker         # klamm-broker links only the objects that it needs
    package_headers      # each header must compile alone
    package_downstream)  # separate programs
set(klamm_unbatched_sources
    # These run per record, and batching changes inlining.
    "/consumer/fetch/fetched_partition.cc" "/log/validator.cc" "/producer/(network_producer|accumulator).cc" "/crc32c.cc"
    "/protocol/(decode|encode|frame).cc"
    # package.quiet allows these objects, by name, to use standard error or signals.
    "/base/check.cc" "/faults/http.cc"
    # These define main() or operator new.
    "/main.cc" "memory.cc" "/allocations.cc")

set(klamm_batch_list ${PROJECT_BINARY_DIR}/batches/sources.txt)  # the input of batches.py

# klamm_list_sources(TARGET): lists the sources to batch. A program with mutants replaces whole objects with its patched copies, so
# sources share a batch only if the same programs patch them.
function(klamm_list_sources target)
  get_target_property(sources ${target} SOURCES)
  get_target_property(directory ${target} SOURCE_DIR)
  list(FILTER sources INCLUDE REGEX "[.]cc$")
  list(JOIN klamm_unbatched_sources "|" unbatched)
  set(lines "")
  foreach(name ${sources})
    cmake_path(ABSOLUTE_PATH name BASE_DIRECTORY ${directory} NORMALIZE OUTPUT_VARIABLE source)
    foreach(property KLAMM_COPY_OF GENERATED COMPILE_OPTIONS COMPILE_DEFINITIONS)
      get_source_file_property(${property} ${source} TARGET_DIRECTORY ${target} ${property})
    endforeach()
    if(KLAMM_COPY_OF)
      set(original ${KLAMM_COPY_OF})
    elseif(GENERATED OR COMPILE_OPTIONS OR COMPILE_DEFINITIONS OR source MATCHES "(${unbatched})$")
      continue()
    else()
      set(original ${source})
    endif()
    get_property(programs GLOBAL PROPERTY KLAMM_PATCHED_${source})
    string(MAKE_C_IDENTIFIER "${programs}" group)
    string(APPEND lines "${target}\t${group}\t${name}\t${source}\t${original}\n")
  endforeach()
  file(APPEND ${klamm_batch_list} "${lines}")
endfunction()

# klamm_list_directory(DIRECTORY): does that for the targets in and below DIRECTORY.
function(klamm_list_directory directory)
  get_directory_property(targets DIRECTORY ${directory} BUILDSYSTEM_TARGETS)
  list(REMOVE_ITEM targets ${klamm_unbatched_targets})
  foreach(target ${targets})
    klamm_list_sources(${target})
  endforeach()
  get_directory_property(subdirectories DIRECTORY ${directory} SUBDIRECTORIES)
  foreach(subdirectory ${subdirectories})
    klamm_list_directory(${subdirectory})
  endforeach()
endfunction()

# klamm_use_batches(TARGET REMOVE sources... ADD batches...): batches.py prints the calls of this function.
function(klamm_use_batches target)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "REMOVE;ADD")
  get_target_property(sources ${target} SOURCES)
  list(REMOVE_ITEM sources ${arg_REMOVE})
  set_property(TARGET ${target} PROPERTY SOURCES ${arg_ADD} ${sources})
  target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR})
  target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)  # GCC takes the included sources for headers
endfunction()

# klamm_batch_project(): replaces the sources of all targets with batches.
function(klamm_batch_project)
  set(script ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/batches.py)
  file(WRITE ${klamm_batch_list} "")
  klamm_list_directory(${PROJECT_SOURCE_DIR})
  if(KLAMM_BATCH_EDITS)
    set(edits --edits)
  endif()
  execute_process(COMMAND ${Python3_EXECUTABLE} -B ${script} form ${PROJECT_BINARY_DIR} ${edits} OUTPUT_VARIABLE calls COMMAND_ERROR_IS_FATAL ANY)
  cmake_language(EVAL CODE "${calls}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${script} ${klamm_batch_list})
endfunction()
