#pragma once
// The producer's connections to one broker.

#include <cstddef>
#include <deque>
#include <vector>

#include "client/network/lanes.h"
#include "producer/sender/sender_state.h"
#include "producer/settings.h"

namespace klamm::producer {

/// Keeps the state of each lane to one broker, reports their requests to client::Lanes, and moves the partitions
/// between them. Threading: guarded by the sender's lock.
class BrokerLanes {
 public:
  BrokerLanes(client::NodeId id, const ProducerSettings& settings, const client::NetworkClient& network, TimePoint now);

  /// Returns the state of the usual connection.
  [[nodiscard]] LaneState& first() noexcept { return states_.front(); }
  [[nodiscard]] const LaneState& first() const noexcept { return states_.front(); }
  /// Returns the partition's lane. Returns null while it has to move, and requests on its former lane are unanswered.
  [[nodiscard]] LaneState* laneFor(PartitionSendState& partition, TimePoint now);

  /// Call it before the request's batches leave it. `throttleMs` is the response's.
  void onResponse(const DrainedRequest& request, std::int32_t throttleMs, TimePoint now);
  void onLost(const LaneState& lane, TimePoint now) { lanes_.onLost(lane.lane, now); }
  void onAttemptEnded(bool isOpen, TimePoint now) { lanes_.onAttemptEnded(isOpen, now); }

  [[nodiscard]] bool hasExtra() const noexcept { return lanes_.hasExtra(); }
  /// Adds the connections to open or to close. Returns when to call it again.
  [[nodiscard]] TimePoint review(TimePoint now, std::vector<client::LaneChange>& changes);

 private:
  [[nodiscard]] std::size_t backlogs() const noexcept;

  const ProducerSettings& settings_;
  const client::NetworkClient& network_;
  client::Lanes lanes_;
  std::deque<LaneState> states_;  ///< by lane; queues point to them, so none is removed
};

}  // namespace klamm::producer
