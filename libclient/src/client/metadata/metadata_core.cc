// Decides when a client requests metadata and for which topics, and turns each response into a new snapshot. It
// corresponds to Java's Metadata, ProducerMetadata and ConsumerMetadata. Any thread runs it, under the driver's mutex.
//
// A topic is *in use* if a producer has touched it recently (touched_), or if a consumer has set it (topics_). A
// consumer with a pattern needs all topics (allTopics_), and then sets those that match.
// A *full* request names every topic in use. A *partial* one names only a producer's new topics (KIP-526), and those
// of its topics that had a transient error, such as one that is being created. The cost of a partial request and of its
// response does not depend on the number of other topics.
// A *repeat* is a response that changes no leader. The back-off grows with each failure or repeat in a row (KIP-580).
//
// Invariants:
// - At most one request is in flight.
// - A full update is pending while requestedUpdates_ > completedUpdates_. A response completes only the updates that
//   were requested before its request was made, because it may be older than the event that caused a later one.
// - A published snapshot never changes. Each new one has a higher version.
// - In a snapshot, partitions[i] is partition i.
// - A leader from an older epoch than the snapshot's is ignored, unless the topic is recreated or the client has
//   returned to its bootstrap addresses (a *rebootstrap*, which calls forgetEpochs()).

#include "client/metadata/metadata_core.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/check.h"
#include "client/errors/reaction.h"

