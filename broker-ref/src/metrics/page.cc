#include "metrics/page.h"

#include <prometheus/text_serializer.h>

#include <utility>

#include "base/encoding.h"
#include "base/utf8.h"

namespace klamm::broker::metrics {
namespace {

constexpr std::size_t kPendingSamples = 256;

}  // namespace

Page& Page::metric(std::string name, std::string help, Type type) {
  flush();
  pending_.front() = {.name = std::move(name), .help = std::move(help), .type = type, .metric = {}};
  hasHeader_ = false;
  return *this;
}

void Page::add(Labels labels, std::optional<double> value) {
  if (!value) return;
  auto& sample = addSample(std::move(labels));
  sample.counter.value = *value;
  sample.gauge.value = *value;
  sample.untyped.value = *value;
}

void Page::addHistogram(Labels labels, prometheus::ClientMetric::Histogram histogram) {
  addSample(std::move(labels)).histogram = std::move(histogram);
}

std::string Page::finish() {
  flush();
  return std::move(text_);
}

prometheus::ClientMetric& Page::addSample(Labels labels) {
  if (pending_.front().metric.size() == kPendingSamples) flush();
  for (auto& label : labels) {
    // Prometheus rejects a whole page for one invalid byte. U+FFFD would give different names the same series.
    if (!isUtf8(label.value)) label.value = percentEncoded(label.value, [](unsigned char c) { return c < 0x80; });
  }
  auto& sample = pending_.front().metric.emplace_back();
  sample.label = std::move(labels);
  return sample;
}

void Page::flush() {
  if (pending_.front().metric.empty()) return;
  const std::string piece = prometheus::TextSerializer().Serialize(pending_);
  std::size_t start = 0;
  while (hasHeader_ && piece[start] == '#') start = piece.find('\n', start) + 1;
  text_.append(piece, start);
  hasHeader_ = true;
  pending_.front().metric.clear();
}

}  // namespace klamm::broker::metrics
