#pragma once
// What the two ends of a copy tell each other.

#include <klamm/headers.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "quick/topic_limits.h"

namespace klamm::tools::copy {

/// Views of a source's record, which are valid during the call that passes it. Threading: value type.
struct Record {
  std::int32_t partition = 0;
  std::int64_t offset = 0;  ///< in the source topic, also if the record comes from a file
  std::int64_t timestamp = -1;
  std::optional<std::string_view> key = {};
  std::optional<std::string_view> value = {};
  std::span<const Header> headers = {};

  [[nodiscard]] std::size_t index() const { return static_cast<std::size_t>(partition); }
  /// Returns roughly what it takes in a batch without compression.
  [[nodiscard]] std::int64_t size() const {
    std::size_t bytes = 12 + key.value_or("").size() + value.value_or("").size();
    for (const Header& header : headers) bytes += 2 + header.key.size() + (header.value ? header.value->size() : 0);
    return static_cast<std::int64_t>(bytes);
  }
};

using OnRecord = std::function<void(const Record&)>;
using Offsets = std::vector<std::int64_t>;  ///< one for each partition

/// How far a copy has come. Threading: value type.
struct Position {
  Offsets offsets = {};   ///< the source's next offsets
  std::int64_t time = 0;  ///< when the copy began, or when the last run that finished it began
  bool isFinished = false;
};

/// The facts about some records that decide whether a topic keeps them. Threading: value type.
struct RecordFacts {
  std::int64_t oldest = TopicLimits::kNone;
  std::int64_t newest = -1;
  std::int64_t partitionBytes = 0;  ///< of the largest partition
  bool lacksKey = false;
  bool lacksTimestamp = false;

  /// `bytes` is the size of the record's partition, up to and including the record.
  void add(const Record& record, std::int64_t bytes) {
    if (record.timestamp >= 0 && record.timestamp < oldest) oldest = record.timestamp;
    if (record.timestamp > newest) newest = record.timestamp;
    if (bytes > partitionBytes) partitionBytes = bytes;
    lacksKey = lacksKey || !record.key;
    lacksTimestamp = lacksTimestamp || record.timestamp < 0;
  }
};

/// A source topic, as it is now or as a file has saved it. Threading: value type.
struct Contents {
  std::string topic = {};
  std::string id = {};  ///< see FoundTopic
  std::int16_t replicationFactor = 1;
  TopicSettings settings = {};   ///< those that the topic sets itself
  TopicSettings inherited = {};  ///< the broker's defaults that are decisive; see isDecisive()
  Offsets begin = {};
  Offsets end = {};
  std::int64_t time = 0;   ///< when `end` was looked up
  RecordFacts facts = {};  ///< of all records in a file, but only of the first ones in a topic

  [[nodiscard]] std::int32_t partitions() const { return static_cast<std::int32_t>(begin.size()); }
  [[nodiscard]] TopicSettings allSettings() const {
    TopicSettings all = settings;
    all.insert(inherited.begin(), inherited.end());
    return all;
  }
};

/// What the command line permits. Threading: value type.
struct Permissions {
  bool resume = false;
  bool append = false;
  bool deletion = false;
  bool newTimestamps = false;
  bool gaps = false;
};

/// A failure after which the copy cannot resume. Threading: value type.
class SpoiledTarget : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

/// Threading: one thread.
class Source {
 public:
  virtual ~Source() = default;
  [[nodiscard]] virtual const Contents& contents() const = 0;
  /// Passes on the records from `from` to the end of the contents, in each partition's order. Returns a sentence for
  /// each reason why some may be missing.
  [[nodiscard]] virtual std::vector<std::string> read(const Position& from, const OnRecord& onRecord) = 0;
};

/// After a failure or a kill at any point, a target holds a prefix of each partition. Threading: one thread.
class Target {
 public:
  virtual ~Target() = default;
  /// Checks or creates the target, and returns where the copy continues.
  [[nodiscard]] virtual Position open() = 0;
  virtual void write(const Record& record) = 0;
  /// Blocks until all records are stored.
  virtual void flush() = 0;
  /// Flushes, and notes that the target has all of the source's contents.
  virtual void finish() = 0;
};

}  // namespace klamm::tools::copy
