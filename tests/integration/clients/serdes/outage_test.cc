// Each kind of consumer meets a new schema id while the registry is down, or a record of another type.

#include <gmock/gmock.h>
#include <klamm/broker/embedded.h>
#include <klamm/parallel_consumer.h>
#include <klamm/registry.h>
#include <klamm/serdes/avro.h>
#include <klamm/transform.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <thread>

namespace klamm {
namespace {

using ::testing::ElementsAre;

constexpr std::string_view kSchema = R"("string")";
constexpr int kFailures = 3;

/// Reaches the registry only after a few attempts at an address where nothing listens.
struct RecoveringDeserializer final : Deserializer<std::string> {
  std::string deserialize(const DeserializationContext& context, BytesView bytes) override {
    return (++calls <= kFailures ? down : up)->deserialize(context, bytes);
  }
  std::shared_ptr<Deserializer<std::string>> down;
  std::shared_ptr<Deserializer<std::string>> up;
  std::atomic<int> calls = 0;
};

/// Calls `interrupt` on its own thread when the first client connects, and never responds.
class SilentServer {
 public:
  explicit SilentServer(const std::function<void()>& interrupt) {
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address);
    auto* generic = reinterpret_cast<sockaddr*>(&address);
    EXPECT_EQ(::bind(listener_, generic, size) | ::listen(listener_, 8), 0);
    EXPECT_EQ(::getsockname(listener_, generic, &size), 0);
    url = "http://127.0.0.1:" + std::to_string(ntohs(address.sin_port));
    thread_ = std::thread([this, interrupt] {
      client_ = ::accept(listener_, nullptr, nullptr);
      interrupt();
    });
  }
  ~SilentServer() {
    thread_.join();
    ::close(client_);
    ::close(listener_);
  }
  std::string url;

 private:
  int listener_ = ::socket(AF_INET, SOCK_STREAM, 0);
  int client_ = -1;
  std::thread thread_;
};

struct RegistryOutage : ::testing::Test {
  RegistryOutage() {
    config.set("group.id", "g").set("auto.offset.reset", "earliest").set("enable.auto.commit", false);
    const auto client = SchemaRegistry::connect({{"schema.registry.url", registry.url()}});
    Producer<std::string, std::string> producer(config,
                                                {.valueSerializer = avroSerializer<std::string>(client, kSchema)});
    producer.send({.topic = "orders", .value = "tea"}).get();
    reader->up = avroDeserializer<std::string>(client, kSchema);
    failAt("http://127.0.0.1:1");
  }
  void failAt(const std::string& url) const {
    const auto client = SchemaRegistry::connect({{"schema.registry.url", url},
                                                 {"max.retries", 0},
                                                 {"schema.registry.timeout.ms", 3'600'000},
                                                 {"http.read.timeout.ms", 3'600'000}});
    reader->down = avroDeserializer<std::string>(client, kSchema);
  }
  void handleInParallel() {
    ParallelConsumer<std::string, std::string> consumer(
        config, {.retry = {.attempts = 1}, .deadLetterTopic = "dead", .valueDeserializer = reader});
    consumer.run({"orders"}, [&](const auto& record, Attempt& attempt) {
      EXPECT_EQ(attempt.number(), 1);
      seen.push_back(*record.value);
      consumer.stop();
    });
  }

