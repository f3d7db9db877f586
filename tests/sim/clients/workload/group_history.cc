#include "sim/clients/workload/group_history.h"

#include <algorithm>
#include <utility>

namespace klamm::sim {

void GroupHistory::read(const std::string& member, std::int32_t partition, std::int64_t offset, bool isFirst) {
  std::int64_t& reached = partitions_[partition].reached;
  if (isFirst && offset > reached)
    context_.reportViolation("a group skips records",
                             formatted("{}: begins with offset {} of partition {}, the group was at {}", member, offset,
                                       partition, reached));
  reached = std::max(reached, offset + 1);
}

void GroupHistory::assigned(std::int32_t partition, std::int32_t generation) {
  std::int32_t& latest = partitions_[partition].assignedIn;
  latest = std::max(latest, generation);
}

std::uint64_t GroupHistory::beginCommit(std::int32_t partition, std::int64_t offset, std::int32_t generation) {
  const std::uint64_t number = ++lastCommit_;
  partitions_[partition].commits[number] = {.number = number, .offset = offset, .generation = generation};
  return number;
}

void GroupHistory::stored(const ObservedCommit& commit) {
  if (context_.plan.has(FaultKind::Recreate)) return;  // offsets restart at 0
  Partition& state = partitions_[commit.partition];
  if (const char* invariant = violationOf(state, commit))
    context_.reportViolation(
        invariant, formatted("{}: offset {} of partition {} after {}; the group has read up to {}", commit.member,
                             commit.offset, commit.partition, state.last.offset, state.reached));
  state.last = commit;
  state.isLastAbandoned = !commit.connection->isOpen();
}

const char* GroupHistory::violationOf(const Partition& state, const ObservedCommit& commit) const {
  if (commit.offset > state.reached) return "an offset is committed past what was returned";
  const ObservedCommit& last = state.last;
  const bool isAutomatic = commit.metadata.empty();
  if (!isAutomatic) {
    const std::int32_t madeIn = state.commits.at(std::stoull(commit.metadata)).generation;
    if (context_.plan.isCooperative ? madeIn < state.assignedIn : madeIn != commit.generation)
      return "a commit crosses a rebalance";
  }
  if (last.member != commit.member || last.generation != commit.generation) return nullptr;
  // A client cannot recall a request that it wrote to a connection before abandoning it.
  if (last.connection != commit.connection && (!commit.connection->isOpen() || state.isLastAbandoned)) return nullptr;
  const bool isOlder = isAutomatic || last.metadata.empty() ? commit.offset < last.offset
                                                            : std::stoull(commit.metadata) < std::stoull(last.metadata);
  return isOlder ? "an older commit replaces a newer one" : nullptr;
}

void GroupHistory::seeksCoordinator(const Request& request) {
  constexpr int kMaxInFlight = 5;  // more than a member sends without waiting for a response
  int& count = misdirected_[request.client()];
  if (request.api() == protocol::ApiKey::FindCoordinator) {
    count = 0;
  } else if (request.from()->isOpen()) {
    ++count;
    if (count > kMaxInFlight) context_.reportViolation("a member ignores NOT_COORDINATOR", request.client());
  }
}

void GroupHistory::commitSucceeded(std::int32_t partition, std::uint64_t number) {
  partitions_[partition].commits[number].hasSucceeded = true;
}

std::int64_t GroupHistory::reached(std::int32_t partition) const {
  const auto at = partitions_.find(partition);
  return at == partitions_.end() ? 0 : at->second.reached;
}

bool GroupHistory::hasUnread(std::int32_t partition) const {
  const auto& partitions = context_.cluster.image().topic(Context::kTopic)->partitions;
  const auto at = static_cast<std::size_t>(partition);
  return at < partitions.size() && reached(partition) < partitions[at].log->highWatermark();
}

std::int32_t GroupHistory::unreadPartition() const {
  for (std::int32_t i = 0; i < context_.plan.partitions; ++i) {
    if (hasUnread(i)) return i;
  }
  return -1;
}

void GroupHistory::checkCommitted(const std::string& group) {
  const Topic* topic = context_.cluster.image().topic(Context::kTopic);
  const auto& apps = context_.plan.apps;
  const bool autoCommits =
      std::any_of(apps.begin(), apps.end(), [](const App& app) { return app.has("enable.auto.commit", "true"); });
  for (const auto& [partition, state] : partitions_) {
    const auto& offsets = context_.cluster.groups().at(group).offsets;
    const auto stored = offsets.find({topic->id, partition});
    const std::int64_t offset = stored == offsets.end() ? -1 : stored->second.offset;
    if (autoCommits || state.isLastAbandoned) continue;
    bool isExplained = true;  // explained by a commit no older than the last successful one
    for (const auto& [number, commit] : state.commits) {
      if (commit.hasSucceeded) isExplained = false;
      if (commit.offset == offset) isExplained = true;
    }
    if (!isExplained) {
      context_.reportViolation("the latest successful commit is not what is stored",
                               formatted("offset {} of partition {}", offset, partition));
      return;
    }
  }
}

}  // namespace klamm::sim
