// Tests <klamm/opentelemetry.h> with OpenTelemetry's SDK and an embedded broker.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <klamm/broker/embedded.h>
#include <klamm/consumer.h>
#include <klamm/opentelemetry.h>
#include <klamm/parallel_consumer.h>
#include <klamm/producer.h>
#include <opentelemetry/trace/propagation/b3_propagator.h>

#include <chrono>
#include <future>
#include <map>
#include <mutex>
#include <optional>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "support/fakes/span_sink.h"

namespace klamm::test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::StartsWith;
using Text = std::string;
using ReceivedRecord = ConsumerRecord<Text, Text>;

constexpr const char* kTrace = "0af7651916cd43dd8448eb211c80319c";
constexpr const char* kParent = "b7ad6b7169203331";

Text traceparent(const Text& trace, const Text& span, const char* flags = "01") {
  return "00-" + trace + "-" + span + "-" + flags;
}

struct EndedSpan {
  Text name, trace, id, parent;
  bool hasFailed;
  opentelemetry::trace::SpanKind kind;
  std::map<Text, Text> attributes;
};

class OpenTelemetry : public testing::Test {
 protected:
  OpenTelemetry() { broker_.createTopic("t"); }

  void note(const trace_sdk::SpanData& span) {
    EXPECT_EQ(Text(span.GetDescription()), "") << "a message may quote the record";
    for (const auto& event : span.GetEvents()) EXPECT_TRUE(event.GetAttributes().empty());
    EndedSpan ended{.name = Text(span.GetName()),
                    .trace = hexOf(span.GetTraceId()),
                    .id = hexOf(span.GetSpanId()),
                    .parent = hexOf(span.GetParentSpanId()),
                    .hasFailed = span.GetStatus() == opentelemetry::trace::StatusCode::kError,
                    .kind = span.GetSpanKind(),
                    .attributes = {}};
    for (const auto& [name, value] : span.GetAttributes()) {
      const Text* text = opentelemetry::nostd::get_if<Text>(&value);
      ended.attributes[name] = text != nullptr ? *text : std::to_string(opentelemetry::nostd::get<std::int64_t>(value));
    }
    const std::lock_guard lock(mutex_);
    spans_.push_back(std::move(ended));
  }

  std::vector<EndedSpan> spans() {
    const std::lock_guard lock(mutex_);
    return spans_;
  }

  Producer<Text, Text> producer(const otel::Options& options) {
    return {broker_.clientConfig(), {.interceptors = {otel::sendSpans<Text, Text>(options)}}};
  }

  void sendUntraced(const HeaderList& headers) {
    (void)Producer<Text, Text>(broker_.clientConfig()).send({.topic = "t", .value = "v", .headers = headers}).get();
  }

  ReceivedRecord read(std::int64_t offset, const Text& topic = "t") {
    Consumer<Text, Text> consumer(broker_.clientConfig());
    consumer.assign({{topic, 0}});
    consumer.seek({topic, 0}, offset);
    for (const auto& record : consumer.poll(std::chrono::seconds(60))) return record;
    throw std::runtime_error("no record arrived");
  }

  std::vector<Text> headersAt(std::int64_t offset, const Text& topic = "t") {
    const ReceivedRecord record = read(offset, topic);
    std::vector<Text> all;
    for (const Header& header : record.headers)
      all.push_back(Text(header.key).append("=").append(header.value ? asText(*header.value) : "null"));
    return all;
  }

  Config member() { return broker_.clientConfig().set("group.id", "g").set("auto.offset.reset", "earliest"); }

  std::mutex mutex_;
  std::vector<EndedSpan> spans_;
  otel::Options options_{.provider = SpanSink::provider([this](const auto& span) { note(span); })};
  broker::Embedded broker_ = broker::Embedded::start();
};

