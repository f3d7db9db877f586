#pragma once
// The regular expressions of JSON Schema. The specification uses JavaScript's syntax (ECMA-262), whose engines can take
// exponential time. RE2 takes linear time, but gives some of that syntax another meaning. So we translate each pattern.

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "base/result.h"

namespace re2 {
class RE2;
}

namespace klamm::serdes {

/// An ECMA-262 pattern, translated for RE2. It matches code points, in linear time. Threading: thread-safe.
class JsonPattern {
 public:
  /// Fails with IllegalArgument if the pattern is invalid, if RE2 cannot run it, or if Java gives its syntax another
  /// meaning. Subtracts a measure of its memory from `budget`, and fails if that is used up.
  [[nodiscard]] static Result<JsonPattern> compile(std::string_view pattern, int& budget);
  /// A budget for all patterns of a schema.
  static constexpr int kBudget = 2'000'000;

  /// Returns true if any part of the UTF-8 text matches.
  [[nodiscard]] bool isFoundIn(std::string_view text) const;
  /// Returns the most steps that a match takes for each byte.
  [[nodiscard]] int cost() const;

 private:
  std::shared_ptr<const re2::RE2> program_;
  std::size_t minLength_ = 0;
  std::size_t maxLength_ = SIZE_MAX;
};

/// `text` must be UTF-8.
[[nodiscard]] std::size_t countCodePoints(std::string_view text);

}  // namespace klamm::serdes
