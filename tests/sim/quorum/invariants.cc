#include "sim/quorum/invariants.h"

#include <algorithm>

#include "base/crc32c.h"

namespace klamm::quorum_sim {

using broker::raft::ElectionState;

// --- elections -------------------------------------------------------------------------------------------------------

void Invariants::starts(Replica& node) {
  of(node).applied = 0;
  of(node).waiting.clear();
  if (of(node).fetchedFrom) of(node).mustEndAt = std::exchange(of(node).fetchedFrom, std::nullopt);
}

/// A node must keep its promises, even after a power loss.
void Invariants::started(Replica& node) {
  const ElectionState state = node.storedState();
  if (std::max(state.leaderEpoch, node.log().end().epoch) < of(node).epoch)
    trace_.reportViolation("a node has forgotten an epoch");
  const auto ballot = ballots_.find({state.leaderEpoch, node.id()});
  if (ballot != ballots_.end() && ballot->second != state.voted.id)
    trace_.reportViolation("a node has forgotten its vote");
  const auto end = std::exchange(of(node).mustEndAt, std::nullopt);
  if (end && node.driver().core().isVoter() && !node.driver().core().isLeader() && node.log().end().offset != *end)
    trace_.reportViolation("a log ends elsewhere after a restart");
}

void Invariants::sends(Replica& node, const Request& request) {
  if (const auto* fetch = std::get_if<broker::raft::FetchRequest>(&request)) of(node).fetchedFrom = fetch->end.offset;
  if (const auto* vote = std::get_if<VoteRequest>(&request); vote != nullptr && !vote->isPreVote)
    voted(node, node.id(), vote->epoch);
}

void Invariants::receives(Replica& node, const QuorumNetwork::Outcome& response) {
  if (std::holds_alternative<broker::raft::SnapshotResponse>(response)) of(node).fetchedFrom.reset();
  const auto* fetched = std::get_if<broker::raft::FetchResponse>(&response);
  if (fetched != nullptr && (!fetched->records.empty() || fetched->diverging)) of(node).fetchedFrom.reset();
}

void Invariants::responds(Replica& node, const Leadership& known) {
  if (known.epoch < of(node).epoch) trace_.reportViolation("an epoch went back");
  announced(node, known.epoch);
}

/// An announced epoch must survive a power loss.
void Invariants::announced(Replica& node, std::int32_t epoch) {
  if (epoch <= of(node).epoch) return;
  of(node).epoch = epoch;
  if (std::max(node.storedState().leaderEpoch, node.log().end().epoch) < epoch)
    trace_.reportViolation("an epoch was announced before it was synced");
}

void Invariants::votes(Replica& node, const VoteRequest& request) {
  if (!request.isPreVote) voted(node, request.candidate.id, request.epoch);
}

void Invariants::voted(Replica& node, std::int32_t candidate, std::int32_t epoch) {
  const auto [ballot, isNew] = ballots_.emplace(std::pair(epoch, node.id()), candidate);
  if (ballot->second != candidate) {
    trace_.reportViolation("two votes of one node in an epoch");
    return;
  }
  if (!isNew) return;
  const ElectionState state = node.storedState();
  if (state.leaderEpoch != epoch || state.voted.id != candidate)
    trace_.reportViolation("a vote was announced before it was synced");
}

void Invariants::leaderChanged(Replica& node, const Leadership& now) {
  trace_.logEvent("node {}: epoch {}, leader {}", node.id(), now.epoch, now.leaderId);
  // Callers waiting on this node's appends learn that they may be lost.
  if (now.leaderId != node.id()) of(node).waiting.clear();
  if (now.leaderId == -1) return;
  if (now.leaderId == node.id()) of(node).fetchedFrom.reset();  // it has appended its first record
  const auto [place, isNew] = leaders_.emplace(now.epoch, now.leaderId);
  if (place->second != now.leaderId) {
    trace_.reportViolation("two leaders in one epoch");
    return;
  }
  if (isNew) ++trace_.report[sim::Count::Elections];
  if (now.leaderId == node.id() && now.epoch == leaders_.rbegin()->first) elected(node);
}

/// Logs that agree on the epoch at one offset agree on everything before it, so checking the newest records is enough.
void Invariants::elected(Replica& node) {
  const std::int64_t from = std::max(committedFrom_, node.log().start().offset);
  const auto found = read(node, from, committedEnd_);
  if (!found && node.hasDiskFailed()) return;
  if (!found || !std::equal(found->begin(), found->end(), committed_.lower_bound(from), committed_.end()))
    trace_.reportViolation("a new leader lacks committed records");
}

/// A leader without a majority must resign, or requests to it would never complete.
void Invariants::checkLeaders(const std::vector<Replica*>& nodes, TimePoint now) {
  constexpr auto kLongest = std::chrono::seconds(6);
  for (Replica* leader : nodes) {
    if (!leader->isUp() || !leader->driver().core().isLeader()) continue;
    const auto follows = [&](Replica* node) {
      return node->isUp() && leader->driver().core().voterSet().contains(node->asVoter().key()) &&
             node->driver().core().leadership() == leader->driver().core().leadership();
    };
    const auto followers = static_cast<std::size_t>(std::count_if(nodes.begin(), nodes.end(), follows));
    TimePoint& followedAt = of(*leader).followedAt;
    const std::int32_t epoch = leader->driver().core().epoch();
    if (std::exchange(of(*leader).leads, epoch) != epoch) followedAt = now;
    followedAt = std::max(followedAt, leader->process()->frozenUntil);
    if (followers * 2 > leader->log().voters().size()) followedAt = now;
    if (now - followedAt > kLongest) trace_.reportViolation("a leader without followers keeps leading");
  }
}

// --- records ---------------------------------------------------------------------------------------------------------

void Invariants::appended(Replica& node, std::int64_t offset, const std::vector<std::string>& values) {
  for (const std::string& value : values) {
    of(node).waiting.emplace(offset, value);
    ++offset;
  }
}

Result<Invariants::Entries> Invariants::read(Replica& node, std::int64_t from, std::int64_t to) const {
  Entries found;
  KLAMM_TRY(node.log().replay(from, to, [&](const Buffer& value, std::int64_t offset, std::int32_t epoch) -> Status {
    found.emplace(offset, Entry{std::string(asText(value.view())), epoch});
    return {};
  }));
  return found;
}

std::string Invariants::digestBelow(std::int64_t end) const {
  std::string all;
  for (auto entry = committed_.begin(); entry != committed_.end() && entry->first < end; ++entry)
    all += entry->second.value;
  return std::to_string(crc32c(asBytes(all)));
}

Status Invariants::loadSnapshot(Replica& node) {
  const std::int64_t end = node.log().snapshot().offset;
  of(node).applied = end;
  std::string digest;
  KLAMM_TRY(node.log().replayUpTo(end, [&](const Buffer& value, std::int64_t, std::int32_t) {
    digest += value.text();
    return Status();
  }));
  if (digest != digestBelow(end)) trace_.reportViolation("a snapshot differs from the records that it stands for");
  return {};
}

Status Invariants::committed(Replica& node, std::int64_t end) {
  Node& here = of(node);
  if (end <= here.applied) trace_.reportViolation("a high watermark went back");
  if (here.applied < node.log().start().offset) KLAMM_TRY(loadSnapshot(node));
  const auto& voters = node.log().voterHistory().before(end).voters;
  voters_.try_emplace(end, voters);
  if (voters_.at(end) != voters) trace_.reportViolation("committed voters differ");
  KLAMM_TRY_ASSIGN(const Entries found, read(node, here.applied, end));
  const auto known = [&](const Entries& of) { return of.lower_bound(std::min(end, committedEnd_)); };
  if (!std::equal(found.begin(), known(found), std::as_const(committed_).lower_bound(here.applied), known(committed_)))
    trace_.reportViolation("committed records differ");
  if (end > committedEnd_) {
    committed_.insert(known(found), found.end());
    committedFrom_ = std::exchange(committedEnd_, end);
    trace_.report[sim::Count::CommittedRecords] = committed_.size();
  }
  here.applied = end;
  // The leader that made a change acknowledges it once it has committed it.
  if (!node.driver().isActive()) return {};
  const auto rest = here.waiting.lower_bound(end);
  acknowledged_.insert(here.waiting.begin(), rest);
  here.waiting.erase(here.waiting.begin(), rest);
  return {};
}

void Invariants::gaveUp(Replica& node, const Error& why) {
  trace_.logEvent("node {} gives up: {}", node.id(), why.context());
  if (!node.hasDiskFailed()) trace_.reportViolation("a node failed without a disk fault");
}

void Invariants::recovered(const std::vector<Replica*>& nodes, const std::string& last) {
  for (const Replica* node : nodes) {
    if (node->isUp() && of(*node).applied == committedEnd_) continue;
    trace_.logEvent("node {} has {} of {} offsets", node->id(), of(*node).applied, committedEnd_);
    trace_.reportViolation("a node is behind after the faults");
    return;
  }
  for (const auto& [offset, value] : acknowledged_) {
    const auto found = committed_.find(offset);
    if (found == committed_.end() || found->second.value != value) {
      trace_.reportViolation("an acknowledged record is lost");
      return;
    }
  }
  if (acknowledged_.empty() || committed_.rbegin()->second.value != last)
    trace_.reportViolation("a change is not committed after the faults");
}

}  // namespace klamm::quorum_sim
