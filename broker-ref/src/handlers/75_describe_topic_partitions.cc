// DescribeTopicPartitions: v0
// * Returns one page of topics, sorted by name, and a cursor for the next page. A page has at most
//   responsePartitionLimit partitions, capped by max.request.partition.size.limit
// * Every topic gets INVALID_REQUEST if the cursor has a negative partition or a topic that was not requested

#include "protocol/75_describe_topic_partitions.h"

#include <algorithm>
#include <set>
#include <string_view>

#include "handlers/cluster_view.h"

namespace klamm::broker::handlers {
namespace {

struct DescribeTopicPartitions {
  using Request = protocol::DescribeTopicPartitionsRequest;
  using Response = protocol::DescribeTopicPartitionsResponse;
  using Topic = Response::DescribeTopicPartitionsResponseTopic;

  /// The response, and the room that is left in it.
  struct Page {
    Context context;
    std::shared_ptr<const image::ClusterImage> image;
    Response::Cursor from;
    std::int32_t capacity = 0;  ///< in partitions
    Response response = {};

    [[nodiscard]] bool isFull() const noexcept { return response.nextCursor.has_value(); }

    void add(std::string_view name) {
      const image::TopicImage* topic = image->topic(name);
      if (topic == nullptr) {
        response.topics.push_back(reject(context, std::string(name)));
        return;
      }
      const std::int32_t first = name == from.topicName ? from.partitionIndex : 0;
      const auto count = static_cast<std::int32_t>(topic->partitions.size());
      const std::int32_t end = first >= count ? count : first + std::min(count - first, capacity);
      if (capacity > 0) response.topics.push_back(describe(context, *topic, first, end));
      capacity -= std::max(0, end - first);
      if (end < count) response.nextCursor = Response::Cursor{.topicName = std::string(name), .partitionIndex = end};
    }
  };

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    Page page = emptyPage(context, request);
    std::set<std::string_view> names;
    for (const auto& topic : request.topics) {
      if (topic.name >= page.from.topicName) names.insert(topic.name);
      co_yield {};
    }
    const bool isCursorKnown = !request.cursor || request.topics.empty() || names.contains(page.from.topicName);
    if (!isCursorKnown || page.from.partitionIndex < 0) {
      for (const auto& topic : request.topics) {
        page.response.topics.push_back({.errorCode = ErrorCode::InvalidRequest, .name = topic.name});
        co_yield {};
      }
    } else if (request.topics.empty()) {
      const auto& topics = page.image->topics();
      auto next = std::lower_bound(topics.begin(), topics.end(), page.from.topicName, isBefore);
      for (; next != topics.end() && !page.isFull(); ++next) {
        if (context.request.holds(Operation::Describe, ResourceType::Topic, (*next)->name)) page.add((*next)->name);
        co_yield {};
      }
    } else {
      for (const std::string_view name : names) {
        if (!context.request.allows(Operation::Describe, ResourceType::Topic, name))
          page.response.topics.push_back({.errorCode = ErrorCode::TopicAuthorizationFailed, .name = std::string(name)});
        else if (!page.isFull())
          page.add(name);
        co_yield {};
      }
    }
    co_yield Steps::finishOn(context.broker.compute);
    reply(page.response);
  }

  static Page emptyPage(const Context& context, const Request& request) {
    const auto limit = static_cast<std::int32_t>(context.broker.config.number("max.request.partition.size.limit"));
    Page page{.context = context,
              .image = context.broker.image,
              .from = {},
              .capacity = std::clamp(request.responsePartitionLimit, 1, limit)};
    if (request.cursor)
      page.from = {.topicName = request.cursor->topicName, .partitionIndex = request.cursor->partitionIndex};
    return page;
  }

  static bool isBefore(const std::shared_ptr<const image::TopicImage>& topic, std::string_view name) {
    return topic->name < name;
  }

  static Topic reject(const Context& context, const std::string& name) {
    Topic topic;
    const ErrorCode bad = context.broker.topicCreator.check(name);
    topic.errorCode = bad == ErrorCode::InvalidTopicException ? bad : ErrorCode::UnknownTopicOrPartition;
    topic.name = name;
    topic.isInternal = image::isInternalTopic(name);
    topic.topicAuthorizedOperations = authorizedOperations(context.request, ResourceType::Topic, name);
    return topic;
  }

  static Topic describe(const Context& context, const image::TopicImage& image, std::int32_t first, std::int32_t end) {
    Topic topic;
    topic.name = image.name;
    topic.topicId = image.id;
    topic.isInternal = image::isInternalTopic(image.name);
    topic.topicAuthorizedOperations = authorizedOperations(context.request, server::ResourceType::Topic, image.name);
    for (std::int32_t index = first; index < end; ++index) {
      const image::PartitionImage& known = image.partitions[static_cast<std::size_t>(index)];
      Response::DescribeTopicPartitionsResponsePartition partition;
      partition.errorCode = known.leader < 0 ? ErrorCode::LeaderNotAvailable : ErrorCode::None;
      partition.partitionIndex = index;
      partition.leaderId = known.leader;
      partition.leaderEpoch = known.leaderEpoch;
      partition.replicaNodes = known.replicas;
      partition.isrNodes = known.isr;
      partition.eligibleLeaderReplicas = known.eligibleLeaderReplicas;
      partition.lastKnownElr = known.lastKnownElr;
      partition.offlineReplicas = offlineReplicas(*context.broker.image, known);
      topic.partitions.push_back(std::move(partition));
    }
    return topic;
  }
};

}  // namespace

KLAMM_HANDLER(DescribeTopicPartitions)

}  // namespace klamm::broker::handlers
