#pragma once
// The metadata quorum as kafka-metadata-quorum describes it.

#include <klamm/admin_types.h>

#include <cstdint>
#include <optional>
#include <string>

namespace klamm::tools {

/// Returns the output of `describe --status`.
[[nodiscard]] std::string statusText(const std::string& clusterId, const QuorumInfo& quorum);
/// Returns the output of `describe --replication`. Given `now` (milliseconds since 1970), prints times as "5 ms ago",
/// and throws ToolError for a time in the future.
[[nodiscard]] std::string replicationText(const QuorumInfo& quorum, std::optional<std::int64_t> now);

/// Formats an endpoint as "CONTROLLER://host:port", with an IPv6 address in brackets.
[[nodiscard]] std::string textOf(const RaftVoterEndpoint& endpoint);

}  // namespace klamm::tools
