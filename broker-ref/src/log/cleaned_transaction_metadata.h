#pragma once
// What one cleaning pass knows about the transactions in a log.

#include <algorithm>
#include <cstdint>
#include <unordered_set>
#include <utility>
#include <vector>

#include "log/transaction_index.h"
#include "record/batch_header.h"

namespace klamm::broker::log {

/// A marker must outlive every batch of its transaction, or the transaction would be open again on a new replica.
///
///     pass 1   [k=1 aborted][abort marker]      the data is removed; the marker and its index entry stay
///     pass 2   [abort marker]                   the index entry is removed; the marker gets its delete horizon
///     pass 3   [abort marker]                   the marker is removed, if the horizon has passed
///
/// Threading: one thread.
class CleanedTransactionMetadata {
 public:
  explicit CleanedTransactionMetadata(std::vector<AbortedTransaction> aborted) : aborted_(std::move(aborted)) {
    std::sort(aborted_.begin(), aborted_.end(), [](const auto& a, const auto& b) { return keyOf(a) < keyOf(b); });
  }

  /// Returns the aborted transaction that this batch or marker belongs to, or null.
  [[nodiscard]] const AbortedTransaction* abortOf(const record::BatchHeader& batch) const noexcept {
    if (!batch.isTransactional()) return nullptr;
    const auto next = std::partition_point(aborted_.begin(), aborted_.end(), [&](const AbortedTransaction& aborted) {
      return keyOf(aborted) < std::pair(batch.producerId, batch.baseOffset);
    });
    const bool contains =
        next != aborted_.end() && next->producerId == batch.producerId && next->firstOffset <= batch.lastOffset();
    return contains ? &*next : nullptr;
  }
  /// Call for each data batch in the order of the log, even if it is empty.
  void onData(const record::BatchHeader& batch) {
    if (batch.isTransactional()) withData_.insert(batch.producerId);
  }
  /// Call for each marker. Returns true if this pass has seen a batch of its transaction.
  [[nodiscard]] bool onMarker(const record::BatchHeader& marker) { return withData_.erase(marker.producerId) > 0; }

 private:
  [[nodiscard]] static std::pair<std::int64_t, std::int64_t> keyOf(const AbortedTransaction& aborted) noexcept {
    return {aborted.producerId, aborted.lastOffset};
  }

  std::vector<AbortedTransaction> aborted_;    ///< sorted by producer, then by marker
  std::unordered_set<std::int64_t> withData_;  ///< producers with a batch since their last marker
};

}  // namespace klamm::broker::log
