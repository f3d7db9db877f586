#pragma once
// Closes a producer that one of its own callbacks has destroyed.

#include <functional>

#include "base/clock.h"

namespace klamm::producer {

/// Runs `close` on a temporary thread, and makes exit() wait for it until `deadline`. Call it on the producer's I/O
/// thread. Throws std::system_error or std::bad_alloc if it cannot start the thread.
void closeInBackground(std::function<void()> close, TimePoint deadline);

}  // namespace klamm::producer
