// Spreads a broker's partitions over its lanes. Any thread runs it, under the sender's lock.
//
// Invariant: a partition's requests in flight all use one lane. A broker keeps the order only within a connection, so a
// batch on a second one could overtake the others.

#include "producer/sender/broker_lanes.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

namespace klamm::producer {
namespace {

/// A connection stays busy if it has this many times what it carries during its fastest request.
constexpr double kPipelineDepth = 3;
/// A socket takes more bytes only when a third of its buffer is free, which can be this many round trips later.
constexpr int kRoundTripsBetweenWrites = 3;

}  // namespace

BrokerLanes::BrokerLanes(client::NodeId id, const ProducerSettings& settings, const client::NetworkClient& network,
                         TimePoint now)
    : settings_(settings), network_(network), lanes_(id, settings.maxLanes) {
  states_.emplace_back(id, 0, settings.maxInFlight, now);
}

LaneState* BrokerLanes::laneFor(PartitionSendState& partition, TimePoint now) {
  const std::size_t lane = lanes_.laneOf(partition.place, /*hasBacklog=*/true);
  if (lane != partition.lane && partition.inFlight > 0) return nullptr;

  while (states_.size() <= lane) {
    LaneState& added = states_.emplace_back(first().id, states_.size(), settings_.maxInFlight, now);
    // Starting with small requests would split the grown batches that are waiting.
    added.limit = first().limit;
    added.largestDelivered = first().largestDelivered;
  }
  partition.lane = lane;
  return &states_[lane];
}

void BrokerLanes::onResponse(const DrainedRequest& request, std::int32_t throttleMs, TimePoint now) {
  LaneState& state = *request.node;
  const TimePoint began = std::max(request.sentAt, std::exchange(state.respondedAt, now));
  state.shortestLatency = std::min(state.shortestLatency, now - request.sentAt);
  state.enoughBytes = SIZE_MAX;
  if (throttleMs > 0) lanes_.onThrottled(now);
  const std::size_t bytes = request.bytes();
  if (!lanes_.watches(bytes)) return;

  const client::ConnectionStatus status = network_.status(state.id, state.channel());
  lanes_.onTransfer({.lane = state.lane,
                     .bytes = bytes,
                     .began = began,
                     .ended = now,
                     .silence = now - std::max(began, status.lastWritten) - kRoundTripsBetweenWrites * status.roundTrip,
                     .roundTrip = status.roundTrip,
                     .backlogs = request.leavesBacklog ? backlogs() : 0});

  // On a long link, five full requests take seconds, and a partition that moves would have to wait for them all.
  if (!request.leavesBacklog || !client::Lanes::isLong(status.roundTrip) || now <= began) return;
  const double requests = kPipelineDepth * state.shortestLatency / std::chrono::duration<double>(now - began);
  if (requests < static_cast<double>(settings_.maxInFlight))
    state.enoughBytes = static_cast<std::size_t>(requests * static_cast<double>(bytes));
}

/// Returns the number of queues that were ready at the last drain.
std::size_t BrokerLanes::backlogs() const noexcept {
  std::size_t count = 0;
  for (const LaneState& state : states_) count += state.ready.size();
  return count;
}

TimePoint BrokerLanes::review(TimePoint now, std::vector<client::LaneChange>& changes) {
  const TimePoint next = lanes_.review(now);
  lanes_.takeChanges(changes, [this](std::size_t lane) { return lane < states_.size() && states_[lane].inFlight > 0; });
  return next;
}

}  // namespace klamm::producer
