// Reads a topic to its end and commits in one of four ways:  commit-patterns SERVERS TOPIC auto|sync|async|partition
//
//     auto       automatically every second and on close; needs the least code
//     sync       after each poll, blocking; a crash repeats at most one poll's records
//     async      after each poll, without blocking; a final commitSync covers the last one
//     partition  after each partition's records; a crash repeats at most those records

#include <klamm/consumer.h>

#include <chrono>
#include <cstdio>
#include <functional>
#include <map>
#include <string>

namespace {

using Consumer = klamm::Consumer<std::string, std::string>;
using Records = klamm::ConsumerRecords<std::string, std::string>;

int processed = 0;

template <class Range>
void process(const Range& records) {
  for (const auto& record : records) {
    if (record.value) ++processed;
  }
}

bool isAtEnd(Consumer& consumer) {
  const klamm::TopicPartitions partitions = consumer.assignment();
  if (partitions.empty()) return false;  // the group has not given us any yet
  for (const auto& [partition, end] : consumer.endOffsets(partitions)) {
    if (consumer.position(partition) < end) return false;
  }
  return true;
}

void commitSync(Consumer& consumer, const Records& records) {
  process(records);
  if (!records.empty()) consumer.commitSync();
}

void commitAsync(Consumer& consumer, const Records& records) {
  process(records);
  if (records.empty()) return;
  consumer.commitAsync([](const klamm::OffsetMap&, const klamm::Error& error) {
    // Do not retry. The next commit covers this one, and a late retry could move the offset backwards.
    if (error) std::fprintf(stderr, "commit: %s\n", error.message().c_str());
  });
}

void commitByPartition(Consumer& consumer, const Records& records) {
  const klamm::OffsetMap next = records.nextOffsets();
  for (const klamm::TopicPartition& partition : records.partitions()) {
    process(records.records(partition));
    consumer.commitSync({{partition, next.at(partition)}});
  }
}

}  // namespace

int main(int argc, char** argv) {
  const std::map<std::string, std::function<void(Consumer&, const Records&)>> patterns = {
      {"auto", [](Consumer&, const Records& records) { process(records); }},
      {"sync", commitSync},
      {"async", commitAsync},
      {"partition", commitByPartition}};
  const std::string pattern = argc == 4 ? argv[3] : "";
  if (!patterns.contains(pattern)) {
    std::fprintf(stderr, "usage: commit-patterns SERVERS TOPIC auto|sync|async|partition\n");
    return 2;
  }
  try {
    Consumer consumer({{"bootstrap.servers", argv[1]},
                       {"group.id", "commit-" + pattern},
                       {"auto.offset.reset", "earliest"},
                       {"enable.auto.commit", pattern == "auto" ? "true" : "false"},
                       {"auto.commit.interval.ms", "1000"}});
    consumer.subscribe({argv[2]});
    const auto& processAndCommit = patterns.at(pattern);
    while (!isAtEnd(consumer)) {
      const Records records = consumer.poll(std::chrono::milliseconds(500));
      processAndCommit(consumer, records);
    }
    if (pattern == "async") consumer.commitSync();
    consumer.close();  // commits once more with "auto"
    std::printf("%s: %d records\n", pattern.c_str(), processed);
    return 0;
  } catch (const klamm::KafkaException& e) {
    std::fprintf(stderr, "%s\n", e.what());
    return 1;
  }
}
