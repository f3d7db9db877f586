#include "base/thread.h"

#include <klamm/detail/cancellation.h>

#include <cerrno>
#include <cstddef>
#include <memory>
#include <system_error>

namespace klamm {
namespace {

/// Our threads run the application's callbacks and deserializers. musl would give them 128 KiB, which is less than the
/// JSON validator may use. This is the smallest default of glibc.
constexpr std::size_t kMinStackBytes = std::size_t{2} * 1024 * 1024;

void* runAndDelete(void* function) {
  const detail::CancellationGuard noCancel;  // a callback can hand out this thread's id
  const std::unique_ptr<std::function<void()>> run(static_cast<std::function<void()>*>(function));
  (*run)();
  return nullptr;
}

void throwIfFailed(int error) {
  if (error != 0) throw std::system_error(error, std::generic_category());
}

}  // namespace

Thread::Thread(std::function<void()> run) {
  if (Simulation* simulation = Simulation::current()) {
    simulated_ = simulation->start(std::move(run));
    return;
  }
  auto function = std::make_unique<std::function<void()>>(std::move(run));
  pthread_attr_t attributes;
  throwIfFailed(::pthread_attr_init(&attributes));
  std::size_t stackBytes = 0;
  ::pthread_attr_getstacksize(&attributes, &stackBytes);
  if (stackBytes < kMinStackBytes) ::pthread_attr_setstacksize(&attributes, kMinStackBytes);
  pthread_t thread;
  const int error = ::pthread_create(&thread, &attributes, runAndDelete, function.get());
  ::pthread_attr_destroy(&attributes);
  throwIfFailed(error);
  (void)function.release();  // the thread owns it
  thread_ = thread;
}

void Thread::join() {
  if (simulated_ != 0) {
    Simulation::current()->join(std::exchange(simulated_, 0));
    return;
  }
  const detail::CancellationGuard noCancel;
  const int error = thread_ ? ::pthread_join(*thread_, nullptr) : EINVAL;
  throwIfFailed(error);
  thread_.reset();
}

void Thread::detach() {
  if (std::exchange(simulated_, 0) != 0) return;
  const int error = thread_ ? ::pthread_detach(*thread_) : EINVAL;
  throwIfFailed(error);
  thread_.reset();
}

}  // namespace klamm
