#include <gtest/gtest.h>
#include <klamm/prometheus.h>

#include <cmath>

namespace klamm {
namespace {

TEST(ToPrometheus, MergesClientsAndKeepsTheirSeriesApart) {
  const auto client = [](double sent, double average) {
    return Metrics{{.group = "producer-metrics",
                    .name = "record-send-total",
                    .tags = {{"client-id", "a\"\\\n\xff"}},
                    .value = sent},
                   {.group = "producer-metrics", .name = "batch-size-avg", .tags = {}, .value = average}};
  };
  EXPECT_EQ(toPrometheus({client(0, std::nan("")), client(123456789012, 1.5)}),
            R"(# HELP kafka_producer_batch_size_avg A metric of a Kafka client.
# TYPE kafka_producer_batch_size_avg gauge
kafka_producer_batch_size_avg{duplicate="1"} 1.5
# HELP kafka_producer_record_send_total A metric of a Kafka client.
# TYPE kafka_producer_record_send_total counter
kafka_producer_record_send_total{client_id="a\"\\\n�"} 0
kafka_producer_record_send_total{client_id="a\"\\\n�",duplicate="1"} 123456789012
)");
}

TEST(ToPrometheus, ConvertsNanosecondsToSeconds) {
  EXPECT_TRUE(toPrometheus(Metrics{{.group = "producer-metrics", .name = "wait-ns-total", .tags = {}, .value = 1.5e9}})
                  .ends_with(" counter\nkafka_producer_wait_seconds_total{} 1.5\n"));
}

}  // namespace
}  // namespace klamm
