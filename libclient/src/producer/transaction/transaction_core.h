#pragma once
// The rules of a transactional producer, without threads, sockets or a clock.

#include <klamm/detail/consumer_backend.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "base/clock.h"
#include "base/random.h"
#include "base/result.h"
#include "base/state_table.h"
#include "producer/accumulator/batch.h"
#include "producer/settings.h"
#include "producer/transaction/marker_pause.h"

namespace klamm::producer {

enum class TransactionState : std::uint8_t {
  Uninitialized,
  Initializing,
  Ready,
  Open,
  Committing,
  Aborting,
  Abortable,
  Fatal
};

///     Uninitialized        -> Initializing    initTransactions()
///     Initializing         -> Ready           the coordinator assigns a producer id
///     Initializing         -> Uninitialized   the login or permission is refused; the call may be repeated
///     Ready                -> Open            beginTransaction()
///     Open                 -> Committing      commitTransaction()
///     Open, Committing     -> Abortable       a record or a request fails
///     Open, Abortable      -> Aborting        abortTransaction() or close()
///     Committing, Aborting -> Ready           the coordinator confirms, or the transaction was empty
///     Uninitialized, Initializing, Ready, Open, Committing, Aborting, Abortable -> Fatal   e.g. fenced or closed
inline constexpr auto kTransactionStates = [] {
  using S = TransactionState;
  return StateTable<S, 8>("Transaction", {{S::Uninitialized, "Uninitialized", {S::Initializing, S::Fatal}},
                                          {S::Initializing, "Initializing", {S::Ready, S::Uninitialized, S::Fatal}},
                                          {S::Ready, "Ready", {S::Open, S::Fatal}},
                                          {S::Open, "Open", {S::Committing, S::Aborting, S::Abortable, S::Fatal}},
                                          {S::Committing, "Committing", {S::Ready, S::Abortable, S::Fatal}},
                                          {S::Aborting, "Aborting", {S::Ready, S::Fatal}},
                                          {S::Abortable, "Abortable", {S::Aborting, S::Fatal}},
                                          {S::Fatal, "Fatal", {}}});
}();

/// Returns true if the producer lacks the permission for its producer id or its transactional id.
[[nodiscard]] bool isUnauthorized(const Error& error) noexcept;

/// The first backoff after CONCURRENT_TRANSACTIONS. The previous transaction's markers take about this long to write.
inline constexpr Duration kMarkerBackoff = std::chrono::microseconds(500);

enum class TransactionCall : std::uint8_t { Init, Begin, SendOffsets, Commit, Abort };

/// Returns the words for a call in messages, such as "commit the transaction".
[[nodiscard]] std::string_view nameOf(TransactionCall call) noexcept;

/// The arguments of sendOffsetsToTransaction(). Threading: immutable.
struct GroupOffsets {
  OffsetMap offsets = {};
  ConsumerGroupMetadata group = {};
};

/// A request to a coordinator. Threading: value type.
struct TransactionRequest {
  enum class Kind : std::uint8_t { Features, InitProducerId, AddPartitions, AddOffsets, CommitOffsets, Commit, Abort };
  Kind kind = Kind::Features;
  ProducerIdentity identity = {};
  bool v2 = false;
  std::set<TopicPartition> partitions = {};          ///< for AddPartitions
  std::shared_ptr<const GroupOffsets> offsets = {};  ///< for AddOffsets and CommitOffsets
};

/// A coordinator's response, or the reason why there is none. Threading: value type.
struct TransactionResponse {
  Error error = {};
  ProducerIdentity identity = {};  ///< for InitProducerId, and in v2 for Commit and Abort
  bool v2 = false;                 ///< for Features: transaction.version is 2 or more
  bool canBumpEpoch = false;       ///< for Features: the coordinator implements KIP-360
};

/// Tells the sender what to do with queued batches. Valid until all of those batches have completed. Threading: value
/// type.
struct SendPermit {
  Error dropWith = {};             ///< if set, fail the batches with this error
  ProducerIdentity identity = {};  ///< if invalid, wait; if valid beside `dropWith`, finish the batches that were sent
  bool v2 = false;
  std::uint64_t transaction = 0;  ///< counts from 1
};

/// Decides which calls are legal, which request to send next, and when batches may be sent.
///
///     v1:  AddPartitions, Produce ... AddOffsets, CommitOffsets ... Commit      the epoch stays
///     v2:                 Produce ...             CommitOffsets ... Commit      the response has the next epoch
///
/// One request is in flight at a time, and it is retried unchanged. Between transactions, the core checks the cluster's
/// features every few minutes. It bumps the epoch when it upgrades to v2. It also does so after a v1 transaction that
/// left a gap in the sequences or a request that may still arrive. The next transaction can begin meanwhile, but its
/// batches wait.
///
/// Source of the rules: KIP-98, 360, 447, 588, 654 and 890, and Kafka's TransactionManager.
/// Threading: not synchronized.
class TransactionCore {
 public:
  TransactionCore(const ProducerSettings& settings, Random& random) : settings_(settings), random_(random) {}

