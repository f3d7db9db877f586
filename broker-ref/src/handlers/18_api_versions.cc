// ApiVersions: v0-5
// * Returns the supported APIs and features. The list comes from the handler table.
// * An unsupported version never gets here: the connection responds with error 35 in a v0 body (KIP-511).
// Version notes:
// * v3: the client's software name and version; a bad one is InvalidRequest (42)
// * v4: supported features with a minimum of 0 are listed as well
// * v5: the expected cluster id and node id; sending only one is InvalidRequest; a mismatch is RebootstrapRequired

#include "handlers/handler.h"
#include "protocol/features.h"
#include "protocol/field_versions.h"
#include "raft/raft_driver.h"
#include "server/api_versions.h"

namespace klamm::broker::handlers {
namespace {

constexpr std::int32_t kNoNode = -1;

struct ApiVersions {
  using Request = protocol::ApiVersionsRequest;

  static Request::Response handle(Context& context, const Request& request) {
    if (const ErrorCode error = check(context, request); error != ErrorCode::None) {
      Request::Response rejected;
      rejected.errorCode = error;
      return rejected;
    }
    const bool isController = context.broker.quorum != nullptr;
    auto response = server::apiVersions(isController ? controllerTable() : handlerTable(), *context.broker.image,
                                        context.version());
    if (const std::int16_t level = context.broker.raft.core().voterSet().kraftVersion; level > 0)
      response.finalizedFeatures.push_back({.name = std::string(protocol::kKRaftVersionFeature),
                                            .maxVersionLevel = level,
                                            .minVersionLevel = level,
                                            .unknownTaggedFields = {}});
    return response;
  }

  static ErrorCode check(const Context& context, const Request& request) {
    if (protocol::versions::api_versions_request::kClientSoftwareName.contains(context.version()) &&
        !(server::isSoftwareName(request.clientSoftwareName) && server::isSoftwareName(request.clientSoftwareVersion)))
      return ErrorCode::InvalidRequest;
    if (!request.clusterId && request.nodeId == kNoNode) return ErrorCode::None;
    if (!request.clusterId || request.nodeId == kNoNode) return ErrorCode::InvalidRequest;
    const bool isForThisNode =
        *request.clusterId == context.broker.clusterId && request.nodeId == context.broker.nodeId;
    return isForThisNode ? ErrorCode::None : ErrorCode::RebootstrapRequired;
  }
};

}  // namespace

KLAMM_HANDLER(ApiVersions)

}  // namespace klamm::broker::handlers
