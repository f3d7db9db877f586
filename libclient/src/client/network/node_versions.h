#pragma once
// The versions of each API that a broker supports.

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "base/result.h"
#include "protocol/18_api_versions.h"
#include "protocol/api_table.h"

namespace klamm::client {

class Call;

/// A parsed ApiVersions response. Threading: immutable.
class NodeVersions {
 public:
  explicit NodeVersions(const protocol::ApiVersionsResponse& response);

  /// Returns the broker's highest version in [lowest, highest]. If there is none, fails with UnsupportedVersion and
  /// reports both ranges, and the release that has `lowest`.
  [[nodiscard]] Result<std::int16_t> choose(protocol::ApiKey key, std::int16_t lowest, std::int16_t highest) const;
  /// Returns the highest version that both sides support.
  [[nodiscard]] Result<std::int16_t> choose(protocol::ApiKey key) const;

 private:
  struct Range {
    std::int16_t min;
    std::int16_t max;
  };
  std::vector<std::optional<Range>> ranges_;  ///< by API key: looked up for every request
};

/// Takes the error of a call that could not be encoded in `version`. If a later version can carry the request, adds the
/// release that has it.
[[nodiscard]] Error withNeededRelease(const Error& error, Call& call, std::int16_t version);

/// Builds an ApiVersions request with this client's software name and version.
[[nodiscard]] protocol::ApiVersionsRequest apiVersionsRequest();

}  // namespace klamm::client
