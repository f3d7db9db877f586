#include "partitions.h"

#include <cstring>

#include "sized.h"

using namespace klamm;

const char* klamm_partitions::keep(std::string_view text) { return texts.emplace_back(text).c_str(); }

void klamm_partitions::add(const klamm_partition_t& row) {
  c::PartitionRow copy{row};
  copy.struct_size = sizeof row;
  // Consecutive rows usually have the same topic and can share its string.
  const bool sameTopic = !rows.empty() && std::strcmp(rows.back().topic, row.topic) == 0;
  copy.topic = sameTopic ? rows.back().topic : keep(row.topic);
  setMetadata(copy, row.metadata != nullptr ? row.metadata : "");
  rows.push_back(copy);
}

void klamm_partitions::setMetadata(c::PartitionRow& row, std::string_view metadata) {
  row.metadata = metadata.empty() ? "" : keep(metadata);
  row.metadataSize = metadata.size();
}

namespace klamm::c {
namespace {

klamm_partition_t rowOf(const TopicPartition& partition) {
  klamm_partition_t row{};
  row.topic = partition.topic.c_str();
  row.partition = partition.partition;
  row.offset = -1;
  row.timestamp = -1;
  return row;
}

void setEpoch(klamm_partition_t& row, std::optional<std::int32_t> epoch) {
  row.has_leader_epoch = epoch ? 1 : 0;
  row.leader_epoch = epoch.value_or(-1);
}

}  // namespace

TopicPartitions partitionsIn(const klamm_partitions_t& list) {
  TopicPartitions partitions;
  partitions.reserve(list.rows.size());
  for (const klamm_partition_t& row : list.rows) partitions.push_back({.topic = row.topic, .partition = row.partition});
  return partitions;
}

OffsetAndMetadata offsetIn(const PartitionRow& row) {
  return {.offset = row.offset,
          .leaderEpoch = row.has_leader_epoch != 0 ? std::optional(row.leader_epoch) : std::nullopt,
          .metadata = std::string(row.metadata, row.metadataSize)};
}

OffsetMap offsetsIn(const klamm_partitions_t& list) {
  OffsetMap offsets;
  for (const PartitionRow& row : list.rows) offsets[{.topic = row.topic, .partition = row.partition}] = offsetIn(row);
  return offsets;
}

void add(klamm_partitions& list, const TopicPartition& partition) { list.add(rowOf(partition)); }

void add(klamm_partitions& list, const TopicPartition& partition, std::int64_t offset) {
  klamm_partition_t row = rowOf(partition);
  row.offset = offset;
  list.add(row);
}

void add(klamm_partitions& list, const TopicPartition& partition, const OffsetAndMetadata& offset) {
  klamm_partition_t row = rowOf(partition);
  row.offset = offset.offset;
  setEpoch(row, offset.leaderEpoch);
  list.add(row);
  list.setMetadata(list.rows.back(), offset.metadata);
}

void add(klamm_partitions& list, const TopicPartition& partition, const std::optional<OffsetAndTimestamp>& found) {
  klamm_partition_t row = rowOf(partition);
  if (found) {
    row.offset = found->offset;
    row.timestamp = found->timestamp;
    setEpoch(row, found->leaderEpoch);
  }
  list.add(row);
}

}  // namespace klamm::c

klamm_partitions_t* klamm_partitions_new(void) { return c::newHandle<klamm_partitions>(); }
void klamm_partitions_free(klamm_partitions_t* partitions) {
  if (c::isA(partitions)) delete partitions;
}

int32_t klamm_partitions_add(klamm_partitions_t* partitions, const char* topic, int32_t partition, int64_t offset,
                             klamm_error_t** error) {
  klamm_partition_t row{};
  row.struct_size = sizeof row;
  row.topic = topic;
  row.partition = partition;
  row.offset = offset;
  return klamm_partitions_add_entry(partitions, &row, error);
}

int32_t klamm_partitions_add_entry(klamm_partitions_t* partitions, const klamm_partition_t* entry,
                                   klamm_error_t** error) {
  return c::guarded(partitions, error, [&]() -> Status {
    klamm_partition_t row;
    KLAMM_TRY(c::readSized(entry, row));
    if (row.topic == nullptr) return c::illegalArgument("the topic is NULL");
    if (row.partition < 0) return c::illegalArgument("the partition is negative");
    if (row.reserved != 0) return c::illegalArgument("reserved is not 0");
    partitions->add(row);
    return {};
  });
}

size_t klamm_partitions_count(const klamm_partitions_t* partitions) {
  return c::isA(partitions) ? partitions->rows.size() : 0;
}

const klamm_partition_t* klamm_partitions_at(const klamm_partitions_t* partitions, size_t index) {
  return index < klamm_partitions_count(partitions) ? &partitions->rows[index] : nullptr;
}

size_t klamm_partitions_metadata_size(const klamm_partitions_t* partitions, size_t index) {
  return index < klamm_partitions_count(partitions) ? partitions->rows[index].metadataSize : 0;
}

int32_t klamm_partitions_set_metadata(klamm_partitions_t* partitions, size_t index, const char* metadata, size_t size,
                                      klamm_error_t** error) {
  return c::guarded(partitions, error, [&]() -> Status {
    if (index >= partitions->rows.size()) return c::illegalArgument("the index is out of range");
    if (metadata == nullptr && size > 0) return c::illegalArgument("the metadata is NULL, but its size is not 0");
    if (size > INT32_MAX) return c::illegalArgument("the metadata is too large");
    partitions->setMetadata(partitions->rows[index], {metadata, size});
    return {};
  });
}

const klamm_partition_t* klamm_partitions_find(const klamm_partitions_t* partitions, const char* topic,
                                               int32_t partition) {
  if (!c::isA(partitions) || topic == nullptr) return nullptr;
  for (const klamm_partition_t& row : partitions->rows) {
    if (row.partition == partition && std::strcmp(row.topic, topic) == 0) return &row;
  }
  return nullptr;
}
