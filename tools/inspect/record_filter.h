#pragma once
// Selects records by their key or their contents.

#include <klamm/consumer_record.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "inspect/record_search.h"

namespace re2 {
class RE2;
}

namespace klamm::tools::inspect {

using RecordView = ConsumerRecord<std::string_view, std::string_view>;

/// Applies a search's `key` and `text`. A pattern matches characters in a UTF-8 field, and bytes in any other field.
/// Threading: immutable.
class RecordFilter {
 public:
  /// Throws std::invalid_argument for a bad pattern.
  explicit RecordFilter(const Search& search);

  [[nodiscard]] bool matches(const RecordView& record) const {
    return (!key_ || record.key == key_) && (text_.empty() || containsText(record));
  }
  /// Returns the most steps that the pattern takes for one character, roughly.
  [[nodiscard]] int patternSize() const;

 private:
  [[nodiscard]] bool containsText(const RecordView& record) const;
  [[nodiscard]] bool containsText(std::string_view field) const;

  std::optional<std::string> key_;
  std::string text_;
  std::shared_ptr<const re2::RE2> textPattern_;
  std::shared_ptr<const re2::RE2> bytePattern_;
};

}  // namespace klamm::tools::inspect
