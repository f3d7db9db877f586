#include "client/network/node_versions.h"

#include <algorithm>
#include <new>
#include <string>
#include <utility>

#include "base/format.h"
#include "client/network/call.h"
#include "protocol/releases.h"

namespace klamm::client {
namespace {

Error needingVersion(std::string problem, protocol::ApiKey key, std::int16_t version) {
  const std::string releases = protocol::releasesWith(key, version);
  if (!releases.empty()) problem.append("; this needs ").append(releases);
  return {ErrorCode::UnsupportedVersion, std::move(problem)};
}

}  // namespace

NodeVersions::NodeVersions(const protocol::ApiVersionsResponse& response) {
  for (const auto& api : response.apiKeys) {
    if (protocol::findApi(api.apiKey) == nullptr) continue;
    const auto at = static_cast<std::size_t>(api.apiKey);
    if (at >= ranges_.size()) ranges_.resize(at + 1);
    ranges_[at] = {api.minVersion, api.maxVersion};
  }
}

Result<std::int16_t> NodeVersions::choose(protocol::ApiKey key, std::int16_t lowest, std::int16_t highest) const {
  const auto name = protocol::apiInfo(key).name;
  const auto at = static_cast<std::size_t>(key);
  const std::optional<Range> range = at < ranges_.size() ? ranges_[at] : std::nullopt;
  if (!range && key == protocol::kPrivateApiKey) return highest;  // no broker announces it
  if (!range) return fail(needingVersion(formatted("the broker does not support {}", name), key, lowest));
  const std::int16_t version = std::min(highest, range->max);
  if (version < std::max(lowest, range->min)) {
    std::string problem = formatted("the broker supports {} versions {} to {}, but the client needs {} to {}", name,
                                    range->min, range->max, lowest, highest);
    if (range->max < lowest) return fail(needingVersion(std::move(problem), key, lowest));
    return fail(ErrorCode::UnsupportedVersion, std::move(problem));
  }
  return version;
}

Result<std::int16_t> NodeVersions::choose(protocol::ApiKey key) const {
  const protocol::Versions ours = protocol::apiInfo(key).stableVersions;
  return choose(key, ours.first, ours.last);
}

Error withNeededRelease(const Error& error, Call& call, std::int16_t version) {
  if (error.code() != ErrorCode::UnsupportedVersion) return error;
  try {
    while (version < call.maxVersion()) {
      ++version;
      if (call.encode(version, 0, std::nullopt)) return needingVersion(error.context(), call.key(), version);
    }
  } catch (const std::bad_alloc&) {  // the call must still get its error
  }
  return error;
}

protocol::ApiVersionsRequest apiVersionsRequest() {
  protocol::ApiVersionsRequest request;
  request.clientSoftwareName = "klamm";
  request.clientSoftwareVersion = KLAMM_VERSION;
  return request;
}

}  // namespace klamm::client
