#pragma once
// A schema registry inside this process, for development and tests. Link klamm::registry.

#include <klamm/detail/cxx23.h>

#include <klamm/config.h>
#include <klamm/detail/export.h>

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

namespace klamm {

/// Threading: value type.
struct EmbeddedRegistryOptions {
  /// The address to listen on. The registry has no TLS and no login.
  std::string host = "127.0.0.1";
  std::uint16_t port = 0;  ///< 0 picks a free port
  /// Host names that clients may use in the URL, besides `host` and localhost.
  std::vector<std::string> allowedHosts = {};
  /// The topic that stores the schemas. Its name is also the transactional.id.
  std::string topic = "_klamm_schemas";
  /// Maximum time that the constructor or a request waits for the cluster.
  Millis timeout = std::chrono::seconds(20);
};

/// Serves the REST API of Confluent's Schema Registry, and stores the schemas in a topic of any Kafka cluster.
///
///     auto broker = klamm::broker::Embedded::start();
///     klamm::EmbeddedRegistry registry(broker.clientConfig());
///     auto client = klamm::SchemaRegistry::connect({{"schema.registry.url", registry.url()}});
///
/// Several registries may share a topic. While the cluster is down, a registry serves the ids that it has read, and
/// fails other requests with status 500 or 503. Ids start at 1 in each new cluster, so a client that caches them must
/// not outlive a temporary cluster.
///
/// The registry reads its topic twice a second. If the topic is deleted, it creates it again and writes its schemas
/// back under their ids. docs/guide/registry.md has the limits.
///
/// Threading: thread-safe. Requests run on background threads.
class KLAMM_EXPORT EmbeddedRegistry {
 public:
  /// Creates or reads the topic, and starts to listen. `config` has bootstrap.servers, and any TLS and SASL settings.
  /// Blocks for up to `options.timeout`.
  ///
  /// Throws ConfigException for invalid settings, and IllegalStateException for a topic that could lose schemas or has
  /// other records. Throws another KafkaException if the cluster is unreachable or denies access, or the port is taken.
  explicit EmbeddedRegistry(const Config& config, const EmbeddedRegistryOptions& options = {});
  /// Ends the running requests, without waiting for the cluster.
  ~EmbeddedRegistry();
  EmbeddedRegistry(const EmbeddedRegistry&) = delete;
  EmbeddedRegistry& operator=(const EmbeddedRegistry&) = delete;

  /// Returns "http://HOST:PORT", the value for schema.registry.url.
  [[nodiscard]] std::string url() const;

 private:
  class Service;
  std::unique_ptr<Service> service_;
};

}  // namespace klamm
