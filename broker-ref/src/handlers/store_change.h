#pragma once
// Checks new key stores and trust stores before their settings go to the controller, which cannot read this node's
// files.

#include <algorithm>
#include <cstdint>
#include <string>
#include <type_traits>

#include "config/store_keys.h"
#include "handlers/authorization.h"
#include "protocol/44_incremental_alter_configs.h"
#include "server/certificate_reloader.h"

namespace klamm::broker::handlers {

/// Returns the error for this broker's resource in AlterConfigs or IncrementalAlterConfigs, if any. Leaves a repeated
/// resource and an unauthorized client to the other checks, without reading a file.
template <class Request>
[[nodiscard]] Error checkStoreChange(const Context& context, const Request& request) {
  constexpr bool kIsIncremental = std::is_same_v<Request, protocol::IncrementalAlterConfigsRequest>;
  constexpr std::int8_t kDelete = 1;
  const auto isOwn = [self = std::to_string(context.broker.nodeId)](const auto& one) {
    return image::ConfigResourceType{one.resourceType} == image::ConfigResourceType::Broker && one.resourceName == self;
  };
  if (context.broker.certificates == nullptr || std::ranges::count_if(request.resources, isOwn) != 1 ||
      !holdsOnCluster(context, Operation::AlterConfigs))
    return {};
  server::CertificateReloader::Changes changes;
  for (const auto& config : std::ranges::find_if(request.resources, isOwn)->configs) {
    if (!config::isReloadableKey(config.name)) continue;
    changes[config.name] = config.value;
    if constexpr (kIsIncremental) {
      if (config.configOperation == kDelete) changes[config.name].reset();
    }
  }
  const Status checked = context.broker.certificates->check(changes, !kIsIncremental);
  return checked ? Error() : checked.error();
}

}  // namespace klamm::broker::handlers
