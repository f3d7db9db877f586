// OffsetFetch: v1-10
// * Returns committed offsets, or -1 where there is none. Unknown groups and partitions are not errors
// * requireStable (v7) returns UNSTABLE_OFFSET_COMMIT for offsets in an open transaction
// * A duplicate group is listed once, and so is a duplicate partition that has an offset
// Version notes:
// * v2: null topics selects all topics with offsets; a group error is at the top level instead of in each partition
// * v5: leader epochs
// * v8: several groups
// * v9: member id and epoch, which classic groups do not check
// * v10: topics by id (UNKNOWN_TOPIC_ID)

#include "protocol/09_offset_fetch.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "handlers/group_request.h"
#include "protocol/field_versions.h"
#include "work/topic_cursor.h"

namespace klamm::broker::handlers {
namespace {

using protocol::OffsetFetchRequest;
using protocol::OffsetFetchResponse;
using Groups = std::vector<OffsetFetchResponse::OffsetFetchResponseGroup>;

/// Returns a response topic with `error` in each partition.
OffsetFetchResponse::OffsetFetchResponseTopics rejected(const OffsetFetchRequest::OffsetFetchRequestTopics& topic,
                                                        ErrorCode error) {
  OffsetFetchResponse::OffsetFetchResponseTopics reported;
  reported.name = topic.name;
  reported.topicId = topic.topicId;
  for (const std::int32_t partition : topic.partitionIndexes) {
    reported.partitions.emplace_back();
    reported.partitions.back().partitionIndex = partition;
    reported.partitions.back().committedOffset = -1;
    reported.partitions.back().metadata = "";
    reported.partitions.back().errorCode = error;
  }
  return reported;
}

/// Converts a group to the old response layout, which has a single group at the top level.
OffsetFetchResponse single(OffsetFetchResponse::OffsetFetchResponseGroup group,
                           const std::vector<OffsetFetchRequest::OffsetFetchRequestTopics>& requested,
                           std::int16_t version) {
  if (version < protocol::versions::offset_fetch_response::kErrorCode.first && group.errorCode != ErrorCode::None) {
    for (const auto& topic : requested) group.topics.push_back(rejected(topic, group.errorCode));
  }
  OffsetFetchResponse response;
  response.errorCode = group.errorCode;
  for (auto& topic : group.topics) {
    OffsetFetchResponse::OffsetFetchResponseTopic reported;
    reported.name = std::move(topic.name);
    for (auto& partition : topic.partitions) {
      OffsetFetchResponse::OffsetFetchResponsePartition copy;
      copy.partitionIndex = partition.partitionIndex;
      copy.committedOffset = partition.committedOffset;
      copy.committedLeaderEpoch = partition.committedLeaderEpoch;
      copy.metadata = std::move(partition.metadata);
      copy.errorCode = partition.errorCode;
      reported.partitions.push_back(std::move(copy));
    }
    response.topics.push_back(std::move(reported));
  }
  return response;
}

/// A response in progress. The coordinator is queried in parts. Threading: the loop; finish() any thread.
struct PendingFetch {
  struct Part {
    std::size_t group = 0;        ///< index in the response
    bool continuesTopic = false;  ///< its first topic continues the previous part's last topic
  };
  Reply<OffsetFetchResponse> reply;
  std::int16_t version = 0;
  std::shared_ptr<const image::ClusterImage> image = {};
  Groups groups = {};  ///< results that do not need the coordinator
  std::vector<Part> parts = {};
  std::vector<OffsetFetchRequest::OffsetFetchRequestTopics> named =
      {};  ///< the single group's topics, for old versions

  /// Puts the coordinator's results first, followed by the rejected topics.
  void finish(Groups reported) {
    std::vector<std::vector<OffsetFetchResponse::OffsetFetchResponseTopics>> rejectedTopics;
    rejectedTopics.reserve(groups.size());
    for (auto& group : groups) rejectedTopics.push_back(std::exchange(group.topics, {}));
    for (std::size_t i = 0; i < reported.size(); ++i) add(parts[i], std::move(reported[i]));
    for (std::size_t i = 0; i < groups.size(); ++i)
      std::move(rejectedTopics[i].begin(), rejectedTopics[i].end(), std::back_inserter(groups[i].topics));
    if (!protocol::versions::offset_fetch_request::kGroups.contains(version))
      return reply(single(std::move(groups.front()), named, version));
    OffsetFetchResponse response;
    response.groups = std::move(groups);
    reply(std::move(response));
  }

 private:
  void add(const Part& part, OffsetFetchResponse::OffsetFetchResponseGroup reported) {
    OffsetFetchResponse::OffsetFetchResponseGroup& group = groups[part.group];
    if (reported.errorCode != ErrorCode::None) group.errorCode = reported.errorCode;
    if (group.errorCode != ErrorCode::None) return group.topics.clear();
    bool continues = part.continuesTopic;
    for (auto& topic : reported.topics) {
      if (std::exchange(continues, false)) {
        auto& partitions = group.topics.back().partitions;
        std::move(topic.partitions.begin(), topic.partitions.end(), std::back_inserter(partitions));
        continue;
      }
      if (protocol::versions::offset_fetch_request::groups::topics::kTopicId.contains(version) &&
          topic.topicId.isZero()) {
        // The request is for all topics. Skip deleted ones, which have no id to report.
        const image::TopicImage* found = image->topic(topic.name);
        if (found == nullptr) continue;
        topic.topicId = found->id;
      }
      group.topics.push_back(std::move(topic));
    }
  }
};

/// Resolves the topics of all groups, one per step, and filters out those that must be rejected.
class Fetching {
 public:
  Fetching(const Context& context, OffsetFetchRequest request, Reply<OffsetFetchResponse> reply)
      : context_(context),
        requireStable_(request.requireStable),
        groups_(std::move(request.groups)),
        pending_(
            std::make_shared<PendingFetch>(PendingFetch{std::move(reply), context.version(), context.broker.image})) {
    if (protocol::versions::offset_fetch_request::kGroups.contains(context.version())) return;
    groups_.emplace_back().groupId = std::move(request.groupId);
    groups_.back().topics.reset();
    if (!request.topics) return;
    oldTopics_ = *std::move(request.topics);
    groups_.back().topics.emplace().reserve(oldTopics_.size());
  }

