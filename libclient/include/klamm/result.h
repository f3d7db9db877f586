#pragma once
// A value, or the error that took its place.

#include <klamm/detail/cxx23.h>

#include <klamm/error.h>

#include <expected>

namespace klamm {

/// Converts to true on success, unlike an Error.
template <class T>
using Result = std::expected<T, Error>;

/// Success or an Error.
using Status = Result<void>;

}  // namespace klamm
