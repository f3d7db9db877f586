#pragma once
// The handler of ConsumerGroupDescribe and ShareGroupDescribe.

#include <array>
#include <unordered_set>

#include "handlers/group_request.h"
#include "handlers/repeated_entries.h"

namespace klamm::broker::handlers {

/// `Handler` derives from it, and adds kDescribe, isEnabled() and assignmentsOf().
template <class Handler, class RequestType>
struct GroupDescription {
  using Request = RequestType;
  using Response = typename Request::Response;
  using Group = typename Response::DescribedGroup;

  struct Call {
    Context context;
    Reply<Response> reply;
    bool withOperations = false;
    Response response = {};

    void add(Group group) {
      if (!mayDescribeTopicsOf(group)) {
        group = {.errorCode = ErrorCode::TopicAuthorizationFailed,
                 .errorMessage = "The group's members read a topic that the client may not describe.",
                 .groupId = std::move(group.groupId)};
      }
      if (withOperations && group.errorCode == ErrorCode::None)
        group.authorizedOperations = authorizedOperations(context.request, ResourceType::Group, group.groupId);
      response.groups.push_back(std::move(group));
    }

    [[nodiscard]] bool mayDescribeTopicsOf(const Group& group) const {
      std::unordered_set<std::string_view> topics;
      for (const auto& member : group.members)
        for (const auto* assignment : Handler::assignmentsOf(member))
          for (const auto& topic : assignment->topicPartitions) topics.insert(topic.topicName);
      return std::all_of(topics.begin(), topics.end(), [this](std::string_view topic) {
        return context.request.allows(Operation::Describe, ResourceType::Topic, topic);
      });
    }
  };

  static void prepare(Request& request) { dropRepeated(request.groupIds, std::identity()); }

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    const auto call = std::make_shared<Call>(Call{context, std::move(reply), request.includeAuthorizedOperations});
    std::vector<std::string> allowed;
    for (std::string& group : request.groupIds) {
      if (const ErrorCode error = check(context, group); error != ErrorCode::None)
        call->add({.errorCode = error, .groupId = std::move(group)});
      else
        allowed.push_back(std::move(group));
      co_yield {};
    }
    (context.broker.groups.*Handler::kDescribe)(std::move(allowed), [call](std::vector<Group> groups) {
      call->context.broker.slicer.run([call, groups = std::move(groups), next = std::size_t{0}]() mutable {
        if (next < groups.size()) {
          call->add(std::move(groups[next]));
          ++next;
        }
        if (next < groups.size()) return true;
        call->reply(std::move(call->response));
        return false;
      });
    });
  }

  [[nodiscard]] static ErrorCode check(const Context& context, const std::string& groupId) {
    if (!Handler::isEnabled(context.broker)) return ErrorCode::UnsupportedVersion;
    if (!mayDescribe(context, groupId)) return ErrorCode::GroupAuthorizationFailed;
    return groupId.empty() ? ErrorCode::InvalidGroupId : ErrorCode::None;
  }
};

}  // namespace klamm::broker::handlers
