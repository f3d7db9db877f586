#pragma once
// Connects all components of a broker on one loop.

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/logging.h"
#include "base/mutex.h"
#include "base/random.h"
#include "base/thread.h"
#include "config/broker_config.h"
#include "faults/fault_table.h"
#include "net/transport.h"
#include "raft/quorum_messages.h"

namespace klamm::broker {

namespace server {
class RequestMetrics;
class Server;
}  // namespace server
struct NodeMetrics;

struct BrokerOptions {
  config::BrokerConfig config = {};
  Log log = {};
  bool logRequests = false;
  /// False for a directory that is removed at exit. Nothing is synced then, and the producer ids start at random.
  bool durable = true;
  /// False makes clients wait and retry wherever they would on Kafka. docs/guide/testing.md lists the shortcuts.
  bool hasShortcuts = true;
  /// Used to format empty data directories. Without it, only a standalone node formats its directories.
  std::string clusterId = {};
  /// Called once, on the broker's thread, when the node fails; see Node::Options::failed. The broker
  /// closes its connections; the owner should then call stop().
  std::function<void(Error)> failed = {};
  /// The faults to inject into this node; none by default. The fault table must outlive the broker.
  faults::FaultContext faults = {};
  /// Counts the requests, if set. It must outlive the broker.
  server::RequestMetrics* metrics = nullptr;
};

/// Runs one node, standalone or in a cluster, on its own thread.
///
///     bind():  the ports are reserved but refuse connections, and nothing was changed on the disk
///     run():   directories locked -> metadata replayed -> ... (see node/node.h)
///     stop():  leadership handed over -> listeners closed -> waiting requests completed -> connections closed
///              -> logs closed and marked clean
///     abandon(): threads end, files are left as they are
///
/// Threading: only the owner's thread makes calls. Everything else runs on the broker's thread.
class Broker {
 public:
  /// Returns when the node serves clients, or fails with a one-sentence reason. A cluster member waits indefinitely for
  /// a majority of the controllers.
  [[nodiscard]] static Result<std::unique_ptr<Broker>> start(BrokerOptions options);
  /// Only opens the ports. The nodes of a cluster must know each other's ports before any of them runs.
  [[nodiscard]] static Result<std::unique_ptr<Broker>> bind(BrokerOptions options);
  /// Starts the node. A non-empty `voters` replaces controller.quorum.voters. A standalone node is serving on return.
  [[nodiscard]] Status run(const std::string& voters = {});
  /// Waits until the node serves clients or, for a controller, has joined. Returns false after `limit` or on failure.
  [[nodiscard]] bool waitUntilLive(Duration limit);
  ~Broker();
  Broker(const Broker&) = delete;
  Broker& operator=(const Broker&) = delete;

  /// Returns the address for clients on this machine.
  [[nodiscard]] const net::Endpoint& address() const noexcept { return address_; }
  /// Returns the address for other controllers. The port is 0 if this node is not a controller.
  [[nodiscard]] const net::Endpoint& controllerAddress() const noexcept { return controllerAddress_; }
  /// Stops cleanly within a few seconds, plus disk time. Fails if a file cannot be closed. No handover is needed if the
  /// whole cluster is shutting down.
  [[nodiscard]] Status stop(bool handsOver = true);
  void abandon();

  /// Blocks the node's loop until resume(). Returns false if the loop has not reached the pause within `limit`.
  [[nodiscard]] bool pause(Duration limit);
  void resume();
  [[nodiscard]] bool isPaused();
  /// Returns whether a failure has stopped the node; see BrokerOptions::failed. Any thread.
  [[nodiscard]] bool hasFailed() const noexcept { return failed_; }
  /// Calls `done` on the broker's thread, once that runs. A stopping node never calls it. Any thread, before stop().
  void readMetrics(std::function<void(NodeMetrics)> done);

 private:
  struct Components;
  explicit Broker(BrokerOptions options);
  [[nodiscard]] Status open();
  [[nodiscard]] Status startLoop();
  void acceptOn(server::Server& server);
  void acceptOnControllerListeners();
  void setLive();
  void endLoop();
  void fail(const Error& error);

  BrokerOptions options_;
  std::unique_ptr<Components> components_;
  Thread thread_;
  net::Endpoint address_ = {};
  net::Endpoint controllerAddress_ = {};
  std::atomic<bool> failed_ = false;
  Mutex mutex_;
  CondVar changed_;
  bool isLive_ KLAMM_GUARDED_BY(mutex_) = false;
  bool isPaused_ KLAMM_GUARDED_BY(mutex_) = false;
  bool hasPaused_ KLAMM_GUARDED_BY(mutex_) = false;  ///< the loop has reached the pause
};

}  // namespace klamm::broker
