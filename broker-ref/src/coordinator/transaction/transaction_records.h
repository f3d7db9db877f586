#pragma once
// The state of a transactional id, and its record in __transaction_state. Kafka's tools can decode the records.

#include <klamm/record.h>

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "base/result.h"
#include "base/state_table.h"
#include "coordinator/common/coordinator_result.h"

namespace klamm::broker::coordinator {

/// The numeric values are stored on disk.
enum class TransactionState : std::int8_t {
  Empty,
  Ongoing,
  PrepareCommit,
  PrepareAbort,
  CompleteCommit,
  CompleteAbort
};
inline constexpr std::size_t kTransactionStateCount = 6;

///     Empty, CompleteCommit, CompleteAbort -> Ongoing           the first partition is added
///     Ongoing                              -> PrepareCommit     EndTxn
///     Ongoing                              -> PrepareAbort      EndTxn, a timeout, or a new producer with this id
///     Empty, CompleteCommit, CompleteAbort -> PrepareAbort      a v2 producer aborts without partitions
///     PrepareCommit                        -> CompleteCommit    all markers are written
///     PrepareAbort                         -> CompleteAbort     all markers are written
///     CompleteCommit, CompleteAbort        -> Empty             InitProducerId
inline constexpr auto kTransactionStates = [] {
  using S = TransactionState;
  return StateTable<S, kTransactionStateCount>(
      "Transaction", {{S::Empty, "Empty", {S::Ongoing, S::PrepareAbort}},
                      {S::Ongoing, "Ongoing", {S::PrepareCommit, S::PrepareAbort}},
                      {S::PrepareCommit, "PrepareCommit", {S::CompleteCommit}},
                      {S::PrepareAbort, "PrepareAbort", {S::CompleteAbort}},
                      {S::CompleteCommit, "CompleteCommit", {S::Empty, S::Ongoing, S::PrepareAbort}},
                      {S::CompleteAbort, "CompleteAbort", {S::Empty, S::Ongoing, S::PrepareAbort}}});
}();

/// The highest epoch that a producer gets. The next epoch is reserved for the marker that ends its last transaction.
inline constexpr std::int16_t kLastProducerEpoch = INT16_MAX - 1;

struct ProducerIdentity {
  std::int64_t id = -1;
  std::int16_t epoch = -1;
  friend bool operator==(const ProducerIdentity&, const ProducerIdentity&) = default;
};

using PartitionSet = std::set<TopicPartition>;

/// Threading: value type.
struct Transaction {
  ProducerIdentity producer = {};
  std::int64_t previousProducerId = -1;  ///< the earlier id, which ran out of epochs
  std::int64_t nextProducerId = -1;      ///< the id to use once the markers are written
  std::int16_t previousEpoch = -1;       ///< identifies a repeated InitProducerId; Kafka's record has no field for it
  std::int32_t timeoutMs = 0;
  TransactionState state = TransactionState::Empty;
  PartitionSet partitions = {};
  std::int64_t startMillis = -1;
  std::int64_t updateMillis = -1;
  bool isV2 = false;         ///< each transaction ends with a new epoch (KIP-890)
  bool isTakenOver = false;  ///< a new producer forced the abort, so the old one must not recover; not persisted

  [[nodiscard]] bool isPrepared() const noexcept {
    return state == TransactionState::PrepareCommit || state == TransactionState::PrepareAbort;
  }
  [[nodiscard]] bool isComplete() const noexcept {
    return state == TransactionState::CompleteCommit || state == TransactionState::CompleteAbort;
  }
  [[nodiscard]] bool isCommit() const noexcept {
    return state == TransactionState::PrepareCommit || state == TransactionState::CompleteCommit;
  }
  /// Returns the identity for the next transaction.
  [[nodiscard]] ProducerIdentity successor() const noexcept {
    return nextProducerId < 0 ? producer : ProducerIdentity{nextProducerId, 0};
  }
  friend bool operator==(const Transaction&, const Transaction&) = default;
};

/// An absent value is a tombstone.
struct TransactionRecord {
  std::string transactionalId = {};
  std::optional<Transaction> value = {};
  std::int16_t version = 1;  ///< 0 while the feature transaction.version is 0
};

[[nodiscard]] Result<EncodedRecord> serialize(const TransactionRecord& record);
/// Returns a lower bound on the record's size.
[[nodiscard]] std::size_t minimumBytes(const TransactionRecord& record) noexcept;
/// Returns nullopt for an unknown record type.
[[nodiscard]] Result<std::optional<TransactionRecord>> deserializeTransaction(const Buffer& key,
                                                                              const std::optional<Buffer>& value);

}  // namespace klamm::broker::coordinator
