#pragma once
// Takes snapshots of any Kafka cluster with the admin client.

#include <klamm/config.h>

#include <memory>
#include <optional>
#include <set>
#include <string>

#include "inspect/snapshot.h"

namespace klamm::tools::inspect {

/// What a snapshot holds beyond the nodes, and the leaders and replicas of all topics.
struct Scope {
  using Names = std::set<std::string>;
  std::optional<Names> offsetsOf = {};  ///< topics; nullopt: all. The topics of `groups` and `replicasOf` are added.
  std::optional<Names> groups = {};     ///< nullopt: all
  Names replicasOf = {};                ///< topics whose settings and replica positions are read
  friend bool operator==(const Scope&, const Scope&) = default;
};

/// Remembers enough of earlier snapshots to compute rates and durations, and to avoid nodes that do not respond.
/// Threading: one thread, except for close().
class Inspector {
 public:
  /// `config` is for an admin client. `timeout` limits each request to a node. Large requests and new connections
  /// get more time. Throws ConfigException.
  Inspector(const Config& config, Millis timeout);
  ~Inspector();

  /// Blocks for a few timeouts at most. Reports the cluster's failures in the snapshot instead of throwing.
  [[nodiscard]] Snapshot take(const Scope& scope);
  /// Makes a running take(), and all later ones, return at once with an error.
  void close();

 private:
  class State;
  std::unique_ptr<State> state_;
};

}  // namespace klamm::tools::inspect
