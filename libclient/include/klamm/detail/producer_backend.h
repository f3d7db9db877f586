#pragma once
// The producer without templates or exceptions. Producer<K, V> and the C API build on it.

#include <klamm/bytes.h>
#include <klamm/config.h>
#include <klamm/detail/export.h>
#include <klamm/detail/inline_function.h>
#include <klamm/error.h>
#include <klamm/exceptions.h>
#include <klamm/headers.h>
#include <klamm/health.h>
#include <klamm/metadata.h>
#include <klamm/metrics.h>
#include <klamm/partitioner.h>
#include <klamm/record.h>
#include <klamm/result.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace klamm {

struct ConsumerGroupMetadata;  // see consumer.h

/// Called exactly once per record, with its metadata or an error. Move-only. A callable of up to 48 bytes with at most
/// pointer alignment is stored inline. Any other callable costs one allocation.
class SendCallback : public detail::InlineFunction<void(const RecordMetadata&, const Error&), 48> {
 public:
  SendCallback() noexcept = default;
  SendCallback(std::nullptr_t) noexcept {}  // NOLINT(google-explicit-constructor)
  template <class F>
    requires(!std::is_same_v<std::remove_cvref_t<F>, SendCallback> &&
             std::is_invocable_v<std::remove_cvref_t<F>&, const RecordMetadata&, const Error&>)
  SendCallback(F&& callable)  // NOLINT(google-explicit-constructor)
      : InlineFunction(small(std::forward<F>(callable))) {}

 private:
  /// Returns the callable itself if it fits inline, or a small wrapper that owns it.
  template <class F>
  [[nodiscard]] static decltype(auto) small(F&& callable) {
    using Given = std::remove_cvref_t<F>;
    if constexpr (sizeof(Given) <= kCapacity && alignof(Given) <= alignof(void*) &&
                  std::is_nothrow_move_constructible_v<Given>) {
      return std::forward<F>(callable);
    } else {
      return [held = std::make_unique<Given>(std::forward<F>(callable))](const RecordMetadata& sent,
                                                                         const Error& error) { (*held)(sent, error); };
    }
  }  // NOLINT(clang-analyzer-cplusplus.NewDeleteLeaks): the wrapper owns it
};

namespace detail {

class SendState;  // shared by a SendFuture and its record
class Interruptible;

/// A record with a serialized key and value. Threading: value type.
struct BytesRecord {
  std::string_view topic = {};
  std::optional<std::int32_t> partition = {};
  std::optional<std::int64_t> timestamp = {};
  std::optional<BytesView> key = {};
  std::optional<BytesView> value = {};
  std::span<const Header> headers = {};
  SendState* future = nullptr;  ///< set for sendForFuture(), and valid only during that call
  /// ProducerBackend::transactionNumber() at the start of the send, if the application's code has run since. The record
  /// is refused if that number has changed.
  std::optional<unsigned> transaction = {};
  const Interruptible* caller = nullptr;  ///< may end the waits of a blocking send
};

/// See Producer for the methods. A wait fails with Wakeup once its `caller` is interrupted. Threading: thread-safe.
class KLAMM_EXPORT ProducerBackend {
 public:
  virtual ~ProducerBackend() = default;
  /// Queues a record. If the call is invalid (closed producer, negative partition), returns an error and never calls
  /// the callback. Otherwise calls the callback exactly once, even if the record fails immediately.
  [[nodiscard]] virtual Status send(const BytesRecord& record, SendCallback&& callback) = 0;
  /// Like send(), and tells the record's future which batch to wait for and where to log.
  [[nodiscard]] virtual Status sendForFuture(const BytesRecord& record, SendCallback&& callback) = 0;
  [[nodiscard]] virtual Status flush(Millis timeout, const Interruptible* caller = nullptr) = 0;
  [[nodiscard]] virtual Status initTransactions(const Interruptible* caller = nullptr) = 0;
  [[nodiscard]] virtual Status beginTransaction() = 0;
  [[nodiscard]] virtual Status sendOffsetsToTransaction(const OffsetMap& offsets, const ConsumerGroupMetadata& group,
                                                        const Interruptible* caller = nullptr) = 0;
  [[nodiscard]] virtual Status commitTransaction(const Interruptible* caller = nullptr) = 0;
  [[nodiscard]] virtual Status abortTransaction(const Interruptible* caller = nullptr) = 0;
  [[nodiscard]] virtual Status close(Millis timeout) = 0;
  [[nodiscard]] virtual Result<std::vector<PartitionInfo>> partitionsFor(std::string_view topic,
                                                                         const Interruptible* caller = nullptr) = 0;
  [[nodiscard]] virtual Metrics metrics() const = 0;
  [[nodiscard]] virtual Health health() const = 0;

