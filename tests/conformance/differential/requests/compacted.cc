#include "conformance/differential/requests/compacted.h"

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "conformance/differential/requests/suite.h"
#include "conformance/differential/requests/topics.h"
#include "protocol/00_produce.h"

namespace klamm::differential {
namespace {

constexpr std::int64_t kFirstTimestamp = 1'600'000'000'000;
constexpr int kBatches = 25;

void fill(Peer& kafka, const std::string& topic, RandomChoices choices) {
  const auto write = [&](const Buffer& batch) {
    const auto response = kafka.call(produceRequest(kafka, topic, 0, batch), /*version=*/9);
    if (response.responses.front().partitionResponses.front().errorCode != ErrorCode::None)
      throw std::runtime_error("cannot produce to a compacted topic on Apache Kafka");
  };
  for (int i = 0; i < kBatches; ++i) {
    std::vector<std::int64_t> times(static_cast<std::size_t>(choices.between(1, 6)));
    for (std::int64_t& time : times) time = kFirstTimestamp + choices.between(0, 1'000);
    std::vector<std::string> keys(times.size());
    for (std::string& key : keys) key = "key" + std::to_string(choices.between(1, 12));
    write(makeBatch(times, 10, static_cast<compress::CompressionType>(choices.between(0, 4)), keys));
  }
  // This timestamp is late enough to roll a segment, so that the earlier records can be compacted.
  write(makeBatch({kFirstTimestamp + 1'000'000}, 10, compress::CompressionType::None, {"last"}));
}

/// Returns the offset that Kafka's cleaner has reached, or -1 if it has not run.
std::int64_t cleanedUpTo(const Peer& kafka, const std::string& topic) {
  std::ifstream file(kafka.directory() + "/cleaner-offset-checkpoint");
  for (std::string line; std::getline(file, line);)
    if (line.starts_with(topic + " 0 ")) return std::stoll(line.substr(topic.size() + 3));
  return -1;
}

std::int64_t activeSegment(const std::string& directory) {
  std::int64_t last = 0;
  for (const auto& entry : std::filesystem::directory_iterator(directory))
    if (entry.path().extension() == ".log") last = std::max<std::int64_t>(last, std::stoll(entry.path().stem()));
  return last;
}

void awaitCompaction(const Peer& kafka, const std::string& topic) {
  constexpr int kMaxTries = 3'000;
  const std::int64_t end = activeSegment(kafka.directory() + "/" + topic + "-0");
  for (int i = 0; i < kMaxTries; ++i) {
    if (cleanedUpTo(kafka, topic) >= end) return;
    ::usleep(10'000);
  }
  throw std::runtime_error("Apache Kafka did not compact " + topic);
}

/// Also copies the leader epochs, because the first batch of an epoch may be gone.
void copySegments(const std::string& from, const std::string& to) {
  for (const auto& entry : std::filesystem::directory_iterator(to))
    if (entry.path().filename() != "partition.metadata") std::filesystem::remove(entry.path());
  for (const auto& entry : std::filesystem::directory_iterator(from))
    if (entry.path().extension() == ".log" || entry.path().filename() == "leader-epoch-checkpoint")
      std::filesystem::copy(entry.path(), to);
}

}  // namespace

std::string compactedLog(int number) { return "compacted-" + std::to_string(number); }

void makeCompactedLogs(Peer& ours, Peer& kafka) {
  const auto random = seededRandom(1);
  const std::map<std::string, std::string> config{
      {"cleanup.policy", "compact"}, {"min.cleanable.dirty.ratio", "0"}, {"segment.ms", "300"}};
  for (int i = 0; i < kCompactedLogs; ++i) {
    createTopic(ours, compactedLog(i), 1, config);
    createTopic(kafka, compactedLog(i), 1, config);
    fill(kafka, compactedLog(i), RandomChoices(*random));
  }
  for (int i = 0; i < kCompactedLogs; ++i) awaitCompaction(kafka, compactedLog(i));
  ours.restart([&] {
    for (int i = 0; i < kCompactedLogs; ++i) {
      const std::string partition = "/" + compactedLog(i) + "-0";
      copySegments(kafka.directory() + partition, ours.directory() + partition);
    }
  });
  for (int i = 0; i < kCompactedLogs; ++i) awaitTopic(ours, compactedLog(i));
}

}  // namespace klamm::differential