TEST_F(OpenTelemetry, ASendSpanHasTheRecordsResultAndReplacesItsContext) {
  const auto request = options_.provider->GetTracer("test")->StartSpan("request");
  const opentelemetry::trace::Scope active(request);
  auto sender = producer(options_);
  const Text old = traceparent(kTrace, kParent);
  sender.send({.topic = "t", .key = "k", .headers = {{"traceparent", old}, {"tracestate", "a=b"}, {"x", "y"}}},
              nullptr);
  sender.flush();
  EXPECT_THROW((void)sender.send({.topic = "t", .value = Text(2'000'000, 'x')}).get(), KafkaException);
  EXPECT_THROW(sender.send({.topic = "t", .partition = -2}, nullptr), IllegalArgumentException);

  auto all = spans();
  ASSERT_EQ(all.size(), 3U);
  EXPECT_EQ(all[0].name, "send t");
  EXPECT_EQ(all[0].kind, opentelemetry::trace::SpanKind::kProducer);
  EXPECT_EQ(all[0].parent, hexOf(request->GetContext().span_id()));
  EXPECT_FALSE(all[0].hasFailed);
  EXPECT_EQ(all[0].attributes, (std::map<Text, Text>{{"messaging.system", "kafka"},
                                                     {"messaging.operation.name", "send"},
                                                     {"messaging.operation.type", "send"},
                                                     {"messaging.destination.name", "t"},
                                                     {"messaging.destination.partition.id", "0"},
                                                     {"messaging.kafka.offset", "0"}}));
  // The SDK began this trace, so the flags say that it is sampled and that its id is random.
  EXPECT_THAT(headersAt(0), ElementsAre("x=y", "traceparent=" + traceparent(all[0].trace, all[0].id, "03")));
  EXPECT_EQ(all[1].attributes["error.type"], "MESSAGE_TOO_LARGE");
  EXPECT_EQ(all[2].attributes["error.type"], "ILLEGAL_ARGUMENT");
}

TEST_F(OpenTelemetry, ARecordThatWaitsForMetadataKeepsTheContextOfItsSend) {
  auto sender = producer(options_);
  const auto request = options_.provider->GetTracer("test")->StartSpan("request");
  broker_.holdRequests("Metadata");
  {
    const opentelemetry::trace::Scope active(request);
    EXPECT_EQ(sender.trySend({.topic = "t"}, nullptr).code(), ErrorCode::WouldBlock);
    sender.sendOrQueue({.topic = "t"}, nullptr);
  }
  ASSERT_EQ(spans().size(), 1U);
  EXPECT_FALSE(spans()[0].hasFailed);
  broker_.heal();
  sender.flush();
  ASSERT_EQ(spans().size(), 2U);
  EXPECT_EQ(spans()[1].parent, hexOf(request->GetContext().span_id()));
}

TEST_F(OpenTelemetry, AContextPassesThroughWithoutSamplingAndWithoutAnSdk) {
  sendUntraced({{"traceparent", traceparent(kTrace, kParent, "00")}, {"tracestate", "a=b"}});
  const ReceivedRecord record = read(0);
  for (const otel::Options& options : {options_, otel::Options{}}) {
    const auto scope = otel::process(record, options);
    (void)producer(options).send({.topic = "t"}).get();
  }
  EXPECT_THAT(spans(), IsEmpty());
  const auto unsampled = testing::MatchesRegex("traceparent=" + traceparent(kTrace, ".{16}", "00"));
  EXPECT_THAT(headersAt(1), ElementsAre(unsampled, "tracestate=a=b"));
  EXPECT_EQ(headersAt(2), headersAt(0));
}

TEST_F(OpenTelemetry, AForwardedRecordContinuesItsTrace) {
  sendUntraced({{"traceparent", traceparent(kTrace, kParent)}});
  (void)producer(options_).forward(read(0), "t").get();
  ASSERT_EQ(spans().size(), 1U);
  EXPECT_EQ(spans()[0].parent, kParent);
  EXPECT_EQ(read(1).value, "v");
}

TEST_F(OpenTelemetry, TheApplicationsPropagatorReplacesW3c) {
  using GlobalPropagator = opentelemetry::context::propagation::GlobalTextMapPropagator;
  const auto before = GlobalPropagator::GetGlobalPropagator();
  GlobalPropagator::SetGlobalPropagator(decltype(before)(new opentelemetry::trace::propagation::B3Propagator));
  (void)producer(options_).send({.topic = "t"}).get();
  GlobalPropagator::SetGlobalPropagator(before);
  EXPECT_THAT(headersAt(0), ElementsAre(StartsWith("b3=")));
}

