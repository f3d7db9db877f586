#pragma once
// The infrastructure that each client owns: one I/O thread with its connections, metadata and coordinators.

#include <functional>
#include <memory>

#include "base/clock.h"
#include "base/logging.h"
#include "base/result.h"
#include "client/config/client_settings.h"
#include "client/metadata/coordinator_finder.h"
#include "client/metadata/metadata.h"
#include "client/network/network_client.h"
#include "net/transport.h"

namespace klamm::client {

/// The components that the producer, consumer and admin client are built on, and the I/O thread that drives them.
///
/// Threading: one thread creates and closes it. Each part documents its own rules.
class Client {
 public:
  /// Starts the I/O thread. Connects on first use. With `canonicalBootstrap`, it first waits for DNS, as Java does.
  [[nodiscard]] static Result<std::unique_ptr<Client>> start(ClientSettings settings, Log log = {});
  /// Calls close() without waiting for pending requests.
  virtual ~Client() = default;

  [[nodiscard]] virtual const ClientSettings& settings() const = 0;
  /// Returns the log, which leads to the client's HealthBoard.
  [[nodiscard]] virtual const Log& log() const = 0;
  [[nodiscard]] virtual net::Loop& loop() = 0;
  [[nodiscard]] virtual NetworkClient& network() = 0;
  [[nodiscard]] virtual Metadata& metadata() = 0;
  [[nodiscard]] virtual CoordinatorFinder& coordinators() = 0;

  /// Sets a hook for the failure of the client. The client fails if a task on the I/O thread throws, usually
  /// std::bad_alloc. That thread then calls the hook with a fatal error, fails all requests and waiters with it, and
  /// stops. The callback that threw is lost, so the hook must complete the owner's calls, and should not allocate. Set
  /// it before the first request.
  virtual void onFailure(std::function<void(const Error&)> /*hook*/) {}

  /// Fails all requests and waiters with Closed on the I/O thread, closes the connections and joins the thread. Returns
  /// within milliseconds, even if a DNS lookup hangs, unless a callback blocks. Later calls to the parts fail with
  /// Closed on the calling thread. Do not call this from the I/O thread.
  virtual void close() = 0;
};

}  // namespace klamm::client
