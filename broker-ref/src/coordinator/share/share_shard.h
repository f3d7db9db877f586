#pragma once
// The share partitions whose state is in one partition of __share_group_state.

#include <map>
#include <memory>
#include <span>
#include <vector>

#include "base/logging.h"
#include "base/random.h"
#include "coordinator/share/share_records.h"
#include "image/cluster_image.h"
#include "protocol/83_initialize_share_group_state.h"
#include "protocol/84_read_share_group_state.h"
#include "protocol/85_write_share_group_state.h"
#include "protocol/86_delete_share_group_state.h"
#include "protocol/87_read_share_group_state_summary.h"

namespace klamm::broker::coordinator {

// The share coordinator's requests. They all have the same outline, with one entry and one result per partition.
using InitializeState = protocol::InitializeShareGroupStateRequest;
using ReadState = protocol::ReadShareGroupStateRequest;
using WriteState = protocol::WriteShareGroupStateRequest;
using DeleteState = protocol::DeleteShareGroupStateRequest;
using SummarizeState = protocol::ReadShareGroupStateSummaryRequest;
template <class Request>
using StateResult = typename Request::Response::PartitionResult;
/// The entries of one request that name the same partition, in their order.
template <class Request>
using StateEntries = std::span<const typename Request::PartitionData>;

/// The results of StateEntries. Threading: value type.
template <class Request>
struct StateResults {
  ErrorCode errorCode = ErrorCode::None;  ///< if set, it applies to all entries
  std::vector<ErrorCode> errors = {};     ///< otherwise, one for each entry
  StateResult<Request> success = {};      ///< the result of each entry without an error

  [[nodiscard]] ErrorCode errorOf(std::size_t entry) const {
    return errorCode != ErrorCode::None ? errorCode : errors.at(entry);
  }
  [[nodiscard]] StateResult<Request> resultOf(std::size_t entry) const {
    if (errorOf(entry) != ErrorCode::None) return {.errorCode = errorOf(entry)};
    return success;
  }
};

/// Stores what the leaders of the partitions decide, and rejects those with an older leader epoch or state epoch. See
/// GroupShard for the calls that the ShardRuntime makes. Threading: the loop. Pure: no clock, no I/O.
class ShareShard {
 public:
  struct Config {
    Millis commitTimeout{5'000};             ///< share.coordinator.write.timeout.ms
    std::size_t loadChunkBytes = 5'242'880;  ///< share.coordinator.load.buffer.size
    std::size_t updatesPerSnapshot = 500;    ///< share.coordinator.snapshot.update.records.per.snapshot
    std::shared_ptr<const image::ClusterImage> image = {};
  };
  /// The effect is an offset below which the log is no longer needed.
  using ShardResult = CoordinatorResult<ShareStateRecord, std::int64_t>;
  static constexpr std::string_view kTopic = "__share_group_state";
  static constexpr std::string_view kContents = "share partitions";
  static constexpr auto decode = &deserializeShareState;

  ShareShard(const Config& config, Random&, const Log&) : config_(config) {}

  // The results and the new state are the same as if the entries came one at a time. But the state is looked up once,
  // and at most one record is written.
  StateResults<InitializeState> handle(const ShareKey& key, StateEntries<InitializeState> entries, Moment now,
                                       ShardResult& result) const;
  /// Stores a new leader epoch, which fences the former leader.
  StateResults<ReadState> handle(const ShareKey& key, StateEntries<ReadState> entries, Moment now,
                                 ShardResult& result) const;
  StateResults<WriteState> handle(const ShareKey& key, StateEntries<WriteState> entries, Moment now,
                                  ShardResult& result) const;
  StateResults<DeleteState> handle(const ShareKey& key, StateEntries<DeleteState> entries, Moment,
                                   ShardResult& result) const;
  StateResults<SummarizeState> handle(const ShareKey& key, StateEntries<SummarizeState> entries, Moment,
                                      ShardResult&) const;

  /// Returns true once the log is much longer than the state.
  [[nodiscard]] bool needsPruning() const noexcept {
    return replayed_ > 20 * (config_.updatesPerSnapshot + 1) + 4 * size();
  }
  /// Writes a snapshot of every share partition, however long it has been idle, and drops those of deleted topics.
  [[nodiscard]] ShardResult prune(std::int64_t logEndOffset, Moment now);

  void replay(const ShareStateRecord& record, std::int64_t producerId = -1);
  void replayMarker(std::int64_t, bool) {}
  [[nodiscard]] bool onLoaded(Moment, ShardResult&) { return true; }
  [[nodiscard]] ShardResult unload(ErrorCode error);
  [[nodiscard]] std::optional<ShardResult> onTimer(Moment) { return std::nullopt; }
  [[nodiscard]] std::optional<TimePoint> nextDeadline() const { return std::nullopt; }
  [[nodiscard]] std::size_t size() const noexcept { return entries_.size(); }

 private:
  struct EntryValidator;
  struct Entry {
    ShareState state = {};
    std::size_t updates = 0;  ///< since the last snapshot
  };

  [[nodiscard]] EntryValidator validatorFor(const ShareKey& key) const;
  /// Writes the update, or a snapshot that includes it.
  void write(const ShareKey& key, ShareState update, Moment now, ShardResult& result) const;
  /// Lets a key share its group id with the existing entries. Each loaded record has its own copy, which may be long.
  [[nodiscard]] ShareKey withKnownGroupId(ShareKey key) const;

  const Config& config_;
  std::map<ShareKey, Entry> entries_;
  std::size_t replayed_ = 0;  ///< records since the last pruning
};

}  // namespace klamm::broker::coordinator
