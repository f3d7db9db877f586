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

struct FetchService::PendingFetch {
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
    done({.session = {.error = session.error}});
    return;
  }
  if (call.isThrottled) {
    done({.session = {.sessionId = session.sessionId}});
    return;
  }
  auto pending = std::make_shared<PendingFetch>(PendingFetch{std::move(call), std::move(done), std::move(session)});
  if (pending->session.hasIdle) pendingFetches_[pending->session.sessionId] = pending;
  pending->wanted.reserve(pending->session.partitions.size());
  slicer_.run([this, pending, next = pending->session.partitions.cbegin()]() mutable {
    const auto end = pending->session.partitions.cend();
    if (next != end) {
      pending->wanted.push_back(resolve(pending->call, *next));
      ++next;
    }
    if (next != end) return true;
    read(pending);
    return false;
  });
}

void FetchService::read(const std::shared_ptr<PendingFetch>& pending) {
  pending->call.image.reset();
  const auto done = [this, pending](std::vector<FetchedPartition> found) {
    pending->isDone = true;
    pending->done(finish(*pending, std::move(found)));
  };
  LatePartitions* late = pending->session.hasIdle ? &pending->late : nullptr;
  const Purgatory::Id id = replicas_.fetch(pending->call.params, std::move(pending->wanted), done, late);
  if (!pending->isDone) pending->call.onWaiting(id);
}

void FetchService::onWoken(const WokenPartition& woken) {
  woken.replica.inSync().onSkippedFetch(woken.replicaId, woken.position.fetchOffset, woken.lastFetch);
  const auto found = pendingFetches_.find(woken.sessionId);
  const std::shared_ptr<PendingFetch> pending = found == pendingFetches_.end() ? nullptr : found->second.lock();
  if (pending == nullptr) return;
  pending->late.wanted.push_back(wantedOf(pending->call, woken.position, woken.replica.topicPartition().topic));
  replicas_.watch(pending->late.fetch, woken.replica);
}

FetchResult FetchService::finish(PendingFetch& pending, std::vector<FetchedPartition> partitions) {
  FetchContext& session = pending.session;
  const auto latest = pendingFetches_.find(session.sessionId);
  if (latest != pendingFetches_.end() && latest->second.lock().get() == &pending) pendingFetches_.erase(latest);
  const SessionOutcome result = sessions_.finish(session, loop_.now());
  if (result.error != ErrorCode::None) return {result};
  std::erase_if(partitions, [&](const FetchedPartition& fetched) {
    const TopicPartition& name = fetched.wanted.partition;
    const SessionPartitionKey key{fetched.wanted.topicId, session.usesTopicIds ? "" : name.topic, name.partition};
    const bool isIncluded = sessions_.report(session, key,
                                             {.highWatermark = fetched.highWatermark,
                                              .logStartOffset = fetched.logStartOffset,
                                              .hasRecords = !fetched.records.empty(),
                                              .failed = fetched.error != ErrorCode::None,
                                              .diverging = fetched.divergingEpoch.has_value(),
                                              .redirects = fetched.preferredReadReplica >= 0});
    if (Partition* idle = replicas_.findIfIdle(pending.call.params, fetched)) sessions_.setIdle(session, key, *idle);
    return !isIncluded;
  });
  return {result, std::move(partitions)};
}

}  // namespace klamm::broker
