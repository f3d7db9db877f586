#include "conformance/api/transactions.h"

#include <algorithm>

#include "protocol/66_list_transactions.h"

namespace klamm::conformance {

ProducerIdentity Transactions::newProducer(std::int32_t timeoutMs) {
  const std::string name = uniqueName("conformance");
  protocol::FindCoordinatorRequest find;
  find.keyType = 1;
  find.key = name;
  EXPECT_TRUE(eventually([&] { return client_.call(find, /*version=*/3).errorCode == ErrorCode::None; }));
  protocol::InitProducerIdResponse response;
  EXPECT_TRUE(eventually([&] {
    response = initProducerId({name}, /*version=*/5, timeoutMs);
    return !Error(response.errorCode).retriable();
  }));
  EXPECT_EQ(response.errorCode, ErrorCode::None);
  // Tests also use unknown ids, so every partition of the coordinator must have loaded.
  EXPECT_TRUE(eventually(
      [&] { return client_.call(protocol::ListTransactionsRequest(), /*version=*/0).errorCode == ErrorCode::None; }));
  return {name, response.producerId, response.producerEpoch};
}

protocol::InitProducerIdResponse Transactions::initProducerId(const ProducerIdentity& producer, std::int16_t version,
                                                              std::int32_t timeoutMs) {
  protocol::InitProducerIdRequest request;
  request.transactionalId = producer.name;
  request.transactionTimeoutMs = timeoutMs;
  request.producerId = producer.id;
  request.producerEpoch = producer.epoch;
  return client_.call(request, version);
}

std::vector<ErrorCode> Transactions::addPartitions(const ProducerIdentity& producer,
                                                   std::vector<std::int32_t> partitions, std::int16_t version,
                                                   bool verifyOnly) {
  protocol::AddPartitionsToTxnRequest request;
  protocol::AddPartitionsToTxnRequest::AddPartitionsToTxnTopic topic;
  topic.name = topic_;
  topic.partitions = std::move(partitions);
  if (version < 4) {
    request.v3AndBelowTransactionalId = producer.name;
    request.v3AndBelowProducerId = producer.id;
    request.v3AndBelowProducerEpoch = producer.epoch;
    request.v3AndBelowTopics = {topic};
  } else {
    auto& transaction = request.transactions.emplace_back();
    transaction.transactionalId = producer.name;
    transaction.producerId = producer.id;
    transaction.producerEpoch = producer.epoch;
    transaction.verifyOnly = verifyOnly;
    transaction.topics = {topic};
  }
  const auto response = client_.call(request, version);
  const auto& topics =
      version < 4 ? response.resultsByTopicV3AndBelow : response.resultsByTransaction.at(0).topicResults;
  auto results = topics.at(0).resultsByPartition;
  std::sort(results.begin(), results.end(), [](auto& a, auto& b) { return a.partitionIndex < b.partitionIndex; });
  std::vector<ErrorCode> errors;
  for (const auto& result : results) errors.push_back(result.partitionErrorCode);
  return errors;
}

ErrorCode Transactions::addPartition(const ProducerIdentity& producer, std::int16_t version) {
  return addPartitions(producer, {0}, version).at(0);
}

ErrorCode Transactions::addOffsets(const ProducerIdentity& producer, std::int16_t version) {
  protocol::AddOffsetsToTxnRequest request;
  request.transactionalId = producer.name;
  request.producerId = producer.id;
  request.producerEpoch = producer.epoch;
  request.groupId = group_;
  return client_.call(request, version).errorCode;
}

protocol::ProduceRequest Transactions::transactionalProduceRequest(const ProducerIdentity& producer,
                                                                   std::int32_t sequence) const {
  auto request = produceRequest(batch(
      {.producerId = producer.id, .producerEpoch = producer.epoch, .baseSequence = sequence, .transactional = true}));
  request.transactionalId = producer.name;
  return request;
}

ErrorCode Transactions::produceTransactional(const ProducerIdentity& producer, std::int32_t sequence,
                                             std::int16_t version) {
  return produce(transactionalProduceRequest(producer, sequence), version).errorCode;
}

protocol::EndTxnResponse Transactions::endTxn(const ProducerIdentity& producer, bool commit, std::int16_t version) {
  protocol::EndTxnRequest request;
  request.transactionalId = producer.name;
  request.producerId = producer.id;
  request.producerEpoch = producer.epoch;
  request.committed = commit;
  return client_.call(request, version);
}

void Transactions::completeTransaction(ProducerIdentity& producer, bool commit, std::int16_t version) {
  const auto response = endTxn(producer, commit, version);
  ASSERT_EQ(response.errorCode, ErrorCode::None);
  if (version >= kEndTxnV2) producer = {producer.name, response.producerId, response.producerEpoch};
  awaitState(producer, commit ? "CompleteCommit" : "CompleteAbort");
}

protocol::TxnOffsetCommitRequest Transactions::txnOffsetCommitRequest(const ProducerIdentity& producer,
                                                                      std::int64_t offset) const {
  protocol::TxnOffsetCommitRequest request;
  request.transactionalId = producer.name;
  request.groupId = group_;
  request.producerId = producer.id;
  request.producerEpoch = producer.epoch;
  auto& topic = request.topics.emplace_back();
  topic.name = topic_;
  topic.topicId = topicId_;
  topic.partitions.emplace_back().committedOffset = offset;
  return request;
}

ErrorCode Transactions::txnOffsetCommit(const protocol::TxnOffsetCommitRequest& request, std::int16_t version) {
  return client_.call(request, version).topics.at(0).partitions.at(0).errorCode;
}

protocol::OffsetFetchResponse::OffsetFetchResponsePartition Transactions::fetchOffset(bool requireStable) {
  protocol::OffsetFetchRequest request;
  request.groupId = group_;
  request.requireStable = requireStable;
  auto& topic = request.topics.emplace().emplace_back();
  topic.name = topic_;
  topic.partitionIndexes = {0};
  return client_.call(request, /*version=*/7).topics.at(0).partitions.at(0);
}

Transactions::TransactionState Transactions::describeTransaction(const std::string& name) {
  protocol::DescribeTransactionsRequest request;
  request.transactionalIds = {name};
  return client_.call(request, /*version=*/0).transactionStates.at(0);
}

void Transactions::awaitState(const ProducerIdentity& producer, const std::string& expected) {
  std::string actual;
  EXPECT_TRUE(eventually([&] {
    actual = describeTransaction(producer.name).transactionState;
    return actual == expected;
  })) << "the state is "
      << actual << ", not " << expected;
}

protocol::DescribeProducersResponse::PartitionResponse Transactions::describeProducers(const std::string& topic,
                                                                                       std::int32_t partition) {
  protocol::DescribeProducersRequest request;
  request.topics.emplace_back().name = topic;
  request.topics[0].partitionIndexes = {partition};
  return client_.call(request, /*version=*/0).topics.at(0).partitions.at(0);
}

std::string Transactions::batchTypesAndEpochs() {
  std::string text;
  for (const auto& stored : batchesOf(fetch(fetchRequest(0)))) {
    auto reader = stored.records(1 << 20).value();
    record::RecordView first;
    EXPECT_TRUE(reader.next(first));
    if (!text.empty()) text += ' ';
    text += stored.header().isControl()
                ? record::controlRecordName(record::ControlRecordKey::parse(first.key.value()).value().type)
                : "data";
    text += '@' + std::to_string(stored.header().producerEpoch);
  }
  return text;
}

}  // namespace klamm::conformance
