#pragma once
// A Kafka-compatible broker inside this process: for tests, and for programs that bring their own.

#include <klamm/detail/cxx20.h>

#include <klamm/logging.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

namespace [[gnu::visibility("default")]] klamm {
namespace broker {

/// What to start. All fields have defaults.
struct EmbeddedOptions {
  /// Nodes of the cluster, 1 to 9. Several elect a controller among them; each is a broker, too. A topic with
  /// several replicas stays available when a node is gone.
  int brokers = 1;
  /// Kafka's broker keys, e.g. {"num.partitions", "3"}. `listeners`, `log.dirs` and `node.id` are chosen unless given.
  std::map<std::string, std::string> config = {};
  /// Where the data lie, of several nodes in folders "node-1" and so on. Empty: a temporary folder that is removed with
  /// the Embedded.
  std::string dataFolder = {};
  /// The port to listen on, on 127.0.0.1 and ::1. 0 picks a free one; several nodes take no other value.
  std::uint16_t port = 0;
  /// Where log lines go; none by default. It is called on a thread of its own, one line after another, and delays
  /// nobody: when it is too slow the oldest lines are left out, and a line says how many. stop(), kill() and
  /// destruction wait up to a second until it has taken the rest.
  LogSink log = {};
  /// One line per request.
  bool logRequests = false;
};

/// Brokers that run on threads of their own until they are stopped or destroyed.
///
///     auto cluster = klamm::broker::Embedded::start({.brokers = 1});
///     klamm::Producer<std::string, std::string> producer({{"bootstrap.servers", cluster.bootstrapServers()}});
///
/// Any number of them may live in one process: nothing is shared, no signal handler and no global state is touched.
///
///     start() --> running --stop(), kill()--> stopped --restart()--> running          destruction stops
///
/// Threading: one thread at a time.
class Embedded {
 public:
  /// Returns when clients are served. Throws KafkaException (InvalidConfigurationException for a setting) with one
  /// sentence that says why not.
  [[nodiscard]] static Embedded start(EmbeddedOptions options = {});
  ~Embedded();
  Embedded(Embedded&&) noexcept;
  Embedded& operator=(Embedded&&) noexcept;

  /// For the client key bootstrap.servers: "127.0.0.1:41234", with several nodes all of them.
  [[nodiscard]] std::string bootstrapServers() const;
  /// Of the first node.
  [[nodiscard]] std::uint16_t port() const noexcept;
  [[nodiscard]] const std::string& dataFolder() const noexcept;
  /// True while all nodes run: false after stop() and kill(), and when one has stopped by itself because its data
  /// folder failed.
  [[nodiscard]] bool isRunning() const noexcept;

  /// Stops cleanly, within some seconds: what was answered is on the disk. Does nothing when it is stopped already.
  void stop();
  /// Stops as a crash would: nothing is flushed or closed in order. The data folder stays as it is.
  void kill();
  /// Starts again on the same folder and port. Throws as start() does.
  void restart();

  // --- Faults of a cluster. Nodes are numbered from 1; another number throws InvalidConfigurationException. ---
  /// One node stops as a crash would. While most nodes are left they go on.
  void kill(int node);
  /// Starts a stopped node again. Returns when it serves clients: while most nodes are gone that takes as long as they
  /// stay away, at most `limit`; false then.
  bool restart(int node, std::chrono::milliseconds limit = std::chrono::seconds(30));
  /// One node does nothing any more, as under SIGSTOP, until heal(). Its connections stay open.
  void pause(int node);
  /// The two nodes no longer reach each other, until heal(). Clients reach both.
  void cut(int node, int other);
  /// Ends every pause and cut.
  void heal();
  /// The node that leads the metadata quorum, as the running nodes know it; 0 while there is none.
  [[nodiscard]] int controller() const;

 private:
  struct State;
  explicit Embedded(std::unique_ptr<State> state) noexcept;
  std::unique_ptr<State> state_;
};

}  // namespace broker
}  // namespace klamm