  bool operator()() {
    if (renewed_ < oldTopics_.size()) return renew(oldTopics_[renewed_++]), true;
    const bool more = cursor_.step(
        groups_, [this](Group& group) -> Topics& { return group.topics ? *group.topics : none_; },
        [this](const Group& group) { begin(group); }, [this](const Group& group, Topic& topic) { add(group, topic); });
    if (!more) {
      if (context_.version() < protocol::versions::offset_fetch_response::kErrorCode.first && groups_.front().topics)
        pending_->named = *std::move(groups_.front().topics);
      context_.broker.groups.fetchOffsets(
          std::move(parts_),
          [pending = pending_, &compute = context_.broker.compute](Groups reported) {
            finish(pending, compute, std::move(reported));
          },
          requireStable_);
    }
    return more;
  }

 private:
  using Group = OffsetFetchRequest::OffsetFetchRequestGroup;
  using Topic = OffsetFetchRequest::OffsetFetchRequestTopics;
  using Topics = std::vector<Topic>;
  /// Number of partitions that the coordinator looks up before it yields to other requests.
  static constexpr std::size_t kPartitionsPerPart = 5000;

  /// Merging many parts is slow, so the compute worker does it.
  static void finish(const std::shared_ptr<PendingFetch>& pending, Executor& compute, Groups reported) {
    constexpr std::size_t kPartsInPlace = 4;
    if (reported.size() <= kPartsInPlace) return pending->finish(std::move(reported));
    compute.run(
        [pending, reported = std::move(reported)]() mutable -> Status {
          pending->finish(std::move(reported));
          return {};
        },
        [](const Status&) {});
  }

  /// Converts a topic from the old single-group layout to the new one.
  void renew(OffsetFetchRequest::OffsetFetchRequestTopic& topic) {
    Topic& renewed = groups_.front().topics->emplace_back();
    renewed.name = std::move(topic.name);
    renewed.partitionIndexes = std::move(topic.partitionIndexes);
  }

  void begin(const Group& group) {
    OffsetFetchResponse::OffsetFetchResponseGroup& out = pending_->groups.emplace_back();
    out.groupId = group.groupId;
    isDenied_ = !mayDescribe(context_, group.groupId);
    if (isDenied_)
      out.errorCode = ErrorCode::GroupAuthorizationFailed;
    else
      beginPart(group, false);
  }

  void beginPart(const Group& group, bool continuesTopic) {
    Group& part = parts_.emplace_back();
    part.groupId = group.groupId;
    part.topics = group.topics ? std::optional(Topics()) : std::nullopt;
    pending_->parts.push_back({.group = pending_->groups.size() - 1, .continuesTopic = continuesTopic});
    room_ = kPartitionsPerPart;
  }

  void add(const Group& group, Topic& topic) {
    if (isDenied_) return;
    auto& out = pending_->groups.back();
    if (protocol::versions::offset_fetch_request::groups::topics::kTopicId.contains(context_.version())) {
      const image::TopicImage* found = pending_->image->topic(topic.topicId);
      if (found == nullptr) return out.topics.push_back(rejected(topic, ErrorCode::UnknownTopicId));
      topic.name = found->name;
    }
    if (!context_.request.allows(server::Operation::Describe, server::ResourceType::Topic, topic.name))
      return out.topics.push_back(rejected(topic, ErrorCode::TopicAuthorizationFailed));
    const std::vector<std::int32_t>& indexes = topic.partitionIndexes;
    std::size_t from = 0;
    do {
      if (room_ == 0) beginPart(group, from > 0);
      const std::size_t count = std::min(indexes.size() - from, room_);
      Topic& piece = parts_.back().topics->emplace_back();
      piece.name = topic.name;
      piece.topicId = topic.topicId;
      const auto first = indexes.begin() + static_cast<std::ptrdiff_t>(from);
      piece.partitionIndexes.assign(first, first + static_cast<std::ptrdiff_t>(count));
      from += count;
      room_ -= std::max<std::size_t>(count, 1);
    } while (from < indexes.size());
  }

  Context context_;
  bool requireStable_;
  std::vector<Group> groups_;
  std::vector<OffsetFetchRequest::OffsetFetchRequestTopic> oldTopics_;
  std::size_t renewed_ = 0;  ///< number of oldTopics_ converted so far
  Topics none_;              ///< empty list for a group that requests all topics
  std::shared_ptr<PendingFetch> pending_;
  TopicCursor cursor_;  ///< iterates over groups and their topics
  bool isDenied_ = false;
  std::vector<Group> parts_;
  std::size_t room_ = 0;  ///< partitions that still fit in the last part
};

struct OffsetFetch {
  using Request = protocol::OffsetFetchRequest;

  static void prepare(OffsetFetchRequest& request) {
    dropRepeated(request.groups, &OffsetFetchRequest::OffsetFetchRequestGroup::groupId);
  }
  static void handle(Context& context, OffsetFetchRequest request, Reply<OffsetFetchResponse> reply) {
    context.broker.slices.run(Fetching(context, std::move(request), std::move(reply)));
  }
};

}  // namespace

KLAMM_HANDLER(OffsetFetch)

}  // namespace klamm::broker::handlers
