#include "server/listener_config.h"

#include <utility>

#include "base/format.h"
#include "base/text.h"
#include "config/node_config.h"
#include "security/login/client_mechanisms.h"

namespace klamm::broker::server {
namespace {

[[nodiscard]] std::vector<std::string> hostsToBind(const std::string& host) {
  if (host == "localhost") return {"127.0.0.1", "::1"};
  if (host.empty()) return {"0.0.0.0", "::"};
  return {host};
}

/// As in Kafka, a listener advertises its own host by default. Certificates and Kerberos principals name that host, not
/// the addresses that it binds.
[[nodiscard]] net::Endpoint advertisedBy(const config::Listener& listener) {
  if (listener.advertised) return {listener.advertised->host, listener.advertised->port};
  const bool isWildcard = listener.bound.host == "0.0.0.0" || listener.bound.host == "::";
  return {isWildcard ? "" : listener.bound.host, listener.bound.port};
}

[[nodiscard]] SecurityProtocol protocolNamed(std::string_view name) {
  if (name.starts_with("SASL")) return name == "SASL_SSL" ? SecurityProtocol::SaslSsl : SecurityProtocol::SaslPlaintext;
  return name == "SSL" ? SecurityProtocol::Ssl : SecurityProtocol::Plaintext;
}

/// The protocol map of a controller need not know the brokers' listener.
[[nodiscard]] std::string protocolOrNone(const config::BrokerConfig& config, const std::string& listener) {
  return config::protocolOf(config, listener).value_or("");
}

[[nodiscard]] std::unexpected<Error> mechanismError(std::string_view listener, std::string_view mechanism,
                                                    const Error& error) {
  return fail(ErrorCode::InvalidConfig,
              formatted("listener {}, SASL mechanism {}: {}", listener, mechanism, error.context()));
}

[[nodiscard]] Result<std::shared_ptr<const security::SaslSettings>> saslTo(const config::BrokerConfig& config,
                                                                           const std::string& listener,
                                                                           config::BrokerKey key, const Log& log) {
  if (!protocolOrNone(config, listener).starts_with("SASL")) return nullptr;
  const std::string mechanism(config.text(key));
  const auto value = [&](std::string_view name) { return config.forListener(listener, mechanism, name); };
  auto made = security::saslSettings({.mechanism = mechanism, .lookUp = value, .tokenCallback = {}, .log = log});
  if (made) return made;
  return mechanismError(listener, formatted("{} ({})", mechanism, key.row().name), made.error());
}

[[nodiscard]] Result<std::vector<ListenerConfig>> prepareListeners(const config::BrokerConfig& config,
                                                                   const std::vector<config::Listener>& listeners) {
  std::vector<ListenerConfig> prepared;
  for (const config::Listener& listener : listeners) {
    ListenerConfig entry{.name = listener.name, .hosts = hostsToBind(listener.bound.host), .port = listener.bound.port};
    entry.advertised = advertisedBy(listener);
    KLAMM_TRY_ASSIGN(entry.protocol, config::protocolOf(config, listener.name).transform(protocolNamed));
    if (entry.protocol == SecurityProtocol::Ssl || entry.protocol == SecurityProtocol::SaslSsl) {
      KLAMM_TRY_ASSIGN(entry.tls, tlsOf(config, listener.name, net::TlsRole::Server));
    }
    if (entry.protocol == SecurityProtocol::Ssl) {
      const std::string rules = config.forListener(listener.name, {}, "ssl.principal.mapping.rules").value_or("");
      KLAMM_TRY_ASSIGN(entry.principals, authentication::PrincipalBuilder::forCertificates(rules));
    }
    prepared.push_back(std::move(entry));
  }
  return prepared;
}

}  // namespace

Result<std::shared_ptr<const net::TlsContext>> tlsOf(const config::BrokerConfig& config, const std::string& listener,
                                                     net::TlsRole role) {
  const bool usesSasl = protocolOrNone(config, listener).starts_with("SASL");
  const auto value = [&](std::string_view key) -> std::optional<std::string> {
    // KIP-684: a SASL listener asks for certificates only if its own key says so.
    if (usesSasl && key == "ssl.client.auth")
      return std::string(config.listenerOverride(listener, key).value_or("none"));
    return config.forListener(listener, {}, key);
  };
  auto made = net::makeTlsContext(value, role, ErrorCode::InvalidConfig);
  if (!made) return fail(ErrorCode::InvalidConfig, formatted("listener {}: {}", listener, made.error().context()));
  return made;
}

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
  if (!protocolOrNone(config, listener).ends_with("SSL")) return nullptr;
  return tlsOf(config, listener, net::TlsRole::Client);
}

Status enableMechanisms(ListenerConfig& listener, const config::BrokerConfig& config,
                        authentication::MechanismInputs services) {
  if (!authenticates(listener.protocol)) return {};
  for (const std::string& name : config::mechanismsOf(config, listener.name)) {
    services.mechanism = name;
    services.lookUp = [&](std::string_view key) { return config.forListener(listener.name, name, key); };
    services.hasOwnJaasConfig = config.entries().contains(config::jaasKeyOf(listener.name, name));
    auto made = authentication::makeMechanism(services);
    if (!made) return mechanismError(listener.name, name + " (sasl.enabled.mechanisms)", made.error());
    const auto maxSession = parseDecimal<std::int64_t>(services.lookUp("connections.max.reauth.ms").value_or(""));
    listener.mechanisms.push_back({name, *std::move(made), Millis(maxSession.value_or(0))});
  }
  if (!listener.mechanisms.empty()) return {};
  return fail(ErrorCode::InvalidConfig,
              formatted("listener {} uses SASL, but sasl.enabled.mechanisms is empty", listener.name));
}

Result<std::shared_ptr<const security::SaslSettings>> saslToControllers(const config::BrokerConfig& config,
                                                                        const Log& log) {
  const auto names = config::controllerListenerNamesOf(config);
  if (names.empty()) return nullptr;
  return saslTo(config, names.front(), "sasl.mechanism.controller.protocol", log);
}

Result<std::shared_ptr<const security::SaslSettings>> saslToBrokers(const config::BrokerConfig& config,
                                                                    const std::string& listener, const Log& log) {
  return saslTo(config, listener, "sasl.mechanism.inter.broker.protocol", log);
}

}  // namespace klamm::broker::server
