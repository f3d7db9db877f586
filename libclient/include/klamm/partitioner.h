#pragma once
// Chooses the partition for a record that does not specify one.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>
#include <klamm/detail/export.h>

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace klamm {

/// The input to a Partitioner. The views are valid only during the call.
struct PartitionContext {
  std::string_view topic = {};
  std::optional<BytesView> key = {};             ///< serialised
  std::optional<BytesView> value = {};           ///< serialised
  std::int32_t partitionCount = 0;               ///< at least 1
  std::span<const std::int32_t> available = {};  ///< partitions that have a leader at the moment; may be empty
};

/// Replaces the built-in partitioner. Pass it in ProducerOptions::partitioner.
///
/// The built-in partitioner hashes the key with murmur2. Without a key, or with partitioner.ignore.keys, it sticks to
/// one partition for batch.size bytes and prefers partitions with short queues (KIP-794). librdkafka's key
/// `partitioner` selects another hash, such as CRC-32 with consistent_random.
///
/// Threading: called from every thread that sends, possibly concurrently. Must not block or call the producer.
class KLAMM_EXPORT Partitioner {
 public:
  virtual ~Partitioner() = default;
  /// Returns a partition from 0 to partitionCount - 1. Any other value fails the send with IllegalArgumentException.
  [[nodiscard]] virtual std::int32_t partition(const PartitionContext& context) = 0;
};

/// Cycles through each topic's partitions, ignoring keys. Skips leaderless partitions unless none has a leader. You can
/// also select it by setting partitioner.class to org.apache.kafka.clients.producer.RoundRobinPartitioner.
/// Threading: thread-safe.
class KLAMM_EXPORT RoundRobinPartitioner final : public Partitioner {
 public:
  [[nodiscard]] std::int32_t partition(const PartitionContext& context) override;

 private:
  std::mutex mutex_;
  std::map<std::string, std::uint32_t, std::less<>> turns_;  ///< by topic
};

}  // namespace klamm
