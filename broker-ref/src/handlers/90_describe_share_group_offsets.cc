// DescribeShareGroupOffsets: v0-1
// * Returns the start offsets of share partitions, or -1 for those that nobody has fetched
// * Without a list of topics, it lists the group's topics that the client may describe. Only that needs the coordinator
// * A topic or partition that a group names twice is listed once
// Version notes:
// * v1: the lag, which is the number of offsets that are neither accepted nor archived (KIP-1226)

#include "protocol/90_describe_share_group_offsets.h"

#include "handlers/repeated_entries.h"
#include "handlers/share_request.h"

namespace klamm::broker::handlers {
namespace {

struct DescribeShareGroupOffsets {
  using Request = protocol::DescribeShareGroupOffsetsRequest;
  using Response = Request::Response;
  using Group = Request::DescribeShareGroupOffsetsRequestGroup;
  using Topic = Request::DescribeShareGroupOffsetsRequestTopic;
  using DescribedGroup = Response::DescribeShareGroupOffsetsResponseGroup;
  using DescribedTopic = Response::DescribeShareGroupOffsetsResponseTopic;
  using Offsets = share::ShareGroupService::Offsets;
  /// Further partitions of a request get THROTTLING_QUOTA_EXCEEDED while so many are being looked up.
  static constexpr std::size_t kMaxLookups = 100'000;

  /// Fills in the response, one entry at a time. The lookups' callbacks point into its lists, so each list reserves its
  /// full size first. Threading: the loop.
  class Description {
   public:
    Description(const Context& context, std::size_t groups, Reply<Response> reply)
        : context_(context), image_(context.broker.image), pending_(PendingResponse<Response>::make(std::move(reply))) {
      pending_->response.groups.reserve(groups);
    }

    /// Returns false if the group has an error. Otherwise `group` has a list of topics afterwards.
    bool addGroup(Group& group) {
      DescribedGroup& described = pending_->response.groups.emplace_back();
      described.groupId = group.groupId;
      described.errorCode = checkShareGroup(context_, Operation::Describe, group.groupId);
      if (described.errorCode == ErrorCode::None && !group.topics) described.errorCode = listTopics(context_, group);
      if (described.errorCode != ErrorCode::None) return false;
      described.topics.reserve(group.topics->size());
      groupId_ = group.groupId;
      return true;
    }

    /// Adds a topic to the last group.
    void addTopic(const Topic& topic) {
      isTopicAllowed_ = context_.request.allows(Operation::Describe, ResourceType::Topic, topic.topicName);
      const image::TopicImage* known = isTopicAllowed_ ? image_->topic(topic.topicName) : nullptr;
      DescribedTopic& described = pending_->response.groups.back().topics.emplace_back();
      described.topicName = topic.topicName;
      if (known != nullptr) described.topicId = known->id;
      described.partitions.reserve(topic.partitions.size());
    }

    /// Adds a partition to the last topic.
    void addPartition(std::int32_t index) {
      DescribedTopic& topic = pending_->response.groups.back().topics.back();
      topic.partitions.push_back({.partitionIndex = index, .startOffset = -1});
      Offsets& offsets = topic.partitions.back();
      if (!isTopicAllowed_) {
        setShareError(offsets, ErrorCode::TopicAuthorizationFailed);
        return;
      }
      if (pending_->unfinished > kMaxLookups) {
        setShareError(offsets, ErrorCode::ThrottlingQuotaExceeded);
        return;
      }
      if (groupId_.text().empty() || image_->partition(topic.topicName, index) == nullptr) return;
      lookUp({.topic = topic.topicId, .index = index}, offsets);
    }

    /// Responds once all lookups have finished.
    void finish() { pending_->finishOne(); }

   private:
    void lookUp(const coordinator::PartitionId& partition, Offsets& offsets) {
      ++pending_->unfinished;
      const auto store = [pending = pending_, &offsets](const Offsets& found) {
        offsets = found;
        setShareError(offsets, found.errorCode);
        pending->finishOne();
      };
      context_.broker.shares->groups().describeOffsets({.group = groupId_, .partition = partition}, store);
    }

    Context context_;
    std::shared_ptr<const image::ClusterImage> image_;
    std::shared_ptr<PendingResponse<Response>> pending_;
    coordinator::SharedId groupId_;  ///< of the last group
    bool isTopicAllowed_ = false;    ///< for the last topic
  };

  static void prepare(Request& request) {
    dropRepeated(request.groups, &Group::groupId);
    for (Group& group : request.groups)
      if (group.topics) mergeRepeatedPartitions(*group.topics, &Topic::topicName, &Topic::partitions, std::identity());
  }

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    Description description(context, request.groups.size(), std::move(reply));
    for (Group& group : request.groups) {
      co_yield {};
      if (!description.addGroup(group)) continue;
      for (const Topic& topic : *group.topics) {
        description.addTopic(topic);
        for (const std::int32_t index : topic.partitions) {
          co_yield {};
          description.addPartition(index);
        }
        co_yield {};
      }
    }
    description.finish();
  }

  /// Sets the group's topics to those that have state and that the client may describe.
  static ErrorCode listTopics(const Context& context, Group& group) {
    group.topics.emplace();
    const auto found = context.broker.shares->groups().find(group.groupId);
    if (!found && found.error().code() == ErrorCode::GroupIdNotFound) return ErrorCode::None;
    if (!found) return found.error().code();
    for (const auto& [id, topic] : (*found)->topicsWithState()) {
      if (context.broker.image->topic(id) == nullptr || topic.initialized.empty()) continue;
      if (!context.request.holds(Operation::Describe, ResourceType::Topic, topic.name)) continue;
      std::vector<std::int32_t> partitions(topic.initialized.begin(), topic.initialized.end());
      group.topics->push_back({.topicName = topic.name, .partitions = std::move(partitions)});
    }
    return ErrorCode::None;
  }
};

}  // namespace

KLAMM_HANDLER(DescribeShareGroupOffsets)

}  // namespace klamm::broker::handlers
