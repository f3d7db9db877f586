#pragma once
// Decides when to fetch each partition and from which broker, and applies the responses.

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "client/metadata/metadata.h"
#include "consumer/fetch/fetch_buffer.h"
#include "consumer/fetch/fetch_growth.h"
#include "consumer/fetch/fetch_lanes.h"
#include "consumer/fetch/fetch_preview.h"
#include "consumer/fetch/fetch_session.h"
#include "consumer/fetch/fetched_partition.h"
#include "consumer/subscription/subscription_state.h"
#include "protocol/01_fetch.h"

namespace klamm::consumer {

/// Plans Fetch requests, with at most one unanswered request per lane. Handles responses in two steps:
/// validateResponse() scans the bytes without touching shared state, and apply() advances the partitions.
///
/// All fetching pauses while unpaused partitions have fetch.max.bytes buffered. A lane also pauses while any of its
/// partitions has more than its limit buffered, or has records in a buffer that exceeds the ReadAhead. With
/// onPreview(), the next request can be sent before a response is complete:
///
///     buffered, one partition:   [response 1: being read][response 2] | hold      until response 1 is drained
///     begun, nothing buffered:   [response 3: arriving] <-- [request 4]
///
/// Request 4 uses the end offset that onPreview() predicted. Response 4 is dropped if it starts past
/// the valid part of response 3, or if the position has jumped in the meantime.
///
/// Threading: one thread. The caller holds the lock that guards the arguments.
class Fetcher {
 public:
  /// With `main`, creates the fetcher that catches up on what the requests of `main` leave out.
  explicit Fetcher(FetchSettings settings, const Fetcher* main = nullptr)
      : settings_(std::move(settings)), main_(main) {}
  Fetcher(const Fetcher&) = delete;
  Fetcher& operator=(const Fetcher&) = delete;

  struct Request {
    client::NodeId node = -1;
    std::size_t lane = 0;
    protocol::FetchRequest body = {};
    bool topicIds = false;  ///< if false, use version 12 or earlier
  };
  /// Returns the requests to send now and marks them as in flight.
  [[nodiscard]] std::vector<Request> plan(SubscriptionState& subscriptions, const client::ClusterSnapshot& cluster,
                                          TimePoint now);
  /// Returns the extra connections to open or to close after a plan().
  [[nodiscard]] std::vector<client::LaneChange> takeLaneChanges();
  void onLaneAttemptEnded(client::NodeId node, bool isOpen, TimePoint now) { lanes_.onAttemptEnded(node, isOpen, now); }
  /// Returns true if the last plan() delayed a fetch until the application takes records.
  [[nodiscard]] bool held() const noexcept { return held_; }
  /// Returns true if the last plan() found a partition with an unknown leader or preferred follower.
  [[nodiscard]] bool metadataMissing() const noexcept { return metadataMissing_; }
  /// Returns true if the last plan() found a partition that is missing from its broker's request in flight.
  [[nodiscard]] bool leavesOutPartitions() const noexcept { return leavesOutPartitions_; }
  /// Returns when the next backoff expires.
  [[nodiscard]] TimePoint retryAt() const noexcept { return retryAt_; }
  /// Returns when plan() will visit all partitions again, so that a change without a mark cannot stall a partition.
  [[nodiscard]] TimePoint nextFullScan() const noexcept { return nextFullScan_; }
  static constexpr Duration kFullScanInterval = std::chrono::seconds(10);

