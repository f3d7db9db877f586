#pragma once
// The records in __share_group_state. They use Kafka's format.

#include <optional>
#include <string>
#include <vector>

#include "coordinator/common/coordinator_result.h"
#include "coordinator/common/partition_id.h"
#include "coordinator/common/shared_id.h"
#include "protocol/records/share_snapshot_value.h"

namespace klamm::broker::coordinator {

/// Identifies a share partition: one group's view of one partition. Threading: value type.
struct ShareKey {
  SharedId group = {};
  PartitionId partition = {};

  /// Returns the key that selects the coordinator, GROUP:TOPIC_ID:PARTITION.
  [[nodiscard]] std::string toString() const;
  [[nodiscard]] static std::optional<ShareKey> parse(std::string_view text);
  friend auto operator<=>(const ShareKey&, const ShareKey&) = default;
};

using ShareState = protocol::ShareSnapshotValue;
using StateBatch = ShareState::StateBatch;

/// A snapshot replaces the state. An update has no state epoch or timestamps, and its batches add to the earlier ones.
struct ShareStateRecord {
  ShareKey key = {};
  std::optional<ShareState> value = {};  ///< absent in a tombstone
  bool isUpdate = false;
};

/// Each message has a struct of its own for the same four fields.
template <class From, class To>
void appendBatches(const std::vector<From>& from, std::vector<To>& to) {
  for (const From& batch : from) {
    to.push_back({.firstOffset = batch.firstOffset,
                  .lastOffset = batch.lastOffset,
                  .deliveryState = batch.deliveryState,
                  .deliveryCount = batch.deliveryCount});
  }
}

/// Returns sorted batches from `startOffset` on that do not overlap. The higher delivery count wins, and then the later
/// state, so writes may arrive twice or in any order.
[[nodiscard]] std::vector<StateBatch> combineBatches(const std::vector<StateBatch>& batches, std::int64_t startOffset);

[[nodiscard]] Result<EncodedRecord> serialize(const ShareStateRecord& record);
[[nodiscard]] inline std::size_t minimumBytes(const ShareStateRecord&) noexcept { return 0; }
/// Returns nullopt for an unknown type.
[[nodiscard]] Result<std::optional<ShareStateRecord>> deserializeShareState(const Buffer& key,
                                                                            const std::optional<Buffer>& value);

}  // namespace klamm::broker::coordinator
