#include "net/watcher.h"

#include <asio/io_context.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <new>
#include <utility>

#include "net/asio_loop.h"

namespace klamm::net {

struct Watcher::State {
  State(asio::io_context& context, int watched) : descriptor(context), number(watched) {}

  /// Registers the descriptor again, for reading only. No wait may be pending. If that fails, waits end at once until
  /// a later attempt succeeds.
  void forgetWriting() {
    if (descriptor.is_open()) descriptor.release();
    asio::error_code error;
    descriptor.assign(number, error);
    watchesWriting = static_cast<bool>(error);
  }

  asio::posix::stream_descriptor descriptor;
  const int number;
  /// After one wait for writing, Asio keeps watching for that. Each wait for reading would then wake the loop at once.
  bool watchesWriting = false;
};

/// Shared with pending reactor waits, which may complete after the watcher is destroyed.
struct Watcher::PendingWaits {
  WatchTarget* target;
  bool reading = false;
  bool writing = false;
};

Result<std::unique_ptr<Watcher>> Watcher::watch(AsioLoop& loop, int descriptor, WatchTarget& target) {
  try {
    // Construct the watcher before assigning the descriptor, so that an exception cannot close it.
    std::unique_ptr<Watcher> watcher(new Watcher(std::make_unique<State>(loop.context(), descriptor), target));
    asio::error_code error;
    watcher->state_->descriptor.assign(descriptor, error);
    if (error) return fail(ErrorCode::IoFailed, "cannot watch a descriptor: " + error.message());
    return watcher;
  } catch (const std::bad_alloc&) {  // the caller closes the descriptor
    return fail(ErrorCode::IoFailed);
  }
}

Watcher::Watcher(std::unique_ptr<State> state, WatchTarget& target)
    : state_(std::move(state)), waits_(std::make_shared<PendingWaits>(PendingWaits{&target})) {}

Watcher::~Watcher() {
  waits_->target = nullptr;
  state_->descriptor.release();
}

void Watcher::wantRead() {
  if (waits_->reading) return;
  if (state_->watchesWriting && !waits_->writing) state_->forgetWriting();
  waits_->reading = true;
  state_->descriptor.async_wait(asio::posix::stream_descriptor::wait_read, [waits = waits_](const asio::error_code&) {
    waits->reading = false;
    if (waits->target != nullptr) waits->target->onReadable();
  });
}

void Watcher::wantWrite() {
  if (waits_->writing) return;
  waits_->writing = true;
  state_->watchesWriting = true;
  state_->descriptor.async_wait(asio::posix::stream_descriptor::wait_write, [waits = waits_](const asio::error_code&) {
    waits->writing = false;
    if (waits->target != nullptr) waits->target->onWritable();
  });
}

}  // namespace klamm::net
