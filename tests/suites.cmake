# How tests are declared. Every CTest entry belongs to a suite, and every suite to a tier:
#   quick    ./dev test. It needs only the compiler and Python, and runs unoptimized.
#   full     ./dev test all. It runs on the optimized programs.
#   bench    ./dev test all: a short form of the benchmark.
#   mutants  ./dev test all: the simulations must find each mutant. These programs have a build tree of their own.
# ./dev reads the list of suites (packaging/dev/suites.py), so that it builds and fetches only what the selected tests need.
# .ci/run or a part of .ci/full must select each suite, which lint.tiers checks.
# A long form has no tier and no CTest entry. Only ./dev stress NAME runs it, or ./dev bench NAME for bench.NAME.
#
# A suite's name is its path: the folders below tests, then the file's stem if the suite is one file, then at most one variant.
#   unit.log                           the program made of unit/log
#   system.tools.status                system/tools/test_status.py; a stem omits test_, check_ and _test
#   system.tools.status.kafka3         the same file on three nodes of Apache Kafka
#   conformance.differential.clients   that folder's run.py. A file that is named after its folder adds no stem either.
include(GoogleTest)

set(klamm_suites ${PROJECT_BINARY_DIR}/suites.txt)
file(WRITE ${klamm_suites} "")
set(klamm_long_forms ${PROJECT_BINARY_DIR}/long_forms.txt)
file(WRITE ${klamm_long_forms} "")
set(python ${Python3_EXECUTABLE} -B)

# klamm_file_of_suite(RESULT words...): the script that a command runs, or the first source of its program. The result is relative to
# tests, and is empty if the command runs nothing from the current folder.
function(klamm_file_of_suite result program)
  set(files ${ARGN})
  if(TARGET ${program})
    get_target_property(files ${program} SOURCES)
    get_target_property(folder ${program} SOURCE_DIR)
    list(TRANSFORM files PREPEND ${folder}/ REGEX "^[^/]")
  endif()
  set(${result} "" PARENT_SCOPE)
  foreach(file ${files})
    cmake_path(IS_PREFIX CMAKE_CURRENT_SOURCE_DIR "${file}" is_here)
    if(is_here AND file MATCHES "[.](py|sh|cc|c)$")
      file(RELATIVE_PATH file ${PROJECT_SOURCE_DIR}/tests ${file})
      set(${result} ${file} PARENT_SCOPE)
      return()
    endif()
  endforeach()
endfunction()

# klamm_check_suite_name(NAME words...): fails unless NAME is the path of what the command runs.
function(klamm_check_suite_name name)
  set(variant "([.][^.]+([.][0-9]+)*)?")  # may end with a version
  klamm_file_of_suite(file ${ARGN})
  cmake_path(GET file PARENT_PATH folder)
  cmake_path(GET file STEM stem)
  string(REGEX REPLACE "^(test|check)_|_test$" "" stem "${stem}")
  if(NOT file)
    file(RELATIVE_PATH folder ${PROJECT_SOURCE_DIR}/tests ${CMAKE_CURRENT_SOURCE_DIR})
  endif()
  string(REPLACE / . path "${folder}")

  if(NOT file OR stem STREQUAL "run")  # a runner may also serve a subfolder
    if(name MATCHES "^${path}[.]([^.]+)")
      if(IS_DIRECTORY ${PROJECT_SOURCE_DIR}/tests/${folder}/${CMAKE_MATCH_1})
        string(APPEND path .${CMAKE_MATCH_1})
      endif()
    endif()
  elseif(file MATCHES "[.](py|sh)$")
    if(NOT folder MATCHES "(^|/)${stem}$")
      string(APPEND path .${stem})
    endif()
  elseif(name MATCHES "^${path}[.]${stem}([.]|$)")  # a program is named after its first source or its folder
    string(APPEND path .${stem})
  endif()
  string(REPLACE . "[.]" pattern "${path}")
  if(NOT name MATCHES "^${pattern}${variant}$")
    message(FATAL_ERROR "the test ${name} must be named ${path} or ${path}.VARIANT, after its path; see tests/suites.cmake")
  endif()
endfunction()

