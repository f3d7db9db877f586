#include "security/login/login_manager.h"

#include <algorithm>
#include <vector>

#include "base/check.h"
#include "base/time_limit.h"

namespace klamm::security {
namespace {

/// Keeps a backoff of 0 from turning a failing provider into a busy loop.
constexpr Millis kMinRefreshDelay{10};
/// Keeps a broker that refuses every login from causing a flood of requests to the provider.
constexpr auto kMinEarlyRefreshInterval = std::chrono::seconds(10);

}  // namespace

/// Source: ExpiringCredentialRefreshingLogin.
Duration refreshDelay(const RefreshPolicy& policy, Duration lifetime, double draw) noexcept {
  const double share = std::min(policy.windowFactor + policy.windowJitter * draw, 1.0);
  const auto proposed = std::chrono::duration_cast<Duration>(lifetime * share);
  if (policy.minPeriod + policy.buffer > lifetime) return proposed;
  return std::clamp(proposed, policy.minPeriod, lifetime - policy.buffer);
}

LoginManager::LoginManager(std::shared_ptr<const SaslSettings> settings, net::Loop& loop, Random& random, Log log)
    : settings_(std::move(settings)), loop_(loop), random_(random), log_(std::move(log)) {}

bool LoginManager::hasValidCredential() const {
  return credential_ && (!credential_->expiresAt() || *credential_->expiresAt() > loop_.clock().wallMillis());
}

void LoginManager::begin(const void* connection, const std::string& host, ClientCallback callback) {
  if (isClosed_) return;
  const Key key{connection, host};
  waiters_[key].callback = std::move(callback);
  if (hasValidCredential()) {
    serveWaiters();
    return;
  }
  if (isRefreshing_) return;
  if (failures_ == 0) {
    refresh();
    return;
  }
  // The next attempt is scheduled. An expired credential is worth a try, because this machine's clock may be ahead.
  if (lastFailure_) {
    finish(key, fail(lastFailure_));
    return;
  }
  serveWaiters();
}

void LoginManager::onRefused() {
  const bool isRenewable = credential_ && credential_->expiresAt();
  if (isRenewable && !isClosed_ && !isRefreshing_ && loop_.now() - lastRefresh_ >= kMinEarlyRefreshInterval) refresh();
}

void LoginManager::refresh() {
  KLAMM_CHECK(!isRefreshing_);
  lastRefresh_ = loop_.now();
  loop_.cancel(std::exchange(timer_, 0));
  isRefreshing_ = true;
  const auto obtained = std::make_shared<std::shared_ptr<const Credential>>();
  calls_.run(
      settings_->source->obtainBlocks(),
      [source = settings_->source, obtained](const std::atomic<bool>& cancelled) -> Status {
        KLAMM_TRY_ASSIGN(*obtained, source->obtain(cancelled));
        return {};
      },
      [this, obtained](const Status& status) {
        if (status)
          onObtained(*obtained);
        else
          onObtained(fail(status.error()));
      });
}

void LoginManager::onObtained(const Result<std::shared_ptr<const Credential>>& obtained) {
  isRefreshing_ = false;
  lastFailure_ = obtained ? Error() : obtained.error();
  const bool isNewer = obtained && (!credential_ || (*obtained)->expiresAt() > credential_->expiresAt());
  if (obtained) credential_ = *obtained;
  failures_ = isNewer && hasValidCredential() ? 0 : failures_ + 1;
  scheduleRefresh();
  if (obtained) {
    serveWaiters();
    return;
  }
  if (hasValidCredential()) {
    log_.warn("cannot renew the {} credential, so the old one stays: {}", mechanism(), lastFailure_.context());
    return;
  }
  std::vector<Key> failing;
  for (const auto& [key, waiter] : waiters_)
    if (!waiter.hasCredential) failing.push_back(key);
  for (const Key& key : failing) finish(key, fail(obtained.error()));
}

void LoginManager::scheduleRefresh() {
  Duration delay = kMinRefreshDelay;
  if (failures_ > 0) delay = std::max(delay, settings_->refresh.retry.after(failures_, random_));
  if (!lastFailure_) {
    if (!credential_->expiresAt()) return;
    const std::int64_t now = loop_.clock().wallMillis();
    const Millis lifetime = withinLimit(Millis(std::max(*credential_->expiresAt(), now) - now));
    const double draw = static_cast<double>(random_.below(1000)) / 1000;
    delay = std::max(delay, refreshDelay(settings_->refresh, lifetime, draw));
  }
  timer_ = loop_.schedule(loop_.now() + delay, [this] { refresh(); });
}

void LoginManager::serveWaiters() {
  std::vector<Key> starting;
  for (auto& [key, waiter] : waiters_)
    if (!std::exchange(waiter.hasCredential, true)) starting.push_back(key);
  for (const Key& key : starting) {
    const auto client = std::make_shared<std::unique_ptr<SaslClient>>();
    calls_.run(
        credential_->beginBlocks(),
        [credential = credential_, host = key.host, client](const std::atomic<bool>&) -> Status {
          KLAMM_TRY_ASSIGN(*client, credential->begin(host));
          return {};
        },
        [this, key, client](const Status& status) {
          if (status)
            finish(key, std::move(*client));
          else
            finish(key, fail(status.error()));
        });
  }
}

void LoginManager::finish(const Key& key, Result<std::unique_ptr<SaslClient>> client) {
  if (const auto waiter = waiters_.extract(key)) waiter.mapped().callback(std::move(client));
}

void LoginManager::shutDown() noexcept {
  if (std::exchange(isClosed_, true)) return;
  if (timer_ != 0) loop_.cancel(timer_);
  calls_.cancel();
  waiters_.clear();
}

}  // namespace klamm::security
