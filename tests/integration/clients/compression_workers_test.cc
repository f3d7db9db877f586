// A producer's compression workers, with real threads and brokers.

#include <atomic>
#include <filesystem>
#include <fstream>
#include <thread>

#include "integration/clients/client_test.h"

namespace klamm::test {
namespace {

constexpr int kMaxWorkers = 3;

int workerCount() {
  int count = 0;
  for (const auto& task : std::filesystem::directory_iterator("/proc/self/task")) {
    std::string name;
    std::ifstream(task.path() / "comm") >> name;
    if (name == "klamm-compress") ++count;
  }
  return count;
}

/// Record `n` goes to partition `n % partitions`. Its value is its number and a piece of a text that is slow to
/// compress.
class CompressionWorkers : public ClientTest {
 protected:
  static constexpr std::size_t kValueSize = 4000;

  void SetUp() override {
    if (!std::filesystem::exists("/proc/self/task")) GTEST_SKIP() << "needs /proc to count threads";
    const auto random = seededRandom(1);
    for (char& letter : text_) letter = static_cast<char>('a' + random->below(12));
  }
  [[nodiscard]] static Config producerConfig(const char* codec) {
    // High levels make compression the bottleneck, even beside a slow broker.
    return config({{"compression.type", codec}, {"compression.gzip.level", "9"}, {"compression.zstd.level", "9"}})
        .set("klamm.compression.threads", kMaxWorkers);
  }
  [[nodiscard]] std::string valueOf(int number) const {
    return std::to_string(number) + text_.substr(static_cast<std::size_t>(number) * 4099 % 1'000'000, kValueSize);
  }
  void sendMore(TextProducer& producer, int records) {
    for (const int end = sent + records; sent < end; ++sent) {
      producer.send({.topic = topic, .partition = sent % partitions, .value = valueOf(sent)},
                    [this](const RecordMetadata&, const Error& error) { ++(error ? failed : delivered); });
    }
  }
  /// Returns false if no worker has started within `maxRecords`.
  [[nodiscard]] bool sendUntilAWorkerStarts(TextProducer& producer, int maxRecords = 50'000) {
    for (const int end = sent + maxRecords; sent < end && workerCount() == 0;) sendMore(producer, 200);
    return workerCount() > 0;
  }
  void expectAllRecordsInOrder() {
    EXPECT_EQ(delivered, sent);
    TextConsumer consumer(consumerConfig(""));
    std::vector<TopicPartition> all;
    for (std::int32_t partition = 0; partition < partitions; ++partition) all.push_back({topic, partition});
    consumer.assign(all);
    std::vector<int> counts(all.size());
    int read = 0, wrong = 0;
    eventually("all records are read", [&] {
      for (const auto& record : consumer.poll(100ms)) {
        const int index = counts[static_cast<std::size_t>(record.partition)]++;
        if (record.value != valueOf(index * partitions + record.partition)) ++wrong;
        ++read;
      }
      return read >= sent;
    });
    EXPECT_EQ(read, sent);
    EXPECT_EQ(wrong, 0);
  }

  std::int32_t partitions = 1;
  std::string topic;
  int sent = 0;
  std::atomic<int> delivered = 0, failed = 0;

 private:
  std::string text_ = std::string(1'000'000 + kValueSize, 'a');
};

class WorkersWithEveryCodec : public CompressionWorkers,
                              public ::testing::WithParamInterface<std::tuple<const char*, std::int32_t>> {};

TEST_P(WorkersWithEveryCodec, KeepTheOrderAndContentOfEachPartition) {
  partitions = std::get<1>(GetParam());
  topic = makeTopic("workers", partitions);
  TextProducer producer(producerConfig(std::get<0>(GetParam())));
  // snappy and lz4 may be too fast to need a worker, above all if a sanitizer slows down all other code.
  const std::string_view codec = std::get<0>(GetParam());
  const bool isFast = codec == "snappy" || codec == "lz4";
  EXPECT_TRUE(sendUntilAWorkerStarts(producer, isFast ? 5000 : 50'000) || isFast);
  sendMore(producer, 1000);
  producer.flush();
  EXPECT_LE(workerCount(), kMaxWorkers);
  expectAllRecordsInOrder();
}

INSTANTIATE_TEST_SUITE_P(Producer, WorkersWithEveryCodec,
                         ::testing::Combine(::testing::Values("gzip", "snappy", "lz4", "zstd"),
                                            ::testing::Values(1, 6)),
                         [](const auto& named) {
                           return std::get<0>(named.param) + ("_" + std::to_string(std::get<1>(named.param)));
                         });

TEST_F(CompressionWorkers, EndUnderLightLoadAndReturnUnderHeavyLoad) {
  topic = makeTopic("workers");
  TextProducer producer(producerConfig("gzip"));
  ASSERT_TRUE(sendUntilAWorkerStarts(producer));
  eventually("the workers have ended", [&] {
    sendMore(producer, 1);
    producer.flush();
    return workerCount() == 0;
  });
  EXPECT_TRUE(sendUntilAWorkerStarts(producer));
  producer.flush();
  expectAllRecordsInOrder();
}

TEST_F(CompressionWorkers, DoNotStartIfTheyAreTurnedOff) {
  topic = makeTopic("workers");
  TextProducer producer(producerConfig("gzip").set("klamm.compression.threads", 0));
  sendMore(producer, 1000);
  producer.flush();
  EXPECT_EQ(workerCount(), 0);
  expectAllRecordsInOrder();
}

TEST_F(CompressionWorkers, EndWithAProducerThatIsClosedWhileTheyWork) {
  topic = makeTopic("workers");
  TextProducer producer(producerConfig("gzip"));
  ASSERT_TRUE(sendUntilAWorkerStarts(producer));
  sendMore(producer, 1000);
  producer.close(0ms);
  EXPECT_EQ(delivered + failed, sent);
  // A thread may stay in /proc for a moment after it was joined.
  eventually("the workers have ended", [] { return workerCount() == 0; });
}

TEST_F(CompressionWorkers, CompressNothingOfAnAbortedTransactionIntoTheNext) {
  topic = makeTopic("workers");
  TextProducer producer(producerConfig("gzip").set("transactional.id", uniqueName("workers")));
  producer.initTransactions();
  producer.beginTransaction();
  ASSERT_TRUE(sendUntilAWorkerStarts(producer));
  sendMore(producer, 1000);
  producer.abortTransaction();
  EXPECT_EQ(delivered + failed, sent);

  sent = delivered = 0;
  producer.beginTransaction();
  sendMore(producer, 1000);
  producer.commitTransaction();
  expectAllRecordsInOrder();
}

}  // namespace
}  // namespace klamm::test
