#include "client/network/tls_reloader.h"

#include <atomic>
#include <utility>

#include "base/check.h"
#include "net/tls/context.h"

namespace klamm::client {

std::unique_ptr<TlsReloader> TlsReloader::of(const std::shared_ptr<const net::TlsContext>& context, net::Loop& loop,
                                             const Log& log) {
  return context && context->source().reload ? std::make_unique<TlsReloader>(context, loop, log) : nullptr;
}

TlsReloader::TlsReloader(std::shared_ptr<const net::TlsContext> context, net::Loop& loop, Log log)
    : context_(std::move(context)),
      loop_(loop),
      log_(std::move(log)),
      bytes_(std::make_shared<std::string>(context_->source().bytes)),
      freshUntil_(loop.now() + kInterval),
      calls_(loop) {}

void TlsReloader::awaitRead(std::function<void()> done) {
  waiters_.push_back(std::move(done));
  if (!isReading_) read();
}

void TlsReloader::awaitNewRead(std::function<void()> done) {
  if (hangs_) {
    done();
    return;
  }
  if (isReading_) {
    nextWaiters_.push_back(std::move(done));
    return;
  }
  waiters_.push_back(std::move(done));
  read();
}

void TlsReloader::read() {
  KLAMM_CHECK(!isReading_);  // the reads share bytes_ without a lock
  isReading_ = true;
  timer_ = loop_.schedule(loop_.now() + kInterval, [this] {
    hangs_ = true;
    warnOnce("reading them takes too long");
    for (auto& waiter : std::exchange(nextWaiters_, {})) waiters_.push_back(std::move(waiter));
    notifyWaiters();
  });
  const auto replacement = std::make_shared<std::shared_ptr<const net::TlsContext>>();
  const auto work = [context = context_, bytes = bytes_, replacement](const std::atomic<bool>&) -> Status {
    KLAMM_TRY_ASSIGN(*replacement, context->source().reload(*bytes));
    return {};
  };
  calls_.run(security::Blocking::Abandoned, work, [this, replacement](const Status& status) {
    loop_.cancel(timer_);
    if (!status) warnOnce(status.error().context());
    if (status && !hangs_) hasWarned_ = false;
    if (*replacement) {
      context_->replaceWith(*replacement);
      ++generation_;
      log_.info("the TLS files have changed: new connections use the new certificates");
    }
    isReading_ = false;
    hangs_ = false;
    freshUntil_ = loop_.now() + kInterval;
    notifyWaiters();
  });
}

void TlsReloader::notifyWaiters() {
  const auto released = std::exchange(waiters_, {});
  waiters_.swap(nextWaiters_);
  if (!waiters_.empty()) read();
  for (const auto& done : released) done();
}

void TlsReloader::warnOnce(const std::string& reason) {
  if (!std::exchange(hasWarned_, true))
    log_.warn("cannot reload the TLS files, so the old ones stay in use: {}", reason);
}

void TlsReloader::shutDown() noexcept {
  calls_.cancel();
  loop_.cancel(timer_);
  waiters_.clear();
  nextWaiters_.clear();
}

}  // namespace klamm::client