TEST_F(OpenTelemetry, AMalformedContextStartsANewTrace) {
  const Text good = traceparent(kTrace, kParent);
  const std::vector<std::optional<Text>> values{
      std::nullopt, "", "   ", "---", good.substr(1), Text(55, '\xff'), Text(55, '\0'), Text(500'000, '-')};
  std::int64_t offset = 0;
  for (const auto& value : values) {
    sendUntraced({{"traceparent", good}, {"traceparent", value}});
    (void)otel::process(read(offset++), options_);
    EXPECT_EQ(spans().back().parent, Text(16, '0'));
    sendUntraced({{"traceparent", good}, {"tracestate", value}});
    (void)otel::process(read(offset++), options_);
    EXPECT_EQ(spans().back().parent, kParent);
  }
}

TEST_F(OpenTelemetry, AProcessSpanIsActiveInItsScopeAndFailsWithAnException) {
  sendUntraced({{"traceparent", traceparent(kTrace, kParent)}});
  options_.group = "g";
  const auto handle = [&] {
    const auto scope = otel::process(read(0), options_);
    (void)producer(options_).send({.topic = "t"}).get();
    throw std::runtime_error("no");
  };
  EXPECT_THROW(handle(), std::runtime_error);
  EXPECT_FALSE(opentelemetry::trace::Tracer::GetCurrentSpan()->GetContext().IsValid());
  auto all = spans();
  ASSERT_EQ(all.size(), 2U);
  EXPECT_EQ(all[0].parent, all[1].id);
  EXPECT_EQ(all[1].name, "process t");
  EXPECT_EQ(all[1].kind, opentelemetry::trace::SpanKind::kConsumer);
  EXPECT_EQ(all[1].attributes["messaging.consumer.group.name"], "g");
  EXPECT_TRUE(all[1].hasFailed);
}

TEST_F(OpenTelemetry, EachAttemptHasASpanWithOnlyItsErrorTypeAndTheDeadLetterKeepsTheTrace) {
  sendUntraced({{"traceparent", traceparent(kTrace, kParent)}});
  ParallelConsumer<Text, Text> consumer(member(),
                                        {.retry = {.attempts = 6, .backoff = Millis(1)}, .deadLetterTopic = "dead"});
  std::promise<DeferredAttempt> deferred;
  const auto handler = [&](const auto&, Attempt& attempt) {
    EXPECT_EQ(hexOf(opentelemetry::trace::Tracer::GetCurrentSpan()->GetContext().trace_id()), kTrace);
    if (attempt.number() == 1) throw std::runtime_error("thrown");
    if (attempt.number() == 2) (void)attempt.defer();
    if (attempt.number() == 3) deferred.set_value(attempt.defer());
    if (attempt.number() == 4) throwError({ErrorCode::SerializationFailed, "v is not a number"});
    if (attempt.number() == 5) attempt.reject("hopeless");
  };
  const std::jthread runner(
      [&](std::stop_token stop) { consumer.run({"t"}, otel::traced(handler, options_), std::move(stop)); });
  const DeferredAttempt third = deferred.get_future().get();
  EXPECT_EQ(spans().size(), 2U);
  third.fail("later");
  broker_.awaitCommitted("g", "t", 0, 1);

  std::vector<Text> results;
  for (EndedSpan& span : spans()) {
    EXPECT_EQ(span.parent, kParent);
    results.push_back(span.attributes["klamm.attempt"] + " " + span.attributes["error.type"]);
    EXPECT_TRUE(span.hasFailed);
  }
  EXPECT_THAT(results, ElementsAre("1 exception", "2 failed", "3 failed", "4 SERIALIZATION_FAILED", "5 rejected"));
  EXPECT_THAT(headersAt(0, "dead"), testing::Contains("traceparent=" + traceparent(kTrace, kParent)));
}

}  // namespace
}  // namespace klamm::test
