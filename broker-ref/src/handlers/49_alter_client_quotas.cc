// AlterClientQuotas: v0-1
// * Sets and removes the quotas of users, client ids and addresses. Each entity has its own outcome
// * An address must be numeric; Kafka also resolves host names

#include "protocol/49_alter_client_quotas.h"

#include "handlers/authorization.h"
#include "image/client_quotas.h"

namespace klamm::broker::handlers {
namespace {

struct AlterClientQuotas {
  using Request = protocol::AlterClientQuotasRequest;
  using Response = protocol::AlterClientQuotasResponse;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    if (allowsOnCluster(context, Operation::AlterConfigs)) {
      context.broker.controller.alterClientQuotas(std::move(request), std::move(reply));
      co_return;
    }
    Response response;
    for (const auto& entry : request.entries) {
      auto& result = response.entries.emplace_back();
      result.errorCode = ErrorCode::ClusterAuthorizationFailed;
      result.errorMessage = "Cluster authorization failed.";
      image::addQuotaEntity(image::quotaEntityOf(entry.entity), result.entity);
      co_yield {};
    }
    reply(std::move(response));
  }
};

}  // namespace

KLAMM_HANDLER(AlterClientQuotas)

}  // namespace klamm::broker::handlers
