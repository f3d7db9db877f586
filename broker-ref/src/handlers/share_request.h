#pragma once
// Helpers for the handlers of share groups.

#include "handlers/collected.h"
#include "handlers/group_request.h"
#include "handlers/leader_hint.h"
#include "share/share_services.h"

namespace klamm::broker::handlers {

/// Returns why the client may not perform `operation` on a share group, or None.
[[nodiscard]] inline ErrorCode checkShareGroup(const Context& context, Operation operation,
                                               const std::string& groupId) {
  if (!context.broker.shares->isEnabled()) return ErrorCode::UnsupportedVersion;
  return context.request.allows(operation, ResourceType::Group, groupId) ? ErrorCode::None
                                                                         : ErrorCode::GroupAuthorizationFailed;
}

/// Sets the error and its message in a response or in one of its entries.
template <class Entry>
Entry withError(Entry entry, const Error& error) {
  entry.errorCode = error.code();
  if (error) entry.errorMessage = error.context().empty() ? std::string(errorSentence(error.code())) : error.context();
  return entry;
}

/// Serves ShareFetch and ShareAcknowledge. `finish` turns the ShareFetchResponse into the API's own response.
template <class Response, class Finish>
void serveShareSession(const Context& context, protocol::ShareFetchRequest request, Reply<Response> reply,
                       Finish finish) {
  constexpr std::size_t kMaxMemberId = 36;
  ErrorCode error =
      request.groupId ? checkShareGroup(context, Operation::Read, *request.groupId) : ErrorCode::InvalidRequest;
  const std::size_t length = request.memberId ? request.memberId->size() : 0;
  if (error == ErrorCode::None && (length == 0 || length > kMaxMemberId)) error = ErrorCode::InvalidRequest;
  if (error != ErrorCode::None) return reply(Response{.errorCode = error});
  const auto shared = std::make_shared<Reply<Response>>(std::move(reply));
  const auto call = std::make_shared<share::ShareCall>();
  call->request = std::move(request);
  call->onlyAcknowledges = !std::is_same_v<Response, protocol::ShareFetchResponse>;
  call->mayRead = [context](std::string_view topic) { return mayReadTopic(context, topic); };
  call->connection = context.request.whenClosed;
  call->respond = [context, shared = shared, finish](protocol::ShareFetchResponse fetched) {
    Response response = finish(context, std::move(fetched));
    for (auto& topic : response.responses) {
      const image::TopicImage* known = context.broker.image->topic(topic.topicId);
      for (auto& partition : topic.partitions)
        if (known != nullptr && needsLeaderHint(partition.errorCode))
          addLeaderHint(context, known->name, partition.partitionIndex, partition, response);
    }
    (*shared)(std::move(response));
  };
  shared->whenClientEnds(context.broker.shares->serve(call));
}

/// Carries out a reset or a deletion, and then sends `response` or the error.
template <class Response>
void changeShareState(const Context& context, coordinator::StateChange change, Response response,
                      Reply<Response> reply) {
  if (change.groupId.empty()) return reply(withError(Response(), ErrorCode::InvalidGroupId));
  auto done = [reply = std::move(reply),
               kept = std::make_unique<Response>(std::move(response))](const Status& status) mutable {
    reply(status ? std::move(*kept) : withError(Response(), status.error()));
  };
  context.broker.shares->groups().change(std::move(change), std::move(done));
}

/// The handler of each of the five requests that brokers send to a share coordinator.
template <class RequestType>
struct ShareStateHandler {
  using Request = RequestType;
  using Response = typename Request::Response;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    const bool isAllowed = allowsOnCluster(context, Operation::ClusterAction);
    const auto isEmpty = [](const auto& topic) { return topic.partitions.empty(); };
    if (isAllowed && (request.groupId.empty() || std::ranges::any_of(request.topics, isEmpty))) request.topics.clear();
    const auto all = Collected<Response>::make(std::move(reply));
    const coordinator::SharedId group = request.groupId;
    all->response.results.reserve(request.topics.size());  // the callbacks point into both lists
    for (const auto& topic : request.topics) {
      auto& results = all->response.results.emplace_back();
      results.topicId = topic.topicId;
      results.partitions.reserve(topic.partitions.size());
      for (const auto& data : topic.partitions) {
        ++all->open;
        auto take = [all = all, out = &results.partitions.emplace_back(),
                     index = data.partition](const coordinator::StateResult<Request>& result) {
          (*out = withError(result, result.errorCode)).partition = index;
          all->finishOne();
        };
        if (isAllowed)
          context.broker.shares->coordinator().serve<Request>({group, {topic.topicId, data.partition}}, data, take);
        else
          take({.errorCode = ErrorCode::ClusterAuthorizationFailed});
        co_yield {};
      }
    }
    all->finishOne();
  }
};

}  // namespace klamm::broker::handlers
