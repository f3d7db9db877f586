#pragma once
// Validates the options of a ParallelConsumer, and derives its clients' configuration and its topics.

#include <klamm/detail/parallel_backend.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"

namespace klamm::processing {

using Options = detail::ParallelBackend::Options;

/// One topic on a record's way: the topic that the application named, or one of its retry topics.
/// Threading: immutable.
struct Stage {
  std::string topic = {};
  std::string source = {};  ///< the topic that the application named
  Millis delay = {};
  std::shared_ptr<const Stage> next = {};  ///< the retry topic for a record that fails here, if any

  [[nodiscard]] bool isRetry() const noexcept { return topic.size() != source.size(); }
};

using Stages = std::map<std::string, std::shared_ptr<const Stage>>;

/// Returns the limits with a time that cannot overflow.
[[nodiscard]] Result<BatchLimits> checkedLimits(BatchLimits limits);

/// Threading: immutable.
struct Settings {
  Options options = {};  ///< with `threads` set, and with durations that cannot overflow
  std::string group = {};
  Duration commitInterval = {};
  Duration retryBackoff = {};
  Duration maxPollInterval = {};
  Duration sessionTimeout = {};
  std::int64_t fetchMaxBytes = 0;
  Config consumer = {};
  Config producer = {};  ///< also for the admin client

  [[nodiscard]] static Result<Settings> from(const Config& config, Options options);
  [[nodiscard]] bool forwards() const noexcept {
    return !options.deadLetterTopic.empty() || !options.retryTopics.empty();
  }
  /// Returns the given topics and their retry topics.
  [[nodiscard]] Result<Stages> stagesOf(const std::vector<std::string>& topics) const;
};

}  // namespace klamm::processing
