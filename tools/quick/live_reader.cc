#include "quick/live_reader.h"

#include <algorithm>
#include <utility>

namespace klamm::tools {
namespace {

constexpr Millis kPartitionCheckInterval{1000};

}  // namespace

LiveReader::LiveReader(const Config& config, bool isReadCommitted, std::int64_t startedAt)
    : reader_(config), consumer_(reader_.consumer(isReadCommitted)), startedAt_(startedAt) {}

void LiveReader::add(const inspect::Search& search, const inspect::Cursor& start, std::int32_t partitions,
                     inspect::TopicReader::OnRecord onRecord) {
  if (!start.empty()) partitions = std::max(partitions, start.rbegin()->first + 1);
  Topic& topic = topics_[search.topic] = {search, std::move(onRecord), partitions};
  assign();
  for (const TopicPartition& name : consumer_.assignment()) {
    if (name.topic != search.topic) continue;
    const auto offset = start.find(name.partition);
    consumer_.seek(name, offset != start.end() ? offset->second : 0);
    if (offset != start.end()) continue;
    topic.paused.insert(name.partition);
    consumer_.pause({name});
  }
}

void LiveReader::assign() {
  TopicPartitions selected;
  for (const auto& [name, topic] : topics_)
    for (std::int32_t partition = 0; partition < topic.partitions; ++partition)
      if (topic.search.partition.value_or(partition) == partition) selected.push_back({name, partition});
  consumer_.assign(selected);
}

void LiveReader::poll() {
  const std::size_t count = topics_.size();
  for (const auto& record : consumer_.poll(Millis(250))) {
    const auto topic = topics_.find(record.topic);
    if (topic != topics_.end() && !topic->second.isBeforeStart(record) && !topic->second.onRecord(record))
      topics_.erase(topic);
  }
  if (topics_.size() < count) assign();
  if (systemClock().now() < checkAt_) return;
  for (auto& [name, topic] : topics_) {
    try {
      checkPartitions(topic);
    } catch (const RetriableException&) {  // the consumer logs the cause and keeps trying
    }
  }
  checkAt_ = systemClock().now() + kPartitionCheckInterval;
}

/// Reading begins before the requested start if that is past the end, or within an open transaction.
bool LiveReader::Topic::isBeforeStart(const inspect::RecordView& record) {
  if (started.contains(record.partition)) return false;
  const auto offset = search.from.find(record.partition);
  if (record.timestamp < search.since || (offset != search.from.end() && record.offset < offset->second)) return true;
  started.insert(record.partition);
  return false;
}

void LiveReader::checkPartitions(Topic& topic) {
  const std::string& name = topic.search.topic;
  const auto infos = consumer_.partitionsFor(name, kPartitionCheckInterval);
  // A broker with old metadata may report fewer. Dropping a partition for a while would repeat its records.
  if (std::ssize(infos) > topic.partitions) {
    topic.partitions = static_cast<std::int32_t>(infos.size());
    assign();
  }
  const auto isBack = [&](const PartitionInfo& info) { return info.leader && topic.paused.contains(info.partition); };
  if (std::ranges::none_of(infos, isBack)) return;
  inspect::Search forward = topic.search;
  forward.isBackward = false;
  if (topic.search.isBackward) forward.since = startedAt_;
  const inspect::ReadPlan plan = reader_.plan(forward, {2 * kPartitionCheckInterval});
  for (const auto& [partition, range] : plan.ranges) {
    if (topic.paused.erase(partition) == 0) continue;
    consumer_.seek({name, partition}, range.begin);
    consumer_.resume({{name, partition}});
  }
}

}  // namespace klamm::tools
