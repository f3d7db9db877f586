#include "sim/clients/fake_broker/transactions.h"

#include <utility>

#include "protocol/24_add_partitions_to_txn.h"
#include "protocol/25_add_offsets_to_txn.h"
#include "protocol/26_end_txn.h"
#include "protocol/28_txn_offset_commit.h"
#include "sim/clients/fake_broker/cluster.h"

namespace klamm::sim {
namespace {

protocol::AddPartitionsToTxnResponse responseTo(const protocol::AddPartitionsToTxnRequest& request, ErrorCode error) {
  protocol::AddPartitionsToTxnResponse response;
  for (const auto& topic : request.v3AndBelowTopics) {
    auto& out = response.resultsByTopicV3AndBelow.emplace_back();
    out.name = topic.name;
    for (const std::int32_t index : topic.partitions)
      out.resultsByPartition.push_back({.partitionIndex = index, .partitionErrorCode = error});
  }
  return response;
}

protocol::TxnOffsetCommitResponse responseTo(const protocol::TxnOffsetCommitRequest& request, ErrorCode error) {
  protocol::TxnOffsetCommitResponse response;
  for (const auto& topic : request.topics) {
    auto& out = response.topics.emplace_back();
    out.name = topic.name;
    for (const auto& partition : topic.partitions)
      out.partitions.push_back({.partitionIndex = partition.partitionIndex, .errorCode = error});
  }
  return response;
}

}  // namespace

void handleTransactionRequest(Broker& broker, const RequestPtr& request) {
  const ErrorCode error = broker.coordinatorError(request->api());
  const auto respondTo = [&](const auto& body) {
    if (!body) {
      request->from()->reset(body.error().message());
      return;
    }
    broker.respond(request, responseTo(*body, error));
  };
  switch (request->api()) {
    case protocol::ApiKey::AddPartitionsToTxn:
      respondTo(request->body<protocol::AddPartitionsToTxnRequest>());
      return;
    case protocol::ApiKey::TxnOffsetCommit:
      respondTo(request->body<protocol::TxnOffsetCommitRequest>());
      return;
    case protocol::ApiKey::AddOffsetsToTxn:
      broker.respond(request, protocol::AddOffsetsToTxnResponse{.errorCode = error});
      return;
    default:
      broker.respond(request, protocol::EndTxnResponse{.errorCode = error});
      return;
  }
}

}  // namespace klamm::sim
