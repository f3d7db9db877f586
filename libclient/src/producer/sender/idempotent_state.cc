// Assigns sequences to batches, and decides when a batch may be sent, retried or renumbered (KIP-98, KIP-360). It
// corresponds to the idempotent half of Java's TransactionManager. Any thread runs it, under the sender's lock.
//
// Terms:
// - An identity is a producer id and an epoch. Each partition has a copy of the producer's. After a bump, it keeps the
//   old one until it restarts or has nothing in flight.
// - `partition.inFlight` has every batch with a sequence and no result, in sequence order, even if it is queued for a
//   retry.
// - A partition is `unresolved` if we gave up on a batch that may be stored. The value is the sequence after that
//   batch.
// - A restart renumbers a partition's batches from 0, usually at the next epoch. `partition.rewrite` is set until then.
// - A batch is Recalled if an earlier one was queued for a retry while it was in a request. It is left out of that
//   request, unless the request was written already.
//
// Invariants:
// - A batch that may be stored keeps its sequence. Under a new one, the broker would not recognize the duplicate.
// - No batch is renumbered while it is in a request, so a response always refers to the batch's current sequence.
// - A broker enforces the order only if it knows the producer. Until it has shown that, one batch is sent at a time.

#include "producer/sender/idempotent_state.h"

#include <algorithm>
#include <iterator>
#include <limits>

#include "base/check.h"
#include "client/errors/reaction.h"

