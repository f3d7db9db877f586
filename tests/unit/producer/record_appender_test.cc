// Which thread compresses a batch, and which one hands it to the connection, where TLS encrypts it.

#include <klamm/producer.h>

#include <future>

#include "unit/producer/client_fixture.h"

namespace klamm::producer {
namespace {

using detail::SendMode;

/// The I/O thread is blocked from start() until finish(), so only the test's thread can do any work.
class CallerThread : public ::testing::TestWithParam<SendMode> {
 protected:
  static constexpr int kRecords = 40;

  void start(compress::CompressionType codec, bool hasTls) {
    settings.compression.type = codec;
    settings.compressionThreads = 2;
    settings.idempotent = false;
    settings.linger = {};
    auto own = std::make_unique<LoopClient>();
    client = own.get();
    if (hasTls) client->pretendTls();
    client->metadata().setTopic("t", {1});
    producer.reset(new NetworkProducer(settings, std::move(own), nullptr, systemClock(), systemRandom()));
    // After this, the topic is known, and no other thread is driving.
    ASSERT_TRUE(producer->send({.topic = "t"}, {}) && producer->flush(Millis::max()));
    std::promise<void> blocked;
    std::future<void> isBlocked = blocked.get_future();
    client->loop().post([this, blocked = std::move(blocked)]() mutable {
      blocked.set_value();
      released.get_future().wait();
    });
    isBlocked.wait();
    client->network().submitted = 0;
  }
  void sendAll(SendMode mode) {
    for (int i = 0; i < kRecords; ++i) {
      EXPECT_TRUE(detail::sendAs(mode, *producer, {.topic = "t", .value = asBytes(value)},
                                 [this](const RecordMetadata&, const Error& error) { delivered += error ? 0 : 1; }));
    }
  }
  /// No flush drives the sender here, so the sends must have woken the I/O thread.
  void finish() {
    released.set_value();
    const TimePoint deadline = systemClock().now() + std::chrono::seconds(60);
    while (delivered < kRecords && systemClock().now() < deadline) std::this_thread::sleep_for(Millis(1));
    EXPECT_EQ(delivered, kRecords);
  }
  [[nodiscard]] double availableMemory() const {
    const Metrics metrics = producer->metrics();
    return std::ranges::find(metrics, "buffer-available-bytes", &Metric::name)->value;
  }

  const std::string value = std::string(20'000, 'x');
  ProducerSettings settings;
  std::promise<void> released;
  std::atomic<int> delivered = 0;
  LoopClient* client = nullptr;
  std::unique_ptr<NetworkProducer> producer;
};

TEST_P(CallerThread, NeverCompresses) {
  start(compress::CompressionType::Zstd, /*hasTls=*/false);
  sendAll(GetParam());
  EXPECT_TRUE(producer->flushAsync(Millis(60'000), {}));
  EXPECT_LE(availableMemory(), static_cast<double>(settings.bufferMemory - kRecords * value.size()))
      << "a compressed batch would have returned most of its memory";
  EXPECT_EQ(client->network().submitted, 0U);
  finish();
}

TEST_P(CallerThread, EncryptsOnlyIfItMayBlock) {
  start(compress::CompressionType::None, /*hasTls=*/true);
  sendAll(GetParam());
  EXPECT_EQ(client->network().submitted > 0, GetParam() == SendMode::Block);
  finish();
}

TEST_P(CallerThread, SendsPlainBatchesItself) {
  start(compress::CompressionType::None, /*hasTls=*/false);
  sendAll(GetParam());
  EXPECT_GT(client->network().submitted, 0U);
  finish();
}

INSTANTIATE_TEST_SUITE_P(EveryMode, CallerThread,
                         ::testing::Values(SendMode::Block, SendMode::Refuse, SendMode::Queue, SendMode::WaitForRoom));

}  // namespace
}  // namespace klamm::producer