  // For event loops. If one of these returns an error, its callback never runs.
  [[nodiscard]] virtual Status trySend(const BytesRecord& record, SendCallback&& callback) = 0;
  /// Fails with WouldBlock until the topic's metadata has arrived. As after trySend(), whenWritable() waits for that.
  [[nodiscard]] virtual Result<std::int32_t> tryPartitionCount(std::string_view topic) = 0;
  [[nodiscard]] virtual Status whenWritable(DoneCallback callback) = 0;
  [[nodiscard]] virtual Status sendOrQueue(const BytesRecord& record, SendCallback&& callback) = 0;
  /// For asyncSend(). Like sendOrQueue(), but a record that does not fit keeps its place in its topic's queue and waits
  /// for room. Until then its bytes belong to the operation, and do not count towards buffer.memory.
  [[nodiscard]] virtual Status sendWhenRoom(const BytesRecord& record, SendCallback&& callback) = 0;
  [[nodiscard]] virtual Status flushAsync(Millis timeout, DoneCallback callback) = 0;
  [[nodiscard]] virtual Status initTransactionsAsync(DoneCallback callback) = 0;
  [[nodiscard]] virtual Status sendOffsetsToTransactionAsync(const OffsetMap& offsets,
                                                             const ConsumerGroupMetadata& group,
                                                             DoneCallback callback) = 0;
  [[nodiscard]] virtual Status commitTransactionAsync(DoneCallback callback) = 0;
  [[nodiscard]] virtual Status abortTransactionAsync(DoneCallback callback) = 0;
  [[nodiscard]] virtual Status closeAsync(Millis timeout, DoneCallback callback) = 0;

  /// Returns a number that changes whenever a transaction begins or ends.
  [[nodiscard]] virtual unsigned transactionNumber() const noexcept = 0;
};

/// What a send does with a record that has to wait for metadata or memory.
enum class SendMode : std::uint8_t {
  Block,        ///< send()
  Refuse,       ///< trySend()
  Queue,        ///< sendOrQueue()
  WaitForRoom,  ///< asyncSend()
};

[[nodiscard]] [[gnu::always_inline]] inline Status sendAs(SendMode mode, ProducerBackend& backend,
                                                          const BytesRecord& record, SendCallback&& callback) {
  if (mode == SendMode::Block) return backend.send(record, std::move(callback));
  if (mode == SendMode::Refuse) return backend.trySend(record, std::move(callback));
  if (mode == SendMode::Queue) return backend.sendOrQueue(record, std::move(callback));
  return backend.sendWhenRoom(record, std::move(callback));
}

/// The private part of a Producer that asyncSend() needs.
struct SendAccess {
  template <class TypedProducer>
  static void sendWhenRoom(TypedProducer& producer, const typename TypedProducer::Record& record,
                           SendCallback callback) {
    throwIfError(producer.submit(SendMode::WaitForRoom, record, std::move(callback)));
  }
};

/// Validates the configuration and starts the I/O thread.
[[nodiscard]] KLAMM_EXPORT Result<std::unique_ptr<ProducerBackend>> makeProducerBackend(
    const Config& config, std::shared_ptr<Partitioner> partitioner);

}  // namespace detail
}  // namespace klamm
