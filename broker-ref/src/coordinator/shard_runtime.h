#pragma once
// Runs one shard on one partition: loads it, appends and replays records, and holds replies until they commit.

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "base/clock.h"
#include "base/logging.h"
#include "base/random.h"
#include "base/state_table.h"
#include "coordinator/common/coordinator_result.h"
#include "coordinator/partition_writer.h"

namespace klamm::broker::coordinator {

enum class ShardState : std::uint8_t { Inactive, Loading, Active };

///     Inactive        -> Loading   elect()
///     Loading         -> Active    the whole log is replayed
///     Loading, Active -> Inactive  resign(), or the log failed
inline constexpr StateTable<ShardState, 3> kShardStates(
    "ShardRuntime", {{ShardState::Inactive, "Inactive", {ShardState::Loading}},
                     {ShardState::Loading, "Loading", {ShardState::Active, ShardState::Inactive}},
                     {ShardState::Active, "Active", {ShardState::Inactive}}});

/// The driver of a GroupShard, a ShareShard or a TransactionShard.
///
/// For each event, the shard returns a CoordinatorResult and the runtime appends its records as one batch. On success
/// it replays them immediately, so the next handler sees them before they commit. Replies wait until everything
/// appended so far is committed:
///
///     log:    | batch 1 | batch 2 | batch 3 |
///                       ^ committed         ^ appended = replayed = what handlers see
///     parked:             replies waiting for 2, replies waiting for 3 (reads as well: they may have seen it)
///
/// There is no rollback. Rejected records are not replayed, and accepted ones stay in both the log and the state. If a
/// leader change loses them, all state is dropped and reloaded. A reply that waits longer than
/// the commit timeout becomes COORDINATOR_NOT_AVAILABLE, although its records may still commit.
///
/// Threading: one loop, that of the partition. Replies are sent when the event is done; they may call back in.
template <class Shard>
class ShardRuntime final : private CommitListener {
 public:
  using Config = typename Shard::Config;
  using ShardResult = typename Shard::ShardResult;
  using Record = typename ShardResult::Record;
  using Effect = typename ShardResult::Effect;
  using Event = std::function<ShardResult(Shard&, Moment)>;
  using State = ShardState;

  /// `clock` supplies the time for events, commits and loading.
  ShardRuntime(std::int32_t partition, PartitionWriter& writer, const Config& config, const Clock& clock,
               Random& random, Log log);
  ShardRuntime(const ShardRuntime&) = delete;
  ShardRuntime& operator=(const ShardRuntime&) = delete;
  ~ShardRuntime() override;

  /// Starts loading after this broker becomes the leader. Call load() until it returns false.
  void elect();
  /// Reads the next chunk. Returns true if there is more to read.
  [[nodiscard]] bool load();
  /// Unloads the shard after this broker loses the leadership. Waiting clients get NOT_COORDINATOR.
  void resign();

  [[nodiscard]] State state() const noexcept { return state_; }
  /// Returns None if Active, and otherwise the error to respond with.
  [[nodiscard]] ErrorCode availability() const noexcept;

  /// Sets the callback for committed effects. The callback must not run an event synchronously.
  void onEffect(std::function<void(Effect)> receiver) { effectReceiver_ = std::move(receiver); }
  /// Returns a counter that changes whenever the shard is unloaded. The effects of an earlier term must be abandoned.
  [[nodiscard]] std::uint64_t term() const noexcept { return term_; }
  /// Runs one event of the shard. The shard must be Active.
  void run(const Event& event);
  /// Handles expired timers.
  void runTimers();
  [[nodiscard]] std::optional<TimePoint> nextDeadline() const;

  [[nodiscard]] std::int32_t partition() const noexcept { return partition_; }
  [[nodiscard]] std::int64_t endOffset() const noexcept { return appended_; }
  [[nodiscard]] const Shard& shard() const noexcept { return shard_; }
  [[nodiscard]] Shard& shard() noexcept { return shard_; }
  [[nodiscard]] Moment moment() const { return {.at = clock_.now(), .wallMillis = clock_.wallMillis()}; }
  /// Returns the number of replies that are waiting for a commit.
  [[nodiscard]] std::size_t parkedCount() const noexcept { return parked_.size(); }

 private:
  /// A reply and the offset that must commit before it is sent.
  struct ParkedReply {
    std::int64_t offset = 0;
    TimePoint deadline = {};
    PendingReply reply;
  };
  /// An effect and the offset that must commit before it runs.
  struct ParkedEffect {
    std::int64_t offset = 0;
    Effect effect;
  };
  struct ReadyReply {
    PendingReply reply;
    ErrorCode error = ErrorCode::None;
  };

  void perform(ShardResult result, Moment now);
  void drainTimers(Moment now);
  [[nodiscard]] Status appendAll(const ShardResult& result, Moment now);
  [[nodiscard]] Status appendBatch(const Buffer& batch, const std::vector<const Record*>& records,
                                   const BatchProducer& producer);
  void onCommitted(std::int64_t offset) override;
  void onMarker(const log::TransactionMarker& marker, std::int64_t offset) override;
  void releaseEffects();
  void onLost() override;
  void failParked(TimePoint until, ErrorCode error);
  void deliver(PendingReply reply, ErrorCode error);
  void flush();
  void logRejection(const ShardResult& result, const Error& error, Moment now);
  void recordLoadFailure(const Error& error);
  [[nodiscard]] Status replayBatch(const record::RecordBatchView& batch);
  [[nodiscard]] bool finishLoading();
  void stop(ErrorCode error);

  std::int32_t partition_;
  PartitionWriter& writer_;
  const Config& config_;
  const Clock& clock_;
  Log log_;
  Shard shard_;
  State state_ = State::Inactive;
  std::int64_t loadOffset_ = 0;
  std::uint64_t loadedRecords_ = 0;
  ShardResult loaded_;                 ///< the result of loading, accumulated across load() calls
  TimePoint nextRejectionLogAt_ = {};  ///< when the next rejected write may be logged
  std::uint64_t rejections_ = 0;       ///< rejected writes since the last log line
  ErrorCode loadFailure_ = {};         ///< why the last load failed, or None
  std::int64_t appended_ = 0;          ///< end of the log, as far as this shard has written it
  std::int64_t committed_ = 0;         ///< last known high watermark
  std::deque<ParkedReply> parked_;     ///< in the order of their offsets and deadlines
  std::vector<ReadyReply> outbox_;     ///< sent when the event is done
  int depth_ = 0;                      ///< event nesting depth
  std::deque<ParkedEffect> effects_;   ///< in the order of their offsets
  std::function<void(Effect)> effectReceiver_;
  std::uint64_t term_ = 0;
};

}  // namespace klamm::broker::coordinator
