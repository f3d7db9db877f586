#pragma once
// The requests of classic members and admin tools, for the sequences on both kinds of groups.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "conformance/differential/requests/suite.h"
#include "protocol/11_join_group.h"

namespace klamm::differential {

/// The connection for requests that never block on other requests.
inline constexpr const char* kControl = "control";

/// A member's identity in requests. The peer stores its state by group and name. Threading: value type.
struct Member {
  std::string group = {};
  std::string name = {};
  std::optional<std::string> instance = {};

  [[nodiscard]] std::string key(const std::string& what) const { return what + " " + group + " " + name; }
  [[nodiscard]] std::string id(const Peer& peer) const { return peer.word(key("id")); }
  [[nodiscard]] std::string text() const { return "member " + name + (instance ? " (" + *instance + ")" : ""); }
  /// Stores the member's new assignment, and keeps the previous one.
  void assign(Peer& peer, Peer::Partitions partitions) const {
    peer.partitions[key("previous")] = std::exchange(peer.partitions[key("assigned")], std::move(partitions));
  }
};

/// Which id a request carries, and which generation or member epoch.
enum class MemberIdentity { Own, None, Unknown, OldGeneration, NextGeneration, NoGeneration };

[[nodiscard]] std::string textOf(MemberIdentity identity);
[[nodiscard]] std::string idOf(const Peer& peer, const Member& member, MemberIdentity identity);
[[nodiscard]] std::int32_t generationOf(const Peer& peer, const Member& member, MemberIdentity identity);
/// Updates the member from the response, as a client would.
void learn(Peer& peer, const Member& member, const protocol::JoinGroupResponse& response, Json& json);

/// Generates the steps of one sequence. Threading: one thread.
class GroupSteps {
 public:
  explicit GroupSteps(Random& random) : choices_(random) {}
  virtual ~GroupSteps() = default;

  [[nodiscard]] virtual std::vector<Step> make();

 protected:
  virtual Member member();
  /// Returns the lowest version for the next OffsetCommit or OffsetFetch.
  virtual std::int16_t oldestOffsetsVersion() { return 1; }
  /// Returns the size of the next commit's metadata.
  virtual std::size_t metadataSize() { return choices_.percent(95) ? 4 : 5'000; }
  std::string group() { return choices_.percent(93) ? "g1" : "g2"; }
  MemberIdentity identity();

  /// Restarts the broker. Members keep their state. Waiting requests get no response.
  static Step restart();
  /// A leader sends words["share ID"] as each member's assignment, or else a short text.
  Step syncOf(const Member& who);
  Step join();
  Step sync();
  Step heartbeat();
  Step leave();
  Step commit();
  Step fetch();
  Step deleteOffsets();
  Step describe();
  Step list();
  Step deleteGroups();

  RandomChoices choices_;

 private:
  Step next();
};

}  // namespace klamm::differential
