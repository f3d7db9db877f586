#pragma once
// Chooses a partition from a record's key, as the values of librdkafka's `partitioner` key do.

#include <klamm/bytes.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

namespace klamm::producer {

/// Murmur2Random is Java's partitioner, and Random is partitioner.ignore.keys.
enum class KeyPartitioner : std::uint8_t {
  Murmur2Random,
  Murmur2,
  ConsistentRandom,
  Consistent,
  Fnv1aRandom,
  Fnv1a,
  Random
};

/// In the order of the enumerators.
inline constexpr std::string_view kKeyPartitionerNames[] = {
    "murmur2_random", "murmur2", "consistent_random", "consistent", "fnv1a_random", "fnv1a", "random"};

/// Returns a partition below `count`, or -1 if the record may go to any.
[[nodiscard]] std::int32_t partitionOfKey(KeyPartitioner partitioner, std::optional<BytesView> key,
                                          std::size_t count) noexcept;

}  // namespace klamm::producer
