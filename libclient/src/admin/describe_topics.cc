#include "admin/describe_topics.h"

#include <algorithm>
#include <functional>
#include <tuple>

#include "admin/call_helpers.h"
#include "protocol/03_metadata.h"
#include "protocol/75_describe_topic_partitions.h"
#include "protocol/field_versions.h"

namespace klamm::admin {
namespace {

using protocol::DescribeTopicPartitionsRequest;
using protocol::DescribeTopicPartitionsResponse;
using protocol::MetadataRequest;
using protocol::MetadataResponse;
using Nodes = std::map<NodeId, Node>;
using DescriptionCollector = ResultCollector<std::string, TopicDescription>;

constexpr std::int32_t kPartitionsPerPage = 2000;
/// The first Metadata version that supports lookup by topic id. v10 and v11 have the field but respond incorrectly.
constexpr std::int16_t kMetadataById = 12;

Node nodeOf(const Nodes& nodes, NodeId id) {
  const auto at = nodes.find(id);
  return at == nodes.end() ? Node{.id = id} : at->second;
}

std::vector<Node> nodesOf(const Nodes& nodes, const std::vector<NodeId>& ids) {
  std::vector<Node> list;
  for (const NodeId id : ids) list.push_back(nodeOf(nodes, id));
  return list;
}

std::optional<Node> leaderOf(const Nodes& nodes, NodeId id) {
  return id < 0 ? std::nullopt : std::optional(nodeOf(nodes, id));
}

TopicPartitionInfo partitionOf(const Nodes& nodes,
                               const DescribeTopicPartitionsResponse::DescribeTopicPartitionsResponsePartition& from) {
  TopicPartitionInfo info;
  info.partition = from.partitionIndex;
  info.leader = leaderOf(nodes, from.leaderId);
  info.replicas = nodesOf(nodes, from.replicaNodes);
  info.isr = nodesOf(nodes, from.isrNodes);
  if (from.eligibleLeaderReplicas) info.elr = nodesOf(nodes, *from.eligibleLeaderReplicas);
  if (from.lastKnownElr) info.lastKnownElr = nodesOf(nodes, *from.lastKnownElr);
  return info;
}

TopicDescription descriptionOf(const Nodes& nodes, const MetadataResponse::MetadataResponseTopic& from) {
  TopicDescription topic;
  topic.name = from.name.value_or("");
  topic.topicId = idText(from.topicId);
  topic.isInternal = from.isInternal;
  for (const auto& partition : from.partitions) {
    TopicPartitionInfo info;
    info.partition = partition.partitionIndex;
    info.leader = leaderOf(nodes, partition.leaderId);
    info.replicas = nodesOf(nodes, partition.replicaNodes);
    info.isr = nodesOf(nodes, partition.isrNodes);
    topic.partitions.push_back(std::move(info));
  }
  std::sort(topic.partitions.begin(), topic.partitions.end(),
            [](const auto& a, const auto& b) { return a.partition < b.partition; });
  return topic;
}

Nodes nodesIn(const MetadataResponse& response) {
  Nodes nodes;
  for (const auto& broker : response.brokers)
    nodes[broker.nodeId] = {.id = broker.nodeId, .host = broker.host, .port = broker.port, .rack = broker.rack};
  return nodes;
}

/// Describes the topics in `request` with one Metadata request. `keyOf` returns the key of a topic in the response.
template <class KeyOf>
void describeByMetadata(Router& router, CallSpec<MetadataRequest> spec, MetadataRequest request,
                        std::shared_ptr<DescriptionCollector> collector, KeyOf keyOf) {
  request.allowAutoTopicCreation = false;
  spec.build = [request = std::move(request)](std::int16_t) -> Result<MetadataRequest> { return request; };
  spec.done = [collector = std::move(collector), keyOf](Result<MetadataResponse> response) {
    if (!response) {
      collector->failRest(response.error());
      return;
    }
    const Nodes nodes = nodesIn(*response);
    for (const auto& topic : response->topics) {
      if (topic.errorCode != ErrorCode::None)
        collector->fail(keyOf(topic), topic.errorCode);
      else
        collector->set(keyOf(topic), descriptionOf(nodes, topic));
    }
  };
  RoutedCall<MetadataRequest>::start(router, std::move(spec));
}

/// Requests one page after another. A topic may span pages. Keeps itself alive until the last page.
class PagedDescription : public std::enable_shared_from_this<PagedDescription> {
 public:
  using Spec = CallSpec<DescribeTopicPartitionsRequest>;

  PagedDescription(Router& router, Spec spec, std::vector<std::string> names,
                   std::shared_ptr<DescriptionCollector> collector)
      : router_(router), spec_(std::move(spec)), names_(std::move(names)), collector_(std::move(collector)) {
    // Sort as the broker does, because the paging cursor names the first remaining topic.
    std::sort(names_.begin(), names_.end());
  }

