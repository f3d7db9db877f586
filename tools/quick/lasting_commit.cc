// Only versions 2 to 4 of OffsetCommit have a retention time, which Apache Kafka 4.4 still obeys. The consumer and the
// admin client use later versions.

#include "quick/lasting_commit.h"

#include <chrono>
#include <future>
#include <utility>

#include "client/client.h"
#include "client/config/checked_config.h"
#include "client/config/client_config.h"
#include "protocol/08_offset_commit.h"
#include "protocol/field_versions.h"

namespace klamm::tools {
namespace {

using CommitRequest = protocol::OffsetCommitRequest;

CommitRequest lastingRequest(const std::string& group, const OffsetMap& offsets) {
  CommitRequest request{.groupId = group, .retentionTimeMs = Millis(std::chrono::years(100)).count()};
  for (const auto& [partition, offset] : offsets) {
    if (request.topics.empty() || request.topics.back().name != partition.topic)
      request.topics.push_back({.name = partition.topic});
    auto& entry = request.topics.back().partitions.emplace_back();
    entry.partitionIndex = partition.partition;
    entry.committedOffset = offset.offset;
    entry.committedMetadata = offset.metadata;
  }
  return request;
}

Status statusOfCommit(const Result<CommitRequest::Response>& response) {
  if (!response) return fail(response.error());
  for (const auto& topic : response->topics) {
    for (const auto& partition : topic.partitions) {
      if (partition.errorCode != ErrorCode::None) return fail(Error(partition.errorCode));
    }
  }
  return {};
}

}  // namespace

Status commitLastingly(const Config& config, const std::string& group, const OffsetMap& offsets, Millis timeout) {
  std::promise<Result<client::NodeId>> found;  // these outlive the client's thread
  std::promise<Status> committed;
  auto coordinatorFound = found.get_future();
  auto commitEnded = committed.get_future();
  const client::CheckedConfig checked(Config(config).setLogger(nullptr));
  KLAMM_TRY_ASSIGN(auto settings, client::clientSettings(checked.config(), ClientKind::Consumer, "klamm"));
  KLAMM_TRY_ASSIGN(const auto client, client::Client::start(std::move(settings)));
  const TimePoint deadline = client->loop().now() + timeout;

  client->coordinators().find(client::CoordinatorType::Group, group, deadline,
                              [&](Result<client::NodeId> node) { found.set_value(std::move(node)); });
  KLAMM_TRY_ASSIGN(const client::NodeId coordinator, coordinatorFound.get());
  client->network().send<CommitRequest>(
      coordinator, client::Channel::Coordinator, lastingRequest(group, offsets),
      {.deadline = deadline, .maxVersion = protocol::versions::offset_commit_request::kRetentionTimeMs.last},
      [&](const Result<CommitRequest::Response>& response) { committed.set_value(statusOfCommit(response)); });
  return commitEnded.get();
}

}  // namespace klamm::tools
