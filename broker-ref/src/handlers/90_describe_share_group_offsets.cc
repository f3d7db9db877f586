// DescribeShareGroupOffsets: v0-1
// * Returns the start offsets of share partitions, or -1 for those that nobody has fetched
// * Without a list of topics, it lists the group's topics that the client may describe. Only that needs the coordinator
// Version notes:
// * v1: the lag, which is the number of offsets that are neither accepted nor archived (KIP-1226)

#include "protocol/90_describe_share_group_offsets.h"

#include "handlers/share_request.h"

namespace klamm::broker::handlers {
namespace {

struct DescribeShareGroupOffsets {
  using Request = protocol::DescribeShareGroupOffsetsRequest;
  using Response = Request::Response;
  using Group = Request::DescribeShareGroupOffsetsRequestGroup;
  using Offsets = share::ShareGroupService::Offsets;
  /// Further partitions of a request get THROTTLING_QUOTA_EXCEEDED while so many are being looked up.
  static constexpr std::size_t kMaxLookups = 100'000;

  static void prepare(Request& request) { dropRepeated(request.groups, &Group::groupId); }

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    const auto all = Collected<Response>::make(std::move(reply));
    const auto image = context.broker.image;
    all->response.groups.reserve(request.groups.size());  // the callbacks point into these lists
    for (Group& group : request.groups) {
      co_yield {};
      auto& described = all->response.groups.emplace_back();
      described.groupId = group.groupId;
      described.errorCode = checkShareGroup(context, Operation::Describe, group.groupId);
      if (described.errorCode == ErrorCode::None && !group.topics) described.errorCode = listTopics(context, group);
      if (described.errorCode != ErrorCode::None) continue;
      const coordinator::SharedId groupId = group.groupId;
      described.topics.reserve(group.topics->size());
      for (const auto& requested : *group.topics) {
        const bool isAllowed = context.request.allows(Operation::Describe, ResourceType::Topic, requested.topicName);
        const image::TopicImage* topic = isAllowed ? image->topic(requested.topicName) : nullptr;
        described.topics.push_back({requested.topicName, topic == nullptr ? Uuid() : topic->id});
        described.topics.back().partitions.reserve(requested.partitions.size());
        for (const std::int32_t index : requested.partitions) {
          co_yield {};
          Offsets& out = described.topics.back().partitions.emplace_back(Offsets{index, -1});
          if (all->open > kMaxLookups) out = withError(out, ErrorCode::ThrottlingQuotaExceeded);
          if (!isAllowed) out = withError(out, ErrorCode::TopicAuthorizationFailed);
          if (out.errorCode != ErrorCode::None || group.groupId.empty() ||
              !image->partition(requested.topicName, index))
            continue;
          ++all->open;
          context.broker.shares->groups().describeOffsets({groupId, {topic->id, index}},
                                                          [all, &out](const Offsets& found) {
                                                            out = withError(found, found.errorCode);
                                                            all->finishOne();
                                                          });
        }
        co_yield {};
      }
    }
    all->finishOne();
  }

  static ErrorCode listTopics(const Context& context, Group& group) {
    group.topics.emplace();
    const auto found = context.broker.shares->groups().find(group.groupId);
    if (!found) return found.error().code() == ErrorCode::GroupIdNotFound ? ErrorCode::None : found.error().code();
    for (const auto& [id, topic] : (*found)->topicsWithState()) {
      if (context.broker.image->topic(id) == nullptr || topic.initialized.empty()) continue;
      if (context.request.holds(Operation::Describe, ResourceType::Topic, topic.name))
        group.topics->push_back({topic.name, {topic.initialized.begin(), topic.initialized.end()}});
    }
    return ErrorCode::None;
  }
};

}  // namespace

KLAMM_HANDLER(DescribeShareGroupOffsets)

}  // namespace klamm::broker::handlers
