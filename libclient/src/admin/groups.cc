#include "admin/groups.h"

#include <algorithm>
#include <cctype>

#include "admin/call_helpers.h"
#include "base/text.h"
#include "protocol/13_leave_group.h"
#include "protocol/15_describe_groups.h"
#include "protocol/16_list_groups.h"
#include "protocol/42_delete_groups.h"
#include "protocol/69_consumer_group_describe.h"
#include "protocol/77_share_group_describe.h"
#include "protocol/field_versions.h"
#include "protocol/records/consumer_protocol_assignment.h"
#include "protocol/stored_record.h"

namespace klamm::admin {
namespace {

using protocol::ApiKey;
using protocol::ConsumerGroupDescribeRequest;
using protocol::ConsumerGroupDescribeResponse;
using protocol::DescribeGroupsRequest;
using protocol::DescribeGroupsResponse;
using protocol::LeaveGroupRequest;
using protocol::LeaveGroupResponse;
using protocol::ListGroupsRequest;
using protocol::ListGroupsResponse;
template <class T>
using Done = std::function<void(Result<T>)>;

constexpr std::string_view kConsumerProtocol = "consumer";
constexpr std::size_t kLongestTopicName = 249;
constexpr std::int8_t kConsumerMemberType = 1;

bool isOfConsumers(std::string_view protocol) { return protocol.empty() || protocol == kConsumerProtocol; }

template <class Topic>
TopicPartitions partitionsOf(const std::vector<Topic>& topics) {
  TopicPartitions partitions;
  for (const auto& topic : topics) {
    if (topic.topicName.size() > kLongestTopicName) continue;
    for (const std::int32_t partition : topic.partitions) partitions.push_back({topic.topicName, partition});
  }
  std::sort(partitions.begin(), partitions.end());
  return partitions;
}

/// Decodes a classic group member's assignment. Returns an empty list if there is none yet or the bytes do not decode,
/// since groups may use any format.
TopicPartitions classicAssignment(const Buffer& bytes) {
  TopicPartitions partitions;
  const auto assignment =
      protocol::decodeVersioned<protocol::ConsumerProtocolAssignment>(bytes, protocol::NewerVersions::ReadAsNewest);
  if (!assignment) return partitions;
  for (const auto& topic : assignment->assignedPartitions) {
    if (topic.topic.size() > kLongestTopicName) return {};  // any member can write it, and each partition copies it
    for (const std::int32_t partition : topic.partitions) partitions.push_back({topic.topic, partition});
  }
  std::sort(partitions.begin(), partitions.end());
  return partitions;
}

/// Converts the fields that the members of consumer groups and share groups have in common.
template <class Member>
MemberDescription memberOf(const Member& from) {
  return {.memberId = from.memberId,
          .clientId = from.clientId,
          .host = from.clientHost,
          .assignment = partitionsOf(from.assignment.topicPartitions),
          .memberEpoch = from.memberEpoch,
          .rackId = from.rackId};
}

ShareGroupDescription descriptionOf(const protocol::ShareGroupDescribeResponse::DescribedGroup& from) {
  ShareGroupDescription group{.groupId = from.groupId,
                              .state = from.groupState,
                              .groupEpoch = from.groupEpoch,
                              .targetAssignmentEpoch = from.assignmentEpoch};
  for (const auto& member : from.members) group.members.push_back(memberOf(member));
  return group;
}

ConsumerGroupDescription descriptionOf(const ConsumerGroupDescribeResponse::DescribedGroup& from) {
  ConsumerGroupDescription group;
  group.groupId = from.groupId;
  group.partitionAssignor = from.assignorName;
  group.type = "Consumer";
  group.state = from.groupState;
  group.groupEpoch = from.groupEpoch;
  group.targetAssignmentEpoch = from.assignmentEpoch;
  for (const auto& described : from.members) {
    MemberDescription member = memberOf(described);
    member.groupInstanceId = described.instanceId;
    member.targetAssignment = partitionsOf(described.targetAssignment.topicPartitions);
    if (described.memberType >= 0) member.upgraded = described.memberType == kConsumerMemberType;
    group.members.push_back(std::move(member));
  }
  return group;
}

ClassicGroupDescription descriptionOf(const DescribeGroupsResponse::DescribedGroup& from) {
  ClassicGroupDescription group;
  group.groupId = from.groupId;
  group.protocol = from.protocolType;
  group.protocolData = from.protocolData;
  group.state = from.groupState;
  for (const auto& described : from.members) {
    MemberDescription member;
    member.memberId = described.memberId;
    member.groupInstanceId = described.groupInstanceId;
    member.clientId = described.clientId;
    member.host = described.clientHost;
    if (isOfConsumers(from.protocolType)) member.assignment = classicAssignment(described.memberAssignment);
    group.members.push_back(std::move(member));
  }
  return group;
}

Result<ConsumerGroupDescription> asConsumerGroup(ClassicGroupDescription group) {
  if (!isOfConsumers(group.protocol)) {
    return fail(ErrorCode::IllegalArgument,
                "group '" + group.groupId + "' is not a consumer group (" + group.protocol + ")");
  }
  return ConsumerGroupDescription{.groupId = std::move(group.groupId),
                                  .isSimpleConsumerGroup = group.isSimpleConsumerGroup(),
                                  .partitionAssignor = std::move(group.protocolData),
                                  .type = "Classic",
                                  .state = std::move(group.state),
                                  .coordinator = std::move(group.coordinator),
                                  .members = std::move(group.members)};
}

/// What all steps of a call about one group have in common.
struct GroupCall {
  std::string name = {};
  std::string group = {};
  TimePoint deadline = {};
  std::string address = {};

