// DeleteRecords: v0-2
// * Advances the log start offset. Removes whole segments below it and hides any remaining earlier records
// * -1 stands for the high watermark; an offset above it is OFFSET_OUT_OF_RANGE
// * Returns POLICY_VIOLATION for a topic whose only cleanup policy is compaction
// * A partition that is named twice is listed once, and only its last offset counts
// * The response waits until all in-sync replicas have saved their new log start offset
// * NOT_ENOUGH_REPLICAS and KAFKA_STORAGE_ERROR mean that the records are hidden, but could come back

#include "protocol/21_delete_records.h"

#include "controller/effective_config.h"
#include "handlers/handler.h"
#include "handlers/pending_response.h"
#include "handlers/repeated_entries.h"
#include "replica/replica_manager.h"

namespace klamm::broker::handlers {
namespace {

using server::Operation;
using server::ResourceType;

struct DeleteRecords {
  using Request = protocol::DeleteRecordsRequest;
  using Response = protocol::DeleteRecordsResponse;
  using Topic = Request::DeleteRecordsTopic;

  static void prepare(Request& request) {
    mergeRepeatedPartitions(request.topics, &Topic::name, &Topic::partitions,
                            &Request::DeleteRecordsPartition::partitionIndex);
  }

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    ReplicaManager& replicas = context.broker.replicas;
    const auto pending = PendingResponse<Response>::make(std::move(reply));
    for (const auto& topic : request.topics) {
      auto& out = pending->response.topics.emplace_back();
      out.name = topic.name;
      const ErrorCode error = validate(context, topic.name);
      const bool isCompacted = error == ErrorCode::None && isOnlyCompacted(context.broker, topic.name);
      for (const auto& requested : topic.partitions) {
        co_yield {};
        const TopicPartition partition{topic.name, requested.partitionIndex};
        auto& result = out.partitions.emplace_back();
        result.partitionIndex = partition.partition;
        result.lowWatermark = -1;
        result.errorCode = isCompacted && replicas.find(partition) != nullptr ? ErrorCode::PolicyViolation : error;
        if (result.errorCode == ErrorCode::None)
          deleteFrom(replicas, partition, requested.offset, Millis(request.timeoutMs), pending);
      }
      co_yield {};
    }
    pending->finishOne();
  }

  /// Reports the outcome in the response's last partition.
  static void deleteFrom(ReplicaManager& replicas, const TopicPartition& partition, std::int64_t offset, Millis timeout,
                         const std::shared_ptr<PendingResponse<Response>>& pending) {
    const auto start = replicas.deleteRecords(partition, offset);
    const auto& topics = pending->response.topics;
    ++pending->unfinished;
    const auto done = [pending = pending, topic = topics.size() - 1, index = topics.back().partitions.size() - 1,
                       lowWatermark = start.value_or(-1)](ErrorCode error) {
      auto& result = pending->response.topics[topic].partitions[index];
      result.errorCode = error;
      if (error == ErrorCode::None) result.lowWatermark = lowWatermark;
      pending->finishOne();
    };
    if (!start) {
      done(start.error().code());
      return;
    }
    replicas.awaitLowWatermark(partition, *start, timeout, done);
  }

  [[nodiscard]] static ErrorCode validate(const Context& context, const std::string& topic) {
    if (!context.request.allows(Operation::Delete, ResourceType::Topic, topic))
      return ErrorCode::TopicAuthorizationFailed;
    if (context.broker.image->topic(topic) == nullptr) return ErrorCode::UnknownTopicOrPartition;
    return image::isInternalTopic(topic) ? ErrorCode::InvalidTopicException : ErrorCode::None;
  }

  [[nodiscard]] static bool isOnlyCompacted(const BrokerContext& broker, const std::string& topic) {
    const controller::ConfigView view(broker.config, *broker.image, broker.nodeId);
    const std::string policy = view.topicText("cleanup.policy", broker.image->topicConfigs(topic));
    return policy.find("compact") != std::string::npos && policy.find("delete") == std::string::npos;
  }
};

}  // namespace

KLAMM_HANDLER(DeleteRecords)

}  // namespace klamm::broker::handlers
