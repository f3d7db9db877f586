#pragma once
// Reads from Kafka and writes to Kafka exactly once.

#include <klamm/detail/cxx23.h>

#include <klamm/callback.h>
#include <klamm/consumer.h>
#include <klamm/detail/cancellation.h>
#include <klamm/producer.h>

#include <algorithm>
#include <chrono>
#include <concepts>
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <optional>
#include <span>
#include <stop_token>
#include <type_traits>
#include <utility>

namespace klamm {

/// The optional settings of consumeTransformProduce(). Its callbacks run on the calling thread. Threading: value type.
struct TransformOptions {
  /// Ends the loop after the current transaction.
  std::stop_token stop = {};
  /// How often to try a failing transaction, a call that times out or an unavailable schema registry before throwing.
  /// Transactions that fail because of a rebalance count only after they have failed for max.poll.interval.ms.
  int maxAttempts = 10;
  /// The pause after the first failure. It grows by the same amount with each further one.
  Millis retryBackoff = Millis(200);
  /// Handles a record that cannot be deserialized, inside a transaction that also moves the group past the record.
  /// Forward the record to a dead-letter topic, or do nothing to skip it. If this is not set, the loop throws.
  Callback<void(const RecordDeserializationException&)> onBadRecord = {};
  /// Runs after each commit that has moved past some input, with the number of records that it covered.
  Callback<void(std::size_t)> onCommit = {};
  /// Runs after a failed transaction was aborted.
  Callback<void(const Error&)> onAbort = {};
  /// How long the loop still waits for the brokers after a stop request or a wakeup. It then throws TimeoutException.
  Millis drainTimeout = std::chrono::seconds(10);
};

/// Runs a consume-transform-produce loop. For each poll it begins a transaction, calls `transform` with each record,
/// adds the consumer's offsets and commits. If the transaction fails, it aborts, rewinds the consumer and tries again.
/// `transform` may therefore see a record more than once, but what it sends is committed exactly once.
///
///     producer.initTransactions();
///     consumer.subscribe({"orders"});
///     klamm::consumeTransformProduce(consumer, producer, [&](const auto& record) {
///       producer.send({.topic = "invoices", .value = invoiceFor(*record.value), .headers = record.headers}, nullptr);
///     });
///
/// When a reset chooses a partition's position, as auto.offset.reset does for a new group, the loop commits that offset
/// in a transaction of its own before it reads the partition. No transaction begins while the member rejoins its group.
///
/// Throws ConfigException unless the consumer has enable.auto.commit=false, or if it has
/// isolation.level=read_uncommitted.
///
/// Blocks until `options.stop` is requested or Consumer::wakeup() is called. If `transform` throws, the loop aborts,
/// rewinds and rethrows, and you may call it again. After any KafkaException other than
/// RecordDeserializationException, close both clients. The next run resumes after the last committed transaction.
/// A WakeupException from `transform` also aborts and rewinds, but the loop then returns. Its sends can wait for
/// metadata or memory. Neither wakeup() nor `options.stop` ends that wait, so pass the stop token to them too.
template <class InKey, class InValue, class OutKey, class OutValue,
          std::invocable<const ConsumerRecord<InKey, InValue>&> Transform>
void consumeTransformProduce(Consumer<InKey, InValue>& consumer, Producer<OutKey, OutValue>& producer,
                             Transform transform, const TransformOptions& options = {});

// Implementation details follow.

namespace detail {

/// No transaction is open during poll(), where partitions change hands. The loop therefore needs no rebalance listener.
/// It is the caller of the producer's waits, and is interrupted once a stop has lasted drainTimeout.
/// Threading: one thread.
class TransformLoop final : private Interruptible {
 public:
  template <class Consumer>
  TransformLoop(Consumer& consumer, const TransformOptions& options) : backend_(*consumer.backend_), options_(options) {
    if (!backend_.suitsTransactions()) {
      throwError({ErrorCode::InvalidClientConfig,
                  "consumeTransformProduce() needs enable.auto.commit=false and isolation.level=read_committed"});
    }
    if (options.retryBackoff < Millis(0)) throwError({ErrorCode::IllegalArgument, "retryBackoff must not be negative"});
    throwIfError(backend_.holdForTransactions(/*holds=*/true));
  }
  ~TransformLoop() { static_cast<void>(backend_.holdForTransactions(/*holds=*/false)); }
  TransformLoop(const TransformLoop&) = delete;
  TransformLoop& operator=(const TransformLoop&) = delete;

