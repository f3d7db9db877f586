#include "sim/clients/fake_broker/fetch_sessions.h"

#include <algorithm>

namespace klamm::sim {
namespace {

constexpr std::int32_t kFinalEpoch = -1;
constexpr std::int32_t kInitialEpoch = 0;

template <class Topic>
bool isSameTopic(const FetchSession::Partition& cached, const Topic& topic) {
  return cached.topic == topic.topic && cached.topicId == topic.topicId;
}

}  // namespace

void FetchSession::take(const std::vector<protocol::FetchRequest::FetchTopic>& topics) {
  for (const auto& topic : topics) {
    for (const auto& requested : topic.partitions) {
      const auto at = std::find_if(partitions.begin(), partitions.end(), [&](const Partition& cached) {
        return isSameTopic(cached, topic) && cached.requested.partition == requested.partition;
      });
      if (at != partitions.end())
        at->requested = requested;
      else
        partitions.push_back({topic.topic, topic.topicId, requested});
    }
  }
}

void FetchSession::forget(const std::vector<protocol::FetchRequest::ForgottenTopic>& topics) {
  for (const auto& topic : topics) {
    std::erase_if(partitions, [&](const Partition& cached) {
      return isSameTopic(cached, topic) &&
             std::count(topic.partitions.begin(), topic.partitions.end(), cached.requested.partition) != 0;
    });
  }
}

FetchSessions::Opened FetchSessions::open(const protocol::FetchRequest& request, bool remembers) {
  if (request.sessionEpoch == kFinalEpoch || request.sessionEpoch == kInitialEpoch) {
    sessions_.erase(request.sessionId);
    auto session = std::make_shared<FetchSession>();
    session->take(request.topics);
    if (request.sessionEpoch == kInitialEpoch && remembers && !session->partitions.empty()) {
      session->id = ++lastId_;
      session->epoch = 1;
      sessions_[session->id] = session;
    }
    return {.session = std::move(session)};
  }
  const auto at = sessions_.find(request.sessionId);
  if (at == sessions_.end()) return {.error = ErrorCode::FetchSessionIdNotFound};
  const auto session = at->second;
  if (session->epoch != request.sessionEpoch) return {.error = ErrorCode::InvalidFetchSessionEpoch};
  ++session->epoch;
  session->forget(request.forgottenTopicsData);
  session->take(request.topics);
  return {.session = session, .isFull = false};
}

}  // namespace klamm::sim
