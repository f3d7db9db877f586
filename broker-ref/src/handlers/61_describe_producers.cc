// DescribeProducers: v0
// * Lists the producers that a replica knows, with the start of their open transactions. Followers respond too
// * If a partition has producers, repeated entries for it are ignored

#include "protocol/61_describe_producers.h"

#include <set>

#include "controller/topics_control.h"
#include "handlers/handler.h"
#include "replica/replica_manager.h"
#include "work/topic_cursor.h"

namespace klamm::broker::handlers {
namespace {

class DescribeProducers {
 public:
  using Request = protocol::DescribeProducersRequest;
  using Response = protocol::DescribeProducersResponse;

  DescribeProducers(const Context& context, Request request) : context_(context), request_(std::move(request)) {}

  bool step() {
    return cursor_.step(
        request_.topics, &Request::TopicRequest::partitionIndexes,
        [this](const auto& topic) {
          response.topics.emplace_back().name = topic.name;
          error_ = validate(topic.name);
        },
        [this](const auto& topic, std::int32_t index) { describe({topic.name, index}); });
  }

  Response response;

 private:
  [[nodiscard]] ErrorCode validate(const std::string& topic) const {
    if (!controller::checkTopicName(topic)) return ErrorCode::InvalidTopicException;
    const bool isAllowed = context_.request.allows(server::Operation::Read, server::ResourceType::Topic, topic);
    return isAllowed ? ErrorCode::None : ErrorCode::TopicAuthorizationFailed;
  }

  void describe(const TopicPartition& where) {
    if (described_.contains(where)) return;
    auto& out = response.topics.back().partitions.emplace_back();
    out.partitionIndex = where.partition;
    Partition* partition = context_.broker.replicas.find(where);
    out.errorCode =
        error_ == ErrorCode::None && partition == nullptr ? context_.broker.replicas.whyMissing(where) : error_;
    if (out.errorCode != ErrorCode::None) return;
    for (const auto& [id, entry] : partition->log().producers().all()) {
      const std::int32_t sequence = entry.last() == nullptr ? -1 : entry.last()->lastSequence;
      out.activeProducers.push_back(
          {id, entry.epoch, sequence, entry.lastTimestamp, entry.coordinatorEpoch, entry.currentTxnFirstOffset});
    }
    if (!out.activeProducers.empty()) described_.insert(where);
  }

  Context context_;
  Request request_;
  TopicCursor cursor_;
  ErrorCode error_ = ErrorCode::None;
  std::set<TopicPartition> described_;
};

}  // namespace

KLAMM_HANDLER(DescribeProducers)

}  // namespace klamm::broker::handlers
