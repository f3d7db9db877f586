#pragma once
// Connects OpenTelemetry's SDK to a function.

#include <opentelemetry/sdk/trace/exporter.h>
#include <opentelemetry/sdk/trace/samplers/always_off.h>
#include <opentelemetry/sdk/trace/samplers/always_on.h>
#include <opentelemetry/sdk/trace/samplers/parent.h>
#include <opentelemetry/sdk/trace/simple_processor_factory.h>
#include <opentelemetry/sdk/trace/span_data.h>
#include <opentelemetry/sdk/trace/tracer_provider.h>

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <utility>

namespace klamm::test {

namespace trace_sdk = opentelemetry::sdk::trace;

/// Passes each finished span to a function. Threading: the SDK makes one call at a time.
class SpanSink final : public trace_sdk::SpanExporter {
 public:
  using Receiver = std::function<void(const trace_sdk::SpanData&)>;
  using Provider = opentelemetry::nostd::shared_ptr<opentelemetry::trace::TracerProvider>;

  explicit SpanSink(Receiver receiver) : receiver_(std::move(receiver)) {}

  /// Returns a provider whose spans go to `receiver`. A span with a parent follows the parent's sampling decision.
  [[nodiscard]] static Provider provider(Receiver receiver, bool samplesRoots = true) {
    std::shared_ptr<trace_sdk::Sampler> roots = std::make_shared<trace_sdk::AlwaysOffSampler>();
    if (samplesRoots) roots = std::make_shared<trace_sdk::AlwaysOnSampler>();
    return Provider(new trace_sdk::TracerProvider(
        trace_sdk::SimpleSpanProcessorFactory::Create(std::make_unique<SpanSink>(std::move(receiver))),
        opentelemetry::sdk::resource::Resource::Create({}), std::make_unique<trace_sdk::ParentBasedSampler>(roots)));
  }

  std::unique_ptr<trace_sdk::Recordable> MakeRecordable() noexcept override {
    return std::make_unique<trace_sdk::SpanData>();
  }
  opentelemetry::sdk::common::ExportResult Export(
      const opentelemetry::nostd::span<std::unique_ptr<trace_sdk::Recordable>>& spans) noexcept override {
    for (const auto& span : spans) receiver_(static_cast<const trace_sdk::SpanData&>(*span));
    return opentelemetry::sdk::common::ExportResult::kSuccess;
  }
  bool ForceFlush(std::chrono::microseconds) noexcept override { return true; }
  bool Shutdown(std::chrono::microseconds) noexcept override { return true; }

 private:
  Receiver receiver_;
};

/// Returns a trace's or a span's id as a traceparent has it.
template <class Id>
[[nodiscard]] std::string hexOf(const Id& id) {
  char digits[2 * Id::kSize];
  id.ToLowerBase16(digits);
  return {digits, sizeof digits};
}

}  // namespace klamm::test
