#include "replica/fetch_session.h"

#include <chrono>
#include <limits>
#include <unordered_set>

namespace klamm::broker {

namespace {

constexpr std::int32_t kNoSession = 0;
constexpr std::int32_t kInitialEpoch = 0;
constexpr std::int32_t kFinalEpoch = -1;
constexpr Duration kEvictableAfter = std::chrono::minutes{2};

std::size_t partitionsIn(const protocol::FetchRequest& request) noexcept {
  std::size_t count = 0;
  for (const auto& topic : request.topics) count += topic.partitions.size();
  return count;
}

std::size_t forgottenIn(const protocol::FetchRequest& request) noexcept {
  std::size_t count = 0;
  for (const auto& topic : request.forgottenTopicsData) count += topic.partitions.size();
  return count;
}

constexpr std::int32_t nextEpoch(std::int32_t epoch) noexcept {
  if (epoch < 0) return kFinalEpoch;
  return epoch == std::numeric_limits<std::int32_t>::max() ? 1 : epoch + 1;
}

SessionPartitionKey keyOf(const Uuid& id, const std::string& name, std::int32_t partition, bool usesTopicIds) {
  return usesTopicIds ? SessionPartitionKey{id, {}, partition} : SessionPartitionKey{{}, name, partition};
}

std::vector<SessionPartition> partitionsOf(const protocol::FetchRequest& request, bool usesTopicIds) {
  std::vector<SessionPartition> partitions;
  partitions.reserve(partitionsIn(request));
  for (const auto& topic : request.topics) {
    for (const auto& requested : topic.partitions) {
      partitions.push_back({.key = keyOf(topic.topicId, topic.topic, requested.partition, usesTopicIds),
                            .fetchOffset = requested.fetchOffset,
                            .maxBytes = requested.partitionMaxBytes,
                            .currentLeaderEpoch = requested.currentLeaderEpoch,
                            .lastFetchedEpoch = requested.lastFetchedEpoch,
                            .logStartOffset = requested.logStartOffset,
                            .highWatermark = requested.highWatermark});
    }
  }
  return partitions;
}

/// Merges duplicate partitions, keeping the position of the first and the values of the last.
std::vector<SessionPartition> withoutRepeats(std::vector<SessionPartition> partitions) {
  const auto hash = [&](std::size_t place) { return SessionPartitionKeyHash()(partitions[place].key); };
  const auto equal = [&](std::size_t a, std::size_t b) { return partitions[a].key == partitions[b].key; };
  std::unordered_set<std::size_t, decltype(hash), decltype(equal)> places(partitions.size(), hash, equal);
  std::size_t count = 0;
  for (SessionPartition& partition : partitions) {
    SessionPartition& next = partitions[count];
    if (&next != &partition) next = std::move(partition);
    const auto [place, isNew] = places.insert(count);
    if (isNew)
      ++count;
    else
      partitions[*place] = std::move(next);
  }
  partitions.resize(count);
  return partitions;
}

/// Returns whether the response must include the partition, given the last values sent.
bool hasChanged(const SessionPartition& cached, const PartitionOutcome& result) noexcept {
  return result.hasRecords || result.failed || result.diverging || result.redirects ||
         cached.sentHighWatermark != result.highWatermark || cached.sentLogStartOffset != result.logStartOffset;
}

void remember(SessionPartition& cached, const PartitionOutcome& result) noexcept {
  // After an error, include the partition in the next response even if its offsets are unchanged.
  cached.sentHighWatermark = result.failed ? -1 : result.highWatermark;
  cached.sentLogStartOffset = result.logStartOffset;
}

}  // namespace

std::size_t SessionPartitionKeyHash::operator()(const SessionPartitionKey& key) const noexcept {
  return std::hash<Uuid>()(key.topicId) ^ std::hash<std::string>()(key.topic) ^
         (static_cast<std::size_t>(key.partition) * 0x9E3779B97F4A7C15ULL);
}

void FetchSessions::Session::put(const SessionPartition& partition) {
  const auto found = byKey.find(partition.key);
  if (found == byKey.end()) {
    order.push_back(partition);
    byKey.emplace(partition.key, std::prev(order.end()));
    return;
  }
  SessionPartition& held = *found->second;
  held.fetchOffset = partition.fetchOffset;
  held.maxBytes = partition.maxBytes;
  held.currentLeaderEpoch = partition.currentLeaderEpoch;
  held.lastFetchedEpoch = partition.lastFetchedEpoch;
  held.logStartOffset = partition.logStartOffset;
  held.highWatermark = partition.highWatermark;
}

void FetchSessions::Session::forget(const SessionPartitionKey& key) {
  const auto found = byKey.find(key);
  if (found == byKey.end()) return;
  order.erase(found->second);
  byKey.erase(found);
}

FetchContext FetchSessions::begin(const protocol::FetchRequest& request, bool usesTopicIds, TimePoint now) {
  if (partitionsIn(request) + forgottenIn(request) > kMaxFetchPartitions)
    return {.kind = FetchContext::Kind::Failed, .error = ErrorCode::InvalidRequest};
  if (request.sessionEpoch != kInitialEpoch && request.sessionEpoch != kFinalEpoch)
    return beginIncremental(request, usesTopicIds, now);
  if (request.sessionId != kNoSession) sessions_.erase(request.sessionId);
  FetchContext context;
  context.kind = request.sessionEpoch == kFinalEpoch ? FetchContext::Kind::Sessionless : FetchContext::Kind::Full;
  context.usesTopicIds = usesTopicIds;
  context.partitions = withoutRepeats(partitionsOf(request, usesTopicIds));
  return context;
}

FetchContext FetchSessions::beginIncremental(const protocol::FetchRequest& request, bool usesTopicIds, TimePoint now) {
  FetchContext context{.usesTopicIds = usesTopicIds};
  const auto reject = [&](ErrorCode error) {
    context.kind = FetchContext::Kind::Failed;
    context.error = error;
    return context;
  };
  const auto found = sessions_.find(request.sessionId);
  if (found == sessions_.end()) return reject(ErrorCode::FetchSessionIdNotFound);
  Session& session = *found->second;
  if (session.epoch != request.sessionEpoch) return reject(ErrorCode::InvalidFetchSessionEpoch);
  if (session.usesTopicIds != usesTopicIds) return reject(ErrorCode::FetchSessionTopicIdError);
  if (session.order.size() + partitionsIn(request) >
      2 * kMaxSessionPartitions) {  // doubled because the request may repeat every partition in the session
    sessions_.erase(found);
    return reject(ErrorCode::FetchSessionIdNotFound);  // the client starts over and gets no session
  }
  for (const SessionPartition& partition : partitionsOf(request, usesTopicIds)) session.put(partition);
  for (const auto& topic : request.forgottenTopicsData)
    for (const std::int32_t partition : topic.partitions)
      session.forget(keyOf(topic.topicId, topic.topic, partition, usesTopicIds));
  if (session.order.empty()) {
    sessions_.erase(found);
    context.partitions =
        withoutRepeats(partitionsOf(request, usesTopicIds));  // a request may both list and forget a partition
    return context;
  }
  session.lastUsed = now;
  session.epoch = nextEpoch(session.epoch);
  context.kind = FetchContext::Kind::Incremental;
  context.sessionId = session.id;
  context.sessionEpoch = session.epoch;
  context.partitions.assign(session.order.begin(), session.order.end());
  return context;
}

SessionOutcome FetchSessions::finish(FetchContext& context, TimePoint now) {
  if (context.kind == FetchContext::Kind::Full) context.sessionId = create(context, now);
  if (context.kind == FetchContext::Kind::Incremental) {
    // A fetch on another connection may have used or closed the session while this one waited.
    const auto found = sessions_.find(context.sessionId);
    if (found == sessions_.end()) return {ErrorCode::FetchSessionIdNotFound};
    if (found->second->epoch != context.sessionEpoch) return {ErrorCode::InvalidFetchSessionEpoch};
  }
  return {context.error, context.sessionId};
}

bool FetchSessions::report(const FetchContext& context, const SessionPartitionKey& key,
                           const PartitionOutcome& result) {
  if (context.sessionId == kNoSession) return true;
  Session& session = *sessions_.at(context.sessionId);
  const auto held = session.byKey.find(key);
  if (held == session.byKey.end()) return true;
  const bool isFull = context.kind == FetchContext::Kind::Full;
  const bool isIncluded = isFull || hasChanged(*held->second, result);
  remember(*held->second, result);
  if (result.hasRecords && !isFull) session.order.splice(session.order.end(), session.order, held->second);
  return isIncluded;
}

std::int32_t FetchSessions::create(const FetchContext& context, TimePoint now) {
  if (context.partitions.size() > kMaxSessionPartitions || slots_ == 0) return kNoSession;
  if (sessions_.size() >= slots_ && !makeRoom(context.partitions.size(), now)) return kNoSession;
  auto session = std::make_unique<Session>();
  session->usesTopicIds = context.usesTopicIds;
  session->created = session->lastUsed = now;
  for (const SessionPartition& partition : context.partitions) session->put(partition);
  do {
    session->id = static_cast<std::int32_t>(random_.below(std::numeric_limits<std::int32_t>::max() - 1ULL)) + 1;
  } while (sessions_.contains(session->id));
  const std::int32_t id = session->id;
  sessions_.emplace(id, std::move(session));
  return id;
}

bool FetchSessions::makeRoom(std::size_t newSize, TimePoint now) {
  auto stalest = sessions_.end();
  auto smallest = sessions_.end();  // the smallest session that is old enough to evict
  for (auto place = sessions_.begin(); place != sessions_.end(); ++place) {
    const Session& session = *place->second;
    if (stalest == sessions_.end() || session.lastUsed < stalest->second->lastUsed) stalest = place;
    if (session.lastUsed - session.created <= kEvictableAfter) continue;
    if (smallest == sessions_.end() || session.order.size() < smallest->second->order.size()) smallest = place;
  }
  if (stalest == sessions_.end()) return false;
  if (now - stalest->second->lastUsed > kEvictableAfter) {
    sessions_.erase(stalest);
    return true;
  }
  if (smallest == sessions_.end() || newSize <= smallest->second->order.size()) return false;
  sessions_.erase(smallest);
  return true;
}

std::size_t FetchSessions::partitionCount() const noexcept {
  std::size_t sum = 0;
  for (const auto& [id, session] : sessions_) sum += session->order.size();
  return sum;
}

}  // namespace klamm::broker
