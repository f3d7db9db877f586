#pragma once
// Reads and searches a topic one page at a time, without a group.

#include <klamm/config.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace klamm::tools::schemas {
class Decoder;
struct DecodedRecord;
}  // namespace klamm::tools::schemas

namespace klamm::tools::inspect {

/// A record that owns its bytes. nullopt stands for null.
struct FoundRecord {
  using Field = std::optional<std::string>;
  std::int32_t partition = 0;
  std::int64_t offset = 0;
  std::int64_t timestamp = -1;
  Field key = {};
  Field value = {};
  std::vector<std::pair<std::string, Field>> headers = {};
  std::size_t omittedHeaders = 0;  ///< a search keeps 1,000, because a small compressed batch can hold millions
  std::string topic = {};
};

/// An offset for each partition. It stands just before the record with that offset.
using Cursor = std::map<std::int32_t, std::int64_t>;

struct Search {
  std::string topic = {};
  std::optional<std::int32_t> partition = {};  ///< nullopt: all
  bool isBackward = true;                      ///< from newer to older records
  /// Where to start. A partition that it omits starts at `since`; without that, at its end if `isBackward`, and
  /// otherwise at its beginning. An offset outside the log moves to the nearest end.
  Cursor from = {};
  std::optional<std::int64_t> since = {};  ///< milliseconds since 1970
  std::optional<std::int64_t> until = {};  ///< only records with an earlier timestamp
  bool isReadCommitted = true;
  std::optional<std::string> key = {};  ///< only records with exactly this key
  std::string text = {};                ///< only records that contain this in their key, value or headers
  bool isPattern = false;               ///< `text` is an RE2 pattern
  std::size_t maxRecords = 50;
  std::size_t maxResultBytes = 4 << 20;  ///< the first record may exceed it
  std::size_t maxScannedBytes = 64 << 20;
  Millis timeout{2000};
  schemas::Decoder* decoder = nullptr;  ///< if set, `key` and `text` apply to decoded fields; the page still has bytes
};

/// The cursors omit a partition that could not be read, unless the search had a cursor for it.
struct Page {
  std::vector<FoundRecord> records = {};  ///< in the search's direction: by offset in a partition, by time across them
  Cursor first = {};                      ///< where the search began
  Cursor next = {};                       ///< continues the search without a gap or a duplicate
  bool isComplete = false;                ///< `next` is at the far end of every partition
  std::int64_t scannedRecords = 0;
  std::int64_t scannedBytes = 0;
  std::vector<std::string> notes = {};  ///< sentences about open transactions and partitions that could not be read
};

/// Keeps its connections between searches, but fetches nothing then. Threading: one thread at a time.
class RecordSearcher {
 public:
  /// `config` is for a consumer.
  explicit RecordSearcher(const Config& config);
  ~RecordSearcher();

  /// Returns at the first limit of the search, and does not wait for new records. Throws std::invalid_argument for a
  /// bad pattern or partition, and KafkaException if the topic is missing or cannot be read at all.
  [[nodiscard]] Page search(const Search& search);

 private:
  class State;
  std::unique_ptr<State> state_;
};

}  // namespace klamm::tools::inspect