namespace klamm::producer {
namespace {

/// Batches per producer that a broker checks for duplicates (ProducerStateEntry.NUM_BATCHES_TO_RETAIN).
constexpr std::uint64_t kBatchesRetained = 5;

/// Returns true if `sequence` comes after `other`. Sequences wrap at 2^31, so "after" means ahead by less than 2^30.
bool comesAfter(std::int32_t sequence, std::int32_t other) noexcept {
  const std::uint32_t distance =
      (static_cast<std::uint32_t>(sequence) - static_cast<std::uint32_t>(other)) & 0x7FFFFFFFU;
  return distance != 0 && distance < 0x40000000U;
}

/// Returns true if no sequence is missing between two batches. A batch that has its result may lie between them.
bool leavesNoGap(const Batch& earlier, const Batch& later) noexcept {
  return later.sequencedIndex != earlier.sequencedIndex + 1 ||
         later.baseSequence == record::incrementSequence(earlier.lastSequence(), 1);
}

/// Returns true if a later batch was acknowledged. That does not prove that this one is stored, because a log that is
/// new, or has forgotten the producer, accepts any sequence.
bool isOvertaken(const PartitionSequences& partition, const Batch& batch) noexcept {
  // lastAcked is -1 until a batch of the partition's current epoch is acknowledged.
  return partition.lastAcked >= 0 && !comesAfter(batch.baseSequence, partition.lastAcked);
}

/// Returns true if the broker may have the batch, which must then keep its sequence. After a change of cluster, the
/// partition has no identity until it restarts, and the new cluster has none of its batches.
bool keepsSequence(const PartitionSequences& partition, const Batch& batch) noexcept {
  return batch.maybeWritten && partition.identity.valid();
}

}  // namespace

bool IdempotentState::mayDrain(const PartitionSequences& partition, const Batch& first) const noexcept {
  // A batch cannot be numbered before InitProducerId has succeeded.
  if (!identity_.valid()) return false;

  // This is a retry, a Recalled batch or a part of a split batch.
  if (first.hasSequence()) {
    // It waits for its new sequence. But one that may be stored must be retried first, or the restart would never come.
    if (partition.rewrite && !keepsSequence(partition, first)) return false;
    // The oldest batch may always go, because it can overtake nothing. The empty() test is only a safeguard: a batch
    // with a sequence stays in the list until it succeeds or fails.
    if (partition.inFlight.empty() || partition.inFlight.front()->baseSequence == first.baseSequence) return true;
    // Any other batch that may be stored, has failed or was Recalled (and so is encoded) waits until it is the oldest.
    // As in Java, retries go one at a time. Only the unsent parts of a split batch continue like new batches.
    if (first.maybeWritten || first.inRetry() || !first.encoded.empty()) return false;
  }

  // Resolving and restarting both wait for the batches in flight, and new ones would keep postponing that. After a gap,
  // the broker would reject them anyway.
  if (partition.unresolved || partition.rewrite) return false;
  if (partition.inFlight.empty()) return true;

  // A Recalled batch may be left out of its request, or that request may have gone to a former leader. This batch would
  // then overtake it.
  const auto at = std::find(partition.inFlight.begin(), partition.inFlight.end(), &first);
  if ((*std::prev(at))->is(BatchState::Recalled)) return false;

  // Storing this batch must not make the broker forget the oldest one, whose retry it would then reject as out of
  // order. max.in.flight.requests.per.connection does not ensure that, because the batches in between may be
  // acknowledged. The batches after a part count too if they timed out, because a slow link may still deliver them.
  const std::uint64_t index = first.hasSequence() ? first.sequencedIndex : partition.sequencedBatches;
  const auto late = std::count_if(at, partition.inFlight.end(), [](const Batch* later) { return later->maybeWritten; });
  if (index + static_cast<std::uint64_t>(late) - partition.inFlight.front()->sequencedIndex >= kBatchesRetained)
    return false;

  // Send a partition's first batch alone. A broker accepts any sequence from a new producer, so it could reject the
  // first batch and still accept the second. Transactions change the epoch often, so one acknowledgement for the id is
  // enough: the broker then requires each new epoch to start at 0.
  if (transactional_) return partition.ackedProducerId == identity_.id;
  // If another partition has bumped the epoch, this one first finishes its batches of the old epoch. A batch of the new
  // epoch could otherwise arrive before their retries, which the broker would then reject.
  return partition.identity == identity_ && partition.lastAcked >= 0;
}

void IdempotentState::onDrain(PartitionSequences& partition, Batch& batch) {
  if (batch.hasSequence()) return;  // it never left the list
  KLAMM_CHECK(identity_.valid() && !partition.unresolved && !partition.rewrite);

  // This is the partition's first batch with this producer id and epoch, and each epoch starts at sequence 0.
  if (partition.identity != identity_) {
    partition.identity = identity_;
    partition.next = 0;
    partition.lastAcked = -1;
  }

  batch.identity = partition.identity;
  batch.baseSequence = partition.next;
  partition.next = record::incrementSequence(partition.next, batch.count);
  batch.sequencedIndex = partition.sequencedBatches++;
  KLAMM_CHECK(partition.inFlight.empty() || batch.baseSequence == 0 || leavesNoGap(*partition.inFlight.back(), batch));
  partition.inFlight.push_back(&batch);
}

void IdempotentState::onReturn(Batch& batch, ErrorCode response) noexcept {
  const client::BatchInLog stored = client::storedAfter(response);
  // Some errors, such as NOT_ENOUGH_REPLICAS, come before the broker's duplicate check. They say nothing about an
  // earlier attempt whose response was lost, so that batch must still count as possibly written.
  if (stored != client::BatchInLog::NotThisTime) batch.maybeWritten = stored == client::BatchInLog::Maybe;
}

void IdempotentState::onSuccess(PartitionSequences& partition, Batch& batch, std::int64_t baseOffset) {
  KLAMM_CHECK(batch.encodedIdentity == batch.identity && batch.encodedSequence == batch.baseSequence);
  remove(partition, batch);
  // A duplicate has no offset. The maximum keeps mayRetry() from concluding that retention has deleted its records.
  constexpr std::int64_t kUnknown = std::numeric_limits<std::int64_t>::max();
  partition.lastAckedOffset = baseOffset < 0 ? kUnknown : baseOffset + batch.count - 1;

  // The cluster has changed since this batch was sent, so its acknowledgement says nothing about the new log.
  if (batch.identity != partition.identity) return;
  partition.ackedProducerId = batch.identity.id;
  // A retry can be acknowledged after a later batch, and must not move lastAcked back.
  if (partition.lastAcked < 0 || comesAfter(batch.lastSequence(), partition.lastAcked))
    partition.lastAcked = batch.lastSequence();

  // With a new sequence, an overtaken batch would be stored out of order. So it keeps its own, as if it were written.
  for (Batch* other : partition.inFlight) other->maybeWritten |= isOvertaken(partition, *other);
}

bool IdempotentState::mayRetry(PartitionSequences& partition, const Batch& batch, ErrorCode error,
                               std::int64_t logStartOffset) {
  // A transactional producer cannot bump its own epoch, so a real gap in the sequences fails the transaction.
  if (transactional_) {
    // The partition moved while the broker responded. As in Java, retry until a response has the log start offset.
    if (error == ErrorCode::UnknownProducerId && logStartOffset == -1) return true;
    if (error != ErrorCode::OutOfOrderSequenceNumber && error != ErrorCode::UnknownProducerId)
      return client::isRetriableFailure(protocol::ApiKey::Produce, error);

    // An earlier batch has no result yet, or was retried after this one was sent. Its retry closes the gap.
    if (partition.inFlight.front() != &batch || batch.is(BatchState::Recalled)) return true;

    // Before Kafka 2.5, a broker forgets a producer when retention deletes its last record. Nothing is lost then, so
    // the partition restarts at sequence 0. But if our last record is not below the log start offset, the broker has
    // lost it. An out-of-order error for the oldest batch is a real gap too.
    if (error != ErrorCode::UnknownProducerId || partition.lastAckedOffset >= logStartOffset) return false;
    requestBump(partition);
    return true;
  }

  // False if the cluster has changed since this attempt was sent. The batch then waits for a restart already, and its
  // error says nothing about the new log. Compare with the partition's identity, not the producer's, which another
  // partition may have bumped.
  const bool isCurrentAttempt = batch.identity == partition.identity;

  // The broker has forgotten the producer, and accepts it again at sequence 0 of a new epoch (KIP-360).
  if (error == ErrorCode::UnknownProducerId) {
    // Without a log start offset, the partition moved while the broker responded. As in Java, just retry then.
    if (logStartOffset != -1 && isCurrentAttempt) requestBump(partition);
    return true;
  }

  if (error == ErrorCode::OutOfOrderSequenceNumber) {
    // The broker has accepted a later batch, and will never accept this sequence. A new one would store the batch out
    // of order, or twice, so it fails. But if the error is from the former cluster, the batch is retried in the new
    // one.
    if (isOvertaken(partition, batch)) return !isCurrentAttempt;

    if (!partition.unresolved) {
      // If the batch does not directly follow the last acknowledged one, an earlier batch failed and will be retried
      // first. Otherwise the broker lacks records that it has acknowledged, and only a new epoch lets the partition
      // continue.
      if (!partition.isNext(batch.baseSequence)) return true;
      if (isCurrentAttempt) requestBump(partition);
    } else if (*partition.unresolved == batch.baseSequence && isCurrentAttempt) {
      // This batch directly follows the abandoned one, which therefore was not written. An error for a later batch
      // proves nothing, because this one may be the batch that is missing.
      requestBump(partition);
    }
    return true;
  }

  return client::isRetriableFailure(protocol::ApiKey::Produce, error);
}

void IdempotentState::onFailure(PartitionSequences& partition, Batch& batch, ErrorCode error, bool maybeWritten) {
  remove(partition, batch);
  // The transaction must be aborted, and its coordinator then assigns a new epoch.
  if (transactional_) return;

  // The broker has no state for this producer, and accepts sequence 0.
  if (error == ErrorCode::UnknownProducerId) {
    partition.next = 0;
    partition.lastAcked = -1;
    return;
  }

  // A batch that was not stored leaves a gap, so the broker would reject all later batches. An out-of-order error shows
  // that our sequences are wrong in any case. Otherwise the partition is unresolved, and the later batches will tell.
  if (error == ErrorCode::OutOfOrderSequenceNumber || !maybeWritten) requestBump(partition);
}

void IdempotentState::markUnresolved(PartitionSequences& partition, const Batch& batch) {
  // The failure aborts the transaction, and the next one starts at a new epoch.
  if (transactional_) return;

  // If several batches are abandoned, the last one decides: the broker can only have it if it has the others.
  const std::int32_t following = record::incrementSequence(batch.lastSequence(), 1);
  if (!partition.unresolved || comesAfter(following, *partition.unresolved)) partition.unresolved = following;
  if (std::find(unresolved_.begin(), unresolved_.end(), &partition) == unresolved_.end())
    unresolved_.push_back(&partition);
}

void IdempotentState::recallLaterBatches(PartitionSequences& partition, const Batch& batch) noexcept {
  const auto at = std::find(partition.inFlight.begin(), partition.inFlight.end(), &batch);
  std::for_each(at, partition.inFlight.end(), [&batch](Batch* later) {
    // Batches that are queued for a retry, or are Recalled already, keep their state. The caller requeues `batch`.
    if (later != &batch && later->is(BatchState::InFlight)) later->moveTo(BatchState::Recalled);
  });
}

void IdempotentState::onNewTopic(PartitionSequences& partition) {
  partition.ackedProducerId = record::kNoProducerId;
  // Only the coordinator bumps a transactional producer's epoch. A partition without an identity has no sequences to
  // restart, as when its topic's first metadata arrives.
  if (!transactional_ && partition.identity.valid()) requestBump(partition);
}

void IdempotentState::onNewCluster(PartitionSequences& partition) {
  onNewTopic(partition);
  partition.identity = {};
}

void IdempotentState::replace(PartitionSequences& partition, const Batch& original, const std::vector<Batch*>& parts) {
  const auto at = std::find(partition.inFlight.begin(), partition.inFlight.end(), &original);
  KLAMM_CHECK(at != partition.inFlight.end());
  if (at == partition.inFlight.end()) return;  // only a safeguard: outside tests, a failed check does not abort
  KLAMM_CHECK(parts.front()->baseSequence == original.baseSequence &&
              parts.back()->lastSequence() == original.lastSequence());

  // Each part counts as one of the five batches that a broker remembers.
  std::uint64_t index = original.sequencedIndex;
  for (Batch* part : parts) part->sequencedIndex = index++;
  std::for_each(at + 1, partition.inFlight.end(),
                [&parts](Batch* later) { later->sequencedIndex += parts.size() - 1; });
  partition.sequencedBatches += parts.size() - 1;
  const auto following = partition.inFlight.erase(at);
  partition.inFlight.insert(following, parts.begin(), parts.end());
}

void IdempotentState::applyEpochBumps() {
  // Settle the unresolved partitions (Java's maybeResolveSequences).
  std::erase_if(unresolved_, [this](PartitionSequences* partition) {
    // A restart has settled it already.
    if (!partition->unresolved) return true;
    // The results of the remaining batches may still show whether the abandoned one was stored.
    if (!partition->inFlight.empty()) return false;
    // We cannot be sure which sequence the broker expects. It accepts a new epoch in either case.
    if (!partition->isNext(*partition->unresolved)) requestBump(*partition);
    partition->unresolved.reset();
    return true;
  });

  // Find the partitions that can restart now. After a change of cluster, or the last epoch, they wait for a new id.
  // The empty() test only saves work.
  if (awaitingRestart_.empty() || !identity_.valid()) return;
  const auto firstReady =
      std::partition(awaitingRestart_.begin(), awaitingRestart_.end(), [](const auto* p) { return !mayRestart(*p); });
  if (firstReady == awaitingRestart_.end()) return;

  // They share one bump. Without it, a partition would use its sequences twice in one epoch, and the broker could take
  // new batches for duplicates. Partitions that have not used the current identity yet need no bump. A transactional
  // producer needs none either: it restarts only where the broker has forgotten it.
  const bool keepsEpoch = transactional_ || std::all_of(firstReady, awaitingRestart_.end(),
                                                        [this](const auto* p) { return p->identity != identity_; });
  if (!keepsEpoch && identity_.epoch == std::numeric_limits<std::int16_t>::max()) {
    identity_ = {};  // out of epochs; the partitions restart once we have a new id
    return;
  }
  if (!keepsEpoch) ++identity_.epoch;
  std::for_each(firstReady, awaitingRestart_.end(),
                [this](PartitionSequences* partition) { restartSequences(*partition); });
  awaitingRestart_.erase(firstReady, awaitingRestart_.end());
}

bool IdempotentState::mayRestart(const PartitionSequences& partition) noexcept {
  const auto& batches = partition.inFlight;
  // A batch in a request may still be stored under its old sequence.
  if (std::any_of(batches.begin(), batches.end(), [](const Batch* batch) { return batch->onWire(); })) return false;
  // A broker stores batches only in sequence order. So if the first is unwritten, so are the rest.
  return batches.empty() || !keepsSequence(partition, *batches.front());
}

void IdempotentState::requestBump(PartitionSequences& partition) {
  // Several batches of a partition can fail for the same gap.
  if (partition.rewrite) return;
  awaitingRestart_.push_back(&partition);
  partition.rewrite = true;
}

void IdempotentState::remove(PartitionSequences& partition, const Batch& batch) noexcept {
  std::erase(partition.inFlight, &batch);
}

void IdempotentState::restartSequences(PartitionSequences& partition) noexcept {
  KLAMM_CHECK(identity_.valid() && partition.rewrite);
  partition.identity = identity_;
  partition.next = 0;
  partition.lastAcked = -1;
  for (Batch* batch : partition.inFlight) {
    KLAMM_CHECK(!batch->onWire());
    batch->identity = identity_;
    batch->baseSequence = partition.next;
    batch->maybeWritten = false;
    batch->probe.reset();
    batch->isFoundStored = false;
    batch->sequencedIndex = partition.sequencedBatches++;
    partition.next = record::incrementSequence(partition.next, batch->count);
  }
  partition.unresolved.reset();
  partition.rewrite = false;
}

}  // namespace klamm::producer
