#include "kafka/verifiable/events.h"

#include <nlohmann/json.hpp>

#include "common/java_text.h"

namespace klamm::tools {
namespace {

using EventJson = nlohmann::ordered_json;

EventJson jsonOrNull(const VerifiableEvents::Text& text) {
  return text ? EventJson(std::string(*text)) : EventJson(nullptr);
}

}  // namespace

/// A line under construction. Threading: value type.
class VerifiableEvents::Line {
 public:
  explicit Line(std::string_view name) : json_{{"timestamp", 0}, {"name", std::string(name)}} {}
  template <class Value>
  Line& set(const char* key, Value&& value) {
    json_[key] = std::forward<Value>(value);
    return *this;
  }
  Line& setOffsets(const AcknowledgedOffsets& offsets) {
    EventJson partitions = EventJson::array();
    std::size_t count = 0;
    for (const auto& [name, list] : offsets) {
      count += list.size();
      partitions.push_back(
          EventJson{{"topic", name.topic}, {"partition", name.partition}, {"count", list.size()}, {"offsets", list}});
    }
    return set("count", count).set("partitions", std::move(partitions));
  }
  [[nodiscard]] std::string finished(std::int64_t timestamp) {
    json_["timestamp"] = timestamp;
    return json_.dump(-1, ' ', false, EventJson::error_handler_t::replace) + '\n';
  }

 private:
  EventJson json_;
};

void VerifiableEvents::sendSucceeded(Text key, std::string_view value, const RecordMetadata& sent) {
  Line line("producer_send_success");
  line.set("key", jsonOrNull(key)).set("value", std::string(value)).set("offset", sent.offset);
  line.set("topic", std::string(sent.topic)).set("partition", sent.partition);
  write(line);
}

void VerifiableEvents::sendFailed(std::string_view topic, Text key, std::string_view value, const Error& error) {
  Line line("producer_send_error");
  line.set("topic", std::string(topic)).set("key", jsonOrNull(key)).set("value", std::string(value));
  line.set("exception", "class " + javaClassOf(error.code())).set("message", error.message());
  write(line);
}

void VerifiableEvents::toolData(std::int64_t sent, std::int64_t acked, std::int64_t targetThroughput,
                                double averageThroughput) {
  Line line("tool_data");
  line.set("sent", sent)
      .set("acked", acked)
      .set("target_throughput", targetThroughput)
      .set("avg_throughput", averageThroughput);
  write(line);
}

void VerifiableEvents::recordData(const ConsumerRecord<std::string_view, std::string_view>& record) {
  Line line("record_data");
  line.set("key", jsonOrNull(record.key))
      .set("value", jsonOrNull(record.value))
      .set("topic", std::string(record.topic));
  line.set("partition", record.partition).set("offset", record.offset);
  write(line);
}

void VerifiableEvents::printRecordsConsumed(std::size_t count, const std::vector<ConsumedRange>& ranges) {
  EventJson partitions = EventJson::array();
  for (const ConsumedRange& range : ranges) {
    partitions.push_back(EventJson{{"topic", range.partition.topic},
                                   {"partition", range.partition.partition},
                                   {"count", range.count},
                                   {"minOffset", range.minOffset},
                                   {"maxOffset", range.maxOffset}});
  }
  Line line("records_consumed");
  line.set("count", count).set("partitions", std::move(partitions));
  write(line);
}

void VerifiableEvents::printOffsetsCommitted(const OffsetMap& offsets, const Error& error) {
  EventJson list = EventJson::array();
  for (const auto& [partition, committed] : offsets)
    list.push_back(
        EventJson{{"topic", partition.topic}, {"partition", partition.partition}, {"offset", committed.offset}});
  Line line("offsets_committed");
  line.set("offsets", std::move(list));
  if (error) line.set("error", error.message());
  line.set("success", !error);
  write(line);
}

void VerifiableEvents::printOffsetResetStrategySet(const std::string& strategy) {
  Line line("offset_reset_strategy_set");
  write(line.set("offsetResetStrategy", strategy));
}

void VerifiableEvents::printRecordsAcquired(const AcknowledgedOffsets& offsets) {
  Line line("records_consumed");
  write(line.setOffsets(offsets));
}

void VerifiableEvents::printOffsetsAcknowledged(const AcknowledgedOffsets& offsets, const Error& error,
                                                const std::optional<TypeCounts>& counts) {
  Line line("offsets_acknowledged");
  line.setOffsets(offsets).set("success", !error);
  if (error) line.set("error", error.message());
  if (counts) line.set("ackTypeCounts", *counts);
  write(line);
}

bool VerifiableEvents::failed() const {
  const std::lock_guard lock(mutex_);
  return out_.failed();
}

void VerifiableEvents::bare(std::string_view name) {
  Line line(name);
  write(line);
}

void VerifiableEvents::assignment(std::string_view name, const TopicPartitions& partitions) {
  EventJson list = EventJson::array();
  for (const TopicPartition& partition : partitions)
    list.push_back(EventJson{{"topic", partition.topic}, {"partition", partition.partition}});
  Line line(name);
  line.set("partitions", std::move(list));
  write(line);
}

void VerifiableEvents::write(Line& line) {
  const std::lock_guard lock(mutex_);  // read the time under the lock, so that timestamps are in order
  if (out_.failed()) return;
  out_.write(line.finished(now_()));
  out_.flush();
}

}  // namespace klamm::tools
