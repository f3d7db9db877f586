#include "work/executor.h"

#include <system_error>
#include <utility>

#include "base/process.h"

namespace klamm::broker {

ThreadExecutor::~ThreadExecutor() {
  {
    const MutexLock lock(mutex_);
    stopping_ = true;
  }
  changed_.notifyOne();
  if (thread_.joinable()) thread_.join();
}

void ThreadExecutor::run(Job job, Done done) {
  auto item = std::make_unique<Item>(Item{std::move(job), std::move(done)});
  if (!startWorker()) {
    finish(std::move(item));
    return;
  }
  {
    const MutexLock lock(mutex_);
    queue_.push_back(std::move(item));
  }
  changed_.notifyOne();
}

bool ThreadExecutor::startWorker() {
  const MutexLock lock(mutex_);
  if (thread_.joinable()) return true;
  try {
    thread_ = startThread([this] { work(); });
    return true;
  } catch (const std::system_error&) {  // out of threads, so the caller does the work itself
    return false;
  }
}

void ThreadExecutor::finish(std::unique_ptr<Item> item) {
  item->outcome = item->job();
  post_([item = std::move(item)] { item->done(std::move(item->outcome)); });
}

void ThreadExecutor::work() {
  for (;;) {
    std::unique_ptr<Item> item;
    {
      const MutexLock lock(mutex_);
      changed_.wait(mutex_, [this]() KLAMM_REQUIRES(mutex_) { return stopping_ || !queue_.empty(); });
      if (queue_.empty()) return;
      item = std::move(queue_.front());
      queue_.pop_front();
    }
    finish(std::move(item));
  }
}

}  // namespace klamm::broker
