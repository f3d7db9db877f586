#include "sim/cluster/partition_history.h"

#include <array>

namespace klamm::cluster_sim {
namespace {

using Ranges = std::vector<std::array<std::int64_t, 3>>;  ///< producer id, first offset, marker offset

/// The transaction state derived from a log's records.
struct LoggedTransactions {
  explicit LoggedTransactions(const std::vector<Record>& records) {
    for (const Record& record : records) {
      if (record.kind == Record::Kind::Plain) continue;
      if (record.kind == Record::Kind::Transactional)
        open.try_emplace(record.producerId, record.offset);
      else if (const auto ended = open.extract(record.producerId); ended && record.kind == Record::Kind::Abort)
        aborted.push_back({record.producerId, ended.mapped(), record.offset});
    }
  }
  std::map<std::int64_t, std::int64_t> open;  ///< first offsets, by producer id
  Ranges aborted;
};

}  // namespace

void PartitionHistory::observe(std::int32_t id, broker::Partition& replica) {
  const broker::log::PartitionLog& log = replica.log();
  const State state{.starts = cluster_.starts(id),
                    .isLive = cluster_.node(id)->isLive(),
                    .leaderEpoch = replica.leaderEpoch(),
                    .start = log.logStartOffset(),
                    .highWatermark = log.highWatermark(),
                    .end = log.logEndOffset(),
                    .bytesAppended = log.bytesAppended(),
                    .bytes = log.sizeInBytes(),
                    .cleanedUpTo = log.cleanedUpTo()};
  ObservedReplica& copy = copies_[id];
  isCompacted_ |= log.config().compact && log.isSwapping();
  if (state == copy.state || log.failure()) return;
  name_ = log.name();
  cluster_.trace.logEvent("{} on node {}: epoch {}, start {}, high watermark {}, end {}", name_, id, state.leaderEpoch,
                          state.start, state.highWatermark, state.end);
  copy.highestStart = std::max(copy.highestStart, state.start);
  deletedBelow_ = committed_.firstRetained(deletedBelow_, log.config(), cluster_.scheduler.clock().wallMillis());
  if (log.config().compact) countCleaning(copy.state, state);
  read(copy, state, replica);
  if (copy.hasGaps()) checkGaps(id, copy);
  if (!cluster_.trace.isGood()) return;
  commit(id, copy);
  if (log.config().compact && (copy.hasGaps() || state.start > 0))
    report(id, committed_.checkCleaned({copy.records, state.start, match(copy)}, replica.log()));
  else
    checkTransactions(id, copy, replica.log());
  checkEligibleLeaders();
  if (replica.isLeader()) checkListedEnd(id, replica);
}

void PartitionHistory::countCleaning(const State& before, const State& state) {
  if (state.starts != before.starts) return;
  if (state.cleanedUpTo > before.cleanedUpTo) ++cluster_.trace.report[sim::Count::CleaningPasses];
  if (state.bytes == 0 && state.end < before.end) ++cluster_.trace.report[sim::Count::StartOvers];
}

void PartitionHistory::report(std::int32_t id, const std::optional<sim::LogHistory::Violation>& violation) {
  if (violation)
    cluster_.reportViolation(violation->invariant, "{} on node {}: offset {}", name_, id, violation->offset);
}

void PartitionHistory::checkGaps(std::int32_t id, const ObservedReplica& copy) {
  const std::size_t before = committed_.removedTombstones();
  report(id, committed_.checkGaps({copy.records, copy.state.start, copy.state.end}, isCompacted_));
  cluster_.trace.report[sim::Count::RemovedTombstones] += committed_.removedTombstones() - before;
}

void PartitionHistory::read(ObservedReplica& copy, const State& state, broker::Partition& replica) {
  const State before = std::exchange(copy.state, state);
  const bool hasOnlyGrown = state.starts == before.starts && state.start == before.start && state.end >= before.end &&
                            state.bytes - before.bytes == state.bytesAppended - before.bytesAppended;
  if (hasOnlyGrown && state.end == before.end) return;
  if (!hasOnlyGrown) {
    copy.records.clear();
    copy.matched = state.start;
  }
  for (Record& record : Cluster::read(replica, hasOnlyGrown ? before.end : state.start)) {
    const std::int32_t noted = replica.log().leaderEpochs().epochOf(record.offset);
    if (noted != record.leaderEpoch)
      cluster_.reportViolation("the leader epoch cache contradicts the log", "{}: offset {} has epoch {}, not {}",
                               name_, record.offset, record.leaderEpoch, noted);
    const std::int64_t least = copy.records.empty() ? state.start : copy.records.back().offset + 1;
    if (record.offset < least || record.offset >= state.end)
      cluster_.reportViolation("a log's offsets are out of order", "{}: offset {}", name_, record.offset);
    copy.records.push_back(std::move(record));
  }
}

std::int64_t PartitionHistory::match(ObservedReplica& copy) const {
  const std::int64_t limit = std::min(copy.state.end, end());
  for (; copy.matched < limit; ++copy.matched) {
    const Record* record = sim::findRecord(copy.records, copy.matched);  // checkGaps() has approved any gap
    if (record != nullptr && *record != committed_.at(copy.matched)) break;
  }
  return copy.matched;
}

void PartitionHistory::commit(std::int32_t id, ObservedReplica& copy) {
  if (copy.records.empty()) return;
  while (match(copy) < copy.state.highWatermark) {
    if (copy.matched != end()) {
      cluster_.reportViolation("logs differ below the high watermark", "{} on node {}: offset {}", name_, id,
                               copy.matched);
      return;
    }
    committed_.append(*sim::findRecord(copy.records, end()));
    leaderEpoch_ = std::max(leaderEpoch_, copy.state.leaderEpoch);
    ++cluster_.trace.report[sim::Count::CommittedRecords];
  }
}

void PartitionHistory::checkEligibleLeaders() {
  const broker::image::TopicImage* topic = cluster_.image()->topic(topic_);
  if (topic == nullptr || !cluster_.trace.isGood()) return;
  const broker::image::PartitionImage& now = topic->partitions.at(static_cast<std::size_t>(partition_));
  if (std::exchange(partitionEpoch_, now.partitionEpoch) != now.partitionEpoch)
    cluster_.trace.logEvent("{}: leader {} in epoch {}, replicas {}, ISR {}, ELR {}", name_, now.leader,
                            now.leaderEpoch, now.replicas, now.isr, now.eligibleLeaderReplicas);
  for (const auto* eligible : {&now.isr, &now.eligibleLeaderReplicas}) {
    for (const std::int32_t id : *eligible) {
      // A starting broker that finds a damaged replica gives up its eligibility before it becomes live.
      ObservedReplica& copy = copies_[id];
      if (copy.state.isLive && (match(copy) < end() || copy.state.start > deletedBelow_))
        cluster_.reportViolation("an eligible leader lacks a committed record", "{} on node {}: offset {}", name_, id,
                                 copy.matched);
    }
  }
}

/// The logs are equal below the high watermark, so replicas that pass this check agree with each other.
void PartitionHistory::checkTransactions(std::int32_t id, const ObservedReplica& copy, broker::log::PartitionLog& log) {
  if (copy.state.start > 0) return;  // it has lost its first segment, or is a topic without transactions
  const LoggedTransactions expected(copy.records);
  Ranges indexed;
  for (const auto& transaction : log.abortedTransactions(0, copy.state.end))
    indexed.push_back({transaction.producerId, transaction.firstOffset, transaction.lastOffset});
  if (indexed != expected.aborted)
    cluster_.reportViolation("the aborted ranges contradict the log", "{} on node {}: {} instead of {}", name_, id,
                             indexed, expected.aborted);
  std::int64_t stable = copy.state.highWatermark;
  for (const auto& [producer, first] : expected.open) stable = std::min(stable, first);
  const bool mayAwaitMarker = copy.state.highWatermark < copy.state.end;
  if (log.lastStableOffset() > stable || (log.lastStableOffset() < stable && !mayAwaitMarker))
    cluster_.reportViolation("the last stable offset contradicts the log", "{} on node {}: {} instead of {}", name_, id,
                             log.lastStableOffset(), stable);
}

void PartitionHistory::checkListedEnd(std::int32_t id, const broker::Partition& leader) {
  if (leader.leaderEpoch() <= leaderEpoch_) return;
  const auto listed = cluster_.node(id)->context().replicas.listOffset(leader.topicPartition(), -1,
                                                                       broker::IsolationLevel::ReadUncommitted, {});
  if (listed && listed->offset < end())
    cluster_.reportViolation("the end offset goes back after an election", "{}: from {} to {}", name_, end(),
                             listed->offset);
}

void PartitionHistory::expectCommitted(std::int64_t offset, const std::string& value, const char* invariant) {
  if (offset < 0 || offset >= end() || committed_.at(offset).value != value)
    cluster_.reportViolation(invariant, "{}: '{}' at offset {}; {} records are committed", name_, value, offset, end());
}

void PartitionHistory::expectDeleted(std::int32_t id, std::int64_t offset) {
  if (copies_[id].highestStart < offset)
    cluster_.reportViolation("an in-sync replica keeps deleted records", "{} on node {}: below {}", name_, id, offset);
}

std::vector<std::int64_t> PartitionHistory::find(const std::string& text) const {
  std::vector<std::int64_t> offsets;
  for (const Record& record : committed_.records())
    if (record.value.find(text) != std::string::npos) offsets.push_back(record.offset);
  return offsets;
}

}  // namespace klamm::cluster_sim
