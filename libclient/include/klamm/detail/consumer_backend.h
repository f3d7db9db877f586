#pragma once
// The consumer without templates or exceptions. Consumer and the C API build on it.

#include <klamm/assignor.h>
#include <klamm/bytes.h>
#include <klamm/callback.h>
#include <klamm/config.h>
#include <klamm/detail/export.h>
#include <klamm/detail/poll_result.h>
#include <klamm/error.h>
#include <klamm/health.h>
#include <klamm/metadata.h>
#include <klamm/metrics.h>
#include <klamm/rebalance_listener.h>
#include <klamm/record.h>
#include <klamm/result.h>
#include <klamm/timeout.h>
#include <klamm/wait_limit.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

namespace klamm {

/// Receives the result of a commit. Runs inside poll(), a later commit or close() on the application's thread.
using CommitCallback = Callback<void(const OffsetMap&, const Error&)>;

/// Receives the result of an offset lookup, which is empty on error. Runs on the consumer's I/O thread.
template <class Offset>
using LookupCallback = Callback<void(std::map<TopicPartition, Offset>, const Error&)>;

/// A regular expression that the broker matches against topic names, in RE2 syntax. Threading: value type.
struct SubscriptionPattern {
  std::string pattern = {};
};

/// Whether a closing consumer leaves its group.
enum class GroupMembershipOperation : std::uint8_t {
  Default,        ///< a dynamic member leaves, and a static member (group.instance.id) remains
  LeaveGroup,     ///< the other members get its partitions at once
  RemainInGroup,  ///< its partitions wait until it returns under its instance id, or its session times out
};

/// The options of Consumer::close(). Threading: value type.
struct CloseOptions {
  Timeout timeout = std::chrono::seconds(30);
  GroupMembershipOperation groupMembershipOperation = GroupMembershipOperation::Default;
};

namespace detail {

/// Notified when a consumer commits successfully or closes. Threading: called on the application's thread.
class KLAMM_EXPORT ConsumerObserver {
 public:
  virtual ~ConsumerObserver() = default;
  virtual void onCommit(const OffsetMap& offsets) noexcept = 0;
  virtual void onClose() noexcept = 0;
};

/// The optional parts of a poll(). Threading: value type.
struct PollOptions {
  RecordDecoder* decoder = nullptr;  ///< null if the records are decoded on access
  std::stop_token stop = {};
  /// Set by asyncPoll(). If the result is destroyed before the application has seen it, its records come again.
  bool isAsync = false;
  Millis readyWithin = Millis::max();  ///< makes the descriptor readable after this time at the latest
  std::size_t maxRecords = SIZE_MAX;   ///< applies in addition to max.poll.records
  /// Runs no listener or callback, and returns no records while one is due. Does not wait, or update the descriptor.
  bool onlyTakes = false;
};

/// See Consumer for the methods. A timeout of std::nullopt means default.api.timeout.ms.
/// Threading: one thread at a time, except for wakeup(), metrics() and health(). A second thread gets
/// ConcurrentModification.
class KLAMM_EXPORT ConsumerBackend {
 public:
  using ApiTimeout = std::optional<Millis>;

  virtual ~ConsumerBackend() = default;

  /// Must precede all other calls.
  virtual void setObserver(std::shared_ptr<ConsumerObserver> observer) noexcept = 0;

  virtual Status subscribe(std::vector<std::string> topics, std::shared_ptr<RebalanceListener> listener) = 0;
  virtual Status subscribePattern(std::string regex, std::shared_ptr<RebalanceListener> listener) = 0;
  virtual Status subscribeOnBroker(SubscriptionPattern pattern, std::shared_ptr<RebalanceListener> listener) = 0;
  virtual Status unsubscribe() = 0;
  virtual Status assign(TopicPartitions partitions) = 0;
  virtual Result<TopicPartitions> assignment() = 0;
  virtual Result<std::vector<std::string>> subscription() = 0;

  /// Fills `out`, whose memory the caller reuses.
  /// Fails with SerializationFailed if the decoder rejects the first record. The records count as finished at once.
  virtual Status poll(Millis timeout, FetchedRecords& out, const PollOptions& options = {}) = 0;
  /// Works the same way, but follows the application's loop over the result.
  virtual Status poll(Millis timeout, SharedResult& out, const PollOptions& options = {}) = 0;

  /// If `offsets` is absent, commits the positions of all assigned partitions.
  virtual Status commitSync(std::optional<OffsetMap> offsets, const WaitLimit& limit) = 0;
  virtual Status commitAsync(std::optional<OffsetMap> offsets, CommitCallback callback) = 0;

