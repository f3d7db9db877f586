#pragma once
// Passes records through a producer's interceptors.

#include <klamm/callback.h>
#include <klamm/detail/cancellation.h>
#include <klamm/detail/export.h>
#include <klamm/detail/interceptor_chain.h>
#include <klamm/detail/producer_backend.h>
#include <klamm/interceptor.h>

#include <atomic>
#include <forward_list>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

namespace klamm::detail {

/// Logs the failure of a record that has no callback, unless `logged` is set. Then sets `logged`.
KLAMM_EXPORT void logUnobservedFailure(const Config& config, std::string_view topic, const Error& error,
                                       std::atomic<bool>& logged) noexcept;

/// Runs a producer's interceptors. Threading: thread-safe.
template <class K, class V>
class ProducerInterceptors {
 public:
  using Interceptor = ProducerInterceptor<K, V>;
  using Record = ProducerRecord<K, V>;

  ProducerInterceptors(std::vector<std::shared_ptr<Interceptor>> interceptors, const Config& config);

  /// Passes the record through onSend(), then calls enqueue(record, headers, callback), which may add headers. Reports
  /// the result to onAcknowledgement() exactly once, also if `enqueue` throws or returns an error. Returns that error.
  template <class Enqueue>
  Status send(const Record& original, SendCallback callback, Enqueue enqueue) const;

  /// Closes the interceptors as soon as no record is pending.
  void close() noexcept;

 private:
  /// Shared by the producer and its pending records, because a producer that is closed inside a callback still delivers
  /// them. The last owner closes the interceptors.
  struct Chain : InterceptorChain<Interceptor> {
    using InterceptorChain<Interceptor>::InterceptorChain;
    ~Chain() { this->close(); }

    mutable std::atomic<bool> loggedUnobserved = false;
  };

  /// A pending record.
  struct Delivery {
    void acknowledge(const RecordMetadata& sent, const Error& error) noexcept;

    std::shared_ptr<const Chain> chain;
    SendCallback callback;
    HeaderList headers;
    std::vector<Callback<void(const RecordMetadata&, const Error&)>> whenAcknowledged;
  };

  std::shared_ptr<const Chain> owner_;
  const std::weak_ptr<const Chain> chain_;
  std::atomic<bool> closed_ = false;
};

// Implementation details follow.

template <class K, class V>
ProducerInterceptors<K, V>::ProducerInterceptors(std::vector<std::shared_ptr<Interceptor>> interceptors,
                                                 const Config& config)
    : owner_(std::make_shared<const Chain>(std::move(interceptors), config)), chain_(owner_) {}

template <class K, class V>
template <class Enqueue>
Status ProducerInterceptors<K, V>::send(const Record& original, SendCallback callback, Enqueue enqueue) const {
  const CancellationGuard noCancel;
  const std::shared_ptr<const Chain> chain = chain_.lock();
  if (!chain) {  // the closed producer rejects it
    HeaderList none;
    return enqueue(original, none, std::move(callback));
  }
  const auto delivery = std::make_shared<Delivery>();
  delivery->chain = chain;
  delivery->callback = std::move(callback);

  RecordStorage storage;
  std::forward_list<Record> versions;  // each may point into the previous ones
  const Record* record = &original;
  chain->forEach("onSend", [&](Interceptor& interceptor) {
    if (auto changed = interceptor.onSend(*record, storage)) record = &versions.emplace_front(std::move(*changed));
  });
  delivery->whenAcknowledged = std::move(storage.callbacks_);
  const auto reportRefusal = [&](const Error& error) {
    delivery->acknowledge({.topic = std::string_view(record->topic), .partition = record->partition.value_or(-1)},
                          error);
  };
  try {
    delivery->headers = record->headers;
    Status queued = enqueue(*record, delivery->headers, [delivery](const RecordMetadata& sent, const Error& error) {
      if (error && !delivery->callback)
        logUnobservedFailure(delivery->chain->logging(), sent.topic, error, delivery->chain->loggedUnobserved);
      delivery->acknowledge(sent, error);
      if (delivery->callback) delivery->callback(sent, error);
    });
    if (!queued) reportRefusal(queued.error());
    return queued;
  } catch (...) {
    reportRefusal(currentExceptionAsError());
    throw;
  }
}

template <class K, class V>
void ProducerInterceptors<K, V>::close() noexcept {
  if (!closed_.exchange(true)) owner_.reset();
}

template <class K, class V>
void ProducerInterceptors<K, V>::Delivery::acknowledge(const RecordMetadata& sent, const Error& error) noexcept {
  if (!chain) return;  // the callback already ran inside send() and threw
  for (const auto& listener : std::exchange(whenAcknowledged, {})) {
    try {
      listener(sent, error);
    } catch (...) {
      logInterceptorException(chain->logging(), "whenAcknowledged");
    }
  }
  chain->forEach("onAcknowledgement",
                 [&](Interceptor& interceptor) { interceptor.onAcknowledgement(sent, error, headers); });
  chain.reset();
}

}  // namespace klamm::detail
