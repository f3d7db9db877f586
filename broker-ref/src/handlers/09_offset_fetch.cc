// OffsetFetch: v1-10
// * Committed offsets of groups; -1 where nothing is committed. Groups and partitions that do not exist are no error
// * requireStable (v7) changes nothing while there are no transactions
// * A group, or a partition with an offset, that is named twice is answered once
// Version notes:
// * v2: null topics are all that have offsets; an error of the group stands at the top, before at each partition
// * v5: leader epochs
// * v8: several groups
// * v9: member id and epoch, which classic groups do not check
// * v10: topics by id (UNKNOWN_TOPIC_ID)

#include "protocol/09_offset_fetch.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "handlers/group_request.h"
#include "work/topic_cursor.h"

namespace klamm::broker::handlers {
namespace {

constexpr std::int16_t kTopLevelError = 2;
constexpr std::int16_t kSeveralGroups = 8;
constexpr std::int16_t kTopicIds = 10;

using Request = protocol::OffsetFetchRequest;
using Response = protocol::OffsetFetchResponse;
using Groups = std::vector<Response::OffsetFetchResponseGroup>;

/// A topic whose offsets cannot be told, with the reason at each partition.
Response::OffsetFetchResponseTopics refused(const Request::OffsetFetchRequestTopics& topic, ErrorCode error) {
  Response::OffsetFetchResponseTopics told;
  told.name = topic.name;
  told.topicId = topic.topicId;
  for (const std::int32_t partition : topic.partitionIndexes) {
    told.partitions.emplace_back();
    told.partitions.back().partitionIndex = partition;
    told.partitions.back().committedOffset = -1;
    told.partitions.back().metadata = "";
    told.partitions.back().errorCode = error;
  }
  return told;
}

/// The old form: one group, at the top of request and answer.
Response single(Response::OffsetFetchResponseGroup group, const std::vector<Request::OffsetFetchRequestTopics>& asked,
                std::int16_t version) {
  if (version < kTopLevelError && group.errorCode != ErrorCode::None) {
    for (const auto& topic : asked) group.topics.push_back(refused(topic, group.errorCode));
  }
  Response response;
  response.errorCode = group.errorCode;
  for (auto& topic : group.topics) {
    Response::OffsetFetchResponseTopic told;
    told.name = std::move(topic.name);
    for (auto& partition : topic.partitions) {
      Response::OffsetFetchResponsePartition copy;
      copy.partitionIndex = partition.partitionIndex;
      copy.committedOffset = partition.committedOffset;
      copy.committedLeaderEpoch = partition.committedLeaderEpoch;
      copy.metadata = std::move(partition.metadata);
      copy.errorCode = partition.errorCode;
      told.partitions.push_back(std::move(copy));
    }
    response.topics.push_back(std::move(told));
  }
  return response;
}

/// The answer on its way. The coordinator is asked for parts of groups. Threading: the loop; finish() any thread.
struct Asked {
  struct Part {
    std::size_t group = 0;        ///< place in the answer
    bool continuesTopic = false;  ///< its first topic is the last one of the part before
  };
  Reply<Response> reply;
  std::int16_t version = 0;
  std::shared_ptr<const image::ClusterImage> image = {};
  Groups groups = {};  ///< as far as the coordinator is not asked for them
  std::vector<Part> parts = {};
  std::vector<Request::OffsetFetchRequestTopics> named = {};  ///< of the one group, for versions that need them

  /// What the coordinator told comes first, then what it was not asked for.
  void finish(Groups told) {
    std::vector<std::vector<Response::OffsetFetchResponseTopics>> refusedTopics;
    refusedTopics.reserve(groups.size());
    for (auto& group : groups) refusedTopics.push_back(std::exchange(group.topics, {}));
    for (std::size_t i = 0; i < told.size(); ++i) add(parts[i], std::move(told[i]));
    for (std::size_t i = 0; i < groups.size(); ++i)
      std::move(refusedTopics[i].begin(), refusedTopics[i].end(), std::back_inserter(groups[i].topics));
    if (version < kSeveralGroups) return reply(single(std::move(groups.front()), named, version));
    Response response;
    response.groups = std::move(groups);
    reply(std::move(response));
  }

