#pragma once
// The cluster for an integration test. The same tests run against several kinds of clusters.

#include <klamm/config.h>

#include <functional>
#include <memory>
#include <string>

namespace klamm::test {

/// A cluster of the kind that the environment variable KLAMM_TEST_CLUSTER names (default: klamm):
///
///     klamm       an embedded klamm-broker, started at the first use
///     klamm3      three embedded nodes that elect their controller
///     klamm_tls   an embedded broker that accepts only TLS and requires client certificates
///     kafka       one Apache Kafka node that is already running
///     kafka3      three of them
///
/// With KLAMM_TEST_LAG_MS=50, one node of klamm3 receives metadata 50 ms late. Use it with `ctest --repeat` to find
/// tests that assume that all brokers learn of a change at once.
///
/// Apache Kafka's address comes from KLAMM_TEST_BOOTSTRAP, or from the file `bootstrap` in KLAMM_TEST_KAFKA_HOME.
/// `./dev kafka up N --home FOLDER` creates that folder. Killing and starting nodes requires it.
///
/// To add a kind, add a class and a table row in test_cluster.cc. Tests should check for capabilities, not for
/// kinds.
///
/// Threading: one thread at a time.
class TestCluster {
 public:
  /// Returns this process's cluster, which lives until exit. Throws std::runtime_error if it is unavailable.
  [[nodiscard]] static TestCluster& get();
  /// Returns why the requested kind is unavailable (e.g. Apache Kafka is not running), or an empty string.
  [[nodiscard]] static std::string missing();

  virtual ~TestCluster() = default;

  /// Returns "klamm", "kafka", ...
  [[nodiscard]] virtual std::string kind() const = 0;
  /// Returns the bootstrap addresses, e.g. "127.0.0.1:41234,127.0.0.1:41235".
  [[nodiscard]] virtual std::string bootstrapServers() const = 0;
  /// Returns the settings that every client needs: bootstrap.servers and security.
  [[nodiscard]] virtual Config clientConfig() const;
  /// Returns the number of brokers, which is also the highest replication factor.
  [[nodiscard]] virtual int nodes() const { return 1; }
  /// Returns true if clients need only bootstrap.servers, so a test can open its own socket.
  [[nodiscard]] virtual bool isPlaintext() const { return true; }
  /// Returns true if the broker is Apache Kafka.
  [[nodiscard]] virtual bool isKafka() const { return false; }

  /// Kill a node (1 .. nodes()) as kill -9 does, or restart it with the same folder and port. Both calls block until
  /// done, and throw std::runtime_error if this kind of cluster does not support them.
  virtual void killNode(int node);
  virtual void startNode(int node);
};

/// Describes how to start or find one kind of cluster. Threading: immutable.
struct ClusterKind {
  std::string name;
  std::function<std::unique_ptr<TestCluster>()> make;
  std::function<std::string()> missing = [] { return std::string(); };
};

}  // namespace klamm::test
