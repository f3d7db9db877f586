#pragma once
// Implements whenWritable().

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <thread>

#include "base/mutex.h"
#include "producer/application/buffer_watch.h"
#include "producer/application/loop_waits.h"
#include "producer/application/topic_lookup.h"

namespace klamm::producer {

/// What a refused record needs before it can be appended.
struct RefusedSend {
  std::string topic = {};
  std::int32_t partition = -1;
  std::size_t bytes = 0;  ///< 0 if it needs only metadata
  TimePoint refusedAt = {};
};

/// Remembers each thread's last refused send, and waits until it is worth repeating. Threading: any thread.
class RefusedSends {
 public:
  RefusedSends(RecordAccumulator& accumulator, client::Client& client, TopicLookup& topics, SenderDriver& sender,
               LoopWaits& waits, BufferWatch& bufferWatch, const Clock& clock);

  /// Replaces this thread's entry.
  void remember(RefusedSend refused) KLAMM_EXCLUDES(mutex_);
  /// Removes this thread's entry and returns it. Its topic is empty if there is none.
  [[nodiscard]] RefusedSend take() KLAMM_EXCLUDES(mutex_);
  /// Returns the topic's denial if it has arrived since this thread's last send for that topic was refused.
  [[nodiscard]] Error takeDenial(std::string_view topic);
  /// Waits for the topic's metadata, then for its queued records, and then for memory. Call it on the I/O thread.
  void whenSatisfied(const RefusedSend& refused, TimePoint deadline, const DoneCallback& then);

 private:
  void whenQueueIsEmpty(const Topic& topic, std::size_t bytes, TimePoint deadline, const DoneCallback& then);
  void whenMemoryIsReserved(std::size_t bytes, TimePoint deadline, const DoneCallback& then);
  void keepForRepeat(const std::shared_ptr<MemoryPool::Reservation>& granted);

  RecordAccumulator& accumulator_;
  const ProducerSettings& settings_;
  client::Client& client_;
  TopicLookup& topics_;
  SenderDriver& sender_;
  LoopWaits& waits_;
  BufferWatch& bufferWatch_;
  const Clock& clock_;
  std::uint64_t abandonedSends_ = 0;  ///< that were not repeated in time; I/O thread only
  Mutex mutex_;
  std::map<std::thread::id, RefusedSend> refused_ KLAMM_GUARDED_BY(mutex_);
};

}  // namespace klamm::producer