  /// Lists the brokers first, because the pages contain only broker ids, not addresses.
  void start() {
    fetchBrokers(router_, spec_.name, spec_.route, spec_.deadline,
                 [self = shared_from_this()](Result<std::vector<Node>> brokers) {
                   if (!brokers) {
                     self->collector_->failRest(brokers.error());
                     return;
                   }
                   for (const Node& broker : *brokers) self->nodes_[broker.id] = broker;
                   self->page(std::nullopt);
                 });
  }

 private:
  void page(std::optional<DescribeTopicPartitionsRequest::Cursor> cursor) {
    Spec spec = spec_;
    spec.build = [names = names_, cursor](std::int16_t) -> Result<DescribeTopicPartitionsRequest> {
      DescribeTopicPartitionsRequest request;
      for (const std::string& name : names) {
        if (!cursor || name >= cursor->topicName) request.topics.emplace_back().name = name;
      }
      request.responsePartitionLimit = kPartitionsPerPage;
      request.cursor = cursor;
      return request;
    };
    spec.done = [self = shared_from_this(), before = cursor](Result<DescribeTopicPartitionsResponse> response) {
      if (!response) {
        self->onFailed(response.error());
        return;
      }
      self->take(*response);
      if (!response->nextCursor) {
        self->publish();
        return;
      }
      DescribeTopicPartitionsRequest::Cursor next;
      next.topicName = response->nextCursor->topicName;
      next.partitionIndex = response->nextCursor->partitionIndex;
      const bool forward = !before || std::tie(next.topicName, next.partitionIndex) >
                                          std::tie(before->topicName, before->partitionIndex);
      if (!forward) {
        self->onFailed(Error(ErrorCode::MalformedResponse, "describing topics: the broker's cursor does not advance"));
        return;
      }
      self->page(std::move(next));
    };
    RoutedCall<DescribeTopicPartitionsRequest>::start(router_, std::move(spec));
  }
  void take(const DescribeTopicPartitionsResponse& response) {
    for (const auto& from : response.topics) {
      if (!from.name) continue;
      auto& topic = topics_[*from.name];
      if (Error error = errorOf(from.errorCode, std::nullopt)) {
        topic.error = std::move(error);
        continue;
      }
      topic.value.name = *from.name;
      topic.value.topicId = idText(from.topicId);
      topic.value.isInternal = from.isInternal;
      for (const auto& partition : from.partitions) topic.value.partitions.push_back(partitionOf(nodes_, partition));
    }
  }
  void publish() {
    for (auto& [name, topic] : topics_) {
      if (topic.error)
        collector_->fail(name, std::move(topic.error));
      else
        collector_->set(name, std::move(topic.value));
    }
  }
  void onFailed(const Error& error) {
    if (error.code() != ErrorCode::UnsupportedVersion) {
      collector_->failRest(error);
      return;
    }
    MetadataRequest request;
    auto& topics = request.topics.emplace();
    for (const std::string& name : names_) topics.emplace_back().name = name;
    // Older versions might create the topic.
    const std::int16_t minVersion = protocol::versions::metadata_request::kAllowAutoTopicCreation.first;
    describeByMetadata(router_,
                       {.name = spec_.name, .route = spec_.route, .deadline = spec_.deadline, .minVersion = minVersion},
                       std::move(request), collector_, [](const auto& topic) { return topic.name.value_or(""); });
  }

  Router& router_;
  Spec spec_;
  std::vector<std::string> names_;
  std::shared_ptr<DescriptionCollector> collector_;
  Nodes nodes_;
  Outcomes<std::string, TopicDescription> topics_;
};

}  // namespace

void describeTopics(Router& router, std::vector<std::string> names, const DescribeOptions& options,
                    OutcomesCallback<std::string, TopicDescription> done) {
  auto collector = std::make_shared<DescriptionCollector>(std::move(done));
  refuseEmptyNames(names, std::identity(), *collector);
  collector->expectDistinct(names);
  if (names.empty()) return;
  auto spec = specOf<DescribeTopicPartitionsRequest>(router, "describing topics",
                                                     Route::anyNode().orAddress(options.address), options);
  std::make_shared<PagedDescription>(router, std::move(spec), std::move(names), std::move(collector))->start();
}

void describeTopicsById(Router& router, std::vector<std::string> ids, const DescribeOptions& options,
                        OutcomesCallback<std::string, TopicDescription> done) {
  auto collector = std::make_shared<DescriptionCollector>(std::move(done));
  MetadataRequest request;
  auto& topics = request.topics.emplace();
  for (const Uuid& id : expectTopicIds(std::move(ids), *collector)) {
    auto& topic = topics.emplace_back();
    topic.topicId = id;
    topic.name.reset();
  }
  if (topics.empty()) return;
  auto spec =
      specOf<MetadataRequest>(router, "describing topics", Route::anyNode().orAddress(options.address), options);
  spec.minVersion = kMetadataById;
  describeByMetadata(router, std::move(spec), std::move(request), std::move(collector),
                     [](const auto& topic) { return topic.topicId.toString(); });
}

}  // namespace klamm::admin
