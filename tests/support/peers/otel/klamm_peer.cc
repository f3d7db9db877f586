// Relays one record with a ParallelConsumer, whose first attempt fails. See "Tracing" in ../README.md.
#include <klamm/opentelemetry.h>
#include <klamm/parallel_consumer.h>
#include <klamm/producer.h>

#include <iostream>
#include <stdexcept>
#include <string>

#include "support/fakes/span_sink.h"

int main(int count, char** arguments) {
  using klamm::test::hexOf;
  if (count != 4) return 2;
  opentelemetry::trace::Provider::SetTracerProvider(klamm::test::SpanSink::provider([](const auto& span) {
    std::cout << hexOf(span.GetTraceId()) << ' ' << hexOf(span.GetSpanId()) << ' ' << hexOf(span.GetParentSpanId())
              << ' ' << span.GetName() << '\n';
  }));
  klamm::Config config{{"bootstrap.servers", arguments[1]}};
  klamm::Producer<std::string, std::string> producer(
      config, {.interceptors = {klamm::otel::sendSpans<std::string, std::string>()}});
  config.set("group.id", "relay").set("auto.offset.reset", "earliest");
  klamm::ParallelConsumer<std::string, std::string> consumer(
      config, {.ordering = klamm::Ordering::None, .retry = {.attempts = 1}, .retryTopics = {klamm::Millis(1)}});
  consumer.run({arguments[2]}, klamm::otel::traced([&](const auto& record, klamm::Attempt& attempt) {
                 if (attempt.number() == 1) throw std::runtime_error("not yet");
                 (void)producer.send({.topic = arguments[3], .value = record.value}).get();
                 consumer.stop();
               }));
}
