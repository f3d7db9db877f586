#pragma once
// Determines the positions of assigned partitions: committed offsets, resets, and validation after a leader change.

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "base/clock.h"
#include "base/lifetime.h"
#include "client/logging/stall_log.h"
#include "client/metadata/metadata.h"
#include "client/network/network_client.h"
#include "consumer/offsets/epoch_checks.h"
#include "consumer/offsets/list_offsets.h"
#include "consumer/offsets/lookup_context.h"
#include "consumer/offsets/offset_commits.h"
#include "consumer/offsets/start_commits.h"
#include "consumer/offsets/topic_checks.h"
#include "consumer/state/consumer_shared.h"
#include "protocol/23_offset_for_leader_epoch.h"

namespace klamm::consumer {

/// Moves every partition of SubscriptionState towards Fetching.
///
/// Sends requests only with a FetchPermission. After a failure, the partition waits for a new permission. A partition
/// whose topic has a new id first waits for TopicChecks, and one whose leader is older than its position for
/// EpochChecks. Reports problems that it cannot resolve (auto.offset.reset=none, authorization failures) to the
/// application. Threading: the I/O thread. Holds the shared mutex only briefly.
class Positions {
 public:
  struct Settings {
    bool hasGroup = false;
    bool isResetUnset = false;  ///< auto.offset.reset is not set
    bool autoCommit = false;
    bool readCommitted = false;
    Duration requestTimeout = std::chrono::seconds(30);
    Duration retryBackoff = std::chrono::milliseconds(100);
  };
  Positions(Settings settings, const LookupContext& context, ConsumerShared& shared, GroupCoordinatorLink& coordinator,
            OffsetQueries& queries, OffsetCommits* commits);

  [[nodiscard]] TimePoint run(TimePoint now);
  /// Call when partition leaders or topic ids may have changed.
  void onClusterChanged(const client::ClusterSnapshot& cluster);
  /// Call with the result of committed(). The application may seek there without the epoch.
  void noteEpochs(const OffsetMap& committed);

 private:
  struct PendingPartition {
    TopicPartition partition = {};
    std::uint64_t incarnation = 0;
  };
  using PendingByNode = std::map<client::NodeId, std::vector<PendingPartition>>;

  /// Queues an error for the next poll(), and suspends the partition. A seek before then cancels the error.
  void raise(PartitionState& state, Error error) KLAMM_REQUIRES(shared_.mutex);
  /// Tells InitialPartitions how many partitions the topic has.
  void notePartitionCount(const std::string& topic, const client::ClusterSnapshot& cluster)
      KLAMM_REQUIRES(shared_.mutex);
  /// Does so for each topic of the subscription.
  void noteSubscribedTopics(const client::ClusterSnapshot& cluster) KLAMM_REQUIRES(shared_.mutex);
  /// Applies the topic id and the leader epoch.
  void noteMetadata(PartitionState& state, const client::ClusterSnapshot& cluster) KLAMM_REQUIRES(shared_.mutex);
  void startWithoutCommit(PartitionState& state) KLAMM_REQUIRES(shared_.mutex);
  void lookUpCommitted(TimePoint now);
  /// With `listsAll`, asks for all the group's offsets, and not only for those of `requested`.
  void startLookup(std::vector<PendingPartition> requested, bool listsAll, TimePoint now);
  void onCommittedOffsets(const std::vector<PendingPartition>& requested, bool listsAll, Result<OffsetMap> offsets);
  /// Tells InitialPartitions what the commits say about the topics of `requested`.
  void readNotes(const std::vector<PendingPartition>& requested, const OffsetMap& committed)
      KLAMM_REQUIRES(shared_.mutex);
  /// Returns the timestamp for the partition's next ListOffsets.
  [[nodiscard]] std::int64_t resetTarget(const PartitionState& state) const KLAMM_REQUIRES(shared_.mutex);
  void reset(const client::ClusterSnapshot& cluster, TimePoint now);
  void onResetResponse(const std::vector<PendingPartition>& requested, Result<protocol::ListOffsetsResponse> response);
  void applyReset(const PendingPartition& pending, const FoundOffset& found, TimePoint now)
      KLAMM_REQUIRES(shared_.mutex);
  void validate(const client::ClusterSnapshot& cluster, TimePoint now);
  /// Sets or clears the partition's awaited epoch.
  void checkEpoch(PartitionState& state, const client::ClusterSnapshot& cluster, TimePoint now)
      KLAMM_REQUIRES(shared_.mutex);
  void dropForeignEpoch(PartitionState& state, std::int32_t leaderEpoch) KLAMM_REQUIRES(shared_.mutex);
  void onValidationResponse(const std::vector<PendingPartition>& requested,
                            Result<protocol::OffsetForLeaderEpochResponse> response);
  void applyValidation(const PendingPartition& pending,
                       const protocol::OffsetForLeaderEpochResponse::EpochEndOffset& end) KLAMM_REQUIRES(shared_.mutex);
  /// Logs the cause, unless there is none.
  void retryLater(const std::vector<PendingPartition>& requested, const Error& cause, TimePoint now)
      KLAMM_REQUIRES(shared_.mutex);
  void logReset(const PartitionState& state, std::int64_t offset) const KLAMM_REQUIRES(shared_.mutex);
  [[nodiscard]] bool canValidate(client::NodeId node) const;
  [[nodiscard]] std::int32_t leaderEpoch(const TopicPartition& partition) const;

  Settings settings_;
  ConsumerShared& shared_;
  client::NetworkClient& network_;
  client::Metadata& metadata_;
  OffsetCommits* commits_;
  const Clock& clock_;
  const Log log_;
  client::StallLog stalls_{log_, {.activity = "find the position in"}};
  std::function<void()> changed_;
  TopicChecks topicChecks_;
  EpochChecks epochChecks_;
  std::optional<StartCommits> startCommits_;
  Lifetime lifetime_;
};

}  // namespace klamm::consumer
