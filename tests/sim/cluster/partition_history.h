#pragma once
// The committed records of one partition, and the invariants that compare replicas and clients with them.

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "sim/cluster/cluster.h"
#include "sim/records/log_history.h"

namespace klamm::cluster_sim {

/// A record is committed once it has been below the high watermark of any replica. Threading: one thread.
class PartitionHistory {
 public:
  PartitionHistory(Cluster& cluster, const Uuid& topic, std::int32_t partition)
      : cluster_(cluster), topic_(topic), partition_(partition) {}

  /// Checks what has changed in a broker's replica since the last call.
  void observe(std::int32_t id, broker::Partition& replica);
  /// Checks that every replica which the controller may elect has all committed records, even if its broker is down.
  void checkEligibleLeaders();
  /// Reports a violation of `invariant` unless this value is committed at this offset.
  void expectCommitted(std::int64_t offset, const std::string& value, const char* invariant);
  /// Checks that the broker has deleted the records below this offset. A crash may have brought them back since.
  void expectDeleted(std::int32_t id, std::int64_t offset);
  void allowDeletionBelow(std::int64_t offset) { deletedBelow_ = std::max(deletedBelow_, offset); }

  /// Returns the offsets of the committed records that contain this text.
  [[nodiscard]] std::vector<std::int64_t> find(const std::string& text) const;
  /// Returns true if a transaction has committed records but no committed marker.
  [[nodiscard]] bool hasOpenTransaction() const { return !committed_.openTransactions().empty(); }
  [[nodiscard]] const sim::LogHistory& committed() const noexcept { return committed_; }
  [[nodiscard]] std::int64_t end() const noexcept { return committed_.end(); }
  /// Returns the latest leader epoch in which a record was committed.
  [[nodiscard]] std::int32_t leaderEpoch() const noexcept { return leaderEpoch_; }

 private:
  struct State {
    int starts = 0;  ///< how many times the broker has started
    bool isLive = true;
    std::int32_t leaderEpoch = -1;
    std::int64_t start = 0;
    std::int64_t highWatermark = 0;
    std::int64_t end = 0;
    std::uint64_t bytesAppended = 0;
    std::uint64_t bytes = 0;
    std::int64_t cleanedUpTo = 0;
    friend bool operator==(const State&, const State&) = default;
  };
  /// A replica as it was last seen.
  struct ObservedReplica {
    State state = {};
    std::int64_t highestStart = 0;
    std::vector<Record> records = {};  ///< from the log start offset on
    std::int64_t matched = 0;          ///< records below this offset match the committed ones

    [[nodiscard]] bool hasGaps() const noexcept { return std::ssize(records) != state.end - state.start; }
  };

  void countCleaning(const State& before, const State& state);
  void report(std::int32_t id, const std::optional<sim::LogHistory::Violation>& violation);
  void checkGaps(std::int32_t id, const ObservedReplica& copy);
  void read(ObservedReplica& copy, const State& state, broker::Partition& replica);
  void commit(std::int32_t id, ObservedReplica& copy);
  /// Returns the offset up to which the copy matches the committed records.
  std::int64_t match(ObservedReplica& copy) const;
  void checkTransactions(std::int32_t id, const ObservedReplica& copy, broker::log::PartitionLog& log);
  void checkListedEnd(std::int32_t id, const broker::Partition& leader);

  Cluster& cluster_;
  Uuid topic_;
  std::int32_t partition_;
  std::string name_;
  sim::LogHistory committed_;
  std::int32_t leaderEpoch_ = 0;
  std::int32_t partitionEpoch_ = -1;  ///< the last epoch written to the trace
  std::int64_t deletedBelow_ = 0;
  bool isCompacted_ = false;  ///< a replica has begun to replace its segments
  std::map<std::int32_t, ObservedReplica> copies_;
};

}  // namespace klamm::cluster_sim