  /// The requested partitions whose position is not tied to a topic id yet, with their incarnations.
  using FirstReads = std::map<TopicPartition, std::uint64_t>;
  struct PartitionResult {
    std::shared_ptr<const TopicPartition> name = {};
    std::uint64_t incarnation = 0;
    std::int64_t fetchOffset = 0;
    bool fromReplica = false;
    bool isPredicted = false;
    ErrorCode error = ErrorCode::None;
    std::int64_t highWatermark = -1;
    std::int64_t lastStableOffset = -1;
    std::int64_t logStartOffset = -1;
    std::int32_t preferredReplica = -1;
    std::unique_ptr<FetchedPartition> records = {};
  };
  struct ValidatedResponse {
    std::vector<PartitionResult> partitions = {};
    std::vector<client::LeaderHint> hints = {};
    std::vector<Node> nodes = {};  ///< addresses that came with the hints
    std::size_t bytes = 0;         ///< total size of the record batches
    FetchLane from = -1;
    FirstReads firstReads = {};  ///< those without an error, even if the response omits them as idle
    bool isLost = false;
    bool timedOut = false;
    bool isThrottled = false;
    bool wantsNewMetadata = false;  ///< a top-level error suggests stale metadata
    FetchTiming timing = {};
    TimePoint sentAt = {};
    Duration linkRoundTrip = {};  ///< ConnectionStatus::roundTrip, if isWatched()
  };
  /// Returns true if the response counts for the number of lanes.
  [[nodiscard]] bool isWatched(const ValidatedResponse& response) const {
    return lanes_.watches(response.from.node, response.bytes);
  }
  /// Notes that the first bytes of a response have arrived. Optional for a response that arrives in one piece.
  void onFirstBytesArrived(FetchLane lane, TimePoint now);
  /// Handles the start of a response. Returns true if the next request on `lane` need not wait for the rest.
  [[nodiscard]] bool onPreview(FetchLane lane, const FetchPreview& preview);
  [[nodiscard]] ValidatedResponse validateResponse(FetchLane lane, Result<protocol::FetchResponse> response,
                                                   TimePoint now);
  /// Applies a validated response. Returns true if the metadata needs a refresh.
  [[nodiscard]] bool apply(ValidatedResponse result, SubscriptionState& subscriptions, FetchBuffer& buffer,
                           TimePoint now);

  /// Returns the requests that close the fetch sessions at shutdown.
  [[nodiscard]] std::vector<Request> closeSessions();

 private:
  struct Prediction {
    std::uint64_t incarnation = 0;
    std::int64_t from = 0;   ///< the requested offset
    std::int64_t next = -1;  ///< the predicted end offset
  };
  struct InFlight {
    TimePoint sentAt = {};
    TimePoint awaitedSince = {};  ///< when it was sent, or when the previous response ended if that was later
    std::optional<TimePoint> firstBytesAt = {};
    FirstReads firstReads = {};
    /// The partitions in response order, once the response has begun. The session may have others by its end.
    std::vector<RequestedPartition> previewed = {};
    std::map<const TopicPartition*, Prediction> predictions = {};  ///< by the names in `previewed`
  };
  /// The state of one lane.
  struct Broker {
    FetchSession session = {};
    std::optional<InFlight> inFlight = {};  ///< the session's last request
    std::optional<InFlight> arriving = {};  ///< partially received; it precedes inFlight
    TimePoint retryAt = {};                 ///< set from a failure until the next response
    RoundTripEstimate roundTrip = {};
    bool isFailing = false;  ///< only set with a FetchBudget
    // Collected by plan().
    bool held = false;
    bool hasBuffered = false;
    bool awaitsBackoff = false;  ///< its request leaves out a partition, and so must not outlast the backoff
    FirstReads firstReads = {};
  };
  /// Where the metadata says to fetch a partition.
  struct Route {
    client::NodeId node = -1;  ///< -1 if the leader is unknown
    std::size_t lane = 0;
    Uuid topicId = {};
    std::int32_t leaderEpoch = -1;
    bool fromReplica = false;
    bool isReplicaOffline = false;
  };
  /// Everything outside a partition's own state that its request depends on.
  struct FetchInputs {
    std::uint64_t clusterVersion = 0;
    std::uint64_t assignmentVersion = 0;
    std::uint64_t laneLayout = 0;
    friend bool operator==(const FetchInputs&, const FetchInputs&) = default;
  };
  using Samples = std::vector<std::pair<PartitionState*, FetchGrowth::Sample>>;

