#pragma once
// The implementation of <klamm/opentelemetry.h>.

#include <klamm/attempt.h>
#include <klamm/consumer_record.h>
#include <klamm/interceptor.h>
#include <opentelemetry/context/propagation/global_propagator.h>
#include <opentelemetry/context/runtime_context.h>
#include <opentelemetry/trace/context.h>
#include <opentelemetry/trace/propagation/http_trace_context.h>
#include <opentelemetry/trace/provider.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace klamm::detail {

/// OpenTelemetry's conventions for messaging are not stable yet. The Python package has the same table, in otel.py.
namespace span_attribute {
inline constexpr const char* kSystem = "messaging.system";
inline constexpr const char* kOperationName = "messaging.operation.name";
inline constexpr const char* kOperationType = "messaging.operation.type";
inline constexpr const char* kTopic = "messaging.destination.name";
inline constexpr const char* kPartition = "messaging.destination.partition.id";
inline constexpr const char* kOffset = "messaging.kafka.offset";
inline constexpr const char* kGroup = "messaging.consumer.group.name";
inline constexpr const char* kErrorType = "error.type";
inline constexpr const char* kAttempt = "klamm.attempt";
}  // namespace span_attribute

using OtelText = opentelemetry::nostd::string_view;
using OtelContext = opentelemetry::context::Context;
using ContextToken = opentelemetry::nostd::unique_ptr<opentelemetry::context::Token>;
using Propagator = opentelemetry::context::propagation::TextMapPropagator;

[[nodiscard]] inline OtelText otelText(std::string_view text) noexcept { return {text.data(), text.size()}; }

/// Lets a propagator read a record's headers, and collects the headers that it writes. Threading: one thread.
template <class Headers>
class HeaderCarrier final : public opentelemetry::context::propagation::TextMapCarrier {
 public:
  explicit HeaderCarrier(const Headers& headers) noexcept : headers_(headers) {}

  OtelText Get(OtelText key) const noexcept override {
    constexpr std::size_t kMaxSize = 8192;  // W3C's limit for baggage, the longest of its headers
    std::optional<BytesView> last;
    for (const Header& header : headers_) {
      if (otelText(header.key) == key) last = header.value;
    }
    return last && last->size() <= kMaxSize ? otelText(asText(*last)) : "";
  }

  bool Keys(opentelemetry::nostd::function_ref<bool(OtelText)> callback) const noexcept override {
    for (const Header& header : headers_) {
      if (!callback(otelText(header.key))) return false;
    }
    return true;
  }

  void Set(OtelText key, OtelText value) noexcept override {
    try {
      written_.emplace_back(std::string(key.data(), key.size()), std::string(value.data(), value.size()));
    } catch (const std::exception&) {
      written_.clear();  // without memory, the record goes without a context
    }
  }

  /// Returns the record's headers, with those that were written in place of their earlier values.
  [[nodiscard]] HeaderList merged() const {
    std::vector<Header> all;
    all.reserve(headers_.size() + written_.size());
    for (const Header& header : headers_) {
      if (!isReplaced(header.key)) all.push_back(header);
    }
    for (const auto& [key, value] : written_) all.push_back({key, asBytes(value)});
    return HeaderList(std::move(all));
  }

 private:
  [[nodiscard]] bool isReplaced(std::string_view old) const noexcept {
    for (const auto& header : written_) {
      // A tracestate belongs to its traceparent, and an empty one is not written.
      if (old == header.first || (old == "tracestate" && header.first == "traceparent")) return true;
    }
    return false;
  }

  const Headers& headers_;
  std::vector<std::pair<std::string, std::string>> written_;
};

/// The application's provider and propagator. Null stands for the global one. Threading: thread-safe.
struct Tracing {
  [[nodiscard]] opentelemetry::nostd::shared_ptr<opentelemetry::trace::Tracer> tracer() const {
    return (provider ? provider : opentelemetry::trace::Provider::GetTracerProvider())->GetTracer("klamm");
  }

