#pragma once
// Checks a change to a broker's settings before it goes to the controller, which cannot read this node's properties
// file, key stores or trust stores.

#include <algorithm>
#include <cstdint>
#include <string>
#include <type_traits>

#include "base/config_providers.h"
#include "base/peer_text.h"
#include "config/store_keys.h"
#include "controller/configs_control.h"
#include "handlers/authorization.h"
#include "protocol/44_incremental_alter_configs.h"
#include "server/certificate_reloader.h"

namespace klamm::broker::handlers {

/// Returns the error for the broker resource `name` in AlterConfigs or IncrementalAlterConfigs, if any. Leaves a
/// repeated resource and an unauthorized client to the other checks, without reading a file.
template <class Request>
[[nodiscard]] Status checkBrokerChange(const Context& context, const Request& request, const std::string& name) {
  constexpr bool kIsIncremental = std::is_same_v<Request, protocol::IncrementalAlterConfigsRequest>;
  constexpr std::int8_t kDelete = 1;
  const auto isNamed = [&](const auto& resource) {
    return image::ConfigResourceType{resource.resourceType} == image::ConfigResourceType::Broker &&
           resource.resourceName == name;
  };
  if (std::ranges::count_if(request.resources, isNamed) != 1 || !holdsOnCluster(context, Operation::AlterConfigs))
    return {};
  const auto& resource = *std::ranges::find_if(request.resources, isNamed);
  KLAMM_TRY(controller::checkWithFile(*context.broker.image, context.broker.config, context.broker.nodeId, resource));
  if (name.empty() || context.broker.certificates == nullptr) return {};
  server::CertificateReloader::Changes changes;
  for (const auto& config : resource.configs) {
    if (!config::isReloadableKey(config.name)) continue;
    changes[config.name] = config.value;
    if constexpr (kIsIncremental) {
      if (config.configOperation == kDelete) changes[config.name].reset();
    }
  }
  return context.broker.certificates->check(changes, !kIsIncremental);
}

/// Sends the reason to the log instead of the client if the properties file has values from config providers. Hiding
/// only those values is not enough: the reason may quote the request, so "[hidden]" would confirm a client's guess.
[[nodiscard]] inline Error withoutSecrets(const Context& context, const Error& error) {
  if (!error || !context.broker.config.entries().contains(kExpandedKeys)) return error;
  context.broker.log.warn("refused a change of the broker's settings: {}", shortened(error.context(), 800));
  return {error.code(),
          "Broker " + std::to_string(context.broker.nodeId) +
              " cannot use these settings. Only its log has the reason, because it uses config providers."};
}

}  // namespace klamm::broker::handlers
