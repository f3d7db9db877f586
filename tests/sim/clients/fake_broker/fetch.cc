// Fetch: long polls for records below the high watermark.

#include <algorithm>
#include <utility>

#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {

using protocol::FetchResponse;

struct Broker::FetchWait {
  RequestPtr request;
  protocol::FetchRequest body;
  FetchSessions::Opened opened;
  TimePoint deadline;
};

void Broker::onFetch(const RequestPtr& request) {
  auto body = request->body<protocol::FetchRequest>();
  if (!body) {
    request->from()->reset(body.error().message());
    return;
  }
  if (once(condition.errorOnceIn)) sessions_.clear();  // simulates eviction by other clients
  const FetchSessions::Opened opened = sessions_.open(*body, cluster_.settings().hasSessions);
  if (opened.error != ErrorCode::None) {
    respond(request, FetchResponse{.errorCode = opened.error});
    return;
  }
  cluster_.onFetch(*request, *opened.session);
  const TimePoint deadline = cluster_.world().now() + Millis(body->maxWaitMs);
  auto wait = std::make_shared<FetchWait>(
      FetchWait{.request = request, .body = *std::move(body), .opened = opened, .deadline = deadline});
  if (tryFetch(*wait, wait->opened.session->partitions.empty())) return;
  fetches_.push_back(wait);
  cluster_.world().at(deadline, [this, weak = std::weak_ptr(wait)] {
    const auto late = weak.lock();
    if (late == nullptr || frozen_ || std::erase(fetches_, late) == 0) return;
    (void)tryFetch(*late, true);
  });
}

void Broker::retryFetches(std::optional<std::int32_t> index) {
  const auto isConcerned = [index](const FetchSession::Partition& one) { return one.requested.partition == index; };
  const auto waiting = fetches_;
  for (const auto& wait : waiting) {
    const auto& partitions = wait->opened.session->partitions;
    if (index && std::none_of(partitions.begin(), partitions.end(), isConcerned)) continue;
    const bool isLate = cluster_.world().now() >= wait->deadline;  // expired while the broker was frozen
    if (tryFetch(*wait, isLate)) std::erase(fetches_, wait);
  }
}

bool Broker::tryFetch(FetchWait& wait, bool isLast) {
  FetchSession& session = *wait.opened.session;
  std::size_t bytes = 0;
  bool isUrgent = isLast;
  std::vector<FetchResponse::PartitionData> read;
  read.reserve(session.partitions.size());
  for (const FetchSession::Partition& one : session.partitions) {
    read.push_back(readPartition(one, wait, bytes));
    const FetchResponse::PartitionData& data = read.back();
    bytes += data.records->size();
    isUrgent = isUrgent || data.errorCode != ErrorCode::None || data.preferredReadReplica >= 0;
  }
  if (!isUrgent && bytes < static_cast<std::size_t>(std::max(wait.body.minBytes, 1))) return false;
  FetchResponse response;
  response.sessionId = session.id;
  std::vector<FetchSession::Partition> served;
  std::vector<FetchSession::Partition> others;
  others.reserve(read.size());
  for (std::size_t i = 0; i < read.size(); ++i) {
    FetchSession::Partition& of = session.partitions[i];
    const bool hasRecords = !read[i].records->empty();
    const bool isNews = hasRecords || read[i].errorCode != ErrorCode::None || read[i].preferredReadReplica >= 0 ||
                        read[i].highWatermark != of.lastHighWatermark;
    of.lastHighWatermark = read[i].errorCode == ErrorCode::None ? read[i].highWatermark : -1;
    if (wait.opened.isFull || isNews) add(response, of, std::move(read[i]), wait.request->version());
    (hasRecords ? served : others).push_back(std::move(of));
  }
  others.insert(others.end(), served.begin(), served.end());  // served partitions go last next time
  session.partitions = std::move(others);
  respond(wait.request, std::move(response));
  return true;
}

void Broker::add(FetchResponse& response, const FetchSession::Partition& of, FetchResponse::PartitionData data,
                 std::int16_t version) const {
  if (const std::int32_t leader = data.currentLeader.leaderId; leader >= 0 && version >= 16)
    response.nodeEndpoints.push_back({.nodeId = leader, .host = cluster_.hostOf(leader), .port = Cluster::kPort});
  if (response.responses.empty() || response.responses.back().topic != of.topic ||
      response.responses.back().topicId != of.topicId)
    response.responses.push_back({.topic = of.topic, .topicId = of.topicId});
  response.responses.back().partitions.push_back(std::move(data));
}

FetchResponse::PartitionData Broker::readPartition(const FetchSession::Partition& of, const FetchWait& wait,
                                                   std::size_t taken) {
  FetchResponse::PartitionData data;
  data.partitionIndex = of.requested.partition;
  data.highWatermark = -1;
  data.records = BufferChain();
  const bool byId = wait.request->version() >= 13;
  const Topic* topic = byId ? image_->topic(of.topicId) : image_->topic(of.topic);
  const Led led = this->led(topic, of.requested.partition, of.requested.currentLeaderEpoch, byId);
  data.errorCode = led.error;
  const bool isFollower = led.error == ErrorCode::NotLeaderOrFollower && cluster_.settings().hasRacks;
  if (isFollower) data.errorCode = ErrorCode::None;  // consumers may read from any replica
  if (data.errorCode == ErrorCode::None) data.errorCode = injectedError(protocol::ApiKey::Fetch);
  if ((led.error == ErrorCode::NotLeaderOrFollower || led.error == ErrorCode::FencedLeaderEpoch) && !isFollower)
    data.currentLeader = {.leaderId = led.partition->leader, .leaderEpoch = led.partition->epoch};
  if (data.errorCode != ErrorCode::None) return data;
  const PartitionLog& log = *led.partition->log;
  const bool lags = isFollower && once(condition.errorOnceIn);  // it was down and has not caught up yet
  if (lags || of.requested.fetchOffset < log.start() || of.requested.fetchOffset > log.end()) {
    data.errorCode = ErrorCode::OffsetOutOfRange;
    return data;
  }
  data.highWatermark = data.lastStableOffset = log.highWatermark();
  data.logStartOffset = log.start();
  if (!isFollower && !wait.body.rackId.empty() && wait.body.rackId != std::to_string(id_)) {
    for (const int replica : led.partition->replicas) {
      if (std::to_string(replica) == wait.body.rackId && image_->alive.contains(replica) &&
          cluster_.settings().hasRacks) {
        data.preferredReadReplica = replica;
        return data;
      }
    }
  }
  const auto limit = static_cast<std::size_t>(std::max(wait.body.maxBytes, 0));
  const std::size_t room =
      std::min(static_cast<std::size_t>(of.requested.partitionMaxBytes), limit - std::min(limit, taken));
  data.records = log.read(of.requested.fetchOffset, log.highWatermark(), room, taken == 0);
  return data;
}

}  // namespace klamm::sim
