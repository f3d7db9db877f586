#pragma once
// One node of a cluster without its sockets: logs, metadata, partitions and coordinators, wired together on a loop.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/logging.h"
#include "base/random.h"
#include "config/broker_config.h"
#include "handlers/broker_context.h"
#include "image/cluster_image.h"
#include "log/disk.h"
#include "net/loop.h"
#include "net/transport.h"
#include "raft/quorum_messages.h"
#include "security/sasl_settings.h"
#include "security/scram.h"
#include "work/executor.h"

namespace klamm::broker {

struct NodeComponents;

/// A broker, a controller, or both.
///
///     sole voter and broker: start(): directories locked -> metadata replayed -> epoch + 1, registered
///         -> partitions opened
///     any other node: start(): directories locked -> the loop runs: a leader is elected, metadata arrives, the broker
///                     registers -> caughtUp() -> unfenced -> live()
///     leave(): leadership handed over     close(): waiting requests completed
///     closeLogs(): files closed, directories marked clean
///
/// All dependencies are injected, so tests can run whole nodes in virtual time on a failing disk.
///
/// Threading: the loop. The owner calls start() before the loop runs and closeLogs() after it has ended.
class Node {
 public:
  struct Options {
    const config::BrokerConfig& config;
    log::Disk& disk;
    Executor& worker;  ///< for CPU-heavy work
    net::Loop& loop;
    Random& random;
    /// Keeps votes from waiting for partition I/O. Defaults to the metadata directory's worker.
    Executor* quorumWorker = nullptr;
    /// Returns the worker of the log directory with this index, during start(). By default, all use `worker`.
    std::function<Executor&(std::size_t)> diskWorkerAt = {};
    /// Returns the log cleaner's thread with this index, on the loop. By default, the cleaner uses `worker`.
    std::function<Executor&(std::size_t)> cleanerAt = {};
    Log log = {};
    std::vector<image::BrokerEndpoint> endpoints = {};  ///< the addresses that clients connect to
    /// Hosts by listener, for endpoints that advertise none. A sole voter reports the address that the client used.
    std::map<std::string, std::string> defaultHosts = {};
    std::vector<image::BrokerEndpoint> controllerEndpoints = {};  ///< the addresses of this node's controller
    /// Identifies this boot of the operating system. An unchanged id rules out a power loss. Empty if unknown.
    std::string bootId = {};
    /// Called once, on the loop, when the last log directory fails, the metadata cannot be written, or the broker
    /// has lost its id or cannot get it. The owner must
    /// then stop the node.
    std::function<void(Error)> failed = {};
    net::Transport* transport = nullptr;              ///< connects to other nodes; optional for a standalone node
    std::shared_ptr<const net::TlsContext> tls = {};  ///< for connections to other nodes; null means plaintext
    std::string brokerListener = "PLAINTEXT";         ///< the listener used to reach other brokers
    std::shared_ptr<const net::TlsContext> brokerTls = {};
    std::shared_ptr<const security::SaslSettings> sasl = {};  ///< for logins to controllers, if they need one
    std::shared_ptr<const security::SaslSettings> brokerSasl = {};
    server::CertificateReloader* certificates = nullptr;  ///< knows the node's TLS contexts; optional
    /// Used to format empty directories. If it is empty, only a standalone node formats them, with a new id.
    std::string clusterId = {};
    bool isTemporary = false;  ///< the directories are removed at exit
    bool hasShortcuts = true;  ///< see BrokerOptions
    /// Called once if there is an authorizer, when it has the cluster's ACLs. That may be before start() returns.
    std::function<void()> aclsLoaded = {};
    /// Called once, on the loop, when a member of a cluster has read the metadata. It must accept clients from then on.
    std::function<void()> caughtUp = {};
    /// Called once, on the loop, when the other brokers list this member too.
    std::function<void()> live = {};
    AgeCalculator ages = {};
  };

  /// Returns when the node can serve requests, or fails with a one-sentence reason. Never deletes data that it does not
  /// understand.
  [[nodiscard]] static Result<std::unique_ptr<Node>> start(Options options);
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  /// Returns a user's stored credential, for a login to any listener.
  [[nodiscard]] std::optional<security::ScramCredential> scramCredential(security::Hash hash, std::string_view user);

  /// Returns true once this node's broker may serve clients.
  [[nodiscard]] bool isLive() const noexcept;
  [[nodiscard]] BrokerContext& context() noexcept;
  /// Returns the context for the controller listeners.
  [[nodiscard]] BrokerContext& controllerContext() noexcept;
  /// Hands leadership over. Calls `done` once the other brokers know the new leaders, or after a second.
  void leave(std::function<void()> done);
  /// Returns the leader of the metadata quorum. Any thread.
  [[nodiscard]] raft::Leadership leadership() const noexcept;
  /// Responds to all waiting requests. No request may arrive afterwards.
  void close();
  /// Closes the logs and marks the directories clean. Fails when a file could not be written.
  [[nodiscard]] Status closeLogs();

 private:
  explicit Node(std::unique_ptr<NodeComponents> components);
  std::unique_ptr<NodeComponents> components_;
};

}  // namespace klamm::broker
