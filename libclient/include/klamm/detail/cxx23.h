#pragma once
// Every public header includes this first, so an older language standard gives one clear error instead of hundreds.

#if __cplusplus < 202302L
#error "Klamm needs C++23: compile with -std=c++23 or newer, and GCC 16 or Clang 22"
#include <klamm/stopped-by-the-error-above>  // ends the compilation here
#endif

#include <version>

#ifndef __cpp_lib_format_ranges
#error "Klamm needs the C++23 library of GCC 16 or Clang 22: Clang finds GCC's with --gcc-install-dir"
#include <klamm/stopped-by-the-error-above>
#endif