  /// Marks the partitions whose request may have changed although their state has not.
  void markAffected(SubscriptionState& subscriptions, const client::ClusterSnapshot& cluster, TimePoint now);
  /// Checks that a visit to the unmarked partitions would change nothing.
  void checkIdlePartitions(const AssignedPartitions& partitions, const client::ClusterSnapshot& cluster,
                           TimePoint now) const;
  [[nodiscard]] static Route routeOf(const PartitionState& state, const client::ClusterSnapshot& cluster,
                                     TimePoint now);
  /// Returns the route if the partition can be fetched now.
  [[nodiscard]] std::optional<Route> usableRoute(PartitionState& state, const client::ClusterSnapshot& cluster,
                                                 TimePoint now);
  void noteFailingBrokers(TimePoint now);
  /// Sets the lane of the route. Returns false if the partition must first wait for a response on its former lane.
  [[nodiscard]] bool chooseLane(PartitionState& state, Route& route);
  [[nodiscard]] bool awaitsResponse(FetchLane lane, const PartitionState& state) const;
  /// Updates the partition in the FetchBudget. Returns false if the next request must leave it out.
  [[nodiscard]] bool isWithinBudget(PartitionState& state, const std::optional<Route>& route);
  /// Updates the partition in the sessions. Returns true if it is idle.
  [[nodiscard]] bool planPartition(PartitionState& state, const client::ClusterSnapshot& cluster, TimePoint now);
  void planCatchUp(PartitionState& state, const client::ClusterSnapshot& cluster, TimePoint now);
  /// Adds the partition to the broker's next request. Returns true if its last request had this position too.
  bool want(Broker& broker, const PartitionState& state, RequestedPartition requested);
  [[nodiscard]] RequestedPartition requestFor(const Broker& broker, const PartitionState& state,
                                              const Route& route) const;
  /// Returns true if the partition takes no part in FetchGrowth's budget, and has no other work pending.
  [[nodiscard]] bool mayBeIdle(const PartitionState& state) const noexcept;
  [[nodiscard]] bool shouldCatchUp(client::NodeId node, const PartitionState& state, TimePoint now);
  [[nodiscard]] std::vector<Request> startRequests(std::size_t buffered, TimePoint now);
  [[nodiscard]] Request makeRequest(FetchLane lane, FetchSession& session, Duration maxWait);
  [[nodiscard]] static std::int64_t predictedOffset(const Broker& broker, const PartitionState& state);
  [[nodiscard]] std::int32_t limitOf(const PartitionState& state) const noexcept;
  [[nodiscard]] static FetchTiming measure(Broker& broker, const InFlight& request, TimePoint now);
  [[nodiscard]] bool isBehind(const PartitionState& state) const noexcept {
    return state.isBehind(settings_.readCommitted);
  }
  void reportToLanes(const ValidatedResponse& result, const AssignedPartitions& partitions, TimePoint now);
  static void applyLostResponse(const ValidatedResponse& result, AssignedPartitions& partitions);
  void adaptLimits(const Samples& samples, AssignedPartitions& partitions, TimePoint now) const;
  void applyRecords(PartitionResult& result, PartitionState& state, FetchBuffer& buffer, TimePoint now) const;
  [[nodiscard]] static bool alignWithBuffered(PartitionResult& result, const PartitionState& state);
  /// Adds the partitions of a response to `result`.
  void validatePartitions(protocol::FetchResponse& response, const InFlight& request, bool wasPreviewed,
                          const FetchSession& session, ValidatedResponse& result) const;
  [[nodiscard]] PartitionResult validatePartition(const RequestedPartition& requested,
                                                  protocol::FetchResponse::PartitionData& data) const;
  [[nodiscard]] bool applyError(PartitionResult& result, PartitionState& state, FetchBuffer& buffer,
                                TimePoint now) const;
  void queueError(const PartitionResult& result, PartitionState& state, FetchBuffer& buffer) const;
  void retryBy(TimePoint deadline) { retryAt_ = std::min(retryAt_, deadline); }

  FetchSettings settings_;
  const Fetcher* main_;
  std::map<FetchLane, Broker> brokers_;
  FetchLanes lanes_{settings_};                 ///< only the main fetcher uses it
  std::optional<FetchInputs> inputs_;           ///< at the last full scan
  TimePoint replicaExpiry_ = TimePoint::max();  ///< no idle partition's preferred replica expires earlier
  TimePoint nextFullScan_ = TimePoint::max();
  FetchBudget* budget_ = nullptr;  ///< SubscriptionState::fetchBudget() at the last plan()
  bool copiesRecords_ = false;
  bool held_ = false;
  bool metadataMissing_ = false;
  bool leavesOutPartitions_ = false;
  TimePoint retryAt_ = TimePoint::max();
};

}  // namespace klamm::consumer
