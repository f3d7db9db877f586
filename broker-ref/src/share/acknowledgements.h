#pragma once
// The acknowledgements in a ShareFetch or ShareAcknowledge.

#include <algorithm>
#include <span>
#include <vector>

#include "base/result.h"
#include "protocol/78_share_fetch.h"

namespace klamm::broker::share {

/// In this folder, `end` is always the offset after the last one.
struct OffsetRange {
  std::int64_t first = 0;
  std::int64_t end = 0;

  [[nodiscard]] bool empty() const noexcept { return first >= end; }
};

/// The values of Acknowledgement::acknowledgeTypes.
enum AcknowledgeCode : std::int8_t { kGap, kAccept, kRelease, kReject, kRenew };
/// Has one code for all of its offsets, or one for each.
using Acknowledgement = protocol::ShareFetchRequest::AcknowledgementBatch;

/// Returns true if the batches ascend, and each has known codes for its offsets.
[[nodiscard]] bool isWellFormed(std::span<const Acknowledgement> batches, bool mayRenew);

/// Joins the well-formed entries of a partition that one request names several times. The result is well formed too,
/// and has each offset once. An outcome replaces a renewal, but two different outcomes fail with InvalidRecordState.
[[nodiscard]] Result<std::vector<Acknowledgement>> joinEntries(
    std::span<const std::span<const Acknowledgement>> entries);

/// Returns how often forEachRun() calls its visitor.
[[nodiscard]] std::size_t countRuns(const Acknowledgement& batch);

/// Calls `visit` with each run of offsets that have the same code, and with that code.
template <class Visit>
void forEachRun(const Acknowledgement& batch, Visit visit) {
  const auto& codes = batch.acknowledgeTypes;
  OffsetRange offsets{.first = batch.firstOffset};
  for (auto run = codes.begin(); run != codes.end();) {
    const std::int8_t code = *run;
    run = std::find_if(run, codes.end(), [code](std::int8_t other) { return other != code; });
    offsets.end = batch.lastOffset + 1 - (codes.end() - run);
    visit(offsets, code);
    offsets.first = offsets.end;
  }
}

}  // namespace klamm::broker::share
