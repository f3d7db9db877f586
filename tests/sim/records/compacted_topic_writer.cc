#include "sim/records/compacted_topic_writer.h"

#include "base/format.h"
#include "log/transaction_marker.h"
#include "record/batch_builder.h"

namespace klamm::sim {
namespace {

/// Producers 0 and 1 are transactional, and 2 is idempotent.
constexpr std::int64_t kIdempotent = 2;
constexpr std::uint64_t kRecordsPerKey = 6;

[[nodiscard]] record::BatchFields fieldsOf(std::int64_t producerId, broker::log::ProducerStates& producers) {
  if (producerId > kIdempotent) return {};
  const auto known = producers.all().find(producerId);
  const auto* last = known == producers.all().end() ? nullptr : known->second.last();
  return {.producerId = producerId,
          .producerEpoch = 0,
          .baseSequence = last == nullptr ? 0 : last->lastSequence + 1,
          .transactional = producerId < kIdempotent};
}

}  // namespace

broker::config::BrokerConfig::Entries busyCleanerConfig(Random& random) {
  const auto oneOf = [&](const char* first, const char* second) { return random.below(2) == 0 ? first : second; };
  return {{"log.roll.ms", oneOf("100", "300")},
          {"log.cleaner.backoff.ms", "100"},
          {"log.cleaner.min.cleanable.ratio", oneOf("0", "0.1")},
          {"log.cleaner.delete.retention.ms", oneOf("0", "300")},
          {"log.cleaner.dedupe.buffer.size", oneOf("250", "1048576")},
          {"log.cleaner.io.buffer.size", oneOf("700", "524288")},
          {"log.retention.check.interval.ms", "300"},
          {"log.segment.delete.delay.ms", oneOf("0", "60000")}};
}

CompactedTopicWriter::Write CompactedTopicWriter::next(broker::log::PartitionLog& log, Random& random,
                                                       std::int64_t nowMillis) {
  const auto producerId = static_cast<std::int64_t>(random.below(5));
  const bool isOpen = log.producers().hasOpenTransaction(producerId, 0);
  if (isOpen && random.below(3) != 0) return endTransaction(producerId, random.below(2) == 0, nowMillis);
  record::BatchBuilder builder;
  for (std::uint64_t left = 1 + random.below(3); left > 0; --left) {
    ++written_;
    const std::string key = formatted("k{}", written_ / kRecordsPerKey + random.below(8));
    const std::string value = formatted("v{}", written_);
    (void)builder.append(nowMillis, asBytes(key), random.below(3) == 0 ? std::nullopt : std::optional(asBytes(value)));
  }
  const record::BatchFields fields = fieldsOf(producerId, log.producers());
  Write write{.batch = builder.close(fields).value()};
  if (fields.transactional && !isOpen)
    write.params.guard = log.producers().beginVerification(producerId, {written_, 0, fields.baseSequence});
  return write;
}

CompactedTopicWriter::Write CompactedTopicWriter::endTransaction(std::int64_t producerId, bool isCommit,
                                                                 std::int64_t nowMillis) {
  return {broker::log::TransactionMarker{
              .producerId = producerId, .producerEpoch = 0, .isCommit = isCommit, .coordinatorEpoch = 0}
              .toBatch(nowMillis),
          {.requiredAcks = 1, .origin = broker::log::AppendOrigin::Coordinator}};
}

}  // namespace klamm::sim