  [[nodiscard]] TransactionState state() const noexcept { return state_; }

  /// Starts a call, or resumes it if its result was never taken. Returns an error if the call is refused.
  [[nodiscard]] Status call(TransactionCall call, std::shared_ptr<const GroupOffsets> offsets = {});
  [[nodiscard]] bool hasResult() const noexcept { return result_.has_value(); }
  /// Ends the current call. Requires hasResult().
  [[nodiscard]] Status takeResult() noexcept;
  /// Returns the error for a call that ran out of time.
  [[nodiscard]] Error timeoutError(TransactionCall call) const;
  /// Returns why the state is Abortable or Fatal.
  [[nodiscard]] const Error& error() const noexcept { return error_; }
  /// Returns why send() is not allowed.
  [[nodiscard]] Error sendError() const;
  /// Returns why the current request to the coordinator is being retried, if it is.
  [[nodiscard]] const Error& lastFailure() const noexcept { return attempt_.lastFailure; }

  /// Returns the error for records that will never be sent, if the transaction cannot commit.
  [[nodiscard]] Error dropError() const;
  /// Call this only while batches are queued.
  [[nodiscard]] SendPermit permit(TimePoint now);
  /// Returns when to ask again if permit() has made batches wait for a MarkerPause since the last call. Otherwise
  /// returns TimePoint::max().
  [[nodiscard]] TimePoint takePermitRetry() noexcept { return std::exchange(permitRetryAt_, TimePoint::max()); }
  void onProduced(TimePoint sentAt, TimePoint now) noexcept { pause_.onProduced(sentAt, now); }
  /// Returns true if the partition is part of this v1 transaction. Otherwise schedules a request to add it.
  [[nodiscard]] bool addPartition(TopicPartition partition);
  /// Handles the permanent failure of a record. `leavesGap` is true if it had a sequence.
  void onRecordFailed(const Error& error, bool leavesGap);
  /// Ends a producer that has its id from the former cluster.
  void onNewCluster();

  /// Returns the request to send now, or null. `flushed` is true if the callbacks of all records have run.
  [[nodiscard]] std::shared_ptr<const TransactionRequest> poll(TimePoint now, bool flushed);
  /// Returns the time of the next retry, or TimePoint::max().
  [[nodiscard]] TimePoint nextPoll() const noexcept;
  void onResponse(const TransactionResponse& response, TimePoint now);

  /// Makes poll() abort the transaction unless it commits.
  void beginClose() noexcept { closing_ = true; }
  [[nodiscard]] bool inTransaction() const noexcept;
  /// Fails the current call and all later ones with a fatal error.
  void failPermanently(const Error& error);

 private:
  using Kind = TransactionRequest::Kind;
  /// The current request and its retries.
  struct Attempt {
    std::shared_ptr<const TransactionRequest> request = {};
    TimePoint startedAt = {};
    TimePoint retryAt = {};
    bool inFlight = false;
    std::uint32_t failures = 0;
    Error lastFailure = {};
  };
  /// State that ends with the transaction.
  struct Transaction {
    bool started = false;         ///< the coordinator may know about it
    bool addUncertain = false;    ///< a request that would have started it failed, but may have taken effect
    bool needsEpochBump = false;  ///< it left a sequence gap, or a request that may still arrive
    std::set<TopicPartition> partitions = {};
    std::set<TopicPartition> partitionsToAdd = {};
    std::set<std::string> groups = {};
  };

  [[nodiscard]] Status checkCall(TransactionCall call) const;
  [[nodiscard]] std::optional<Kind> nextRequest(bool flushed) const;
  /// Returns a retriable error for a refusal that the current request waits out, and any other error as it is.
  [[nodiscard]] Error retriableIfTransient(const Error& error);
  void onSuccess(const TransactionRequest& request, const TransactionResponse& response, TimePoint now);
  void onFailure(Kind kind, const Error& error);
  void requireAbort(const Error& cause);
  void endTransaction(TimePoint now);
  void finishCall(Error result) noexcept;

  const ProducerSettings& settings_;
  Random& random_;
  TransactionState state_ = TransactionState::Uninitialized;
  Error error_;  ///< the reason for Abortable or Fatal
  bool closing_ = false;

  std::optional<TransactionCall> call_;  ///< set until the application takes the result
  std::shared_ptr<const GroupOffsets> offsets_;
  std::optional<Error> result_;

  ProducerIdentity identity_;
  bool v2_ = false;
  bool canBumpEpoch_ = false;
  bool needsFeatures_ = true;
  bool needsEpoch_ = true;
  TimePoint featuresReadAt_;

  std::uint64_t number_ = 1;
  Transaction transaction_;
  Attempt attempt_;
  MarkerPause pause_;
  TimePoint permitRetryAt_ = TimePoint::max();
};

}  // namespace klamm::producer
