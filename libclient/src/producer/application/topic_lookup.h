#pragma once
// Gets the metadata of a record's topic.

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "client/client.h"
#include "client/logging/stall_log.h"
#include "producer/sender/sender_driver.h"

namespace klamm::producer {

/// Finds topics, waits for those that are missing, and keeps them in the metadata. Threading: any thread.
class TopicLookup {
 public:
  TopicLookup(RecordAccumulator& accumulator, client::Client& client, SenderDriver& sender, client::StallLog& stalls,
              const std::atomic<bool>& closing, const Clock& clock);

  /// Returns null if the snapshot lacks the topic or partition, and requests an update.
  /// A denial in the snapshot is an error only if it arrived after `since`.
  [[nodiscard]] Result<Topic*> findTopic(std::string_view name, std::int32_t partition,
                                         const client::ClusterSnapshot& snapshot, TimePoint since);
  /// Returns the record's topic, waiting for its partition table if necessary.
  [[nodiscard]] Result<Topic*> usableTopic(const detail::BytesRecord& record, TimePoint& deadline);
  [[nodiscard]] std::string describeMissingTopic(std::string_view name, std::int32_t partition, const Error& wait);
  /// Marks the topic as in use, at most once a second.
  void touch(Topic& topic);
  /// Blocks for up to max.block.ms.
  [[nodiscard]] Result<std::vector<PartitionInfo>> partitionsFor(std::string_view topic,
                                                                 const detail::Interruptible* caller);

 private:
  [[nodiscard]] Result<Topic*> awaitTopic(std::string_view name, std::int32_t partition, TimePoint deadline,
                                          const detail::Interruptible* caller);

  RecordAccumulator& accumulator_;
  const ProducerSettings& settings_;
  client::Client& client_;
  SenderDriver& sender_;
  client::StallLog& stalls_;
  const std::atomic<bool>& closing_;  ///< set once close() has begun
  const Clock& clock_;
};

}  // namespace klamm::producer
