#include "quick/live_reader.h"

#include <algorithm>
#include <utility>

namespace klamm::tools {
namespace {

constexpr Millis kPartitionCheckInterval{1000};

}  // namespace

LiveReader::LiveReader(const Config& config, inspect::Search search, const inspect::Cursor& start,
                       std::int32_t partitions, std::int64_t startedAt)
    : reader_(config),
      consumer_(reader_.consumer(search.isReadCommitted)),
      search_(std::move(search)),
      startedAt_(startedAt) {
  assign(start.empty() ? partitions : std::max(partitions, start.rbegin()->first + 1));
  for (const TopicPartition& name : consumer_.assignment()) {
    const auto offset = start.find(name.partition);
    consumer_.seek(name, offset != start.end() ? offset->second : 0);
    if (offset != start.end()) continue;
    paused_.insert(name.partition);
    consumer_.pause({name});
  }
}

void LiveReader::assign(std::int32_t partitions) {
  TopicPartitions selected;
  for (std::int32_t partition = 0; partition < partitions; ++partition)
    if (search_.partition.value_or(partition) == partition) selected.push_back({search_.topic, partition});
  consumer_.assign(selected);
  partitions_ = partitions;
}

void LiveReader::poll(const inspect::TopicReader::OnRecord& onRecord) {
  for (const auto& record : consumer_.poll(Millis(250)))
    if (!isBeforeStart(record) && !onRecord(record)) return;
  if (systemClock().now() < checkAt_) return;
  try {
    checkPartitions();
  } catch (const RetriableException&) {  // the consumer logs the cause and keeps trying
  }
  checkAt_ = systemClock().now() + kPartitionCheckInterval;
}

/// Reading begins before the requested start if that is past the end, or within an open transaction.
bool LiveReader::isBeforeStart(const inspect::RecordView& record) {
  if (started_.contains(record.partition)) return false;
  const auto offset = search_.from.find(record.partition);
  if (record.timestamp < search_.since || (offset != search_.from.end() && record.offset < offset->second)) return true;
  started_.insert(record.partition);
  return false;
}

void LiveReader::checkPartitions() {
  const auto infos = consumer_.partitionsFor(search_.topic, kPartitionCheckInterval);
  // A broker with old metadata may report fewer. Dropping a partition for a while would repeat its records.
  if (std::ssize(infos) > partitions_) assign(static_cast<std::int32_t>(infos.size()));
  if (std::ranges::none_of(infos, [this](const auto& info) { return info.leader && paused_.contains(info.partition); }))
    return;
  inspect::Search forward = search_;
  forward.isBackward = false;
  if (search_.isBackward) forward.since = startedAt_;
  const inspect::ReadPlan plan = reader_.plan(forward, {2 * kPartitionCheckInterval});
  for (const auto& [partition, range] : plan.ranges) {
    if (paused_.erase(partition) == 0) continue;
    consumer_.seek({search_.topic, partition}, range.begin);
    consumer_.resume({{search_.topic, partition}});
  }
}

}  // namespace klamm::tools
