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

[[nodiscard]] FetchPartition wantedOf(const FetchCall& call, const SessionPartition& partition,
                                      const std::string& topic) {
  const SessionPartitionKey& key = partition.key;
  // A client may continue its session with an older version, whose response cannot carry a diverging epoch.
  const bool mayDiverge = fields::partitions::kLastFetchedEpoch.contains(call.version);
  FetchPartition wanted{.partition = {topic, key.partition},
                        .topicId = key.topicId,
                        .fetchOffset = partition.fetchOffset,
                        .maxBytes = partition.maxBytes,
                        .currentLeaderEpoch = epochOf(partition.currentLeaderEpoch),
                        .lastFetchedEpoch = epochOf(mayDiverge ? partition.lastFetchedEpoch : -1),
                        .logStartOffset = partition.logStartOffset,
                        .highWatermark = partition.highWatermark};
  if (!call.mayRead(topic)) wanted.rejection = ErrorCode::TopicAuthorizationFailed;
  return wanted;
}

[[nodiscard]] FetchPartition resolve(const FetchCall& call, const SessionPartition& partition) {
  const SessionPartitionKey& key = partition.key;
  const bool byId = fields::kTopicId.contains(call.version);
  const image::TopicImage* topic = byId ? call.image->topic(key.topicId) : call.image->topic(key.topic);
  FetchPartition wanted = wantedOf(call, partition, topic != nullptr ? topic->name : key.topic);
  if (call.params.replicaId >= 0 && wanted.rejection != ErrorCode::None) return wanted;  // hides which ids exist
  const bool exists = topic != nullptr && key.partition >= 0 && key.partition < std::ssize(topic->partitions);
  if (topic == nullptr && byId)
    wanted.rejection = ErrorCode::UnknownTopicId;
  else if (!exists && wanted.rejection == ErrorCode::None)
    wanted.rejection = ErrorCode::UnknownTopicOrPartition;
  return wanted;
}

[[nodiscard]] SessionReader readerOf(const FetchCall& call) {
  const FetchParams& params = call.params;
  return {.version = call.version,
          .replicaId = params.replicaId,
          .replicaEpoch = params.replicaEpoch,
          .isOtherProcess = params.isOtherProcess,
          .hasNearerBrokers = !params.nearerBrokers.empty()};
}

}  // namespace

struct FetchService::Running {
  FetchCall call;
  Done done;
  FetchContext session;
  std::vector<FetchPartition> wanted = {};
  LatePartitions late = {};
  bool isDone = false;
};

FetchService::FetchService(ReplicaManager& replicas, std::size_t sessionSlots, net::Loop& loop, TimeSlicer& slicer,
                           Random& random)
    : replicas_(replicas),
      loop_(loop),
      slicer_(slicer),
      sessions_(sessionSlots, random, [this](const WokenPartition& woken) { onWoken(woken); }) {
  replicas_.setChangeListener([this](const Partition& partition) { sessions_.wake(partition); });
}

FetchService::~FetchService() { replicas_.setChangeListener({}); }

void FetchService::fetch(FetchCall call, Done done) {
  FetchContext session =
      sessions_.begin(call.request, fields::kTopicId.contains(call.version), loop_.now(), readerOf(call));
  if (session.kind == FetchContext::Kind::Failed) {
    done({{session.error}});
    return;
  }
  if (call.isThrottled) {
    done({{ErrorCode::None, session.sessionId}});
    return;
  }
  auto running = std::make_shared<Running>(Running{std::move(call), std::move(done), std::move(session)});
  if (running->session.hasIdle) running_[running->session.sessionId] = running;
  running->wanted.reserve(running->session.partitions.size());
  slicer_.run([this, running, next = running->session.partitions.cbegin()]() mutable {
    const auto end = running->session.partitions.cend();
    if (next != end) running->wanted.push_back(resolve(running->call, *next++));
    if (next != end) return true;
    read(running);
    return false;
  });
}

void FetchService::read(const std::shared_ptr<Running>& running) {
  running->call.image.reset();
  const auto done = [this, running](std::vector<FetchedPartition> found) {
    running->isDone = true;
    running->done(finish(*running, std::move(found)));
  };
  LatePartitions* late = running->session.hasIdle ? &running->late : nullptr;
  const Purgatory::Id id = replicas_.fetch(running->call.params, std::move(running->wanted), done, late);
  if (!running->isDone) running->call.onWaiting(id);
}

void FetchService::onWoken(const WokenPartition& woken) {
  woken.replica.inSync().onSkippedFetch(woken.replicaId, woken.position.fetchOffset, woken.lastFetch);
  const auto found = running_.find(woken.sessionId);
  const std::shared_ptr<Running> running = found == running_.end() ? nullptr : found->second.lock();
  if (running == nullptr) return;
  running->late.wanted.push_back(wantedOf(running->call, woken.position, woken.replica.topicPartition().topic));
  replicas_.watch(running->late.fetch, woken.replica);
}

FetchResult FetchService::finish(Running& running, std::vector<FetchedPartition> partitions) {
  FetchContext& session = running.session;
  const auto latest = running_.find(session.sessionId);
  if (latest != running_.end() && latest->second.lock().get() == &running) running_.erase(latest);
  const SessionOutcome result = sessions_.finish(session, loop_.now());
  if (result.error != ErrorCode::None) return {result};
  std::erase_if(partitions, [&](const FetchedPartition& one) {
    const TopicPartition& name = one.wanted.partition;
    const SessionPartitionKey key{one.wanted.topicId, session.usesTopicIds ? "" : name.topic, name.partition};
    const bool isIncluded = sessions_.report(session, key,
                                             {.highWatermark = one.highWatermark,
                                              .logStartOffset = one.logStartOffset,
                                              .hasRecords = !one.records.empty(),
                                              .failed = one.error != ErrorCode::None,
                                              .diverging = one.divergingEpoch.has_value(),
                                              .redirects = one.preferredReadReplica >= 0});
    if (Partition* idle = replicas_.findIfIdle(running.call.params, one)) sessions_.setIdle(session, key, *idle);
    return !isIncluded;
  });
  return {result, std::move(partitions)};
}

}  // namespace klamm::broker
