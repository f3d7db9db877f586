#pragma once
// Warns if records wait long for buffer.memory.

#include <chrono>
#include <new>

#include "base/health_board.h"
#include "client/logging/stall_log.h"
#include "producer/accumulator/memory_pool.h"
#include "producer/application/alarm.h"

namespace klamm::producer {

/// Looks at the pool once a second while a record waits. Short waits are the normal backpressure of a fast producer.
/// Threading: any thread may call start(). Stop the loop before destroying the watch.
class BufferWatch {
 public:
  BufferWatch(net::Loop& loop, const MemoryPool& pool, const Log& log)
      : loop_(loop),
        pool_(pool),
        isEnabled_(watchesStalls(log)),
        stalls_(log, {.activity = "accept", .advice = "send() fails after max.block.ms", .memory = 2 * kInterval}),
        alarm_(loop, [this] { check(); }) {}

  /// Call this when a record begins to wait.
  void start() noexcept {
    try {
      if (isEnabled_) alarm_.ringAt(loop_.now() + kInterval);
    } catch (const std::bad_alloc&) {  // the record must still wait for its memory
    }
  }

 private:
  static constexpr Duration kInterval = std::chrono::seconds(1);

  void check() {
    const client::StallLog::Subject subject("records");
    const TimePoint now = loop_.now();
    const auto since = pool_.waitingSince();
    if (since) start();
    if (!since || now - *since < kInterval / 2) {
      stalls_.succeed(subject, now);
      return;
    }
    stalls_.fail(subject, {ErrorCode::None, "buffer.memory is full, because the brokers do not keep up"}, now,
                 {.since = since});
  }

  net::Loop& loop_;
  const MemoryPool& pool_;
  const bool isEnabled_;
  client::StallLog stalls_;
  Alarm alarm_;
};

}  // namespace klamm::producer
