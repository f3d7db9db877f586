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

/// Applies a search's `until`, `key` and `text`. A pattern matches characters in a UTF-8 field, and bytes in any other
/// field. A key that decodes to a JSON string also matches without its quotes. Threading: as the search's decoder, if
/// any.
class RecordFilter {
 public:
  /// Throws std::invalid_argument for a bad pattern.
  explicit RecordFilter(const Search& search);

  /// Throws if the decoder's registry fails.
  [[nodiscard]] bool matches(const RecordView& record) const {
    if (isTooLate(record)) return false;
    if (decoder_ != nullptr) return decodeAndMatch(record);
    return (!key_ || record.key == key_) && (text_.empty() || containsText(record.key, record.value, record.headers));
  }
  [[nodiscard]] bool matches(const RecordView& record, const schemas::DecodedRecord& decoded) const;
  /// Returns true if matches() can take long.
  [[nodiscard]] bool isExpensive() const { return decoder_ != nullptr || !text_.empty(); }
  /// Returns the most steps that the pattern takes for one character, roughly.
  [[nodiscard]] int patternSize() const;

 private:
  using Field = std::optional<std::string_view>;

  /// Timestamps need not be in order, so no offset can stand for `until`.
  [[nodiscard]] bool isTooLate(const RecordView& record) const { return until_ && record.timestamp >= *until_; }
  [[nodiscard]] bool decodeAndMatch(const RecordView& record) const;
  [[nodiscard]] bool containsText(const Field& key, const Field& value, const HeadersView& headers) const;
  [[nodiscard]] bool containsText(std::string_view field) const;

  std::optional<std::int64_t> until_;
  std::optional<std::string> key_;
  std::string quotedKey_;
  std::string text_;
  schemas::Decoder* decoder_;  ///< null if every record matches
  std::shared_ptr<const re2::RE2> textPattern_;
  std::shared_ptr<const re2::RE2> bytePattern_;
};

}  // namespace klamm::tools::inspect
