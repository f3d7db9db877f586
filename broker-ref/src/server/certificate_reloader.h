#pragma once
// Replaces the certificates of a running node when its dynamic listener.name.NAME.ssl.* settings are set.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/logging.h"
#include "config/broker_config.h"
#include "image/cluster_image.h"
#include "net/tls/context.h"

namespace klamm::broker::server {

/// New connections use the new certificates, in both directions. Open connections stay as they are.
///
///     request --> check() on this broker --> the controller commits --> apply()
///
/// Both steps read the stores, on the loop. That takes some milliseconds, and only an operator's change causes it.
///
/// Threading: the loop, or the thread that starts the broker until the loop runs.
class CertificateReloader {
 public:
  /// New values by key. A key without a value is deleted.
  using Changes = std::map<std::string, std::optional<std::string>>;

  CertificateReloader(const config::BrokerConfig& file, Log log) : file_(file), log_(std::move(log)) {}

  /// Registers the context of a listener, or of connections to that listener on other nodes. Ignores null.
  void add(const std::string& listener, std::shared_ptr<const net::TlsContext> context);
  /// Fails with InvalidRequest if apply() would refuse the changed stores, or if brokers with the old and the new ones
  /// could not connect to each other. With `replacesAll`, the keys that `changes` lacks are deleted.
  [[nodiscard]] Status check(const Changes& changes, bool replacesAll) const;
  /// Reads the stores again if a record has set any of this node's settings since the last call, even to the same
  /// value. A listener whose stores cannot be used keeps its old ones, and the log says why.
  void apply(const image::ClusterImage& image, std::int32_t nodeId);

 private:
  /// Either may be null.
  struct Contexts {
    std::shared_ptr<const net::TlsContext> server = {};
    std::shared_ptr<const net::TlsContext> client = {};
  };

  [[nodiscard]] Result<Contexts> load(const std::string& listener, const image::ConfigMap& settings) const;
  /// Tries a handshake in both directions, if this node both serves the listener and connects to it on others.
  [[nodiscard]] Status checkPeers(const std::string& listener, const Contexts& next) const;
  [[nodiscard]] Status checkNames(const std::string& listener, const net::TlsContext& current,
                                  const net::TlsContext& next) const;

  const config::BrokerConfig& file_;
  const Log log_;
  std::map<std::string, Contexts> listeners_;       ///< by name in lower case
  std::shared_ptr<const image::ConfigMap> stored_;  ///< the node's dynamic settings, or null
};

}  // namespace klamm::broker::server
