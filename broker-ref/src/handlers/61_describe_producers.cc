// DescribeProducers: v0
// * Lists the producers that a replica knows, with the start of their open transactions. Followers respond too
// * If a partition has producers, repeated entries for it are ignored

#include "protocol/61_describe_producers.h"

#include <set>

#include "controller/topics_control.h"
#include "handlers/handler.h"
#include "replica/replica_manager.h"

namespace klamm::broker::handlers {
namespace {

struct DescribeProducers {
  using Request = protocol::DescribeProducersRequest;
  using Response = protocol::DescribeProducersResponse;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    Response response;
    std::set<TopicPartition> described;
    for (const auto& topic : request.topics) {
      auto& out = response.topics.emplace_back();
      out.name = topic.name;
      const ErrorCode error = validate(context, topic.name);
      for (const std::int32_t index : topic.partitionIndexes) {
        co_yield {};
        const TopicPartition topicPartition{topic.name, index};
        if (described.contains(topicPartition)) continue;
        out.partitions.push_back(describe(context.broker.replicas, topicPartition, error));
        if (!out.partitions.back().activeProducers.empty()) described.insert(topicPartition);
      }
      co_yield {};
    }
    co_yield Steps::finishOn(context.broker.compute);
    reply(response);
  }

  [[nodiscard]] static ErrorCode validate(const Context& context, const std::string& topic) {
    if (!controller::checkTopicName(topic)) return ErrorCode::InvalidTopicException;
    const bool isAllowed = context.request.allows(server::Operation::Read, server::ResourceType::Topic, topic);
    return isAllowed ? ErrorCode::None : ErrorCode::TopicAuthorizationFailed;
  }

  [[nodiscard]] static Response::PartitionResponse describe(ReplicaManager& replicas,
                                                            const TopicPartition& topicPartition, ErrorCode error) {
    Response::PartitionResponse out;
    out.partitionIndex = topicPartition.partition;
    Partition* partition = replicas.find(topicPartition);
    out.errorCode = error == ErrorCode::None && partition == nullptr ? replicas.whyMissing(topicPartition) : error;
    if (out.errorCode != ErrorCode::None) return out;
    for (const auto& [id, entry] : partition->log().producers().all()) {
      const std::int32_t sequence = entry.last() == nullptr ? -1 : entry.last()->lastSequence;
      out.activeProducers.push_back({.producerId = id,
                                     .producerEpoch = entry.epoch,
                                     .lastSequence = sequence,
                                     .lastTimestamp = entry.lastTimestamp,
                                     .coordinatorEpoch = entry.coordinatorEpoch,
                                     .currentTxnStartOffset = entry.currentTxnFirstOffset});
    }
    return out;
  }
};

}  // namespace

KLAMM_HANDLER(DescribeProducers)

}  // namespace klamm::broker::handlers
