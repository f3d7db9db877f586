#pragma once
// Converts between klamm_partitions_t and the C++ types.

#include <klamm.h>
#include <klamm/detail/consumer_backend.h>
#include <klamm/record.h>

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "error.h"
#include "handle.h"

namespace klamm::c {

/// A row that the library owns. klamm_partition_t must not grow, because programs copy our rows, with our struct_size,
/// and pass them back.
struct PartitionRow : klamm_partition_t {
  std::size_t metadataSize = 0;
};

}  // namespace klamm::c

/// Implements klamm_partitions_t: the rows and the strings they point to. Threading: one thread at a time.
struct klamm_partitions : klamm::c::Handle<klamm::c::HandleKind::Partitions> {
  std::deque<std::string> texts = {};  // a deque keeps addresses stable
  std::vector<klamm::c::PartitionRow> rows = {};

  /// Adds a deep copy of the row.
  void add(const klamm_partition_t& row);
  void setMetadata(klamm::c::PartitionRow& row, std::string_view metadata);

 private:
  const char* keep(std::string_view text);
};

namespace klamm::c {

[[nodiscard]] TopicPartitions partitionsIn(const klamm_partitions_t& list);
[[nodiscard]] OffsetAndMetadata offsetIn(const PartitionRow& row);
[[nodiscard]] OffsetMap offsetsIn(const klamm_partitions_t& list);

void add(klamm_partitions& list, const TopicPartition& partition);
void add(klamm_partitions& list, const TopicPartition& partition, std::int64_t offset);
void add(klamm_partitions& list, const TopicPartition& partition, const OffsetAndMetadata& offset);
void add(klamm_partitions& list, const TopicPartition& partition, const std::optional<OffsetAndTimestamp>& found);
inline void add(klamm_partitions& list, const TopicPartition& partition, const PartitionInfo&) { add(list, partition); }

/// Builds a list from a container of partitions or a map keyed by partition.
template <class Container>
[[nodiscard]] std::unique_ptr<klamm_partitions> listOf(const Container& entries) {
  auto list = std::make_unique<klamm_partitions>();
  for (const auto& entry : entries) {
    if constexpr (requires { entry.second; })
      add(*list, entry.first, entry.second);
    else
      add(*list, entry);
  }
  return list;
}

}  // namespace klamm::c
