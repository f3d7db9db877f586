#pragma once
// Fixture for the transaction tests: a transactional id and a producer that sends raw requests.
//
// "V1" is the original protocol, in which the client adds each partition. In "V2" (KIP-890) the broker adds partitions
// and every transaction ends with a new epoch. The request version selects the protocol.

#include <string>
#include <vector>

#include "conformance/api/groups.h"
#include "protocol/22_init_producer_id.h"
#include "protocol/24_add_partitions_to_txn.h"
#include "protocol/25_add_offsets_to_txn.h"
#include "protocol/26_end_txn.h"
#include "protocol/27_write_txn_markers.h"
#include "protocol/28_txn_offset_commit.h"
#include "protocol/61_describe_producers.h"
#include "protocol/65_describe_transactions.h"

namespace klamm::conformance {

inline constexpr std::int16_t kProduceV1 = 11;
inline constexpr std::int16_t kProduceV2 = 12;
inline constexpr std::int16_t kEndTxnV1 = 4;
inline constexpr std::int16_t kEndTxnV2 = 5;
inline constexpr bool kCommit = true;
inline constexpr bool kAbort = false;

/// A producer id and epoch, and the transactional id that they belong to.
struct ProducerIdentity {
  std::string name = {};
  std::int64_t id = -1;
  std::int16_t epoch = -1;

  [[nodiscard]] ProducerIdentity withEpoch(int other) const { return {name, id, static_cast<std::int16_t>(other)}; }
  [[nodiscard]] ProducerIdentity withWrongId() const { return {name, id + 1'000'000, epoch}; }
  [[nodiscard]] ProducerIdentity withName(std::string other) const { return {std::move(other), id, epoch}; }
};

/// Each test starts with an initialized producer at epoch 0.
class Transactions : public Groups {
 protected:
  using TransactionState = protocol::DescribeTransactionsResponse::TransactionState;

  ProducerIdentity newProducer(std::int32_t timeoutMs = 60'000);
  /// Sends InitProducerId. An identity with only a name stands for a new instance of the producer.
  protocol::InitProducerIdResponse initProducerId(const ProducerIdentity& producer, std::int16_t version = 5,
                                                  std::int32_t timeoutMs = 60'000);
  /// Returns the error of each partition, ordered by partition.
  std::vector<ErrorCode> addPartitions(const ProducerIdentity& producer, std::vector<std::int32_t> partitions,
                                       std::int16_t version = 3, bool verifyOnly = false);
  ErrorCode addPartition(const ProducerIdentity& producer, std::int16_t version = 3);
  ErrorCode addOffsets(const ProducerIdentity& producer, std::int16_t version = 4);
  protocol::ProduceRequest transactionalProduceRequest(const ProducerIdentity& producer, std::int32_t sequence) const;
  /// Writes one transactional record to partition 0.
  ErrorCode produceTransactional(const ProducerIdentity& producer, std::int32_t sequence = 0,
                                 std::int16_t version = kProduceV2);
  protocol::EndTxnResponse endTxn(const ProducerIdentity& producer, bool commit, std::int16_t version = kEndTxnV2);
  /// Ends the transaction, waits for its markers and updates the producer's epoch.
  void completeTransaction(ProducerIdentity& producer, bool commit, std::int16_t version = kEndTxnV2);
  protocol::TxnOffsetCommitRequest txnOffsetCommitRequest(const ProducerIdentity& producer, std::int64_t offset) const;
  ErrorCode txnOffsetCommit(const protocol::TxnOffsetCommitRequest& request, std::int16_t version = 5);
  protocol::OffsetFetchResponse::OffsetFetchResponsePartition fetchOffset(bool requireStable);

  TransactionState describeTransaction(const std::string& name);
  std::string transactionState() { return describeTransaction(producer_.name).transactionState; }
  void awaitState(const ProducerIdentity& producer, const std::string& expected);
  protocol::DescribeProducersResponse::PartitionResponse describeProducers(const std::string& topic,
                                                                           std::int32_t partition = 0);
  /// Summarizes partition 0 as the type and producer epoch of each batch: "data@0 COMMIT@1".
  std::string batchTypesAndEpochs();
  std::int64_t lastStableOffset() {
    return listOffset(listOffsetsRequest(protocol::kLatestTimestamp, kReadCommitted)).offset;
  }

  ProducerIdentity producer_ = newProducer();
};

}  // namespace klamm::conformance