  template <class Request>
  [[nodiscard]] CallSpec<Request> step(Request request) const {
    CallSpec<Request> spec{.name = name, .route = Route::coordinatorOf(group).orAddress(address), .deadline = deadline};
    spec.build = [request = std::move(request)](std::int16_t) -> Result<Request> { return request; };
    return spec;
  }
};

/// Sends a DescribeGroups, ConsumerGroupDescribe or ShareGroupDescribe request for one group.
template <class Description, class Request>
void describeWith(Router& router, const GroupCall& call, Request request, Done<Description> done) {
  auto spec = call.step(std::move(request));
  spec.retriableError = [](const auto& response) {
    return response.groups.empty() ? Error() : errorIfRetriable(Request::kApiKey, response.groups.front().errorCode);
  };
  spec.done = [&router, call, done = std::move(done)](Result<typename Request::Response> response) {
    if (!response) return done(fail(response.error()));
    if (response->groups.empty())
      return done(fail(ErrorCode::UnknownServerError, "missing from the broker's response"));
    const auto& from = response->groups.front();
    if (Error error = errorOf(from.errorCode, from.errorMessage)) return done(fail(std::move(error)));
    Description group = descriptionOf(from);
    const auto node = router.client().coordinators().known(client::CoordinatorType::Group, call.group);
    if (node && call.address.empty())
      group.coordinator = router.client().network().node(*node).value_or(Node{.id = *node});
    done(std::move(group));
  };
  RoutedCall<Request>::start(router, std::move(spec));
}

void describeClassic(Router& router, const GroupCall& call, Done<ClassicGroupDescription> done) {
  DescribeGroupsRequest request;
  request.groups = {call.group};
  describeWith<ClassicGroupDescription>(router, call, std::move(request), std::move(done));
}

void describeEitherType(Router& router, const GroupCall& call, Done<ConsumerGroupDescription> done) {
  ConsumerGroupDescribeRequest request;
  request.groupIds = {call.group};
  auto fallBack = [&router, call, done = std::move(done)](Result<ConsumerGroupDescription> group) {
    const ErrorCode code = group ? ErrorCode::None : group.error().code();
    if (code != ErrorCode::GroupIdNotFound && code != ErrorCode::UnsupportedVersion) {
      done(std::move(group));
      return;
    }
    // The group is classic, or the broker supports only classic groups.
    describeClassic(router, call, [done](Result<ClassicGroupDescription> classic) {
      done(std::move(classic).and_then(asConsumerGroup));
    });
  };
  describeWith<ConsumerGroupDescription>(router, call, std::move(request), std::move(fallBack));
}

/// Returns a callback that makes its argument the outcome of `id`.
template <class T>
Done<T> into(std::shared_ptr<ResultCollector<std::string, T>> collector, std::string id) {
  return [collector = std::move(collector), id = std::move(id)](Result<T> result) {
    if (result)
      collector->set(id, *std::move(result));
    else
      collector->fail(id, result.error());
  };
}

/// Cuts the reason to Kafka's limit, between two characters.
std::string leaveReason(const std::string& given) {
  constexpr std::size_t kMaxBytes = 255;
  if (given.empty()) return "member was removed by an admin";
  std::size_t end = std::min(given.size(), kMaxBytes);
  while (end > 0 && (static_cast<unsigned char>(given[end]) & 0xC0) == 0x80) --end;
  return given.substr(0, end);
}

/// Returns the instance id of a static member, and the member id of any other.
template <class Member>
const std::string& memberNameOf(const Member& member) {
  return member.groupInstanceId ? *member.groupInstanceId : member.memberId;
}

/// Removes the members, and reports an outcome for each under its memberNameOf().
void removeMembers(Router& router, const GroupCall& call, const std::vector<MemberDescription>& members,
                   const std::string& reason, OutcomesCallback<std::string, Nothing> done) {
  auto collector = std::make_shared<ResultCollector<std::string, Nothing>>(std::move(done));
  LeaveGroupRequest request;
  request.groupId = call.group;
  for (const MemberDescription& member : members) {
    if (!collector->expect(memberNameOf(member))) continue;
    auto& entry = request.members.emplace_back();
    if (!member.groupInstanceId) entry.memberId = member.memberId;  // a static member's id changes when it restarts
    entry.groupInstanceId = member.groupInstanceId;
    entry.reason = leaveReason(reason);
  }
  if (request.members.empty()) return;
  auto spec = call.step(std::move(request));
  spec.minVersion = 3;  // the first with a list of members
  spec.retriableError = [](const auto& response) { return errorIfRetriable(ApiKey::LeaveGroup, response.errorCode); };
  spec.done = [collector](Result<LeaveGroupResponse> response) {
    if (!response) {
      collector->failRest(response.error());
      return;
    }
    if (response->errorCode != ErrorCode::None) {
      collector->failRest(response->errorCode);
      return;
    }
    for (const auto& member : response->members) {
      const Error error(member.errorCode);
      collector->complete(memberNameOf(member),
                          error ? client::errorAbout(error, "member '" + memberNameOf(member) + "'") : error);
    }
  };
  RoutedCall<LeaveGroupRequest>::start(router, std::move(spec));
}

void deleteGroups(Router& router, const std::string& name, std::vector<std::string> groups, TimePoint deadline,
                  OutcomesCallback<std::string, Nothing> done) {
  auto collector = std::make_shared<ResultCollector<std::string, Nothing>>(std::move(done));
  collector->expectDistinct(groups);
  for (const std::string& id : groups) {
    protocol::DeleteGroupsRequest request;
    request.groupsNames = {id};
    auto spec = GroupCall{name, id, deadline}.step(std::move(request));
    spec.retriableError = [](const auto& response) {
      return response.results.empty() ? Error()
                                      : errorIfRetriable(ApiKey::DeleteGroups, response.results.front().errorCode);
    };
    spec.done = [id, collector](Result<protocol::DeleteGroupsResponse> response) {
      if (!response) {
        collector->fail(id, response.error());
        return;
      }
      for (const auto& result : response->results)
        collector->complete(result.groupId, errorOf(result.errorCode, result.errorMessage));
    };
    RoutedCall<protocol::DeleteGroupsRequest>::start(router, std::move(spec));
  }
}

/// The type of every group on a broker that reports no types.
constexpr const char* kOnlyOldType = "classic";

/// Only brokers with v5 get the filters, because v4 minds the case of a state. So we always filter the response too.
bool matchesFilter(const std::vector<std::string>& wanted, const std::string& actual) {
  return wanted.empty() || std::any_of(wanted.begin(), wanted.end(), [&](const std::string& allowed) {
           return lowerCase(allowed) == lowerCase(actual);
         });
}

/// Collects the groups from all brokers. One failure fails the call, because a partial list would look complete.
class GroupListCollector {
 public:
  explicit GroupListCollector(OutcomeCallback<std::vector<GroupListing>> done) : done_(std::move(done)) {}
  ~GroupListCollector() {
    std::vector<GroupListing> list;
    for (auto& [id, group] : groups_) list.push_back(std::move(group));
    done_({error_, error_ ? std::vector<GroupListing>() : std::move(list)});
  }
  GroupListCollector(const GroupListCollector&) = delete;
  GroupListCollector& operator=(const GroupListCollector&) = delete;

