#include "sim/quorum/describe.h"

#include "base/format.h"

namespace klamm::quorum_sim {

using namespace broker::raft;

std::string describe(const Request& request) {
  if (const auto* vote = std::get_if<VoteRequest>(&request))
    return formatted("{} in epoch {}, log ends at {} of epoch {}",
                     vote->isPreVote ? "pre-vote request" : "vote request", vote->epoch, vote->end.offset,
                     vote->end.epoch);
  if (const auto* begin = std::get_if<BeginEpochRequest>(&request))
    return formatted("start of epoch {}", begin->leadership.epoch);
  if (const auto* end = std::get_if<EndEpochRequest>(&request))
    return formatted("end of epoch {}", end->leadership.epoch);
  if (const auto* chunk = std::get_if<SnapshotRequest>(&request))
    return formatted("fetch snapshot {} from byte {}", chunk->snapshot.offset, chunk->position);
  const auto& fetch = std::get<FetchRequest>(request);
  return formatted("fetch after {} of epoch {}, in epoch {}", fetch.end.offset, fetch.end.epoch, fetch.epoch);
}

std::string describe(const QuorumNetwork::Outcome& response) {
  const auto knows = [](const Leadership& known) {
    return formatted("epoch {}, leader {}", known.epoch, known.leaderId);
  };
  if (const auto* noResponse = std::get_if<QuorumNetwork::NoResponse>(&response))
    return noResponse->isRefused ? "refused" : "no response";
  if (const auto* vote = std::get_if<VoteResponse>(&response))
    return formatted("{} ({})", vote->isGranted ? "yes" : "no", knows(vote->known));
  if (const auto* epoch = std::get_if<EpochResponse>(&response))
    return formatted("{} ({})", errorName(epoch->error), knows(epoch->known));
  if (const auto* chunk = std::get_if<SnapshotResponse>(&response))
    return formatted("{}, {} of {} bytes ({})", errorName(chunk->error), chunk->bytes.size(), chunk->size,
                     knows(chunk->known));
  const auto& fetch = std::get<FetchResponse>(response);
  std::string text = formatted("{}, {} bytes, high watermark {} ({})", errorName(fetch.error), fetch.records.size(),
                               fetch.highWatermark, knows(fetch.known));
  if (fetch.diverging) text += formatted(", cut to {} of epoch {}", fetch.diverging->offset, fetch.diverging->epoch);
  if (fetch.snapshot) text += formatted(", load snapshot {}", fetch.snapshot->offset);
  return text;
}

}  // namespace klamm::quorum_sim
