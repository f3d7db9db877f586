#pragma once
// The connections on which a consumer fetches, and how much each may ask for.

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

#include "base/clock.h"
#include "client/network/lanes.h"
#include "consumer/fetch/fetch_growth.h"
#include "consumer/fetch/fetch_session.h"
#include "consumer/fetch/fetch_settings.h"
#include "consumer/fetch/read_ahead.h"
#include "consumer/subscription/assigned_partitions.h"

namespace klamm::consumer {

/// One of the connections on which a consumer fetches from a broker. Threading: value type.
struct FetchLane {
  // NOLINTNEXTLINE(google-explicit-constructor): a broker stands for its usual connection
  FetchLane(client::NodeId broker, std::size_t number = 0) noexcept : node(broker), lane(number) {}
  client::NodeId node;
  std::size_t lane;
  friend auto operator<=>(const FetchLane&, const FetchLane&) = default;
};

/// Returns the buffered bytes of the partitions.
[[nodiscard]] ReadAhead::Buffered bufferedIn(const AssignedPartitions& partitions) noexcept;

/// Keeps the client::Lanes of each broker, and divides one ReadAhead among all lanes. Threading: as Fetcher.
class FetchLanes {
 public:
  /// What a Fetch response, or its loss, has shown.
  struct Response {
    FetchLane from;
    TimePoint at = {};
    std::size_t bytes = 0;
    bool isLost = false;
    bool isThrottled = false;
    bool leavesBacklog = false;  ///< one of its partitions has more records
    FetchTiming timing = {};
    Duration linkRoundTrip = {};  ///< ConnectionStatus::roundTrip, if watches()
  };

  /// `settings` must outlive it.
  explicit FetchLanes(const FetchSettings& settings) noexcept : settings_(settings) {}

  /// Returns the lane that the partition should use at this broker.
  [[nodiscard]] std::size_t laneOf(PartitionState& state, client::NodeId node);
  /// Returns true if a response of this size counts for the number of lanes.
  [[nodiscard]] bool watches(client::NodeId node, std::size_t bytes) const;
  /// Call it before the response's records enter the buffer.
  void onResponse(const Response& response, const AssignedPartitions& partitions);
  void onBuffered(std::size_t bytes) noexcept { readAhead_.onFetched(bytes); }
  /// Records that a lane has no partitions to fetch.
  void onIdle(FetchLane lane) { latencies_.erase(lane); }
  void onAttemptEnded(client::NodeId node, bool isOpen, TimePoint now) { lanes_.at(node).onAttemptEnded(isOpen, now); }

  /// Follows the load and the buffer. Returns when to call it again. A FetchBudget takes the place of the ReadAhead.
  [[nodiscard]] TimePoint update(const AssignedPartitions& partitions, bool hasBudget, TimePoint now);
  /// Changes whenever partitions may have to move.
  [[nodiscard]] std::uint64_t layout() const noexcept;
  /// Returns the connections to open or to close. `isBusy(FetchLane)` returns true while a request is in flight.
  template <class IsBusy>
  [[nodiscard]] std::vector<client::LaneChange> takeChanges(const IsBusy& isBusy) {
    std::vector<client::LaneChange> changes;
    for (auto& [node, lanes] : lanes_)
      lanes.takeChanges(changes, [&](std::size_t lane) { return isBusy(FetchLane(node, lane)); });
    return changes;
  }

  /// Returns the most that may be buffered without a pause.
  [[nodiscard]] std::size_t bufferLimit() const noexcept;
  /// Returns the size of the next request to this broker. Call it after FetchSession::fill().
  [[nodiscard]] std::int32_t nextRequestSize(client::NodeId node, const FetchSession& session);

 private:
  /// Before topic ids (Kafka 2.8), a session does not let partitions with live traffic take turns (KAFKA-12330). The
  /// first ones would fill every small response.
  [[nodiscard]] bool adapts() const noexcept { return mayAdapt_ && hasTopicIds_; }
  [[nodiscard]] client::Lanes& lanesOf(client::NodeId node);
  void noteLatency(const Response& response);
  [[nodiscard]] std::size_t backlogsOf(const Response& response, const AssignedPartitions& partitions) const;

  const FetchSettings& settings_;
  std::map<client::NodeId, client::Lanes> lanes_;
  std::map<FetchLane, Duration> latencies_;  ///< of the lanes whose last response has left a backlog
  ReadAhead readAhead_;
  bool mayAdapt_ = false;
  bool hasTopicIds_ = true;  ///< in the last request
};

}  // namespace klamm::consumer
