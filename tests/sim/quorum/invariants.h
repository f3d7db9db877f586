#pragma once
// Invariants that must hold after each step, under any faults.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sim/core/trace.h"
#include "sim/quorum/replica.h"

namespace klamm::quorum_sim {

using broker::raft::Leadership;
using broker::raft::Request;
using broker::raft::VoteRequest;

/// Observes all messages and actions of the nodes. Threading: one thread.
class Invariants {
 public:
  explicit Invariants(sim::Trace& trace) : trace_(trace) {}

  /// Called before and after a process starts.
  void starts(Replica& node);
  void started(Replica& node);
  /// Called when the process has died during a write.
  void mayEndAnywhere(Replica& node) { of(node).fetchedFrom.reset(); }
  /// Called when a response reaches the node.
  void receives(Replica& node, const QuorumNetwork::Outcome& response);
  void sends(Replica& node, const Request& request);
  void responds(Replica& node, const Leadership& known);
  void votes(Replica& node, const VoteRequest& request);
  void leaderChanged(Replica& node, const Leadership& now);
  /// Records that the node appended these values. They are acknowledged once they are committed.
  void appended(Replica& node, std::int64_t offset, const std::vector<std::string>& values);
  /// Fails when the records cannot be read.
  [[nodiscard]] Status committed(Replica& node, std::int64_t end);
  /// Returns a digest of the committed records below the offset. Used as snapshot content.
  [[nodiscard]] std::string digestBelow(std::int64_t end) const;
  void gaveUp(Replica& node, const Error& why);
  /// Called periodically.
  void checkLeaders(const std::vector<Replica*>& nodes, TimePoint now);
  /// Called after all faults have ended and the nodes have had time to recover. `last` is the last value appended.
  void recovered(const std::vector<Replica*>& nodes, const std::string& last);

 private:
  /// The first report of an entry is the reference for all nodes.
  struct Entry {
    std::string value = {};
    std::int32_t epoch = 0;
    friend bool operator==(const Entry&, const Entry&) = default;
  };
  using Entries = std::map<std::int64_t, Entry>;  ///< by offset
  struct Node {
    std::optional<std::int64_t> fetchedFrom{};      ///< its last reported log end, unless the log has changed since
    std::optional<std::int64_t> mustEndAt{};        ///< the same, for the previous process
    std::int64_t applied = 0;                       ///< offset applied since the process started
    std::int32_t epoch = 0;                         ///< the latest epoch it has announced
    std::map<std::int64_t, std::string> waiting{};  ///< appended, not committed yet
    TimePoint followedAt = {};                      ///< when a majority last followed this leader
    std::int32_t leads = -1;                        ///< the epoch that it leads
  };
  Node& of(const Replica& node) { return nodes_[node.id()]; }
  void announced(Replica& node, std::int32_t epoch);
  void voted(Replica& node, std::int32_t candidate, std::int32_t epoch);
  void elected(Replica& node);
  [[nodiscard]] Result<Entries> read(Replica& node, std::int64_t from, std::int64_t to) const;
  [[nodiscard]] Status loadSnapshot(Replica& node);

  sim::Trace& trace_;
  std::map<std::int32_t, Node> nodes_;
  std::map<std::int32_t, std::int32_t> leaders_;                           ///< by epoch
  std::map<std::pair<std::int32_t, std::int32_t>, std::int32_t> ballots_;  ///< by epoch and voter
  Entries committed_;
  std::map<std::int64_t, std::vector<Voter>> voters_;  ///< by committed end
  std::int64_t committedFrom_ = 0;                     ///< start offset of the most recently committed records
  std::int64_t committedEnd_ = 0;
  std::map<std::int64_t, std::string> acknowledged_;
};

}  // namespace klamm::quorum_sim