namespace klamm::client {
namespace {

using Response = protocol::MetadataResponse;

/// How soon a consumer asks again about a topic that was denied. Nothing else tells it when it gets the permission.
constexpr Duration kDeniedMaxAge = std::chrono::seconds(5);

PartitionMetadata partitionOf(const Response::MetadataResponsePartition& from) {
  PartitionMetadata partition;
  partition.partition = from.partitionIndex;
  partition.error = from.errorCode;
  partition.leader = from.leaderId;
  partition.leaderEpoch = from.leaderEpoch;
  partition.replicas = from.replicaNodes;
  partition.isr = from.isrNodes;
  partition.offlineReplicas = from.offlineReplicas;
  return partition;
}

/// Returns true if the topic or any of its partitions has a transient error.
bool isRetriableFailure(const TopicMetadata& topic) {
  const auto isTransient = [](ErrorCode error) {
    return client::isRetriableFailure(protocol::ApiKey::Metadata, error);
  };
  return isTransient(topic.error) || std::any_of(topic.partitions.begin(), topic.partitions.end(),
                                                 [&](const auto& partition) { return isTransient(partition.error); });
}

/// `before` is null if the last snapshot lacked the topic. A topic that still has no partitions then counts as
/// unchanged.
bool hasSameLeaders(const TopicMetadata& topic, const TopicMetadata* before) {
  const auto leader = [](const PartitionMetadata& partition) {
    return std::pair(partition.leader, partition.leaderEpoch);
  };
  if (before == nullptr) return topic.partitions.empty();
  return before->id == topic.id && std::ranges::equal(before->partitions, topic.partitions, {}, leader, leader);
}

void removeFrom(ClusterSnapshot& snapshot, std::string_view name) {
  const TopicMetadata* topic = snapshot.topic(name);
  if (topic == nullptr) return;
  snapshot.namesById.erase(topic->id);
  snapshot.topics.erase(name);
}

void addTo(ClusterSnapshot& snapshot, const std::shared_ptr<const TopicMetadata>& topic) {
  // The id of a recreated topic's predecessor must not lead to the new topic.
  removeFrom(snapshot, topic->name);
  snapshot.topics[topic->name] = topic;
  // Old brokers report no topic ids, and a topic with an error may have none.
  if (!topic->id.isZero()) snapshot.namesById[topic->id] = topic->name;
}

/// No request can name such a topic, so its user would wait until its timeout. It gets the error that a broker
/// gives to an invalid name.
void refuseIfTooLong(const std::string& name, ClusterSnapshot& snapshot) {
  // The protocol's strings hold at most 32,767 bytes.
  if (!isTooLong(name)) return;
  const TopicMetadata refused{.name = name, .error = ErrorCode::InvalidTopicException};
  addTo(snapshot, std::make_shared<const TopicMetadata>(refused));
}

}  // namespace

MetadataCore::MetadataCore(const ClientSettings& settings)
    : maxAge_(settings.metadataMaxAge),
      maxIdle_(settings.metadataMaxIdle),
      rebootstrapTrigger_(settings.rebootstrapTrigger),
      backoff_{settings.retryBackoff, settings.retryBackoffMax},
      allowAutoTopicCreation_(settings.allowAutoTopicCreation),
      rebootstrap_(settings.rebootstrap) {}

// ---- Interest ------------------------------------------------------------------------------------------------------

bool MetadataCore::touch(std::string_view topic, TimePoint now) {
  // A topic that the full requests already cover needs no request of its own.
  const bool isNew = !isInUse(topic) && !allTopics_;
  // Fill newTopics_ first. If that allocation failed after touched_ had the topic, the next call would request nothing.
  if (isNew) newTopics_.emplace(topic);
  touched_.touch(topic, now);
  if (!isNew) return false;
  hasNewTopic_ = true;
  repeats_ = 0;
  return true;
}

bool MetadataCore::isIdleSince(std::string_view topic, TimePoint since) const {
  const TouchedTopics::Entry* touched = touched_.find(topic);
  return touched != nullptr && touched->touchedAt < since && !topics_.contains(topic);
}

void MetadataCore::noteUnused(const std::string& topic) {
  if (snapshot_->topic(topic) != nullptr) unusedTopics_.insert(topic);
}

void MetadataCore::setTopics(std::vector<std::string> topics) {
  Names wanted(std::make_move_iterator(topics.begin()), std::make_move_iterator(topics.end()));
  const bool needsUpdate = std::any_of(wanted.begin(), wanted.end(), [this](const std::string& name) {
    if (isInUse(name)) return false;
    const TopicMetadata* known = snapshot_->topic(name);
    // A pattern's matches come from the list of all topics, so fetching that list again would add nothing. The
    // exceptions are a topic that the list lacks, and one with a transient error, which was not retried while it was
    // not in use. Without a pattern, no request has kept the topic up to date, even if the snapshot still has it.
    return !allTopics_ || known == nullptr || isRetriableFailure(*known);
  });
  for (const std::string& name : topics_) {
    if (!wanted.contains(name)) noteUnused(name);
  }
  topics_ = std::move(wanted);
  if (needsUpdate) requestImmediateUpdate();
}

void MetadataCore::setTopicIds(std::vector<Uuid> ids) {
  topicIds_ = std::move(ids);
  const auto isKnown = [this](const Uuid& id) { return snapshot_->topic(id) != nullptr; };
  if (std::all_of(topicIds_.begin(), topicIds_.end(), isKnown)) return;
  requestImmediateUpdate();
}

void MetadataCore::setAllTopics(bool all) {
  if (all && !allTopics_) requestImmediateUpdate();
  allTopics_ = all;
}

void MetadataCore::requestImmediateUpdate() {
  ++requestedUpdates_;
  notBefore_ = {};
  repeats_ = 0;
  hasNewInterest_ = true;
}

void MetadataCore::requestRetry() {
  // One pending update is enough: no request is in flight here, so the next one completes them all.
  if (requestedUpdates_ == completedUpdates_) ++requestedUpdates_;
}

// ---- Requests -------------------------------------------------------------------------------------------------------

bool MetadataCore::shouldSend(TimePoint now) const { return now >= nextAttempt(); }

TimePoint MetadataCore::nextAttempt() const {
  if (inFlight_) return TimePoint::max();
  // A new topic must not wait for the back-off that another topic has caused, such as one that does not exist.
  if (hasNewTopic_) return {};
  // A pending update or retry waits only for the back-off. Otherwise the next request is the periodic refresh.
  const bool isPending = requestedUpdates_ > completedUpdates_ || !newTopics_.empty() || !failedTopics_.empty();
  return isPending ? notBefore_ : std::max(staleAt_, notBefore_);
}

protocol::MetadataRequest MetadataCore::request(TimePoint now) {
  KLAMM_CHECK(shouldSend(now));

  // Idle topics expire, or a producer would keep requesting every topic that it has ever used.
  while (const auto idle = touched_.takeIdle(now - maxIdle_)) noteUnused(*idle);
  chooseTopics(now);

