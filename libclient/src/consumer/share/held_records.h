#pragma once
// All records that a share consumer has acquired and not yet acknowledged.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "consumer/share/acquired_partition.h"

namespace klamm::consumer {

/// Chooses the records of each poll. Threading: the application's thread.
class HeldRecords {
 public:
  using State = AcquiredPartition::State;

  /// Empties `arrived`.
  void add(std::vector<AcquiredPartition>& arrived);
  [[nodiscard]] bool empty() const noexcept { return partitions_.empty(); }
  [[nodiscard]] std::size_t count(State state) const noexcept;
  /// Returns true if take() has work.
  [[nodiscard]] bool canTake() const noexcept;
  /// Adds records to `out`, which must be empty. It stops at the end of the batch that reaches `limit`, or for
  /// paced records at that limit. Returns an error only if it has added none. If it throws, it has delivered none.
  [[nodiscard]] Status take(std::size_t limit, detail::FetchedRecords& out, detail::RecordDecoder* decoder);
  /// Returns the size of all records taken so far.
  [[nodiscard]] std::uint64_t bytesTaken() const noexcept { return bytesTaken_; }
  [[nodiscard]] std::optional<Millis> lockTimeout() const noexcept { return lockTimeout_; }

  // See AcquiredPartition.
  [[nodiscard]] bool acknowledge(std::string_view topic, std::int32_t partition, std::int64_t offset,
                                 AcknowledgeType type) noexcept;
  void acceptDelivered(const detail::PartitionRun& run, std::int64_t end) noexcept;
  void returnDelivered() noexcept;
  void takeAcknowledgements(std::vector<Acknowledgements>& out);
  void renewUnread(TimePoint now, std::vector<Acknowledgements>& out);
  void onResult(const Acknowledgements& result) noexcept;

 private:
  void deliver(State state, const detail::FetchedRecords& offered) noexcept;

  std::vector<AcquiredPartition> partitions_;  ///< in order of arrival, but the paced ones last
  std::size_t lastAcknowledged_ = 0;           ///< the partition that acknowledge() tries first
  std::uint64_t bytesTaken_ = 0;
  std::optional<Millis> lockTimeout_;
};

}  // namespace klamm::consumer
