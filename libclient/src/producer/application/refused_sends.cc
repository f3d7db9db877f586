#include "producer/application/refused_sends.h"

#include <memory>
#include <optional>
#include <utility>

#include "client/errors/cause.h"

namespace klamm::producer {
namespace {

/// Shorter waits for memory are the normal backpressure of a fast producer.
constexpr Millis kLongMemoryWait{500};

}  // namespace

RefusedSends::RefusedSends(RecordAccumulator& accumulator, client::Client& client, TopicLookup& topics,
                           SenderDriver& sender, LoopWaits& waits, client::StallLog& stalls, const Clock& clock)
    : accumulator_(accumulator),
      settings_(accumulator.settings()),
      client_(client),
      topics_(topics),
      sender_(sender),
      waits_(waits),
      stalls_(stalls),
      clock_(clock) {}

void RefusedSends::remember(RefusedSend refused) {
  const MutexLock lock(mutex_);
  refused_[std::this_thread::get_id()] = std::move(refused);
}

RefusedSend RefusedSends::take() {
  const MutexLock lock(mutex_);
  const auto entry = refused_.extract(std::this_thread::get_id());
  if (!entry) return {};
  return std::move(entry.mapped());
}

Error RefusedSends::takeDenial(std::string_view topic) {
  const client::Snapshot snapshot = client_.metadata().snapshot();
  const client::TopicMetadata* known = snapshot->topic(topic);
  if (known == nullptr || known->error != ErrorCode::TopicAuthorizationFailed) return {};
  const MutexLock lock(mutex_);
  const auto last = refused_.find(std::this_thread::get_id());
  if (last == refused_.end() || last->second.topic != topic || known->receivedAt <= last->second.refusedAt) return {};
  refused_.erase(last);  // the next record asks again
  return client::topicError(known->error, topic);
}

void RefusedSends::whenSatisfied(const RefusedSend& refused, TimePoint deadline, const DoneCallback& then) {
  const client::Snapshot snapshot = client_.metadata().snapshot();
  const Result<Topic*> topic =
      topics_.findTopic(refused.topic, refused.partition, *snapshot, deadline - settings_.maxBlock);
  if (!topic) {
    then(topic.error());
    return;
  }
  if (*topic != nullptr && refused.bytes > 0) {
    whenMemoryIsFree(**topic, refused.bytes, deadline, then);
    return;
  }
  if (*topic != nullptr) {
    then({});
    return;
  }
  client_.metadata().await(snapshot->version, deadline, [=, this](const Result<client::Snapshot>& next) {
    if (next) {
      whenSatisfied(refused, deadline, then);
      return;
    }
    if (next.error().code() != ErrorCode::RequestTimedOut) {
      then(next.error());
      return;
    }
    then({ErrorCode::RequestTimedOut, topics_.describeMissingTopic(refused.topic, refused.partition, next.error())});
  });
}

void RefusedSends::whenMemoryIsFree(const Topic& topic, std::size_t bytes, TimePoint deadline,
                                    const DoneCallback& then) {
  const auto hasMemory = [&pool = accumulator_.pool(), bytes] {
    return pool.waiting() == 0 && pool.available() >= static_cast<std::int64_t>(bytes);
  };
  const auto isFree = [hasMemory, &topic] { return hasMemory() && !topic.isHeld(topic.partitionCount()); };
  const auto noLinger = isFree() ? nullptr : std::make_shared<RecordAccumulator::LingerSuspension>(accumulator_);
  const auto since = hasMemory() ? std::nullopt : std::optional(clock_.now());
  const client::StallLog::Subject subject(topic.name);
  // This wait takes no place in the pool's line, so BufferWatch does not see it.
  const auto check = [this, isFree, hasMemory, noLinger, since, subject] {
    if (isFree()) return true;
    if (const TimePoint now = clock_.now(); since && now - *since >= kLongMemoryWait && !hasMemory()) {
      stalls_.fail(subject, {ErrorCode::None, "buffer.memory is full, because the brokers do not keep up"}, now,
                   {.since = since});
    }
    return false;
  };
  const auto report = [this, then, bytes, since, subject](bool isMet) {
    if (since) accumulator_.pool().addWaitTime(clock_.now() - *since);
    if (since && isMet) stalls_.succeed(subject, clock_.now());
    then(isMet ? Error() : noMemoryFor(bytes));
  };
  // Polled, because the socket may release a batch's memory after its response.
  waits_.add({.condition = check, .deadline = deadline, .then = report, /*isPolled=*/.isPolled = true});
  if (noLinger) sender_.drive();
}

}  // namespace klamm::producer
