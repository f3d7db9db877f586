// OffsetFetch: v1-10
// * Returns committed offsets, or -1 where there is none. Unknown groups and partitions are not errors
// * requireStable (v7) returns UNSTABLE_OFFSET_COMMIT for offsets in an open transaction
// * A duplicate group is listed once, and so is a duplicate partition that has an offset
// * A request for all topics omits those that the client may not describe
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
#include "handlers/repeated_entries.h"
#include "protocol/field_versions.h"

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
OffsetFetchResponse toSingleGroupResponse(OffsetFetchResponse::OffsetFetchResponseGroup group,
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
    bool wantsAll = false;        ///< the request names no topics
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
      if (groups[i].errorCode == ErrorCode::None)
        std::move(rejectedTopics[i].begin(), rejectedTopics[i].end(), std::back_inserter(groups[i].topics));
    if (!protocol::versions::offset_fetch_request::kGroups.contains(version)) {
      reply(toSingleGroupResponse(std::move(groups.front()), named, version));
      return;
    }
    OffsetFetchResponse response;
    response.groups = std::move(groups);
    reply(std::move(response));
  }

 private:
  void add(const Part& part, OffsetFetchResponse::OffsetFetchResponseGroup reported) {
    OffsetFetchResponse::OffsetFetchResponseGroup& group = groups[part.group];
    if (reported.errorCode != ErrorCode::None) group.errorCode = reported.errorCode;
    if (group.errorCode != ErrorCode::None) {
      group.topics.clear();
      return;
    }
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

struct OffsetFetch {
  using Request = protocol::OffsetFetchRequest;
  using Group = Request::OffsetFetchRequestGroup;
  using Topic = Request::OffsetFetchRequestTopics;

  /// Splits the request into parts, between which the coordinator yields to other requests.
  struct Splitter {
    static constexpr std::size_t kPartitionsPerPart = 5000;
    PendingFetch& pending;
    std::vector<Group> parts = {};
    std::size_t capacity = 0;  ///< partitions that still fit in the last part

    void beginPart(const Group& group, bool continuesTopic) {
      Group& part = parts.emplace_back();
      part.groupId = group.groupId;
      part.memberId = group.memberId;
      part.memberEpoch = group.memberEpoch;
      part.topics = group.topics ? std::optional(std::vector<Topic>()) : std::nullopt;
      pending.parts.push_back(
          {.group = pending.groups.size() - 1, .continuesTopic = continuesTopic, .wantsAll = !group.topics});
      capacity = kPartitionsPerPart;
    }

    void add(const Group& group, const Topic& topic) {
      const std::vector<std::int32_t>& indexes = topic.partitionIndexes;
      std::size_t from = 0;
      do {
        if (capacity == 0) beginPart(group, from > 0);
        const std::size_t count = std::min(indexes.size() - from, capacity);
        Topic& piece = parts.back().topics->emplace_back();
        piece.name = topic.name;
        piece.topicId = topic.topicId;
        const auto first = indexes.begin() + static_cast<std::ptrdiff_t>(from);
        piece.partitionIndexes.assign(first, first + static_cast<std::ptrdiff_t>(count));
        from += count;
        capacity -= std::max<std::size_t>(count, 1);
      } while (from < indexes.size());
    }
  };

  static void prepare(Request& request) {
    dropRepeated(request.groups, &Group::groupId);
    if (request.topics) mergeIfSplit(*request.topics, &Request::OffsetFetchRequestTopic::name);
    const auto nameAndId = [](const Topic& topic) { return std::pair(topic.name, topic.topicId); };
    for (Group& group : request.groups)
      if (group.topics) mergeIfSplit(*group.topics, nameAndId);
  }

  /// The coordinator omits a repeated offset only within one part.
  template <class AnyTopic, class KeyOf>
  static void mergeIfSplit(std::vector<AnyTopic>& topics, KeyOf keyOf) {
    std::size_t entries = 0;
    for (const AnyTopic& topic : topics) entries += std::max<std::size_t>(topic.partitionIndexes.size(), 1);
    if (entries > Splitter::kPartitionsPerPart)
      mergeRepeatedPartitions(topics, keyOf, &AnyTopic::partitionIndexes, std::identity());
  }

  /// Converts the single group of old versions to the layout of new ones.
  static void makeBatched(Request& request) {
    Group& group = request.groups.emplace_back();
    group.groupId = std::move(request.groupId);
    group.topics.reset();
    if (request.topics) group.topics.emplace().reserve(request.topics->size());
  }

  static Steps handle(Context context, Request request, Reply<OffsetFetchResponse> reply) {
    const auto pending =
        std::make_shared<PendingFetch>(PendingFetch{std::move(reply), context.version(), context.broker.image});
    if (!protocol::versions::offset_fetch_request::kGroups.contains(context.version())) {
      makeBatched(request);
      for (std::size_t i = 0; request.topics && i < request.topics->size(); ++i) {
        Topic& topic = request.groups.front().topics->emplace_back();
        topic.name = std::move((*request.topics)[i].name);
        topic.partitionIndexes = std::move((*request.topics)[i].partitionIndexes);
        co_yield {};
      }
    }
    Splitter splitter{*pending};
    for (Group& group : request.groups) {
      co_yield {};
      auto& out = pending->groups.emplace_back();
      out.groupId = group.groupId;
      if (!mayDescribe(context, group.groupId)) {
        out.errorCode = ErrorCode::GroupAuthorizationFailed;
        continue;
      }
      splitter.beginPart(group, /*continuesTopic=*/false);
      if (!group.topics) continue;
      for (Topic& topic : *group.topics) {
        if (const ErrorCode error = resolve(context, *pending->image, topic); error != ErrorCode::None)
          out.topics.push_back(rejected(topic, error));
        else
          splitter.add(group, topic);
        co_yield {};
      }
    }
    if (context.version() < protocol::versions::offset_fetch_response::kErrorCode.first && request.topics)
      pending->named = *std::move(request.groups.front().topics);
    fetch(context, std::move(splitter.parts), request.requireStable, pending);
  }

  /// Looks up the name of a topic that is requested by id. Returns why the topic is rejected, or None.
  [[nodiscard]] static ErrorCode resolve(const Context& context, const image::ClusterImage& image, Topic& topic) {
    if (protocol::versions::offset_fetch_request::groups::topics::kTopicId.contains(context.version())) {
      const image::TopicImage* found = image.topic(topic.topicId);
      if (found == nullptr) return ErrorCode::UnknownTopicId;
      topic.name = found->name;
    }
    const bool isAllowed = context.request.allows(server::Operation::Describe, server::ResourceType::Topic, topic.name);
    return isAllowed ? ErrorCode::None : ErrorCode::TopicAuthorizationFailed;
  }

  static void fetch(const Context& context, std::vector<Group> parts, bool requireStable,
                    const std::shared_ptr<PendingFetch>& pending) {
    auto merge = [pending, context](Groups reported) {
      for (std::size_t i = 0; i < reported.size(); ++i) {
        if (!pending->parts[i].wantsAll) continue;
        std::erase_if(reported[i].topics, [&](const auto& topic) {
          return !context.request.holds(Operation::Describe, ResourceType::Topic, topic.name);
        });
      }
      constexpr std::size_t kPartsInPlace = 4;  // merging more is slow, so the compute worker does it
      if (reported.size() <= kPartsInPlace) {
        pending->finish(std::move(reported));
        return;
      }
      context.broker.compute.run(
          [pending, reported = std::move(reported)]() mutable -> Status {
            pending->finish(std::move(reported));
            return {};
          },
          [](const Status&) {});
    };
    context.broker.groups.fetchOffsets(std::move(parts), std::move(merge), requireStable);
  }
};

}  // namespace

KLAMM_HANDLER(OffsetFetch)

}  // namespace klamm::broker::handlers
