#pragma once

#include <cstddef>
#include <string>

#include "base/result.h"

namespace klamm {

/// Reads a whole file, which may be a pipe. Fails with `code` and "cannot read PATH: REASON", also if the file has more
/// than `maxMiB` mebibytes.
[[nodiscard]] Result<std::string> readFile(const std::string& path, ErrorCode code = ErrorCode::IoFailed,
                                           std::size_t maxMiB = 1);

}  // namespace klamm