  /// Calls `use` with the propagator.
  template <class Use>
  auto withPropagator(Use use) const {
    const auto chosen =
        propagator ? propagator : opentelemetry::context::propagation::GlobalTextMapPropagator::GetGlobalPropagator();
    bool hasFields = false;  // the global propagator has none until the application sets it
    if (chosen)
      chosen->Fields([&hasFields](OtelText) {
        hasFields = true;
        return true;
      });
    opentelemetry::trace::propagation::HttpTraceContext w3c;
    return use(propagator || hasFields ? *chosen : static_cast<Propagator&>(w3c));
  }

  opentelemetry::nostd::shared_ptr<opentelemetry::trace::TracerProvider> provider;
  opentelemetry::nostd::shared_ptr<Propagator> propagator;
};

[[nodiscard]] inline bool hasSpan(const OtelContext& context) {
  return opentelemetry::trace::GetSpan(context)->GetContext().IsValid();
}

/// A send or process span, and the context in which it is active. Copies refer to the same span.
/// Threading: thread-safe.
class RecordSpan {
 public:
  RecordSpan(const Tracing& tracing, opentelemetry::trace::SpanKind kind, std::string_view topic, OtelContext parent) {
    const char* const operation = kind == opentelemetry::trace::SpanKind::kProducer ? "send" : "process";
    opentelemetry::trace::StartSpanOptions options;
    options.kind = kind;
    options.parent = parent;
    span_ = tracing.tracer()->StartSpan(std::string(operation).append(" ").append(topic),
                                        {{span_attribute::kSystem, "kafka"},
                                         {span_attribute::kOperationName, operation},
                                         {span_attribute::kOperationType, operation},
                                         {span_attribute::kTopic, otelText(topic)}},
                                        options);
    // Without an SDK the span has no identity, and the parent passes through.
    context_ = span_->GetContext().IsValid() ? opentelemetry::trace::SetSpan(parent, span_) : parent;
  }

  [[nodiscard]] opentelemetry::trace::Span& get() const noexcept { return *span_; }
  [[nodiscard]] const OtelContext& context() const noexcept { return context_; }
  [[nodiscard]] ContextToken activate() const noexcept {
    return opentelemetry::context::RuntimeContext::Attach(context_);
  }

  void setPosition(std::int32_t partition, std::int64_t offset) const {
    if (partition >= 0) span_->SetAttribute(span_attribute::kPartition, otelText(std::to_string(partition)));
    if (offset >= 0) span_->SetAttribute(span_attribute::kOffset, offset);
  }

  /// Takes no message, because messages may quote the record.
  void fail(std::string_view type) const noexcept {
    span_->SetAttribute(span_attribute::kErrorType, otelText(type));
    span_->SetStatus(opentelemetry::trace::StatusCode::kError);
  }

 private:
  opentelemetry::nostd::shared_ptr<opentelemetry::trace::Span> span_;
  OtelContext context_;
};

/// See otel::sendSpans(). Threading: thread-safe.
template <class K, class V>
class SendSpans final : public ProducerInterceptor<K, V> {
 public:
  using Record = ProducerRecord<K, V>;

  explicit SendSpans(Tracing tracing) : tracing_(std::move(tracing)) {}

  std::optional<Record> onSend(const Record& record, RecordStorage& storage) override {
    HeaderCarrier carrier(record.headers);
    tracing_.withPropagator([&](Propagator& propagator) {
      OtelContext parent = opentelemetry::context::RuntimeContext::GetCurrent();
      if (!record.headers.empty() && !hasSpan(parent)) parent = propagator.Extract(carrier, parent);
      const RecordSpan span(tracing_, opentelemetry::trace::SpanKind::kProducer, record.topic, parent);
      if (span.get().IsRecording())
        storage.whenAcknowledged([span](const RecordMetadata& sent, const Error& error) { end(span, sent, error); });
      propagator.Inject(carrier, span.context());
    });
    return Record{.topic = record.topic,
                  .partition = record.partition,
                  .timestamp = record.timestamp,
                  .key = record.key,
                  .value = record.value,
                  .headers = carrier.merged()};
  }