  // A periodic refresh is not a retry, nor is a request long after the back-off has ended. If their repeats added up, a
  // client of a stable cluster would meet its next leader change with the longest back-off.
  if (now >= std::min(staleAt_, notBefore_ + backoff_.limit)) repeats_ = 0;
  // Retries keep the time of the first attempt, or the rebootstrap trigger would never be reached.
  if (!awaitedSince_) awaitedSince_ = now;
  inFlight_ = true;
  sentUpdates_ = isPartial_ ? completedUpdates_ : requestedUpdates_;
  hasNewInterest_ = false;
  hasNewTopic_ = false;
  sentAllTopics_ = allTopics_;
  return buildRequest();
}

void MetadataCore::chooseTopics(TimePoint now) {
  // Only the new topics skip the back-off. If a pending update did too, one missing topic would make the request for
  // each new topic a full one. After a failure, though, anything in the snapshot may be out of date.
  const bool hasOnlyNewTopics = snapshot_->version != 0 && now < notBefore_ && failures_ == 0;
  // The first request (at version 0) is always full, because only a full response starts the periodic refresh. A later
  // one is full if an update is pending or that refresh is due.
  isPartial_ = hasOnlyNewTopics || (snapshot_->version != 0 && !wantsFullUpdate(now));
  KLAMM_CHECK(!isPartial_ || !allTopics_);
  isAheadOfRetry_ = hasOnlyNewTopics && (wantsFullUpdate(now) || !failedTopics_.empty());

  sentTopics_ = std::exchange(newTopics_, {});
  if (hasOnlyNewTopics) return;
  for (const std::string& name : std::exchange(failedTopics_, {})) {
    if (isInUse(name)) sentTopics_.insert(name);
  }
}

protocol::MetadataRequest MetadataCore::buildRequest() const {
  protocol::MetadataRequest request;
  request.allowAutoTopicCreation = allowAutoTopicCreation_;
  // A null list asks for all topics, and an empty one only for the brokers.
  request.topics.reset();
  if (allTopics_) return request;

  std::set<std::string_view> names;
  if (isPartial_) {
    names.insert(sentTopics_.begin(), sentTopics_.end());
  } else {
    names.insert(topics_.begin(), topics_.end());
    for (const auto& touched : touched_.entries()) names.insert(touched.name);
  }
  // One name that cannot be encoded would fail the request for all topics.
  std::erase_if(names, isTooLong);
  auto& requested = request.topics.emplace();
  for (const std::string_view name : names) requested.emplace_back().name = std::string(name);

