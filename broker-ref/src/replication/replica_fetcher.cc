#include "replication/replica_fetcher.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "base/backoff.h"
#include "base/check.h"
#include "protocol/field_versions.h"
#include "work/topic_cursor.h"

namespace klamm::broker {
namespace {

/// Most errors only mean that the leader's metadata is slightly behind.
constexpr Millis kFirstBackoff{2};
/// How soon a waiting partition notices that its throttle was lifted.
constexpr Millis kThrottleCheck{250};
/// Keeps a response well below ClientSettings::maxResponse.
constexpr std::int64_t kMaxFetchBytes = std::int64_t{512} * 1024 * 1024;
constexpr int kPartitionsPerStep = 128;
constexpr int kFailuresUntilWarning = 12;

/// The cost of a full Fetch grows with its partition count, so new partitions and retries start together, in rounds.
/// The interval between rounds also grows with the count: 1 ms for up to 32 partitions, 128 ms for 4,000.
[[nodiscard]] TimePoint nextRound(TimePoint earliest, std::size_t partitions) {
  const Duration interval = Millis(std::min<std::size_t>(std::bit_ceil((partitions + 31) / 32), 128));
  return earliest + interval - earliest.time_since_epoch() % interval;
}

/// Syncs these directories and the last segment of each, all at once.
[[nodiscard]] Status syncEnds(log::Disk& disk, const std::vector<std::string>& directories) {
  std::vector<std::string> paths = directories;
  for (const std::string& directory : directories) {
    const auto entries = disk.list(directory).value_or(std::vector<log::DirectoryEntry>());  // its topic may be deleted
    const auto last =
        std::find_if(entries.rbegin(), entries.rend(), [](const auto& entry) { return entry.name.ends_with(".log"); });
    if (last != entries.rend()) paths.push_back(directory + "/" + last->name);
  }
  return disk.sync(paths);
}

}  // namespace

ReplicaFetcher::ReplicaFetcher(Options options, std::int32_t leader)
    : options_(std::move(options)), leader_(leader), timer_(options_.loop, [this] { wake(); }) {}

void ReplicaFetcher::add(const Partition& partition) {
  if (options_.logs.checkpointsPassLogEnd(partition.topicPartition())) noteTruncated(partition);
  const TimePoint start = nextRound(options_.loop.now(), partitions_.size());
  const Key key = keyOf(partition);
  partitions_[key] = {.leaderEpoch = partition.leaderEpoch(), .notBefore = start};
  session_.remove(key);
  session_.mark(key);
  failures_ = 0;
  nextDue_ = std::min(nextDue_, start);
  timer_.setAt(start);  // postponed again if more partitions are added
}

Partition* ReplicaFetcher::find(const Key& key, const PartitionFetchState& fetchState) const {
  Partition* partition = options_.replicas.find(key.topicId, key.partition);
  // A PartitionRecord can make this broker the leader without a new leader epoch.
  if (partition != nullptr && partition->isLeader()) return nullptr;
  return partition != nullptr && partition->leaderEpoch() == fetchState.leaderEpoch ? partition : nullptr;
}

Partition* ReplicaFetcher::findOrDrop(const Key& key) {
  const auto found = partitions_.find(key);
  if (found == partitions_.end()) return nullptr;
  if (Partition* partition = find(key, found->second)) return partition;
  partitions_.erase(found);
  session_.remove(key);
  return nullptr;
}

Duration ReplicaFetcher::backoff(int& failures) const {
  const Millis longest(options_.config.number("replica.fetch.backoff.ms"));
  ++failures;
  return ExponentialBackoff{kFirstBackoff, std::max(longest, kFirstBackoff)}.after(failures);
}

/// Interrupts the long poll. Otherwise, writes to a partition that the poll does not cover would wait until the poll
/// ends.
void ReplicaFetcher::wake() {
  if (state_ == State::Idle) {
    fetch();
    return;
  }
  if (state_ != State::Polling) return;
  kStates.move(state_, State::Interrupted);
  options_.peers.network().disconnect(leader_, client::Channel::Fetch, Error(ErrorCode::Cancelled, "more to fetch"));
}

bool ReplicaFetcher::addPartitions(RequestDraft& draft) {
  protocol::FetchRequest& request = draft.request;
  const auto maxBytes = static_cast<std::int32_t>(options_.config.number("replica.fetch.max.bytes"));
  const TimePoint now = options_.loop.now();
  // Learning each new high watermark immediately costs a round trip. Only follower reads need it.
  const bool hasConsumers = !options_.config.text("replica.selector.class").empty();
  const ReplicationThrottle& throttle = options_.replicas.followerThrottle();
  const TimePoint throttledUntil = std::min<TimePoint>(throttle.readyAt(), now + kThrottleCheck);
  for (int i = 0; i < kPartitionsPerStep; ++i) {
    if (draft.visited == draft.keys.size()) return false;
    const Key key = draft.keys[draft.visited];
    ++draft.visited;
    Partition* partition = findOrDrop(key);
    if (partition == nullptr) continue;
    PartitionFetchState& fetchState = partitions_.at(key);
    const bool isInSync = partition->isInSync(options_.brokerId);
    if (isInSync && fetchState.hasMatched) fetchState.mayMissDeletions = false;  // no response may follow its joining
    const bool isSlowed = !isInSync && throttle.covers(partition->topicPartition());
    const TimePoint due = isSlowed ? std::max(fetchState.notBefore, throttledUntil) : fetchState.notBefore;
    const bool isListed = due <= now && session_.list(key);
    if (isSlowed || !isListed) session_.mark(key);
    if (!isListed) {
      session_.remove(key);
      nextDue_ = std::min(nextDue_, std::max(due, now));
      continue;
    }
    if (partition->awaitsFlush()) unflushed_.emplace(key, partition->topicPartition());
    if (request.topics.empty() || request.topics.back().topicId != key.topicId)
      request.topics.emplace_back().topicId = key.topicId;
    auto& positions = request.topics.back().partitions;
    positions.push_back(positionOf(partition->log(), key.partition, fetchState.leaderEpoch));
    // The leader confirms a deletion once the followers report it, so it must survive a crash by then.
    if (partition->logStartOffset() > 0)
      positions.back().logStartOffset = options_.logs.savedLogStart(partition->topicPartition());
    positions.back().partitionMaxBytes = isSlowed ? std::min(maxBytes, draft.burstBytes) : maxBytes;
    if (isSlowed) draft.burstBytes -= positions.back().partitionMaxBytes;
    if (hasConsumers) positions.back().highWatermark = partition->highWatermark();
  }
  return true;
}

void ReplicaFetcher::fetch() {
  timer_.cancel();
  kStates.move(state_, State::Fetching);
  if (!truncatedDirectories_.empty()) {
    syncTruncations();
    return;
  }
  nextDue_ = TimePoint::max();
  if (session_.isFull() || options_.loop.now() >= reviewAt_) {
    reviewAt_ = options_.loop.now() + FetchSessions::kRereadInterval;
    for (const auto& [key, fetchState] : partitions_) session_.mark(key);
  }
  RequestDraft draft{.keys = session_.takeChanged(firstServed_),
                     .burstBytes = options_.replicas.followerThrottle().burstBytes()};
  options_.slicer.run(lifetime_.guard([this, draft = std::move(draft)]() mutable {
    if (addPartitions(draft)) return true;
    finish(draft);
    return false;
  }));
}

void ReplicaFetcher::finish(RequestDraft& draft) {
  if (!truncatedDirectories_.empty() || !unflushed_.empty() || options_.brokerEpoch < 0)
    for (const Key& key : draft.keys) session_.mark(key);
  if (!truncatedDirectories_.empty()) {
    syncTruncations();  // an emptied log was added between two slices
    return;
  }
  if (!unflushed_.empty()) {
    flushLogs();
    return;
  }
  timer_.cancel();
  kStates.move(state_, State::Idle);
  if (session_.isEmpty()) {
    resetSession();
    if (nextDue_ != TimePoint::max()) timer_.setAt(nextDue_);
    return;
  }
  if (options_.brokerEpoch < 0) {
    timer_.setAfter(backoff(failures_));
    return;
  }
  send(std::move(draft.request));
}

/// The first Fetch does not wait and cannot be interrupted. This guarantees progress, and the leader is not left with
/// a session whose id never arrived here.
void ReplicaFetcher::resetSession() {
  session_.reset();
  mayPoll_ = false;
}

void ReplicaFetcher::send(protocol::FetchRequest request) {
  // A fetch offset confirms the records below it, so the syncs must come first.
  KLAMM_CHECK(truncatedDirectories_.empty() && unflushed_.empty());
  const config::BrokerConfig& config = options_.config;
  const bool polls = std::exchange(mayPoll_, true);
  const Millis wait = std::min(Millis(config.number("replica.fetch.wait.max.ms")),
                               std::chrono::ceil<Millis>(std::max<Duration>(nextDue_ - options_.loop.now(), {})));
  session_.fill(request);
  request.replicaState = {options_.brokerId, options_.brokerEpoch};
  request.maxWaitMs = polls ? static_cast<std::int32_t>(wait.count()) : 0;
  request.minBytes = static_cast<std::int32_t>(config.number("replica.fetch.min.bytes"));
  request.maxBytes =
      static_cast<std::int32_t>(std::min(config.number("replica.fetch.response.max.bytes"), kMaxFetchBytes));
  kStates.move(state_, polls ? State::Polling : State::Fetching);
  options_.peers.send(
      leader_, client::Channel::Fetch, std::move(request),
      {.timeout = Millis(config.number("replica.socket.timeout.ms")),
       .minVersion = protocol::versions::fetch_request::kReplicaState.first},
      lifetime_.guard([this](Result<protocol::FetchResponse> response) { onResponse(std::move(response)); }));
}

void ReplicaFetcher::onResponse(Result<protocol::FetchResponse> response) {
  if (response && !session_.onResponse(*response)) response = fail(response->errorCode);
  if (!response) {
    const bool wasInterrupted = state_ == State::Interrupted;
    resetSession();
    kStates.move(state_, State::Idle);
    if (failures_ == kFailuresUntilWarning)
      options_.log.warn("cannot fetch from broker {}: {}", leader_, describeFailure(response.error()));
    timer_.setAfter(wasInterrupted ? Duration() : backoff(failures_));
    return;
  }
  failures_ = 0;
  isServed_ = false;
  kStates.move(state_, State::Fetching);
  options_.slicer.run(
      lifetime_.guard([this, topics = std::move(response->responses), cursor = TopicCursor()]() mutable {
        const auto each = [this](const auto& topic, const auto& fetched) {
          apply({topic.topicId, fetched.partitionIndex}, fetched);
        };
        if (cursor.step(topics, &protocol::FetchResponse::FetchableTopicResponse::partitions, [](const auto&) {}, each))
          return true;
        syncTruncations();
        return false;
      }));
}

void ReplicaFetcher::apply(const Key& key, const protocol::FetchResponse::PartitionData& fetched) {
  const auto found = partitions_.find(key);
  if (found == partitions_.end() || !session_.contains(key)) return;
  session_.mark(key);
  PartitionFetchState& fetchState = found->second;
  Partition* partition = find(key, fetchState);
  if (partition == nullptr) return;
  KLAMM_CHECK(!partition->isLeader());  // following may truncate, which lowers the high watermark
  const std::int64_t committed = partition->highWatermark();
  const std::int64_t start = partition->logStartOffset();
  if (partition->isInSync(options_.brokerId) || isBlank(partition->log())) fetchState.mayMissDeletions = false;
  const auto result = follow(partition->log(), fetchState.leaderEpoch, fetchState.hasMatched, fetched,
                             options_.loop.clock().wallMillis(), fetchState.mayMissDeletions);
  if (!result || *result != FollowResult::Appended) session_.remove(key);
  if (!result) {
    if (fetchState.failures == kFailuresUntilWarning)
      options_.log.warn("{}: cannot follow broker {}: {}", partition->log().name(), leader_, result.error().message());
    fetchState.notBefore = nextRound(options_.loop.now() + backoff(fetchState.failures), partitions_.size());
    if (fetched.errorCode == ErrorCode::None) options_.replicas.onWriteFailed(*partition, result.error());
    return;
  }
  fetchState.failures = 0;
  fetchState.hasMatched = *result == FollowResult::Appended;
  const std::uint64_t bytes = fetched.records ? fetched.records->size() : 0;
  if (bytes > 0 && !isServed_) {
    isServed_ = true;
    firstServed_ = key;
  }
  ReplicationThrottle& throttle = options_.replicas.followerThrottle();
  if (throttle.covers(partition->topicPartition())) throttle.record(bytes, options_.loop.now());
  if (*result != FollowResult::Appended) noteTruncated(*partition);
  if (*result == FollowResult::Truncated) logTruncation(partition->log(), committed);
  if (*result == FollowResult::Emptied)
    options_.log.info("{}: copying it again, because broker {} may have removed tombstones or markers that it lacks",
                      partition->log().name(), leader_);
  if (*result == FollowResult::Appended) saveLogStart(*partition, fetchState);
  const bool hasMoved = partition->highWatermark() != committed || partition->logStartOffset() != start;
  if (bytes > 0 || hasMoved || !fetchState.hasMatched) options_.replicas.onFollowed(*partition, bytes);
}

/// The leader responds at once to a follower that reports an old log start, so without a pause this one would spin. It
/// does not wait for the save: the disk's worker may be busy for long, and producers wait for the follower.
void ReplicaFetcher::saveLogStart(const Partition& partition, PartitionFetchState& fetchState) {
  const TopicPartition& name = partition.topicPartition();
  if (partition.logStartOffset() == 0 || options_.logs.savedLogStart(name) == partition.logStartOffset()) return;
  const bool hasFailed = static_cast<bool>(options_.logs.directoryOf(name)->checkpointFailure);
  const Millis pause = hasFailed ? Millis(options_.config.number("replica.fetch.backoff.ms")) : kFirstBackoff;
  fetchState.notBefore = nextRound(options_.loop.now() + pause, partitions_.size());
  options_.logs.saveLogStart(name, {});
}

void ReplicaFetcher::logTruncation(const log::PartitionLog& log, std::int64_t committed) {
  options_.log.info("{}: truncated to offset {} to match broker {}", log.name(), log.logEndOffset(), leader_);
  if (log.logEndOffset() < committed)
    options_.log.warn("{}: the committed records from {} to {} are lost: broker {} was elected without them",
                      log.name(), log.logEndOffset(), committed - 1, leader_);
}

void ReplicaFetcher::flushLogs() {
  const auto pending = std::make_shared<std::size_t>(unflushed_.size());
  for (const auto& [key, partition] : std::exchange(unflushed_, {})) {
    options_.replicas.flush(partition, lifetime_.guard([this, key = key, pending](const Status& flushed) {
      const auto found = partitions_.find(key);
      const Partition* failed = nullptr;
      if (!flushed && found != partitions_.end()) failed = find(key, found->second);
      if (failed != nullptr) {
        found->second.notBefore = options_.loop.now() + backoff(found->second.failures);
        options_.replicas.onWriteFailed(*failed, flushed.error());
      }
      --*pending;
      if (*pending == 0) fetch();
    }));
  }
}

void ReplicaFetcher::noteTruncated(const Partition& partition) {
  truncatedDirectories_[options_.logs.directoryOf(partition.topicPartition())].push_back(partition.log().directory());
}

/// Saves the checkpoints afterwards, because truncation may have lowered recovery points and log start offsets.
void ReplicaFetcher::syncTruncations() {
  if (truncatedDirectories_.empty()) {
    fetch();
    return;
  }
  auto truncated = truncatedDirectories_.extract(truncatedDirectories_.begin());
  const log::LogDirectory* directory = truncated.key();
  const auto save = [this, directory](const Status&) {  // a failed sync takes its directory offline
    options_.logs.saveCheckpointsOf(directory, lifetime_.guard([this] { syncTruncations(); }));
  };
  directory->worker->run(
      [&disk = options_.disk, paths = std::move(truncated.mapped())] { return syncEnds(disk, paths); },
      lifetime_.guard(save));
}

}  // namespace klamm::broker
