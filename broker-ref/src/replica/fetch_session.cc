#include "replica/fetch_session.h"

#include <chrono>
#include <limits>
#include <unordered_set>

#include "base/check.h"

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

void FetchSessions::Session::moveToEnd(Entry& entry) {
  active.erase(entry.turn);
  entry.turn = ++lastTurn;
  active.emplace_hint(active.end(), entry.turn, &entry);
}

void FetchSessions::put(Session& session, const SessionPartition& position) {
  const auto [place, isNew] = session.entries.try_emplace(position.key, Entry{position});
  Entry& entry = place->second;
  if (isNew) {
    session.moveToEnd(entry);
    return;
  }
  wake(session, entry);
  const SessionPartition before = std::exchange(entry.position, position);
  entry.position.sentHighWatermark = before.sentHighWatermark;
  entry.position.sentLogStartOffset = before.sentLogStartOffset;
}

void FetchSessions::forget(Session& session, const SessionPartitionKey& key) {
  const auto found = session.entries.find(key);
  if (found == session.entries.end()) return;
  wake(session, found->second);
  session.active.erase(found->second.turn);
  session.entries.erase(found);
}

void FetchSessions::close(std::int32_t id) {
  const auto found = sessions_.find(id);
  if (found == sessions_.end()) return;
  wakeAll(*found->second);
  sessions_.erase(found);
}

void FetchSessions::setIdle(const FetchContext& context, const SessionPartitionKey& key, Partition& replica) {
  if (context.kind != FetchContext::Kind::Incremental) return;
  Session& session = *sessions_.at(context.sessionId);
  const auto found = session.entries.find(key);
  if (found == session.entries.end()) return;
  const bool isNew = idle_[&replica].emplace(session.id, &found->second).second;
  if (!isNew) return;
  found->second.idleReplica = &replica;
  session.active.erase(found->second.turn);
}

void FetchSessions::wake(Session& session, Entry& entry) {
  Partition* replica = std::exchange(entry.idleReplica, nullptr);
  if (replica == nullptr) return;
  const auto readers = idle_.find(replica);
  const std::size_t erased = readers->second.erase(session.id);
  KLAMM_CHECK(erased == 1);  // idle_ lists every idle entry
  if (readers->second.empty()) idle_.erase(readers);
  session.active.emplace(entry.turn, &entry);
  if (onWoken_)
    onWoken_({.replica = *replica,
              .position = entry.position,
              .sessionId = session.id,
              .replicaId = session.reader.replicaId,
              .lastFetch = session.lastUsed});
}

void FetchSessions::wake(const Partition& replica) {
  for (auto readers = idle_.find(&replica); readers != idle_.end(); readers = idle_.find(&replica)) {
    const auto [id, entry] = *readers->second.begin();
    wake(*sessions_.at(id), *entry);
  }
}

void FetchSessions::wakeAll(Session& session) {
  for (auto& [key, entry] : session.entries) wake(session, entry);
}

FetchContext FetchSessions::begin(const protocol::FetchRequest& request, bool usesTopicIds, TimePoint now,
                                  const SessionReader& reader) {
  if (partitionsIn(request) + forgottenIn(request) > kMaxFetchPartitions)
    return {.kind = FetchContext::Kind::Failed, .error = ErrorCode::InvalidRequest};
  if (request.sessionEpoch != kInitialEpoch && request.sessionEpoch != kFinalEpoch)
    return beginIncremental(request, usesTopicIds, now, reader);
  close(request.sessionId);
  FetchContext context{.isFollower = reader.replicaId >= 0};
  context.kind = request.sessionEpoch == kFinalEpoch ? FetchContext::Kind::Sessionless : FetchContext::Kind::Full;
  context.usesTopicIds = usesTopicIds;
  context.partitions = withoutRepeats(partitionsOf(request, usesTopicIds));
  return context;
}

FetchContext FetchSessions::beginIncremental(const protocol::FetchRequest& request, bool usesTopicIds, TimePoint now,
                                             const SessionReader& reader) {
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
  // The limit is doubled because the request may repeat every partition in the session.
  if (session.entries.size() + partitionsIn(request) > 2 * kMaxSessionPartitions) {
    close(session.id);
    return reject(ErrorCode::FetchSessionIdNotFound);  // the client starts over and gets no session
  }
  if (reader != session.reader || now >= session.rereadAt) {
    wakeAll(session);
    session.reader = reader;
    session.rereadAt = now + kRereadInterval;
  }
  for (const SessionPartition& partition : partitionsOf(request, usesTopicIds)) put(session, partition);
  for (const auto& topic : request.forgottenTopicsData)
    for (const std::int32_t partition : topic.partitions)
      forget(session, keyOf(topic.topicId, topic.topic, partition, usesTopicIds));
  if (session.entries.empty()) {
    close(session.id);
    // A request may both list and forget a partition.
    context.partitions = withoutRepeats(partitionsOf(request, usesTopicIds));
    return context;
  }
  session.lastUsed = now;
  session.epoch = nextSessionEpoch(session.epoch);
  context.kind = FetchContext::Kind::Incremental;
  context.sessionId = session.id;
  context.sessionEpoch = session.epoch;
  context.hasIdle = session.active.size() < session.entries.size();
  context.partitions.reserve(session.active.size());
  for (const auto& [turn, entry] : session.active) context.partitions.push_back(entry->position);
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
  const auto held = session.entries.find(key);
  if (held == session.entries.end()) return true;
  const bool isFull = context.kind == FetchContext::Kind::Full;
  const bool isIncluded = isFull || hasChanged(held->second.position, result);
  remember(held->second.position, result);
  if (result.hasRecords && !isFull) session.moveToEnd(held->second);
  return isIncluded;
}

std::int32_t FetchSessions::create(const FetchContext& context, TimePoint now) {
  if (context.partitions.size() > kMaxSessionPartitions || slots_ == 0) return kNoSession;
  if (sessions_.size() >= slots_ && !makeRoom(context, now)) return kNoSession;
  auto session = std::make_unique<Session>();
  session->usesTopicIds = context.usesTopicIds;
  session->isFollower = context.isFollower;
  session->created = now;
  session->lastUsed = now;
  for (const SessionPartition& partition : context.partitions) put(*session, partition);
  do {
    session->id = static_cast<std::int32_t>(random_.below(std::numeric_limits<std::int32_t>::max() - 1ULL)) + 1;
  } while (sessions_.contains(session->id));
  const std::int32_t id = session->id;
  sessions_.emplace(id, std::move(session));
  return id;
}

bool FetchSessions::makeRoom(const FetchContext& context, TimePoint now) {
  const Session* stalest = nullptr;
  const Session* victim = nullptr;  // the lowest-ranking session that this fetch may replace
  std::pair lowestRank(context.isFollower, context.partitions.size());
  for (const auto& [id, session] : sessions_) {
    if (stalest == nullptr || session->lastUsed < stalest->lastUsed) stalest = session.get();
    const bool isOld = session->lastUsed - session->created > kEvictableAfter;
    const std::pair rank(session->isFollower, session->entries.size());
    if (rank >= lowestRank || !(isOld || (context.isFollower && !session->isFollower))) continue;
    lowestRank = rank;
    victim = session.get();
  }
  if (stalest != nullptr && now - stalest->lastUsed > kEvictableAfter) victim = stalest;
  if (victim != nullptr) close(victim->id);
  return victim != nullptr;
}

}  // namespace klamm::broker
