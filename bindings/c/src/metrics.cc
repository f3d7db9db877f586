#include <klamm/prometheus.h>

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "admin.h"
#include "consumer.h"
#include "parallel.h"
#include "producer.h"
#include "share_consumer.h"
#include "sized.h"
#include "table.h"

using namespace klamm;

/// Implements klamm_metrics_t: the rows and the data they point to. Threading: immutable.
struct klamm_metrics : c::Handle<c::HandleKind::Metrics> {
  Metrics values = {};
  std::vector<std::vector<klamm_property_t>> tags = {};
  std::vector<klamm_metric_t> rows = {};
};

namespace {

[[nodiscard]] Status outputMetrics(Metrics values, klamm_metrics_t** out) {
  if (out == nullptr) return c::illegalArgument("the output pointer for the metrics is NULL");
  auto list = std::make_unique<klamm_metrics>();
  list->values = std::move(values);
  for (const Metric& metric : list->values) {
    auto& tags = list->tags.emplace_back();
    for (const auto& [name, value] : metric.tags) tags.push_back({name.c_str(), value.c_str()});
    list->rows.push_back({.struct_size = sizeof(klamm_metric_t),
                          .group = metric.group.c_str(),
                          .name = metric.name.c_str(),
                          .tags = tags.data(),
                          .tag_count = tags.size(),
                          .value = metric.value});
  }
  *out = list.release();
  return {};
}

template <class Consumer>
[[nodiscard]] int32_t consumerMetrics(Consumer* consumer, klamm_metrics_t** metrics, klamm_error_t** error) {
  return c::guarded(consumer, error, [&]() -> Status {
    KLAMM_TRY_ASSIGN(Metrics values, consumer->backend->metrics());
    return outputMetrics(std::move(values), metrics);
  });
}

[[nodiscard]] Status readMetric(const klamm_metric_t* given, Metric& metric) {
  klamm_metric_t row = {};
  KLAMM_TRY(c::readSized(given, row));
  if (row.group == nullptr || row.name == nullptr || (row.tags == nullptr && row.tag_count > 0))
    return c::illegalArgument("a metric's group, name or tags is NULL");
  metric = {.group = row.group, .name = row.name, .tags = {}, .value = row.value};
  for (const klamm_property_t& tag : std::span(row.tags, row.tag_count)) {
    if (tag.name == nullptr || tag.value == nullptr) return c::illegalArgument("a tag's name or value is NULL");
    metric.tags.emplace_back(tag.name, tag.value);
  }
  return {};
}

}  // namespace

int32_t klamm_producer_metrics(klamm_producer_t* producer, klamm_metrics_t** metrics, klamm_error_t** error) {
  return c::guarded(producer, error, [&] { return outputMetrics(producer->backend->metrics(), metrics); });
}

int32_t klamm_consumer_metrics(klamm_consumer_t* consumer, klamm_metrics_t** metrics, klamm_error_t** error) {
  return consumerMetrics(consumer, metrics, error);
}

int32_t klamm_share_consumer_metrics(klamm_share_consumer_t* consumer, klamm_metrics_t** metrics,
                                     klamm_error_t** error) {
  return consumerMetrics(consumer, metrics, error);
}

int32_t klamm_table_metrics(klamm_table_t* table, klamm_metrics_t** metrics, klamm_error_t** error) {
  return consumerMetrics(table, metrics, error);
}

int32_t klamm_admin_metrics(klamm_admin_t* admin, klamm_metrics_t** metrics, klamm_error_t** error) {
  return c::guarded(admin, error, [&] { return outputMetrics(admin->network->metrics(), metrics); });
}

int32_t klamm_parallel_consumer_metrics(klamm_parallel_consumer_t* consumer, klamm_metrics_t** metrics,
                                        klamm_error_t** error) {
  return c::guarded(consumer, error, [&] { return outputMetrics(consumer->checkedBackend().metrics(), metrics); });
}

size_t klamm_metrics_count(const klamm_metrics_t* metrics) { return c::isA(metrics) ? metrics->rows.size() : 0; }

const klamm_metric_t* klamm_metrics_at(const klamm_metrics_t* metrics, size_t index) {
  return index < klamm_metrics_count(metrics) ? &metrics->rows[index] : nullptr;
}

void klamm_metrics_free(klamm_metrics_t* metrics) {
  if (c::isA(metrics)) delete metrics;
}

int32_t klamm_metrics_to_prometheus(const klamm_metric_t* const* rows, size_t count, char* text, size_t capacity,
                                    size_t* length, klamm_error_t** error) {
  return c::guarded(error, [&]() -> Status {
    if ((rows == nullptr && count > 0) || (text == nullptr && capacity > 0) || length == nullptr)
      return c::illegalArgument("rows, text or length is NULL");
    Metrics metrics(count);
    for (size_t i = 0; i < count; ++i) {
      KLAMM_TRY(readMetric(rows[i], metrics[i]));
    }
    const std::string page = toPrometheus(metrics);
    *length = page.size();
    if (capacity > 0) {
      const std::size_t copied = page.copy(text, capacity - 1);
      text[copied] = '\0';
    }
    return {};
  });
}