  void fail(const Error& error) {
    if (!error_) error_ = error;
  }
  void take(const ListGroupsResponse& response, const ListGroupsOptions& options) {
    if (response.errorCode != ErrorCode::None) {
      fail(response.errorCode);
      return;
    }
    for (const auto& from : response.groups) {
      if (!matchesFilter(options.groupStates, from.groupState)) continue;
      if (!matchesFilter(options.groupTypes, from.groupType.empty() ? kOnlyOldType : from.groupType)) continue;
      std::string type = from.groupType;  // brokers send it in lower case
      if (!type.empty()) type.front() = static_cast<char>(std::toupper(static_cast<unsigned char>(type.front())));
      groups_[from.groupId] = {
          .groupId = from.groupId, .protocol = from.protocolType, .state = from.groupState, .type = std::move(type)};
    }
  }

 private:
  OutcomeCallback<std::vector<GroupListing>> done_;
  std::map<std::string, GroupListing> groups_;
  Error error_;
};

}  // namespace

void listGroups(Router& router, const ListGroupsOptions& options, OutcomeCallback<std::vector<GroupListing>> done) {
  auto list = std::make_shared<GroupListCollector>(std::move(done));
  const TimePoint deadline = router.deadlineOf(options);
  routeToAll(router, "listing groups", options.address, deadline,
             [&router, options, deadline, list](const auto& brokers) {
               if (!brokers) return list->fail(brokers.error());
               for (const auto& [id, route] : *brokers) {
                 CallSpec<ListGroupsRequest> spec{.name = "listing groups", .route = route, .deadline = deadline};
                 spec.build = [options](std::int16_t version) -> Result<ListGroupsRequest> {
                   ListGroupsRequest request;
                   if (protocol::versions::list_groups_request::kTypesFilter.contains(version)) {
                     request.statesFilter = options.groupStates;
                     request.typesFilter = options.groupTypes;
                   } else if (!matchesFilter(options.groupTypes, kOnlyOldType)) {
                     return klamm::fail(ErrorCode::UnsupportedVersion, "the broker cannot list groups by type");
                   } else if (!options.groupStates.empty() &&
                              !protocol::versions::list_groups_request::kStatesFilter.contains(version)) {
                     return klamm::fail(ErrorCode::UnsupportedVersion, "the broker cannot list groups by state");
                   }
                   return request;
                 };
                 spec.retriableError = [](const auto& response) {
                   return errorIfRetriable(ApiKey::ListGroups, response.errorCode);
                 };
                 spec.done = [list, options](Result<ListGroupsResponse> response) {
                   if (response)
                     list->take(*response, options);
                   else
                     list->fail(response.error());
                 };
                 RoutedCall<ListGroupsRequest>::start(router, std::move(spec));
               }
             });
}

void describeConsumerGroups(Router& router, std::vector<std::string> groups, const DescribeOptions& options,
                            OutcomesCallback<std::string, ConsumerGroupDescription> done) {
  auto collector = std::make_shared<ResultCollector<std::string, ConsumerGroupDescription>>(std::move(done));
  collector->expectDistinct(groups);
  for (const std::string& id : groups)
    describeEitherType(router,
                       {.name = "describing consumer groups",
                        .group = id,
                        .deadline = router.deadlineOf(options),
                        .address = options.address},
                       into(collector, id));
}

void describeClassicGroups(Router& router, std::vector<std::string> groups, const DescribeOptions& options,
                           OutcomesCallback<std::string, ClassicGroupDescription> done) {
  auto collector = std::make_shared<ResultCollector<std::string, ClassicGroupDescription>>(std::move(done));
  collector->expectDistinct(groups);
  for (const std::string& id : groups)
    describeClassic(router,
                    {.name = "describing classic groups",
                     .group = id,
                     .deadline = router.deadlineOf(options),
                     .address = options.address},
                    into(collector, id));
}

void describeShareGroups(Router& router, std::vector<std::string> groups, const DescribeOptions& options,
                         OutcomesCallback<std::string, ShareGroupDescription> done) {
  auto collector = std::make_shared<ResultCollector<std::string, ShareGroupDescription>>(std::move(done));
  collector->expectDistinct(groups);
  for (const std::string& id : groups) {
    protocol::ShareGroupDescribeRequest request;
    request.groupIds = {id};
    describeWith(router,
                 {.name = "describing share groups",
                  .group = id,
                  .deadline = router.deadlineOf(options),
                  .address = options.address},
                 std::move(request), into(collector, id));
  }
}

void removeMembersFromConsumerGroup(Router& router, std::string group, std::vector<std::string> instanceIds,
                                    const RemoveMembersOptions& options, TextOutcomes done) {
  std::vector<MemberDescription> members;
  for (std::string& id : instanceIds) members.push_back({.groupInstanceId = std::move(id)});
  removeMembers(router, {"removing members from a consumer group", std::move(group), router.deadlineOf(options)},
                members, options.reason, std::move(done));
}

void removeAllMembersFromConsumerGroup(Router& router, std::string group, const RemoveMembersOptions& options,
                                       OutcomeCallback<Nothing> done) {
  const GroupCall call{"removing all members from a consumer group", std::move(group), router.deadlineOf(options)};
  describeEitherType(
      router, call, [&router, call, reason = options.reason, done](Result<ConsumerGroupDescription> found) {
        if (!found) {
          done({found.error(), {}});
          return;
        }
        removeMembers(router, call, found->members, reason, [done](const Outcomes<std::string, Nothing>& outcomes) {
          for (const auto& [member, outcome] : outcomes)
            if (outcome.error) {
              done(outcome);
              return;
            }
          done({});
        });
      });
}

void deleteConsumerGroups(Router& router, std::vector<std::string> groups, const AdminOptions& options,
                          TextOutcomes done) {
  deleteGroups(router, "deleting consumer groups", std::move(groups), router.deadlineOf(options), std::move(done));
}

void deleteShareGroups(Router& router, std::vector<std::string> groups, const AdminOptions& options,
                       TextOutcomes done) {
  deleteGroups(router, "deleting share groups", std::move(groups), router.deadlineOf(options), std::move(done));
}

}  // namespace klamm::admin
