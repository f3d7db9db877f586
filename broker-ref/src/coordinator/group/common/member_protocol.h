#pragma once
// The protocols in a classic member's JoinGroup request.

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/buffer.h"

namespace klamm::broker::coordinator {

/// An assignment protocol that a member supports, with the metadata it sends to the leader.
struct MemberProtocol {
  std::string name = {};
  Buffer metadata = {};
  friend bool operator==(const MemberProtocol&, const MemberProtocol&) = default;
};

/// A client may name a protocol twice; it counts once.
[[nodiscard]] inline std::set<std::string_view> namesOf(const std::vector<MemberProtocol>& protocols) {
  std::set<std::string_view> names;
  for (const MemberProtocol& protocol : protocols) names.insert(protocol.name);
  return names;
}

}  // namespace klamm::broker::coordinator
