#pragma once
// Records what one run sent, acknowledged and read, and checks it against Kafka's guarantees.

#include <klamm/record.h>

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace klamm::chaos {

/// Identifies the n-th record of a producer. Threading: value type.
struct RecordId {
  std::int32_t producer = 0;
  std::int64_t sequence = 0;
  friend auto operator<=>(const RecordId&, const RecordId&) = default;
  [[nodiscard]] std::string toString() const { return std::to_string(producer) + ":" + std::to_string(sequence); }
};

/// The result of sending one record. Threading: value type.
struct SendOutcome {
  enum class Kind : std::uint8_t {
    Acked,      ///< in the log, at `partition` and `offset` (-1: not reported)
    Unknown,    ///< failed, but may have been sent; in the log at most once
    NeverSent,  ///< rejected before sending; must not be in the log
  };
  Kind kind = Kind::Acked;
  std::int32_t partition = -1;
  std::int64_t offset = -1;
};

/// A record as a reader received it. Threading: value type.
struct SeenRecord {
  RecordId id = {};
  bool intact = true;  ///< key, value and headers match what was sent; otherwise the id may be wrong
};

/// The records that a reader received from one partition, in order. Threading: value type.
struct PartitionRead {
  std::string reader = {};
  std::int32_t partition = 0;
  std::vector<std::pair<std::int64_t, SeenRecord>> records = {};  ///< offset and record
};

enum class AnomalyKind : std::uint8_t {
  Lost,             ///< acknowledged and not in the log
  Duplicated,       ///< in the log twice
  Reordered,        ///< one producer's records are out of order in a partition
  Invented,         ///< in the log, although it was never sent or send() rejected it
  Misplaced,        ///< not at the acknowledged partition and offset
  Damaged,          ///< key, value or headers differ from what was sent
  CallbackMissing,  ///< send() accepted the record, but its callback never ran
  CallbackTwice,
  CallbackReordered,    ///< one producer's records for a partition were acknowledged out of order
  OffsetsNotAscending,  ///< a reader went back, or the log has a hole
  ReaderSkipped,        ///< a reader skipped records while reading sequentially
  ReaderDisagrees,      ///< a reader's record differs from the log's at the same offset
};
[[nodiscard]] std::string_view toString(AnomalyKind kind) noexcept;

/// Threading: value type.
struct Anomaly {
  AnomalyKind kind = {};
  std::string text = {};  ///< identifies the record and its location
};

/// Collects the history and checks it.
///
///     sent()  for each record before send(); completed() in its callback
///     log     what is read back at the end, each partition from its first offset to its end
///     readings  the contiguous log ranges that the readers saw during the run
///
/// Threading: one thread at a time.
class RecordHistory {
 public:
  void sent(RecordId id) { outcomes_[id]; }
  void completed(RecordId id, SendOutcome outcome) {
    outcomes_[id].push_back(outcome);
    completions_.push_back({id, outcome});
  }
  void addLog(PartitionRead reading) { log_.push_back(std::move(reading)); }
  void addReading(PartitionRead reading) { readings_.push_back(std::move(reading)); }

  /// Returns the anomalies, at most `limit` of each kind.
  [[nodiscard]] std::vector<Anomaly> check(std::size_t limit = 5) const;

  [[nodiscard]] std::size_t sentCount() const noexcept { return outcomes_.size(); }
  [[nodiscard]] std::size_t ackedCount() const noexcept;
  [[nodiscard]] std::size_t logSize() const noexcept;

 private:
  struct LogPosition {
    std::int32_t partition = -1;
    std::int64_t offset = -1;
  };
  class Checker;

  std::map<RecordId, std::vector<SendOutcome>> outcomes_;
  std::vector<std::pair<RecordId, SendOutcome>> completions_;  ///< in the order of the callbacks
  std::vector<PartitionRead> log_;
  std::vector<PartitionRead> readings_;
};

}  // namespace klamm::chaos
