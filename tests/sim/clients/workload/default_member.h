#pragma once
// Members of a new group that leave auto.offset.reset unset, while the topic grows and retention deletes records.

#include <klamm/consumer.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "sim/clients/workload/context.h"
#include "sim/clients/workload/draw.h"

namespace klamm::sim {

/// Replaces all consumers with such members, which begin once the topic has records.
void addDefaultMembers(Draw& draw, Plan& plan);

/// Checks that the group replays no record from before its start, and skips none from then on.
/// Threading: only the simulation's thread.
class StartHistory {
 public:
  static constexpr const char* kGroup = "newcomers";

  /// Does nothing unless the plan has such members.
  explicit StartHistory(Context& context);

  void read(const std::string& member, std::int32_t partition, std::int64_t offset);
  /// Returns one of the topic's first partitions that has records for the group, or -1.
  [[nodiscard]] std::int32_t unreadPartition() const;

 private:
  void stored(const ObservedCommit& commit);
  /// Notes that the group is at `offset`, where it continues or commits.
  void arrive(const std::string& member, std::int32_t partition, std::int64_t offset);
  [[nodiscard]] const Topic& topic() const { return *context_.cluster.image().topic(Context::kTopic); }
  [[nodiscard]] const PartitionLog& logOf(std::int32_t partition) const {
    return *topic().partitions.at(static_cast<std::size_t>(partition)).log;
  }

  Context& context_;
  std::map<std::int32_t, std::int64_t> oldEnds_;  ///< before the first member began
  std::map<std::int32_t, std::int64_t> reached_;  ///< the next offset for the group, once it has begun there
  std::optional<std::int32_t> firstNew_;          ///< the number of partitions at the group's first commit
};

/// Reads with automatic commits. It often closes, or stops without a commit as in a crash, and then starts again.
/// Threading: one simulated thread.
class DefaultMember {
 public:
  DefaultMember(Context& context, const App& app, StartHistory& history)
      : context_(context), app_(app), history_(history), draw_(app.seed) {}

  void run();

 private:
  void runOnce();
  [[nodiscard]] bool isDone() const;

  Context& context_;
  const App& app_;
  StartHistory& history_;
  Draw draw_;
};

}  // namespace klamm::sim