 private:
  static void end(const RecordSpan& span, const RecordMetadata& sent, const Error& error) {
    span.setPosition(sent.partition, sent.offset);
    if (error.code() == ErrorCode::WouldBlock)  // back pressure must not look like lost records
      span.get().AddEvent("refused: the send would block");
    else if (error)
      span.fail(errorName(error.code()));
    span.get().End();
  }

  const Tracing tracing_;
};

template <class K, class V>
[[nodiscard]] RecordSpan startProcessSpan(const Tracing& tracing, const ConsumerRecord<K, V>& record,
                                          std::string_view group) {
  OtelContext current = opentelemetry::context::RuntimeContext::GetCurrent();
  const HeaderCarrier carrier(record.headers);
  RecordSpan span(tracing, opentelemetry::trace::SpanKind::kConsumer, record.topic,
                  tracing.withPropagator([&](Propagator& propagator) { return propagator.Extract(carrier, current); }));
  if (span.get().IsRecording()) {
    span.setPosition(record.partition, record.offset);
    if (!group.empty()) span.get().SetAttribute(span_attribute::kGroup, otelText(group));
  }
  return span;
}

/// Ends the span of a deferred attempt once both its handler and its handle have finished. Threading: thread-safe.
class TracedDeferral final : public DeferredState {
 public:
  TracedDeferral(DeferredAttempt original, RecordSpan span) : original_(std::move(original)), span_(std::move(span)) {}
  ~TracedDeferral() override { finish(Verdict::Failed, "the deferred attempt was destroyed without a result", {}); }

  void finish(Verdict verdict, std::string_view reason, Millis pause) noexcept override {
    if (isFinished_.exchange(true)) return;
    if (verdict == Verdict::Postponed)
      span_.get().AddEvent("postponed");
    else if (verdict != Verdict::Succeeded)
      span_.fail(verdict == Verdict::Rejected ? "rejected" : "failed");
    arrive();  // first, so that the span has ended when run() returns
    if (verdict == Verdict::Succeeded)
      original_.succeed();
    else if (verdict == Verdict::Rejected)
      original_.reject(reason);
    else if (verdict == Verdict::Postponed)
      original_.postpone(pause);
    else
      original_.fail(reason);
  }

  void arrive() noexcept {
    if (hasOneResult_.exchange(true)) span_.get().End();
  }

 private:
  const DeferredAttempt original_;
  const RecordSpan span_;
  std::atomic<bool> isFinished_ = false;
  std::atomic<bool> hasOneResult_ = false;
};

/// Passes a handler's decisions to its attempt, and notes them in its span. Threading: the worker's thread.
class TracedAttempt final : public Attempt {
 public:
  TracedAttempt(Attempt& original, RecordSpan span)
      : original_(original), span_(std::move(span)), active_(span_.activate()) {
    span_.get().SetAttribute(span_attribute::kAttempt, std::int64_t{original.number()});
  }
  ~TracedAttempt() {
    if (deferral_)
      deferral_->arrive();
    else
      span_.get().End();
  }

  int number() const noexcept override { return original_.number(); }
  std::stop_token stopToken() const noexcept override { return original_.stopToken(); }
  bool isInterrupted() const noexcept override { return original_.isInterrupted(); }
  void reject(std::string_view reason) override {
    original_.reject(reason);
    span_.fail("rejected");
    hasDecided_ = true;
  }
  void postpone(Millis pause) override {
    original_.postpone(pause);
    span_.get().AddEvent("postponed");
    hasDecided_ = true;
  }
  DeferredAttempt defer() override {
    if (!deferral_) deferral_ = std::make_shared<TracedDeferral>(original_.defer(), span_);
    return DeferredAttempt(deferral_);
  }

  /// Call it only inside a catch block.
  void noteException() const noexcept {
    if (hasDecided_) return;
    try {
      throw;
    } catch (const KafkaException& thrown) {
      span_.fail(errorName(thrown.error().code()));
    } catch (...) {
      span_.fail("exception");
    }
  }

 private:
  Attempt& original_;
  const RecordSpan span_;
  const ContextToken active_;
  std::shared_ptr<TracedDeferral> deferral_;
  bool hasDecided_ = false;  ///< the handler has rejected or postponed its record
};

}  // namespace klamm::detail
