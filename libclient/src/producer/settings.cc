// Turns a Config into ProducerSettings, once, on the thread that creates the producer. Most rules for combinations of
// keys are those of Java's ProducerConfig and KafkaProducer. It also accepts some of librdkafka's keys.
//
// It often matters whether a key is set (`config.has`), and not only what its value is. A conflict with a value that
// the application has chosen is an error. A default gives way instead, or lets the producer adapt: without batch.size,
// for example, batches *grow* while they wait. Problems are collected, so that one error names them all.

#include "producer/settings.h"

#include <algorithm>
#include <iterator>
#include <limits>

#include "base/format.h"
#include "base/platform/processor_count.h"
#include "base/problems.h"
#include "base/simulation.h"
#include "base/text.h"
#include "client/config/client_config.h"

namespace klamm::producer {
namespace {

namespace key = klamm::config;
constexpr ClientKind kProducer = ClientKind::Producer;
constexpr std::size_t kMaxInFlightWithIdempotence = 5;
/// Requests queue on a connection that cannot write, and would fail if they filled its queue.
constexpr std::int32_t kMaxInFlight = 1000;
/// Below the default max.message.bytes of every Kafka release. Also below the 1,046,528 bytes above which a request
/// makes Azure Event Hubs close the connection; the default max.request.size is not.
constexpr std::size_t kGrowthLimit = 1'000'000;

/// A setting that conflicts with idempotence.
struct Conflict {
  bool holds;
  const char* description;
  const char* requested;
};

Status resolveIdempotence(const Config& config, ProducerSettings& settings, const Log& log) {
  settings.idempotent = config.get(key::enableIdempotence, kProducer);
  if (!settings.idempotent) return {};

  // A broker remembers only the last five batches of a producer in each partition, so it would not recognize the retry
  // of an earlier one.
  Problems problems;
  if (settings.maxInFlight > kMaxInFlightWithIdempotence) {
    problems.add("max.in.flight.requests.per.connection must be at most 5, unless you set enable.idempotence=false");
  }

  // Idempotence is on by default (KIP-679), and that must not break a configuration with acks=1 or retries=0. So as in
  // Java, a conflict is an error only if the application has asked for idempotence.
  const bool requested = config.has(key::enableIdempotence.name);
  const Conflict conflicts[] = {
      {settings.retries == 0, "retries is 0", "with enable.idempotence=true, retries must not be 0"},
      {settings.acks != Acks::All, "acks is not all", "with enable.idempotence=true, acks must be all"},
  };
  for (const Conflict& conflict : conflicts) {
    if (!conflict.holds) continue;
    if (requested) {
      problems.add(conflict.requested);
      continue;
    }
    log.info("idempotence is off because {}", conflict.description);
    settings.idempotent = false;
    break;
  }
  return problems.status();
}

Status readTransactions(const Config& config, ProducerSettings& settings) {
  // A transaction in a two-phase commit never times out (KIP-939), so the two keys contradict each other.
  const bool twoPhase = config.get(key::transactionTwoPhaseCommitEnable, kProducer);
  if (twoPhase && config.has(key::transactionTimeoutMs.name)) {
    return fail(ErrorCode::InvalidClientConfig,
                "transaction.timeout.ms cannot be set with transaction.two.phase.commit.enable=true");
  }

  // Transactions rely on the producer id and epoch of idempotence, which a conflict may just have turned off.
  if (!config.has(key::transactionalId.name)) return {};
  if (!settings.idempotent) {
    return fail(ErrorCode::InvalidClientConfig,
                "transactional.id requires enable.idempotence=true, acks=all and retries above 0");
  }
  if (twoPhase)
    return fail(ErrorCode::InvalidClientConfig, "transaction.two.phase.commit.enable=true is not supported");
  settings.transactionalId = config.get(key::transactionalId, kProducer);
  settings.transactionTimeout = config.get(key::transactionTimeoutMs, kProducer);
  return {};
}

Status readRack(const Config& config, ProducerSettings& settings) {
  if (!config.get(key::partitionerRackAware, kProducer)) return {};
  settings.rack = config.get(key::clientRack, kProducer);
  if (!settings.rack.empty()) return {};
  return fail(ErrorCode::InvalidClientConfig, "partitioner.rack.aware=true requires client.rack");
}

Status readPartitioner(const Config& config, ProducerSettings& settings) {
  // The Config has already refused every class but Kafka's RoundRobinPartitioner.
  settings.roundRobin = !config.get(key::partitionerClass, kProducer).empty();
  if (config.get(key::partitionerIgnoreKeys, kProducer)) settings.keyPartitioner = KeyPartitioner::Random;

  // This is librdkafka's key, which lets a migrated application keep its keys in their partitions.
  const std::string name(trimmed(config.find("partitioner").value_or("")));
  if (name.empty()) return {};
  const auto* const found = std::find(std::begin(kKeyPartitionerNames), std::end(kKeyPartitionerNames), name);
  if (found == std::end(kKeyPartitionerNames)) {
    return fail(ErrorCode::InvalidClientConfig, formatted("partitioner={} is invalid: the value must be one of: {}",
                                                          name, joinedWith(kKeyPartitionerNames, ", ")));
  }

  // Java's two keys also decide where a record goes, and one setting would silently lose. Only "random" agrees with
  // partitioner.ignore.keys.
  if (settings.roundRobin || (settings.keyPartitioner == KeyPartitioner::Random && name != "random")) {
    return fail(ErrorCode::InvalidClientConfig, formatted("partitioner conflicts with partitioner.{}: remove one",
                                                          settings.roundRobin ? "class" : "ignore.keys"));
  }
  settings.keyPartitioner = static_cast<KeyPartitioner>(found - std::begin(kKeyPartitionerNames));
  return {};
}

/// A record needs time to linger and for one whole request, or it could expire during its first attempt (KIP-91).
Status resolveDeliveryTimeout(const Config& config, ProducerSettings& settings, const Log& log) {
  constexpr Duration limit = Millis(std::numeric_limits<std::int32_t>::max());  // Java uses 32 bits here
  const Duration minimum = std::min<Duration>(settings.linger + settings.requestTimeout, limit);
  if (settings.deliveryTimeout >= minimum) return {};

  // librdkafka's name for the timeout brings librdkafka's rule: it need only exceed linger.ms, and requests are
  // shortened to fit. Java's rule would refuse many working configurations.
  if (config.has("message.timeout.ms")) {
    if (settings.deliveryTimeout <= settings.linger) {
      return fail(ErrorCode::InvalidClientConfig,
                  formatted("message.timeout.ms must be greater than linger.ms, which is {}",
                            config.get(key::lingerMs, kProducer).count()));
    }
    settings.requestTimeout = std::min(settings.requestTimeout, settings.deliveryTimeout);
    return {};
  }

  // As in Java, a value that is set is refused, and the default is raised.
  if (config.has(key::deliveryTimeoutMs.name)) {
    return fail(ErrorCode::InvalidClientConfig,
                "delivery.timeout.ms must be at least linger.ms + request.timeout.ms, which is " +
                    std::to_string(std::chrono::duration_cast<Millis>(minimum).count()) +
                    "; raise it, or lower request.timeout.ms");
  }
  settings.deliveryTimeout = minimum;
  log.warn("delivery.timeout.ms is raised to linger.ms + request.timeout.ms");
  return {};
}

compress::Compression compressionOf(const Config& config) {
  compress::Compression compression;
  compression.type = compress::compressionFromName(config.get(key::compressionType, kProducer))
                         .value_or(compress::CompressionType::None);
  switch (compression.type) {
    case compress::CompressionType::Gzip:
      compression.level = config.get(key::compressionGzipLevel, kProducer);
      break;
    case compress::CompressionType::Lz4:
      compression.level = config.get(key::compressionLz4Level, kProducer);
      break;
    case compress::CompressionType::Zstd:
      compression.level = config.get(key::compressionZstdLevel, kProducer);
      break;
    default:
      break;
  }
  return compression;
}

std::size_t compressionThreadsOf(const Config& config) {
  const auto threads = static_cast<std::size_t>(config.get(key::klammCompressionThreads, kProducer));
  // A simulated run must be the same on every machine.
  if (config.has(key::klammCompressionThreads.name) || Simulation::current() != nullptr) return threads;
  return std::min(threads, platform::processorCount());
}

}  // namespace

std::size_t ProducerSettings::maxBatchSize() const noexcept {
  // If max.request.size leaves no room to grow, the subtraction below would give less than batch.size, or wrap around.
  if (!growsBatches() || maxRequestSize < batchSize + kRequestOverhead) return batchSize;
  return std::min(kGrowthLimit, maxRequestSize - kRequestOverhead);
}

std::size_t ProducerSettings::maxGrownRequestSize() const noexcept {
  // The default of max.request.size is too large for some brokers; see kGrowthLimit.
  return adaptsRequestSize ? kGrowthLimit : maxRequestSize;
}

Result<ProducerSettings> producerSettings(const Config& config, const Log& log) {
  ProducerSettings settings;
  settings.batchSize = static_cast<std::size_t>(config.get(key::batchSize, kProducer));
  settings.adaptsBatchSize = !config.has(key::batchSize.name);
  // Java's default is to reserve batch.size at once. It applies only if batch.size is set and the strategy is not.
  settings.reservesIncrementally =
      config.has(key::bufferMemoryAllocationStrategy.name)
          ? lowerCase(config.get(key::bufferMemoryAllocationStrategy, kProducer)) == "incremental"
          : settings.adaptsBatchSize;
  settings.linger = config.get(key::lingerMs, kProducer);
  settings.adaptsLinger = !config.has(key::lingerMs.name);
  settings.bufferMemory = static_cast<std::size_t>(config.get(key::bufferMemory, kProducer));

  settings.maxBlock = config.get(key::maxBlockMs, kProducer);
  settings.deliveryTimeout = config.get(key::deliveryTimeoutMs, kProducer);
  settings.requestTimeout = config.get(key::requestTimeoutMs, kProducer);
  settings.retryBackoffMax = config.get(key::retryBackoffMaxMs, kProducer);
  settings.retryBackoff = std::min<Duration>(config.get(key::retryBackoffMs, kProducer), settings.retryBackoffMax);
  settings.retries = config.get(key::retries, kProducer);
  settings.maxRequestSize = static_cast<std::size_t>(config.get(key::maxRequestSize, kProducer));
  settings.adaptsRequestSize = !config.has(key::maxRequestSize.name);
  settings.maxInFlight =
      static_cast<std::size_t>(std::min(config.get(key::maxInFlightRequestsPerConnection, kProducer), kMaxInFlight));

  settings.acks = config.get(key::acks, kProducer);
  // A partition may change its connection only after a response.
  if (settings.acks != Acks::None)
    settings.maxLanes = static_cast<std::size_t>(config.get(key::klammMaxConnectionsPerBroker, kProducer));
  settings.compression = compressionOf(config);
  settings.compressionThreads = compressionThreadsOf(config);
  settings.metricsWindow = client::metricsWindow(config, kProducer);
  settings.adaptivePartitioning = config.get(key::partitionerAdaptivePartitioningEnable, kProducer);
  settings.availabilityTimeout = config.get(key::partitionerAvailabilityTimeoutMs, kProducer);

  // The order matters in one place: readTransactions() needs the result of resolveIdempotence().
  Problems problems;
  problems.add(readRack(config, settings));
  problems.add(readPartitioner(config, settings));
  problems.add(resolveIdempotence(config, settings, log));
  problems.add(readTransactions(config, settings));
  problems.add(resolveDeliveryTimeout(config, settings, log));
  KLAMM_TRY(problems.status());
  return settings;
}

}  // namespace klamm::producer