  virtual Status seek(const TopicPartition& partition, OffsetAndMetadata to) = 0;
  /// Like seek(), but records of the last poll return to the front of the buffer.
  virtual Status putBack(const TopicPartition& partition, OffsetAndMetadata first) = 0;
  /// An empty list means all assigned partitions.
  virtual Status seekToBeginning(const TopicPartitions& partitions) = 0;
  virtual Status seekToEnd(const TopicPartitions& partitions) = 0;
  virtual Result<std::int64_t> position(const TopicPartition& partition, const WaitLimit& limit) = 0;
  /// Returns the offsets that a commit without arguments would store. Never blocks.
  virtual Result<OffsetMap> positions() = 0;
  virtual Result<OffsetMap> committed(const TopicPartitions& partitions, const WaitLimit& limit) = 0;
  virtual Result<std::map<TopicPartition, std::int64_t>> beginningOffsets(const TopicPartitions& partitions,
                                                                          const WaitLimit& limit) = 0;
  virtual Result<std::map<TopicPartition, std::int64_t>> endOffsets(const TopicPartitions& partitions,
                                                                    const WaitLimit& limit) = 0;
  virtual Result<std::map<TopicPartition, std::optional<OffsetAndTimestamp>>> offsetsForTimes(
      const std::map<TopicPartition, std::int64_t>& times, const WaitLimit& limit) = 0;
  virtual Result<std::vector<PartitionInfo>> partitionsFor(const std::string& topic, const WaitLimit& limit) = 0;
  virtual Result<std::map<std::string, std::vector<PartitionInfo>>> listTopics(const WaitLimit& limit) = 0;

  virtual Status pause(const TopicPartitions& partitions) = 0;
  virtual Status resume(const TopicPartitions& partitions) = 0;
  virtual Result<TopicPartitions> paused() = 0;
  virtual Result<std::optional<std::int64_t>> currentLag(const TopicPartition& partition) = 0;
  virtual Result<ConsumerGroupMetadata> groupMetadata() = 0;
  virtual Status enforceRebalance(std::string reason) = 0;
  virtual Result<Metrics> metrics() = 0;
  [[nodiscard]] virtual Health health() const = 0;

  // For consumeTransformProduce().
  /// Returns true if the consumer reads only committed records, and leaves all commits to the application.
  [[nodiscard]] virtual bool suitsTransactions() const noexcept = 0;
  [[nodiscard]] virtual Millis maxPollInterval() const noexcept = 0;
  /// Returns true if wakeup() was called, and has not interrupted a call yet.
  [[nodiscard]] virtual bool hasWakeup() const noexcept = 0;
  /// While this is on, poll() returns no records as long as the member rejoins its group. It also returns none of a
  /// partition whose position a reset has moved, until releaseResets(). Such a reset ends a waiting poll().
  virtual Status holdForTransactions(bool holds) = 0;
  /// Returns the positions of the partitions that wait for releaseResets(), or none while the member rejoins.
  virtual Result<OffsetMap> heldResets() = 0;
  /// Lets the partitions continue whose positions these are.
  virtual Status releaseResets(const OffsetMap& committed) = 0;

  /// Safe to call from any thread or a signal handler.
  virtual void wakeup() noexcept = 0;
  /// Finishes within the timeout even if the network fails. Returns the first error encountered.
  virtual Status close(const CloseOptions& options) = 0;
  Status close(Millis timeout) { return close(CloseOptions{.timeout = timeout}); }

  // For event loops. If one of these returns an error, its callback never runs.
  virtual Result<int> readyDescriptor() = 0;
  /// Returns a pointer that expires when the consumer is destroyed. Call readyDescriptor() first.
  [[nodiscard]] virtual std::weak_ptr<const void> lifetime() const noexcept = 0;
  virtual Result<RevocationToken> extendRevocation() = 0;
  /// Returns true if a poll would find `count` records, or if waiting cannot add any to it. Otherwise the records that
  /// are buffered now do not make the descriptor readable, until the next call. Never blocks.
  virtual Result<bool> hasRecords(std::size_t count) = 0;
  /// A `key` names the commit for abandonCommit().
  virtual Status commitWithRetries(std::optional<OffsetMap> offsets, ApiTimeout timeout, DoneCallback callback,
                                   const void* key = nullptr) = 0;
  /// Treats that commit like an interrupted commitSync(): it still makes its first attempt, but no other.
  virtual Status abandonCommit(const void* key) = 0;
  virtual Status committedAsync(const TopicPartitions& partitions, ApiTimeout timeout,
                                LookupCallback<OffsetAndMetadata> callback) = 0;
  virtual Status beginningOffsetsAsync(const TopicPartitions& partitions, ApiTimeout timeout,
                                       LookupCallback<std::int64_t> callback) = 0;
  virtual Status endOffsetsAsync(const TopicPartitions& partitions, ApiTimeout timeout,
                                 LookupCallback<std::int64_t> callback) = 0;
  virtual Status offsetsForTimesAsync(const std::map<TopicPartition, std::int64_t>& times, ApiTimeout timeout,
                                      LookupCallback<std::optional<OffsetAndTimestamp>> callback) = 0;
  /// Unlike partitionsFor(), makes one attempt.
  virtual Status partitionsForAsync(const std::string& topic, ApiTimeout timeout,
                                    LookupCallback<PartitionInfo> callback) = 0;
  virtual Status closeAsync(const CloseOptions& options, DoneCallback callback) = 0;
};

/// Creates the backend. Fails if the configuration is invalid.
[[nodiscard]] KLAMM_EXPORT Result<std::unique_ptr<ConsumerBackend>> makeConsumerBackend(
    const Config& config, std::vector<std::shared_ptr<PartitionAssignor>> assignors = {});

}  // namespace detail
}  // namespace klamm
