#include "sim/cluster/share_ledger.h"

#include <algorithm>

#include "protocol/78_share_fetch.h"
#include "protocol/frame.h"
#include "protocol/records/share_snapshot_key.h"
#include "protocol/records/share_snapshot_value.h"
#include "protocol/records/share_update_key.h"
#include "protocol/records/share_update_value.h"
#include "protocol/stored_record.h"
#include "sim/cluster/workload.h"

namespace klamm::cluster_sim {

ShareLedger::ShareLedger(Cluster& cluster, Invariants& invariants, int deliveryLimit)
    : cluster_(cluster),
      state_(invariants.history(kShareState)),
      deliveryLimit_(deliveryLimit),
      checkReplicas_(cluster.afterEvent) {
  state_.allowDeletionBelow(INT64_MAX);  // checkPruning() knows the limit
  cluster_.network.onResponse = [this](const Network::Exchange& exchange) { onResponse(exchange); };
  cluster_.afterEvent = [this](std::int32_t id) {
    checkReplicas_(id);
    readState();
    checkPruning(id);
  };
}

ShareLedger::~ShareLedger() {
  cluster_.network.onResponse = nullptr;
  cluster_.afterEvent = std::move(checkReplicas_);
}

void ShareLedger::expect(bool holds, const char* otherwise, const Position& position) {
  if (!holds) cluster_.reportViolation(otherwise, "job {}:{}", position.first, position.second);
}

void ShareLedger::onPolled(const Position& position) {
  Job& job = jobs_[position];
  --job.pollsLeft;
  expect(job.pollsLeft >= 0, "a poll returns a record that was not acquired", position);
}

void ShareLedger::onAcceptConfirmed(const Position& position) {
  Job& job = jobs_[position];
  expect(job.isFinished, "a confirmed accept is not replicated", position);
  if (job.confirmedAt != TimePoint::max()) return;
  job.confirmedAt = cluster_.scheduler.now();
  job.confirmedInEpoch = cluster_.image()->partition(Workload::kTopic, position.first)->leaderEpoch;
  ++cluster_.trace.report[sim::Count::ConfirmedAccepts];
}

void ShareLedger::onDeadLetter(const Position& position) {
  expect(mayBeArchived(jobs_[position]), "a dead letter has no reason", position);
  ++cluster_.trace.report[sim::Count::DeadLetters];
}

void ShareLedger::onResponse(const Network::Exchange& exchange) {
  if (exchange.api != protocol::ApiKey::ShareFetch) return;
  const Buffer body = protocol::parseResponse(exchange.response, exchange.api, exchange.version).value().body;
  const auto response = protocol::decode<protocol::ShareFetchResponse>(body, exchange.version).value();
  for (const auto& topic : response.responses) {
    for (const auto& partition : topic.partitions) {
      for (const auto& range : partition.acquiredRecords) {
        for (std::int64_t offset = range.firstOffset; offset <= range.lastOffset; ++offset)
          onAcquired(exchange, {partition.partitionIndex, offset}, range.deliveryCount);
      }
    }
  }
}

void ShareLedger::onAcquired(const Network::Exchange& fetch, const Position& position, int deliveryCount) {
  cluster_.trace.logEvent("job {}:{}: delivery {} by node {}", position.first, position.second, deliveryCount,
                          fetch.node);
  Job& job = jobs_[position];
  ++job.pollsLeft;
  job.deliveryCount = std::max(job.deliveryCount, deliveryCount);
  expect(deliveryCount >= 1 && deliveryCount <= deliveryLimit_, "a delivery count is out of range", position);
  if (fetch.requestRead <= job.confirmedAt) return;
  // Acquisitions are not stored, so a leader goes on delivering until it learns that it was replaced.
  const broker::Partition* replica = cluster_.replica(fetch.node, {Workload::kTopic, position.first});
  const bool mayBeReplaced = replica == nullptr || !replica->isLeader() ||
                             replica->leaderEpoch() < job.confirmedInEpoch || cluster_.node(cluster_.twin()) != nullptr;
  expect(mayBeReplaced, "an accepted record is delivered again", position);
}

template <class Key, class Value>
std::int32_t ShareLedger::replay(const Record& record) {
  constexpr std::int8_t kAcknowledged = 2;  // followed by archiving and archived
  const std::int32_t partition = protocol::decodeKey<Key>(Buffer::copyOf(record.key)).value().partition;
  const Value value = protocol::decodeVersioned<Value>(Buffer::copyOf(record.value)).value();
  cluster_.trace.logEvent("{} of partition {}: start {}, leader epoch {}", Value::kInfo.name, partition,
                          value.startOffset, value.leaderEpoch);
  for (const auto& batch : value.stateBatches) {
    for (std::int64_t offset = batch.firstOffset; offset <= batch.lastOffset; ++offset) {
      cluster_.trace.logEvent("job {}:{}: stored in state {} after delivery {}", partition, offset, batch.deliveryState,
                              batch.deliveryCount);
      Job& job = jobs_[{partition, offset}];
      job.deliveryCount = std::max<int>(job.deliveryCount, batch.deliveryCount);
      job.isFinished |= batch.deliveryState >= kAcknowledged;
      if (batch.deliveryState == kAcknowledged)
        expect(job.mayBeAccepted, "a record is accepted without a member's call", {partition, offset});
      if (batch.deliveryState > kAcknowledged)
        expect(mayBeArchived(job), "a record is archived too early", {partition, offset});
    }
  }
  for (std::int64_t& start = startOffsets_[partition]; start < value.startOffset; ++start) {
    Job& job = jobs_[{partition, start}];
    job.isFinished = true;
    expect(job.mayBeAccepted || mayBeArchived(job), "the start offset passes an unfinished record", {partition, start});
  }
  return partition;
}

void ShareLedger::readState() {
  for (; replayed_ < state_.end(); ++replayed_) {
    const Record& record = state_.committed().at(replayed_);
    if (record.isTombstone) {
      cluster_.trace.reportViolation("the state of a live share group is deleted");
      return;
    }
    if (protocol::storedPrefix(asBytes(record.key)).value() == protocol::ShareSnapshotKey::kApiKey)
      snapshots_[replay<protocol::ShareSnapshotKey, protocol::ShareSnapshotValue>(record)] = replayed_;
    else
      replay<protocol::ShareUpdateKey, protocol::ShareUpdateValue>(record);
  }
}

void ShareLedger::checkPruning(std::int32_t id) {
  broker::Partition* replica = cluster_.replica(id, kShareState);
  if (replica == nullptr || !replica->isLeader()) return;
  const std::int64_t start = replica->log().logStartOffset();
  for (const auto& [partition, snapshot] : snapshots_) {
    if (snapshot < start) cluster_.reportViolation("a needed snapshot is pruned", "partition {}", partition);
  }
  std::uint64_t& pruned = cluster_.trace.report[sim::Count::PrunedStates];
  pruned = std::max(pruned, static_cast<std::uint64_t>(start));
}

}  // namespace klamm::cluster_sim
