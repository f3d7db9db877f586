#include "share/acknowledgements.h"

#include <array>
#include <optional>

namespace klamm::broker::share {
namespace {

/// The first offset of a run, or the one after its last.
struct RunEdge {
  std::int64_t offset = 0;
  std::int8_t code = kGap;
  bool begins = false;
};

/// How many runs of each code contain an offset.
using RunCounts = std::array<int, kRenew + 1>;

Result<std::vector<RunEdge>> sortedRunEdges(std::span<const std::span<const Acknowledgement>> entries) {
  std::vector<RunEdge> edges;
  for (const std::span<const Acknowledgement> batches : entries) {
    for (const Acknowledgement& batch : batches) {
      if (batch.lastOffset == INT64_MAX) return fail(ErrorCode::InvalidRequest);
      forEachRun(batch, [&](OffsetRange offsets, std::int8_t code) {
        edges.push_back({.offset = offsets.first, .code = code, .begins = true});
        edges.push_back({.offset = offsets.end, .code = code, .begins = false});
      });
    }
  }
  std::ranges::sort(edges, {}, &RunEdge::offset);
  return edges;
}

/// Returns nullopt if no run contains the offset.
Result<std::optional<std::int8_t>> decidingCode(const RunCounts& counts) {
  std::optional<std::int8_t> outcome;
  for (const AcknowledgeCode code : {kGap, kAccept, kRelease, kReject}) {
    if (counts[code] == 0) continue;
    if (outcome) return fail(ErrorCode::InvalidRecordState, "The request gives a record two different outcomes.");
    outcome = code;
  }
  if (!outcome && counts[kRenew] > 0) outcome = kRenew;
  return outcome;
}

}  // namespace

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

Result<std::vector<Acknowledgement>> joinEntries(std::span<const std::span<const Acknowledgement>> entries) {
  KLAMM_TRY_ASSIGN(const std::vector<RunEdge> edges, sortedRunEdges(entries));
  std::vector<Acknowledgement> joined;
  RunCounts counts = {};
  std::int64_t from = INT64_MIN;
  for (const RunEdge& edge : edges) {
    if (edge.offset > from) {
      KLAMM_TRY_ASSIGN(const std::optional<std::int8_t> code, decidingCode(counts));
      if (code) joined.push_back({.firstOffset = from, .lastOffset = edge.offset - 1, .acknowledgeTypes = {*code}});
    }
    from = edge.offset;
    counts[static_cast<std::size_t>(edge.code)] += edge.begins ? 1 : -1;
  }
  return joined;
}

std::size_t countRuns(const Acknowledgement& batch) {
  const auto& codes = batch.acknowledgeTypes;
  std::size_t runs = codes.empty() ? 0 : 1;
  for (std::size_t i = 1; i < codes.size(); ++i) {
    if (codes[i] != codes[i - 1]) ++runs;
  }
  return runs;
}

}  // namespace klamm::broker::share
