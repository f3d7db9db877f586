#include "protocol/releases.h"

#include <algorithm>
#include <string_view>

#include "base/format.h"

namespace klamm::protocol {
namespace {

struct ReleaseRow {
  ApiKey api;
  std::int16_t firstVersion;
  std::string_view releases;  ///< of firstVersion and of each later version
  std::string_view condition = {};
};

/// The client tests compare this table with what each real broker advertises.
constexpr ReleaseRow kReleaseRows[] = {
    {ApiKey::Produce, 7, "2.1 2.4 2.8 3.7 3.8 4.0 4.1"},
    {ApiKey::Fetch, 9, "2.1 2.1 2.3 2.7 3.1 3.5 3.5 3.7 3.9 4.1"},
    {ApiKey::ListOffsets, 4, "2.1 2.2 2.8 3.0 3.5 3.9 4.0 4.2"},
    {ApiKey::Metadata, 7, "2.1 2.3 2.4 2.8 2.8 3.1 4.0"},
    {ApiKey::OffsetCommit, 5, "2.1 2.1 2.3 2.4 3.7 4.2"},
    {ApiKey::OffsetFetch, 5, "2.1 2.4 2.5 3.0 3.7 4.2"},
    {ApiKey::FindCoordinator, 3, "2.4 3.0 3.8 3.9"},
    {ApiKey::JoinGroup, 4, "2.2 2.3 2.4 2.5 3.2 3.2"},
    {ApiKey::Heartbeat, 3, "2.3 2.4"},
    {ApiKey::LeaveGroup, 3, "2.4 2.4 3.2"},
    {ApiKey::SyncGroup, 3, "2.3 2.4 2.5"},
    {ApiKey::DescribeGroups, 3, "2.3 2.4 2.4 4.0"},
    {ApiKey::ListGroups, 3, "2.4 2.6 3.8"},
    {ApiKey::ApiVersions, 3, "2.4 3.9 4.4"},
    {ApiKey::CreateTopics, 4, "2.4 2.4 2.7 2.8"},
    {ApiKey::DeleteTopics, 3, "2.1 2.4 2.7 2.8"},
    {ApiKey::DeleteRecords, 2, "2.6"},
    {ApiKey::InitProducerId, 2, "2.4 2.5 2.7 3.8"},
    {ApiKey::OffsetForLeaderEpoch, 2, "2.1 2.3 2.8"},
    {ApiKey::AddPartitionsToTxn, 2, "2.7 2.8 3.6 3.8"},
    {ApiKey::AddOffsetsToTxn, 2, "2.7 2.8 3.8"},
    {ApiKey::EndTxn, 2, "2.7 2.8 3.8 4.0"},
    {ApiKey::WriteTxnMarkers, 1, "2.8 4.2"},
    {ApiKey::TxnOffsetCommit, 2, "2.1 2.5 3.8 4.0 4.4"},
    {ApiKey::DescribeAcls, 2, "2.5 3.3"},
    {ApiKey::CreateAcls, 2, "2.5 3.3"},
    {ApiKey::DeleteAcls, 2, "2.5 3.3"},
    {ApiKey::DescribeConfigs, 3, "2.6 2.8"},
    {ApiKey::AlterReplicaLogDirs, 2, "2.8"},
    {ApiKey::DescribeLogDirs, 2, "2.6 3.2 3.3 4.3"},
    {ApiKey::SaslAuthenticate, 1, "2.2 2.5"},
    {ApiKey::CreatePartitions, 2, "2.5 2.7"},
    {ApiKey::DeleteGroups, 2, "2.4 4.4"},
    {ApiKey::ElectLeaders, 0, "2.2 2.4 2.4"},
    {ApiKey::IncrementalAlterConfigs, 0, "2.3 2.4"},
    {ApiKey::AlterPartitionReassignments, 0, "2.4 4.1"},
    {ApiKey::ListPartitionReassignments, 0, "2.4"},
    {ApiKey::OffsetDelete, 0, "2.4"},
    {ApiKey::DescribeClientQuotas, 0, "2.6 2.8"},
    {ApiKey::AlterClientQuotas, 0, "2.6 2.8"},
    {ApiKey::DescribeUserScramCredentials, 0, "2.7", ", or 3.5 with KRaft"},
    {ApiKey::AlterUserScramCredentials, 0, "2.7", ", or 3.5 with KRaft"},
    {ApiKey::DescribeQuorum, 0, "3.3 3.3 3.9", ", with KRaft"},
    {ApiKey::UpdateFeatures, 0, "2.7 3.3 4.0"},
    {ApiKey::DescribeCluster, 0, "2.8 3.7 4.0"},
    {ApiKey::DescribeProducers, 0, "2.8"},
    {ApiKey::UnregisterBroker, 0, "3.3", ", with KRaft"},
    {ApiKey::DescribeTransactions, 0, "3.0"},
    {ApiKey::ListTransactions, 0, "3.0 3.8 4.1"},
    {ApiKey::ConsumerGroupHeartbeat, 0, "3.7 4.0"},
    {ApiKey::ConsumerGroupDescribe, 0, "3.8 4.0"},
    {ApiKey::ListConfigResources, 0, "3.7 4.1"},
    {ApiKey::DescribeTopicPartitions, 0, "3.8"},
    {ApiKey::ShareGroupHeartbeat, 1, "4.1"},
    {ApiKey::ShareGroupDescribe, 1, "4.1"},
    {ApiKey::ShareFetch, 1, "4.1 4.2"},
    {ApiKey::ShareAcknowledge, 1, "4.1 4.2"},
    {ApiKey::AddRaftVoter, 0, "3.9 4.2", ", with KRaft"},
    {ApiKey::RemoveRaftVoter, 0, "3.9", ", with KRaft"},
    {ApiKey::DescribeShareGroupOffsets, 0, "4.1 4.2"},
    {ApiKey::AlterShareGroupOffsets, 0, "4.1"},
    {ApiKey::DeleteShareGroupOffsets, 0, "4.1"},
    {ApiKey::UnregisterController, 0, "4.4", ", with KRaft"},
};

}  // namespace

std::string releasesWith(ApiKey api, std::int16_t version) {
  for (const ReleaseRow& row : kReleaseRows) {
    if (row.api != api || version < row.firstVersion) continue;
    std::string_view rest = row.releases;
    for (int at = row.firstVersion; at < version && !rest.empty(); ++at)
      rest.remove_prefix(std::min(rest.find(' '), rest.size() - 1) + 1);
    if (!rest.empty()) return formatted("Kafka {} or later{}", rest.substr(0, rest.find(' ')), row.condition);
  }
  return {};
}

}  // namespace klamm::protocol
