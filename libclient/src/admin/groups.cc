// Listing, describing and deleting groups.

#include <algorithm>
#include <cctype>

#include "admin/network_admin.h"
#include "protocol/15_describe_groups.h"
#include "protocol/16_list_groups.h"
#include "protocol/42_delete_groups.h"
#include "protocol/69_consumer_group_describe.h"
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
using protocol::ListGroupsRequest;
using protocol::ListGroupsResponse;
using DescriptionGather = Gather<std::string, ConsumerGroupDescription>;

constexpr std::string_view kConsumerProtocol = "consumer";

TopicPartitions partitionsOf(const std::vector<ConsumerGroupDescribeResponse::TopicPartitions>& topics) {
  TopicPartitions partitions;
  for (const auto& topic : topics) {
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
    for (const std::int32_t partition : topic.partitions) partitions.push_back({topic.topic, partition});
  }
  std::sort(partitions.begin(), partitions.end());
  return partitions;
}

ConsumerGroupDescription descriptionOf(const ConsumerGroupDescribeResponse::DescribedGroup& from) {
  ConsumerGroupDescription group;
  group.groupId = from.groupId;
  group.partitionAssignor = from.assignorName;
  group.type = "Consumer";
  group.state = from.groupState;
  group.groupEpoch = from.groupEpoch;
  group.targetAssignmentEpoch = from.assignmentEpoch;
  for (const auto& one : from.members) {
    MemberDescription member;
    member.memberId = one.memberId;
    member.groupInstanceId = one.instanceId;
    member.clientId = one.clientId;
    member.host = one.clientHost;
    member.assignment = partitionsOf(one.assignment.topicPartitions);
    member.targetAssignment = partitionsOf(one.targetAssignment.topicPartitions);
    member.memberEpoch = one.memberEpoch;
    group.members.push_back(std::move(member));
  }
  return group;
}

ConsumerGroupDescription descriptionOf(const DescribeGroupsResponse::DescribedGroup& from) {
  ConsumerGroupDescription group;
  group.groupId = from.groupId;
  group.isSimpleConsumerGroup = from.protocolType.empty();
  group.partitionAssignor = from.protocolData;
  group.type = "Classic";
  group.state = from.groupState;
  for (const auto& one : from.members) {
    MemberDescription member;
    member.memberId = one.memberId;
    member.groupInstanceId = one.groupInstanceId;
    member.clientId = one.clientId;
    member.host = one.clientHost;
    member.assignment = classicAssignment(one.memberAssignment);
    group.members.push_back(std::move(member));
  }
  return group;
}

void describeClassic(Router& router, CallSpec<DescribeGroupsRequest> spec, std::shared_ptr<DescriptionGather> gather) {
  const std::string id = spec.route.key;
  spec.build = [id](std::int16_t) -> Result<DescribeGroupsRequest> {
    DescribeGroupsRequest request;
    request.groups = {id};
    return request;
  };
  spec.retriableError = [](const auto& response) {
    return response.groups.empty() ? Error()
                                   : errorIfRetriable(ApiKey::DescribeGroups, response.groups.front().errorCode);
  };
  spec.done = [&router, id, gather = std::move(gather)](Result<DescribeGroupsResponse> response) {
    if (!response) return gather->fail(id, response.error());
    for (const auto& from : response->groups) {
      if (Error error = errorOf(from.errorCode, from.errorMessage)) {
        gather->fail(id, std::move(error));
      } else if (!from.protocolType.empty() && from.protocolType != kConsumerProtocol) {
        gather->fail(id, Error(ErrorCode::IllegalArgument,
                               "group '" + id + "' is not a consumer group (" + from.protocolType + ")"));
      } else {
        auto group = descriptionOf(from);
        const auto node = router.client().coordinators().known(client::CoordinatorType::Group, id);
        if (node) group.coordinator = router.client().network().node(*node).value_or(Node{.id = *node});
        gather->set(id, std::move(group));
      }
    }
  };
  RoutedCall<DescribeGroupsRequest>::start(router, std::move(spec));
}

bool sameIgnoringCase(std::string_view a, std::string_view b) {
  return std::equal(a.begin(), a.end(), b.begin(), b.end(),
                    [](unsigned char x, unsigned char y) { return std::tolower(x) == std::tolower(y); });
}

/// Brokers support filters only since v4 and v5, so we always filter the response too.
bool chosen(const std::vector<std::string>& wanted, const std::string& actual) {
  return wanted.empty() || std::any_of(wanted.begin(), wanted.end(),
                                       [&](const std::string& one) { return sameIgnoringCase(one, actual); });
}

/// Collects the groups from all brokers. One failure fails the call, because a partial list would look complete.
class GroupList {
 public:
  explicit GroupList(OutcomeCallback<std::vector<GroupListing>> done) : done_(std::move(done)) {}
  ~GroupList() {
    std::vector<GroupListing> list;
    for (auto& [id, group] : groups_) list.push_back(std::move(group));
    done_({error_, error_ ? std::vector<GroupListing>() : std::move(list)});
  }
  GroupList(const GroupList&) = delete;
  GroupList& operator=(const GroupList&) = delete;

