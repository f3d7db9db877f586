// The part of the Fetcher that divides the work among its connections: the partitions of a broker among its lanes, and
// the consumer's memory among the requests. It runs on the I/O thread.
//
// A partition moves only when its former lane owes it no response. Both lanes would otherwise carry the same records,
// over a link that is too slow already.

#include <algorithm>
#include <cstdint>
#include <vector>

#include "consumer/fetch/fetcher.h"

namespace klamm::consumer {

// ---- lanes ----------------------------------------------------------------------------------------------------------

client::Lanes& Fetcher::lanesOf(client::NodeId node) {
  return lanes_.try_emplace(node, node, settings_.maxLanes).first->second;
}

std::uint64_t Fetcher::reviewLanes(TimePoint now) {
  std::uint64_t layouts = 0;
  for (auto& [node, lanes] : lanes_) {
    retryBy(lanes.review(now));
    layouts += lanes.layout();
  }
  return layouts;
}

std::vector<client::LaneChange> Fetcher::takeLaneChanges() {
  std::vector<client::LaneChange> changes;
  for (auto& [node, lanes] : lanes_) {
    lanes.takeChanges(changes, [this, node](std::size_t lane) { return brokers_[{node, lane}].inFlight.has_value(); });
  }
  // A lane that opens again must not inherit the failure that has closed it.
  for (const client::LaneChange& change : changes) brokers_.erase({change.node, change.lane});
  return changes;
}

bool Fetcher::chooseLane(PartitionState& state, Route& route) {
  const std::size_t wanted = lanesOf(route.node).laneOf(state.place, isBehind(state));
  if (wanted != state.lane && !awaitsResponse({route.node, state.lane}, state)) state.lane = wanted;
  route.lane = state.lane;
  return state.lane == wanted;
}

/// A response for an older incarnation will be dropped, so it does not count.
bool Fetcher::awaitsResponse(FetchLane lane, const PartitionState& state) const {
  const auto found = brokers_.find(lane);
  if (found == brokers_.end()) return false;
  const Broker& broker = found->second;
  if (predictedOffset(broker, state) != state.nextFetch) return true;
  const RequestedPartition* sent = broker.session.find(state.name->topic, {}, state.name->partition);
  return broker.inFlight && sent != nullptr && sent->incarnation == state.incarnation;
}

bool Fetcher::isWatched(const ValidatedResponse& response) const {
  const auto found = lanes_.find(response.from.node);
  return found != lanes_.end() && found->second.watches(response.bytes);
}

void Fetcher::reportToLanes(const ValidatedResponse& result, const AssignedPartitions& partitions, TimePoint now) {
  if (result.isLost) lanesOf(result.from.node).onLost(result.from.lane, now);
  if (result.isThrottled) lanesOf(result.from.node).onThrottled(now);
  if (!client::Lanes::isLong(result.linkRoundTrip)) return;

  // While the buffer fills, the link is busy even for an application that is slower than it.
  const bool applicationKeepsUp = bufferedIn(partitions) <= bufferLimit() / 2;
  const bool hasBacklog = applicationKeepsUp && std::ranges::any_of(result.partitions, [&](const auto& partition) {
                            const std::int64_t end =
                                settings_.readCommitted ? partition.lastStableOffset : partition.highWatermark;
                            return end > (partition.records ? partition.records->nextFetch() : partition.fetchOffset);
                          });
  const auto isBacklog = [&](const auto& entry) {
    return entry.second.sessionNode == result.from.node && isBehind(entry.second);
  };
  lanesOf(result.from.node)
      .onTransfer(
          {.lane = result.from.lane,
           .bytes = result.bytes,
           .began = now - result.timing.transfer - result.timing.wait,
           .ended = now,
           .silence = result.timing.wait,
           .roundTrip = result.linkRoundTrip,
           .backlogs = hasBacklog ? static_cast<std::size_t>(std::ranges::count_if(partitions, isBacklog)) : 0});
}

// ---- memory ---------------------------------------------------------------------------------------------------------

/// poll() does not drain a paused partition, so counting its records could stop all others until it is resumed.
std::size_t Fetcher::bufferedIn(const AssignedPartitions& partitions) noexcept {
  std::size_t bytes = 0;
  for (const PartitionState* state : partitions.marked()) {
    if (!state->paused) bytes += state->bufferedBytes;
  }
  return bytes;
}

/// A ParallelConsumer's FetchBudget takes the place of the ReadAhead.
std::size_t Fetcher::bufferLimit() const noexcept {
  const auto limit = static_cast<std::size_t>(settings_.maxBytes);
  return settings_.adaptsReadAhead && budget_ == nullptr ? std::min(limit, readAhead_.limit()) : limit;
}

/// The latency includes the broker's own time, as for records on a cold disk. It rises only gradually, because a single
/// wait may be one for a processor. Without a backlog, the wait is that of a long poll.
void Fetcher::noteLatency(Broker& broker, const FetchTiming& timing, bool leavesBacklog) noexcept {
  const Duration wait = std::min(timing.wait, broker.backlogLatency * 5 / 4);
  broker.backlogLatency = leavesBacklog ? std::max(timing.roundTrip, wait) : Duration::zero();
}

void Fetcher::updateReadAhead(const AssignedPartitions& partitions, TimePoint now) noexcept {
  Duration latency = {};
  for (const auto& [lane, broker] : brokers_) {
    if (broker.hasBacklog()) latency = std::max(latency, broker.backlogLatency);
  }
  ReadAhead::Buffered buffered;
  for (const PartitionState* state : partitions.marked())
    (state->paused ? buffered.paused : buffered.readable) += state->bufferedBytes;
  readAhead_.update(buffered, latency, now);
}

std::int32_t Fetcher::requestSize(FetchLane lane, const FetchSession& session) {
  // A partition that a catch-up left out would have to wait for the long poll after all.
  if (main_ != nullptr) return settings_.maxBytes;

  // fetch.max.bytes is for all lanes of a broker.
  const std::size_t limit = static_cast<std::size_t>(settings_.maxBytes) / lanesOf(lane.node).count();
  if (!settings_.adaptsReadAhead || budget_ != nullptr) return static_cast<std::int32_t>(limit);

  const auto sharers = std::ranges::count_if(brokers_, [](const auto& entry) { return entry.second.hasBacklog(); });
  const std::size_t size = readAhead_.nextRequestSize(session.wantedCount(), static_cast<std::size_t>(sharers));
  // A broker would hold a smaller request for fetch.max.wait.ms, in the hope of bytes that cannot fit.
  return static_cast<std::int32_t>(std::min(std::max(size, 2 * static_cast<std::size_t>(settings_.minBytes)), limit));
}

}  // namespace klamm::consumer
