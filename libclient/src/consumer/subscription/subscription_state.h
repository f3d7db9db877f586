#pragma once
// A consumer's subscription and its position in each partition.

#include <klamm/record.h>

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "base/uuid.h"
#include "consumer/subscription/assigned_partitions.h"
#include "consumer/subscription/fetch_budget.h"
#include "consumer/subscription/initial_partitions.h"
#include "consumer/subscription/partition_state.h"
#include "consumer/subscription/reset_policy.h"
#include "consumer/subscription/topic_pattern.h"

namespace klamm::consumer {

enum class SubscriptionType : std::uint8_t { None, Topics, Pattern, BrokerPattern, Assigned };

/// What a topic id in new metadata means for a position.
enum class TopicChange : std::uint8_t {
  None,
  Unread,        ///< no fetch has used the position yet, so it may be meant for the new topic
  OtherCluster,  ///< the application has moved to another cluster, and keeps its offsets as in Java
  Reverted,      ///< an earlier id is back, with its position
  NeedsCheck,    ///< see TopicChecks
};

/// What a commit must do with an offset that was read under some topic id.
enum class OffsetValidity : std::uint8_t {
  Valid,
  Undecided,  ///< the topic has a new id, and the check is not finished
  Obsolete,   ///< its topic was deleted
  Unknown,    ///< the topic has a new id, and the consumer no longer has the partition
};

/// Holds the subscription and positions, but no request state. The I/O thread advances the partitions' phases and the
/// application advances their positions. Threading: guarded by ConsumerShared's mutex.
class SubscriptionState {
 public:
  explicit SubscriptionState(ResetPolicy defaultReset) : defaultReset_(defaultReset) {}

  [[nodiscard]] SubscriptionType type() const noexcept { return type_; }
  /// Returns true if the group assigns the partitions.
  [[nodiscard]] bool isByGroup() const noexcept {
    return type_ != SubscriptionType::None && type_ != SubscriptionType::Assigned;
  }
  /// Fails with IllegalState if partitions were assigned manually.
  Status subscribe(std::set<std::string> topics);
  /// Fails with InvalidRegularExpression, or IllegalState as above. matchTopics() supplies the topics.
  Status subscribePattern(const std::string& regex);
  /// Fails with IllegalState as above.
  Status subscribeOnBroker(std::string regex);
  [[nodiscard]] const std::string& brokerPattern() const noexcept { return brokerPattern_; }
  /// Fails with IllegalState if there is a subscription.
  Status assignByUser(const TopicPartitions& partitions);
  void unsubscribe();

  /// Raises the permission of all partitions. Returns true if that gives the I/O thread something to do.
  bool permit(FetchPermission level) noexcept;
  /// Stops requests for this partition until the next permit().
  void suspend(PartitionState& state) noexcept;
  /// Returns true if permit(FetchPermission::Records) would change anything.
  [[nodiscard]] bool awaitsPoll() const noexcept { return awaitsPoll_; }
  /// Returns true if the application has changed its topics, and has not called permit() since.
  [[nodiscard]] bool isNew() const noexcept { return isNew_; }

  [[nodiscard]] const std::set<std::string>& topics() const noexcept { return topics_; }
  /// Returns a number that grows whenever topics() changes.
  [[nodiscard]] std::uint64_t topicsVersion() const noexcept { return topicsVersion_; }
  /// Subscribes to the topics in `all` that match the pattern. Returns true if the subscription changed.
  bool matchTopics(const std::vector<std::string>& all);
  [[nodiscard]] bool isSubscribedTo(const std::string& regex) const;
  /// Returns a matcher for either kind of pattern, or null if the subscription has none.
  [[nodiscard]] TopicMatcher matcher() const;

  /// Applies the group's assignment. Retained partitions keep their state.
  void assignByGroup(const TopicPartitions& partitions, std::int32_t generation = -1);
  /// Stops the records of these partitions. They keep their positions until dropRevoked().
  void markRevoked(const TopicPartitions& partitions) noexcept;
  void dropRevoked(std::int32_t generation) noexcept;
  [[nodiscard]] TopicPartitions assigned() const;
  [[nodiscard]] std::size_t assignedCount() const noexcept { return partitions_.size(); }

  [[nodiscard]] AssignedPartitions& partitions() noexcept { return partitions_; }
  [[nodiscard]] const AssignedPartitions& partitions() const noexcept { return partitions_; }
  /// Marks every partition, and lets the next poll() grant any permission that is missing.
  void markAll() noexcept;

