#pragma once
// Reads the text files that people write: settings, schemas, plans and tables. Record data stays bytes.

#include <cstddef>
#include <string>
#include <string_view>

#include "base/result.h"

namespace klamm {

/// Removes the mark that Windows programs put before UTF-8. For the first line of a stream of records.
[[nodiscard]] std::string_view withoutByteOrderMark(std::string_view text) noexcept;

/// Returns the text without a byte order mark. If it is not UTF-8, fails with `code`, and names `name` and the line.
[[nodiscard]] Result<std::string> checkedText(std::string bytes, std::string_view name,
                                              ErrorCode code = ErrorCode::IoFailed);

/// Calls readFile() and checkedText().
[[nodiscard]] Result<std::string> readText(const std::string& path, ErrorCode code = ErrorCode::IoFailed,
                                           std::size_t maxMiB = 1);

}  // namespace klamm
