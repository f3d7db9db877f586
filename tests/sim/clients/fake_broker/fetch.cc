#include "sim/clients/fake_broker/fetch.h"

#include <algorithm>
#include <utility>

#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {

using protocol::FetchResponse;

struct FetchHandler::DelayedFetch {
  RequestPtr request;
  protocol::FetchRequest body;
  FetchSessions::Opened opened;
  TimePoint deadline;
};

void FetchHandler::handle(const RequestPtr& request) {
  auto body = request->body<protocol::FetchRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  if (broker_.onceIn(broker_.condition.errorOnceIn)) sessions_.clear();  // simulates eviction by other clients
  const FetchSessions::Opened opened = sessions_.open(*body, broker_.cluster().settings().hasSessions);
  if (opened.error != ErrorCode::None) {
    broker_.respond(request, FetchResponse{.errorCode = opened.error});
    return;
  }
  broker_.cluster().onFetch(*request, *opened.session);
  const TimePoint deadline = broker_.cluster().world().now() + Millis(body->maxWaitMs);
  auto fetch = std::make_shared<DelayedFetch>(
      DelayedFetch{.request = request, .body = *std::move(body), .opened = opened, .deadline = deadline});
  if (tryFetch(*fetch, fetch->opened.session->partitions.empty())) return;
  fetches_.push_back(fetch);
  broker_.cluster().world().at(deadline, [this, weak = std::weak_ptr(fetch)] {
    const auto late = weak.lock();
    if (late == nullptr || broker_.isFrozen()) return;
    const bool wasWaiting = std::erase(fetches_, late) != 0;
    if (!wasWaiting) return;
    (void)tryFetch(*late, /*isLast=*/true);
  });
}

void FetchHandler::retryFetches(std::optional<std::int32_t> index) {
  const auto isConcerned = [index](const FetchSession::Partition& partition) {
    return partition.requested.partition == index;
  };
  const auto waiting = fetches_;
  for (const auto& fetch : waiting) {
    const auto& partitions = fetch->opened.session->partitions;
    if (index && std::none_of(partitions.begin(), partitions.end(), isConcerned)) continue;
    const bool isLate = broker_.cluster().world().now() >= fetch->deadline;  // expired while the broker was frozen
    if (tryFetch(*fetch, isLate)) std::erase(fetches_, fetch);
  }
}

bool FetchHandler::tryFetch(DelayedFetch& fetch, bool isLast) {
  FetchSession& session = *fetch.opened.session;
  std::size_t bytes = 0;
  bool isUrgent = isLast;
  std::vector<FetchResponse::PartitionData> read;
  read.reserve(session.partitions.size());
  for (const FetchSession::Partition& partition : session.partitions) {
    read.push_back(readPartition(partition, fetch, bytes));
    const FetchResponse::PartitionData& data = read.back();
    bytes += data.records->size();
    isUrgent = isUrgent || data.errorCode != ErrorCode::None || data.preferredReadReplica >= 0;
  }
  if (!isUrgent && bytes < static_cast<std::size_t>(std::max(fetch.body.minBytes, 1))) return false;
  FetchResponse response;
  response.sessionId = session.id;
  std::vector<FetchSession::Partition> served;
  std::vector<FetchSession::Partition> others;
  others.reserve(read.size());
  for (std::size_t i = 0; i < read.size(); ++i) {
    FetchSession::Partition& partition = session.partitions[i];
    const bool hasRecords = !read[i].records->empty();
    const bool hasChanged = hasRecords || read[i].errorCode != ErrorCode::None || read[i].preferredReadReplica >= 0 ||
                            read[i].highWatermark != partition.lastHighWatermark;
    partition.lastHighWatermark = read[i].errorCode == ErrorCode::None ? read[i].highWatermark : -1;
    if (fetch.opened.isFull || hasChanged)
      addPartition(response, partition, std::move(read[i]), fetch.request->version());
    auto& destination = hasRecords ? served : others;
    destination.push_back(std::move(partition));
  }
  others.insert(others.end(), served.begin(), served.end());  // served partitions go last next time
  session.partitions = std::move(others);
  broker_.respond(fetch.request, std::move(response));
  return true;
}

void FetchHandler::addPartition(FetchResponse& response, const FetchSession::Partition& partition,
                                FetchResponse::PartitionData data, std::int16_t version) const {
  if (const std::int32_t leader = data.currentLeader.leaderId; leader >= 0 && version >= 16)
    response.nodeEndpoints.push_back(
        {.nodeId = leader, .host = broker_.cluster().hostOf(leader), .port = Cluster::kPort});
  if (response.responses.empty() || response.responses.back().topic != partition.topic ||
      response.responses.back().topicId != partition.topicId)
    response.responses.push_back({.topic = partition.topic, .topicId = partition.topicId});
  response.responses.back().partitions.push_back(std::move(data));
}

FetchResponse::PartitionData FetchHandler::readPartition(const FetchSession::Partition& partition,
                                                         const DelayedFetch& fetch, std::size_t taken) {
  FetchResponse::PartitionData data;
  data.partitionIndex = partition.requested.partition;
  data.highWatermark = -1;
  data.records = BufferChain();
  const bool byId = fetch.request->version() >= 13;
  const Topic* topic = byId ? broker_.image().topic(partition.topicId) : broker_.image().topic(partition.topic);
  const Broker::LeaderLookup lookup =
      broker_.lookUpLeader(topic, partition.requested.partition, partition.requested.currentLeaderEpoch, byId);
  data.errorCode = lookup.error;
  const bool isFollower = lookup.error == ErrorCode::NotLeaderOrFollower && broker_.cluster().settings().hasRacks;
  if (isFollower) data.errorCode = ErrorCode::None;  // consumers may read from any replica
  if (data.errorCode == ErrorCode::None) data.errorCode = broker_.injectedError(protocol::ApiKey::Fetch);
  if ((lookup.error == ErrorCode::NotLeaderOrFollower || lookup.error == ErrorCode::FencedLeaderEpoch) && !isFollower)
    data.currentLeader = {.leaderId = lookup.partition->leader, .leaderEpoch = lookup.partition->epoch};
  if (data.errorCode != ErrorCode::None) return data;
  const PartitionLog& log = *lookup.partition->log;
  const bool lags =
      isFollower && broker_.onceIn(broker_.condition.errorOnceIn);  // it was down and has not caught up yet
  if (lags || partition.requested.fetchOffset < log.start() || partition.requested.fetchOffset > log.end()) {
    data.errorCode = ErrorCode::OffsetOutOfRange;
    return data;
  }
  data.highWatermark = log.highWatermark();
  data.lastStableOffset = data.highWatermark;
  data.logStartOffset = log.start();
  if (!isFollower && !fetch.body.rackId.empty() && fetch.body.rackId != std::to_string(broker_.id())) {
    for (const int replica : lookup.partition->replicas) {
      if (std::to_string(replica) == fetch.body.rackId && broker_.image().alive.contains(replica) &&
          broker_.cluster().settings().hasRacks) {
        data.preferredReadReplica = replica;
        return data;
      }
    }
  }
  const auto limit = static_cast<std::size_t>(std::max(fetch.body.maxBytes, 0));
  const std::size_t room =
      std::min(static_cast<std::size_t>(partition.requested.partitionMaxBytes), limit - std::min(limit, taken));
  data.records = log.read(partition.requested.fetchOffset, log.highWatermark(), room, taken == 0);
  return data;
}

}  // namespace klamm::sim
