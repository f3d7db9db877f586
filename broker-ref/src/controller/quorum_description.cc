#include "controller/quorum_description.h"

namespace klamm::broker::controller {

QuorumDescription describe(const raft::QuorumCore& core, std::int32_t self, std::int64_t logEnd, const Clock& clock) {
  QuorumDescription quorum;
  quorum.leaderId = core.leaderId();
  quorum.epoch = core.epoch();
  quorum.highWatermark = core.highWatermark();
  if (!core.isLeader()) quorum.error = ErrorCode::NotLeaderOrFollower;
  const std::int64_t now = clock.wallMillis();
  const auto millisOf = [&](const std::optional<TimePoint>& time) {
    return time ? now - std::chrono::duration_cast<std::chrono::milliseconds>(clock.now() - *time).count() : -1;
  };
  auto others = core.progress();
  for (const raft::Voter& voter : core.voterSet().voters) {
    quorum.nodes.emplace_back().nodeId = voter.id;
    raft::copyListeners(voter.listeners, quorum.nodes.back().listeners);
    // A voter that returns with a different directory id is reported as an observer.
    const bool hasFetched = others.contains(voter.id) && voter.matches(others.at(voter.id).key);
    const auto known = others.extract(hasFetched ? voter.id : -1);
    if (voter.id == self)
      quorum.voters.push_back({.id = voter.id,
                               .directory = voter.directory,
                               .logEndOffset = logEnd,
                               .lastFetch = now,
                               .lastCaughtUp = now});
    else if (known.empty())
      quorum.voters.push_back({.id = voter.id, .directory = voter.directory});
    else
      quorum.voters.push_back({.id = voter.id,
                               .directory = voter.directory,
                               .logEndOffset = known.mapped().end,
                               .lastFetch = millisOf(known.mapped().lastFetch),
                               .lastCaughtUp = millisOf(known.mapped().lastCaughtUp)});
  }
  for (const auto& [id, replica] : others) {
    quorum.observers.push_back({.id = id,
                                .directory = replica.key.directory,
                                .logEndOffset = replica.end,
                                .lastFetch = millisOf(replica.lastFetch),
                                .lastCaughtUp = millisOf(replica.lastCaughtUp)});
  }
  return quorum;
}

}  // namespace klamm::broker::controller
