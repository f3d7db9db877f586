// DescribeClientQuotas: v0-1
// * Lists the entities that match every component of the filter. A strict filter omits those with further parts
// * Reads this broker's metadata, which may lag behind the controller's

#include "protocol/48_describe_client_quotas.h"

#include <set>

#include "base/format.h"
#include "base/peer_text.h"
#include "handlers/authorization.h"
#include "image/client_quotas.h"

namespace klamm::broker::handlers {
namespace {

struct DescribeClientQuotas {
  using Request = protocol::DescribeClientQuotasRequest;
  using Response = protocol::DescribeClientQuotasResponse;

  static Steps handle(Context context, Request request, Reply<Response> reply) {
    Response response;
    if (const Status valid = check(context, request); !valid) {
      response.errorCode = valid.error().code();
      response.errorMessage = valid.error().context();
      response.entries.reset();
    } else if (const auto quotas = context.broker.image->clientQuotas()) {
      for (const auto& [entity, values] : quotas->entities) {
        if (matches(request, entity)) describe(entity, values, response.entries->emplace_back());
        co_yield {};
      }
    }
    co_yield Steps::finishOn(context.broker.compute);
    reply(std::move(response));
  }

 private:
  enum MatchType : std::int8_t { Exact = 0, Default = 1, Specified = 2 };

  static Status check(const Context& context, const Request& request) {
    if (!allowsOnCluster(context, Operation::DescribeConfigs))
      return fail(ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed.");
    std::set<std::string_view> types;
    for (const auto& component : request.components) {
      const std::string& type = component.entityType;
      if (type.empty()) return invalid("Invalid empty entity type.");
      if (!image::isQuotaEntityType(type))
        return fail(ErrorCode::UnsupportedVersion, "Unsupported entity type " + shortened(type));
      if (!types.insert(type).second)
        return invalid(formatted("Entity type {} cannot appear more than once in the filter.", type));
      KLAMM_TRY(checkMatch(component));
    }
    if (types.size() == 1 || !types.contains(image::kIpEntity)) return {};
    return invalid(
        "Invalid entity filter component combination. IP filter component should not be used with user or clientId "
        "filter component.");
  }

  static Status checkMatch(const Request::ComponentData& component) {
    if (component.matchType < Exact || component.matchType > Specified)
      return invalid(formatted("Unknown match type {}", static_cast<int>(component.matchType)));
    if (component.match.has_value() == (component.matchType == Exact)) return {};
    if (!component.match) return invalid("Request specified MATCH_TYPE_EXACT, but set match string to null.");
    return invalid(formatted("Request specified MATCH_TYPE_{}, but also specified a match string.",
                             component.matchType == Default ? "DEFAULT" : "SPECIFIED"));
  }

  static Status invalid(std::string message) { return fail(ErrorCode::InvalidRequest, std::move(message)); }

  static bool matches(const Request& filter, const image::QuotaEntity& entity) {
    if (filter.strict && entity.size() != filter.components.size()) return false;
    return std::all_of(filter.components.begin(), filter.components.end(), [&](const auto& component) {
      const auto part = entity.find(component.entityType);
      return part != entity.end() && (component.matchType == Specified || part->second == component.match);
    });
  }

  static void describe(const image::QuotaEntity& entity, const image::QuotaValues& values, Response::EntryData& out) {
    image::addQuotaEntity(entity, out.entity);
    for (const auto& [key, value] : values) out.values.push_back({key, value, {}});
  }
};

}  // namespace

KLAMM_HANDLER(DescribeClientQuotas)

}  // namespace klamm::broker::handlers