  template <class Consumer, class Producer, class Transform>
  void run(Consumer& consumer, Producer& producer, Transform& transform) {
    try {
      while (!options_.stop.stop_requested()) {
        cancellationPoint();
        const CancellationGuard noCancel;
        step(consumer, producer, transform);
      }
    } catch (const WakeupException&) {  // from the poll, or from a call that `transform` has made
      const CancellationGuard noCancel;
      noteStop();
      commitResets(consumer, producer, {});
    }
  }

 private:
  using Clock = std::chrono::steady_clock;
  /// A reset that could not be committed is tried again after a poll.
  static constexpr Millis kPollTimeout{100};

  template <class Consumer, class Producer, class Transform>
  void step(Consumer& consumer, Producer& producer, Transform& transform) {
    decltype(consumer.poll(options_.stop)) records;
    try {
      records = consumer.poll(kPollTimeout, options_.stop);
    } catch (const RecordDeserializationException& bad) {
      commitResets(consumer, producer, {});
      if (!options_.onBadRecord) throw;
      passBadRecord(consumer, producer, bad);
      return;
    } catch (const RegistryUnavailableException&) {
      ++failures_;
      if (failures_ >= options_.maxAttempts) throw;
      backOff();
    }
    process(consumer, producer, std::as_const(records), transform);
  }

  template <class Consumer, class Producer, class Records, class Transform>
  void process(Consumer& consumer, Producer& producer, const Records& records, Transform& transform) {
    const auto work = [&] {
      for (const auto& record : records) transform(record);
    };
    const auto rewind = [&] {
      const auto assigned = consumer.assignment();  // `transform` may have changed it
      for (const PartitionRun& progress : records.runs()) {
        const bool isAssigned = std::find(assigned.begin(), assigned.end(), *progress.partition) != assigned.end();
        if (isAssigned && progress.next.offset > progress.from) consumer.seek(*progress.partition, progress.from);
      }
    };
    try {
      commitResets(consumer, producer, records.runs());  // first, because `transform` may throw
    } catch (...) {
      rewind();
      throw;
    }
    if (records.runs().empty()) return;
    const bool isCommitted = transact(consumer, producer, [&] { return records.nextOffsets(); }, work, rewind);
    if (isCommitted && options_.onCommit) options_.onCommit(records.count());
  }

  /// Leaves out partitions with `polled` records. Those were read before the reset, so their offsets must come first.
  template <class Consumer, class Producer>
  void commitResets(Consumer& consumer, Producer& producer, std::span<const PartitionRun> polled) {
    OffsetMap resets = backend_.heldResets().value_or(OffsetMap());  // the next poll reports an error
    for (const PartitionRun& progress : polled) resets.erase(*progress.partition);
    if (resets.empty()) return;
    const bool isCommitted = transact(consumer, producer, [&] { return resets; }, /*work=*/[] {}, /*rewind=*/[] {});
    if (isCommitted) throwIfError(backend_.releaseResets(resets));
  }

  template <class Consumer, class Producer>
  void passBadRecord(Consumer& consumer, Producer& producer, const RecordDeserializationException& bad) {
    const OffsetAndMetadata next{bad.offset() + 1, bad.record().leaderEpoch};
    const auto offsets = [&] { return OffsetMap{{bad.topicPartition(), next}}; };
    if (!transact(consumer, producer, offsets, [&] { options_.onBadRecord(bad); }, [] {})) return;
    consumer.seek(bad.topicPartition(), next);
    if (options_.onCommit) options_.onCommit(1);
  }

