#include "sim/disk/expected_offsets.h"

#include <algorithm>
#include <limits>

#include "base/format.h"

namespace klamm::disk_sim {

void ExpectedOffsets::acknowledged(const Key& key, std::int64_t offset, std::int64_t position) {
  commits_[key].push_back({.offset = offset, .position = position});
}

void ExpectedOffsets::markUncertain(const Key& key, std::int64_t offset) {
  constexpr std::int64_t kNowhere = std::numeric_limits<std::int64_t>::max();
  commits_[key].push_back({.offset = offset, .position = kNowhere, .mayBeMissing = true});
}

void ExpectedOffsets::powerLost(std::int64_t recoveryPoint) {
  for (auto& [key, commits] : commits_)
    for (Commit& commit : commits) commit.mayBeMissing |= commit.position > recoveryPoint;
}

std::optional<std::string> ExpectedOffsets::compare(const Key& key, std::int64_t read) {
  std::vector<Commit>& commits = commits_[key];
  std::string allowed;
  for (auto commit = commits.rbegin(); commit != commits.rend(); ++commit) {
    if (commit->offset == read) {
      commits.erase(commit.base(), commits.end());  // older ones stay: a loss of power may bring them back
      commits.back().mayBeMissing = false;
      return std::nullopt;
    }
    allowed += formatted("{}{}", allowed.empty() ? "" : " or ", commit->offset);
    if (!commit->mayBeMissing)
      return formatted("finds offset {} in partition {}, where {} was committed", read, key.partition, allowed);
  }
  if (read != -1)
    return formatted("finds offset {} in partition {}, where {} was committed", read, key.partition,
                     allowed.empty() ? "nothing" : allowed);
  commits.clear();
  return std::nullopt;
}

}  // namespace klamm::disk_sim
