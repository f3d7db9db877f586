// DeleteRecords: v0-2
// * Moves the log's start; whole segments below it are removed, the rest is hidden
// * -1 stands for the high watermark; an offset above it is OFFSET_OUT_OF_RANGE
// * Records of a topic that is only compacted cannot be deleted: POLICY_VIOLATION
// * The answer does not wait for followers: a partition's low watermark is that of its leader

#include "protocol/21_delete_records.h"

#include "controller/effective_config.h"
#include "handlers/handler.h"
#include "replica/replica_manager.h"
#include "work/topic_cursor.h"

namespace klamm::broker::handlers {
namespace {

using server::Operation;
using server::ResourceType;

class DeleteRecords {
 public:
  using Request = protocol::DeleteRecordsRequest;
  using Response = protocol::DeleteRecordsResponse;

  DeleteRecords(const Context& context, Request request) : context_(context), request_(std::move(request)) {}

  bool step() {
    return cursor_.step(
        request_.topics, &Request::DeleteRecordsTopic::partitions,
        [this](const auto& topic) {
          response.topics.emplace_back().name = topic.name;
          refused_ = judge(topic.name);
          compacted_ = refused_ == ErrorCode::None && isOnlyCompacted(topic.name);
        },
        [this](const auto& topic, const auto& asked) {
          auto& out = response.topics.back().partitions.emplace_back();
          out.partitionIndex = asked.partitionIndex;
          out.errorCode = refused_;
          out.lowWatermark = -1;
          if (refused_ != ErrorCode::None) return;
          if (compacted_ && context_.broker.replicas.find({topic.name, asked.partitionIndex}) != nullptr) {
            out.errorCode = ErrorCode::PolicyViolation;
            return;
          }
          const auto start = context_.broker.replicas.deleteRecords({topic.name, asked.partitionIndex}, asked.offset);
          if (start)
            out.lowWatermark = *start;
          else
            out.errorCode = start.error().code();
        });
  }

  Response response;

 private:
  [[nodiscard]] ErrorCode judge(const std::string& topic) const {
    if (!context_.request.allows(Operation::Delete, ResourceType::Topic, topic))
      return ErrorCode::TopicAuthorizationFailed;
    if (context_.broker.image->topic(topic) == nullptr) return ErrorCode::UnknownTopicOrPartition;
    return image::isInternalTopic(topic) ? ErrorCode::InvalidTopicException : ErrorCode::None;
  }
  [[nodiscard]] bool isOnlyCompacted(const std::string& topic) const {
    const controller::ConfigView view(context_.broker.config, *context_.broker.image, context_.broker.nodeId);
    const std::string policy = view.topicText("cleanup.policy", context_.broker.image->topicConfigs(topic));
    return policy.find("compact") != std::string::npos && policy.find("delete") == std::string::npos;
  }

  Context context_;
  Request request_;
  TopicCursor cursor_;
  ErrorCode refused_ = ErrorCode::None;
  bool compacted_ = false;
};

}  // namespace

KLAMM_HANDLER(DeleteRecords)

}  // namespace klamm::broker::handlers
