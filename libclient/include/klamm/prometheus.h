#pragma once
// Client metrics in Prometheus's text format.

#include <klamm/detail/export.h>
#include <klamm/metrics.h>

#include <initializer_list>
#include <string>

namespace klamm {

/// Returns a page to serve as "text/plain; version=0.0.4". The metric "record-send-total" of the group
/// "producer-metrics" becomes the counter kafka_producer_record_send_total, and its tags become labels. A name that
/// ends in "-ns-total" is converted to "_seconds_total". Names that end in "-count" are untyped, and all others are
/// gauges. NaN values are omitted. If metrics have the same name and tags, the second gets the label duplicate="1", and
/// so on. Threading: any thread.
[[nodiscard]] KLAMM_EXPORT std::string toPrometheus(const Metrics& metrics);

/// Returns one page for several clients: toPrometheus({producer.metrics(), consumer.metrics()}).
[[nodiscard]] KLAMM_EXPORT std::string toPrometheus(std::initializer_list<Metrics> clients);

}  // namespace klamm
