#include "net/delayed_post.h"

#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>
#include <utility>

#include "base/mutex.h"
#include "net/asio_loop.h"

namespace klamm::net {

struct DelayedPost::Timer {
  explicit Timer(asio::io_context& context) : timer(context) {}

  Mutex mutex;
  asio::steady_timer timer KLAMM_GUARDED_BY(mutex);
};

DelayedPost::DelayedPost(Loop& loop, std::function<void()> task) : loop_(loop), task_(std::move(task)) {
  if (auto* real = dynamic_cast<AsioLoop*>(&loop)) timer_ = std::make_unique<Timer>(real->context());
}

DelayedPost::~DelayedPost() = default;

void DelayedPost::postBy(TimePoint deadline) {
  if (timer_ == nullptr || deadline <= loop_.now()) {
    loop_.post([this] { task_(); });
    return;
  }
  const MutexLock lock(timer_->mutex);
  timer_->timer.expires_at(deadline);  // a pending wait ends now, and runs the task too
  timer_->timer.async_wait([this](const asio::error_code&) { task_(); });
}

}  // namespace klamm::net
