#pragma once
// The types that the sender's classes share. Threading: guarded by the sender's lock.
//
// A grown batch has taken records beyond batch.size while it waited. RequestWindow::isSmall() defines a small request.
// A waiter is an application thread that blocks on a record's future.

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "client/logging/stall_log.h"
#include "client/network/lanes.h"
#include "producer/accumulator/topic.h"
#include "producer/sender/request_limit.h"
#include "producer/sender/request_window.h"

namespace klamm::producer {

/// The requests in flight on one connection to a broker, and the queues that wait for it.
struct LaneState {
  LaneState(client::NodeId withId, std::size_t number, std::size_t maxInFlight, TimePoint now)
      : id(withId), lane(number), window(maxInFlight), lastDrained(now) {}

  const client::NodeId id;
  const std::size_t lane;  ///< see client::Lanes
  std::size_t inFlight = 0;
  std::size_t bytesInFlight = 0;
  std::size_t enoughBytes = SIZE_MAX;  ///< to keep a long link busy
  TimePoint respondedAt = TimePoint::min();
  Duration shortestLatency = Duration::max();
  std::size_t smallInFlight = 0;  ///< small requests in flight; limited by `window`
  RequestWindow window;
  RequestLimit limit = {};
  /// The largest request with a response since the last timeout or repeated disconnect. It is the size before
  /// compression, which is known before a request is sent.
  std::size_t largestDelivered = 0;
  TimePoint timedOutAt = TimePoint::min();  ///< when a request last timed out
  bool hasLongRequest = false;              ///< a request in flight has extra time, so none may follow it
  BrokerBackpressure backpressure = {};
  TimePoint lastDrained;
  TimePoint connectAt = {};   ///< the earliest time to ask for a connection; TimePoint::max() during an attempt
  Error connectFailure = {};  ///< of the last attempt
  TimePoint burstEnds = TimePoint::min();  ///< a request before this time belongs to the same burst as the last
  std::vector<BatchQueue*> ready = {};
  std::vector<BatchQueue*> lingering = {};  ///< the other queues that it leads, unless they are empty or blocked
  std::size_t turn = 0;                     ///< the index in `ready` at which the next request starts
  std::size_t waiters = 0;                  ///< threads that wait for the requests in flight
  bool isSlowAndShared = false;             ///< the last request with waiters had many, and took longer than linger.ms

  /// With a request each, more threads than this would take all slots, and the rest would wait a whole round trip.
  static constexpr std::size_t kManyWaiters = 4;

  [[nodiscard]] client::Channel channel() const noexcept { return client::channelOf(lane, client::Channel::General); }
  /// Returns true if a further request would only wait in the socket. With one, the link is idle for a round trip.
  [[nodiscard]] bool fillsLink() const noexcept { return inFlight > 1 && bytesInFlight >= enoughBytes; }
  /// Returns true if a batch with waiters may stop lingering. Only many threads have to share requests. A slow
  /// broker also serves one request for all of them sooner than two for half of them each.
  [[nodiscard]] bool servesWaiters() const noexcept { return waiters < kManyWaiters && !isSlowAndShared; }
};

/// Batches in flight to one broker.
struct DrainedRequest {
  LaneState* node = nullptr;
  std::vector<std::unique_ptr<Batch>> batches = {};
  std::int16_t minVersion = 0;
  std::int16_t maxVersion = 0;
  TimePoint sentAt = {};
  Duration extraTime = {};       ///< on top of request.timeout.ms
  std::size_t waiters = 0;       ///< the sum of Batch::waiters
  std::size_t drainedBytes = 0;  ///< bytes() before the batches were encoded
  bool leavesBacklog = false;    ///< a ready batch had to stay behind
  /// Small requests in flight when this was sent, including itself. 0 if it is not small.
  std::size_t smallInFlight = 0;
  bool unsent = false;                  ///< there was no memory to send it; tick() retries its batches
  std::atomic<bool> isWritten = false;  ///< a connection has taken its bytes; the driver sets this without the lock

  [[nodiscard]] std::size_t bytes() const noexcept {
    std::size_t sum = 0;
    for (const auto& batch : batches) sum += batch->attemptSize();
    return sum;
  }
  [[nodiscard]] std::size_t plainBytes() const noexcept {
    std::size_t sum = 0;
    for (const auto& batch : batches) sum += batch->plainSize;
    return sum;
  }
};

using Completions = std::vector<Completion>;

/// Work for the driver. Events add to it.
struct SenderActions {
  std::set<const Topic*> topicsInUse = {};                     ///< keep these topics in the metadata
  std::string metadataUpdate = {};                             ///< if not empty, refresh the metadata for this reason
  std::vector<std::shared_ptr<DrainedRequest>> requests = {};  ///< encode and send these in order; from drain() only
  std::vector<client::NodeId> connects = {};                   ///< wait for these connections; from drain() only
  std::vector<client::LaneChange> laneChanges = {};            ///< open or close these; from drain() only
  bool needsProducerId = false;                                ///< send InitProducerId; from drain() only
  Completions completions = {};                                ///< run these callbacks in order; never from drain()
  bool needsResume = false;                                    ///< call resume() after them
};

[[nodiscard]] inline PartitionSendState& stateOf(const BatchQueue& queue) noexcept {
  return queue.topic.sendStates[static_cast<std::size_t>(queue.partition)];
}

[[nodiscard]] inline client::StallLog::Subject subjectOf(const BatchQueue& queue) noexcept {
  return client::StallLog::Subject(queue.topic.name, queue.partition);
}

}  // namespace klamm::producer
