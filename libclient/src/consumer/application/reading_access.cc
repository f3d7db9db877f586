#include "consumer/application/reading_access.h"

#include <utility>

#include "client/errors/cause.h"
#include "consumer/common/scope_exit.h"

namespace klamm::consumer {
namespace {

Result<TopicShape> topicShapeIn(const protocol::MetadataResponse& response, const std::string& name) {
  for (const auto& topic : response.topics) {
    if (topic.name != name) continue;
    if (topic.errorCode == ErrorCode::UnknownTopicOrPartition)
      return fail(topic.errorCode, "topic '" + name + "' does not exist");
    if (topic.errorCode != ErrorCode::None) return fail(client::topicError(topic.errorCode, name));
    if (!topic.partitions.empty()) return TopicShape{topic.topicId, static_cast<std::int32_t>(topic.partitions.size())};
  }
  // A topic without partitions would count as read to its end.
  return fail(client::topicError(ErrorCode::LeaderNotAvailable, name));
}

}  // namespace

bool ReadingAccess::isSubscribed() const {
  const MutexLock lock(shared_.mutex);
  const SubscriptionType type = shared_.subscriptions.type();
  return type != SubscriptionType::None && type != SubscriptionType::Assigned;
}

auto ReadingAccess::describe(const std::string& topic) -> Lookup<TopicShape> {
  auto lookup = std::make_shared<AwaitedResult<TopicShape>>();
  // libc++ aligns a std::function too strictly for an InlineFunction.
  auto done = std::make_shared<std::function<void(Result<protocol::MetadataResponse>)>>(
      [topic, complete = consumer_.link_.completionOf(lookup)](const Result<protocol::MetadataResponse>& response) {
        complete(response ? topicShapeIn(*response, topic) : fail(response.error()));
      });
  client::CallOptions options;
  options.timeout = settings().group.requestTimeout;
  options.deadline = clock().now() + options.timeout;
  consumer_.link_.call([topic, options, done](ConsumerDriver& driver) {
    protocol::MetadataRequest request;
    request.topics.emplace().push_back({.name = topic});
    request.allowAutoTopicCreation = false;
    driver.network().send<protocol::MetadataRequest>(
        client::kAnyNode, client::Channel::General, std::move(request), options,
        [done](Result<protocol::MetadataResponse> response) { (*done)(std::move(response)); });
  });
  return lookup;
}

auto ReadingAccess::listOffsets(OffsetTargets targets) -> Lookup<FoundOffsets> {
  auto lookup = std::make_shared<AwaitedResult<FoundOffsets>>();
  // NOLINTNEXTLINE(clang-analyzer-cplusplus.NewDeleteLeaks): the function object owns its captures
  consumer_.link_.call([targets = std::move(targets), deadline = clock().now() + settings().group.requestTimeout,
                        done = consumer_.link_.completionOf(lookup)](ConsumerDriver& driver) {
    driver.listOffsets(targets, deadline, done);
  });
  return lookup;
}

Status ReadingAccess::assign(const TopicPartitions& partitions) {
  KLAMM_TRY(consumer_.assign(partitions));
  // A fetch session omits unchanged partitions, so it may never report the ends of those that it has had before. The
  // driver stores the result of this lookup.
  return consumer_.endOffsetsAsync(partitions, std::nullopt, nullptr);
}

std::optional<std::int64_t> ReadingAccess::position(const TopicPartition& partition) const {
  const MutexLock lock(shared_.mutex);
  const PartitionState* state = shared_.subscriptions.partitions().find(partition);
  if (state == nullptr || state->phase != PartitionState::Phase::Fetching || state->awaitsTopicCheck)
    return std::nullopt;
  return state->position.offset;
}

bool ReadingAccess::awaitsTransaction(const TopicPartition& partition) const {
  const MutexLock lock(shared_.mutex);
  const PartitionState* state = shared_.subscriptions.partitions().find(partition);
  if (state == nullptr || !settings().fetch.readCommitted || state->lastStableOffset < 0) return false;
  const bool isTruncated = state->highWatermark >= 0 && state->highWatermark <= state->lastStableOffset;
  return state->lastStableOffset <= state->position.offset && !isTruncated;
}

std::string ReadingAccess::whyMissing(const TopicPartition& partition) const {
  return client::whyMissing(*consumer_.thread_->metadata().snapshot(), partition);
}

Error ReadingAccess::timeout(std::string description) const {
  return consumer_.link_.withCause({ErrorCode::RequestTimedOut, std::move(description)});
}

void ReadingAccess::openRange(const void* range, const std::string& topic) {
  consumer_.openRange_ = range;
  // If retention overtakes the range, "latest" would move it to its end, and it would pass for complete.
  const ResetPolicy::Kind reset = settings().reset.kind;
  if (reset == ResetPolicy::Kind::None || reset == ResetPolicy::Kind::Unset) return;
  const MutexLock lock(shared_.mutex);
  shared_.subscriptions.alwaysResetToEarliest(topic);
}

Status ReadingAccess::pollNow(detail::FetchedRecords& out, const detail::PollOptions& options) {
  out.partitions.clear();
  out.runs.clear();
  out.owners.clear();
  out.count = 0;
  const void* const range = std::exchange(consumer_.openRange_, nullptr);
  const ScopeExit reopen([this, range] { consumer_.openRange_ = range; });
  return consumer_.poll(Millis(0), out, options);
}

std::uint64_t ReadingAccess::changes() const {
  const MutexLock lock(shared_.mutex);
  return shared_.changes;
}

Status ReadingAccess::waitForChange(std::uint64_t seen, TimePoint deadline, const std::stop_token& stop) {
  return consumer_.link_.waitForChange(seen, deadline, stop);
}

}  // namespace klamm::consumer