  /// Runs `work` in a transaction that also commits `offsets()`. Returns false if it was aborted and can be retried.
  template <class Consumer, class Producer, class Offsets, class Work, class Rewind>
  bool transact(Consumer& consumer, Producer& producer, Offsets offsets, Work work, Rewind rewind) {
    const auto abort = [&] { repeatOnTimeout([&] { return producer.backend_->abortTransaction(this); }); };
    const Clock::time_point begun = Clock::now();
    bool isOpen = false;
    try {
      producer.beginTransaction();
      isOpen = true;
      work();
      repeatOnTimeout(
          [&] { return producer.backend_->sendOffsetsToTransaction(offsets(), consumer.groupMetadata(), this); });
      isOpen = false;  // a commit that times out may still succeed, so it must not be aborted
      repeatOnTimeout([&] { return producer.backend_->commitTransaction(this); });
      failures_ = 0;
      refusedSince_.reset();
      return true;
    } catch (const KafkaException& thrown) {
      rewind();
      const Error& error = thrown.error();
      if (error.code() == ErrorCode::Wakeup) noteStop();
      if (error.abortable() || (isOpen && !error.fatal())) abort();
      if (!error.abortable() && error.code() != ErrorCode::RegistryUnavailable) throw;
      if (options_.onAbort) options_.onAbort(error);
      if (!mayBeRebalance(error, begun)) {
        ++failures_;
        if (failures_ >= options_.maxAttempts) throw;
      }
    } catch (...) {
      rewind();
      if (isOpen) abort();
      throw;
    }
    backOff();
    return false;
  }

  /// Returns true if the group has refused the offsets, but not for longer than a rebalance may take. A transaction
  /// that takes so long has itself caused the member's eviction.
  [[nodiscard]] bool mayBeRebalance(const Error& error, Clock::time_point begun) {
    if (error.code() != ErrorCode::CommitFailed) return false;
    if (!refusedSince_) refusedSince_ = begun;
    return Clock::now() - *refusedSince_ < backend_.maxPollInterval();
  }

  template <class Call>
  void repeatOnTimeout(Call call) const {
    for (int attempt = 1;; ++attempt) {
      const Status status = call();
      if (status) return;
      // A WakeupException would end the loop as if the transaction had ended too.
      if (status.error().code() == ErrorCode::Wakeup)
        throwError({ErrorCode::RequestTimedOut, "the last transaction did not end within drainTimeout after the stop"});
      const bool mayRepeat = attempt < options_.maxAttempts && !options_.stop.stop_requested();
      if (status.error().code() != ErrorCode::RequestTimedOut || !mayRepeat) throwError(status.error());
    }
  }

  void noteStop() const noexcept {
    if (!stoppedAt_) stoppedAt_ = Clock::now();
  }

  [[nodiscard]] bool isInterrupted() const noexcept override {
    if (options_.stop.stop_requested() || backend_.hasWakeup()) noteStop();
    return stoppedAt_ && std::chrono::duration_cast<Millis>(Clock::now() - *stoppedAt_) >= options_.drainTimeout;
  }

  void backOff() const {
    constexpr Millis kForever = std::chrono::years(50);  // more could overflow
    const int factor = std::max(failures_, 1);
    const Millis pause = std::min(options_.retryBackoff, kForever / factor) * factor;
    if (pause == Millis(0)) return;
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any().wait_for(lock, options_.stop, pause, [] { return false; });
  }

  ConsumerBackend& backend_;
  const TransformOptions& options_;
  int failures_ = 0;  ///< transactions that have failed in a row
  std::optional<Clock::time_point> refusedSince_;
  mutable std::optional<Clock::time_point> stoppedAt_;  ///< when the loop first saw a stop request or a wakeup
};

}  // namespace detail

template <class InKey, class InValue, class OutKey, class OutValue,
          std::invocable<const ConsumerRecord<InKey, InValue>&> Transform>
void consumeTransformProduce(Consumer<InKey, InValue>& consumer, Producer<OutKey, OutValue>& producer,
                             Transform transform, const TransformOptions& options) {
  static_assert(std::is_void_v<std::invoke_result_t<Transform&, const ConsumerRecord<InKey, InValue>&>>,
                "the function must send its output with the producer, and return nothing");
  detail::TransformLoop(consumer, options).run(consumer, producer, transform);
}

}  // namespace klamm