  broker::Embedded kafka = broker::Embedded::start();
  Config config = kafka.clientConfig();
  EmbeddedRegistry registry{config};
  std::shared_ptr<RecoveringDeserializer> reader = std::make_shared<RecoveringDeserializer>();
  std::vector<std::string> seen;
};

TEST_F(RegistryOutage, PollKeepsThePosition) {
  Consumer<std::string, std::string> consumer(config, {.valueDeserializer = reader});
  consumer.subscribe({"orders"});
  for (int i = 0; i < kFailures; ++i) {
    EXPECT_THROW((void)consumer.poll(std::chrono::minutes(1)), RegistryUnavailableException);
    EXPECT_EQ(consumer.position({"orders", 0}), 0);
  }
  for (const auto& record : consumer.poll(std::chrono::minutes(1))) seen.push_back(*record.value);
  EXPECT_THAT(seen, ElementsAre("tea"));
}

TEST_F(RegistryOutage, AParallelConsumerStopsForAWrongUrlAndOutlastsAnOutage) {
  failAt(registry.url() + "/elsewhere");
  EXPECT_THROW(handleInParallel(), RegistryAccessException);
  failAt("http://127.0.0.1:1");
  handleInParallel();
  EXPECT_THAT(seen, ElementsAre("tea"));
  EXPECT_THAT(kafka.values("dead"), ElementsAre());
}

TEST_F(RegistryOutage, ARecordOfAnotherTypeIsNeitherSkippedNorADeadLetter) {
  const auto payments = avroDeserializer(SchemaRegistry::connect({{"schema.registry.url", registry.url()}}),
                                         R"({"type":"record","name":"Payment","fields":[]})");
  const auto writer = avroSerializer(SchemaRegistry::connect({{"schema.registry.url", registry.url()}}),
                                     R"({"type":"record","name":"Refund","fields":[]})");
  Producer<std::string, AvroValue>(config, {.valueSerializer = writer})
      .send({.topic = "payments", .value = AvroValue::record()})
      .get();
  {
    ParallelConsumer<std::string, AvroValue> parallel(config,
                                                      {.deadLetterTopic = "dead", .valueDeserializer = payments});
    EXPECT_THROW(parallel.run({"payments"}, [&](const auto&) { parallel.stop(); }), SchemaMismatchException);
  }
  EXPECT_THAT(kafka.values("dead"), ElementsAre());
  Consumer<std::string, AvroValue> consumer(config, {.valueDeserializer = payments});
  consumer.subscribe({"payments"});
  EXPECT_THROW((void)consumer.poll(std::chrono::minutes(1)), AtRecord<SchemaMismatchException>);
  EXPECT_EQ(consumer.position({"payments", 0}), 0);
}

TEST_F(RegistryOutage, WakeupInterruptsALookupAndKeepsThePosition) {
  Consumer<std::string, std::string> consumer(config, {.valueDeserializer = reader});
  consumer.assign({{"orders", 0}});
  const SilentServer server([&] { consumer.wakeup(); });
  failAt(server.url);
  EXPECT_THROW((void)consumer.poll(std::chrono::minutes(1)), WakeupException);
  EXPECT_EQ(consumer.position({"orders", 0}), 0);
  reader->calls = kFailures;
  for (const auto& record : consumer.poll(std::chrono::minutes(1))) seen.push_back(*record.value);
  EXPECT_THAT(seen, ElementsAre("tea"));
}

TEST_F(RegistryOutage, StoppingAParallelConsumerInterruptsALookupAndLeavesItsRecord) {
  {
    ParallelConsumer<std::string, std::string> consumer(
        config, {.retry = {.attempts = 1}, .deadLetterTopic = "dead", .valueDeserializer = reader});
    const SilentServer server([&] { consumer.stop(std::chrono::hours(1)); });
    failAt(server.url);
    consumer.run({"orders"}, [](const auto&) { ADD_FAILURE() << "a handler ran"; });
  }
  reader->calls = kFailures;
  handleInParallel();
  EXPECT_THAT(seen, ElementsAre("tea"));
  EXPECT_THAT(kafka.values("dead"), ElementsAre());
}

TEST_F(RegistryOutage, TheTransformLoopRetriesReadsAndWrites) {
  config.set("isolation.level", "read_committed").set("transactional.id", "t");
  Consumer<std::string, std::string> consumer(config, {.valueDeserializer = reader});
  Producer<std::string, std::string> producer(config);
  producer.initTransactions();
  consumer.subscribe({"orders"});
  const auto copy = [&](const auto& record) {
    producer.send({.topic = "copies", .value = record.value}).get();
    seen.push_back(*record.value);
    if (seen.size() == 1) throwError(ErrorCode::RegistryUnavailable);  // as a serializer would
  };
  consumeTransformProduce(consumer, producer, copy,
                          {.retryBackoff = Millis(1),
                           .onBadRecord = [](const auto& bad) { ADD_FAILURE() << bad.what(); },
                           .onCommit = [&](std::size_t) { consumer.wakeup(); }});
  EXPECT_THAT(kafka.values("copies", {.atLeast = 1}), ElementsAre("tea"));
}

}  // namespace
}  // namespace klamm
