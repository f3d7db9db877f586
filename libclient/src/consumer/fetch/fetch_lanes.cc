// Divides a broker's partitions among its lanes, and the consumer's memory among the requests. It runs on the I/O
// thread.

#include "consumer/fetch/fetch_lanes.h"

#include <algorithm>

namespace klamm::consumer {

/// Only a marked partition has buffered records, apart from the paused ones under a FetchBudget.
ReadAhead::Buffered bufferedIn(const AssignedPartitions& partitions) noexcept {
  ReadAhead::Buffered buffered;
  for (const PartitionState* state : partitions.marked())
    (state->paused ? buffered.paused : buffered.readable) += state->bufferedBytes;
  return buffered;
}

client::Lanes& FetchLanes::lanesOf(client::NodeId node) {
  return lanes_.try_emplace(node, node, settings_.maxLanes).first->second;
}

std::size_t FetchLanes::laneOf(PartitionState& state, client::NodeId node) {
  return lanesOf(node).laneOf(state.place, state.isBehind(settings_.readCommitted));
}

bool FetchLanes::watches(client::NodeId node, std::size_t bytes) const {
  const auto found = lanes_.find(node);
  return found != lanes_.end() && found->second.watches(bytes);
}

void FetchLanes::onResponse(const Response& response, const AssignedPartitions& partitions) {
  noteLatency(response);
  client::Lanes& lanes = lanesOf(response.from.node);
  if (response.isLost) lanes.onLost(response.from.lane, response.at);
  if (response.isThrottled) lanes.onThrottled(response.at);
  if (!client::Lanes::isLong(response.linkRoundTrip)) return;

  lanes.onTransfer({.lane = response.from.lane,
                    .bytes = response.bytes,
                    .began = response.at - response.timing.transfer - response.timing.wait,
                    .ended = response.at,
                    .silence = response.timing.wait,
                    .roundTrip = response.linkRoundTrip,
                    .backlogs = backlogsOf(response, partitions)});
}

/// The latency includes the broker's own time, as for records on a cold disk. It rises only gradually, because a single
/// wait may be one for a processor.
void FetchLanes::noteLatency(const Response& response) {
  // Without a backlog, the wait may be that of a long poll.
  if (!response.leavesBacklog) {
    latencies_.erase(response.from);
    return;
  }
  Duration& latency = latencies_[response.from];
  latency = std::max(response.timing.roundTrip, std::min(response.timing.wait, latency * 5 / 4));
}

std::size_t FetchLanes::backlogsOf(const Response& response, const AssignedPartitions& partitions) const {
  // While the buffer fills, the link is busy even for an application that is slower than it.
  if (!response.leavesBacklog || bufferedIn(partitions).readable > bufferLimit() / 2) return 0;
  return static_cast<std::size_t>(std::ranges::count_if(partitions, [&](const auto& entry) {
    const PartitionState& state = entry.second;
    return state.sessionNode == response.from.node && state.isBehind(settings_.readCommitted);
  }));
}

TimePoint FetchLanes::update(const AssignedPartitions& partitions, bool hasBudget, TimePoint now) {
  mayAdapt_ = settings_.adaptsReadAhead && !hasBudget;
  Duration slowest = {};
  for (const auto& [lane, latency] : latencies_) slowest = std::max(slowest, latency);
  readAhead_.setPartitions(partitions.size());
  if (mayAdapt_) readAhead_.update(bufferedIn(partitions), slowest, now);

  TimePoint next = TimePoint::max();
  for (auto& [node, lanes] : lanes_) next = std::min(next, lanes.review(now));
  return next;
}

std::uint64_t FetchLanes::layout() const noexcept {
  std::uint64_t sum = 0;
  for (const auto& [node, lanes] : lanes_) sum += lanes.layout();
  return sum;
}

std::size_t FetchLanes::bufferLimit() const noexcept {
  const auto limit = static_cast<std::size_t>(settings_.maxBytes);
  return adapts() ? std::min(limit, readAhead_.limit()) : limit;
}

std::int32_t FetchLanes::nextRequestSize(client::NodeId node, const FetchSession& session) {
  // fetch.max.bytes is for all lanes of a broker.
  const std::size_t lanes = lanesOf(node).count();
  const std::size_t limit = static_cast<std::size_t>(settings_.maxBytes) / lanes;
  hasTopicIds_ = session.usesTopicIds();
  if (!adapts()) return static_cast<std::int32_t>(limit);

  const std::size_t size = readAhead_.nextRequestSize(session.wantedCount(), latencies_.size(), lanes);
  // A broker would hold a smaller request for fetch.max.wait.ms, in the hope of bytes that cannot fit.
  return static_cast<std::int32_t>(std::min(std::max(size, 2 * static_cast<std::size_t>(settings_.minBytes)), limit));
}

}  // namespace klamm::consumer
