#pragma once
// Sends ListOffsets to partition leaders, for offset resets and application queries.

#include <klamm/exceptions.h>
#include <klamm/record.h>

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/lifetime.h"
#include "base/result.h"
#include "client/logging/stall_log.h"
#include "client/metadata/metadata.h"
#include "client/network/network_client.h"
#include "consumer/offsets/lookup_context.h"
#include "protocol/02_list_offsets.h"

namespace klamm::consumer {

/// The timestamp to look up per partition: -2 for earliest, -1 for latest, or milliseconds since the Unix epoch.
using OffsetTargets = std::map<TopicPartition, std::int64_t>;
/// A target that gives the high watermark at any isolation level. It must be the target of all partitions of its query.
inline constexpr std::int64_t kHighWatermark = INT64_MIN;

struct FoundOffset {
  ErrorCode error = ErrorCode::None;
  std::int64_t offset = -1;  ///< -1: no such record
  std::int64_t timestamp = -1;
  std::optional<std::int32_t> leaderEpoch = {};
};
using FoundOffsets = std::map<TopicPartition, FoundOffset>;

/// One request per leader.
struct LeaderQuery {
  client::NodeId leader = -1;
  protocol::ListOffsetsRequest request = {};
};
/// Builds one request per leader. Adds partitions with no known leader to `withoutLeader`.
[[nodiscard]] std::vector<LeaderQuery> queriesByLeader(const OffsetTargets& targets,
                                                       const client::ClusterSnapshot& cluster, bool readCommitted,
                                                       Duration timeout, std::set<TopicPartition>& withoutLeader);
[[nodiscard]] FoundOffsets foundOffsets(const protocol::ListOffsetsResponse& response);

/// Runs the application's offset queries. Retries until every partition has a result or the deadline passes.
/// Threading: the I/O thread, including callbacks.
class OffsetQueries {
 public:
  struct Settings {
    bool readCommitted = false;
    Duration requestTimeout = std::chrono::seconds(30);
    Duration retryBackoff = std::chrono::milliseconds(100);
  };
  using Done = std::function<void(Result<FoundOffsets>)>;

  OffsetQueries(Settings settings, const LookupContext& context)
      : settings_(settings),
        network_(context.network),
        metadata_(context.metadata),
        clock_(context.clock),
        stalls_(context.log, {.activity = "list the offsets of",
                              .advice = "the call fails after its timeout or default.api.timeout.ms"}),
        changed_(context.changed) {}

  void start(OffsetTargets targets, TimePoint deadline, Done done, TimePoint notBefore = {});
  [[nodiscard]] TimePoint run(TimePoint now);
  /// Retries the queries that were waiting for a leader, unless their topic is denied or invalid.
  void onClusterChanged(const client::ClusterSnapshot& cluster);
  /// Makes the next run() fail all queries.
  void fail(const Error& error);
  /// Adds the topics of pending queries.
  void addTopics(std::set<std::string>& topics) const;

 private:
  struct Query {
    OffsetTargets remaining = {};
    FoundOffsets found = {};
    TimePoint deadline = {};
    TimePoint retryAt = {};
    std::size_t inFlight = 0;
    Error failed = {};
    ErrorDetails refused = {};  ///< the topics that `failed` applies to
    Done done = {};

    /// Keeps the first error, and all the topics that have its code.
    void addFailure(const Error& error, const std::string& topic);
  };
  void send(const std::shared_ptr<Query>& query, TimePoint now);
  [[nodiscard]] std::string pendingReason(const TopicPartition& partition) const;
  void onResponse(const std::shared_ptr<Query>& query, Result<protocol::ListOffsetsResponse> response);

  Settings settings_;
  client::NetworkClient& network_;
  client::Metadata& metadata_;
  const Clock& clock_;
  client::StallLog stalls_;
  std::function<void()> changed_;
  std::list<std::shared_ptr<Query>> queries_;
  Lifetime lifetime_;
};

}  // namespace klamm::consumer
