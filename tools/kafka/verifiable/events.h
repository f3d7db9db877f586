#pragma once
// The JSON lines of Kafka's verifiable clients. A test harness reads them to learn what a client did, and when.

#include <klamm/consumer.h>
#include <klamm/error.h>
#include <klamm/share_consumer.h>

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/terminal.h"

namespace klamm::tools {

/// The records that one poll returned from one partition. Threading: value type.
struct ConsumedRange {
  TopicPartition partition = {};
  std::int64_t count = 0;
  std::int64_t minOffset = 0;
  std::int64_t maxOffset = 0;
};

/// Writes and flushes one complete line per event, with Kafka's field names:
///
///     {"timestamp":1795268309652,"name":"producer_send_success","key":null,"value":"0","offset":0,"topic":"t",
///         "partition":0}
///
/// Invalid UTF-8 becomes U+FFFD. If the reader goes away, lines are dropped and failed() returns true. Source:
/// org.apache.kafka.tools.VerifiableProducer, VerifiableConsumer and VerifiableShareConsumer of Kafka 4.4.
/// Threading: any thread; timestamps never decrease.
class VerifiableEvents {
 public:
  using Text = std::optional<std::string_view>;  ///< nullopt prints as null
  using Now = std::function<std::int64_t()>;

  /// Lines go to `descriptor`; `now` is milliseconds since 1970.
  VerifiableEvents(int descriptor, Now now) : now_(std::move(now)), out_(descriptor) {}

  void printStartupComplete() { bare("startup_complete"); }
  void printShutdownRequested() { bare("shutdown_requested"); }
  void printShutdownComplete() { bare("shutdown_complete"); }

  void sendSucceeded(Text key, std::string_view value, const RecordMetadata& sent);
  void sendFailed(std::string_view topic, Text key, std::string_view value, const Error& error);
  void toolData(std::int64_t sent, std::int64_t acked, std::int64_t targetThroughput, double averageThroughput);

  void printPartitionsAssigned(const TopicPartitions& partitions) { assignment("partitions_assigned", partitions); }
  void printPartitionsRevoked(const TopicPartitions& partitions) { assignment("partitions_revoked", partitions); }
  void recordData(const ConsumerRecord<std::string_view, std::string_view>& record);
  /// As in Kafka, `count` is the number that poll() returned, even if --max-messages excludes some from the ranges.
  void printRecordsConsumed(std::size_t count, const std::vector<ConsumedRange>& ranges);
  void printOffsetsCommitted(const OffsetMap& offsets, const Error& error);

  using TypeCounts = std::map<std::string, std::int64_t>;  ///< by "ACCEPT", "RELEASE", ...
  void printOffsetResetStrategySet(const std::string& strategy);
  /// The share consumer's form of printRecordsConsumed(), which lists every offset.
  void printRecordsAcquired(const AcknowledgedOffsets& offsets);
  void printOffsetsAcknowledged(const AcknowledgedOffsets& offsets, const Error& error,
                                const std::optional<TypeCounts>& counts);

  [[nodiscard]] bool failed() const;

 private:
  class Line;
  void bare(std::string_view name);
  void assignment(std::string_view name, const TopicPartitions& partitions);
  void write(Line& line);

  const Now now_;
  mutable std::mutex mutex_;
  Output out_;
};

}  // namespace klamm::tools
