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

class DescribeTopicPartitions {
 public:
  using Request = protocol::DescribeTopicPartitionsRequest;
  using Response = protocol::DescribeTopicPartitionsResponse;
  using Topic = Response::DescribeTopicPartitionsResponseTopic;

  DescribeTopicPartitions(const Context& context, Request request)
      : context_(context), request_(std::move(request)), image_(context.broker.image) {
    const auto limit = static_cast<std::int32_t>(context.broker.config.number("max.request.partition.size.limit"));
    room_ = std::clamp(request_.responsePartitionLimit, 1, limit);
    if (!request_.cursor) return;
    from_ = request_.cursor->topicName;
    first_ = request_.cursor->partitionIndex;
    const auto& topics = image_->topics();
    const auto next = std::lower_bound(topics.begin(), topics.end(), from_,
                                       [](const auto& topic, std::string_view name) { return topic->name < name; });
    next_ = request_.topics.empty() ? static_cast<std::size_t>(next - topics.begin()) : 0;
  }

  /// Sorts the requested names, then describes one topic per step.
  bool step() {
    if (isInvalid_ || first_ < 0) return rejectNext();
    if (request_.topics.empty()) {
      if (next_ >= image_->topics().size()) return false;
      return addTopic(image_->topics()[next_++]->name);
    }
    if (next_ < request_.topics.size()) {
      const std::string& name = request_.topics[next_++].name;
      if (name >= from_) names_.insert(name);
      isInvalid_ = next_ == request_.topics.size() && request_.cursor && !names_.contains(from_);
      return true;
    }
    if (names_.empty()) return false;
    return addTopic(names_.extract(names_.begin()).value());
  }

  Response response;

 private:
  bool rejectNext() {
    const std::size_t next = response.topics.size();
    if (next == request_.topics.size()) return false;
    response.topics.push_back({.errorCode = ErrorCode::InvalidRequest, .name = request_.topics[next].name});
    return true;
  }

  /// Returns false if the page is full.
  bool addTopic(std::string_view name) {
    if (!context_.request.allows(server::Operation::Describe, server::ResourceType::Topic, name)) return true;
    const std::int32_t first = name == from_ ? first_ : 0;
    const image::TopicImage* topic = image_->topic(name);
    if (topic == nullptr) {
      response.topics.push_back(reject(context_, std::string(name)));
      return true;
    }
    const auto count = static_cast<std::int32_t>(topic->partitions.size());
    const std::int32_t end = first >= count ? count : first + std::min(count - first, room_);
    if (room_ > 0) response.topics.push_back(describe(context_, *topic, first, end));
    room_ -= std::max(0, end - first);
    if (end >= count) return true;
    response.nextCursor = Response::Cursor{.topicName = std::string(name), .partitionIndex = std::max(first, end)};
    return false;
  }

  static Topic reject(const Context& context, const std::string& name) {
    Topic topic;
    const ErrorCode bad = context.broker.topicCreator.check(name);
    topic.errorCode = bad == ErrorCode::InvalidTopicException ? bad : ErrorCode::UnknownTopicOrPartition;
    topic.name = name;
    topic.isInternal = image::isInternalTopic(name);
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

  Context context_;
  Request request_;
  std::shared_ptr<const image::ClusterImage> image_;
  std::int32_t room_ = 0;             ///< partitions that still fit on this page
  std::string from_;                  ///< the cursor's topic
  std::int32_t first_ = 0;            ///< the cursor's partition
  std::size_t next_ = 0;              ///< index into the request, or into the image if all topics are requested
  bool isInvalid_ = false;            ///< the cursor's topic was not requested
  std::set<std::string_view> names_;  ///< requested topics that are not described yet
};

}  // namespace

KLAMM_HANDLER(DescribeTopicPartitions)

}  // namespace klamm::broker::handlers
