// OffsetForLeaderEpoch: v2-4
// * Returns the end offset of an epoch. Consumers and followers validate their position with it after a leader change
// * An unknown epoch returns epoch -1 and offset -1, without an error

#include "protocol/23_offset_for_leader_epoch.h"

#include "handlers/handler.h"
#include "replica/replica_manager.h"
#include "work/topic_cursor.h"

namespace klamm::broker::handlers {
namespace {

using server::Operation;
using server::ResourceType;

class OffsetForLeaderEpoch {
 public:
  using Request = protocol::OffsetForLeaderEpochRequest;
  using Response = protocol::OffsetForLeaderEpochResponse;

  OffsetForLeaderEpoch(const Context& context, Request request) : context_(context), request_(std::move(request)) {}

  bool step() {
    return cursor_.step(
        request_.topics, &Request::OffsetForLeaderTopic::partitions,
        [this](const auto& topic) {
          response.topics.emplace_back().topic = topic.topic;
          isAllowed_ = context_.request.allows(Operation::Describe, ResourceType::Topic, topic.topic);
        },
        [this](const auto& topic, const auto& requested) { findEnd(topic.topic, requested); });
  }

  Response response;

 private:
  void findEnd(const std::string& topic, const Request::OffsetForLeaderPartition& requested) {
    auto& out = response.topics.back().partitions.emplace_back();
    out.partition = requested.partition;
    if (!isAllowed_) {
      out.errorCode = ErrorCode::TopicAuthorizationFailed;
      return;
    }
    const auto current =
        requested.currentLeaderEpoch < 0 ? std::nullopt : std::optional<std::int32_t>(requested.currentLeaderEpoch);
    const auto end =
        context_.broker.replicas.epochEndOffset({topic, requested.partition}, current, requested.leaderEpoch);
    if (!end) {
      out.errorCode = end.error().code();
      return;
    }
    out.leaderEpoch = end->leaderEpoch;
    out.endOffset = end->endOffset;
  }

  Context context_;
  Request request_;
  TopicCursor cursor_;
  bool isAllowed_ = false;
};

}  // namespace

KLAMM_HANDLER(OffsetForLeaderEpoch)

}  // namespace klamm::broker::handlers
