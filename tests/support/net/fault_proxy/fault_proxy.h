#pragma once
// A TCP proxy that injects seeded faults.

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/mutex.h"
#include "base/platform/event.h"
#include "support/net/fault_proxy/fault_profile.h"
#include "support/net/socket.h"

namespace klamm::test {

struct FaultProxyOptions {
  std::uint16_t port = 0;                  ///< listening port on 127.0.0.1; 0 picks a free one
  std::string upstreamHost = "127.0.0.1";  ///< numeric
  std::uint16_t upstreamPort = 0;
  std::uint64_t seed = 1;
  FaultProfile profile = {};
};

/// Counts traffic and injected faults. Threading: value type.
struct FaultCounts {
  std::uint64_t connections = 0;
  std::uint64_t cuts = 0;
  std::uint64_t resets = 0;
  std::uint64_t blackHoles = 0;
  std::uint64_t refusals = 0;  ///< failed connections to the upstream
  std::uint64_t bytes = 0;
};

/// Listens on 127.0.0.1 and passes each connection on to one upstream, through two FaultyPipes. The n-th connection's
/// pipes have seeds derived from the proxy's seed and n.
///
///     Passing:  forwards bytes with the profile's faults (the initial mode)
///     Silent:   accepts connections and reads all bytes, but never responds, even on open connections
///     Refusing: refuses new connections and resets open ones
///
/// Switching from Silent to Passing resets the silenced connections. The upstream broker advertises the proxy's port,
/// which stays reserved in Refusing mode.
///
/// Threading: thread-safe. The proxy's own thread handles the sockets.
class FaultProxy {
 public:
  enum class Mode : std::uint8_t { Passing, Silent, Refusing };

  /// Throws std::system_error when it cannot listen.
  explicit FaultProxy(const FaultProxyOptions& options);
  ~FaultProxy();
  FaultProxy(const FaultProxy&) = delete;
  FaultProxy& operator=(const FaultProxy&) = delete;

  [[nodiscard]] std::uint16_t port() const noexcept { return port_.number(); }
  [[nodiscard]] std::string address() const { return "127.0.0.1:" + std::to_string(port()); }

  void setProfile(const FaultProfile& profile);
  /// Returns once the mode is in effect.
  void setMode(Mode mode);
  /// Sets an upstream port that was unknown at construction. Call it before the first connection.
  void setUpstreamPort(std::uint16_t port) { upstreamPort_.store(port); }
  /// Resets every connection, once.
  void resetAll();
  [[nodiscard]] FaultCounts counts() const;

 private:
  class Link;
  struct Controls {
    FaultProfile profile = {};
    Mode mode = Mode::Passing;
    std::uint64_t resets = 0;
    bool stop = false;
  };

  void run();
  bool applyControls();
  void changeMode(Mode mode);
  void accept();
  /// Changes the controls and waits until the proxy's thread has applied them.
  void changeControls(const std::function<void(Controls&)>& change);

  const FaultProxyOptions options_;
  std::atomic<std::uint16_t> upstreamPort_;
  const ReservedPort port_;
  platform::Event wake_;

  mutable Mutex mutex_;
  CondVar applied_;
  Controls requested_ KLAMM_GUARDED_BY(mutex_);
  std::uint64_t changesRequested_ KLAMM_GUARDED_BY(mutex_) = 0;
  std::uint64_t changesApplied_ KLAMM_GUARDED_BY(mutex_) = 0;
  FaultCounts counts_ KLAMM_GUARDED_BY(mutex_);

  // Used only by the proxy's thread.
  Socket listener_;
  Controls current_;
  std::uint64_t accepted_ = 0;
  std::vector<std::unique_ptr<Link>> links_;
  std::thread thread_;
};

}  // namespace klamm::test
