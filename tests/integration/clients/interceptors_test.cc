// The whole path of a record: interceptors, serializers, partitioner, broker, callback, deserializers and commits.

#include <mutex>
#include <stdexcept>

#include "integration/clients/client_test.h"

namespace klamm::test {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

/// Events in the order in which they happened. Threading: thread-safe.
class Trace {
 public:
  void add(std::string event) {
    const std::lock_guard lock(mutex_);
    events_.push_back(std::move(event));
  }
  std::vector<std::string> take() {
    const std::lock_guard lock(mutex_);
    return std::exchange(events_, {});
  }

 private:
  std::mutex mutex_;
  std::vector<std::string> events_;
};

/// Appends its name to each value, and drops consumed values that start with "drop". One named "!" always throws.
struct TaggingInterceptor final : ProducerInterceptor<std::string, std::string>,
                                  ConsumerInterceptor<std::string, std::string> {
  using SentRecord = TextProducer::Record;
  TaggingInterceptor(Trace& into, std::string tag) : trace(into), name(std::move(tag)) {}

  std::optional<SentRecord> onSend(const SentRecord& record, RecordStorage&) override {
    note("send " + *record.value);
    SentRecord changed = record;
    *changed.value += name;
    changed.headers.add("via", "<" + name + ">");
    return changed;
  }
  void onAcknowledgement(const RecordMetadata& sent, const Error& error, std::span<const Header> headers) override {
    std::string text = "ack " + std::to_string(sent.partition) + "@" + std::to_string(sent.offset) + " ";
    for (const Header& header : headers) text += asText(*header.value);
    lastError = error.code();
    note(text);
  }
  std::optional<Records> onConsume(const Records& records, RecordStorage&) override {
    note("consume");
    Records changed = records;
    std::erase_if(changed, [](const auto& record) { return record.value->starts_with("drop"); });
    for (auto& record : changed) *record.value += name;
    return changed;
  }
  void onCommit(const OffsetMap& offsets) override { note("commit " + std::to_string(offsets.begin()->second.offset)); }
  void close() override { note("close"); }
  void note(const std::string& event) {
    if (name == "!") throw std::runtime_error("broken");
    trace.add(name + " " + event);
  }

  Trace& trace;
  std::string name;
  ErrorCode lastError = ErrorCode::None;
};

/// A serializer, deserializer and partitioner in one. Rejects values that start with "bad".
struct TracingPlugins final : Serializer<std::string>, Deserializer<std::string>, Partitioner {
  explicit TracingPlugins(Trace& into) : trace(into) {}
  void serialize(const SerializationContext&, const std::string& value, Bytes& out) override {
    note("serialize ", value);
    out.assign(asBytes(value).begin(), asBytes(value).end());
  }
  std::int32_t partition(const PartitionContext& context) override {
    note("partition ", asText(*context.value));
    return 1;
  }
  std::string deserialize(const DeserializationContext&, BytesView bytes) override {
    note("deserialize ", asText(bytes));
    return std::string(asText(bytes));
  }
  void note(std::string stage, std::string_view value) {
    if (value.starts_with("bad")) throw std::invalid_argument("bad value");
    trace.add(stage.append(value));
  }
  Trace& trace;
};

struct Interceptors : ClientTest {
  /// Writes one batch.
  void write(const std::vector<std::string>& values, std::int32_t partition = 0) {
    TextProducer producer(config({{"linger.ms", "60000"}}));
    for (const auto& value : values) producer.send({.topic = topic, .partition = partition, .value = value}, nullptr);
  }

