#pragma once
// Keeps one client's credential fresh, and starts the logins of its connections.

#include <compare>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/logging.h"
#include "base/random.h"
#include "net/loop.h"
#include "security/blocking_calls.h"
#include "security/sasl_settings.h"

namespace klamm::security {

/// Returns how long to keep a credential that expires after `lifetime`. `draw` is a random number in [0, 1).
[[nodiscard]] Duration refreshDelay(const RefreshPolicy& policy, Duration lifetime, double draw) noexcept;

/// Obtains the first credential on demand, and each later one before its predecessor expires. While the provider hangs
/// or fails, logins use the old credential for as long as it is valid.
///
/// Threading: the loop.
class LoginManager {
 public:
  using ClientCallback = std::function<void(Result<std::unique_ptr<SaslClient>>)>;

  LoginManager(std::shared_ptr<const SaslSettings> settings, net::Loop& loop, Random& random, Log log);
  ~LoginManager() { shutDown(); }
  LoginManager(const LoginManager&) = delete;
  LoginManager& operator=(const LoginManager&) = delete;

  [[nodiscard]] const std::string& mechanism() const noexcept { return settings_->mechanism; }

  /// Starts a login to `host`. Calls `callback` once there is a credential or an error, possibly before returning. If
  /// the same connection is still waiting, its earlier callback is dropped, so a hanging provider causes no backlog.
  void begin(const void* connection, const std::string& host, ClientCallback callback);
  /// Call when a broker has refused a login. The provider may have a better credential by now, so this asks it early.
  void onRefused();
  /// Drops the waiting callbacks and stops refreshing.
  void shutDown() noexcept;

 private:
  struct Key {
    const void* connection;
    std::string host;
    friend std::strong_ordering operator<=>(const Key&, const Key&) = default;
  };
  struct Waiter {
    ClientCallback callback = {};
    bool hasCredential = false;  ///< Credential::begin() is running for it
  };

  [[nodiscard]] bool hasValidCredential() const;
  void refresh();
  void onObtained(const Result<std::shared_ptr<const Credential>>& obtained);
  void scheduleRefresh();
  void serveWaiters();
  void finish(const Key& key, Result<std::unique_ptr<SaslClient>> client);

  const std::shared_ptr<const SaslSettings> settings_;
  net::Loop& loop_;
  Random& random_;
  const Log log_;
  BlockingCalls calls_{loop_};
  std::shared_ptr<const Credential> credential_;
  std::map<Key, Waiter> waiters_;
  bool isRefreshing_ = false;
  bool isClosed_ = false;
  TimePoint lastRefresh_ = {};
  Error lastFailure_;
  std::int64_t failures_ = 0;  ///< consecutive attempts that gave no longer-lived credential
  net::TimerId timer_ = 0;
};

}  // namespace klamm::security
