#include "client/config/client_config.h"

#include <algorithm>

#include "base/format.h"
#include "base/problems.h"
#include "base/text.h"
#include "client/config/config_table.h"
#include "client/config/routing.h"
#include "client/config/tls_files.h"
#include "security/login/client_mechanisms.h"

namespace klamm::client {
namespace {

std::string_view threadKind(ClientKind client) noexcept {
  switch (client) {
    case ClientKind::Producer:
      return "producer";
    case ClientKind::Consumer:
      return "consumer";
    case ClientKind::Admin:
      return "admin";
  }
  return "client";
}

Status configureBootstrap(const Config& config, ClientKind client, ClientSettings& settings) {
  const auto servers = config.find("bootstrap.servers");
  const auto controllers = client == ClientKind::Admin ? config.find("bootstrap.controllers") : std::nullopt;
  settings.toControllers = controllers && !controllers->empty();
  if (servers && settings.toControllers)
    return fail(ErrorCode::InvalidClientConfig, "bootstrap.servers and bootstrap.controllers cannot both be set");
  if (!servers && !settings.toControllers)
    return fail(ErrorCode::InvalidClientConfig,
                "bootstrap.servers is missing: set it to the HOST:PORT of one or more brokers");
  KLAMM_TRY_ASSIGN(settings.bootstrap, parseBootstrap(servers ? *servers : *controllers));
  return {};
}

Status configureSecurity(const Config& config, ClientKind client, ClientSettings& settings) {
  const std::string protocol = lowerCase(config.get(klamm::config::securityProtocol, client));
  const auto value = [&](std::string_view key) -> std::optional<std::string> {
    if (auto set = config.find(key)) return set;
    const ConfigRow* row = findConfig(key, client);
    if (row == nullptr || row->defaultValue == nullptr) return std::nullopt;
    return std::string(row->defaultValue);
  };
  Problems problems;
  if (protocol.ends_with("ssl")) {
    problems.take(clientTlsContext(config, client), settings.tls);
  }
  if (protocol.starts_with("sasl")) {
    problems.take(security::saslSettings({.mechanism = config.get(klamm::config::saslMechanism, client),
                                          .lookUp = value,
                                          .tokenCallback = config.oauthBearerTokenCallback(),
                                          .log = logOf(config)}),
                  settings.sasl);
  } else if (config.has(klamm::config::saslJaasConfig.name) || config.oauthBearerTokenCallback()) {
    logOf(config).warn("the SASL settings are ignored: set security.protocol to SASL_SSL or SASL_PLAINTEXT to log in");
  }
  return problems.status();
}

/// Source: CommonClientConfigs.postProcessReconnectBackoffConfigs and warnDisablingExponentialBackoff.
void reconcileBackoffs(const Config& config, ClientSettings& settings) {
  namespace key = klamm::config;
  const Log log = logOf(config);
  if (config.has(key::reconnectBackoffMs.name) && !config.has(key::reconnectBackoffMaxMs.name)) {
    settings.reconnectBackoffMax = settings.reconnectBackoff;
    log.warn("reconnect.backoff.ms is set without reconnect.backoff.max.ms, so the backoff does not grow");
  }
  if (settings.retryBackoff > settings.retryBackoffMax) {
    settings.retryBackoff = settings.retryBackoffMax;
    log.warn("retry.backoff.ms is lowered to retry.backoff.max.ms");
  }
  if (settings.connectionSetupTimeout > settings.connectionSetupTimeoutMax)
    log.warn("socket.connection.setup.timeout.ms is lowered to socket.connection.setup.timeout.max.ms");
}

/// A NAT or load balancer forgets connections without telling anyone, and each then costs a request timeout when it is
/// next used. A consumer needs its idle connections just when it recovers, so its session would expire meanwhile.
void closeIdleConnectionsEarly(ClientSettings& settings) {
  // It must be gone by the time that a heartbeat or fetch times out, because the lookups that follow use it.
  settings.generalMaxIdle = std::min<Duration>(std::chrono::seconds(10), settings.requestTimeout / 2);
  // For a former leader or coordinator. Azure forgets a connection after four idle minutes, and AWS after about six.
  settings.connectionsMaxIdle = std::chrono::minutes(3);
}

}  // namespace

MetricsWindow metricsWindow(const Config& config, ClientKind client) {
  namespace key = klamm::config;
  constexpr auto kLongest = std::chrono::duration_cast<Millis>(Duration::max());
  return {std::min(config.get(key::metricsSampleWindowMs, client), kLongest),
          config.get(key::metricsNumSamples, client)};
}

Result<ClientSettings> clientSettings(const Config& config, ClientKind client, std::string_view defaultClientId) {
  namespace key = klamm::config;
  ClientSettings settings;
  Problems problems;
  problems.add(configureBootstrap(config, client, settings));
  problems.take(routeOf(config), settings.route);
  settings.canonicalBootstrap = usesCanonicalNames(config);
  settings.clientId = config.get(key::clientId, client);
  if (settings.clientId.empty()) settings.clientId = defaultClientId;
  settings.threadName = formatted("klamm-{}-{}", threadKind(client), settings.clientId);
  settings.requestTimeout = config.get(key::requestTimeoutMs, client);
  settings.reconnectBackoff = config.get(key::reconnectBackoffMs, client);
  settings.reconnectBackoffMax = config.get(key::reconnectBackoffMaxMs, client);
  settings.retryBackoff = config.get(key::retryBackoffMs, client);
  settings.retryBackoffMax = config.get(key::retryBackoffMaxMs, client);
  settings.connectionSetupTimeout = config.get(key::socketConnectionSetupTimeoutMs, client);
  settings.connectionSetupTimeoutMax = config.get(key::socketConnectionSetupTimeoutMaxMs, client);
  reconcileBackoffs(config, settings);
  settings.connectionsMaxIdle = config.get(key::connectionsMaxIdleMs, client);
  if (client == ClientKind::Consumer && !config.has(key::connectionsMaxIdleMs.name))
    closeIdleConnectionsEarly(settings);
  settings.metricsWindow = metricsWindow(config, client);
  settings.metadataMaxAge = config.get(key::metadataMaxAgeMs, client);
  settings.rebootstrapTrigger = config.get(key::metadataRecoveryRebootstrapTriggerMs, client);
  std::string recovery = config.get(key::metadataRecoveryStrategy, client);
  settings.rebootstrap = !recovery.empty() && (recovery.front() == 'r' || recovery.front() == 'R');
  // As in Java, the check needs rebootstrapping, because a client has no other way to recover from a mismatch.
  settings.checkCluster = settings.rebootstrap && config.get(key::metadataClusterCheckEnable, client);
  settings.bootstrapResolveTimeout = config.get(key::bootstrapResolveTimeoutMs, client);
  if (config.has(key::sendBufferBytes.name)) settings.sendBuffer = config.get(key::sendBufferBytes, client);
  if (config.has(key::receiveBufferBytes.name)) settings.receiveBuffer = config.get(key::receiveBufferBytes, client);
  problems.add(configureSecurity(config, client, settings));
  KLAMM_TRY(problems.status());
  if (client != ClientKind::Producer) settings.apiTimeout = config.get(key::defaultApiTimeoutMs, client);
  if (client == ClientKind::Admin && !config.has(key::defaultApiTimeoutMs.name))
    settings.apiTimeout = std::max(settings.apiTimeout, settings.requestTimeout);
  if (client == ClientKind::Admin) settings.retries = config.get(key::retries, client);
  if (client == ClientKind::Producer) settings.metadataMaxIdle = config.get(key::metadataMaxIdleMs, client);
  if (client == ClientKind::Consumer) settings.allowAutoTopicCreation = config.get(key::allowAutoCreateTopics, client);
  return settings;
}

}  // namespace klamm::client
