#include "sim/disk/compacted_topic.h"

#include <algorithm>
#include <memory>

#include "base/format.h"

namespace klamm::disk_sim {
namespace {

using sim::Record;
using Violation = sim::LogHistory::Violation;

const TopicPartition kCompacted{sim::CompactedTopicWriter::kTopic, 0};

}  // namespace

broker::log::PartitionLog* CompactedTopic::findLog() {
  broker::Partition* partition = context_.broker.context().replicas.find(kCompacted);
  return partition == nullptr || partition->log().failure() ? nullptr : &partition->log();
}

void CompactedTopic::create(Random& random) {
  constexpr const char* kPolicies[] = {"compact", "compact", "compact", "compact,delete", "delete"};
  const char* policy = kPolicies[random.below(std::size(kPolicies))];
  context_.trace.logEvent("topic {} is created with cleanup.policy={}", kCompacted.topic, policy);
  protocol::CreateTopicsRequest request;
  request.topics.push_back({.name = kCompacted.topic,
                            .numPartitions = 1,
                            .replicationFactor = 1,
                            .assignments = {},
                            .configs = {{"cleanup.policy", policy}, {"retention.ms", "1500"}}});
  request.timeoutMs = 30'000;
  const auto isDone = std::make_shared<bool>(false);
  context_.broker.context().controller.createTopics(std::move(request), [isDone](const auto&) { *isDone = true; });
  (void)context_.broker.await([&] { return *isDone; }, Millis(40'000));
  context_.broker.makeSegmentsTiny(kCompacted.topic);
}

void CompactedTopic::write(Random& random) {
  if (context_.broker.context().image->topic(kCompacted.topic) == nullptr) create(random);
  compare();
  for (std::uint64_t left = 1 + random.below(25); left > 0 && isCertain_ && writeOne(random); --left)
    context_.broker.pass(Millis(random.below(60)));
  context_.trace.logEvent("{} is written up to offset {}", kCompacted.toString(), history_.end());
}

bool CompactedTopic::writeOne(Random& random) {
  broker::log::PartitionLog* log = findLog();
  if (log == nullptr || context_.isSilent() || context_.isOver()) return false;
  const auto write = writer_.next(*log, random, context_.broker.wallMillis());
  std::vector<Record> records;
  (void)sim::decodeRecords(record::RecordBatchView::parse(write.batch).value(), records);
  for (Record& record : records) {
    record.offset += history_.end();
    record.leaderEpoch = context_.broker.context().replicas.find(kCompacted)->leaderEpoch();
  }
  const Error error = context_.broker.append(kCompacted, write.batch, write.params).error;
  if (error || context_.isSilent()) {
    uncertain_.push_back(std::move(records));
    context_.rejected("Produce to " + kCompacted.toString(), error);
    return false;
  }
  for (const Record& record : records) history_.append(record);
  uncertain_.clear();
  minEnd_ = history_.end();
  return true;
}

void CompactedTopic::powerLost(std::int64_t recoveryPoint) {
  processEnded();
  minEnd_ = std::min(minEnd_, recoveryPoint);
}

std::optional<Violation> CompactedTopic::adoptEnd(const std::vector<Record>& records, std::int64_t end) {
  history_.truncateTo(end);
  for (const std::vector<Record>& batch : uncertain_) {
    const Record* stored = sim::findRecord(records, batch.front().offset);
    if (batch.front().offset != history_.end() ||
        (stored == nullptr ? batch.back().offset + 1 != end : *stored != batch.front()))
      continue;
    for (const Record& record : batch) history_.append(record);
  }
  if (end != history_.end()) return Violation{"a log has only records that were sent", end};
  minEnd_ = end;
  expiredBelow_ = std::min(expiredBelow_, end);
  if (!std::exchange(isCertain_, true)) uncertain_.clear();
  return std::nullopt;
}

std::optional<Violation> CompactedTopic::check(const std::vector<Record>& records, broker::log::PartitionLog& log) {
  const auto expire = [&] {
    expiredBelow_ = history_.firstRetained(expiredBelow_, log.config(), context_.broker.wallMillis());
  };
  expire();
  // If all records below the recovery point have expired, losing whole leading segments looks like retention.
  if (minEnd_ <= expiredBelow_)
    expiredBelow_ = std::max(expiredBelow_, log.logStartOffset());
  else if (log.logEndOffset() < minEnd_)
    return Violation{"what was acknowledged is there", log.logEndOffset()};
  if (const auto violation = adoptEnd(records, log.logEndOffset())) return violation;
  expire();
  if (log.logStartOffset() > expiredBelow_) return Violation{"records expire only after retention.ms", expiredBelow_};
  // A power loss may bring back some of the expired segments and not others.
  const sim::LogHistory::Section section{records, expiredBelow_, history_.end()};
  for (const Record& record : records)
    if (record.offset >= section.start && record != history_.at(record.offset))
      return Violation{"a log has only records that were sent", record.offset};
  if (const auto violation = history_.checkGaps(section, log.config().compact)) return violation;
  context_.trace.report[sim::Count::RemovedTombstones] = history_.removedTombstones();
  return history_.checkCleaned(section, log);
}

void CompactedTopic::compare() {
  if (context_.isSilent() || context_.isOver()) return;
  broker::log::PartitionLog* log = findLog();
  if (log == nullptr) {
    if (history_.end() > 0) context_.rejected("reading " + kCompacted.toString(), Error(ErrorCode::KafkaStorageError));
    return;
  }
  const auto records = sim::readRecords(*log, log->logStartOffset());
  if (!records) {
    context_.rejected("reading " + kCompacted.toString(), records.error());
    return;
  }
  if (const auto violation = check(*records, *log))
    context_.trace.reportViolation(violation->invariant, formatted("offset {} of {}", violation->offset, log->name()));
}

void CompactedTopic::expectIdle() {
  broker::log::PartitionLog* log = findLog();
  if (log == nullptr) return;
  // With a small map, a long log needs many passes.
  if (!context_.broker.await([&] { return !log->dirtySection(context_.broker.wallMillis()).isDue; }, Millis(300'000)))
    context_.trace.reportViolation("the cleaner catches up",
                                   formatted("dirty from offset {}", log->firstDirtyOffset()));
  if (log->config().deletes && log->logStartOffset() < log->logEndOffset())
    context_.trace.reportViolation("old records expire", formatted("the log starts at {}", log->logStartOffset()));
  for (const std::string& name : context_.disk.names(log->directory()))
    if (name.ends_with(".cleaned") || name.ends_with(".swap"))
      context_.trace.reportViolation("the cleaner leaves no files", name);
}

}  // namespace klamm::disk_sim
