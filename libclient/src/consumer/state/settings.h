#pragma once
// A consumer's configuration, parsed once.

#include <klamm/config.h>

#include <string>
#include <string_view>

#include "base/result.h"
#include "client/client.h"
#include "consumer/fetch/fetcher.h"
#include "consumer/group/membership.h"
#include "consumer/subscription/reset_policy.h"

namespace klamm::consumer {

using Assignors = std::vector<std::shared_ptr<PartitionAssignor>>;

/// Checks the characters and the length of a topic's name or an instance id.
[[nodiscard]] bool isLegalName(std::string_view name) noexcept;

/// Threading: value type.
struct ConsumerSettings {
  client::ClientSettings client = {};
  FetchSettings fetch = {};
  GroupSettings group = {};
  Assignors assignors = {};  ///< empty with group.protocol=consumer
  ResetPolicy reset = {};
  bool hasGroup = false;
  bool autoCommit = true;   ///< enable.auto.commit, if there is a group
  bool followsLoop = true;  ///< enable.auto.commit, even without a group; see UnfinishedRecords
  Duration autoCommitInterval = std::chrono::seconds(5);  ///< auto.commit.interval.ms
  std::size_t maxPollRecords = 500;                       ///< max.poll.records
  Duration apiTimeout = std::chrono::minutes(1);          ///< default.api.timeout.ms
  bool excludeInternalTopics = true;                      ///< exclude.internal.topics

  /// Parses a Config. `own` has the application's assignors. Fails with InvalidClientConfig, naming the key and its
  /// allowed values.
  [[nodiscard]] static Result<ConsumerSettings> from(const Config& config, const Assignors& own = {});
};

}  // namespace klamm::consumer
