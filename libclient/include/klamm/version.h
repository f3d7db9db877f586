#pragma once
// The version of the library. docs/compatibility.md says what stays compatible between versions.

#include <klamm/detail/cxx23.h>

#include <klamm/detail/export.h>

#include <string_view>

/// The version of these headers. The header of each client includes it.
#define KLAMM_VERSION_MAJOR 0
#define KLAMM_VERSION_MINOR 4
#define KLAMM_VERSION_PATCH 0
/// The same as one number, for `#if`: 1.2.3 is 10203.
#define KLAMM_VERSION_NUMBER (KLAMM_VERSION_MAJOR * 10000 + KLAMM_VERSION_MINOR * 100 + KLAMM_VERSION_PATCH)

namespace klamm {

/// Returns the version of the library that the program runs with, as "MAJOR.MINOR.PATCH". Threading: any thread.
[[nodiscard]] KLAMM_EXPORT std::string_view version() noexcept;

}  // namespace klamm
