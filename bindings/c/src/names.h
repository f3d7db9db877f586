#pragma once
// Converts C strings and arrays of them.

#include <cstddef>
#include <forward_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "error.h"

namespace klamm::c {

[[nodiscard]] inline Result<std::vector<std::string>> namesOf(const char* const* given, std::size_t count) {
  if (given == nullptr && count != 0) return illegalArgument("the names are NULL");
  std::vector<std::string> names;
  for (std::size_t i = 0; i < count; ++i) {
    if (given[i] == nullptr) return illegalArgument("a name is NULL");
    names.emplace_back(given[i]);
  }
  return names;
}

/// Owns the C strings of a result. Threading: one thread at a time.
class StringPool {
 public:
  /// Returns a copy, or null for no text. Each NUL becomes U+FFFD, because a name that is cut may be another's name.
  const char* keep(std::optional<std::string_view> text) {
    if (!text) return nullptr;
    std::string& copy = texts_.emplace_front();
    for (const char byte : *text) {
      if (byte == '\0')
        copy += "\uFFFD";
      else
        copy += byte;
    }
    return copy.c_str();
  }

  /// Returns an exact copy, for a field that has a size.
  const char* keepExact(std::string_view text) { return texts_.emplace_front(text).c_str(); }

 private:
  std::forward_list<std::string> texts_;
};

}  // namespace klamm::c