  // A request cannot mix names and ids. A consumer needs ids for an assignment whose topics it cannot name (KIP-848).
  if (!names.empty()) return request;
  for (const Uuid& id : topicIds_) requested.push_back({.topicId = id, .name = std::nullopt});
  return request;
}

MetadataCore::Outcome MetadataCore::onFailure(TimePoint now, Random& random) {
  inFlight_ = false;
  ++failures_;
  notBefore_ = now + backoff_.after(failures_, random);
  // request() has emptied newTopics_, so without a full update the topics of a failed partial request would be
  // forgotten until the next refresh.
  requestRetry();
  repeats_ = 0;
  hasNewTopic_ = false;

  // The known brokers may all have been replaced. After metadata.recovery.rebootstrap.trigger.ms without a good
  // response, return to the bootstrap addresses (KIP-1102), unless metadata.recovery.strategy is none. The period then
  // starts again, or each further failure would close all connections.
  if (!rebootstrap_ || now - awaitedSince_.value_or(now) < rebootstrapTrigger_) return Outcome::Failed;
  awaitedSince_ = now;
  return Outcome::Rebootstrap;
}

MetadataCore::Outcome MetadataCore::onResponse(const Response& response, TimePoint now, Random& random) {
  // A broker or proxy can send the client back to its bootstrap addresses (KIP-1102). With
  // metadata.recovery.strategy=none, that is an ordinary failure.
  if (response.errorCode == ErrorCode::RebootstrapRequired && rebootstrap_) {
    (void)onFailure(now, random);
    return Outcome::Rebootstrap;
  }
  // A broker that is still starting may list no brokers. In such a snapshot, no partition would have a leader.
  if (response.errorCode != ErrorCode::None || response.brokers.empty()) return onFailure(now, random);

  const std::shared_ptr<ClusterSnapshot> next = snapshotWithBrokers(response, now);
  keepUnrequested(*next);
  Findings findings = addTopics(response, *next, now);
  refuseTooLongNames(*next);
  snapshot_ = next;

  completeRequest(response);
  planNextRequest(std::move(findings), now, random);
  return Outcome::Updated;
}

std::shared_ptr<ClusterSnapshot> MetadataCore::snapshotWithBrokers(const Response& response, TimePoint now) const {
  auto next = std::make_shared<ClusterSnapshot>();
  next->version = snapshot_->version + 1;
  // A partial response has not refreshed the other topics, so the metadata-age metric keeps growing.
  next->updatedAt = isPartial_ ? snapshot_->updatedAt : now;
  next->clusterId = response.clusterId.value_or("");
  next->controllerId = response.controllerId;
  next->hasAllTopics = sentAllTopics_;
  next->isPartial = isPartial_;
  for (const auto& broker : response.brokers) {
    next->nodes[broker.nodeId] = {.id = broker.nodeId, .host = broker.host, .port = broker.port, .rack = broker.rack};
  }
  return next;
}

void MetadataCore::keepUnrequested(ClusterSnapshot& next) const {
  if (isPartial_) {
    next.topics = snapshot_->topics;
    next.namesById = snapshot_->namesById;
    for (const std::string& name : unusedTopics_) {
      if (!isInUse(name)) removeFrom(next, name);
    }
    return;
  }
  // A full response lacks a topic that had expired, and was touched again while the request was in flight. The producer
  // would forget the partitions of a topic that is dropped here.
  for (const std::string& name : newTopics_) {
    if (const auto* topic = snapshot_->topics.get(name)) addTo(next, *topic);
  }
}

MetadataCore::Findings MetadataCore::addTopics(const Response& response, ClusterSnapshot& next, TimePoint now) const {
  // A response without topics says nothing about leaders, so it is not a repeat.
  Findings findings{.isRepeat = !response.topics.empty()};
  for (const auto& from : response.topics) {
    // A topic that was requested by id has no name if the broker cannot resolve that id.
    if (!from.name) continue;
    const auto topic = merged(from, next, now);
    addTo(next, topic);

    // The list of all topics includes those of other applications. One of them without a leader must not make us fetch
    // that list again and again. In any other response every topic counts, even one that we requested by id and that is
    // not in use.
    if (!sentAllTopics_ || isInUse(topic->name)) {
      if (isRetriableFailure(*topic)) findings.failed.insert(topic->name);
      if (!hasSameLeaders(*topic, snapshot_->topic(topic->name))) findings.isRepeat = false;
    }
    // Only a consumer needs an early refresh. A producer asks again with its next record.
    if (topic->error == ErrorCode::TopicAuthorizationFailed && topics_.contains(topic->name))
      findings.isConsumerDenied = true;
  }
  return findings;
}

void MetadataCore::refuseTooLongNames(ClusterSnapshot& next) const {
  if (isPartial_) {
    for (const std::string& name : sentTopics_) refuseIfTooLong(name, next);
    return;
  }
  for (const std::string& name : topics_) refuseIfTooLong(name, next);
  for (const auto& touched : touched_.entries()) refuseIfTooLong(touched.name, next);
}

void MetadataCore::completeRequest(const Response& response) {
  KLAMM_CHECK(completedUpdates_ <= sentUpdates_ && sentUpdates_ <= requestedUpdates_);
  inFlight_ = false;
  completedUpdates_ = sentUpdates_;
  awaitedSince_.reset();
  failures_ = 0;
  // After forgetEpochs(), only a full response has replaced the old epochs of every topic.
  if (!isPartial_) comparesEpochs_ = true;

  unusedTopics_.clear();
  for (const auto& topic : response.topics) {
    if (topic.name && !isInUse(*topic.name)) noteUnused(*topic.name);
  }
}

void MetadataCore::planNextRequest(Findings findings, TimePoint now, Random& random) {
  // A partial response must not postpone the refresh, or a steady supply of new topics would prevent it.
  if (!isPartial_) staleAt_ = now + (findings.isConsumerDenied ? std::min(maxAge_, kDeniedMaxAge) : maxAge_);
  // Without a retry, a topic that is being created or has no leader would stay unusable until the next refresh.
  // A producer's topics are retried alone, or one mistyped name would cause several full requests a second.
  const auto isProducers = [this](const std::string& name) { return touched_.find(name) && !topics_.contains(name); };
  if (std::ranges::all_of(findings.failed, isProducers) && !allTopics_)
    failedTopics_.merge(findings.failed);
  else if (!findings.failed.empty())
    requestRetry();

  // Repeats slow down the requests while the cluster makes no progress, like Java's equivalentResponseCount. A
  // consumer's topic that was added while the request was in flight must not wait for that back-off.
  repeats_ = findings.isRepeat ? repeats_ + 1 : 0;
  if (hasNewInterest_) return;
  // A steady supply of new topics must not postpone a retry either.
  const TimePoint backoffEnds = now + backoff_.after(repeats_, random);
  notBefore_ = isAheadOfRetry_ ? std::min(notBefore_, backoffEnds) : backoffEnds;
}

/// Returns a topic of the response, but with the known state of each partition for which the response is out of date.
std::shared_ptr<const TopicMetadata> MetadataCore::merged(const Response::MetadataResponseTopic& from,
                                                          const ClusterSnapshot& next, TimePoint now) const {
  auto topic = std::make_shared<TopicMetadata>();
  topic->receivedAt = now;
  topic->name = *from.name;
  topic->id = from.topicId;
  topic->isInternal = from.isInternal;
  topic->error = from.errorCode;

  // A recreated topic has a new id and restarts its epochs. After a rebootstrap, the cluster may be a restored one with
  // lower epochs. In both cases a comparison would keep the old leaders until the new epochs catch up.
  const TopicMetadata* known = snapshot_->topic(topic->name);
  const bool areEpochsComparable = comparesEpochs_ && known != nullptr && known->id == topic->id;

  for (const auto& partition : from.partitions) topic->partitions.push_back(partitionOf(partition));
  std::sort(topic->partitions.begin(), topic->partitions.end(),
            [](const auto& a, const auto& b) { return a.partition < b.partition; });
  for (std::size_t i = 0; i < topic->partitions.size(); ++i) {
    auto& partition = topic->partitions[i];
    // Only a faulty response has a gap. It would break indexing by partition, so use only the partitions before it.
    if (partition.partition != static_cast<std::int32_t>(i)) {
      topic->partitions.resize(i);
      break;
    }

    // A lagging broker reports an older epoch, and would send us back to a former leader (KIP-320). A partition that
    // was just added has nothing to compare with. An epoch of -1 is unknown rather than old: ignoring it would hide
    // every leader change that an old broker reports.
    if (!areEpochsComparable || i >= known->partitions.size()) continue;
    const PartitionMetadata& before = known->partitions[i];
    if (partition.leaderEpoch >= 0 && partition.leaderEpoch < before.leaderEpoch) partition = before;
  }

  // A leader that the response does not list has no address. Without a leader, the partition waits for new metadata.
  for (PartitionMetadata& partition : topic->partitions) {
    if (next.node(partition.leader) == nullptr) partition.leader = -1;
  }
  return topic;
}

/// A hint is the new leader that a broker names when it refuses a Produce or Fetch request (KIP-951). It saves the wait
/// for a Metadata response. Java has this in Metadata.updatePartitionLeadership().
bool MetadataCore::applyHints(const std::vector<LeaderHint>& hints, const std::vector<Node>& nodes) {
  std::shared_ptr<ClusterSnapshot> next;
  std::map<std::string_view, std::shared_ptr<TopicMetadata>> copies;  // one for each topic, however many hints it has
  for (const LeaderHint& hint : hints) {
    // Once a hint has been applied, compare with the copy, so that an older hint cannot undo it.
    const auto& from = next ? *next : *snapshot_;
    const PartitionMetadata* known = from.partition(hint.topic, hint.partition);
    // A hint can only update a partition that the snapshot has. A late response or a lagging broker may name a former
    // leader, and during an election there is none.
    if (known == nullptr || hint.leaderEpoch <= known->leaderEpoch || hint.leader < 0) continue;
    // Ignore hints for a deleted topic. Its epoch would make the recreated topic's metadata look stale.
    // Older versions of Produce and Fetch have no topic ids, so their hints cannot be checked.
    if (!hint.topicId.isZero() && hint.topicId != from.topic(hint.topic)->id) continue;
    // The leader's address must be in the snapshot or come with the hints, or nothing could be sent to it.
    const bool reachable =
        from.node(hint.leader) != nullptr ||
        std::any_of(nodes.begin(), nodes.end(), [&](const Node& node) { return node.id == hint.leader; });
    if (!reachable) continue;

    // Other threads read the current snapshot without a lock, so change a copy.
    if (!next) next = std::make_shared<ClusterSnapshot>(*snapshot_);
    std::shared_ptr<TopicMetadata>& topic = copies[hint.topic];
    if (!topic) {
      topic = std::make_shared<TopicMetadata>(*next->topic(hint.topic));
      next->topics[hint.topic] = topic;
    }
    auto& partition = topic->partitions[static_cast<std::size_t>(hint.partition)];
    KLAMM_CHECK(partition.partition == hint.partition);  // merged() leaves no gaps
    partition.leader = hint.leader;
    partition.leaderEpoch = hint.leaderEpoch;
    partition.error = ErrorCode::None;
  }

  if (!next) return false;
  for (const Node& node : nodes) next->nodes[node.id] = node;
  ++next->version;
  next->isPartial = true;
  snapshot_ = std::move(next);
  return true;
}

}  // namespace klamm::client
