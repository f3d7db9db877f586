// The methods of Embedded that use clients. Each call makes its own, so that it never starts from stale metadata.
// They have their own file, so that a program that only starts a broker does not link the clients.

#include <klamm/admin.h>
#include <klamm/broker/embedded.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>

#include <algorithm>
#include <thread>

#include "base/format.h"
#include "base/time_limit.h"
#include "faults/fault_table.h"

namespace klamm::broker {
namespace {

using Reader = Consumer<std::string, std::string>;

constexpr Millis kRetryInterval{10};

/// The client settings and the deadline of one call.
class TestKitCall {
 public:
  TestKitCall(Config config, Millis timeout) : config_(std::move(config)), timeout_(withinLimit(timeout)) {
    config_.set("client.id", std::string(faults::kInjectorClientId));
    config_.set("retry.backoff.ms", std::to_string(kRetryInterval.count()));
    config_.set("request.timeout.ms", "2000");  // moves on from a paused node
  }

  [[nodiscard]] Config config() const { return config_; }
  [[nodiscard]] Reader reader(bool uncommitted) const {
    return Reader(config()
                      .set("isolation.level", uncommitted ? "read_uncommitted" : "read_committed")
                      .set("auto.offset.reset", "earliest")
                      .set("allow.auto.create.topics", "false")
                      .set("fetch.max.wait.ms", std::to_string(kRetryInterval.count())));
  }
  /// Returns the time limit for a request. It is never tiny, so that check() can report what the last response said.
  [[nodiscard]] Millis left() const {
    return std::clamp(std::chrono::ceil<Millis>(end_ - systemClock().now()), Millis(5000), Millis(INT32_MAX));
  }
  /// Throws TimeoutException after the deadline.
  void check(std::string_view state) const {
    if (systemClock().now() < end_) return;
    throwError(Error(ErrorCode::RequestTimedOut, formatted("{} (waited {} ms)", state, timeout_.count())));
  }

  /// Returns the high watermarks of a topic, waiting until it exists.
  [[nodiscard]] std::map<TopicPartition, std::int64_t> endOffsets(const std::string& topic) const {
    Reader consumer = reader(/*uncommitted=*/true);
    while (true) {
      TopicPartitions partitions;
      for (const PartitionInfo& info : consumer.partitionsFor(topic, left()))
        partitions.push_back({topic, info.partition});
      if (!partitions.empty()) return consumer.endOffsets(partitions, left());
      check(formatted("topic {} does not exist", topic));
      std::this_thread::sleep_for(kRetryInterval);
    }
  }

