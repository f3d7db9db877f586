#pragma once
// Explains why a consumer gets no records, or is not in its group.

#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/logging.h"
#include "client/logging/stall_log.h"
#include "client/metadata/metadata.h"
#include "consumer/fetch/fetcher.h"
#include "consumer/group/membership.h"
#include "consumer/subscription/assigned_partitions.h"

namespace klamm::consumer {

/// Turns what the fetcher and the membership return into log lines.
/// Threading: the I/O thread. The caller holds the lock that guards the partitions.
class DriverLog {
 public:
  DriverLog(const Log& log, const std::string& groupId);

  /// Reports a Fetch that has failed as a whole.
  void onFetchFailed(const AssignedPartitions& partitions, FetchLane lane, const Error& error, TimePoint now);
  void onFetchResponse(const Fetcher::ValidatedResponse& response, TimePoint now);
  /// Reports the partitions that have no leader, or do not exist in their topic.
  void checkLeaders(const AssignedPartitions& partitions, const client::ClusterSnapshot& cluster, TimePoint now);
  /// Reports the partitions in which an open transaction holds back a read_committed consumer. Cheap to call often.
  void checkTransactions(const AssignedPartitions& partitions, TimePoint now);
  void onRevoked(const TopicPartitions& partitions);

  void onPolled(const Membership& membership, const GroupActions& actions);
  void onUnsubscribed() noexcept;
  void groupResponse(protocol::ApiKey api, client::NodeId node, const Error& error, TimePoint now);

 private:
  const Log log_;
  const std::string group_;  ///< "group 'NAME'"
  client::StallLog fetches_;
  client::StallLog transactions_;
  client::StallLog joins_;
  client::StallLog heartbeats_;
  TimePoint nextTransactionCheck_ = {};
  std::string_view state_ = "Out";
};

}  // namespace klamm::consumer
