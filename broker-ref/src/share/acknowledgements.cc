#include "share/acknowledgements.h"

namespace klamm::broker::share {

bool isWellFormed(std::span<const Acknowledgement> batches, bool mayRenew) {
  const std::int8_t highestCode = mayRenew ? kRenew : kReject;
  const auto isKnown = [highestCode](std::int8_t code) { return code >= kGap && code <= highestCode; };
  std::int64_t previousLast = -1;
  for (const Acknowledgement& batch : batches) {
    const auto& codes = batch.acknowledgeTypes;
    if (batch.firstOffset < previousLast || batch.firstOffset > batch.lastOffset || codes.empty()) return false;
    const bool hasCodeForEach = batch.lastOffset - (std::ssize(codes) - 1) == batch.firstOffset;
    if (codes.size() > 1 && !hasCodeForEach) return false;
    if (!std::ranges::all_of(codes, isKnown)) return false;
    previousLast = batch.lastOffset;
  }
  return true;
}

}  // namespace klamm::broker::share
