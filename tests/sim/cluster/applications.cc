#include "sim/cluster/applications.h"

#include <klamm/consumer.h>
#include <klamm/producer.h>

#include <algorithm>
#include <map>

namespace klamm::cluster_sim {
namespace {

using namespace std::chrono_literals;

}  // namespace

/// One consumer, from joining the group to leaving it. Each commit has a unique text as its metadata, which identifies
/// its record in the offsets topic.
class Applications::Member final : public RebalanceListener {
 public:
  Member(Applications& owner, std::string name)
      : owner_(owner), cluster_(owner.cluster_), name_(std::move(name)), consumer_(config()) {}

  void run() {
    consumer_.subscribe({kTopic}, std::shared_ptr<RebalanceListener>(std::shared_ptr<void>(), this));
    while (!owner_.isDone() &&
           (owner_.isFinishing_ || !cluster_.onceIn(owner_.protocol_ == Protocol::Eager ? 100 : 25))) {
      for (const auto& record : consumer_.poll(300ms)) take(record.partition, record.offset, *record.value);
      try {
        if (cluster_.onceIn(2)) commit();
        if (cluster_.onceIn(3) || owner_.isFinishing_) checkCommitted();
      } catch (const KafkaException& failure) {
        cluster_.trace.logEvent("{}: {}", name_, failure.what());
      }
    }
    consumer_.close(1s);
  }

 private:
  void onPartitionsAssigned(const TopicPartitions& partitions) override {
    for (const TopicPartition& topicPartition : partitions)
      owner_.ownership_.take(name_, consumer_.groupMetadata().memberId, topicPartition.partition);
  }

  /// A slow listener gives the other members time to take a partition too early.
  void onPartitionsRevoked(const TopicPartitions& partitions) override {
    if (owner_.protocol_ != Protocol::Eager && cluster_.onceIn(2)) owner_.machine_.sleep(Millis(cluster_.below(1500)));
    for (const TopicPartition& topicPartition : partitions) {
      next_.erase(topicPartition.partition);
      owner_.ownership_.release(name_, topicPartition.partition);
    }
  }

  [[nodiscard]] Config config() {
    Config config = owner_.configOf(name_);
    config.set("group.id", "readers").set("auto.offset.reset", "earliest").set("enable.auto.commit", "false");
    config.set("max.poll.interval.ms", "8000");
    Protocol protocol = owner_.protocol_;
    if (protocol == Protocol::Mixed)
      protocol =
          cluster_.anyOf<Protocol>({Protocol::Eager, Protocol::Cooperative, Protocol::Consumer, Protocol::Consumer});
    // A loaded group knows only its selected assignor, so all classic members must prefer the same one.
    if (protocol == Protocol::Eager && owner_.protocol_ == Protocol::Mixed)
      config.set("partition.assignment.strategy", "cooperative-sticky,range");
    if (protocol == Protocol::Cooperative) config.set("partition.assignment.strategy", "cooperative-sticky");
    if (protocol == Protocol::Consumer)
      config.set("group.protocol", "consumer").set("group.remote.assignor", cluster_.onceIn(3) ? "range" : "uniform");
    else
      config.set("session.timeout.ms", "6000").set("heartbeat.interval.ms", "1000");
    return config.set("client.rack", formatted("rack{}", 1 + cluster_.below(cluster_.brokers())));
  }

  void take(std::int32_t partition, std::int64_t offset, const std::string& value) {
    owner_.invariants_.history({kTopic, partition})
        .expectCommitted(offset, value, "a consumer reads past the high watermark");
    if (!owner_.ownership_.holds(name_, partition))
      cluster_.reportViolation("a consumer reads a partition that it does not own", "{}: {}", name_, partition);
    std::int64_t& read = owner_.progress(partition).read;
    std::int64_t& next = next_.try_emplace(partition, offset).first->second;
    if (offset != next || offset > read || value != std::to_string(offset))
      cluster_.reportViolation("a consumer skips or repeats records",
                               "{}: record {} at offset {} of partition {}; next is {}", name_, value, offset,
                               partition, std::min(next, read));
    ++next;
    read = std::max(read, next);
  }

