#pragma once
// Helpers for the handlers of share groups.

#include "handlers/group_request.h"
#include "handlers/leader_hint.h"
#include "handlers/pending_response.h"
#include "share/share_services.h"

namespace klamm::broker::handlers {

inline constexpr std::size_t kMaxShareMemberId = 36;

/// Returns why the client may not perform `operation` on a share group, or None.
[[nodiscard]] inline ErrorCode checkShareGroup(const Context& context, Operation operation,
                                               const std::string& groupId) {
  if (!context.broker.shares->isEnabled()) return ErrorCode::UnsupportedVersion;
  if (!context.request.allows(operation, ResourceType::Group, groupId)) return ErrorCode::GroupAuthorizationFailed;
  return ErrorCode::None;
}

/// Sets the error code in a response or in one of its entries. Sets the message only if there is an error.
template <class Entry>
void setShareError(Entry& entry, const Error& error) {
  entry.errorCode = error.code();
  if (!error) return;
  entry.errorMessage = error.context().empty() ? std::string(errorSentence(error.code())) : error.context();
}

template <class Response>
[[nodiscard]] Response errorResponse(const Error& error) {
  Response response;
  setShareError(response, error);
  return response;
}

// --- ShareFetch and ShareAcknowledge ---------------------------------------------------------------------------------

/// Returns why the client may not use a share session with these ids, or None.
[[nodiscard]] inline ErrorCode checkShareSession(const Context& context, const protocol::ShareFetchRequest& request) {
  if (!request.groupId) return ErrorCode::InvalidRequest;
  const ErrorCode denied = checkShareGroup(context, Operation::Read, *request.groupId);
  if (denied != ErrorCode::None) return denied;
  if (!request.memberId || request.memberId->empty() || request.memberId->size() > kMaxShareMemberId)
    return ErrorCode::InvalidRequest;
  return ErrorCode::None;
}

/// Adds the current leader to each partition whose error says that this broker is not the leader.
template <class Response>
void addShareLeaderHints(const Context& context, Response& response) {
  for (auto& topic : response.responses) {
    const image::TopicImage* known = context.broker.image->topic(topic.topicId);
    if (known == nullptr) continue;
    for (auto& partition : topic.partitions) {
      if (needsLeaderHint(partition.errorCode))
        addLeaderHint(context, known->name, partition.partitionIndex, partition, response);
    }
  }
}

/// Serves ShareFetch and ShareAcknowledge. `finish` turns the ShareFetchResponse into the API's own response.
template <class Response, class Finish>
void serveShareSession(const Context& context, protocol::ShareFetchRequest request, Reply<Response> reply,
                       Finish finish) {
  const ErrorCode error = checkShareSession(context, request);
  if (error != ErrorCode::None) {
    reply(Response{.errorCode = error});
    return;
  }
  const auto sharedReply = std::make_shared<Reply<Response>>(std::move(reply));
  const auto call = std::make_shared<share::ShareCall>();
  call->request = std::move(request);
  call->onlyAcknowledges = !std::is_same_v<Response, protocol::ShareFetchResponse>;
  call->mayRead = [context](std::string_view topic) { return mayReadTopic(context, topic); };
  call->hasClientEnded = [context] { return context.request.hasClientEnded(); };
  call->connection = context.request.whenClosed;
  call->respond = [context, reply = sharedReply, finish](protocol::ShareFetchResponse fetched) {
    Response response = finish(context, std::move(fetched));
    addShareLeaderHints(context, response);
    (*reply)(std::move(response));
  };
  auto endWait = context.broker.shares->serve(call);
  sharedReply->whenClientEnds(std::move(endWait));
}

// --- the state of share partitions -----------------------------------------------------------------------------------

/// Performs a reset or a deletion, and then sends `response` or the error.
template <class Response>
void changeShareState(const Context& context, coordinator::StateChange change, Response response,
                      Reply<Response> reply) {
  if (change.groupId.empty()) {
    reply(errorResponse<Response>(ErrorCode::InvalidGroupId));
    return;
  }
  auto success = std::make_unique<Response>(std::move(response));
  auto done = [reply = std::move(reply), success = std::move(success)](const Status& status) mutable {
    if (!status) {
      reply(errorResponse<Response>(status.error()));
      return;
    }
    reply(std::move(*success));
  };
  context.broker.shares->groups().change(std::move(change), std::move(done));
}

}  // namespace klamm::broker::handlers