# The options of klamm_test and klamm_cases:
#   TIER tier
#   TARGETS targets...  what must be built
#   NEEDS names...      what must be installed or fetched; the keys of debian_packages in packaging/dev/install.sh
#   FEATURES names...   optional libraries, as in KLAMM_HAS_<name>. Without one, the suite is a single skipped test, and its TARGETS
#                       need not exist. The target klamm-python implies PYTHON.
#   REQUIRES fixtures..., PROVIDES fixture  CTest's fixtures. A suite also needs whatever their providers need.
#   SANITIZED           the suite also runs under the sanitizers, as the quick tier always does
#   SINGLE_THREADED     the thread sanitizer has nothing to check
#   TIMEOUT seconds     ends a test that hangs (default: 300). Allow at least three times its usual time, because machines differ.
#   ENVIRONMENT name=value..., PROPERTIES further CTest properties...
# Returns from the calling function if this tree does not run the suite.
macro(klamm_parse_suite)
  cmake_parse_arguments(PARSE_ARGV 1 arg "SANITIZED;SINGLE_THREADED" "TIER;TIMEOUT;PROVIDES;PROGRAM"
                        "TARGETS;NEEDS;FEATURES;REQUIRES;ENVIRONMENT;PROPERTIES;COMMAND;DISCOVERY")
  if(NOT arg_TIER MATCHES "^(quick|full|bench|mutants)$" OR DEFINED arg_UNPARSED_ARGUMENTS)
    message(FATAL_ERROR "the test ${name} needs a TIER, and only the options that tests/suites.cmake lists")
  endif()
  if((NOT sanitizers EQUAL -1 AND NOT (arg_SANITIZED OR arg_TIER STREQUAL quick)) OR (KLAMM_THREADS_ONLY AND arg_SINGLE_THREADED))
    return()
  endif()
  if(klamm-python IN_LIST arg_TARGETS)
    list(APPEND arg_FEATURES PYTHON)
  endif()
  foreach(feature ${arg_FEATURES})
    if(NOT KLAMM_HAS_${feature})
      add_test(NAME ${name} COMMAND sh -c "echo Klamm is built without ${feature} && exit 77")
      set_tests_properties(${name} PROPERTIES LABELS ${name} SKIP_RETURN_CODE 77)
      file(APPEND ${klamm_suites} "${name}\t${arg_TIER}\t\t\t\t\t\n")
      return()
    endif()
  endforeach()
  klamm_check_suite_name(${name} ${arg_PROGRAM} ${arg_COMMAND})
  if(NOT arg_TIMEOUT)
    set(arg_TIMEOUT 300)
  endif()
  if(CMAKE_CROSSCOMPILING_EMULATOR)
    math(EXPR arg_TIMEOUT "${arg_TIMEOUT} * 5")
  endif()
  set(sources "")
  if(arg_PROGRAM)
    get_target_property(sources ${arg_PROGRAM} SOURCES)
    list(TRANSFORM sources PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/ REGEX "^[^/]")
    list(APPEND arg_TARGETS ${arg_PROGRAM})
  endif()
  file(APPEND ${klamm_suites} "${name}\t${arg_TIER}\t${arg_TARGETS}\t${arg_NEEDS}\t${arg_REQUIRES}\t${arg_PROVIDES}\t${sources}\n")
endmacro()

# klamm_test(NAME COMMAND words... options...): a suite of one CTest entry. Exit code 77 means that it was skipped.
#
# klamm_test(NAME LONG description COMMAND words... [TARGETS targets...] [NEEDS names...] [PRESET preset]): a long form, which may have
# the name of a suite. ./dev builds its TARGETS in the tree of PRESET (default: release), and runs the command in the repository's root,
# with the user's arguments. The command starts with one of the TARGETS or a path, and has no generator expressions. Without TARGETS,
# it must fetch and build for itself.
function(klamm_test name)
  if(ARGV1 STREQUAL "LONG")
    cmake_parse_arguments(PARSE_ARGV 1 long "" "LONG;PRESET" "TARGETS;NEEDS;COMMAND")
    if(NOT long_COMMAND OR DEFINED long_UNPARSED_ARGUMENTS OR (long_NEEDS AND NOT long_TARGETS))
      message(FATAL_ERROR "the long form ${name} needs a COMMAND, and only the options that tests/suites.cmake lists")
    endif()
    if(NOT long_PRESET)
      set(long_PRESET release)
    endif()
    klamm_check_suite_name(${name} ${long_COMMAND})
    file(APPEND ${klamm_long_forms} "${name}|${long_PRESET}|${long_TARGETS}|${long_NEEDS}|${long_COMMAND}|${long_LONG}\n")
    return()
  endif()
  klamm_parse_suite()
  add_test(NAME ${name} COMMAND ${arg_COMMAND})
  set(environment KLAMM_BIN=${CMAKE_RUNTIME_OUTPUT_DIRECTORY} PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support/python ${arg_ENVIRONMENT})
  set_tests_properties(${name} PROPERTIES LABELS ${name} TIMEOUT ${arg_TIMEOUT} SKIP_RETURN_CODE 77 ENVIRONMENT "${environment}"
                       FIXTURES_REQUIRED "${arg_REQUIRES}" FIXTURES_SETUP "${arg_PROVIDES}" ${arg_PROPERTIES})
endfunction()

# klamm_cases(NAME PROGRAM target [DISCOVERY options of gtest_discover_tests...] options...): a suite with a CTest entry,
# NAME.Suite.Case, for each case of a GoogleTest program. It takes at most one ENVIRONMENT variable.
function(klamm_cases name)
  klamm_parse_suite()
  if(arg_ENVIRONMENT)
    list(APPEND arg_PROPERTIES ENVIRONMENT ${arg_ENVIRONMENT})
  endif()
  gtest_discover_tests(${arg_PROGRAM} TEST_PREFIX ${name}. DISCOVERY_TIMEOUT 600 ${arg_DISCOVERY}
                       PROPERTIES LABELS ${name} TIMEOUT ${arg_TIMEOUT} ${arg_PROPERTIES})
endfunction()
