#include "replica/fetch_service.h"

#include <optional>
#include <utility>

#include "protocol/field_versions.h"

namespace klamm::broker {
namespace {

namespace fields = protocol::versions::fetch_request::topics;

[[nodiscard]] std::optional<std::int32_t> epochOf(std::int32_t onTheWire) {
  return onTheWire < 0 ? std::nullopt : std::optional<std::int32_t>(onTheWire);
}

[[nodiscard]] FetchPartition resolve(const FetchCall& call, const SessionPartition& partition) {
  const SessionPartitionKey& key = partition.key;
  const bool byId = fields::kTopicId.contains(call.version);
  const image::TopicImage* topic = byId ? call.image->topic(key.topicId) : call.image->topic(key.topic);
  // A client may continue its session with an older version, whose response cannot carry a diverging epoch.
  const bool mayDiverge = fields::partitions::kLastFetchedEpoch.contains(call.version);
  FetchPartition wanted{.partition = {topic != nullptr ? topic->name : key.topic, key.partition},
                        .topicId = key.topicId,
                        .fetchOffset = partition.fetchOffset,
                        .maxBytes = partition.maxBytes,
                        .currentLeaderEpoch = epochOf(partition.currentLeaderEpoch),
                        .lastFetchedEpoch = epochOf(mayDiverge ? partition.lastFetchedEpoch : -1),
                        .logStartOffset = partition.logStartOffset,
                        .highWatermark = partition.highWatermark};
  if (topic == nullptr && byId)
    wanted.rejection = ErrorCode::UnknownTopicId;
  else if (!call.mayRead(wanted.partition.topic))
    wanted.rejection = ErrorCode::TopicAuthorizationFailed;
  else if (topic == nullptr || key.partition < 0 || key.partition >= std::ssize(topic->partitions))
    wanted.rejection = ErrorCode::UnknownTopicOrPartition;
  return wanted;
}

}  // namespace

struct FetchService::Running {
  FetchCall call;
  Done done;
  FetchContext session;
  std::vector<FetchPartition> wanted = {};
  bool isDone = false;
};

void FetchService::fetch(FetchCall call, Done done) {
  FetchContext session = sessions_.begin(call.request, fields::kTopicId.contains(call.version), loop_.now());
  if (session.kind == FetchContext::Kind::Failed) return done({{session.error}});
  auto running = std::make_shared<Running>(Running{std::move(call), std::move(done), std::move(session)});
  running->wanted.reserve(running->session.partitions.size());
  slices_.run([this, running, next = running->session.partitions.cbegin()]() mutable {
    const auto end = running->session.partitions.cend();
    if (next != end) running->wanted.push_back(resolve(running->call, *next++));
    if (next != end) return true;
    read(running);
    return false;
  });
}

void FetchService::read(const std::shared_ptr<Running>& running) {
  running->call.image.reset();
  const Purgatory::Id id = replicas_.fetch(running->call.params, std::move(running->wanted),
                                           [this, running](std::vector<FetchedPartition> found) {
                                             running->isDone = true;
                                             running->done(finish(running->session, std::move(found)));
                                           });
  if (!running->isDone) running->call.onWaiting(id);
}

FetchResult FetchService::finish(FetchContext& session, std::vector<FetchedPartition> partitions) {
  const SessionOutcome result = sessions_.finish(session, loop_.now());
  if (result.error != ErrorCode::None) return {result};
  std::erase_if(partitions, [&](const FetchedPartition& one) {
    const TopicPartition& name = one.wanted.partition;
    return !sessions_.report(session, {one.wanted.topicId, session.usesTopicIds ? "" : name.topic, name.partition},
                             {.highWatermark = one.highWatermark,
                              .logStartOffset = one.logStartOffset,
                              .hasRecords = !one.records.empty(),
                              .failed = one.error != ErrorCode::None,
                              .diverging = one.divergingEpoch.has_value(),
                              .redirects = one.preferredReadReplica >= 0});
  });
  return {result, std::move(partitions)};
}

}  // namespace klamm::broker
