#pragma once
// The version of the library. docs/compatibility.md says what stays compatible between versions.

#include <klamm/detail/cxx20.h>

#include <klamm/detail/export.h>

#include <string_view>

namespace klamm {

/// Returns the version of the library that the program runs with, as "MAJOR.MINOR.PATCH". Threading: any thread.
[[nodiscard]] KLAMM_EXPORT std::string_view version() noexcept;

}  // namespace klamm
