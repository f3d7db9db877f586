#pragma once
// The result of Consumer::read().

#include <klamm/detail/cxx23.h>

#include <klamm/consumer_records.h>
#include <klamm/detail/consumer_interceptors.h>
#include <klamm/detail/owned.h>
#include <klamm/detail/range_backend.h>
#include <klamm/exceptions.h>
#include <klamm/range_options.h>

#include <atomic>
#include <cstddef>
#include <iterator>
#include <memory>
#include <stop_token>
#include <utility>

namespace klamm {

/// The records of a topic between two times or offsets. A loop over it polls the consumer, and ends by itself:
///
///     for (const auto& record : consumer.read("orders", {.from = now - 2h, .to = now - 1h})) handle(record);
///
/// The range ends at each partition's high watermark, as the loop finds it when it begins, or at an earlier offset in
/// `to`. So it has all records that were acknowledged by then, and waits for no later ones. With read_committed, it
/// waits for the open transactions among them. Timestamps need not grow within a partition, so a time in `to` only
/// filters: the consumer still fetches up to the high watermark.
///
/// The loop ends only when the range is complete. Otherwise it throws:
/// - UnknownTopicOrPartitionException if the topic or the partition does not exist. It creates no topic.
/// - TimeoutException after RangeOptions::timeout without progress. The message gives the cause, such as a transaction.
/// - WakeupException after a stop request or Consumer::wakeup().
/// - The exceptions of Consumer::poll(). Seek past a record that cannot be deserialized, as you would there.
///
/// After a `break` or an exception, another loop over the same object continues with the next record, unless its stop
/// was requested. A record is valid until the loop moves on; copy it to keep it.
///
/// The first loop replaces the consumer's assignment. Until the range is complete, poll(), position() and a commit
/// without arguments throw IllegalStateException, so use commitSync(record). Then poll() continues with each
/// partition's first record past the range. To give up a range, call assign() or unsubscribe(), or loop over another
/// one.
///
/// Threading: the consumer's thread. Do not use it after the consumer is destroyed.
template <class K, class V>
class RecordRange {
  using Position = typename ConsumerRecords<K, V>::MutableIterator;

 public:
  /// An input iterator, which ends at std::default_sentinel. Threading: as its range, which must outlive it.
  class Iterator {
   public:
    using value_type = ConsumerRecord<K, V>;  // NOLINT(readability-identifier-naming)
    using difference_type = std::ptrdiff_t;   // NOLINT(readability-identifier-naming)

    decltype(auto) operator*() const { return *range_->at_; }
    Iterator& operator++() {
      range_->advance();
      return *this;
    }
    void operator++(int) { range_->advance(); }
    bool operator==(std::default_sentinel_t /*end*/) const noexcept { return range_->left_ == 0; }

   private:
    friend class RecordRange;
    explicit Iterator(RecordRange& range) noexcept : range_(&range) {}

    RecordRange* range_;
  };

  /// For internal use only. Call Consumer::read().
  RecordRange(std::unique_ptr<detail::RangeBackend> backend, detail::Deserializers<K, V> deserializers,
              std::shared_ptr<detail::ConsumerInterceptors<K, V>> interceptors, std::stop_token stop)
      : backend_(std::move(backend)),
        deserializers_(std::move(deserializers)),
        interceptors_(std::move(interceptors)),
        stop_(std::move(stop)),
        isWoken_(&backend_->wakeupFlag()) {}

  /// Blocks until there is a record or the range is complete, as does each step of the iterator.
  [[nodiscard]] Iterator begin() {
    advance();
    return Iterator(*this);
  }
  [[nodiscard]] std::default_sentinel_t end() const noexcept { return {}; }

 private:
  void advance() {
    if (left_ > 1) [[likely]] {
      // A slow loop would otherwise go through all records of a poll before it stops.
      if (isWoken_->load(std::memory_order_relaxed) || stop_.stop_requested()) [[unlikely]]
        throwIfError(backend_->takeInterruption(stop_));
      --left_;
      ++at_;
      return;
    }
    refill();
  }
  void refill();
  [[nodiscard]] ConsumerRecords<K, V> poll();

  detail::Owned<detail::RangeBackend> backend_;
  detail::Deserializers<K, V> deserializers_;
  std::shared_ptr<detail::ConsumerInterceptors<K, V>> interceptors_;
  std::stop_token stop_;
  const std::atomic<bool>* isWoken_;
  ConsumerRecords<K, V> records_;
  Position at_ = {};
  std::size_t left_ = 0;  ///< of records_, including the one at at_
};

// Implementation details follow.

template <class K, class V>
void RecordRange<K, V>::refill() {
  // The backend reuses the last result's memory only if nothing refers to it.
  left_ = 0;
  at_ = {};
  records_ = {};
  while (records_.empty() && !backend_->isComplete()) records_ = poll();
  at_ = records_.begin();
  left_ = records_.size();
}

template <class K, class V>
ConsumerRecords<K, V> RecordRange<K, V>::poll() {
  detail::SharedResult result;
  if constexpr (detail::PlainBytes<K> && detail::PlainBytes<V>) {
    if (!deserializers_.key && !deserializers_.value && !interceptors_) {
      throwIfError(backend_->poll(Millis::max(), result, {.stop = stop_}));
      return ConsumerRecords<K, V>(std::move(result));
    }
  }
  detail::TypedDecoder<K, V> decoder(deserializers_);
  const Status polled = backend_->poll(Millis::max(), result, {.decoder = &decoder, .stop = stop_});
  if (!polled && polled.error().code() == ErrorCode::SerializationFailed) decoder.rethrowFailure();
  throwIfError(polled);
  auto records = decoder.take(result ? result->fetched.count : 0);
  if (interceptors_ && !records.empty()) interceptors_->onConsume(*result.get(), records);
  return {std::move(result), std::move(records)};
}

}  // namespace klamm