  Trace trace;
  const std::string topic = makeTopic("intercepted", 2);
  const TopicPartition first{topic, 0};
  const std::shared_ptr<TaggingInterceptor> a = std::make_shared<TaggingInterceptor>(trace, "a");
  const std::shared_ptr<TaggingInterceptor> b = std::make_shared<TaggingInterceptor>(trace, "b");
  const std::shared_ptr<TracingPlugins> stages = std::make_shared<TracingPlugins>(trace);
};

TEST_F(Interceptors, ARecordPassesEveryStageInOrderAndExceptionsAreOnlyLogged) {
  Trace log;
  const LogSink sink = [&](LogLevel, std::string_view line) { log.add(std::string(line)); };
  const auto broken = std::make_shared<TaggingInterceptor>(trace, "!");
  TextProducer producer(config().setLogger(sink),
                        {.valueSerializer = stages, .partitioner = stages, .interceptors = {a, broken, b}});
  const Header headers[] = {{"own", asBytes("h")}};
  producer.send({.topic = topic, .value = "v", .headers = headers},
                [&](const auto&, const auto&) { trace.add("callback"); });
  producer.close();
  producer.close();
  EXPECT_THROW(producer.send({.topic = topic, .value = "late"}, nullptr), KafkaException);
  EXPECT_THAT(trace.take(), ElementsAre("a send v", "b send va", "serialize vab", "partition vab", "a ack 1@0 h<a><b>",
                                        "b ack 1@0 h<a><b>", "callback", "a close", "b close", "serialize late"));

  TextConsumer consumer(consumerConfig(uniqueName("g")).setLogger(sink),
                        {.valueDeserializer = stages, .interceptors = {a, broken, b}});
  consumer.assign({{topic, 1}});
  const auto records = consumer.poll(kTestTimeout);
  consumer.commitSync();
  consumer.commitAsync([&](const auto&, const auto&) { trace.add("callback"); });
  consumer.close();
  consumer.close();
  ASSERT_EQ(records.count(), 1U);
  const auto record = *records.begin();
  EXPECT_EQ(record.topic, topic);
  EXPECT_EQ(record.value, "vabab");
  EXPECT_EQ(asText(*record.headers.last("via")->value), "<b>");
  EXPECT_THAT(trace.take(), ElementsAre("deserialize vab", "a consume", "b consume", "a commit 1", "b commit 1",
                                        "a commit 1", "b commit 1", "callback", "a close", "b close"));
  const auto lines = log.take();
  for (const std::string method : {"onSend", "onAcknowledgement", "onConsume", "onCommit", "close"})
    EXPECT_THAT(lines, Contains(HasSubstr(method + "(): broken")));
}

TEST_F(Interceptors, ARecordThatIsNeverQueuedIsAcknowledgedOnce) {
  TextProducer producer(config({{"max.request.size", "1000"}}), {.valueSerializer = stages, .interceptors = {a}});
  EXPECT_THROW(producer.send({.topic = topic, .value = "bad"}, nullptr), std::invalid_argument);
  EXPECT_THAT(trace.take(), ElementsAre("a send bad", "a ack -1@-1 <a>"));
  EXPECT_EQ(a->lastError, ErrorCode::IllegalArgument);

  EXPECT_THROW(producer.send({.topic = topic, .partition = 1, .timestamp = -5, .value = "v"}, nullptr),
               IllegalArgumentException);
  EXPECT_THAT(trace.take(), ElementsAre("a send v", "serialize va", "a ack 1@-1 <a>"));

  const auto throwing = [](const auto&, const auto&) { throw std::range_error("from the callback"); };
  EXPECT_THROW(producer.send({.topic = topic, .key = std::string(2000, 'k'), .value = "v"}, throwing),
               std::range_error);
  EXPECT_THAT(trace.take(), ElementsAre("a send v", "serialize va", "a ack -1@-1 <a>"));
  EXPECT_EQ(a->lastError, ErrorCode::MessageTooLarge);
}

TEST_F(Interceptors, ARecordThatTrySendRefusesIsAcknowledgedOnceWithWouldBlock) {
  TextProducer producer(config(), {.interceptors = {a}});
  const auto callback = [&](const auto&, const auto&) { trace.add("callback"); };
  // A new producer has no metadata.
  EXPECT_EQ(producer.trySend({.topic = topic, .partition = 1, .value = "v"}, callback).code(), ErrorCode::WouldBlock);
  EXPECT_THAT(trace.take(), ElementsAre("a send v", "a ack 1@-1 <a>"));
  EXPECT_EQ(a->lastError, ErrorCode::WouldBlock);

  EXPECT_THROW((void)producer.trySend({.topic = topic, .timestamp = -5, .value = "v"}, callback),
               IllegalArgumentException);
  EXPECT_EQ(a->lastError, ErrorCode::IllegalArgument);
  producer.close();
  EXPECT_THAT(trace.take(), ElementsAre("a send v", "a ack -1@-1 <a>", "a close"));
}

TEST_F(Interceptors, ClosingInsideACallbackWaitsForTheLastAcknowledgement) {
  TextProducer producer(config({{"linger.ms", "60000"}}), {.interceptors = {a}});
  producer.send({.topic = topic, .partition = 0, .value = "1"}, [&](const auto&, const auto&) { producer.close(); });
  producer.send({.topic = topic, .partition = 0, .value = "2"}, nullptr);
  producer.flush();
  EXPECT_THAT(trace.take(), ElementsAre("a send 1", "a send 2", "a ack 0@0 <a>", "a ack 0@1 <a>", "a close"));
}

TEST_F(Interceptors, AutomaticCommitsAreReportedAndIncludeDroppedRecords) {
  write({"x", "drop", "y", "drop"});
  {
    TextConsumer consumer(
        consumerConfig(uniqueName("g"), {{"enable.auto.commit", "true"}, {"auto.commit.interval.ms", "10"}}),
        {.interceptors = {a}});
    consumer.assign({first});
    const auto records = consumer.poll(kTestTimeout);
    std::vector<std::string> values;
    for (const auto& record : records.records(first)) values.push_back(*record.value);
    EXPECT_THAT(values, ElementsAre("xa", "ya"));
    EXPECT_EQ(records.nextOffsets().at(first).offset, 4);
    eventually("the commit is reported", [&] {
      (void)consumer.poll(10ms);
      return ::testing::Value(trace.take(), Contains("a commit 4"));
    });
    consumer.seek(first, 2);
  }
  const auto events = trace.take();
  ASSERT_THAT(events, Contains("a commit 2"));
  EXPECT_EQ(events.back(), "a close");
}

TEST_F(Interceptors, AFailedCommitIsNotReported) {
  TextConsumer consumer(consumerConfig(uniqueName("g")), {.interceptors = {a}});
  const OffsetMap offsets{{first, {.offset = 1, .metadata = std::string(5000, 'm')}}};
  EXPECT_THROW(consumer.commitSync(offsets), KafkaException);
  consumer.close();
  EXPECT_THAT(trace.take(), ElementsAre("a close"));
}

TEST_F(Interceptors, ADeserializationFailureSkipsNoRecord) {
  write({"p", "bad", "q"}, 0);
  write({"r", "bad", "s"}, 1);
  TextConsumer consumer(consumerConfig(""), {.valueDeserializer = stages, .interceptors = {a}});
  consumer.assign({first, {topic, 1}});
  std::map<std::int32_t, std::string> seen;
  eventually("all records are read", [&] {
    try {
      const auto records = consumer.poll(100ms);
      for (const auto& record : records) seen[record.partition] += *record.value;
      for (const auto& [partition, next] : records.nextOffsets()) EXPECT_EQ(consumer.position(partition), next.offset);
    } catch (const RecordDeserializationException& failure) {
      seen[failure.topicPartition().partition] += "!";
      consumer.seek(failure.topicPartition(), failure.offset() + 1);
    }
    return seen[0].ends_with("qa") && seen[1].ends_with("sa");
  });
  EXPECT_EQ(seen[0], "pa!qa");
  EXPECT_EQ(seen[1], "ra!sa");
}

TEST_F(Interceptors, ClientsWithoutInterceptorsAcceptNonCopyableTypes) {
  using Boxes = std::vector<std::unique_ptr<int>>;  // claims to be copyable, but a copy does not compile
  struct Counter final : Serializer<Boxes>, Deserializer<Boxes> {
    void serialize(const SerializationContext&, const Boxes& boxes, Bytes& out) override { out.resize(boxes.size()); }
    Boxes deserialize(const DeserializationContext&, BytesView bytes) override { return Boxes(bytes.size()); }
  };
  const auto codec = std::make_shared<Counter>();
  Producer<std::string, Boxes> producer(config(), {.valueSerializer = codec});
  producer.send({.topic = topic, .partition = 0, .value = Boxes(3)}).get();
  Consumer<std::string, Boxes> consumer(consumerConfig(""), {.valueDeserializer = codec});
  consumer.assign({first});
  const auto records = consumer.poll(kTestTimeout);
  ASSERT_EQ(records.count(), 1U);
  EXPECT_EQ((*records.begin()).value->size(), 3U);
}

}  // namespace
}  // namespace klamm::test
