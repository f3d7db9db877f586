#pragma once
// Turns the configured listeners into addresses to bind, TLS contexts and SASL mechanisms.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "authentication/mechanisms.h"
#include "authentication/principal_builder.h"
#include "authentication/sasl_server_authenticator.h"
#include "base/result.h"
#include "config/broker_config.h"
#include "net/tls/context.h"
#include "net/transport.h"
#include "security/sasl_settings.h"
#include "server/stage.h"

namespace klamm::broker::server {

/// One listener that clients may use. Threading: value type.
struct ListenerConfig {
  std::string name = {};
  SecurityProtocol protocol = SecurityProtocol::Plaintext;
  std::vector<std::string> hosts = {};  ///< addresses to bind, all with the same port
  std::uint16_t port = 0;
  net::Endpoint advertised = {};                    ///< the broker fills in an empty host and port 0
  std::shared_ptr<const net::TlsContext> tls = {};  ///< for SSL: certificate, key and client authentication
  std::vector<authentication::EnabledMechanism> mechanisms = {};  ///< for SASL; see enableMechanisms()
  authentication::PrincipalBuilder principals = {};               ///< for SSL: names the user of a certificate
};

/// Returns the listeners for clients and brokers: those not in controller.listener.names. An empty host binds all
/// addresses. "localhost", or no `listeners` setting, binds 127.0.0.1 and ::1. "listener.name.<lowercase name>.ssl.*"
/// overrides "ssl.*". Fails if a listener is malformed or unmapped, or has an unreadable key store.
[[nodiscard]] Result<std::vector<ListenerConfig>> listenersOf(const config::BrokerConfig& config);
/// Returns the listeners in controller.listener.names, if any.
[[nodiscard]] Result<std::vector<ListenerConfig>> controllerListenersOf(const config::BrokerConfig& config);
/// Reads the ssl.* keys of a listener that uses TLS, for accepting connections or for opening them.
[[nodiscard]] Result<std::shared_ptr<const net::TlsContext>> tlsOf(const config::BrokerConfig& config,
                                                                   const std::string& listener, net::TlsRole role);
/// Returns the TLS context for connecting to controllers, from the first controller listener. Null for plaintext.
[[nodiscard]] Result<std::shared_ptr<const net::TlsContext>> tlsToControllers(const config::BrokerConfig& config);
/// Returns the TLS context for connecting to this listener on other nodes, or null for plaintext.
[[nodiscard]] Result<std::shared_ptr<const net::TlsContext>> tlsTo(const config::BrokerConfig& config,
                                                                   const std::string& listener);

/// Creates the mechanisms of a SASL listener. `services` provides everything but their names and settings.
[[nodiscard]] Status enableMechanisms(ListenerConfig& listener, const config::BrokerConfig& config,
                                      authentication::MechanismInputs services);
/// Returns the credentials for connecting to controllers, or null if their first listener does not use SASL.
[[nodiscard]] Result<std::shared_ptr<const security::SaslSettings>> saslToControllers(
    const config::BrokerConfig& config, const Log& log);
/// Returns the credentials for connecting to this listener on other brokers, or null if it does not use SASL.
[[nodiscard]] Result<std::shared_ptr<const security::SaslSettings>> saslToBrokers(const config::BrokerConfig& config,
                                                                                  const std::string& listener,
                                                                                  const Log& log);

}  // namespace klamm::broker::server
