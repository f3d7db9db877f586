#pragma once
// The transactional ids of one partition of __transaction_state.

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/logging.h"
#include "base/random.h"
#include "config/broker_config.h"
#include "coordinator/common/timer_queue.h"
#include "coordinator/transaction/transaction_records.h"
#include "work/age_calculator.h"

namespace klamm::broker::coordinator {

struct TransactionConfig {
  Millis maxTimeout{900'000};
  Millis timeoutCheckInterval{10'000};
  Millis idExpiration{604'800'000};
  Millis expirationCheckInterval{3'600'000};
  Millis commitTimeout{30'000};  ///< request.timeout.ms
  std::size_t loadChunkBytes = 5'242'880;
  std::size_t maxIds = 1'000'000;  ///< per shard; further ids get COORDINATOR_NOT_AVAILABLE
  std::int16_t featureLevel = 2;   ///< transaction.version; follows the metadata
  /// Returns an unused producer id, or nullopt while waiting for more ids from the controller.
  std::function<std::optional<std::int64_t>()> newProducerId = {};
  AgeCalculator ages = {};

  [[nodiscard]] static TransactionConfig from(const config::BrokerConfig& config);
};

/// The sender of a request.
struct TransactionCaller {
  std::string transactionalId = {};
  ProducerIdentity producer = {};
  bool isV2 = false;
};

struct TransactionResponse {
  ErrorCode error = ErrorCode::None;
  ProducerIdentity producer = {};  ///< the identity to use for the next transaction
  PartitionSet missing = {};       ///< partitions that failed verification
};
inline void setFailure(TransactionResponse& response, ErrorCode error) { response = {error}; }

struct TransactionList {
  ErrorCode error = ErrorCode::None;
  std::vector<TransactionRecord> transactions = {};
};
inline void setFailure(TransactionList& list, ErrorCode error) { list = {error}; }

/// The markers that end one transaction.
struct PreparedTransaction {
  std::string transactionalId = {};
  Transaction transaction = {};
};

/// A transaction is decided once its Prepare record commits. Only then does the coordinator respond to the producer and
/// send the markers. A coordinator that loads a Prepare record resends the markers.
///
///     EndTxn -> PrepareCommit -> committed -> response, PreparedTransaction -> onMarkersWritten -> CompleteCommit
///
/// Only replay() changes a transaction. Threading: the loop that owns the partition. Pure: no clock, no I/O.
class TransactionShard {
 public:
  using Config = TransactionConfig;
  using ShardResult = CoordinatorResult<TransactionRecord, PreparedTransaction>;
  using Filter = std::function<bool(const Transaction&)>;
  static constexpr std::string_view kTopic = "__transaction_state";
  static constexpr std::string_view kContents = "transactional ids";
  static constexpr auto decode = &deserializeTransaction;

  TransactionShard(const TransactionConfig& config, Random&, Log log) : config_(config), log_(std::move(log)) {}

  // Each request adds its records to `result` and returns the response to send once they are committed.

  /// Fences all earlier producers with this id. The caller's identity is optional (KIP-360). If a transaction is open,
  /// aborts it and returns CONCURRENT_TRANSACTIONS.
  [[nodiscard]] TransactionResponse initProducer(const TransactionCaller& caller, std::int32_t timeoutMs, Moment now,
                                                 ShardResult& result);
  [[nodiscard]] TransactionResponse addPartitions(const TransactionCaller& caller, const PartitionSet& partitions,
                                                  Moment now, ShardResult& result);
  [[nodiscard]] TransactionResponse verifyPartitions(const TransactionCaller& caller,
                                                     const PartitionSet& partitions) const;
  [[nodiscard]] TransactionResponse endTransaction(const TransactionCaller& caller, bool isCommit, Moment now,
                                                   ShardResult& result);
  /// Lists one page of transactions, without their partitions, starting at `from`. Sets `from` to the next id, or
  /// clears it at the end.
  [[nodiscard]] TransactionList list(const Filter& filter, std::string& from) const;
  [[nodiscard]] const Transaction* find(const std::string& id) const;

  [[nodiscard]] ShardResult onMarkersWritten(const std::string& id, Moment now);
  /// Sets all timers again after a jump in time. Those that have run out are due at once. Adds their transactions to
  /// `ending`, and also the prepared ones.
  void resetTimers(Moment now, std::vector<TransactionRecord>& ending);

  // Called by ShardRuntime; see GroupShard.
  [[nodiscard]] std::optional<ShardResult> onTimer(Moment now);
  [[nodiscard]] std::optional<TimePoint> nextDeadline() const { return timers_.next(); }
  void replay(const TransactionRecord& record, std::int64_t producerId = -1);
  void replayMarker(std::int64_t, bool) {}  ///< this topic takes no part in transactions
  [[nodiscard]] bool onLoaded(Moment now, ShardResult& result);
  [[nodiscard]] ShardResult unload(ErrorCode error);
  [[nodiscard]] std::size_t size() const noexcept { return transactions_.size(); }

 private:
  [[nodiscard]] ErrorCode checkWriter(const TransactionCaller& caller) const;
  /// Gives the caller the next epoch, or a new producer id after the last one. A retry gets the same epoch again.
  [[nodiscard]] TransactionResponse bumpEpoch(const TransactionCaller& caller, Transaction next, Moment now,
                                              ShardResult& result);
  /// Stores the decision and requests the markers.
  [[nodiscard]] TransactionResponse prepare(const std::string& id, Transaction next, bool isCommit, Moment now,
                                            ShardResult& result);
  /// Aborts with a new epoch, so that the producer cannot continue the transaction.
  [[nodiscard]] ErrorCode fence(const std::string& id, Transaction next, Moment now, ShardResult& result);
  void store(const std::string& id, Transaction next, TransactionState state, Moment now, ShardResult& result);
  /// Returns the time until an open transaction times out, or an idle id expires.
  [[nodiscard]] Millis timeLeft(const Transaction& transaction, Moment now) const;
  void schedule(const std::string& id, const Transaction& transaction, Moment now);

  const TransactionConfig& config_;
  Log log_;
  std::map<std::string, Transaction> transactions_;
  TimerQueue timers_;  ///< a prepared transaction gets a timer only after its markers are written
  std::string loadCursor_;
};

}  // namespace klamm::broker::coordinator
