#pragma once
// The part of an admin client that all its calls share.

#include <klamm/config.h>
#include <klamm/detail/cancellation.h>
#include <klamm/metrics.h>

#include <memory>
#include <new>
#include <utility>

#include "admin/call.h"
#include "base/health_board.h"
#include "base/process.h"
#include "base/result.h"

namespace klamm::detail {

/// Owns the connections and the router that each admin call takes. Admin, the C library and ParallelConsumer each hold
/// one. Threading: thread-safe.
class NetworkAdmin {
 public:
  /// Starts the I/O thread. Fails if the configuration is invalid.
  [[nodiscard]] static Result<std::unique_ptr<NetworkAdmin>> start(const Config& config);

  NetworkAdmin(std::unique_ptr<client::Client> client, Duration defaultTimeout)
      : client_(std::move(client)), router_(*client_, defaultTimeout) {
    client_->onFailure([this](const Error& error) { router_.shutDown(error); });
  }
  ~NetworkAdmin() { close(); }
  /// Does nothing in a forked child, because the resources belong to the parent.
  static void operator delete(NetworkAdmin* admin, std::destroying_delete_t) {
    if (!admin->owningProcess_.isCurrent()) return;
    const CancellationGuard noCancel;
    admin->~NetworkAdmin();
    ::operator delete(admin);
  }

  [[nodiscard]] admin::Router& router() noexcept { return router_; }
  [[nodiscard]] Metrics metrics() const;
  [[nodiscard]] Health health() const { return healthOf(client_->log()); }
  /// Makes health() say that the client is closed. Call it before waiting for the pending calls.
  void beginClose() noexcept { reportEnd(client_->log(), "the admin client is closed"); }
  /// Fails pending calls with Closed. Returns within milliseconds.
  void close();

 private:
  const OwningProcess owningProcess_;
  std::unique_ptr<client::Client> client_;
  admin::Router router_;
};

}  // namespace klamm::detail