 private:
  Config config_;
  Millis timeout_;
  TimePoint end_ = systemClock().now() + timeout_;
};

[[nodiscard]] StoredRecord copyOf(const ConsumerRecord<std::string, std::string>& record) {
  StoredRecord copy{.partition = record.partition,
                    .offset = record.offset,
                    .timestamp = record.timestamp,
                    .key = record.key,
                    .value = record.value};
  for (const Header& header : record.headers)
    copy.headers.emplace_back(header.key, header.value ? std::optional(asText(*header.value)) : std::nullopt);
  return copy;
}

[[nodiscard]] bool readsCommitted(Admin& admin, const std::string& shareGroup, const TestKitCall& call) {
  const ConfigResource resource{ConfigResource::Type::Group, shareGroup};
  const auto settings = admin.describeConfigs({resource}, {.timeout = call.left()}).values.at(resource).get();
  return std::ranges::any_of(settings, [](const ConfigEntry& setting) {
    return setting.name == "share.isolation.level" && setting.value == "read_committed";
  });
}

/// Returns false if `reader` finds no record from `offset` on, and no open transaction hides any.
[[nodiscard]] bool hasRecordsFrom(Reader& reader, Admin& admin, const TopicPartition& partition, std::int64_t offset,
                                  const TestKitCall& call) {
  const auto listed = admin.listOffsets({{partition, OffsetSpec::latest()}}, {.timeout = call.left()});
  const std::int64_t end = listed.values.at(partition).get().offset;
  if (reader.endOffsets({partition}, call.left()).at(partition) < end) return true;
  reader.assign({partition});
  reader.seek(partition, offset);
  const TimePoint deadline = systemClock().now() + call.left();
  while (reader.position(partition, call.left()) < end) {
    if (!reader.poll(kRetryInterval).empty() || systemClock().now() >= deadline) return true;
  }
  return false;
}

}  // namespace

void Embedded::createTopic(const std::string& topic, const TopicOptions& options) const {
  const TestKitCall call(clientConfig(), options.timeout);
  const NewTopic created{.name = topic,
                         .partitions = options.partitions,
                         .replicationFactor = options.replicationFactor,
                         .configs = options.configs};
  Admin admin(call.config());
  admin.createTopics({created}, {.timeout = call.left(), .validateOnly = true}).all.get();
  try {
    admin.createTopics({created}, {.timeout = call.left()}).all.get();
  } catch (const TopicExistsException&) {  // a slow request was sent twice
  }
  (void)call.endOffsets(topic);
}

void Embedded::createShareGroup(const std::string& group, const std::vector<std::string>& topics,
                                Timeout timeout) const {
  const TestKitCall call(clientConfig(), timeout);
  TopicPartitions partitions;
  for (const std::string& topic : topics) {
    for (const auto& end : call.endOffsets(topic)) partitions.push_back(end.first);
  }
  const auto starts = call.reader(/*uncommitted=*/true).beginningOffsets(partitions, call.left());
  Admin(call.config()).alterShareGroupOffsets(group, starts, {.timeout = call.left()}).all.get();
}

void Embedded::produce(const std::string& topic, const Values& values, const ProduceOptions& options) const {
  const TestKitCall call(clientConfig(), options.timeout);
  Config config = call.config().set("linger.ms", "0");
  for (const char* key : {"max.block.ms", "delivery.timeout.ms"}) config.set(key, std::to_string(call.left().count()));
  Producer<std::string, std::string> producer(config);
  ProducerRecord<std::string, std::string> record{.topic = topic, .partition = options.partition, .key = options.key};
  for (const auto& [name, value] : options.headers) record.headers.add(name, value);
  std::vector<SendFuture> results;
  for (const auto& value : values) {
    record.value = value;
    results.push_back(producer.send(record));
    if (results.back().wait_for(Millis(0)) != std::future_status::ready) continue;
    (void)results.back().get();  // otherwise each record would wait for a missing topic
    results.pop_back();
  }
  for (auto& result : results) (void)result.get();
}

std::vector<StoredRecord> Embedded::records(const std::string& topic, const ReadOptions& options) const {
  const TestKitCall call(clientConfig(), options.timeout);
  auto ends = call.endOffsets(topic);
  TopicPartitions partitions;
  for (const auto& end : ends) partitions.push_back(end.first);
  Reader consumer = call.reader(options.uncommitted);
  consumer.assign(partitions);
  const auto isUnread = [&](const auto& end) { return consumer.position(end.first, call.left()) < end.second; };
  std::vector<StoredRecord> found;
  while (true) {
    ends.erase(ends.begin(), std::ranges::find_if(ends, isUnread));
    if (ends.empty() && found.size() >= options.atLeast) break;
    call.check(ends.empty() ? formatted("topic {} has {} of {} records", topic, found.size(), options.atLeast)
                            : formatted("cannot read topic {} to its end: a transaction may be open", topic));
    for (const auto& record : consumer.poll(kRetryInterval)) found.push_back(copyOf(record));
  }
  std::stable_sort(found.begin(), found.end(), [](const auto& a, const auto& b) { return a.partition < b.partition; });
  return found;
}

Values Embedded::values(const std::string& topic, const ReadOptions& options) const {
  Values found;
  for (StoredRecord& record : records(topic, options)) found.push_back(std::move(record.value));
  return found;
}

std::int64_t Embedded::awaitCommitted(const std::string& group, const std::string& topic, int partition,
                                      std::int64_t offset, Timeout timeout) const {
  const TestKitCall call(clientConfig(), timeout);
  Admin admin(call.config());
  while (true) {
    const OffsetMap offsets =
        admin.listConsumerGroupOffsets({{group, std::nullopt}}, {.timeout = call.left()}).values.at(group).get();
    const auto found = offsets.find({topic, partition});
    if (found != offsets.end() && found->second.offset >= offset) return found->second.offset;
    call.check(formatted("group {} has committed {} for {}-{}, not {}", group,
                         found == offsets.end() ? "nothing" : std::to_string(found->second.offset), topic, partition,
                         offset));
    std::this_thread::sleep_for(kRetryInterval);
  }
}

void Embedded::awaitAcknowledged(const std::string& group, const std::string& topic, Timeout timeout) const {
  const TestKitCall call(clientConfig(), timeout);
  auto ends = call.endOffsets(topic);
  std::erase_if(ends, [](const auto& end) { return end.second == 0; });
  Admin admin(call.config());
  Reader reader = call.reader(/*uncommitted=*/!readsCommitted(admin, group, call));
  while (!ends.empty()) {
    const auto listed = admin.listShareGroupOffsets({{group, std::nullopt}}, {.timeout = call.left()});
    ShareGroupOffsets offsets = listed.values.at(group).get();
    for (; !ends.empty(); ends.erase(ends.begin())) {
      const TopicPartition& partition = ends.begin()->first;
      const SharePartitionOffsetInfo& at = offsets[partition];
      if (at.lag == 0) continue;
      throwIfError(at.error);
      // The lag also counts markers and aborted records, until a member fetches past them.
      if (!hasRecordsFrom(reader, admin, partition, at.startOffset.value_or(0), call)) continue;
      call.check(formatted("share group {} has {} in {}", group,
                           at.lag ? formatted("a lag of {}", *at.lag) : "no start offset", partition.toString()));
      std::this_thread::sleep_for(kRetryInterval);
      break;
    }
  }
}

}  // namespace klamm::broker
