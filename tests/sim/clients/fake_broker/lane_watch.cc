#include "sim/clients/fake_broker/lane_watch.h"

#include <algorithm>

#include "base/format.h"

namespace klamm::sim {
namespace {

using protocol::ApiKey;

/// The I/O thread may plan a request before a jump, and write it afterwards.
constexpr Millis kTimeToWrite{1};

std::string topicKey(const std::string& name, const Uuid& id) { return name.empty() ? id.toString() : name; }

bool isCatchUp(const protocol::FetchRequest& request) { return request.maxWaitMs == 0; }

}  // namespace

LaneWatch::LaneWatch(Cluster& cluster) : world_(cluster.world()) {
  for (const auto& broker : cluster.brokers()) broker->link().observe(*this);
}

std::size_t LaneWatch::mostLanes(ApiKey api) const {
  const auto found = mostLanes_.find(api);
  return found == mostLanes_.end() ? 0 : found->second;
}

// ---- requests -------------------------------------------------------------------------------------------------------

void LaneWatch::onRequest(const Link& link, const std::shared_ptr<ServerEnd>& connection, const Buffer& frame) {
  const protocol::RequestFrame request = protocol::parseRequest(frame).value();
  const ApiKey api = request.api->key;
  if (api == ApiKey::Produce) {
    const auto produce = protocol::decode<protocol::ProduceRequest>(request.body, request.version()).value();
    add(laneOf(link, connection, request), request,
        {.partitions = produce.acks == 0 ? Partitions() : partitionsOf(produce)});
  } else if (api == ApiKey::Fetch) {
    const auto fetch = protocol::decode<protocol::FetchRequest>(request.body, request.version()).value();
    const bool closesSession = fetch.sessionId != 0 && fetch.sessionEpoch < 0;
    if (isCatchUp(fetch) || closesSession) return;
    Lane& lane = laneOf(link, connection, request);
    add(lane, request, {.partitions = partitionsOf(fetch, lane.session), .mayBePreviewed = fetch.sessionEpoch > 0});
  } else if (api == ApiKey::OffsetFetch || api == ApiKey::ListOffsets || api == ApiKey::OffsetForLeaderEpoch) {
    onJump(request.header.clientId.value_or(""));  // a new assignment, a reset or a truncation
  }
}

LaneWatch::Partitions LaneWatch::partitionsOf(const protocol::ProduceRequest& request) {
  Partitions partitions;
  for (const auto& topic : request.topicData) {
    for (const auto& data : topic.partitionData) partitions.emplace(topicKey(topic.name, topic.topicId), data.index);
  }
  return partitions;
}

LaneWatch::Partitions LaneWatch::partitionsOf(const protocol::FetchRequest& request, FetchSession& session) {
  if (request.sessionEpoch <= 0) session = {};
  session.forget(request.forgottenTopicsData);
  session.take(request.topics);
  Partitions partitions;
  for (const FetchSession::Partition& partition : session.partitions)
    partitions.emplace(topicKey(partition.topic, partition.topicId), partition.requested.partition);
  return partitions;
}

LaneWatch::Lane& LaneWatch::laneOf(const Link& link, const std::shared_ptr<ServerEnd>& connection,
                                   const protocol::RequestFrame& request) {
  std::erase_if(lanes_, [](const Lane& lane) { return !lane.connection->isOpen(); });
  if (const auto found = std::ranges::find(lanes_, connection, &Lane::connection); found != lanes_.end()) return *found;
  return lanes_.emplace_back(Lane{.connection = connection,
                                  .link = &link,
                                  .client = request.header.clientId.value_or(""),
                                  .api = request.api->key});
}

void LaneWatch::add(Lane& lane, const protocol::RequestFrame& request, Unanswered unanswered) {
  std::size_t count = 1;
  for (Lane& other : lanes_) {
    if (&other == &lane || other.client != lane.client || other.api != lane.api) continue;
    if (other.link == lane.link) ++count;
    compare(lane, unanswered.partitions, other);
  }
  mostLanes_[lane.api] = std::max(mostLanes_[lane.api], count);
  if (unanswered.partitions.empty()) return;
  unanswered.sentAt = world_.now();
  lane.requests[request.header.correlationId] = std::move(unanswered);
}

void LaneWatch::compare(const Lane& lane, const Partitions& partitions, Lane& other) {
  const bool isFetch = lane.api == ApiKey::Fetch;
  for (auto& [id, earlier] : other.requests) {
    if (isFetch && earlier.sentAt <= jumpedAt_[lane.client] + kTimeToWrite) continue;
    for (const auto& partition : partitions) {
      // A consumer that has gone to another broker no longer waits for this one, even if it returns.
      if (isFetch && other.link != lane.link) earlier.partitions.erase(partition);
      if (other.link != lane.link || !earlier.partitions.contains(partition) || !overlap_.empty()) continue;
      overlap_ = formatted("{}: partition {} at {} ms", lane.client, partition.second, world_.sinceStart().count());
      world_.trace().logEvent("a partition is on two connections: {}", overlap_);
    }
  }
}

// ---- responses ------------------------------------------------------------------------------------------------------

void LaneWatch::onResponse(const ServerEnd& connection, const Buffer& frame, bool isComplete) {
  const auto lane = std::ranges::find(lanes_, &connection, [](const Lane& known) { return known.connection.get(); });
  if (lane == lanes_.end()) return;
  const auto found = lane->requests.find(protocol::correlationIdOf(frame).value());
  if (found == lane->requests.end()) return;
  if (found->second.mayBePreviewed) found->second.partitions.clear();
  if (!isComplete) return;
  if (lane->api == ApiKey::Fetch) fetchedBytes_ += frame.size();
  lane->requests.erase(found);
}

}  // namespace klamm::sim
