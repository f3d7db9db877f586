#pragma once
// OpenTelemetry spans for sending and processing records. It needs only the headers of OpenTelemetry's C++ API, and no
// other header needs them.
//
//     klamm::Producer<K, V> producer(config, {.interceptors = {klamm::otel::sendSpans<K, V>()}});
//     for (const auto& record : consumer.poll(1s)) {
//       const auto scope = klamm::otel::process(record);
//       handle(record);
//     }
//     parallel.run({"orders"}, klamm::otel::traced(handler));
//
// The trace context travels in the record's headers. A null or malformed header is ignored. Spans never contain a
// record's key, value or headers. A failed span therefore has the error's type, but not its message.

#include <klamm/detail/cxx23.h>

#include <klamm/attempt.h>
#include <klamm/consumer_record.h>
#include <klamm/detail/otel_spans.h>
#include <klamm/interceptor.h>

#include <exception>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

namespace klamm::otel {

/// Threading: value type.
struct Options {
  /// By default, the global provider at the time of each span.
  opentelemetry::nostd::shared_ptr<opentelemetry::trace::TracerProvider> provider = {};
  /// By default, the global propagator, or W3C Trace Context if you have set none.
  opentelemetry::nostd::shared_ptr<opentelemetry::context::propagation::TextMapPropagator> propagator = {};
  /// The consumer group to name in process spans. A record does not know its group.
  std::string group = {};
};

/// Returns an interceptor that creates a span "send TOPIC" for each record, and writes its context into the headers.
/// List it after interceptors that change the topic. It copies the key and the value, so K and V must be copyable.
///
/// The parent is the span that is active in send(). Without one, it is the context in the record's headers, if any.
/// The span ends with the record's result, on the I/O thread. Use a span processor that does not block.
template <class K, class V>
[[nodiscard]] std::shared_ptr<ProducerInterceptor<K, V>> sendSpans(Options options = {});

/// Keeps a span "process TOPIC" active on this thread, and ends it when it is destroyed. The span fails if an exception
/// leaves the scope. Threading: one thread. Do not keep it across a co_await.
class ProcessScope {
 public:
  template <class K, class V>
  ProcessScope(const ConsumerRecord<K, V>& record, const Options& options);
  ProcessScope(const ProcessScope&) = delete;
  ProcessScope& operator=(const ProcessScope&) = delete;
  ~ProcessScope();

  /// Returns the span, e.g. to add attributes.
  [[nodiscard]] opentelemetry::trace::Span& span() const noexcept { return span_.get(); }

 private:
  detail::RecordSpan span_;
  detail::ContextToken active_;
  int exceptions_ = std::uncaught_exceptions();
};

/// Starts the span for processing a record. Its parent is the context in the record's headers, or else the active span.
template <class K, class V>
[[nodiscard]] ProcessScope process(const ConsumerRecord<K, V>& record, const Options& options = {}) {
  return {record, options};
}

/// Wraps the handler of a ParallelConsumer. Each attempt gets a process span, which is active on the worker.
/// The span fails if the attempt does. After Attempt::defer(), it stays open until the attempt ends.
/// In a handler of batches, call process() for each record instead.
template <class Handler>
[[nodiscard]] auto traced(Handler handler, Options options = {});

// Implementation details follow.

template <class K, class V>
std::shared_ptr<ProducerInterceptor<K, V>> sendSpans(Options options) {
  static_assert(std::is_copy_constructible_v<ProducerRecord<K, V>>, "sendSpans() needs copyable key and value types");
  return std::make_shared<detail::SendSpans<K, V>>(
      detail::Tracing{std::move(options.provider), std::move(options.propagator)});
}

template <class K, class V>
ProcessScope::ProcessScope(const ConsumerRecord<K, V>& record, const Options& options)
    : span_(detail::startProcessSpan({options.provider, options.propagator}, record, options.group)),
      active_(span_.activate()) {}

inline ProcessScope::~ProcessScope() {
  if (std::uncaught_exceptions() > exceptions_) span_.fail("exception");
  span_.get().End();
}

template <class Handler>
auto traced(Handler handler, Options options) {
  return [handler = std::move(handler), options = std::move(options)](const auto& record, Attempt& original) {
    detail::TracedAttempt attempt(
        original, detail::startProcessSpan({options.provider, options.propagator}, record, options.group));
    try {
      if constexpr (std::is_invocable_v<const Handler&, decltype(record), Attempt&>)
        return handler(record, static_cast<Attempt&>(attempt));
      else
        return handler(record);
    } catch (...) {
      attempt.noteException();
      throw;
    }
  };
}

}  // namespace klamm::otel
