// Gets the metadata that a record or partitionsFor() needs, like Java's KafkaProducer.waitOnMetadata(). It runs on the
// application's threads, and on the I/O thread, where it never waits.
//
// The client asks only about topics that were *touched* within metadata.max.idle.ms. A *snapshot* is an immutable copy
// of the metadata. A *denial* is TOPIC_AUTHORIZATION_FAILED in a snapshot. Partition -1 means that any will do.
//
// A missing topic or partition is not an error before the deadline, because it may be about to be created. A denial or
// an invalid name ends the wait at once.

#include "producer/application/topic_lookup.h"

#include <chrono>
#include <utility>

#include "base/format.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"

namespace klamm::producer {
namespace {

/// How often to mark a topic as in use. metadata.max.idle.ms is at least 5 s.
constexpr std::int64_t kTouchMillis = 1000;

/// Metadata arrives on the I/O thread, so a callback cannot wait for it.
Error cannotWaitFor(std::string_view topic) {
  return {
      ErrorCode::RequestTimedOut,
      formatted("cannot wait for the metadata of topic '{}' in a callback; look up its partitions beforehand", topic)};
}

}  // namespace

TopicLookup::TopicLookup(RecordAccumulator& accumulator, client::Client& client, SenderDriver& sender,
                         client::StallLog& stalls, const std::atomic<bool>& closing, const Clock& clock)
    : accumulator_(accumulator),
      settings_(accumulator.settings()),
      client_(client),
      sender_(sender),
      stalls_(stalls),
      closing_(closing),
      clock_(clock) {}

Result<Topic*> TopicLookup::usableTopic(const detail::BytesRecord& record, TimePoint& deadline) {
  Topic* topic = accumulator_.topics().find(record.topic);
  if (topic != nullptr) [[likely]] {
    const PartitionTable* table = topic->currentTable.load(std::memory_order_acquire);
    // The table is null while the metadata lacks the topic. A partition beyond it may have been added since.
    if (table != nullptr && (!record.partition || static_cast<std::size_t>(*record.partition) < table->queues.size()))
      return topic;
  }

  if (deadline == RecordAccumulator::kNoDeadlineYet) deadline = clock_.now() + settings_.maxBlock;
  return awaitTopic(record.topic, record.partition.value_or(-1), deadline, record.caller);
}

Result<Topic*> TopicLookup::findTopic(std::string_view name, std::int32_t partition,
                                      const client::ClusterSnapshot& snapshot, TimePoint since) {
  Topic& topic = accumulator_.topics().findOrAdd(name);
  client_.metadata().touch(name);  // after every update, since max.block.ms may exceed metadata.max.idle.ms
  // The topic may be new to the producer, or the I/O thread may not have applied this snapshot yet.
  sender_.applyTopic(topic, snapshot);
  const PartitionTable* table = topic.currentTable.load(std::memory_order_acquire);
  if (table != nullptr && partition < static_cast<std::int32_t>(table->queues.size())) return &topic;

  const client::TopicMetadata* known = snapshot.topic(name);
  const ErrorCode error = known != nullptr ? known->error : ErrorCode::None;
  // A denial from before the call may be out of date. Ask again, or sends would keep failing after the permission was
  // granted.
  if (error == ErrorCode::TopicAuthorizationFailed) {
    client_.metadata().requestUpdate("a record's topic was denied");
    if (known->receivedAt <= since) return nullptr;
  }
  if (client::refusesTopic(error)) return fail(client::topicError(error, name));

  // The topic exists, but lacks the record's partition. Nothing else would log why send() is blocking.
  if (known != nullptr && error == ErrorCode::None && partition >= 0)
    stalls_.fail(client::StallLog::Subject(name, partition), ErrorCode::UnknownTopicOrPartition, clock_.now());
  // touch() requests an update only for a new topic. A known one would wait for metadata.max.age.ms, unless it has a
  // transient error. The metadata then retries by itself, and need not request all other topics for that.
  if (known != nullptr && !client::isRetriableFailure(protocol::ApiKey::Metadata, error))
    client_.metadata().requestUpdate("a record's topic or partition is unknown");
  return nullptr;
}

Result<Topic*> TopicLookup::awaitTopic(std::string_view name, std::int32_t partition, TimePoint deadline,
                                       const detail::Interruptible* caller) {
  client::Metadata& metadata = client_.metadata();
  client::Snapshot snapshot = metadata.snapshot();

  // Decide which denials count. A blocking call waits for a new one. A callback cannot wait, so it takes any. A call
  // that must not block takes none, because its next attempt or its queued record gets the new one.
  TimePoint since = client_.loop().runsHere() ? TimePoint::min() : clock_.now();
  if (deadline == RecordAccumulator::kNeverWait) since = TimePoint::max();

  for (;;) {
    if (Result<Topic*> topic = findTopic(name, partition, *snapshot, since); !topic || *topic != nullptr) return topic;
    if (deadline == RecordAccumulator::kNeverWait)
      return fail(ErrorCode::WouldBlock, formatted("the metadata of topic '{}' has not arrived yet", name));
    if (client_.loop().runsHere()) return fail(cannotWaitFor(name));

    Result<client::Snapshot> next = client::awaitUpdate(metadata, snapshot->version, deadline, caller);
    // close() does not wait for a record that is in no batch yet, so the record must not go on to enter one.
    if (closing_.load(std::memory_order_acquire))
      return fail(ErrorCode::Closed, "the producer was closed while the call waited for metadata");
    if (next) {
      snapshot = *std::move(next);
      continue;
    }
    if (next.error().code() != ErrorCode::RequestTimedOut) return fail(std::move(next).error());
    return fail(ErrorCode::RequestTimedOut, describeMissingTopic(name, partition, next.error()));
  }
}

std::string TopicLookup::describeMissingTopic(std::string_view name, std::int32_t partition, const Error& wait) {
  const PartitionTable* table = accumulator_.topics().findOrAdd(name).currentTable.load(std::memory_order_acquire);
  const auto waited = std::chrono::duration_cast<Millis>(settings_.maxBlock).count();
  const client::Snapshot snapshot = client_.metadata().snapshot();
  const client::TopicMetadata* known = snapshot->topic(name);

  // Prefer what a broker has said about the topic.
  if (known != nullptr && known->error == ErrorCode::UnknownTopicOrPartition)
    return formatted("topic '{}' does not exist (waited {} ms for it)", name, waited);
  if (known != nullptr && known->error != ErrorCode::None)
    return formatted("cannot look up topic '{}': {} (waited {} ms)", name, errorSentence(known->error), waited);
  if (table != nullptr) {
    return formatted("topic '{}' has no partition {}: its partition count is {} (waited {} ms)", name, partition,
                     table->queues.size(), waited);
  }

  // No broker has described the topic, so the cause is probably the connection.
  const Error failure = client_.network().status(client::kAnyNode, client::Channel::General).lastFailure;
  const std::string cause = failure ? client::causeOf(failure) : wait.context();
  return formatted("cannot look up topic '{}'{}{} (waited {} ms)", name, cause.empty() ? "" : ": ", cause, waited);
}

void TopicLookup::touch(Topic& topic) {
  const std::int64_t now = clock_.coarseWallMillis();
  const std::int64_t last = topic.touchedAt.load(std::memory_order_relaxed);
  // Metadata::touch() is too costly for every batch. If the wall clock was set back, touch anyway, or the topic would
  // look idle until the clock had caught up.
  if (now - last < kTouchMillis && now >= last) [[likely]]
    return;
  topic.touchedAt.store(now, std::memory_order_relaxed);
  client_.metadata().touch(topic.name);
}

Result<std::vector<PartitionInfo>> TopicLookup::partitionsFor(std::string_view topic,
                                                              const detail::Interruptible* caller) {
  const TimePoint deadline = clock_.now() + settings_.maxBlock;
  KLAMM_TRY(awaitTopic(topic, -1, deadline, caller));

  // A newer snapshot may have dropped the topic meanwhile.
  client::Snapshot snapshot = client_.metadata().snapshot();
  while (snapshot->topic(topic) == nullptr) {
    if (client_.loop().runsHere()) return fail(cannotWaitFor(topic));
    client_.metadata().touch(topic);
    KLAMM_TRY_ASSIGN(snapshot, client::awaitUpdate(client_.metadata(), snapshot->version, deadline, caller));
  }
  return snapshot->partitionInfos(topic);
}

}  // namespace klamm::producer
