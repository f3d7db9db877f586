#include "server/request_metrics.h"

#include <algorithm>
#include <chrono>

namespace klamm::broker::server {
namespace {

class ErrorCounter final : public protocol::ConstVisitor {
 public:
  ErrorCounter(std::int16_t version, ErrorCounts& counts) : version_(version), counts_(counts) {}

 private:
  using Field = protocol::Field;
  void number(const Field& field, protocol::NumberKind kind, std::int64_t value) override {
    if (kind == protocol::NumberKind::ErrorCode && value != 0 && field.versions.contains(version_))
      ++counts_[errorFromWire(static_cast<std::int16_t>(value))];
  }
  void array(const Field& field, const protocol::ConstArray* list) override {
    if (list == nullptr || !field.versions.contains(version_)) return;
    for (std::size_t i = 0; i < list->size; ++i)
      list->element(static_cast<const std::byte*>(list->first) + i * list->stride, *this);
  }
  void structure(const Field& field, const protocol::ConstStruct* value) override {
    if (value != nullptr && field.versions.contains(version_)) value->ops->read(value->object, *this);
  }
  void float64(const Field&, double) override {}
  void uuid(const Field&, const Uuid&) override {}
  void text(const Field&, const std::string*) override {}
  void bytes(const Field&, const Buffer*) override {}
  void records(const Field&, const BufferChain*) override {}

  std::int16_t version_;
  ErrorCounts& counts_;
};

}  // namespace

ErrorCounts errorsIn(protocol::ConstMessage response, std::int16_t version) {
  ErrorCounts counts;
  ErrorCounter counter(version, counts);
  response.info->ops->read(response.object, counter);
  return counts;
}

void RequestMetrics::add(const std::string& listener, protocol::ApiKey api, const Sample& sample) {
  const double seconds = std::chrono::duration<double>(sample.time).count();
  const auto bucket = std::lower_bound(kBounds.begin(), kBounds.end(), seconds) - kBounds.begin();
  const MutexLock lock(mutex_);
  Totals& totals = totals_[listener][api];
  ++totals.requests;
  totals.requestBytes += sample.requestBytes;
  totals.responseBytes += sample.responseBytes;
  totals.seconds += seconds;
  ++totals.buckets[static_cast<std::size_t>(bucket)];
  for (const auto& [error, count] : sample.errors) totals.errors[error] += count;
}

RequestMetrics::ByListener RequestMetrics::totals() const {
  const MutexLock lock(mutex_);
  return totals_;
}

}  // namespace klamm::broker::server