  /// Returns auto.offset.reset, unless alwaysResetToEarliest() has replaced it for the partition's topic.
  [[nodiscard]] ResetPolicy defaultReset(const PartitionState& state) const noexcept;
  void alwaysResetToEarliest(const std::string& topic) { resetToEarliest_.insert(topic); }
  void forgetResetsToEarliest() noexcept { resetToEarliest_.clear(); }
  /// Has counts only if auto.offset.reset is not set.
  [[nodiscard]] InitialPartitions& initialPartitions() noexcept { return initialPartitions_; }
  /// Requests the reset of a partition without a committed offset. Returns false if auto.offset.reset is none. Call
  /// topicChanged() afterwards.
  [[nodiscard]] bool requestInitialReset(PartitionState& state);
  /// Starts at the committed offset. Call topicChanged() afterwards.
  void startAtCommit(PartitionState& state, const Position& committed);
  /// The application's seeks. They take effect at its next permit(). A seek that has a leader epoch and returns to a
  /// fetched record stays with that record's topic. Any other seek applies to whichever topic the next fetch finds.
  /// With `mayContinue`, a seek to the current position keeps what was fetched, unless the partition is paused.
  void seek(PartitionState& state, const Position& to, bool mayContinue = false);
  void seek(PartitionState& state, ResetPolicy::Kind to);
  void requestReset(PartitionState& state, const ResetPolicy& policy);
  /// Discards the buffered records and those in flight, but keeps the position.
  static void refetch(PartitionState& state);
  /// Sets the position that a lookup found.
  void startAt(PartitionState& state, const Position& position, bool validate);
  /// Handles a new leader or epoch. Validates the position first if it has an epoch and the broker supports that.
  void onLeaderChanged(PartitionState& state, std::int32_t leaderEpoch, bool canValidate);
  /// Raises PartitionState::awaitedEpoch, now or when the partition is assigned.
  void awaitEpoch(const TopicPartition& partition, std::int32_t epoch);
  /// Takes the topic's id from new metadata.
  TopicChange topicChanged(PartitionState& state, const Uuid& topicId, const std::string& clusterId);
  /// Ends the topic check: the position is valid under the new id.
  static void keepPosition(PartitionState& state);
  /// Ends the topic check: requests a reset to the start, or to nowhere if auto.offset.reset is none.
  void startAgain(PartitionState& state);
  /// Judges an offset that was read under `readFrom`. `topicId` is from the current metadata, and may be zero. If the
  /// offset is valid, updates `readFrom` to the id that the commit must name.
  [[nodiscard]] OffsetValidity validityOf(const TopicPartition& partition, std::int64_t offset, Uuid& readFrom,
                                          const Uuid& topicId) const;
  void onValidated(PartitionState& state) { transitionTo(state, PartitionState::Phase::Fetching); }
  /// Records that the application has consumed everything before `next`.
  static void onConsumed(PartitionState& state, std::int64_t next, std::optional<std::int32_t> epoch);

  // For consumeTransformProduce(), ParallelConsumer and StartCommits. They commit what a reset chose before they read
  // on, because the next owner would otherwise reset again, and might skip records.
  void holdResets(bool holds);
  /// Notes that a reset has just set the position. With `holds`, the partition is held even without holdResets().
  void noteReset(PartitionState& state, bool holds) noexcept;
  /// Returns true once after a partition has become held.
  [[nodiscard]] bool takeNewHold() noexcept { return std::exchange(hasNewHold_, false); }
  /// Returns the positions of the held partitions.
  [[nodiscard]] OffsetMap heldResets() const;
  /// Lets the held partitions continue if these are still their positions.
  void releaseResets(const OffsetMap& committed) noexcept;

  /// Puts the fetches under a FetchBudget. Call it before any partition is assigned.
  void limitFetches(const FetchBudget::Settings& settings) noexcept { fetchBudget_.emplace(settings, partitions_); }
  /// Returns null unless the consumer belongs to a ParallelConsumer.
  [[nodiscard]] FetchBudget* fetchBudget() noexcept { return fetchBudget_ ? &*fetchBudget_ : nullptr; }

  /// Returns the positions to commit.
  [[nodiscard]] OffsetMap allConsumed() const;
  /// Returns the partitions that need the request that ends this phase, sorted by name.
  [[nodiscard]] std::vector<PartitionState*> needingLookUp(PartitionState::Phase phase, TimePoint now);

 private:
  static void transitionTo(PartitionState& state, PartitionState::Phase to);
  PartitionState makeState(const TopicPartition& partition, std::int32_t generation);
  static void startIncarnation(PartitionState& state);
  /// Ties the position to the topic that the partition had when it was revoked.
  static void inherit(PartitionState& state, const PartitionState& revoked);
  /// Drops buffered records of unsubscribed topics. Called when the topics or partitions change.
  void markLeaving();

  SubscriptionType type_ = SubscriptionType::None;
  std::set<std::string> topics_;
  std::uint64_t topicsVersion_ = 0;
  std::string pattern_;
  TopicMatcher matches_;  ///< of pattern_
  std::string brokerPattern_;
  AssignedPartitions partitions_;
  /// Partitions that were read and then revoked. Deleting a topic causes a rebalance, which must not hide the new id.
  AssignedPartitions::States revoked_;
  ResetPolicy defaultReset_;
  std::set<std::string> resetToEarliest_;
  InitialPartitions initialPartitions_;
  std::optional<FetchBudget> fetchBudget_;
  bool holdsResets_ = false;
  bool mayHaveHeld_ = false;  ///< saves heldResets() a visit to the marked partitions
  bool hasNewHold_ = false;
  bool isNew_ = false;
  bool awaitsPoll_ = false;
  std::map<TopicPartition, std::int32_t> awaitedEpochs_;  ///< of partitions that are not assigned
  std::uint64_t nextIncarnation_ = 1;
};

}  // namespace klamm::consumer
