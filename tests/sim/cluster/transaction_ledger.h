#pragma once
// Records the outcome of each transaction and checks what a read_committed consumer sees.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "sim/cluster/cluster.h"

namespace klamm::cluster_sim {

/// Transactions are numbered from 0. Each writer has its own partition for group offsets, and stores the number of the
/// transaction there. Threading: one thread.
class TransactionLedger {
 public:
  enum class Outcome : std::uint8_t {
    Uncommitted,  ///< open, aborted or fenced
    Unknown,      ///< commitTransaction() was called, but its outcome is unknown
    Committed
  };

  explicit TransactionLedger(Cluster& cluster) : cluster_(cluster) {}

  [[nodiscard]] std::int64_t begin(std::int32_t writer);
  /// Returns the value of the new record.
  [[nodiscard]] std::string addRecord(std::int64_t number);
  void addOffset(std::int64_t number) { at(number).hasOffset = true; }
  void setOutcome(std::int64_t number, Outcome outcome) { at(number).outcome = outcome; }

  void onRead(std::int64_t offset, const std::string& value);
  /// Returns the offset of the writer's latest transaction that is known to be committed, or -1.
  [[nodiscard]] std::int64_t committedOffset(std::int32_t writer) const;
  /// `least` is the result of committedOffset() before the request.
  void onOffsetFetched(std::int64_t offset, std::int64_t least);
  /// Call when the consumer has read everything.
  void checkComplete();

 private:
  struct Entry {
    std::int32_t writer = 0;
    std::size_t records = 0;
    bool hasOffset = false;
    Outcome outcome = Outcome::Uncommitted;
    bool isVisible = false;                         ///< the consumer has seen a record or the offset
    std::map<std::string, std::int64_t> read = {};  ///< offsets, by value
  };
  [[nodiscard]] Entry& at(std::int64_t number) { return entries_.at(static_cast<std::size_t>(number)); }

  Cluster& cluster_;
  std::vector<Entry> entries_;
};

}  // namespace klamm::cluster_sim
