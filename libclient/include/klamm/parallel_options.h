#pragma once
// The settings of a ParallelConsumer.

#include <klamm/detail/cxx23.h>

#include <klamm/bytes.h>
#include <klamm/serializer.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace klamm {

/// Which records are handled one after another, in the order of their offsets.
enum class Ordering : std::uint8_t {
  Key,        ///< those of one topic with the same key bytes; records with a null key are unordered
  Partition,  ///< those of one partition
  None,
};

/// Retries in memory. They keep the order, so a failing record holds back its key. Threading: value type.
struct RetryPolicy {
  int attempts = 5;              ///< including the first; 1 turns these retries off, except in an outage
  Millis backoff = Millis(100);  ///< the first pause; it doubles with each failure, and varies by 20% either way
  Millis maxBackoff = std::chrono::seconds(30);

  /// A repeated failure counts against a record only if another one has succeeded since its last attempt. While none
  /// succeeds, one record is tried at a time, with a backoff that stops growing at 5 s. After this time, one of them is
  /// given up, and the time doubles, up to an hour. If fewer than ten keys are failing, or partitions with that
  /// ordering, three records are given up without a pause, and the first pause is 1 s. 0 makes every failure count, and
  /// so do retry topics.
  Millis outagePause = std::chrono::minutes(5);
};

/// When a batch is complete; see ParallelConsumer::runBatches(). Threading: value type.
struct BatchLimits {
  int maxRecords = 1000;
  Millis maxWait = Millis(100);  ///< for more records, counted from when the oldest one was read or became due
};

/// Set the fields that you need, in this order. Threading: value type.
template <class K, class V>
struct ParallelOptions {
  Ordering ordering = Ordering::Key;

  /// Maximum number of records or batches that are handled at once.
  int concurrency = 16;
  /// Number of threads that call the handler. 0 means `concurrency`. Handlers that defer need only a few.
  int threads = 0;

  /// Maximum memory for unfinished records, including about 300 bytes of bookkeeping for each. The partitions get equal
  /// shares, and each may always hold one record. Fetched batches that wait for a share use what is left. Fetches
  /// take up to four times fetch.max.bytes more, and three times that setting per broker. One decompressed batch comes
  /// on top, however large it is. Here fetch.max.bytes defaults to a sixteenth of this size, between 1 and 4 MiB.
  std::int64_t maxBufferedBytes = std::int64_t{64} << 20;
  /// How many records of a partition may be read past its committed offset. A crash repeats at most that many.
  std::int64_t maxUncommittedRecords = 100'000;

  RetryPolicy retry = {};
  /// After the retries in memory, a record gets one more attempt after each of these delays. It waits in the topic
  /// TOPIC.GROUP.retry-MILLISECONDS, while later records pass it. Requires Ordering::None and distinct delays.
  /// A retry topic that run() creates keeps records for its delay plus its source's retention.ms, or plus 7 days if
  /// that is longer. They have Spring Kafka's retry headers.
  std::vector<Millis> retryTopics = {};

  /// Receives the records that have failed their last attempt, were rejected or cannot be deserialized. They keep their
  /// key, value and headers, and gain Kafka's __dlq.errors.* headers (KIP-1191). If it is empty, run() throws instead.
  ///
  /// If run() creates this topic or a retry topic, it copies the source's replication factor, and its
  /// min.insync.replicas if DescribeConfigs is allowed. It sets max.message.bytes to 32 MiB. This topic gets unlimited
  /// retention, and run() warns if the broker refuses that. A topic that you create yourself must hold one uncompressed
  /// record and 3 KB of headers.
  std::string deadLetterTopic = {};
  /// Also adds Spring Kafka's kafka_dlt-* headers to dead letters.
  bool springHeaders = false;

  /// Holds each record until its timestamp plus this time, but never for longer than this time after reading it.
  Millis delay = Millis(0);
  /// Replaces `delay` for some of the topics.
  std::map<std::string, Millis> topicDelays = {};

  /// How long a stop or a rebalance waits for running handlers before it abandons them. A rebalance waits for at most
  /// half of max.poll.interval.ms.
  Millis drainTimeout = std::chrono::seconds(10);

  /// With group.protocol=consumer, the group's consumer.session.timeout.ms, which the broker does not tell its clients.
  /// No handler starts if the coordinator has confirmed no heartbeat for this long. Classic groups use
  /// session.timeout.ms instead. Set it to max.poll.interval.ms if that is lower, because a rebalance can remove a
  /// silent member after that time. A classic member does so by itself, so keep heartbeat.interval.ms below a third
  /// of it.
  Millis sessionTimeout = std::chrono::seconds(45);

  /// A built-in type or one with a Codec needs no deserializer. These are called from all handler threads at once.
  std::shared_ptr<Deserializer<K>> keyDeserializer = {};
  std::shared_ptr<Deserializer<V>> valueDeserializer = {};
};

}  // namespace klamm
