// The state machine of a transactional producer, like Java's TransactionManager. Any thread runs it, under the lock of
// TransactionDriver.
//
// *v2* is the protocol of KIP-890 (transaction.version 2). The brokers add partitions and groups to the transaction by
// themselves, and each EndTxn bumps the epoch. In *v1*, the producer adds them with requests and keeps its epoch, so a
// delayed request can end up in the next transaction. A *call* is one of the application's, such as
// commitTransaction(). It goes on after max.block.ms, and stays current until the application repeats it and takes its
// result.
//
// Invariants:
// - At most one request is in flight, and a retry is identical to the first attempt.
// - EndTxn is sent only after every record of the transaction has had its callback.
// - A transaction does not commit after one of its records or requests has failed permanently.
// - A transaction that the coordinator may know about ends with an EndTxn, unless the producer fails or closes first.
// - After a fatal error nothing is sent, and every new call returns that error.

#include "producer/transaction/transaction_core.h"

#include <algorithm>
#include <utility>

#include "base/backoff.h"
#include "base/check.h"
#include "base/format.h"
#include "client/errors/cause.h"
#include "client/errors/reaction.h"
#include "protocol/field_versions.h"
#include "protocol/releases.h"

namespace klamm::producer {
namespace {

using State = TransactionState;
using Kind = TransactionRequest::Kind;

constexpr Duration kFeaturesMaxAge = std::chrono::minutes(5);

struct CallInfo {
  std::string_view name;
  State target;
};

/// In the order of TransactionCall.
constexpr CallInfo kCalls[] = {{"initialize transactions", State::Initializing},
                               {"begin a transaction", State::Open},
                               {"send offsets to the transaction", State::Open},
                               {"commit the transaction", State::Committing},
                               {"abort the transaction", State::Aborting}};

State targetOf(TransactionCall call) noexcept { return kCalls[static_cast<std::size_t>(call)].target; }

Error notAllowed(std::string_view call, std::string_view reason) {
  return {ErrorCode::IllegalState, formatted("cannot {}: {}", call, reason)};
}

std::string_view explain(State state) noexcept {
  switch (state) {
    case State::Uninitialized:
    case State::Initializing:
      return "transactions must be initialized first";
    case State::Ready:
      return "no transaction is open; begin one first";
    case State::Committing:
      return "the transaction is being committed";
    case State::Aborting:
      return "the transaction is being aborted";
    default:
      return "a transaction is already open; commit or abort it first";
  }
}

bool isOneOf(const Error& error, std::initializer_list<ErrorCode> codes) noexcept {
  return std::find(codes.begin(), codes.end(), error.code()) != codes.end();
}

bool extendsTransaction(Kind kind) noexcept {
  return kind == Kind::AddPartitions || kind == Kind::AddOffsets || kind == Kind::CommitOffsets;
}

/// Returns true if the producer can recover from a coordinator's error by aborting.
bool isAbortable(Kind kind, const Error& error, bool v2) noexcept {
  if (kind == Kind::Commit) {
    // INVALID_TXN_STATE means that the transaction timed out. In v2, an abort then returns the new epoch.
    // The other two codes ask for an abort in either protocol (KIP-890 and KIP-360).
    return isOneOf(error, {ErrorCode::TransactionAbortable, ErrorCode::UnknownProducerId}) ||
           (v2 && error.code() == ErrorCode::InvalidTxnState);
  }

  // Another abort cannot cure a failed abort, or a failed request between transactions.
  if (!extendsTransaction(kind)) return false;
  // FENCED_INSTANCE_ID is fatal for the consumer only.
  return !error.fatal() || error.code() == ErrorCode::FencedInstanceId;
}

}  // namespace

bool isUnauthorized(const Error& error) noexcept {
  return isOneOf(error, {ErrorCode::TransactionalIdAuthorizationFailed, ErrorCode::ClusterAuthorizationFailed});
}

std::string_view nameOf(TransactionCall call) noexcept { return kCalls[static_cast<std::size_t>(call)].name; }

Status TransactionCore::call(TransactionCall call, std::shared_ptr<const GroupOffsets> offsets) {
  // The application repeats a call that timed out. Resume it, since its request may have taken effect. Other offsets or
  // another group make it a new call, which must not take the result of the old one for its own.
  if (call_ == call) {
    if (offsets == nullptr ||
        (offsets->offsets == offsets_->offsets && offsets->group.groupId == offsets_->group.groupId))
      return {};
    if (!result_)
      return klamm::fail(notAllowed(nameOf(call), "an earlier call with other offsets timed out; repeat it or abort"));
  }

  // A finished SendOffsets need not be repeated before the next call. If it has failed, the state still says so.
  if (call_ == TransactionCall::SendOffsets && result_) static_cast<void>(takeResult());
  KLAMM_TRY(checkCall(call));

  kTransactionStates.move(state_, targetOf(call));
  call_ = call;
  offsets_ = std::move(offsets);
  result_.reset();
  // The coordinator hears of a transaction only with its first partition or group.
  if (call == TransactionCall::Begin) finishCall({});
  return {};
}

Status TransactionCore::checkCall(TransactionCall call) const {
  if (state_ == State::Fatal) return klamm::fail(error_);

  // After a timeout the application does not know the outcome, and a commit may have succeeded. So it must repeat that
  // call, as in Java. It may abort instead of repeating SendOffsets, which never succeeds for a deleted topic.
  const bool aborts = call == TransactionCall::Abort;
  if (call_ && !(aborts && call_ == TransactionCall::SendOffsets))
    return klamm::fail(
        notAllowed(nameOf(call), formatted("the call to {} timed out; repeat it first", nameOf(*call_))));
  if (state_ == State::Abortable && !aborts) return klamm::fail(error_);

  // SendOffsets needs an open transaction, and must not begin one. Every other call must change the state, so a second
  // beginTransaction() is an error.
  const bool stays = state_ == targetOf(call);
  if (call == TransactionCall::SendOffsets && stays) return {};
  if (call != TransactionCall::SendOffsets && !stays && kTransactionStates.allows(state_, targetOf(call))) return {};
  return klamm::fail(
      notAllowed(nameOf(call), call == TransactionCall::Init ? "they are already initialized" : explain(state_)));
}

void TransactionCore::finishCall(Error result) noexcept {
  // There is no call if a record fails between two calls. A later failure must not replace a result, such as that of a
  // successful commit, which the application has not taken yet.
  if (call_ && !result_) result_ = std::move(result);
}

Status TransactionCore::takeResult() noexcept {
  KLAMM_CHECK(call_ && result_);
  call_.reset();
  offsets_.reset();
  return toStatus(*std::exchange(result_, std::nullopt));
}

Error TransactionCore::timeoutError(TransactionCall call) const {
  std::string text = formatted("the call to {} timed out after {} ms (max.block.ms)", nameOf(call),
                               std::chrono::duration_cast<Millis>(settings_.maxBlock).count());
  // If no attempt has failed, say what the call is waiting for.
  if (!attempt_.lastFailure)
    text += attempt_.request ? ": the coordinator has not responded" : ": some records are not acknowledged yet";
  return client::timeoutAfter(attempt_.lastFailure, text + "; repeat the call");
}

Error TransactionCore::sendError() const {
  if (state_ == State::Fatal || state_ == State::Abortable) return error_;
  // In state Open, the send() has blocked while its own transaction ended and the next one began.
  return notAllowed("send", state_ == State::Open ? "another transaction began during the call" : explain(state_));
}

bool TransactionCore::inTransaction() const noexcept {
  return state_ == State::Open || state_ == State::Committing || state_ == State::Aborting ||
         state_ == State::Abortable;
}

Error TransactionCore::dropError() const {
  // These records can never be committed, so sending them would only delay the abort. An abort without a failure has
  // its own error code (KIP-654).
  if (state_ == State::Fatal || state_ == State::Abortable) return error_;
  return state_ == State::Aborting ? Error(kDroppedRecord, "the transaction was aborted") : Error();
}

SendPermit TransactionCore::permit(TimePoint now) {
  if (Error error = dropError()) {
    // In v1 an abort keeps the epoch. A delayed copy of a batch could arrive after it, and the next transaction would
    // commit that copy. So a batch that was sent is retried until it is stored, which makes the copy a duplicate. After
    // a fatal error there is no next transaction.
    const bool retries = !v2_ && state_ != State::Fatal;
    return {.dropWith = std::move(error), .identity = retries ? identity_ : ProducerIdentity(), .transaction = number_};
  }

  // The application may begin a transaction before its protocol and its epoch are known. Its batches must wait for
  // both.
  if (needsFeatures_ || needsEpoch_) return {};
  // A Produce that arrives before the last transaction's markers are written would wait longer at the broker.
  if (now < pause_.endsAt()) {
    permitRetryAt_ = pause_.endsAt();
    return {};
  }

  // In v2 the leader adds the partition, so from now on the coordinator may know the transaction.
  if (v2_) transaction_.started = true;
  return {.identity = identity_, .v2 = v2_, .transaction = number_};
}

bool TransactionCore::addPartition(TopicPartition partition) {
  if (transaction_.partitions.contains(partition)) return true;
  transaction_.partitionsToAdd.insert(std::move(partition));
  return false;
}

void TransactionCore::onRecordFailed(const Error& error, bool leavesGap) {
  // As in Java, an abort cures neither fencing nor a missing permission for the transactional id or the cluster. A
  // refused handshake or login may be temporary, so it fails only the transaction.
  if ((error.fatal() && !client::isAuthenticationFailure(error)) || isUnauthorized(error)) {
    failPermanently(error);
    return;
  }

  // The broker would reject the partition's later batches as out of order. Only a new epoch restarts the sequences, and
  // that needs KIP-360.
  if (leavesGap && !canBumpEpoch_) {
    const std::string releases = protocol::releasesWith(
        protocol::ApiKey::InitProducerId, protocol::versions::init_producer_id_request::kProducerEpoch.first);
    failPermanently({ErrorCode::UnsupportedVersion,
                     "recovery from a failed batch needs " + releases + "; the failure was " + client::causeOf(error)});
    return;
  }
  transaction_.needsEpochBump |= leavesGap;

  // Once the commit request is sent, a failure does not affect the transaction. It comes from a send() that was still
  // blocked at that point, so its record was never part of the transaction.
  if (attempt_.request == nullptr || attempt_.request->kind != Kind::Commit) requireAbort(error);
}

void TransactionCore::onNewCluster() {
  // A producer without an id has nothing to lose. Otherwise the new cluster may give the same id to another producer,
  // and then drop records as duplicates.
  if (!identity_.valid()) return;
  failPermanently({ErrorCode::InvalidProducerIdMapping,
                   "the cluster id has changed, and the new cluster does not know this producer; create a new one"});
}

void TransactionCore::requireAbort(const Error& cause) {
  // In any other state there is no transaction, or it cannot commit anyway. The first cause is kept.
  if (state_ != State::Open && state_ != State::Committing) return;

  // Do not report the cause's own code. The application could mistake an expired record for a call that timed out and
  // should be retried.
  // These four codes mean that the consumer has lost its place in the group, so its offsets were refused (KIP-447).
  const bool rebalanced = isOneOf(cause, {ErrorCode::UnknownMemberId, ErrorCode::IllegalGeneration,
                                          ErrorCode::StaleMemberEpoch, ErrorCode::GroupIdNotFound});
  if (rebalanced)
    error_ = client::errorCausedBy(
        cause, {ErrorCode::CommitFailed, "the group has rebalanced; abort the transaction and poll again"});
  else if (cause.code() == ErrorCode::TransactionAbortable)
    error_ = cause;
  else
    error_ = client::errorCausedBy(cause, ErrorCode::TransactionAbortable);
  error_ = error_.withDetails({.topics = cause.details().topics, .cause = cause.code()});

  finishCall(error_);
  kTransactionStates.move(state_, State::Abortable);
}

void TransactionCore::failPermanently(const Error& error) {
  if (state_ == State::Fatal) return;

  // The coordinator may have committed already. Closed would tell the application that the call had no effect.
  if (state_ == State::Committing && error.code() == ErrorCode::Closed)
    finishCall(
        Error(ErrorCode::Cancelled, "the producer was closed during the commit, so its outcome is unknown").asFatal());

  error_ = error.asFatal();
  finishCall(error_);
  attempt_ = Attempt();
  kTransactionStates.move(state_, State::Fatal);
}

std::shared_ptr<const TransactionRequest> TransactionCore::poll(TimePoint now, bool flushed) {
  // close() aborts, so that read_committed consumers need not wait for the transaction's timeout. A commit goes on.
  if (closing_ && (state_ == State::Open || state_ == State::Abortable)) {
    finishCall(ErrorCode::Closed);
    kTransactionStates.move(state_, State::Aborting);
  }

  // Choose the next request, unless the last one is in flight or waits for a retry.
  if (attempt_.request == nullptr) {
    const std::optional<Kind> kind = nextRequest(flushed);
    if (!kind) return nullptr;

    // No request can have started the transaction, so it ends here. The coordinator has nothing to commit or abort.
    if ((kind == Kind::Commit || kind == Kind::Abort) && !transaction_.started && !transaction_.addUncertain) {
      endTransaction(now);
      return poll(now, flushed);
    }

    attempt_.request =
        std::make_shared<const TransactionRequest>(TransactionRequest{.kind = *kind,
                                                                      .identity = identity_,
                                                                      .v2 = v2_,
                                                                      .partitions = transaction_.partitionsToAdd,
                                                                      .offsets = offsets_});
    attempt_.startedAt = now;
    attempt_.retryAt = now;
    // In v2 no AddOffsets comes first. This request starts the transaction, even if its response is lost.
    if (kind == Kind::CommitOffsets) transaction_.started = true;
  }

  if (attempt_.inFlight || attempt_.retryAt > now) return nullptr;
  KLAMM_CHECK(state_ != State::Fatal);  // a fenced or closed producer sends nothing
  attempt_.inFlight = true;
  return attempt_.request;
}

std::optional<Kind> TransactionCore::nextRequest(bool flushed) const {
  // In Uninitialized and Abortable, the application must make the next move.
  if (state_ == State::Uninitialized || state_ == State::Fatal || state_ == State::Abortable) return std::nullopt;
  // A closing producer begins no further transaction, so it needs no features and no new epoch.
  if (closing_ && !inTransaction()) return std::nullopt;

  // All later requests depend on the protocol and carry the epoch.
  if (needsFeatures_) return Kind::Features;
  if (needsEpoch_) return Kind::InitProducerId;

  // An abort adds nothing more. It waits for the batches in flight, which could otherwise arrive after its markers.
  if (state_ == State::Aborting) return flushed ? std::optional(Kind::Abort) : std::nullopt;
  if (!transaction_.partitionsToAdd.empty()) return Kind::AddPartitions;
  // v1 must first add the group, once in each transaction.
  if (call_ == TransactionCall::SendOffsets && !result_)
    return v2_ || transaction_.groups.contains(offsets_->group.groupId) ? Kind::CommitOffsets : Kind::AddOffsets;
  // A commit waits for all records, because any of them may still fail.
  if (state_ == State::Committing && flushed) return Kind::Commit;
  return std::nullopt;
}

TimePoint TransactionCore::nextPoll() const noexcept {
  return attempt_.request != nullptr && !attempt_.inFlight ? attempt_.retryAt : TimePoint::max();
}

Error TransactionCore::retriableIfTransient(const Error& error) {
  // initTransactions() reports wrong credentials or a missing permission at once, and may be repeated.
  if (state_ == State::Initializing) return error;

  // Later, Features and InitProducerId run in the background, where no call could report a denial. They are retried
  // until the permission returns. If the next transaction has begun, it fails, because its records wait for them.
  const Kind kind = attempt_.request->kind;
  const bool isDenied = isUnauthorized(error) && (kind == Kind::Features || kind == Kind::InitProducerId);
  if (isDenied) requireAbort(error);

  // A refused handshake or login may be temporary too, and must not end the producer.
  if (!isDenied && !client::isAuthenticationFailure(error)) return error;
  return {ErrorCode::CoordinatorNotAvailable, client::causeOf(error)};
}

void TransactionCore::onResponse(const TransactionResponse& response, TimePoint now) {
  if (!attempt_.inFlight) return;  // the producer has failed in the meantime
  const Error error = retriableIfTransient(response.error);
  const Kind kind = attempt_.request->kind;

  // A request of this transaction that got no response may still arrive, and in v1 it would affect the next
  // transaction. A new epoch fences it, and also cures UNKNOWN_PRODUCER_ID (KIP-360). Features and InitProducerId
  // belong to no transaction.
  if (kind != Kind::Features && kind != Kind::InitProducerId) {
    transaction_.needsEpochBump |=
        isOneOf(error, {ErrorCode::NetworkException, ErrorCode::RequestTimedOut, ErrorCode::UnknownProducerId});
  }
  // The request may have taken effect in spite of a transient error, so the transaction now needs an EndTxn.
  transaction_.addUncertain |= extendsTransaction(kind) && error.retriable();

  // Requests that add partitions or offsets are not retried forever, because a deleted topic keeps causing retriable
  // errors. Give up after delivery.timeout.ms, or after max.block.ms if that is longer and a call waits for the result.
  // Also give up for an abort, unless a lost request may still start the transaction after that abort.
  const bool mayStartLater = !transaction_.started && transaction_.needsEpochBump;
  const bool isAwaited = call_ == TransactionCall::SendOffsets && !result_;
  const Duration limit = std::max(settings_.deliveryTimeout, isAwaited ? settings_.maxBlock : Duration::zero());
  const bool abandoned =
      extendsTransaction(kind) && (now - attempt_.startedAt >= limit || (state_ == State::Aborting && !mayStartLater));

  if (error.retriable() && !abandoned) {
    attempt_.lastFailure = error;
    // CONCURRENT_TRANSACTIONS lasts only until the last transaction's markers are written, which usually takes far less
    // than retry.backoff.ms.
    const auto backoff = error.code() == ErrorCode::ConcurrentTransactions
                             ? ExponentialBackoff{kMarkerBackoff, settings_.retryBackoff}
                             : ExponentialBackoff{settings_.retryBackoff, settings_.retryBackoffMax};
    ++attempt_.failures;
    attempt_.retryAt = now + backoff.after(attempt_.failures, random_);
    attempt_.inFlight = false;
    return;
  }

  // The abort was sent only because a failed request might have started the transaction. INVALID_TXN_STATE shows that
  // it did not, so the abort has succeeded.
  const bool nothingToAbort =
      kind == Kind::Abort && !transaction_.started && error.code() == ErrorCode::InvalidTxnState;
  if (error && !nothingToAbort)
    onFailure(kind, error);
  else
    onSuccess(*attempt_.request, response, now);
  attempt_ = Attempt();
}

void TransactionCore::onSuccess(const TransactionRequest& request, const TransactionResponse& response, TimePoint now) {
  switch (request.kind) {
    case Kind::Features:
      needsEpoch_ |= response.v2 && !v2_;  // fences the late requests of v1 transactions
      v2_ = response.v2;
      canBumpEpoch_ = response.canBumpEpoch;
      needsFeatures_ = false;
      featuresReadAt_ = now;
      return;
    case Kind::InitProducerId:
      identity_ = response.identity;
      needsEpoch_ = false;
      // No call waits for an epoch bump between transactions.
      if (state_ != State::Initializing) return;
      kTransactionStates.move(state_, State::Ready);
      finishCall({});
      return;
    case Kind::AddPartitions:
      transaction_.started = true;
      for (const TopicPartition& partition : request.partitions)
        transaction_.partitions.insert(transaction_.partitionsToAdd.extract(partition));
      return;
    case Kind::AddOffsets:
      transaction_.started = true;
      transaction_.groups.insert(request.offsets->group.groupId);
      return;
    case Kind::CommitOffsets:
      // An abort may have replaced the call, and must not take this result for its own.
      if (call_ == TransactionCall::SendOffsets) finishCall({});
      return;
    case Kind::Commit:
    case Kind::Abort:
      // In v2 the response has the next epoch, and a new producer id if the epochs have run out.
      if (v2_) {
        identity_ = response.identity;
        pause_.onEnded(attempt_.startedAt, now);
      }
      endTransaction(now);
      return;
  }
}

void TransactionCore::onFailure(Kind kind, const Error& error) {
  const std::string subject = formatted("transactional.id '{}'", settings_.transactionalId.value_or(""));

  // The transaction may only have timed out. If the producer is really fenced, the abort reports it.
  if (v2_ && kind == Kind::CommitOffsets && error.code() == ErrorCode::InvalidProducerEpoch) {
    requireAbort(error);
    return;
  }

  // Coordinators report fencing with either code, depending on the request's version (KIP-588).
  if (isOneOf(error, {ErrorCode::ProducerFenced, ErrorCode::InvalidProducerEpoch})) {
    failPermanently(client::errorAbout(ErrorCode::ProducerFenced, subject));
    return;
  }

  if (isAbortable(kind, error, v2_)) {
    requireAbort(error);
    return;
  }

  // Here an abort cannot help, or has itself failed. This code would make the application abort in a loop.
  if (error.code() == ErrorCode::TransactionAbortable) {
    failPermanently(client::errorAbout(ErrorCode::InvalidTxnState, subject));
    return;
  }

  // Everything else is fatal, except that initTransactions() may be repeated once the permission or the login works.
  if (state_ != State::Initializing || !(isUnauthorized(error) || client::isAuthenticationFailure(error))) {
    failPermanently(client::errorAbout(error, subject));
    return;
  }
  finishCall(client::errorAbout(error, subject));
  kTransactionStates.move(state_, State::Uninitialized);
}

void TransactionCore::endTransaction(TimePoint now) {
  KLAMM_CHECK(state_ == State::Committing || state_ == State::Aborting);

  // In v2, EndTxn has bumped the epoch already. Before KIP-360, InitProducerId cannot name the current epoch, so it
  // might fence a producer that has replaced this one.
  needsEpoch_ = transaction_.needsEpochBump && !v2_ && canBumpEpoch_;
  // The cluster may be upgraded to v2 at any time, but a transaction must keep its protocol.
  needsFeatures_ = now - featuresReadAt_ >= kFeaturesMaxAge;

  transaction_ = Transaction();
  ++number_;
  error_ = {};
  kTransactionStates.move(state_, State::Ready);
  finishCall({});
}

}  // namespace klamm::producer
