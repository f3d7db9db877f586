#include "sim/clients/workload/logs.h"

#include <algorithm>

#include "record/batch.h"

namespace klamm::sim {
namespace {

constexpr std::size_t kByteLimit = std::size_t{64} << 20;

/// The records of a partition by offset; null for one that nobody has sent.
using Records = std::vector<SentRecord*>;

void addRecords(ClientHistory& history, const Buffer& batch, Records& to) {
  auto reader = record::RecordBatchView::parse(batch)->records(kByteLimit);
  for (record::RecordView record; reader->next(record);) to.push_back(history.find(asText(*record.value)));
}

void mark(const Records& records, bool SentRecord::* flag) {
  for (SentRecord* sent : records) {
    if (sent != nullptr) sent->*flag = true;
  }
}

const SentRecord* recordAt(const std::vector<Records>& logs, std::int32_t partition, std::int64_t offset) {
  const Records& log = logs.at(static_cast<std::size_t>(partition));
  return offset < std::ssize(log) ? log[static_cast<std::size_t>(offset)] : nullptr;
}

bool isIdempotent(const App& app) { return app.has("enable.idempotence", "true"); }

/// Returns true if no request with this record can fail, unless its batch is too large for the topic.
bool isUndisturbed(const Plan& plan, const SentRecord& sent) {
  const auto isHarmless = [](const Fault& fault) { return fault.kind == FaultKind::LowerLimit; };
  return sent.at - World::kStart >= plan.brokersLearnWithin &&
         std::all_of(plan.faults.begin(), plan.faults.end(), isHarmless);
}

/// Returns true if the topic may reject a batch of this writer while later ones are in flight. A writer that adapts its
/// batches sends each new size alone. That cannot foresee a limit that drops, or a batch that compresses badly.
bool mayRejectPipelinedBatchOf(const Plan& plan, const App& writer) {
  if (!writer.growsBatches()) return plan.mayRejectSmallBatchOf(writer);
  return plan.has(FaultKind::LowerLimit) || (writer.compresses() && plan.mayRejectSmallBatchOf(writer));
}

/// Without idempotence, only acknowledged records keep their order. A broker may handle a broken connection's remaining
/// requests after those of the next connection.
bool keepsOrder(const Plan& plan, const SentRecord& sent) {
  const App& app = *sent.app;
  const bool isAcknowledged = !sent.error && !app.has("acks", "0");
  return isIdempotent(app) || (isAcknowledged && app.has("max.in.flight.requests.per.connection", "1")) ||
         (isUndisturbed(plan, sent) && !mayRejectPipelinedBatchOf(plan, app));
}

/// Returns the invariant that a log's next record violates, or null. `last` has the highest number of each writer.
const char* violationOfNext(const Plan& plan, SentRecord* sent, std::map<std::string, int>& last) {
  if (sent == nullptr) return "a record was invented";
  if (sent->isRejected) return "a record that send() rejected was written";
  if (std::exchange(sent->isInLog, true)) {
    if (isIdempotent(*sent->app)) return sent->mayRepeat ? nullptr : "an idempotent producer wrote a record twice";
    return isUndisturbed(plan, *sent) ? "a record was written twice without a fault" : nullptr;
  }
  int& before = last[sent->writer];
  before = std::max(before, sent->number);
  return sent->number < before && keepsOrder(plan, *sent) ? "records changed their order" : nullptr;
}

/// The producer believed that such a batch was not written, and may have resent it under a new epoch, as Java does.
bool isLateCopy(const PartitionLog& log, std::int64_t offset) {
  const auto isBefore = [offset](const PartitionLog::Batch& stored) { return stored.header.lastOffset() < offset; };
  return std::partition_point(log.batches().begin(), log.batches().end(), isBefore)->isLateCopy;
}

/// If a batch is stored and its retry is too large, the producer starts a new epoch, as Java does.
/// It then writes that batch again, and those that were in flight after it.
void markRepeatable(const PartitionLog& stored, const Records& log) {
  std::set<std::pair<std::int64_t, std::int16_t>> abandoned;
  for (const PartitionLog::Batch& batch : stored.batches()) {
    const Records records(log.begin() + batch.header.baseOffset, log.begin() + batch.header.nextOffset());
    if (records.front() == nullptr) continue;
    const std::pair epoch(batch.header.producerId, batch.header.producerEpoch);
    if (stored.wasTooLarge(batch.header)) abandoned.insert(epoch);
    if (abandoned.contains(epoch)) mark(records, &SentRecord::mayRepeat);
  }
}

void checkLog(Context& context, std::size_t partition, const Records& log) {
  const PartitionLog& stored = *context.cluster.image().topic(Context::kTopic)->partitions[partition].log;
  markRepeatable(stored, log);
  std::map<std::string, int> last;
  for (std::size_t offset = 0; offset < log.size(); ++offset) {
    if (log[offset] != nullptr && isLateCopy(stored, static_cast<std::int64_t>(offset))) continue;
    const char* invariant = violationOfNext(context.plan, log[offset], last);
    if (invariant == nullptr) continue;
    const std::string name = log[offset] == nullptr ? "a record" : log[offset]->name();
    context.reportViolation(invariant, fmt::format("{} at offset {} of partition {}", name, offset, partition));
    return;
  }
}

/// The last attempt of a batch.
struct Attempt {
  std::int32_t count = 0;
  bool wasRejected = false;  ///< this attempt or an earlier one was too large
};
using AttemptsByFirstRecord = std::map<const SentRecord*, Attempt>;

void checkAttempt(Context& context, const protocol::ProduceRequest::PartitionProduceData& sent,
                  AttemptsByFirstRecord& attempts) {
  const Buffer batch = sent.records->buffer();
  Records records;
  addRecords(context.history, batch, records);
  mark(records, &SentRecord::hasLeftClient);
  if (context.plan.hasProcessors) return;  // they also write to other topics

  const record::BatchHeader header = *record::BatchHeader::parse(batch.view());
  Attempt& last = attempts.try_emplace(records.front(), Attempt{.count = header.count}).first->second;
  if (header.count != last.count && !last.wasRejected)
    context.reportViolation("a batch that may be stored was changed", records.front()->name());
  if (header.count != last.count) last = {.count = header.count};
  const auto& partitions = context.cluster.image().topic(Context::kTopic)->partitions;
  last.wasRejected |= partitions.at(static_cast<std::size_t>(sent.index)).log->wasTooLarge(header);
}

/// Marks the records of all Produce requests, and checks that a batch changes only after a rejection.
void checkFrames(Context& context) {
  AttemptsByFirstRecord attempts;
  for (const Buffer& frame : context.history.frames) {
    const auto request = protocol::parseRequest(frame);
    if (request->api->key != protocol::ApiKey::Produce) continue;
    const auto produce = protocol::decode<protocol::ProduceRequest>(request->body, request->version());
    for (const auto& topic : produce->topicData) {
      for (const auto& partition : topic.partitionData) checkAttempt(context, partition, attempts);
    }
  }
}

/// Without acks=all, a leader change may lose unreplicated records. With acks=0, a record succeeds once the kernel
/// has it, even if the connection then breaks or the broker rejects the record.
bool mayBeLost(Context& context, const SentRecord& sent) {
  if (sent.app->has("acks", "all")) return false;
  if (sent.isLostWithLeader) return true;
  if (sent.app->has("acks", "1")) return false;
  const auto concernsLeaders = [](const Fault& fault) {
    using enum FaultKind;
    constexpr FaultKind kHarmless[] = {MoveCoordinator, NoMemory, LowerLimit, SlowLink, CutLink, Throttle};
    return std::ranges::find(kHarmless, fault.kind) == std::end(kHarmless);
  };
  const auto& faults = context.plan.faults;
  const bool isEarly = sent.at - World::kStart < context.plan.brokersLearnWithin;
  return sent.hasLeftClient && (isEarly || context.plan.mayRejectSmallBatchOf(*sent.app) ||
                                std::any_of(faults.begin(), faults.end(), concernsLeaders));
}

void checkAcknowledged(Context& context, const std::vector<Records>& logs) {
  for (const SentRecord& sent : context.history.sent) {
    if (sent.results == 0) {
      context.reportViolation("a record has no result", sent.name());
      return;
    }
    if (sent.error) continue;
    if (sent.offset < 0 && !sent.app->has("acks", "0")) {
      context.reportViolation("an acknowledged record has no offset", sent.name());
      return;
    }
    const bool isThere = sent.offset >= 0 ? recordAt(logs, sent.partition, sent.offset) == &sent : sent.isInLog;
    if (!isThere && !mayBeLost(context, sent)) {
      context.reportViolation("an acknowledged record is not in the log",
                              fmt::format("{}, offset {} of partition {}", sent.name(), sent.offset, sent.partition));
      return;
    }
  }
}

/// The new topic must contain everything that was sent after recovery.
void checkNewTopic(Context& context, const std::vector<Records>& logs) {
  for (const Records& log : logs) mark(log, &SentRecord::isInLog);
  for (const SentRecord& sent : context.history.sent) {
    if (!sent.error && sent.at - World::kStart > context.healthyAt && !sent.isInLog &&
        !context.plan.hidesDeadLeaderFrom(*sent.app)) {
      context.reportViolation("a record is not in the topic that was created again", sent.name());
      return;
    }
  }
}

void checkReturned(Context& context, const std::vector<Records>& logs) {
  for (const ReturnedRecord& returned : context.history.returned) {
    if (returned.sent == nullptr || recordAt(logs, returned.partition, returned.offset) != returned.sent) {
      context.reportViolation(
          "a consumer returned what is not in the log",
          fmt::format("{}: offset {} of partition {}", returned.app->name, returned.offset, returned.partition));
      return;
    }
  }
}

}  // namespace

void checkLogs(Context& context) {
  std::vector<Records> logs;
  Records lost;
  for (const Partition& partition : context.cluster.image().topic(Context::kTopic)->partitions) {
    Records& log = logs.emplace_back();
    for (const PartitionLog::Batch& batch : partition.log->batches()) addRecords(context.history, batch.bytes, log);
    for (const Buffer& batch : partition.log->lost()) addRecords(context.history, batch, lost);
  }
  if (context.plan.has(FaultKind::Recreate)) {
    checkNewTopic(context, logs);  // the first logs are gone
    return;
  }
  mark(lost, &SentRecord::isLostWithLeader);
  checkFrames(context);
  for (std::size_t i = 0; i < logs.size() && !context.isOver(); ++i) checkLog(context, i, logs[i]);
  if (!context.isOver()) checkAcknowledged(context, logs);
  if (!context.isOver()) checkReturned(context, logs);
}

}  // namespace klamm::sim
