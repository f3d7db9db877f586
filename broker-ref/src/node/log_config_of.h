#pragma once
// Converts a topic's settings to a LogConfig.

#include <algorithm>

#include "base/text.h"
#include "controller/effective_config.h"
#include "log/log_config.h"

namespace klamm::broker {

/// Returns the codec and level that compression.type selects, or nullopt for "producer".
[[nodiscard]] inline std::optional<record::Compression> compressionOf(const controller::ConfigView& view,
                                                                      const image::ConfigMap& own) {
  using record::CompressionType;
  const auto withLevel = [&](CompressionType type, config::TopicKey level) {
    return record::Compression{type, static_cast<int>(view.topicNumber(level, own))};
  };
  const std::string name = view.topicText("compression.type", own);
  if (name == "gzip") return withLevel(CompressionType::Gzip, "compression.gzip.level");
  if (name == "lz4") return withLevel(CompressionType::Lz4, "compression.lz4.level");
  if (name == "zstd") return withLevel(CompressionType::Zstd, "compression.zstd.level");
  if (name == "snappy") return record::Compression{CompressionType::Snappy};
  if (name == "uncompressed") return record::Compression{CompressionType::None};
  return std::nullopt;
}

[[nodiscard]] inline log::LogConfig logConfigOf(const controller::ConfigView& view, const image::ConfigMap& own,
                                                std::int64_t producerIdExpirationMs) {
  log::LogConfig config;
  const auto number = [&](config::TopicKey key) { return view.topicNumber(key, own); };
  config.segmentBytes = static_cast<std::int32_t>(number("segment.bytes"));
  config.segmentMs = number("segment.ms");
  config.segmentJitterMs = number("segment.jitter.ms");
  config.segmentIndexBytes = static_cast<std::int32_t>(number("segment.index.bytes"));
  config.indexIntervalBytes = static_cast<std::int32_t>(number("index.interval.bytes"));
  config.maxMessageBytes = static_cast<std::int32_t>(number("max.message.bytes"));
  config.maxDecompressedMessageBytes = static_cast<std::int32_t>(number("max.decompressed.message.bytes"));
  config.messageTimestampType = view.topicText("message.timestamp.type", own) == "LogAppendTime"
                                    ? record::TimestampType::LogAppendTime
                                    : record::TimestampType::CreateTime;
  config.messageTimestampBeforeMaxMs = number("message.timestamp.before.max.ms");
  config.messageTimestampAfterMaxMs = number("message.timestamp.after.max.ms");
  config.compression = compressionOf(view, own);
  config.flushMessages = number("flush.messages");
  config.flushMs = number("flush.ms");
  config.preallocate = view.topicText("preallocate", own) == "true";
  config.minInSyncReplicas = static_cast<std::int32_t>(number("min.insync.replicas"));
  const std::string policy = view.topicText("cleanup.policy", own);
  config.compact = policy.find("compact") != std::string::npos;
  config.deletes = policy.find("delete") != std::string::npos;
  config.retentionMs = number("retention.ms");
  config.retentionBytes = number("retention.bytes");
  config.deleteRetentionMs = number("delete.retention.ms");
  config.minCleanableDirtyRatio = parseDecimal<double>(view.topicText("min.cleanable.dirty.ratio", own)).value_or(0);
  config.minCompactionLagMs = number("min.compaction.lag.ms");
  config.maxCompactionLagMs = number("max.compaction.lag.ms");
  // The active segment is never compacted.
  if (config.compact) config.segmentMs = std::min(config.segmentMs, config.maxCompactionLagMs);
  config.fileDeleteDelayMs = number("file.delete.delay.ms");
  config.producerIdExpirationMs = producerIdExpirationMs;
  return config;
}

}  // namespace klamm::broker
