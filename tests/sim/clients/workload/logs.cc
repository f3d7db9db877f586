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
  const auto isHarmless = [](const Fault& fault) {
    return fault.kind == FaultKind::LowerLimit || fault.kind == FaultKind::Backlog;
  };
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
    if (isIdempotent(*sent->app)) return "an idempotent producer wrote a record twice";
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

void checkLog(Context& context, std::size_t partition, const Records& log) {
  const PartitionLog& stored = *context.cluster.image().topic(Context::kTopic)->partitions[partition].log;
  std::map<std::string, int> last;
  for (std::size_t offset = 0; offset < log.size(); ++offset) {
    if (log[offset] != nullptr && isLateCopy(stored, static_cast<std::int64_t>(offset))) continue;
    const char* invariant = violationOfNext(context.plan, log[offset], last);
    if (invariant == nullptr) continue;
    const std::string name = log[offset] == nullptr ? "a record" : log[offset]->name();
    context.reportViolation(invariant, formatted("{} at offset {} of partition {}", name, offset, partition));
    return;
  }
}

/// The last attempt of a batch, by its first record.
using Attempts = std::map<const SentRecord*, record::BatchHeader>;

/// Returns true if the batch may follow `last`, which had the same first record, with another number of records.
bool mayChange(const App& writer, const PartitionLog& log, const record::BatchHeader& last,
               const record::BatchHeader& batch) {
  // Without idempotence, a retry repeats a stored batch whether it is split or not.
  if (!isIdempotent(writer)) return writer.growsBatches() || log.wasTooLarge(last);
  return log.wasTooLarge(last) || log.wasOutOfOrder(last) || batch.producerEpoch != last.producerEpoch;
}

void checkAttempt(Context& context, const protocol::ProduceRequest::PartitionProduceData& sent, Attempts& attempts) {
  const Buffer batch = sent.records->buffer();
  Records records;
  addRecords(context.history, batch, records);
  mark(records, &SentRecord::hasLeftClient);
  if (context.plan.hasProcessors) return;  // they also write to other topics

  const record::BatchHeader header = *record::BatchHeader::parse(batch.view());
  record::BatchHeader& last = attempts.try_emplace(records.front(), header).first->second;
  const App& writer = *records.front()->app;
  const bool isProbe = isIdempotent(writer) && header.count == 1 && header.baseSequence == last.baseSequence;
  if (isProbe) return;
  const auto& partitions = context.cluster.image().topic(Context::kTopic)->partitions;
  const PartitionLog& log = *partitions.at(static_cast<std::size_t>(sent.index)).log;
  if (header.count != last.count && !mayChange(writer, log, last, header))
    context.reportViolation("a batch that may be stored was changed", records.front()->name());
  last = header;
}

/// Marks the records of all Produce requests, and checks that a batch changes only after a rejection, or for a probe.
void checkFrames(Context& context) {
  Attempts attempts;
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
    constexpr FaultKind kHarmless[] = {MoveCoordinator, NoMemory, LowerLimit, SlowLink, CutLink, Throttle, Backlog};
    return std::ranges::find(kHarmless, fault.kind) == std::end(kHarmless);
  };
  const auto& faults = context.plan.faults;
  const bool isEarly = sent.at - World::kStart < context.plan.brokersLearnWithin;
  return sent.hasLeftClient && (isEarly || context.plan.mayRejectSmallBatchOf(*sent.app) ||
                                std::any_of(faults.begin(), faults.end(), concernsLeaders));
}

/// A record may fail as too large only if a limit has dropped under its stored batch. If a leader change then loses
/// that batch, the producer cannot tell the gap from another stored batch, so the batches after it may fail too.
void checkTooLarge(Context& context) {
  const auto isTooLarge = [](const SentRecord& sent) { return sent.error.code() == ErrorCode::MessageTooLarge; };
  std::set<std::pair<const App*, std::int32_t>> gaps;
  for (const SentRecord& sent : context.history.sent) {
    if (isTooLarge(sent) && sent.isLostWithLeader) gaps.emplace(sent.app, sent.partition);
  }
  for (const SentRecord& sent : context.history.sent) {
    if (!isTooLarge(sent) || sent.isInLog || gaps.contains({sent.app, sent.partition})) continue;
    context.reportViolation("a record fails because its batch is too large", sent.name());
    return;
  }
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
                              formatted("{}, offset {} of partition {}", sent.name(), sent.offset, sent.partition));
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
          formatted("{}: offset {} of partition {}", returned.app->name, returned.offset, returned.partition));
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
  if (!context.isOver()) checkTooLarge(context);
  if (!context.isOver()) checkAcknowledged(context, logs);
  if (!context.isOver()) checkReturned(context, logs);
}

}  // namespace klamm::sim
