#pragma once
// Tracks what the members of a group have read and committed.

#include <cstdint>
#include <map>
#include <string>

#include "sim/clients/workload/context.h"

namespace klamm::sim {

/// A commit that a member has begun.
struct CommitCall {
  std::uint64_t number = 0;  ///< sequence number across all members' calls
  std::int64_t offset = -1;
  std::int32_t generation = -1;  ///< the member's generation at the time of the call
  bool hasSucceeded = false;
};

/// Threading: only the simulation's thread.
class GroupHistory {
 public:
  explicit GroupHistory(Context& context) : context_(context) {
    context_.cluster.onCommit = [this](const ObservedCommit& commit) { stored(commit); };
    context_.cluster.onSeeksCoordinator = [this](const Request& request) { seeksCoordinator(request); };
  }

  /// Notes that a member read this record. `isFirst` marks its first record since it was assigned the partition.
  void read(const std::string& member, std::int32_t partition, std::int64_t offset, bool isFirst);
  void assigned(std::int32_t partition, std::int32_t generation);
  /// Returns the number of the call. The commit must carry it as its metadata.
  [[nodiscard]] std::uint64_t beginCommit(std::int32_t partition, std::int64_t offset, std::int32_t generation);
  void commitSucceeded(std::int32_t partition, std::uint64_t number);
  /// Returns the position that the group has reached.
  [[nodiscard]] std::int64_t reached(std::int32_t partition) const;
  [[nodiscard]] bool hasUnread(std::int32_t partition) const;
  /// Returns the first partition with records that no member has read, or -1.
  [[nodiscard]] std::int32_t unreadPartition() const;
  /// Checks that the final committed offsets match the latest successful commits.
  void checkCommitted(const std::string& group);

 private:
  struct Partition {
    std::int64_t reached = 0;
    std::int32_t assignedIn = -1;  ///< the latest generation in which a member gained it
    std::map<std::uint64_t, CommitCall> commits = {};
    ObservedCommit last = {};      ///< the last stored commit
    bool isLastAbandoned = false;  ///< it came from a connection that was closed by then
  };
  /// Called when the coordinator stores an offset.
  void stored(const ObservedCommit& commit);
  /// Returns the invariant that this commit violates, or null.
  [[nodiscard]] const char* violationOf(const Partition& state, const ObservedCommit& commit) const;
  void seeksCoordinator(const Request& request);

  Context& context_;
  std::map<std::int32_t, Partition> partitions_;
  std::uint64_t lastCommit_ = 0;
  std::map<std::string, int> misdirected_;  ///< misdirected requests per client since its last coordinator lookup
};

}  // namespace klamm::sim
