// Drives the sender from the sending thread and the I/O thread at once, as in production, for ThreadSanitizer to check.

#include <atomic>
#include <thread>

#include "unit/producer/sender_harness.h"

namespace klamm::producer {
namespace {

/// A sender with its own I/O thread. Threading: the I/O thread and the test's thread.
class DrivenSender {
 public:
  explicit DrivenSender(const ProducerSettings& settings)
      : accumulator(settings, systemClock(), *random),
        sender(accumulator, network, metadata, systemClock(), *random, Log(), [](TimePoint) {}),
        topic(accumulator.topics().findOrAdd("t")) {
    metadata.addListener([this](const client::Snapshot& snapshot) { sender.onMetadata(*snapshot); });
    metadata.setTopic("t", {1});
    sender.applyTopic(topic, *metadata.snapshot());
    ioThread_ = std::thread([this] {
      while (isSending_) sender.tick();
    });
  }
  ~DrivenSender() {
    if (ioThread_.joinable()) stop();
  }
  /// Stops the I/O thread and all work in progress.
  void stop() {
    isSending_ = false;
    ioThread_.join();
    sender.abort(Error(ErrorCode::Closed, "the test ends"));
  }
  void respondToAll() {
    while (!network.pending().empty()) network.disconnect(1, client::Channel::General, ErrorCode::Closed);
  }
  /// Returns an incompressible value.
  std::string noise(std::size_t size) {
    std::string value(size, 'x');
    for (char& c : value) c = static_cast<char>(random->next());
    return value;
  }
  auto append(std::string_view value, SendCallback callback) {
    TimePoint deadline = systemClock().now() + 10s;
    return accumulator.append(topic, 0, {.topic = "t", .value = asBytes(value)}, callback, deadline);
  }

  klamm::test::MockNetworkClient network;
  klamm::test::FakeMetadata metadata;
  const std::unique_ptr<Random> random = seededRandom(1);
  RecordAccumulator accumulator;
  SenderDriver sender;
  Topic& topic;

 private:
  std::atomic<bool> isSending_ = true;
  std::thread ioThread_;
};

TEST(SenderThreads, ABatchMayExpireWhileAnotherThreadEncodesIt) {
  constexpr int kBatches = 20;
  ProducerSettings settings;
  settings.linger = 0ms;
  settings.deliveryTimeout = std::chrono::microseconds(200);  // shorter than the time to compress a batch
  settings.idempotent = false;
  settings.maxInFlight = kBatches;
  settings.compression = {compress::CompressionType::Gzip, {}};
  DrivenSender driven(settings);

  std::atomic<int> callbacks = 0;
  std::atomic<int> callbacksForOneRecord = 0;
  const std::string value = driven.noise(1'000'000);
  for (int i = 0; i < kBatches; ++i) {
    ASSERT_TRUE(driven.append(value, [&](const RecordMetadata&, const Error& error) {
      ++callbacks;
      if (error.message().find("1 record(s) for t-0 expired") != std::string::npos) ++callbacksForOneRecord;
    }));
    driven.sender.drive();
  }
  const TimePoint deadline = systemClock().now() + 30s;
  while (callbacks < kBatches && systemClock().now() < deadline) std::this_thread::yield();
  driven.stop();
  EXPECT_EQ(callbacks, kBatches) << "every callback should run once";
  EXPECT_EQ(callbacksForOneRecord, kBatches) << "every batch should expire and report its record count";
  driven.respondToAll();
  EXPECT_EQ(callbacks, kBatches);
}

TEST(SenderThreads, ABatchMayExpireWhileItsJobCompressesIt) {
  constexpr int kThreads = 2;
  constexpr int kRecords = 60;
  ProducerSettings settings;
  settings.linger = 10s;
  settings.batchSize = 60'000;
  settings.bufferMemory = 100'000'000;
  settings.deliveryTimeout = std::chrono::microseconds(500);
  settings.idempotent = false;
  settings.compression = {compress::CompressionType::Gzip, {}};
  DrivenSender driven(settings);

  std::atomic<int> callbacks = 0;
  const std::string value = driven.noise(50'000);  // one record per batch
  std::vector<std::thread> senders;
  for (int thread = 0; thread < kThreads; ++thread) {
    senders.emplace_back([&] {
      for (int i = 0; i < kRecords; ++i) {
        const auto appended = driven.append(value, [&callbacks](const RecordMetadata&, const Error&) { ++callbacks; });
        ASSERT_TRUE(appended);
        BatchCompressor& compressor = driven.accumulator.compressor();
        if (const auto job = compressor.takeJob()) static_cast<void>(compressor.run(*job));
      }
    });
  }
  for (std::thread& thread : senders) thread.join();
  driven.stop();
  driven.respondToAll();
  EXPECT_EQ(callbacks, kThreads * kRecords) << "every callback should run once";
}

}  // namespace
}  // namespace klamm::producer
