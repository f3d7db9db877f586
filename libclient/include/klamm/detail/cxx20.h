#pragma once
// Every public header includes this first, so an older language standard gives one clear error instead of hundreds.

#if __cplusplus < 202002L
#error "Klamm needs C++20: compile with -std=c++20 or newer"
#include <klamm/stopped-by-the-error-above>  // ends the compilation here
#endif

#include <version>

#if defined(_LIBCPP_VERSION) && !defined(__cpp_lib_jthread)
#error "Klamm needs std::stop_token: with libc++ 18 or 19, as in Xcode 16, compile with -fexperimental-library"
#endif
