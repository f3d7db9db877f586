#pragma once
// Connects TransactionCore to the application's threads, the accumulator and the network.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "base/result.h"
#include "client/logging/stall_log.h"
#include "client/metadata/coordinator_finder.h"
#include "producer/accumulator/record_accumulator.h"
#include "producer/transaction/transaction_core.h"

namespace klamm::producer {

/// Runs a TransactionCore. It makes the accumulator refuse records outside transactions, so send() needs no check of
/// its own.
///
/// Threading: any thread. The sender and the queues may hold their locks when they call permit(), addPartition(),
/// lastFailure(), onProduced(), onRecordFailed() and onNewCluster(). Only one thread at a time may call drive().
class TransactionDriver {
 public:
  /// `driveSender` must lead to a call of drive(). It runs with no locks held.
  TransactionDriver(RecordAccumulator& accumulator, client::NetworkClient& network,
                    client::CoordinatorFinder& coordinators, const Clock& clock, Random& random,
                    std::function<void()> driveSender, Log log = {});

  /// Makes a call and blocks for up to max.block.ms, or until the caller is interrupted.
  [[nodiscard]] Status call(TransactionCall call, std::shared_ptr<const GroupOffsets> offsets = {},
                            const detail::Interruptible* caller = nullptr);
  /// Lets a commit finish or aborts the transaction, until `deadline`. After that, all calls fail with Closed.
  void close(TimePoint deadline);

  // The parts of call() and close(), for callers that must not block. They drive the sender after the first part.
  /// Returns the result if it is known at once. Otherwise endCall() must follow.
  [[nodiscard]] std::optional<Status> beginCall(TransactionCall call, std::shared_ptr<const GroupOffsets> offsets);
  [[nodiscard]] bool hasResult() const;
  /// Returns the result, or if there is none yet, a timeout or Wakeup.
  [[nodiscard]] Status endCall(TransactionCall call, bool wasInterrupted = false);
  void beginClose();
  [[nodiscard]] bool inTransaction() const;
  [[nodiscard]] bool isCommitting() const KLAMM_EXCLUDES(mutex_);

  /// Sends the next request, if any. Returns when to call it again.
  [[nodiscard]] TimePoint drive();

  // See TransactionCore.
  [[nodiscard]] Error sendError() const;
  [[nodiscard]] Error dropError() const;
  [[nodiscard]] Error lastFailure() const;
  [[nodiscard]] SendPermit permit();
  void onProduced(TimePoint sentAt);
  [[nodiscard]] bool addPartition(TopicPartition partition);
  /// Returns true if the producer is no longer usable.
  bool onRecordFailed(const Error& error, bool leavesGap);
  /// Keeps the transaction with this number from committing without a record that entered no batch. Returns the error
  /// for the record's callback, or nullopt if that transaction has ended.
  [[nodiscard]] std::optional<Error> onSendFailed(const Error& error, unsigned transaction);
  void onNewCluster();
  void failPermanently(const Error& error);

 private:
  using Request = std::shared_ptr<const TransactionRequest>;

  void send(const Request& request, std::uint64_t attempt);
  void onResponse(std::uint64_t attempt, const TransactionResponse& response);
  void logState() noexcept KLAMM_REQUIRES(mutex_);
  /// Passes a change in the core on to the accumulator and the blocked threads.
  void publish() noexcept KLAMM_REQUIRES(mutex_);

  RecordAccumulator& accumulator_;
  const ProducerSettings& settings_;
  client::NetworkClient& network_;
  client::CoordinatorFinder& coordinators_;
  const Clock& clock_;
  const std::function<void()> driveSender_;
  const Log log_;
  const std::string name_ = "transactional id '" + settings_.transactionalId.value_or("") + "'";
  client::StallLog stalls_{log_, {.activity = "continue with", .advice = "each call waits up to max.block.ms"}};

  mutable Mutex mutex_;
  CondVar changed_;
  TransactionCore core_ KLAMM_GUARDED_BY(mutex_);
  std::uint64_t attempt_ KLAMM_GUARDED_BY(mutex_) = 0;  ///< numbers the attempts, so that each gets one response
  TransactionState loggedState_ KLAMM_GUARDED_BY(mutex_) = TransactionState::Uninitialized;
  bool inCall_ KLAMM_GUARDED_BY(mutex_) = false;
  std::optional<RecordAccumulator::LingerSuspension> noLinger_
      KLAMM_GUARDED_BY(mutex_);  ///< during a commit or an abort
};

}  // namespace klamm::producer
