#include "consumer/offsets/topic_checks.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"
#include "consumer/common/needs_report.h"
#include "record/batch.h"
#include "record/message_set.h"

namespace klamm::consumer {
namespace {

/// Each response holds a whole batch, so this limits the memory.
constexpr int kMaxChecksPerBroker = 5;

/// Asks for one partition only, because a broker exceeds the size limit only for the first batch of a response.
protocol::FetchRequest requestForLastBatch(const PartitionState& state, std::int32_t leaderEpoch) {
  protocol::FetchRequest request;
  request.maxWaitMs = 0;
  request.minBytes = 1;
  request.maxBytes = 1;
  request.sessionEpoch = -1;
  auto& topic = request.topics.emplace_back();
  topic.topic = state.name->topic;
  topic.topicId = state.topicId;
  auto& entry = topic.partitions.emplace_back();
  entry.partition = state.name->partition;
  entry.currentLeaderEpoch = leaderEpoch;
  entry.fetchOffset = state.log.lastBatch->lastOffset;
  entry.partitionMaxBytes = 1;
  return request;
}

/// Returns whether the response to requestForLastBatch() has the batch, or an error if it does not tell.
Result<bool> hasBatch(const Result<protocol::FetchResponse>& response, const BatchFingerprint& wanted) {
  if (!response) return klamm::fail(response.error());
  if (response->errorCode != ErrorCode::None) return klamm::fail(Error(response->errorCode));
  if (response->responses.empty() || response->responses.front().partitions.empty())
    return klamm::fail(Error(ErrorCode::RequestTimedOut));  // a throttled response is empty
  const auto& data = response->responses.front().partitions.front();
  if (data.errorCode == ErrorCode::OffsetOutOfRange) return false;
  if (data.errorCode != ErrorCode::None) return klamm::fail(Error(data.errorCode));
  record::BatchReader batches(data.records ? data.records->buffer() : Buffer());
  if (record::startsWithMessage(batches.rest())) {
    const auto message = record::readMessage(batches.rest(), /*checkCrc=*/false).value_or(std::nullopt);
    return message && BatchFingerprint{message->offset, message->crc} == wanted;
  }
  const auto first = batches.next();
  return first && *first && BatchFingerprint{(*first)->header().lastOffset(), (*first)->header().crc} == wanted;
}

}  // namespace

TopicChecks::TopicChecks(Settings settings, const LookupContext& context, ConsumerShared& shared)
    : settings_(settings),
      shared_(shared),
      network_(context.network),
      metadata_(context.metadata),
      clock_(context.clock),
      log_(context.log),
      changed_(context.changed) {}

void TopicChecks::noteTopicId(SubscriptionState& subscriptions, PartitionState& state,
                              const client::ClusterSnapshot& cluster) {
  const client::TopicMetadata* topic = cluster.topic(state.name->topic);
  if (topic == nullptr) return;
  const TopicChange change = subscriptions.topicChanged(state, topic->id, cluster.clusterId);
  if (change == TopicChange::None) return;
  const char* consequence = "keeping the position";
  if (change == TopicChange::OtherCluster) consequence = "keeping the position, because the cluster id is new too";
  if (change == TopicChange::Reverted) consequence = "continuing at the position that was read under this id";
  if (change == TopicChange::NeedsCheck) consequence = "checking whether the topic was deleted and created again";
  log_.warn("the topic id of {} has changed to {}; {}", state.name->toString(), topic->id.toString(), consequence);
  if (!state.awaitsTopicCheck) return;
  const bool isDecided = decideWithoutRequest(subscriptions, state, cluster);
  if (!isDecided) hasChecks_ = true;
}

bool TopicChecks::decideWithoutRequest(SubscriptionState& subscriptions, PartitionState& state,
                                       const client::ClusterSnapshot& cluster) {
  const client::TopicMetadata* topic = cluster.topic(state.name->topic);
  if (!state.log.lastBatch)
    startAgain(subscriptions, state, "no batch was read that could show that it is the same topic");
  else if (topic != nullptr && !topic->partitions.empty() && state.name->partition >= std::ssize(topic->partitions))
    startAgain(subscriptions, state, "the topic no longer has this partition");
  return !state.awaitsTopicCheck;
}

void TopicChecks::startAgain(SubscriptionState& subscriptions, PartitionState& state, std::string_view reason) {
  log_.warn("dropping the position in {}, whose topic has a new id: {}", state.name->toString(), reason);
  subscriptions.startAgain(state);
}

TimePoint TopicChecks::run(const client::ClusterSnapshot& cluster, TimePoint now) {
  TimePoint wakeAt = TimePoint::max();
  if (!std::exchange(hasChecks_, false)) return wakeAt;
  std::vector<Check> checks;
  bool isLeaderMissing = false;
  bool hasDecided = false;
  {
    const MutexLock lock(shared_.mutex);
    for (PartitionState* marked : shared_.subscriptions.partitions().marked()) {
      if (!marked->awaitsTopicCheck) continue;
      PartitionState& state = *marked;
      const TopicPartition& partition = *state.name;
      hasChecks_ = true;
      if (decideWithoutRequest(shared_.subscriptions, state, cluster)) hasDecided = true;
      if (state.retryAt > now) wakeAt = std::min(wakeAt, state.retryAt);
      if (!state.awaitsTopicCheck || state.isLookingUp || state.retryAt > now) continue;
      const client::PartitionMetadata* known = cluster.partition(partition.topic, partition.partition);
      if (known == nullptr || known->leader < 0) {
        isLeaderMissing = true;
      } else if (inFlight_[known->leader] < kMaxChecksPerBroker) {
        ++inFlight_[known->leader];
        state.isLookingUp = true;
        checks.push_back({.partition = partition,
                          .incarnation = state.incarnation,
                          .leader = known->leader,
                          .request = requestForLastBatch(state, known->leaderEpoch)});
      }
    }
  }
  if (isLeaderMissing) metadata_.requestUpdate("a leader is not known");
  for (Check& check : checks) send(std::make_shared<Check>(std::move(check)));
  if (hasDecided) changed_();
  return wakeAt;
}

void TopicChecks::send(const std::shared_ptr<Check>& check) {
  network_.send<protocol::FetchRequest>(
      check->leader, client::Channel::General, std::move(check->request), {.timeout = settings_.requestTimeout},
      lifetime_.guard([this, check](Result<protocol::FetchResponse> response) { onResponse(*check, response); }));
}

void TopicChecks::onResponse(const Check& check, const Result<protocol::FetchResponse>& response) {
  --inFlight_[check.leader];
  KLAMM_CHECK(inFlight_[check.leader] >= 0);
  bool hasFailed = false;
  {
    const MutexLock lock(shared_.mutex);
    PartitionState* state = shared_.subscriptions.partitions().edit(check.partition, check.incarnation);
    if (state != nullptr && state->awaitsTopicCheck && state->log.lastBatch) {
      state->isLookingUp = false;
      const Result<bool> isThere = hasBatch(response, *state->log.lastBatch);
      hasFailed = !isThere;
      if (!hasFailed) stalls_.succeed(check.partition, clock_.now());
      if (hasFailed) {
        state->retryAt = clock_.now() + settings_.retryBackoff;
        const Error& error = isThere.error();
        stalls_.fail(check.partition, error, clock_.now(), {.node = check.leader});
        if (response ? !client::isRetriableFailure(protocol::ApiKey::Fetch, error.code()) : needsReport(error)) {
          shared_.raise({client::partitionError(error, "checking the position of", check.partition), check.partition,
                         check.incarnation});
        }
      } else if (*isThere) {
        log_.warn("keeping the position in {}: the last batch that was read is still there",
                  check.partition.toString());
        SubscriptionState::keepPosition(*state);
      } else {
        startAgain(shared_.subscriptions, *state, "the last batch that was read is gone");
      }
      shared_.notify();
    }
  }
  if (hasFailed) metadata_.requestUpdate("a position could not be checked");
  changed_();
}

}  // namespace klamm::consumer
