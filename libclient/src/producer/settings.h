#pragma once
// The producer's configuration, parsed and checked for consistency.

#include <klamm/config.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/logging.h"
#include "base/result.h"
#include "client/metrics/windowed_stat.h"
#include "compress/codec.h"
#include "producer/key_partitioner.h"

namespace klamm::producer {

/// Approximate size of a Produce request without its batches. A request always has at least one batch, however large.
inline constexpr std::size_t kRequestOverhead = 512;

/// Defaults are Kafka's. Threading: value type.
struct ProducerSettings {
  static constexpr std::size_t kDefaultBatchSize = 16384;
  /// Later batches return to batch.size once a grown batch has lost its connection this many times.
  static constexpr std::int32_t kDisconnectsBeforeShrinking = 2;

  std::size_t batchSize = kDefaultBatchSize;
  bool adaptsBatchSize = false;        ///< batch.size is not set
  bool reservesIncrementally = false;  ///< a batch takes its memory as it fills, instead of batchSize at once
  Duration linger = std::chrono::milliseconds(5);
  bool adaptsLinger = false;  ///< linger.ms is not set, so a thread that blocks on a future ends the lingering
  std::size_t bufferMemory = std::size_t{32} << 20;
  Duration maxBlock = std::chrono::minutes(1);
  Duration deliveryTimeout = std::chrono::minutes(2);
  Duration requestTimeout = std::chrono::seconds(30);
  Duration retryBackoff = std::chrono::milliseconds(100);
  Duration retryBackoffMax = std::chrono::seconds(1);
  std::int32_t retries = 2147483647;
  std::size_t maxRequestSize = std::size_t{1} << 20;
  bool adaptsRequestSize = false;  ///< max.request.size is not set
  std::size_t maxInFlight = 5;
  std::size_t maxLanes = 1;  ///< klamm.max.connections.per.broker
  Acks acks = Acks::All;
  bool idempotent = true;
  std::optional<std::string> transactionalId = {};
  Millis transactionTimeout = std::chrono::minutes(1);
  compress::Compression compression = {};
  std::size_t compressionThreads = 0;  ///< the most workers; producerSettings() derives the default from the machine
  bool adaptivePartitioning = true;
  std::string rack = {};  ///< client.rack if partitioner.rack.aware is set; leaders in this rack are preferred
  KeyPartitioner keyPartitioner = KeyPartitioner::Murmur2Random;
  Duration availabilityTimeout = {};  ///< if zero, slow brokers are never skipped
  bool roundRobin = false;            ///< partitioner.class named Kafka's RoundRobinPartitioner
  client::MetricsWindow metricsWindow = {};

  /// Returns true if a batch that waits may exceed batchSize. With acks=0 we would never learn that one was too large.
  /// With too few retries, the batches of a request that breaks its connection would fail before requests get smaller.
  [[nodiscard]] bool growsBatches() const noexcept {
    return adaptsBatchSize && acks != Acks::None && retries >= kDisconnectsBeforeShrinking;
  }
  /// Returns true if a failed record is logged when nobody reads its result. In a transaction, the commit reports it.
  [[nodiscard]] bool logsUnobserved() const noexcept { return !transactionalId; }
  /// Returns the size up to which a batch grows, in bytes before compression.
  [[nodiscard]] std::size_t maxBatchSize() const noexcept;
  /// Returns the size up to which grown batches fill a request.
  [[nodiscard]] std::size_t maxGrownRequestSize() const noexcept;
};

/// Parses the settings and applies Kafka's rules for combinations of keys. Fails with InvalidClientConfig.
/// - If idempotence was enabled explicitly, a conflicting acks or retries is an error. Otherwise the conflict disables
///   idempotence.
/// - More than five requests in flight require enable.idempotence=false.
/// - partitioner.rack.aware requires client.rack.
/// - delivery.timeout.ms must cover linger.ms + request.timeout.ms.
/// - transactional.id requires idempotence.
/// Source: ProducerConfig.postProcessAndValidateIdempotenceConfigs, KafkaProducer.configureDeliveryTimeout.
[[nodiscard]] Result<ProducerSettings> producerSettings(const Config& config, const Log& log);

}  // namespace klamm::producer
