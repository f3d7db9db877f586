#include "server/line_limiter.h"

#include <map>
#include <memory>
#include <utility>

#include "base/mutex.h"

namespace klamm::broker::server {
namespace {

thread_local const std::string* servedClient = nullptr;

void pass(const Log& target, LogLevel level, std::string_view line) {
  switch (level) {
    case LogLevel::Debug:
      target.debug("{}", line);
      return;
    case LogLevel::Info:
      target.info("{}", line);
      return;
    case LogLevel::Warn:
      target.warn("{}", line);
      return;
    case LogLevel::Error:
      target.error("{}", line);
      return;
  }
}

/// Threading: any thread.
class RateLimitedLog {
 public:
  RateLimitedLog(Log target, const Clock& clock, LineLimits limits)
      : target_(std::move(target)),
        clock_(clock),
        limits_(limits),
        others_(limits.others),
        otherClients_(limits.perClient) {}

  void write(LogLevel level, std::string_view line) {
    const TimePoint now = clock_.now();
    std::uint64_t omitted = 0;
    {
      const MutexLock lock(mutex_);
      LineLimiter& limiter = limiterAt(now);
      if (!limiter.allows(now)) return;
      omitted = limiter.takeOmitted();
    }
    if (omitted == 0)
      pass(target_, level, line);
    else
      pass(target_, level, formatted("{} ({} similar lines suppressed)", line, omitted));
  }

 private:
  static constexpr std::size_t kMaxClients = 1000;

  LineLimiter& limiterAt(TimePoint now) KLAMM_REQUIRES(mutex_) {
    if (servedClient == nullptr) return others_;
    if (const auto known = clients_.find(*servedClient); known != clients_.end()) return known->second;
    if (clients_.size() >= kMaxClients && now >= nextSweep_) {
      std::erase_if(clients_, [now](const auto& client) { return client.second.isIdle(now); });
      nextSweep_ = now + std::chrono::seconds(1);
    }
    if (clients_.size() >= kMaxClients) return otherClients_;
    return clients_.try_emplace(*servedClient, limits_.perClient).first->second;
  }

  const Log target_;
  const Clock& clock_;
  const LineLimits limits_;
  Mutex mutex_;
  LineLimiter others_ KLAMM_GUARDED_BY(mutex_);
  std::map<std::string, LineLimiter> clients_ KLAMM_GUARDED_BY(mutex_);  ///< by address
  LineLimiter otherClients_ KLAMM_GUARDED_BY(mutex_);  ///< shared by clients that do not fit in the map
  TimePoint nextSweep_ KLAMM_GUARDED_BY(mutex_) = {};
};

}  // namespace

ClientLogScope::ClientLogScope(const std::string& address) noexcept : before_(std::exchange(servedClient, &address)) {}
ClientLogScope::~ClientLogScope() { servedClient = before_; }

Log limitLines(Log target, const Clock& clock, LineLimits limits) {
  if (!target.enabled(LogLevel::Error)) return {};
  const auto limited = std::make_shared<RateLimitedLog>(std::move(target), clock, limits);
  return Log([limited](LogLevel level, std::string_view line) { limited->write(level, line); });
}

}  // namespace klamm::broker::server
