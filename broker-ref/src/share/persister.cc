#include "share/persister.h"

namespace klamm::broker::share {

template <class Request>
void StateQueue<Request>::send(const ShareKey& key, Data data, Done done) {
  // A deletion has no epoch. If it were retried, it could remove the state that another group coordinator has created.
  const Millis retryFor(std::is_same_v<Request, coordinator::DeleteState> ? 0 : 10'000);
  const TimePoint now = environment_.loop.now();
  data.partition = key.partition.index;
  queued_.emplace(now, std::make_shared<Call>(Call{key, std::move(data), std::move(done), now + retryFor}));
  flusher_.post();
}

template <class Request>
void StateQueue<Request>::flush() {
  const auto image = environment_.image;
  const image::TopicImage* topic = image->topic(coordinator::ShareShard::kTopic);
  if (topic == nullptr) environment_.createStateTopic();
  const auto shards = static_cast<std::int32_t>(topic == nullptr ? 0 : topic->partitions.size());
  std::map<std::pair<std::int32_t, std::string_view>, Calls> remote;
  const TimePoint now = environment_.loop.now();
  while (!queued_.empty() && queued_.begin()->first <= now && environment_.loop.now() < now + coordinator::kTurn) {
    const auto call = std::move(queued_.extract(queued_.begin()).mapped());
    const std::int32_t broker =
        shards == 0
            ? -1
            : topic->partitions[static_cast<std::size_t>(coordinator::shardOf(call->key.toString(), shards))].leader;
    if (broker == environment_.brokerId || broker < 0)  // without a leader, this broker responds with NotCoordinator
      local_.serve<Request>(call->key, call->data,
                            lifetime_.guard([this, call = call](const Outcome& outcome) { finish(call, outcome); }));
    else
      remote[{broker, call->key.group.text()}].push_back(call);
  }
  for (const auto& [to, calls] : remote) sendTo(to.first, calls);
  if (!queued_.empty()) flusher_.runBy(queued_.begin()->first);
}

template <class Request>
void StateQueue<Request>::sendTo(std::int32_t broker, const Calls& calls) {
  Request request{.groupId = calls.front()->key.group.text()};
  for (const auto& call : calls) request.topics.push_back({call->key.partition.topic, {call->data}});
  const auto take = [this, calls = calls](const Result<typename Request::Response>& response) {
    std::multimap<PartitionId, const Outcome*> outcomes;
    for (std::size_t i = 0; response && i < response->results.size(); ++i)
      for (const Outcome& one : response->results[i].partitions)
        outcomes.emplace(PartitionId{response->results[i].topicId, one.partition}, &one);
    for (const auto& call : calls) {
      const auto [first, end] = outcomes.equal_range(call->key.partition);
      finish(call,
             first == end ? Outcome{.errorCode = ErrorCode::NetworkException} : *outcomes.extract(first).mapped());
    }
  };
  environment_.send(broker, client::Channel::Coordinator, std::move(request), lifetime_.guard(take));
}

template <class Request>
void StateQueue<Request>::finish(const std::shared_ptr<Call>& call, const Outcome& outcome) {
  const ErrorCode error = outcome.errorCode;
  const bool isDeleted = environment_.image->topic(call->key.partition.topic) == nullptr;
  if (!isRetriable(error) || error == ErrorCode::FencedLeaderEpoch || isDeleted) return call->done(outcome);
  // An unanswered initialization may still arrive. Only an attempt with a new state epoch can fence it.
  const bool isUnsafe = std::is_same_v<Request, coordinator::InitializeState> && error == ErrorCode::NetworkException;
  const TimePoint next = environment_.loop.now() + kRetryDelay;
  if (isUnsafe || next > call->deadline) return call->done({.errorCode = ErrorCode::CoordinatorNotAvailable});
  queued_.emplace(next, call);
  flusher_.runBy(next);
}

template class StateQueue<coordinator::InitializeState>;
template class StateQueue<coordinator::ReadState>;
template class StateQueue<coordinator::WriteState>;
template class StateQueue<coordinator::DeleteState>;
template class StateQueue<coordinator::SummarizeState>;

}  // namespace klamm::broker::share