  void commit() {
    OffsetMap offsets;
    for (const auto& [partition, next] : next_) {
      if (next <= owner_.progress(partition).committed) continue;
      ++owner_.commits_;
      offsets[{kTopic, partition}] = {.offset = next, .metadata = formatted("<{}:{}>", owner_.commits_, next)};
    }
    if (offsets.empty()) return;
    consumer_.commitSync(offsets, 1s);
    for (const auto& [partition, offset] : offsets) noteCommitted(partition.partition, offset);
  }

  /// Returns where the commit is in the offsets topic. After retries it may be there several times.
  std::int64_t noteCommitted(std::int32_t partition, const OffsetAndMetadata& offset) {
    const auto records = owner_.invariants_.history(kOffsets).find(offset.metadata);
    if (records.empty() || !offset.metadata.ends_with(formatted(":{}>", offset.offset))) {
      cluster_.reportViolation("a committed offset is not replicated", "{}: {}", name_, offset.metadata);
      return -1;
    }
    Progress& progress = owner_.progress(partition);
    progress.commitRecord = std::max(progress.commitRecord, records.front());
    progress.committed = std::max(progress.committed, offset.offset);
    return records.back();
  }

  void checkCommitted() {
    const TopicPartition partition{kTopic, cluster_.below(kPartitions)};
    const std::int64_t least =
        owner_.mayReachReplacedCoordinator() ? -1 : owner_.progress(partition.partition).commitRecord;
    const OffsetMap found = consumer_.committed({partition}, 500ms);
    const std::int64_t record = found.empty() ? -1 : noteCommitted(partition.partition, found.at(partition));
    if (record < least)
      cluster_.reportViolation("a committed offset is lost", "{}: commit record {} instead of {}", name_, record,
                               least);
  }

  Applications& owner_;
  Cluster& cluster_;
  std::string name_;
  std::map<std::int32_t, std::int64_t> next_;  ///< next offset by partition, since it was assigned
  Consumer<std::string, std::string> consumer_;
};

void Applications::start() {
  startThread([this] { produce(); });
  for (int member = (protocol_ == Protocol::Eager ? 1 : 2) + cluster_.below(2); member > 0; --member) {
    startThread([this, member] {
      while (!isDone()) {
        if (protocol_ != Protocol::Eager) machine_.sleep(Millis(cluster_.below(1500)));  // so that partitions move
        Member(*this, formatted("consumer{}", member)).run();
      }
    });
  }
}

void Applications::produce() {
  Producer<std::string, std::string> producer(configOf("producer"));
  while (!isFinishing_) {
    const std::int32_t partition = cluster_.below(kPartitions);
    const std::int64_t number = progress(partition).sent++;
    Producer<std::string, std::string>::Record record{.topic = kTopic, .value = std::to_string(number)};
    record.partition = partition;
    producer.send(record, [this, partition, number](const RecordMetadata& sent, const Error& error) {
      onSent(partition, number, sent.offset, error);
    });
    machine_.sleep(Millis(cluster_.below(cluster_.onceIn(2) ? 10 : 600)));
  }
  producer.close();
}

/// No fault lasts as long as delivery.timeout.ms, so every record must arrive.
void Applications::onSent(std::int32_t partition, std::int64_t number, std::int64_t offset, const Error& error) {
  if (error) {
    cluster_.reportViolation("a record is not delivered", "{}", error.message());
    return;
  }
  invariants_.history({kTopic, partition})
      .expectCommitted(offset, std::to_string(number), "an acknowledged record is not committed");
  if (offset != number)
    cluster_.reportViolation("records are duplicated or reordered", "partition {}: record {} has offset {}", partition,
                             number, offset);
  ++progress(partition).acknowledged;
}

bool Applications::isDone() const {
  const auto isComplete = [](const Progress& state) {
    return state.acknowledged == state.sent && state.committed == state.sent;
  };
  return isFinishing_ && std::all_of(progress_.begin(), progress_.end(), isComplete);
}

}  // namespace klamm::cluster_sim
