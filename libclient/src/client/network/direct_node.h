#pragma once
// Node ids for addresses that the application names itself.

#include "client/network/network_client.h"

namespace klamm::client {

/// The ids count down from here. NetworkClient::learn() accepts them, retain() keeps them, and kAnyNode skips them.
inline constexpr NodeId kFirstDirectNode = -1'000'000;

[[nodiscard]] constexpr bool isDirect(NodeId node) noexcept { return node <= kFirstDirectNode && node != kAnyNode; }

}  // namespace klamm::client
