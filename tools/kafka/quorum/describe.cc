#include "kafka/quorum/describe.h"

#include <algorithm>
#include <vector>

#include "base/format.h"
#include "common/table.h"
#include "common/tools.h"
#include "json/json_text.h"

namespace klamm::tools {
namespace {

using ReplicaState = QuorumInfo::ReplicaState;

constexpr std::string_view kNoDirectory = "AAAAAAAAAAAAAAAAAAAAAA";

const ReplicaState& leaderOf(const QuorumInfo& quorum) {
  const auto leader = std::find_if(quorum.voters.begin(), quorum.voters.end(),
                                   [&](const ReplicaState& voter) { return voter.replicaId == quorum.leaderId; });
  if (leader == quorum.voters.end()) throw ToolError("The quorum has no leader among its voters");
  return *leader;
}

std::string replicasText(const QuorumInfo& quorum, const std::vector<ReplicaState>& replicas) {
  constexpr auto kSpacing = JsonText::Spacing::AfterSeparators;
  std::vector<JsonText> items;
  for (const ReplicaState& replica : replicas) {
    JsonText::Members members{{"id", replica.replicaId}};
    if (!replica.directoryId.empty()) members.emplace_back("directoryId", replica.directoryId);
    std::vector<std::string> endpoints;
    if (const auto node = quorum.nodes.find(replica.replicaId); node != quorum.nodes.end())
      for (const RaftVoterEndpoint& endpoint : node->second) endpoints.push_back(textOf(endpoint));
    if (!endpoints.empty()) members.emplace_back("endpoints", JsonText::array(endpoints, kSpacing));
    items.push_back(JsonText::object(members, kSpacing));
  }
  return JsonText::array(items, kSpacing).text();
}

std::string timeText(std::optional<std::int64_t> time, std::optional<std::int64_t> now, std::string_view fieldName) {
  if (!time) return "-1";
  if (!now) return std::to_string(*time);
  if (*time <= 0 || *time > *now)
    throw ToolError(
        formatted("Error while computing relative time, possible drift in system clock.\n"
                  "Current timestamp is {}, {} timestamp is {}",
                  *now, fieldName, *time));
  return formatted("{} ms ago", *now - *time);
}

}  // namespace

std::string textOf(const RaftVoterEndpoint& endpoint) {
  const bool isIpv6 = endpoint.host.find(':') != std::string::npos;
  return formatted("{}://{}{}{}:{}", endpoint.listener, isIpv6 ? "[" : "", endpoint.host, isIpv6 ? "]" : "",
                   endpoint.port);
}

std::string statusText(const std::string& clusterId, const QuorumInfo& quorum) {
  const ReplicaState& leader = leaderOf(quorum);
  const ReplicaState& last =
      *std::min_element(quorum.voters.begin(), quorum.voters.end(),
                        [](const auto& a, const auto& b) { return a.logEndOffset < b.logEndOffset; });
  std::int64_t lagMillis = -1;
  if (&last == &leader)
    lagMillis = 0;
  else if (leader.lastCaughtUpTimestamp && last.lastCaughtUpTimestamp)
    lagMillis = *leader.lastCaughtUpTimestamp - *last.lastCaughtUpTimestamp;
  return formatted(
      "ClusterId:              {}\nLeaderId:               {}\nLeaderEpoch:            {}\n"
      "HighWatermark:          {}\nMaxFollowerLag:         {}\nMaxFollowerLagTimeMs:   {}\n"
      "CurrentVoters:          {}\nCurrentObservers:       {}\n",
      clusterId, quorum.leaderId, quorum.leaderEpoch, quorum.highWatermark, leader.logEndOffset - last.logEndOffset,
      lagMillis, replicasText(quorum, quorum.voters), replicasText(quorum, quorum.observers));
}

std::string replicationText(const QuorumInfo& quorum, std::optional<std::int64_t> now) {
  const ReplicaState& leader = leaderOf(quorum);
  std::vector<TableRow> rows = {
      {"NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp", "Status"}};
  const auto add = [&](const ReplicaState& replica, std::string_view status) {
    rows.push_back({std::to_string(replica.replicaId),
                    replica.directoryId.empty() ? std::string(kNoDirectory) : replica.directoryId,
                    std::to_string(replica.logEndOffset), std::to_string(leader.logEndOffset - replica.logEndOffset),
                    timeText(replica.lastFetchTimestamp, now, "last fetch"),
                    timeText(replica.lastCaughtUpTimestamp, now, "last caught up"), std::string(status)});
  };
  add(leader, "Leader");
  for (const ReplicaState& voter : quorum.voters)
    if (&voter != &leader) add(voter, "Follower");
  for (const ReplicaState& observer : quorum.observers) add(observer, "Observer");
  return tabbedTable(rows);
}

}  // namespace klamm::tools
