#include "producer/key_partitioner.h"

#include "base/murmur2.h"
#include "compress/legacy.h"

namespace klamm::producer {
namespace {

/// Like sarama, librdkafka takes the absolute value of the hash as a signed number.
std::uint32_t absoluteFnv1a(BytesView bytes) noexcept {
  std::uint32_t hash = 0x811C9DC5U;
  for (const std::byte byte : bytes) hash = (hash ^ static_cast<std::uint32_t>(byte)) * 0x01000193U;
  return hash >= 0x80000000U ? 0U - hash : hash;
}

}  // namespace

std::int32_t partitionOfKey(KeyPartitioner partitioner, std::optional<BytesView> key, std::size_t count) noexcept {
  const BytesView bytes = key.value_or(BytesView());
  const auto among = [count](std::uint32_t hash) { return static_cast<std::int32_t>(hash % count); };
  switch (partitioner) {
    case KeyPartitioner::Murmur2Random:
    case KeyPartitioner::Murmur2:
      if (!key && partitioner == KeyPartitioner::Murmur2Random) return -1;
      return among(static_cast<std::uint32_t>(toPositive(murmur2(bytes))));
    case KeyPartitioner::ConsistentRandom:
    case KeyPartitioner::Consistent:
      if (bytes.empty() && partitioner == KeyPartitioner::ConsistentRandom) return -1;
      return among(compress::ieeeCrc32(bytes));
    case KeyPartitioner::Fnv1aRandom:
    case KeyPartitioner::Fnv1a:
      if (!key && partitioner == KeyPartitioner::Fnv1aRandom) return -1;
      return among(absoluteFnv1a(bytes));
    case KeyPartitioner::Random:
      break;
  }
  return -1;
}

}  // namespace klamm::producer
