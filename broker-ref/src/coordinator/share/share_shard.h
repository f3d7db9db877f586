#pragma once
// The share partitions whose state is in one partition of __share_group_state.

#include <map>
#include <memory>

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
  using Step = BasicStep<ShareStateRecord, std::int64_t>;
  static constexpr std::string_view kTopic = "__share_group_state";
  static constexpr std::string_view kContents = "share partitions";
  static constexpr auto decode = &deserializeShareState;

  ShareShard(const Config& config, Random&, const Log&) : config_(config) {}

  StateResult<InitializeState> handle(const ShareKey& key, const InitializeState::PartitionData& data, Moment now,
                                      Step& step) const;
  /// Stores a new leader epoch, which fences the former leader.
  StateResult<ReadState> handle(const ShareKey& key, const ReadState::PartitionData& data, Moment now,
                                Step& step) const;
  StateResult<WriteState> handle(const ShareKey& key, const WriteState::PartitionData& data, Moment now,
                                 Step& step) const;
  StateResult<DeleteState> handle(const ShareKey& key, const DeleteState::PartitionData&, Moment, Step& step) const;
  StateResult<SummarizeState> handle(const ShareKey& key, const SummarizeState::PartitionData&, Moment, Step&) const;

  /// Returns true once the log is much longer than the state.
  [[nodiscard]] bool needsPruning() const noexcept {
    return replayed_ > 20 * (config_.updatesPerSnapshot + 1) + 4 * size();
  }
  /// Writes a snapshot of every share partition, however long it has been idle, and drops those of deleted topics.
  [[nodiscard]] Step prune(std::int64_t logEndOffset, Moment now);

  void replay(const ShareStateRecord& record, std::int64_t producerId = -1);
  void replayMarker(std::int64_t, bool) {}
  [[nodiscard]] bool onLoaded(Moment, Step&) { return true; }
  [[nodiscard]] Step unload(ErrorCode error);
  [[nodiscard]] std::optional<Step> onTimer(Moment) { return std::nullopt; }
  [[nodiscard]] std::optional<TimePoint> nextDeadline() const { return std::nullopt; }
  [[nodiscard]] std::size_t size() const noexcept { return entries_.size(); }

 private:
  static constexpr std::int32_t kAnyStateEpoch = INT32_MAX;

  struct Entry {
    ShareState state = {};
    std::size_t updates = 0;  ///< since the last snapshot
  };

  /// Only a leader passes a `leaderEpoch`, and the state must then exist.
  [[nodiscard]] ErrorCode check(const ShareKey& key, std::int32_t stateEpoch = kAnyStateEpoch,
                                std::optional<std::int32_t> leaderEpoch = {}) const;
  /// Writes the update, or a snapshot that includes it.
  void write(const ShareKey& key, ShareState update, Moment now, Step& step) const;
  /// Lets a key share its group id with the existing entries. Each loaded record has its own copy, which may be long.
  [[nodiscard]] ShareKey withKnownGroupId(ShareKey key) const;

  const Config& config_;
  std::map<ShareKey, Entry> entries_;
  std::size_t replayed_ = 0;  ///< records since the last pruning
};

}  // namespace klamm::broker::coordinator
