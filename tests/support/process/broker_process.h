#pragma once
// Runs klamm-broker, or a cluster of them, in separate processes that a test can kill.

#include <sys/types.h>

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "support/net/socket.h"

namespace klamm::test {

struct BrokerProcessOptions {
  std::string program = {};    ///< path of klamm-broker
  std::string directory = {};  ///< data directory; outlives the process. Log lines go to DIRECTORY.log
  /// The advertised address. If empty, the broker advertises its own port.
  std::string advertised = {};
  std::vector<std::pair<std::string, std::string>> config = {};
  /// If set, `program` is klamm, and its `cluster start` launches this many nodes and a fault endpoint. The tool
  /// chooses the ports, directories and configuration; see printed().
  int clusterNodes = 0;
};

/// Initially stopped. The port is chosen once and stays reserved between starts. Threading: one thread at a time.
class BrokerProcess {
 public:
  explicit BrokerProcess(BrokerProcessOptions options);
  /// Calls kill().
  ~BrokerProcess();
  BrokerProcess(const BrokerProcess&) = delete;
  BrokerProcess& operator=(const BrokerProcess&) = delete;

  /// Returns when the broker serves clients. If it exits or takes over 30 s, throws std::runtime_error with its last
  /// log lines.
  void start();
  /// Sends SIGKILL and waits for the process to exit. Does nothing if it is not running.
  void kill();
  /// Sends SIGTERM, then SIGKILL after 30 s. Returns the exit code, or 128 + the signal number.
  int stop();
  [[nodiscard]] bool isRunning() const noexcept { return pid_ > 0; }
  [[nodiscard]] std::uint16_t port() const noexcept { return port_.number(); }
  /// Returns the word that followed `key` at the start of a line during startup, such as a cluster's "bootstrap".
  [[nodiscard]] const std::string& printed(const std::string& key) const { return printed_.at(key); }

 private:
  [[nodiscard]] std::vector<std::string> arguments() const;
  void waitReady();
  [[nodiscard]] std::string lastLines() const;
  [[nodiscard]] int reap();

  const BrokerProcessOptions options_;
  const ReservedPort port_;
  pid_t pid_ = -1;
  Descriptor output_;  ///< stays open, because the process may print more
  std::map<std::string, std::string> printed_;
};

}  // namespace klamm::test
