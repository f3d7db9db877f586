#pragma once
// Interceptors observe or change every record of a client, e.g. for tracing or auditing.
//
//     send() -> onSend -> serializers -> partitioner -> batch -> broker -> onAcknowledgement -> callback
//     broker -> deserializers -> onConsume -> poll() returns ... commit -> onCommit -> callback
//
// A client calls its interceptors in list order, and each one receives the output of the previous one. If an
// interceptor throws, the client logs a warning and continues as if it had changed nothing.

#include <klamm/detail/cxx23.h>

#include <klamm/callback.h>
#include <klamm/detail/export.h>
#include <klamm/error.h>
#include <klamm/headers.h>
#include <klamm/record.h>

#include <forward_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace klamm {

template <class K, class V>
struct ConsumerRecord;

namespace detail {
template <class K, class V>
class ProducerInterceptors;
}  // namespace detail

/// Owns the text that an interceptor puts into a record's views, which must not point to its local variables.
/// Threading: use it only during the call that receives it.
class RecordStorage {
 public:
  /// Stores `data` and returns a view that is valid as long as the record.
  [[nodiscard]] std::string_view keep(std::string data) { return kept_.emplace_front(std::move(data)); }

  /// Calls `callback` with this record's result, before onAcknowledgement() and on the same thread. Use it in onSend()
  /// for state that must travel with the record, such as a span. A consumer never calls it.
  void whenAcknowledged(Callback<void(const RecordMetadata&, const Error&)> callback) {
    callbacks_.push_back(std::move(callback));
  }

 private:
  template <class K, class V>
  friend class detail::ProducerInterceptors;

  std::forward_list<std::string> kept_;
  std::vector<Callback<void(const RecordMetadata&, const Error&)>> callbacks_;
};

/// Observes or changes the records that a producer sends. Pass it in ProducerOptions::interceptors.
/// Follows org.apache.kafka.clients.producer.ProducerInterceptor.
///
/// Threading: called concurrently from the sending threads and the I/O thread. Must not block or call the producer.
template <class K, class V>
class KLAMM_EXPORT ProducerInterceptor {
 public:
  using Record = ProducerRecord<K, V>;

  virtual ~ProducerInterceptor() = default;

  /// Returns the record to send instead, or std::nullopt to leave it unchanged. Runs inside send(), before the
  /// serializers and the partitioner.
  virtual std::optional<Record> onSend(const Record&, RecordStorage&) { return std::nullopt; }

  /// Receives a record's result and headers. Runs once for each onSend(), before the record's callback.
  ///
  /// If the record cannot be queued, runs inside send(), even if send() then throws. An exception from a serializer or
  /// partitioner is reported as IllegalArgument, unless it is a KafkaException.
  virtual void onAcknowledgement(const RecordMetadata&, const Error&, std::span<const Header>) {}

  /// Runs once when the producer is closed or destroyed, after the last onAcknowledgement().
  virtual void close() {}
};

/// Observes or changes the records that a consumer returns. Pass it in ConsumerOptions::interceptors.
/// Follows org.apache.kafka.clients.consumer.ConsumerInterceptor.
///
/// Threading: runs inside your calls to the consumer, and must not call it.
template <class K, class V>
class KLAMM_EXPORT ConsumerInterceptor {
 public:
  using Record = ConsumerRecord<K, V>;
  using Records = std::vector<Record>;

  virtual ~ConsumerInterceptor() = default;

  /// Returns the records to deliver instead, or std::nullopt to leave them unchanged. Runs inside each poll() that has
  /// records. Dropped records count as consumed: the position and nextOffsets() move past them.
  virtual std::optional<Records> onConsume(const Records&, RecordStorage&) { return std::nullopt; }

  /// Receives the offsets of each successful commit, including automatic ones. Runs before the commit's callback.
  /// Offsets that a producer commits in a transaction are not reported.
  virtual void onCommit(const OffsetMap&) {}

  /// Runs once when the consumer is closed or destroyed, after the last onCommit().
  virtual void close() {}
};

}  // namespace klamm