 private:
  void add(const Part& part, Response::OffsetFetchResponseGroup told) {
    Response::OffsetFetchResponseGroup& group = groups[part.group];
    if (told.errorCode != ErrorCode::None) group.errorCode = told.errorCode;
    if (group.errorCode != ErrorCode::None) return group.topics.clear();
    bool continues = part.continuesTopic;
    for (auto& topic : told.topics) {
      if (std::exchange(continues, false)) {
        auto& partitions = group.topics.back().partitions;
        std::move(topic.partitions.begin(), topic.partitions.end(), std::back_inserter(partitions));
        continue;
      }
      if (version >= kTopicIds && topic.topicId.isZero()) {
        // All topics were asked for: one that is gone has no id to be told by.
        const image::TopicImage* found = image->topic(topic.name);
        if (found == nullptr) continue;
        topic.topicId = found->id;
      }
      group.topics.push_back(std::move(topic));
    }
  }
};

/// Names the topics of all groups, and sorts out those that may not be answered, one after another.
class Fetching {
 public:
  Fetching(const Context& context, Request request, Reply<Response> reply)
      : context_(context),
        groups_(std::move(request.groups)),
        asked_(std::make_shared<Asked>(Asked{std::move(reply), context.version(), context.broker.image})) {
    if (context.version() >= kSeveralGroups) return;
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
      if (context_.version() < kTopLevelError && groups_.front().topics)
        asked_->named = *std::move(groups_.front().topics);
      context_.broker.groups.fetchOffsets(std::move(parts_),
                                          [asked = asked_, &compute = context_.broker.compute](Groups told) {
                                            finish(asked, compute, std::move(told));
                                          });
    }
    return more;
  }

 private:
  using Group = Request::OffsetFetchRequestGroup;
  using Topic = Request::OffsetFetchRequestTopics;
  using Topics = std::vector<Topic>;
  /// The coordinator looks for so many at a time; then it is the turn of others.
  static constexpr std::size_t kPartitionsPerPart = 5000;

  /// To put many parts together takes its time: the compute worker's.
  static void finish(const std::shared_ptr<Asked>& asked, log::DiskWorker& compute, Groups told) {
    constexpr std::size_t kPartsInPlace = 4;
    if (told.size() <= kPartsInPlace) return asked->finish(std::move(told));
    compute.run(
        [asked, told = std::move(told)]() mutable -> Status {
          asked->finish(std::move(told));
          return {};
        },
        [](const Status&) {});
  }

  /// A topic of the one group that old versions name, in the form of the new ones.
  void renew(Request::OffsetFetchRequestTopic& topic) {
    Topic& renewed = groups_.front().topics->emplace_back();
    renewed.name = std::move(topic.name);
    renewed.partitionIndexes = std::move(topic.partitionIndexes);
  }

  void begin(const Group& group) {
    Response::OffsetFetchResponseGroup& answer = asked_->groups.emplace_back();
    answer.groupId = group.groupId;
    isDenied_ = !mayDescribe(context_, group.groupId);
    if (isDenied_)
      answer.errorCode = ErrorCode::GroupAuthorizationFailed;
    else
      beginPart(group, false);
  }

  void beginPart(const Group& group, bool continuesTopic) {
    Group& part = parts_.emplace_back();
    part.groupId = group.groupId;
    part.topics = group.topics ? std::optional(Topics()) : std::nullopt;
    asked_->parts.push_back({.group = asked_->groups.size() - 1, .continuesTopic = continuesTopic});
    room_ = kPartitionsPerPart;
  }

  void add(const Group& group, Topic& topic) {
    if (isDenied_) return;
    auto& answer = asked_->groups.back();
    if (context_.version() >= kTopicIds) {
      const image::TopicImage* found = asked_->image->topic(topic.topicId);
      if (found == nullptr) return answer.topics.push_back(refused(topic, ErrorCode::UnknownTopicId));
      topic.name = found->name;
    }
    if (!context_.request.allows(server::Operation::Describe, server::ResourceType::Topic, topic.name))
      return answer.topics.push_back(refused(topic, ErrorCode::TopicAuthorizationFailed));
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
  std::vector<Group> groups_;
  std::vector<Request::OffsetFetchRequestTopic> oldTopics_;
  std::size_t renewed_ = 0;  ///< of those
  Topics none_;              ///< of a group that asks for all
  std::shared_ptr<Asked> asked_;
  TopicCursor cursor_;  ///< groups and their topics, here
  bool isDenied_ = false;
  std::vector<Group> parts_;
  std::size_t room_ = 0;  ///< for partitions, in the last part
};

struct OffsetFetch {
  using Request = protocol::OffsetFetchRequest;

  static void prepare(Request& request) { dropRepeated(request.groups, &Request::OffsetFetchRequestGroup::groupId); }
  static void handle(Context& context, Request request, Reply<Response> reply) {
    context.broker.slices.run(Fetching(context, std::move(request), std::move(reply)));
  }
};

}  // namespace

KLAMM_HANDLER(OffsetFetch)

}  // namespace klamm::broker::handlers