  void fail(const Error& error) {
    if (!error_) error_ = error;
  }
  void take(const ListGroupsResponse& response, const AdminOptions& options) {
    if (response.errorCode != ErrorCode::None) return fail(response.errorCode);
    for (const auto& from : response.groups) {
      if (!chosen(options.groupStates, from.groupState) || !chosen(options.groupTypes, from.groupType)) continue;
      groups_[from.groupId] = {from.groupId, from.protocolType, from.groupState, from.groupType};
    }
  }

 private:
  OutcomeCallback<std::vector<GroupListing>> done_;
  std::map<std::string, GroupListing> groups_;
  Error error_;
};

}  // namespace

void NetworkAdmin::listGroups(const AdminOptions& options, OutcomeCallback<std::vector<GroupListing>> done) {
  auto list = std::make_shared<GroupList>(std::move(done));
  const TimePoint deadline = deadlineOf(options);
  fetchBrokers(router_, "listGroups", deadline, [this, options, deadline, list](Result<std::vector<Node>> brokers) {
    if (!brokers) return list->fail(brokers.error());
    for (const Node& broker : *brokers) {
      CallSpec<ListGroupsRequest> spec{.name = "listGroups", .route = Route::to(broker.id), .deadline = deadline};
      spec.build = [options](std::int16_t version) -> Result<ListGroupsRequest> {
        ListGroupsRequest request;
        if (protocol::versions::list_groups_request::kStatesFilter.contains(version))
          request.statesFilter = options.groupStates;
        else if (!options.groupStates.empty())
          return klamm::fail(ErrorCode::UnsupportedVersion, "the broker cannot list groups by state");
        if (protocol::versions::list_groups_request::kTypesFilter.contains(version))
          request.typesFilter = options.groupTypes;
        else if (!options.groupTypes.empty())
          return klamm::fail(ErrorCode::UnsupportedVersion, "the broker cannot list groups by type");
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
      RoutedCall<ListGroupsRequest>::start(router_, std::move(spec));
    }
  });
}

void NetworkAdmin::describeConsumerGroups(std::vector<std::string> groups, const AdminOptions& options,
                                          OutcomesCallback<std::string, ConsumerGroupDescription> done) {
  auto gather = std::make_shared<DescriptionGather>(std::move(done));
  gather->expectDistinct(groups);
  for (const std::string& id : groups) {
    auto spec = specOf<ConsumerGroupDescribeRequest>("describeConsumerGroups", Route::coordinatorOf(id), options);
    spec.build = [id](std::int16_t) -> Result<ConsumerGroupDescribeRequest> {
      ConsumerGroupDescribeRequest request;
      request.groupIds = {id};
      return request;
    };
    spec.retriableError = [](const auto& response) {
      return response.groups.empty()
                 ? Error()
                 : errorIfRetriable(ApiKey::ConsumerGroupDescribe, response.groups.front().errorCode);
    };
    spec.done = [this, id, deadline = spec.deadline, gather](Result<ConsumerGroupDescribeResponse> response) {
      const ErrorCode code =
          response ? (response->groups.empty() ? ErrorCode::UnknownServerError : response->groups.front().errorCode)
                   : response.error().code();
      // The group is classic, or the broker supports only classic groups.
      if (code == ErrorCode::GroupIdNotFound || code == ErrorCode::UnsupportedVersion) {
        return describeClassic(
            router_, {.name = "describeConsumerGroups", .route = Route::coordinatorOf(id), .deadline = deadline},
            gather);
      }
      if (!response) return gather->fail(id, response.error());
      if (code != ErrorCode::None)
        return gather->fail(
            id, response->groups.empty() ? Error(code) : errorOf(code, response->groups.front().errorMessage));
      auto group = descriptionOf(response->groups.front());
      const auto node = client_->coordinators().known(client::CoordinatorType::Group, id);
      if (node) group.coordinator = client_->network().node(*node).value_or(Node{.id = *node});
      gather->set(id, std::move(group));
    };
    RoutedCall<ConsumerGroupDescribeRequest>::start(router_, std::move(spec));
  }
}

void NetworkAdmin::deleteConsumerGroups(std::vector<std::string> groups, const AdminOptions& options,
                                        TextOutcomes done) {
  auto gather = std::make_shared<Gather<std::string, Nothing>>(std::move(done));
  gather->expectDistinct(groups);
  for (const std::string& id : groups) {
    auto spec = specOf<protocol::DeleteGroupsRequest>("deleteConsumerGroups", Route::coordinatorOf(id), options);
    spec.build = [id](std::int16_t) -> Result<protocol::DeleteGroupsRequest> {
      protocol::DeleteGroupsRequest request;
      request.groupsNames = {id};
      return request;
    };
    spec.retriableError = [](const auto& response) {
      return response.results.empty() ? Error()
                                      : errorIfRetriable(ApiKey::DeleteGroups, response.results.front().errorCode);
    };
    spec.done = [id, gather](Result<protocol::DeleteGroupsResponse> response) {
      if (!response) return gather->fail(id, response.error());
      for (const auto& result : response->results)
        gather->fail(result.groupId, errorOf(result.errorCode, result.errorMessage));
    };
    RoutedCall<protocol::DeleteGroupsRequest>::start(router_, std::move(spec));
  }
}

}  // namespace klamm::admin
