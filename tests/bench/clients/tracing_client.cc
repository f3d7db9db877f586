// Sends and then processes records for tracing.py. Prints the CPU time of all threads in ns per record, for both.
//
// usage: bench-tracing off|unsampled|sampled BOOTSTRAP TOPIC COUNT
#include <klamm/consumer.h>
#include <klamm/opentelemetry.h>
#include <klamm/producer.h>

#include <chrono>
#include <ctime>
#include <iostream>
#include <string>
#include <string_view>

#include "support/fakes/span_sink.h"

namespace {

using Text = std::string_view;

void sendRecords(const klamm::Config& config, const char* topic, long count, bool isTraced) {
  klamm::ProducerOptions<Text, Text> options;
  if (isTraced) options.interceptors = {klamm::otel::sendSpans<Text, Text>()};
  klamm::Producer<Text, Text> producer(config, options);
  const std::string value(100, 'x');
  for (long sent = 0; sent < count; ++sent)
    producer.send({.topic = topic, .key = std::to_string(sent % 10'000), .value = value}, nullptr);
}

void processRecords(const klamm::Config& config, const char* topic, long count, bool isTraced) {
  klamm::Consumer<Text, Text> consumer(
      klamm::Config(config).set("group.id", topic).set("auto.offset.reset", "earliest"));
  consumer.subscribe({topic});
  while (count > 0) {
    for (const auto& record : consumer.poll(std::chrono::seconds(1))) {
      if (isTraced) (void)klamm::otel::process(record);
      --count;
    }
  }
}

}  // namespace

int main(int words, char** arguments) {
  if (words != 5) return 2;
  const Text mode = arguments[1];
  const long count = std::stol(arguments[4]);
  long spans = 0;
  opentelemetry::trace::Provider::SetTracerProvider(
      klamm::test::SpanSink::provider([&spans](const auto&) { ++spans; }, mode == "sampled"));
  for (const auto& step : {sendRecords, processRecords}) {
    const std::clock_t begin = std::clock();
    step({{"bootstrap.servers", arguments[2]}}, arguments[3], count, mode != "off");
    std::cout << 1e9 * static_cast<double>(std::clock() - begin) / CLOCKS_PER_SEC / static_cast<double>(count) << '\n';
  }
  return spans == (mode == "sampled" ? 2 * count : 0) ? 0 : 1;
}
