#include "server/listener_config.h"

#include <fmt/format.h>

#include <utility>

#include "config/node_config.h"

namespace klamm::broker::server {
namespace {

[[nodiscard]] std::vector<std::string> hostsToBind(const std::string& host) {
  if (host == "localhost") return {"127.0.0.1", "::1"};
  if (host.empty()) return {"0.0.0.0", "::"};
  return {host};
}

[[nodiscard]] Result<std::shared_ptr<const net::TlsContext>> tlsOf(const config::BrokerConfig& config,
                                                                   const std::string& listener, net::TlsRole role) {
  const auto value = [&](std::string_view key) -> std::optional<std::string> {
    if (const auto own = config.listenerOverride(listener, key)) return std::string(*own);
    if (const auto given = config.entries().find(key); given != config.entries().end()) return given->second;
    const config::ConfigRow* row = config::findBrokerRow(key);
    if (row == nullptr || row->defaultValue == nullptr) return std::nullopt;
    return std::string(row->defaultValue);
  };
  auto made = net::makeTlsContext(value, role, ErrorCode::InvalidConfig);
  if (!made) return fail(ErrorCode::InvalidConfig, fmt::format("listener {}: {}", listener, made.error().context()));
  return made;
}

[[nodiscard]] Result<std::vector<ListenerConfig>> prepareListeners(const config::BrokerConfig& config,
                                                                   const std::vector<config::Listener>& listeners) {
  std::vector<ListenerConfig> prepared;
  for (const config::Listener& listener : listeners) {
    ListenerConfig one{.name = listener.name, .hosts = hostsToBind(listener.bound.host), .port = listener.bound.port};
    if (listener.advertised) one.advertised = net::Endpoint{listener.advertised->host, listener.advertised->port};
    KLAMM_TRY_ASSIGN(const bool isTls, config::usesTls(config, listener.name));
    if (isTls) {
      one.protocol = SecurityProtocol::Ssl;
      KLAMM_TRY_ASSIGN(one.tls, tlsOf(config, listener.name, net::TlsRole::Server));
    }
    prepared.push_back(std::move(one));
  }
  return prepared;
}

}  // namespace

Result<std::vector<ListenerConfig>> listenersOf(const config::BrokerConfig& config) {
  KLAMM_TRY_ASSIGN(const auto listeners, config::brokerListenersOf(config));
  return prepareListeners(config, listeners);
}

Result<std::vector<ListenerConfig>> controllerListenersOf(const config::BrokerConfig& config) {
  KLAMM_TRY_ASSIGN(const auto listeners, config::controllerListenersOf(config));
  return prepareListeners(config, listeners);
}

Result<std::shared_ptr<const net::TlsContext>> tlsToControllers(const config::BrokerConfig& config) {
  const auto names = config::controllerListenerNamesOf(config);
  if (names.empty()) return nullptr;
  return tlsTo(config, names.front());
}

Result<std::shared_ptr<const net::TlsContext>> tlsTo(const config::BrokerConfig& config, const std::string& listener) {
  // The protocol map of a controller need not know the brokers' listener.
  if (config::protocolOf(config, listener).value_or("") != "SSL") return nullptr;
  return tlsOf(config, listener, net::TlsRole::Client);
}

}  // namespace klamm::broker::server
