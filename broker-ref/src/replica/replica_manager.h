#pragma once
// Serves appends and fetches for the partitions on one loop, and holds the requests that must wait.

#include <klamm/record.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/clock.h"
#include "base/inline_function.h"
#include "base/lifetime.h"
#include "base/logging.h"
#include "base/uuid.h"
#include "log/log_manager.h"
#include "net/loop.h"
#include "replica/fetch_session.h"
#include "replica/flush_scheduler.h"
#include "replica/partition.h"
#include "replica/partition_index.h"
#include "replica/partition_reader.h"
#include "replica/producer_ids.h"
#include "replica/purgatory.h"
#include "replica/replication_throttle.h"
#include "work/time_slicer.h"
#include "work/timer.h"

namespace klamm::broker {

class DelayedFetch;

using AppendCallback = InlineFunction<void(log::AppendResult), 64>;

struct AppendParams {
  std::int16_t requiredAcks = -1;  ///< 0, 1 or -1 (all)
  Millis timeout{30'000};          ///< how long to wait for the ISR, or for a flush
  Uuid topicId = {};               ///< the intended topic; zero: any topic with this name
  log::AppendOrigin origin = log::AppendOrigin::Client;
  // See log::AppendOptions.
  const record::RecordBatchView* parsed = nullptr;  ///< used only during the call
  std::uint64_t guard = 0;
  bool isV2Marker = false;
};

/// Partitions that join a fetch after it has started.
struct LatePartitions {
  Purgatory::Id fetch = 0;                  ///< set by the fetch, for ReplicaManager::watch()
  std::vector<FetchPartition> wanted = {};  ///< the fetch takes them when it next reads
};

using FetchCallback = InlineFunction<void(std::vector<FetchedPartition>), 64>;

/// See TimestampAndOffset for `unopened`.
struct ListedOffset {
  std::int64_t timestamp = -1;
  std::int64_t offset = -1;
  std::int32_t leaderEpoch = -1;
  std::optional<record::RecordBatchView> unopened = {};
};

struct EpochEndOffset {
  std::int32_t leaderEpoch = -1;
  std::int64_t endOffset = -1;
};

/// Talks to other nodes on behalf of replicated partitions. Threading: called on the manager's loop.
class ReplicationListener {
 public:
  virtual ~ReplicationListener() = default;
  /// Called when the leader epoch changes, or when the replicas of a partition that this broker leads may have changed.
  virtual void onLeaderChanged(const Partition& partition) = 0;
  /// Called before a replica gets a new assignment, is deleted or goes offline.
  virtual void onChanging(const Partition& partition) = 0;
  /// Called when the partition proposes a new ISR.
  virtual void onProposal(const Partition& partition) = 0;
  /// Called when this broker's replica cannot be opened or written, for example on a full disk.
  virtual void onUnwritable(const PartitionAssignment& assignment, const log::LogConfig& config) = 0;
};

/// Owns this broker's partitions.
///
/// Waiting is event-driven. An append or a new high watermark wakes the fetches and produces that wait on the
/// partition, and one timer handles all timeouts. No matter how many are waiting, the loop serves other requests in
/// between.
///
/// Threading: the loop. Callbacks also run there, possibly before the call returns.
class ReplicaManager {
 public:
  struct Options {
    std::int32_t brokerId = 0;
    std::size_t maxWaitingFetches = 100'000;
    Log log = {};
    TimeSlicer* slicer = nullptr;               ///< shared with other work on the loop; null: a private instance
    Millis checkpointInterval = Millis::max();  ///< matters only if it is shorter than the housekeeping interval
  };
  ReplicaManager(const Options& options, log::LogManager& logs, Executor& compute, net::Loop& loop);
  ~ReplicaManager();
  ReplicaManager(const ReplicaManager&) = delete;
  ReplicaManager& operator=(const ReplicaManager&) = delete;

  // --- metadata ------------------------------------------------------------------------------------------------------
  /// Creates or updates a local replica: recovers or creates its log, and records its leader epoch. Deletes a replica
  /// that has moved away. With `mayPostpone`, it succeeds without opening a log whose name is still in the checkpoints
  /// of an earlier topic. The caller must then save the checkpoints and call again; see
  /// LogManager::hasStaleCheckpoint().
  [[nodiscard]] Status apply(const PartitionAssignment& assignment, const log::LogConfig& config,
                             bool mayPostpone = false);
  /// Runs LogManager::housekeep() every few seconds from now on. Opening a partition also does.
  void startHousekeeping();
  /// Applies new settings to all partitions of a topic.
  void setConfig(const std::string& topic, const log::LogConfig& config);
  /// Removes a partition of a deleted topic: completes its waiting requests and deletes its directory.
  [[nodiscard]] Status remove(const TopicPartition& partition);
  /// Sets aside partition directories that are not in the metadata; see LogManager::discard().
  void discardStrays(const std::function<bool(const TopicPartition&)>& isKnown);
  /// Call when the disk of these partitions has failed. Their requests then get KAFKA_STORAGE_ERROR.
  void takeOffline(const std::vector<TopicPartition>& partitions);

