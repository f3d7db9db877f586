#pragma once
// The parsed settings that all types of clients share.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "client/metrics/windowed_stat.h"
#include "net/transport.h"

namespace klamm::security {
struct SaslSettings;
}

namespace klamm::client {

/// Values of Kafka's configuration keys, already parsed; defaults are Kafka's.
struct ClientSettings {
  std::vector<net::Endpoint> bootstrap = {};                      ///< bootstrap.servers, by parseBootstrap()
  bool toControllers = false;                                     ///< the addresses come from bootstrap.controllers
  std::string clientId = {};                                      ///< client.id
  std::string threadName = {};                                    ///< e.g. "klamm-producer-1"; cut to 15 characters
  std::size_t maxInFlight = 100;                                  ///< max.in.flight.requests.per.connection
  Duration requestTimeout = std::chrono::seconds(30);             ///< request.timeout.ms
  Duration reconnectBackoff = std::chrono::milliseconds(50);      ///< reconnect.backoff.ms
  Duration reconnectBackoffMax = std::chrono::seconds(1);         ///< reconnect.backoff.max.ms
  Duration retryBackoff = std::chrono::milliseconds(100);         ///< retry.backoff.ms
  Duration retryBackoffMax = std::chrono::seconds(1);             ///< retry.backoff.max.ms
  Duration connectionSetupTimeout = std::chrono::seconds(10);     ///< socket.connection.setup.timeout.ms
  Duration connectionSetupTimeoutMax = std::chrono::seconds(30);  ///< socket.connection.setup.timeout.max.ms
  Duration connectionsMaxIdle = std::chrono::minutes(9);          ///< connections.max.idle.ms; zero or less: never
  Duration metadataMaxAge = std::chrono::minutes(5);              ///< metadata.max.age.ms
  Duration metadataMaxIdle = std::chrono::minutes(5);             ///< metadata.max.idle.ms
  bool rebootstrap = true;                                        ///< metadata.recovery.strategy = rebootstrap
  Duration rebootstrapTrigger = std::chrono::minutes(5);          ///< metadata.recovery.rebootstrap.trigger.ms
  bool checkCluster = true;                                       ///< metadata.cluster.check.enable
  Duration bootstrapResolveTimeout = {};                          ///< bootstrap.resolve.timeout.ms; zero: no limit
  Duration apiTimeout = std::chrono::minutes(1);                  ///< default.api.timeout.ms of consumer and admin
  std::int32_t retries = 2147483647;                              ///< retries of the admin client
  bool allowAutoTopicCreation = true;                             ///< allow.auto.create.topics, in Metadata requests
  int maxUnsent = -1;                                             ///< see net::SocketOptions
  int sendBuffer = -1;     ///< send.buffer.bytes, if set; Linux autotuning outperforms Kafka's fixed 128 KiB default
  int receiveBuffer = -1;  ///< receive.buffer.bytes, if set
  std::size_t maxResponse = std::size_t{1} << 30;           ///< largest response accepted
  std::shared_ptr<const net::TlsContext> tls = {};          ///< built from ssl.* for SSL and SASL_SSL
  std::shared_ptr<const security::SaslSettings> sasl = {};  ///< built from sasl.* for SASL_PLAINTEXT and SASL_SSL
  std::shared_ptr<const net::Route> route = {};             ///< klamm.address.map and klamm.proxy
  bool canonicalBootstrap = false;  ///< client.dns.lookup = resolve_canonical_bootstrap_servers_only
  /// See net::SocketOptions. Avoids BBR, which is the default on some systems and halves loopback throughput.
  std::string loopbackCongestion = "cubic";
  MetricsWindow metricsWindow = {};
  /// Replaces connectionsMaxIdle for Channel::General. Only a consumer sets it.
  std::optional<Duration> generalMaxIdle = {};
};

/// Parses the comma-separated bootstrap.servers. Ignores whitespace, empty items and a scheme ("PLAINTEXT://"). The
/// default port is 9092. IPv6 addresses go in brackets. Fails if an item is invalid or the list is empty.
[[nodiscard]] Result<std::vector<net::Endpoint>> parseBootstrap(std::string_view list);

}  // namespace klamm::client
