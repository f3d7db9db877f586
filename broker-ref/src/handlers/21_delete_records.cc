// DeleteRecords: v0-2
// * Advances the log start offset. Removes whole segments below it and hides any remaining earlier records
// * -1 stands for the high watermark; an offset above it is OFFSET_OUT_OF_RANGE
// * Returns POLICY_VIOLATION for a topic whose only cleanup policy is compaction
// * The response waits until all in-sync replicas have advanced their log start offset

#include "protocol/21_delete_records.h"

#include "controller/effective_config.h"
#include "handlers/handler.h"
#include "replica/replica_manager.h"
#include "work/topic_cursor.h"

namespace klamm::broker::handlers {
namespace {

using server::Operation;
using server::ResourceType;

class DeleteRecords : public std::enable_shared_from_this<DeleteRecords> {
 public:
  using Request = protocol::DeleteRecordsRequest;
  using Response = protocol::DeleteRecordsResponse;

  DeleteRecords(const Context& context, Request request, Reply<Response> reply)
      : context_(context), request_(std::move(request)), reply_(std::move(reply)) {}

  static void handle(Context& context, Request request, Reply<Response> reply) {
    context.broker.slices.run([call = std::make_shared<DeleteRecords>(context, std::move(request), std::move(reply))] {
      if (call->step()) return true;
      call->countDown();
      return false;
    });
  }

 private:
  bool step() {
    return cursor_.step(
        request_.topics, &Request::DeleteRecordsTopic::partitions,
        [this](const auto& topic) {
          response_.topics.emplace_back().name = topic.name;
          rejected_ = judge(topic.name);
          compacted_ = rejected_ == ErrorCode::None && isOnlyCompacted(topic.name);
        },
        [this](const auto& topic, const auto& requested) {
          deleteFrom({topic.name, requested.partitionIndex}, requested.offset);
        });
  }

  [[nodiscard]] Result<std::int64_t> deleteOnLeader(const TopicPartition& partition, std::int64_t offset) const {
    if (rejected_ != ErrorCode::None) return fail(rejected_);
    if (compacted_ && context_.broker.replicas.find(partition) != nullptr) return fail(ErrorCode::PolicyViolation);
    return context_.broker.replicas.deleteRecords(partition, offset);
  }

  void deleteFrom(const TopicPartition& partition, std::int64_t offset) {
    const auto start = deleteOnLeader(partition, offset);
    auto& results = response_.topics.back().partitions;
    results.push_back({partition.partition, start.value_or(-1), start ? ErrorCode::None : start.error().code()});
    if (!start) return;
    ++unfinished_;
    context_.broker.replicas.awaitLowWatermark(
        partition, *start, Millis(request_.timeoutMs),
        [self = shared_from_this(), topic = response_.topics.size() - 1, index = results.size() - 1](ErrorCode error) {
          auto& result = self->response_.topics[topic].partitions[index];
          result.errorCode = error;
          if (error != ErrorCode::None) result.lowWatermark = -1;
          self->countDown();
        });
  }

  void countDown() {
    if (--unfinished_ == 0) reply_(std::move(response_));
  }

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
  Reply<Response> reply_;
  Response response_;
  std::size_t unfinished_ = 1;  ///< waiting partitions, plus one for the walk through the request
  TopicCursor cursor_;
  ErrorCode rejected_ = ErrorCode::None;
  bool compacted_ = false;
};

}  // namespace

KLAMM_HANDLER(DeleteRecords)

}  // namespace klamm::broker::handlers