  [[nodiscard]] Partition* find(const TopicPartition& partition) noexcept;
  /// Returns the error for a partition that find() cannot find: KAFKA_STORAGE_ERROR if its disk is the cause.
  [[nodiscard]] ErrorCode whyMissing(const TopicPartition& partition) const noexcept {
    if (elsewhere_.contains(partition)) return ErrorCode::NotLeaderOrFollower;
    return offline_.contains(partition) ? ErrorCode::KafkaStorageError : ErrorCode::UnknownTopicOrPartition;
  }
  /// Returns null if the partition is not found or the id belongs to another incarnation of the topic.
  [[nodiscard]] Partition* find(const Uuid& topicId, std::int32_t partition) noexcept;
  /// Returns the next partition in name order, or null at the end. Use it to iterate in slices.
  [[nodiscard]] Partition* after(const TopicPartition& partition) noexcept;

  [[nodiscard]] ProducerIds& producerIds() noexcept { return producerIds_; }

  // --- replication ---------------------------------------------------------------------------------------------------
  void setReplicationListener(ReplicationListener* listener) noexcept { replication_ = listener; }
  /// For each partition that this broker leads, proposes to drop the followers that have lagged for longer than
  /// `maxLag`. Checks a few partitions after `cursor` and advances it. Returns false at the end.
  bool dropLaggingFollowers(Duration maxLag, const std::vector<std::int32_t>& liveBrokers, TopicPartition& cursor);
  /// Wakes the consumers of a follower whose log or high watermark has changed.
  void onFollowed(Partition& partition, std::uint64_t bytes) {
    scheduleFlush(partition);
    tryCompleteDelayed(partition, bytes);
  }
  /// Requests the replica's removal from the ISR if its disk caused the write failure.
  void onWriteFailed(const Partition& partition, const Error& error);
  /// Return how often an ISR has shrunk or grown while this broker led its partition.
  [[nodiscard]] std::uint64_t isrShrinks() const noexcept { return isrShrinks_; }
  [[nodiscard]] std::uint64_t isrExpands() const noexcept { return isrExpands_; }
  [[nodiscard]] ReplicationThrottle& leaderThrottle() noexcept { return reader_.throttle(); }
  [[nodiscard]] ReplicationThrottle& followerThrottle() noexcept { return followerThrottle_; }

  // --- requests ------------------------------------------------------------------------------------------------------
  /// Appends to a partition that this broker leads; responds when `requiredAcks` replicas have it, or the time is up.
  /// Unless `requiredAcks` is 0, the response also waits for any flush that flush.messages requires.
  /// Returns false if the worker has to check the batch first; a later append could then overtake it.
  bool append(const TopicPartition& partition, const Buffer& batches, const AppendParams& params, AppendCallback done);
  /// Reads, waiting up to maxWait for minBytes. Errors are returned immediately. `late`, if set, must stay valid until
  /// `done` is called.
  Purgatory::Id fetch(const FetchParams& params, std::vector<FetchPartition> wanted, FetchCallback done,
                      LatePartitions* late = nullptr);
  /// Lets a late partition wake a waiting fetch.
  void watch(Purgatory::Id fetch, const Partition& partition) { purgatory_.watch(fetch, &partition); }
  /// Returns the partition if repeating the read has no effect until the partition changes, and otherwise null.
  [[nodiscard]] Partition* findIfIdle(const FetchParams& params, const FetchedPartition& read);
  /// `listener` learns of each change that a fetch can see, before waiting requests do. That includes the removal.
  void setChangeListener(std::function<void(const Partition&)> listener) { onChange_ = std::move(listener); }
  /// Completes a waiting fetch now with whatever is available.
  void endWait(Purgatory::Id fetch);
  /// Implements ListOffsets for one partition. Takes a timestamp or a special negative value. The offset is -1 if
  /// nothing is found.
  [[nodiscard]] Result<ListedOffset> listOffset(const TopicPartition& partition, std::int64_t timestamp,
                                                std::optional<IsolationLevel> isolation,
                                                std::optional<std::int32_t> leaderEpoch, bool acceptsFollower = false);
  [[nodiscard]] Result<EpochEndOffset> epochEndOffset(const TopicPartition& partition,
                                                      std::optional<std::int32_t> currentLeaderEpoch,
                                                      std::int32_t leaderEpoch);
  [[nodiscard]] Result<std::int64_t> deleteRecords(const TopicPartition& partition, std::int64_t offset);
  /// Responds when every in-sync replica has saved its deletion of the records below `offset`, or with an error.
  void awaitLowWatermark(const TopicPartition& partition, std::int64_t offset, Millis timeout,
                         InlineFunction<void(ErrorCode), 64> done);

