#pragma once
// Prints records for `klamm tail`.

#include <map>
#include <string>
#include <vector>

#include "inspect/record_filter.h"
#include "schemas/decoder.h"

namespace klamm::tools {

struct RecordLayout {
  enum class Kind { Format, Json, Columns };
  Kind kind = Kind::Format;
  std::string format = "%s\n";  ///< with kcat's letters and escapes
  bool isTerminal = false;      ///< escapes the control characters in records
  bool hasColor = false;
  std::size_t topicWidth = 0;  ///< 0 omits the topic's column
};

/// Collects the text of records. Allocates nothing per record, except for a terminal. record_json.h describes the JSON.
/// Threading: one thread.
class RecordPrinter {
 public:
  /// Throws UsageError for a bad format.
  explicit RecordPrinter(RecordLayout layout);

  /// The JSON has this count, so that `klamm send` can tell whether a topic fits the records.
  void setPartitionCount(const std::string& topic, std::int32_t count) { partitionCounts_[topic] = count; }
  /// Widens the columns for a record that will be added later. `decoder` may be null.
  void widenColumnsFor(const inspect::FoundRecord& record, schemas::Decoder* decoder);
  void add(const inspect::RecordView& record);
  void add(const inspect::FoundRecord& record);
  void add(const inspect::RecordView& record, const schemas::DecodedRecord& decoded);
  void add(const inspect::FoundRecord& record, const schemas::DecodedRecord& decoded);
  [[nodiscard]] bool printsKeys() const;
  [[nodiscard]] std::size_t size() const noexcept { return size_; }
  /// Returns the text since the last call. It is valid until the next add().
  [[nodiscard]] std::string_view take() noexcept { return {buffer_.data(), std::exchange(size_, 0)}; }

 private:
  using Field = std::optional<std::string_view>;
  /// Literal text, followed by a field unless `letter` is 0.
  struct FormatPiece {
    std::string text;
    char letter = 0;
  };

  template <class Record>
  void addRecord(const Record& record);
  template <class Record>
  void addLetter(char letter, const Record& record);
  template <class Record>
  void addJson(const Record& record);
  template <class Record>
  void addColumns(const Record& record);
  void widenColumns(std::int32_t partition, std::int64_t offset, Field key);

  [[nodiscard]] char* reserve(std::size_t bytes);
  void append(std::string_view text);
  void appendNumber(std::int64_t number);
  void appendData(std::string_view data);

  RecordLayout layout_;
  std::vector<FormatPiece> pieces_;
  std::map<std::string, std::int32_t, std::less<>> partitionCounts_;
  std::string buffer_ = std::string(4096, '\0');
  std::size_t size_ = 0;
  std::size_t partitionWidth_ = 1;
  std::size_t offsetWidth_ = 1;
  std::size_t keyWidth_ = 1;
};

}  // namespace klamm::tools
