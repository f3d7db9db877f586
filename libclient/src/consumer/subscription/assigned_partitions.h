#pragma once
// The assigned partitions, and which of them need attention.

#include <klamm/record.h>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "consumer/common/scope_exit.h"
#include "consumer/subscription/partition_state.h"

namespace klamm::consumer {

/// Gives write access only to marked partitions, so every change is marked. Frequent work visits only those.
/// A partition stays marked until Fetcher::plan() finds it idle. Do not keep a writable reference across that call.
///
/// Threading: part of SubscriptionState.
class AssignedPartitions {
 public:
  using States = std::map<TopicPartition, PartitionState>;
  /// A copy of PartitionState::name. Its address finds the partition without comparing any text.
  using Name = std::shared_ptr<const TopicPartition>;

  AssignedPartitions() = default;
  AssignedPartitions(const AssignedPartitions&) = delete;
  AssignedPartitions& operator=(const AssignedPartitions&) = delete;

  [[nodiscard]] States::const_iterator begin() const noexcept { return states_.begin(); }
  [[nodiscard]] States::const_iterator end() const noexcept { return states_.end(); }
  [[nodiscard]] std::size_t size() const noexcept { return states_.size(); }
  /// Returns a number that grows whenever partitions are added or removed.
  [[nodiscard]] std::uint64_t version() const noexcept { return version_; }
  /// Returns the partitions' topics.
  [[nodiscard]] std::vector<std::string> topics() const;

  [[nodiscard]] const PartitionState* find(const TopicPartition& partition) const noexcept;
  /// Returns null if the partition is not assigned or its position has jumped since `incarnation`.
  [[nodiscard]] const PartitionState* find(const Name& name, std::uint64_t incarnation) const noexcept {
    const auto found = byName_.find(name.get());
    return found != byName_.end() && found->second->incarnation == incarnation ? found->second : nullptr;
  }
  [[nodiscard]] const PartitionState* find(const TopicPartition& partition, std::uint64_t incarnation) const noexcept;

  /// Marks one of these partitions, and returns it for writing.
  PartitionState& mark(const PartitionState& state) noexcept;
  /// Like find(), but marks the partition and returns it for writing.
  template <class... Key>
  PartitionState* edit(const Key&... key) noexcept {
    const PartitionState* state = find(key...);
    return state == nullptr ? nullptr : &mark(*state);
  }
  /// Returns the marked partitions in no particular order. Marking others does not invalidate the result.
  [[nodiscard]] std::span<PartitionState* const> marked() noexcept { return marked_; }
  [[nodiscard]] std::span<const PartitionState* const> marked() const noexcept {
    return {marked_.data(), marked_.size()};
  }
  /// Calls `isIdle` once for each marked partition, and removes the mark if it returns true.
  template <class Predicate>
  void unmarkIf(Predicate isIdle) {
    // This must also run if `isIdle` throws. Otherwise mark() would list a partition twice.
    const ScopeExit removeUnmarked(
        [this] { std::erase_if(marked_, [](const PartitionState* state) { return !state->isMarked; }); });
    for (PartitionState* state : marked_) state->isMarked = !isIdle(*state);
  }

  /// Keeps the states of the partitions in `names`, adds `added`, and marks all. Changes nothing if it throws.
  void replace(const TopicPartitions& names, States added);
  /// Removes and returns the revoked partitions.
  [[nodiscard]] States takeRevoked() noexcept;
  void clear() noexcept;

 private:
  States states_;
  std::unordered_map<const TopicPartition*, const PartitionState*> byName_;
  std::vector<PartitionState*> marked_;  ///< has room for all partitions, so marking cannot fail
  std::uint64_t version_ = 0;
};

}  // namespace klamm::consumer