  /// Syncs all appended data on the worker, then calls `done` and wakes the requests that wait for it.
  void flush(const TopicPartition& partition, FlushScheduler::Done done);
  /// Completes all waiting requests and stops using the partitions. The LogManager closes the logs.
  void close();

 private:
  friend class DelayedFetch;
  struct DelayedProduce;
  struct DelayedDeleteRecords;
  struct FetchReadTask;

  bool append(const TopicPartition& partition, const Buffer& batches, const AppendParams& params,
              log::BatchValidation* checked, AppendCallback done);
  /// Validates and recompresses an expensive batch on the worker, then appends it.
  void appendLater(Partition& partition, const Buffer& batches, const AppendParams& params, AppendCallback done);
  /// Reads all partitions of the fetch, then responds or lets it wait.
  void read(std::unique_ptr<DelayedFetch> fetch);
  void respondOrDelay(std::unique_ptr<DelayedFetch> fetch);

  [[nodiscard]] FetchedPartition readPartition(const FetchParams& params, const FetchPartition& wanted,
                                               std::uint64_t budget, bool minOneMessage, bool isFirstRead);
  void updateFollowerState(Partition& partition, const FetchParams& params, const FetchPartition& wanted);
  /// Advances the high watermarks after follower fetches, and wakes the requests that wait for them.
  void wakeAfterFollowers();
  void onAppended(Partition& partition, std::uint64_t bytes);
  /// Tells the fetch sessions to read the partition again. tryCompleteDelayed() and expireAll() call it.
  void markChanged(Partition& partition);
  /// Tries to complete the requests that wait on the partition.
  void tryCompleteDelayed(Partition& partition, std::uint64_t bytes = 0);
  void expireAll(Partition& partition);
  [[nodiscard]] Status open(const PartitionAssignment& assignment, const log::LogConfig& config);
  /// Forgets a partition and completes its waiting requests.
  void drop(const TopicPartition& partition);
  /// Applies flush.messages and flush.ms; see FlushScheduler::update().
  void scheduleFlush(const Partition& partition);
  void finishFlush(const TopicPartition& partition, const Status& outcome, FlushScheduler::Done done);
  /// Returns the error that keeps the leader from confirming its unsynced records, if any.
  [[nodiscard]] Error flushFailure(const Partition& partition) const;
  void saveCheckpoints();
  void scheduleExpiration();
  void expireDue();
  void housekeep();

  Options options_;
  log::LogManager& logs_;
  Executor& compute_;  ///< for CPU-heavy work
  net::Loop& loop_;
  TimeSlicer ownSlicer_;
  TimeSlicer& slicer_;
  std::map<TopicPartition, std::unique_ptr<Partition>> partitions_;
  std::set<TopicPartition> offline_;    ///< partitions whose local replica cannot be opened or read
  std::set<TopicPartition> elsewhere_;  ///< partitions that exist but have no local replica
  PartitionIndex index_;
  std::unordered_map<const Partition*, FlushScheduler> flushSchedulers_;  ///< created when a partition first needs one
  std::map<TopicPartition, std::uint64_t> appended_;  ///< bytes appended since the followers were last woken
  Lifetime lifetime_;
  Purgatory purgatory_;
  std::unordered_map<Purgatory::Id, DelayedFetch*> reading_;  ///< fetches that are being read in slices
  ProducerIds producerIds_;
  ReplicationListener* replication_ = nullptr;
  std::function<void(const Partition&)> onChange_;
  std::uint64_t changes_ = 0;
  std::uint64_t isrShrinks_ = 0;
  std::uint64_t isrExpands_ = 0;
  std::vector<TopicPartition> wokenByFollowers_;
  std::vector<TopicPartition> startMoved_;  ///< partitions whose low watermark a follower has raised
  PartitionReader reader_{loop_, options_.log};
  ReplicationThrottle followerThrottle_{"follower"};
  Timer checkpoints_{loop_, [this] { saveCheckpoints(); }};
  Timer timer_{loop_, [this] { expireDue(); }};
  TimePoint timerAt_ = {};
  Timer housekeeping_{loop_, [this] { housekeep(); }};
};

}  // namespace klamm::broker
