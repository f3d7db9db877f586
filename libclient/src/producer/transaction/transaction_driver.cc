// Runs TransactionCore under a lock: blocks the application's threads in their calls, finds the coordinators and sends
// the core's requests. Java does this in Sender and TransactionManager. Any thread may run this code. drive() runs on
// the thread that currently drives the sender, and responses arrive on the I/O thread.
//
// Invariants:
// - publish() follows each change of the core's state, so the accumulator accepts records only in state Open.
// - The core gets exactly one response for each *attempt*, which is one sending of a request.
// - Only one call of the application runs at a time.
// - The lock is not held while a request is sent or the sender is driven, because both may call back.

#include "producer/transaction/transaction_driver.h"

#include <algorithm>
#include <new>
#include <utility>

#include "base/check.h"
#include "base/format.h"
#include "base/health_board.h"
#include "base/interruptible_wait.h"
#include "client/errors/reaction.h"
#include "producer/transaction/transaction_requests.h"

namespace klamm::producer {

TransactionDriver::TransactionDriver(RecordAccumulator& accumulator, client::NetworkClient& network,
                                     client::CoordinatorFinder& coordinators, const Clock& clock, Random& random,
                                     std::function<void()> driveSender, Log log)
    : accumulator_(accumulator),
      settings_(accumulator.settings()),
      network_(network),
      coordinators_(coordinators),
      clock_(clock),
      driveSender_(std::move(driveSender)),
      log_(std::move(log)),
      core_(settings_, random) {
  accumulator_.setTransactionOpen(false);
}

void TransactionDriver::logState() noexcept {
  const TransactionState state = core_.state();
  const TransactionState before = std::exchange(loggedState_, state);
  if (before == state) return;
  log_.debug("{}: {} -> {}", name_, kTransactionStates.name(before), kTransactionStates.name(state));

  const Error& error = core_.error();
  const std::string_view cause =
      error.context().empty() ? errorSentence(error.code()) : std::string_view(error.context());
  if (state == TransactionState::Abortable) log_.info("{}: {}", name_, cause);
  // Every close() ends in Fatal, which deserves no warning.
  if (state != TransactionState::Fatal || error.code() == ErrorCode::Closed) return;
  const bool isFenced = error.code() == ErrorCode::ProducerFenced || error.code() == ErrorCode::InvalidProducerEpoch;
  std::string problem;
  try {
    problem =
        formatted("the transactional producer has failed: {} ({}){}", cause, errorName(error.code()),
                  isFenced ? "; another producer has its transactional.id, or transaction.timeout.ms has passed" : "");
    log_.warn("{}", problem);
  } catch (const std::bad_alloc&) {  // the producer is unhealthy even without a text
  }
  reportEnd(log_, problem);
}

void TransactionDriver::publish() noexcept {
  logState();
  accumulator_.setTransactionOpen(core_.state() == TransactionState::Open);
  // call() waits for the result, and close() for the end of the transaction.
  if (core_.hasResult() || !core_.inTransaction()) changed_.notifyAll();
}

Status TransactionDriver::call(TransactionCall call, std::shared_ptr<const GroupOffsets> offsets,
                               const detail::Interruptible* caller) {
  if (std::optional<Status> result = beginCall(call, std::move(offsets))) return *std::move(result);

  const TimePoint deadline = clock_.now() + settings_.maxBlock;
  driveSender_();
  // With max.block.ms=0, the call must not sleep at all.
  if (deadline > clock_.now()) {
    const MutexLock lock(mutex_);
    waitUnlessInterrupted(changed_, mutex_, deadline, caller,
                          [this]() KLAMM_REQUIRES(mutex_) { return core_.hasResult(); });
  }
  return endCall(call, isInterrupted(caller));
}

std::optional<Status> TransactionDriver::beginCall(TransactionCall call, std::shared_ptr<const GroupOffsets> offsets) {
  // Without offsets there is nothing to send. As in Java, that succeeds in any state.
  if (offsets != nullptr && offsets->offsets.empty()) return Status();

  const MutexLock lock(mutex_);
  // The core would take a second thread's call for a repetition, and only one of the two would get the result.
  if (inCall_)
    return fail(ErrorCode::IllegalState, formatted("cannot {}: another transaction call is running", nameOf(call)));
  KLAMM_TRY(core_.call(call, std::move(offsets)));
  publish();
  if (core_.hasResult()) return core_.takeResult();

  inCall_ = true;
  // EndTxn waits for all batches, and no record can join them any more, so lingering would only delay it.
  if (call == TransactionCall::Commit || call == TransactionCall::Abort) noLinger_.emplace(accumulator_);
  return std::nullopt;
}

bool TransactionDriver::hasResult() const {
  const MutexLock lock(mutex_);
  return core_.hasResult();
}

Status TransactionDriver::endCall(TransactionCall call, bool wasInterrupted) {
  const MutexLock lock(mutex_);
  KLAMM_CHECK(inCall_);
  inCall_ = false;
  noLinger_.reset();
  if (core_.hasResult()) return core_.takeResult();
  return fail(wasInterrupted ? detail::stoppedError() : core_.timeoutError(call));
}

void TransactionDriver::beginClose() {
  const MutexLock lock(mutex_);
  core_.beginClose();
}

bool TransactionDriver::inTransaction() const {
  const MutexLock lock(mutex_);
  return core_.inTransaction();
}

bool TransactionDriver::isCommitting() const {
  const MutexLock lock(mutex_);
  return core_.state() == TransactionState::Committing;
}

void TransactionDriver::close(TimePoint deadline) {
  beginClose();
  // With no time left, send no abort. The coordinator aborts by itself after transaction.timeout.ms.
  const bool hasTime = deadline > clock_.now();
  if (hasTime) driveSender_();

  const MutexLock lock(mutex_);
  if (hasTime) changed_.waitUntil(mutex_, deadline, [this]() KLAMM_REQUIRES(mutex_) { return !core_.inTransaction(); });
  core_.failPermanently(ErrorCode::Closed);
  publish();
}

TimePoint TransactionDriver::drive() {
  Request request;
  std::uint64_t attempt = 0;
  TimePoint permitRetry;
  {
    const MutexLock lock(mutex_);
    const TimePoint now = clock_.now();
    request = core_.poll(now, accumulator_.outstanding().empty());
    publish();
    permitRetry = core_.takePermitRetry();
    // Nothing else would wake the sender for a retry, or for batches that wait for the last transaction's markers.
    if (request == nullptr) return std::min(permitRetry, core_.nextPoll());
    attempt = attempt_;
  }

  try {
    send(request, attempt);
  } catch (const std::bad_alloc&) {  // on the application's thread, the producer must remain usable
    // The core would otherwise wait forever for the response.
    onResponse(attempt, {.error = ErrorCode::NetworkException});
    throw;
  }
  return permitRetry;
}

void TransactionDriver::send(const Request& request, std::uint64_t attempt) {
  // TxnOffsetCommit goes to the group's coordinator, and all other requests to the transaction's.
  const bool toGroup = request->kind == TransactionRequest::Kind::CommitOffsets;
  const auto type = toGroup ? client::CoordinatorType::Group : client::CoordinatorType::Transaction;
  // The callbacks hold `request`, which keeps the key alive.
  const std::string_view key = toGroup ? request->offsets->group.groupId : *settings_.transactionalId;

  const auto sendTo = [this, request, attempt, type, key](Result<client::NodeId> found) {
    if (!found) {
      onResponse(attempt, {.error = found.error()});
      return;
    }
    const auto done = [this, request, attempt, type, key, node = *found](const TransactionResponse& response) {
      // Forget a coordinator that has moved or cannot be reached. All coordinator APIs use the same codes for that. A
      // broker that refuses the handshake or the login cannot report a move, so retries might stay there forever.
      if (client::reactionTo(protocol::ApiKey::OffsetCommit, response.error.code()) ==
              client::Reaction::FindCoordinator ||
          client::isAuthenticationFailure(response.error))
        coordinators_.markUnknown(type, key, node);
      onResponse(attempt, response);
    };
    sendTransactionRequest(network_, *found, settings_, *request, done);
  };

  if (const auto node = coordinators_.known(type, key)) {
    sendTo(*node);
    return;
  }
  // End the lookup before the call times out, so that the call's error can say why there is no coordinator.
  const Duration timeout =
      std::min(settings_.requestTimeout, std::max(settings_.maxBlock / 2, settings_.retryBackoffMax));
  coordinators_.find(type, key, clock_.now() + timeout, sendTo);
}

void TransactionDriver::onResponse(std::uint64_t attempt, const TransactionResponse& response) {
  {
    const MutexLock lock(mutex_);
    // If send() ran out of memory halfway, drive() has reported this attempt, and the network may report it again.
    if (attempt != attempt_) return;
    ++attempt_;
    const TimePoint now = clock_.now();
    core_.onResponse(response, now);

    // Warn about a request that keeps being retried. One that has failed permanently is no longer stalled, but has not
    // recovered either.
    const client::StallLog::Subject subject(name_);
    if (core_.lastFailure())
      stalls_.fail(subject, response.error, now);
    else if (response.error)
      stalls_.forget(subject);
    else
      stalls_.succeed(subject, now);
    publish();
  }
  driveSender_();
}

Error TransactionDriver::sendError() const {
  const MutexLock lock(mutex_);
  return core_.sendError();
}

Error TransactionDriver::dropError() const {
  const MutexLock lock(mutex_);
  return core_.dropError();
}

Error TransactionDriver::lastFailure() const {
  const MutexLock lock(mutex_);
  return core_.lastFailure();
}

SendPermit TransactionDriver::permit() {
  const MutexLock lock(mutex_);
  return core_.permit(clock_.now());
}

void TransactionDriver::onProduced(TimePoint sentAt) {
  const MutexLock lock(mutex_);
  core_.onProduced(sentAt, clock_.now());
}

bool TransactionDriver::addPartition(TopicPartition partition) {
  const MutexLock lock(mutex_);
  return core_.addPartition(std::move(partition));
}

bool TransactionDriver::onRecordFailed(const Error& error, bool leavesGap) {
  const MutexLock lock(mutex_);
  core_.onRecordFailed(error, leavesGap);
  publish();
  return core_.state() == TransactionState::Fatal;
}

std::optional<Error> TransactionDriver::onSendFailed(const Error& error, unsigned transaction) {
  const MutexLock lock(mutex_);
  // The number changes only under this lock. Checked earlier, the failure could make the next transaction abort.
  if (accumulator_.transactionNumber() != transaction) return std::nullopt;
  // Closed is fatal, and after a fatal error close() could no longer abort the transaction.
  if (error.code() == ErrorCode::Closed) return error;

  core_.onRecordFailed(error, /*leavesGap=*/false);
  publish();
  return core_.state() == TransactionState::Fatal ? error.asFatal() : error;
}

void TransactionDriver::onNewCluster() {
  const MutexLock lock(mutex_);
  core_.onNewCluster();
  publish();
}

void TransactionDriver::failPermanently(const Error& error) {
  const MutexLock lock(mutex_);
  core_.failPermanently(error);
  publish();
}

}  // namespace klamm::producer
