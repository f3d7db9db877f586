#include "share/persister.h"

#include <list>

#include "base/check.h"
#include "protocol/decode_limits.h"

namespace klamm::broker::share {
namespace {

constexpr Millis kStateRetryTimeout{10'000};
/// Keeps each request within the peer's limit, with room for the call that exceeds this number.
constexpr std::size_t kEntriesPerFlush = protocol::kMaxRequestEntries / 2;

/// Returns the broker that coordinates a share partition, or -1.
std::int32_t coordinatorOf(const ShareKey& key, const image::ClusterImage& image) {
  const image::PartitionImage* state = image.partition(coordinator::ShareShard::kTopic, statePartitionOf(key, image));
  return state == nullptr ? -1 : state->leader;
}

}  // namespace

std::int32_t statePartitionOf(const ShareKey& key, const image::ClusterImage& image) {
  const image::TopicImage* topic = image.topic(coordinator::ShareShard::kTopic);
  if (topic == nullptr || topic->partitions.empty()) return -1;
  return coordinator::shardOf(key.toString(), static_cast<std::int32_t>(topic->partitions.size()));
}

template <class Request>
void StateRequestQueue<Request>::send(const ShareKey& key, Data data, Done done) {
  // A deletion has no epoch. If it were retried, it could remove the state that another group coordinator has created.
  constexpr bool kMayRetry = !std::is_same_v<Request, coordinator::DeleteState>;
  const TimePoint now = environment_.loop.now();
  const TimePoint deadline = kMayRetry ? now + kStateRetryTimeout : now;
  data.partition = key.partition.index;
  Call call{.key = key, .data = std::move(data), .done = std::move(done), .deadline = deadline};
  queued_.emplace(now, std::make_shared<Call>(std::move(call)));
  flusher_.post();
}

template <class Request>
void StateRequestQueue<Request>::flush() {
  const auto image = environment_.image;
  if (image->topic(coordinator::ShareShard::kTopic) == nullptr) environment_.createStateTopic();
  std::map<std::pair<std::int32_t, std::string_view>, Calls> remote;  // by broker and group
  const TimePoint now = environment_.loop.now();
  std::size_t entries = 0;
  while (!queued_.empty() && queued_.begin()->first <= now && entries < kEntriesPerFlush &&
         environment_.loop.now() < now + coordinator::kYieldInterval) {
    const std::shared_ptr<Call> call = queued_.begin()->second;
    queued_.erase(queued_.begin());
    const std::int32_t broker = coordinatorOf(call->key, *image);
    if (broker == environment_.brokerId || broker < 0) {  // without a leader, this broker responds with NotCoordinator
      const auto onResults = [this, call = call](const coordinator::StateResults<Request>& results) {
        finish(call, results.resultOf(0));
      };
      local_.serve<Request>(call->key, std::span(&call->data, 1), lifetime_.guard(onResults));
    } else {
      remote[{broker, call->key.group.text()}].push_back(call);
      entries += 2;  // the topic and the partition
      if constexpr (std::is_same_v<Request, coordinator::WriteState>) entries += call->data.stateBatches.size();
    }
  }
  for (const auto& [destination, calls] : remote) sendTo(destination.first, calls);
  if (!queued_.empty()) flusher_.runBy(queued_.begin()->first);
}

template <class Request>
void StateRequestQueue<Request>::sendTo(std::int32_t broker, const Calls& calls) {
  Request request{.groupId = calls.front()->key.group.text()};
  for (const auto& call : calls)
    request.topics.push_back({.topicId = call->key.partition.topic, .partitions = {call->data}});
  const auto onResult = [this, calls = calls](const Result<Response>& response) {
    if (response)
      onResponse(calls, *response);
    else
      onResponse(calls, Response());
  };
  environment_.send(broker, client::Channel::Coordinator, std::move(request), lifetime_.guard(onResult));
}

template <class Request>
void StateRequestQueue<Request>::onResponse(const Calls& calls, const Response& response) {
  std::map<PartitionId, std::list<const Outcome*>> outcomes;  // two calls may have the same partition
  for (const auto& topic : response.results) {
    for (const Outcome& outcome : topic.partitions) outcomes[{topic.topicId, outcome.partition}].push_back(&outcome);
  }
  for (const auto& call : calls) {
    auto& remaining = outcomes[call->key.partition];
    if (remaining.empty()) {
      finish(call, {.errorCode = ErrorCode::NetworkException});
    } else {
      finish(call, *remaining.front());
      remaining.pop_front();
    }
  }
}

template <class Request>
void StateRequestQueue<Request>::finish(const std::shared_ptr<Call>& call, const Outcome& outcome) {
  const ErrorCode error = outcome.errorCode;
  const bool isDeleted = environment_.image->topic(call->key.partition.topic) == nullptr;
  if (!isRetriable(error) || error == ErrorCode::FencedLeaderEpoch || isDeleted) {
    call->done(outcome);
    return;
  }
  // An unanswered initialization may still arrive. Only an attempt with a new state epoch can fence it.
  const bool isUnsafe = std::is_same_v<Request, coordinator::InitializeState> && error == ErrorCode::NetworkException;
  const TimePoint next = environment_.loop.now() + kRetryDelay;
  if (isUnsafe || next > call->deadline) {
    call->done({.errorCode = ErrorCode::CoordinatorNotAvailable});
    return;
  }
  KLAMM_CHECK(Request::kApiKey != coordinator::DeleteState::kApiKey);  // a deletion is never retried; see send()
  queued_.emplace(next, call);
  flusher_.runBy(next);
}

template class StateRequestQueue<coordinator::InitializeState>;
template class StateRequestQueue<coordinator::ReadState>;
template class StateRequestQueue<coordinator::WriteState>;
template class StateRequestQueue<coordinator::DeleteState>;
template class StateRequestQueue<coordinator::SummarizeState>;

}  // namespace klamm::broker::share
