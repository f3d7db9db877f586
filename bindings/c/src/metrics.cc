#include <memory>
#include <vector>

#include "consumer.h"
#include "producer.h"

using namespace klamm;

/// Implements klamm_metrics_t: the rows and the data they point to. Threading: immutable.
struct klamm_metrics : c::Handle<c::Kind::Metrics> {
  Metrics values = {};
  std::vector<std::vector<klamm_property_t>> tags = {};
  std::vector<klamm_metric_t> rows = {};
};

namespace {

[[nodiscard]] Error giveMetrics(Metrics values, klamm_metrics_t** out) {
  if (out == nullptr) return c::illegalArgument("the output pointer for the metrics is NULL");
  auto list = std::make_unique<klamm_metrics>();
  list->values = std::move(values);
  for (const Metric& one : list->values) {
    auto& tags = list->tags.emplace_back();
    for (const auto& [name, value] : one.tags) tags.push_back({name.c_str(), value.c_str()});
    list->rows.push_back(
        {sizeof(klamm_metric_t), one.group.c_str(), one.name.c_str(), tags.data(), tags.size(), one.value});
  }
  *out = list.release();
  return {};
}

}  // namespace

int32_t klamm_producer_metrics(klamm_producer_t* producer, klamm_metrics_t** metrics, klamm_error_t** error) {
  return c::guarded(producer, error, [&] { return giveMetrics(producer->backend->metrics(), metrics); });
}

int32_t klamm_consumer_metrics(klamm_consumer_t* consumer, klamm_metrics_t** metrics, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Error {
    Metrics values;
    if (Error wrong = consumer->backend->metrics(values)) return wrong;
    return giveMetrics(std::move(values), metrics);
  });
}

size_t klamm_metrics_count(const klamm_metrics_t* metrics) { return c::isA(metrics) ? metrics->rows.size() : 0; }

const klamm_metric_t* klamm_metrics_at(const klamm_metrics_t* metrics, size_t index) {
  return index < klamm_metrics_count(metrics) ? &metrics->rows[index] : nullptr;
}

void klamm_metrics_free(klamm_metrics_t* metrics) {
  if (c::isA(metrics)) delete metrics;
}
