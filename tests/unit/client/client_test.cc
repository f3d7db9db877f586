// The whole client on real sockets: threading, and timely completion whatever the peer does.

#include "client/client.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <future>
#include <thread>

#include "tiny_broker.h"

namespace klamm::client {
namespace {

TEST(Client, PreservesEachThreadsRequestOrder) {
  TinyBroker broker;
  const auto client = clientOf(broker.address());
  const auto snapshot = awaitUpdate(client->metadata(), 0, systemClock().now() + kTestTimeout);
  ASSERT_TRUE(snapshot) << snapshot.error().message();
  constexpr int kThreads = 4;
  constexpr int kEach = 500;
  std::array<std::vector<int>, kThreads> order;  // written only by the I/O thread
  std::atomic<int> left = kThreads * kEach;
  std::promise<void> done;
  std::vector<std::thread> threads;
  for (int thread = 0; thread < kThreads; ++thread) {
    threads.emplace_back([&, thread] {
      for (int i = 0; i < kEach; ++i) {
        client->network().send(7, Channel::General, brokersOnly(), {},
                               [&, thread, i](Result<protocol::MetadataResponse> response) {
                                 EXPECT_TRUE(response) << response.error().message();
                                 order[static_cast<std::size_t>(thread)].push_back(i);
                                 if (--left == 0) done.set_value();
                               });
      }
    });
  }
  for (std::thread& thread : threads) thread.join();
  ASSERT_EQ(done.get_future().wait_for(kTestTimeout), std::future_status::ready);
  for (const auto& seen : order) {
    ASSERT_EQ(seen.size(), static_cast<std::size_t>(kEach));
    EXPECT_TRUE(std::is_sorted(seen.begin(), seen.end()));
  }
}

TEST(Client, CloseDuringConcurrentSendsCompletesEveryRequestOnce) {
  TinyBroker broker;
  const auto client = clientOf(broker.address());
  std::atomic<int> submitted = 0;
  std::atomic<int> completed = 0;
  std::atomic<bool> stop = false;
  std::vector<std::thread> threads;
  for (int thread = 0; thread < 3; ++thread) {
    threads.emplace_back([&] {
      while (!stop) {
        ++submitted;
        client->network().send(kAnyNode, Channel::General, brokersOnly(), {},
                               [&](Result<protocol::MetadataResponse>) { ++completed; });
        while (submitted - completed > 200 && !stop) std::this_thread::yield();
      }
    });
  }
  while (completed < 500) std::this_thread::yield();
  client->close();
  stop = true;
  for (std::thread& thread : threads) thread.join();
  EXPECT_EQ(submitted, completed);
}

TEST(Client, ClosesPromptlyWhenBrokerIsUnresponsive) {
  SilentBroker broker;
  const auto client = clientOf(broker.address());
  std::promise<Error> ended;
  client->network().send(kAnyNode, Channel::General, brokersOnly(), {},
                         [&](Result<protocol::MetadataResponse> response) { ended.set_value(response.error()); });
  std::promise<Error> waited;
  client->metadata().await(0, TimePoint::max(), [&](Result<Snapshot> result) { waited.set_value(result.error()); });
  std::promise<Error> found;
  client->coordinators().find(CoordinatorType::Group, "g", TimePoint::max(),
                              [&](Result<NodeId> node) { found.set_value(node.error()); });
  const TimePoint before = systemClock().now();
  client->close();
  EXPECT_LT(systemClock().now() - before, std::chrono::seconds(5));
  EXPECT_EQ(ended.get_future().get().code(), ErrorCode::Closed);
  EXPECT_EQ(waited.get_future().get().code(), ErrorCode::Closed);
  EXPECT_EQ(found.get_future().get().code(), ErrorCode::Closed);
}

TEST(Client, ClosesEvenIfCallbackThrows) {
  SilentBroker broker;
  const auto client = clientOf(broker.address());
  client->metadata().await(0, TimePoint::max(), [](const Result<Snapshot>&) { throw std::bad_alloc(); });
  std::promise<Error> ended;
  client->network().send(kAnyNode, Channel::General, brokersOnly(), {},
                         [&](Result<protocol::MetadataResponse> response) { ended.set_value(response.error()); });
  client->close();
  EXPECT_EQ(ended.get_future().get().code(), ErrorCode::Closed);
}

TEST(Client, AllowsConcurrentClose) {
  SilentBroker broker;
  const auto client = clientOf(broker.address());
  client->loop().post(
      [] { std::this_thread::sleep_for(Millis(100)); });  // makes both close() calls wait for the I/O thread
  std::thread other([&] { EXPECT_NO_THROW(client->close()); });
  EXPECT_NO_THROW(client->close());
  other.join();
}

TEST(Client, TimeoutReportsConnectionRefused) {
  net::Endpoint nobody;
  {
    const SilentBroker gone;
    nobody = gone.address();
  }
  const auto client = clientOf(nobody);
  const auto result = awaitUpdate(client->metadata(), 0, systemClock().now() + Millis(200));
  ASSERT_FALSE(result);
  EXPECT_EQ(result.error().code(), ErrorCode::RequestTimedOut);
  EXPECT_NE(result.error().message().find(nobody.toString() + ": Connection refused"), std::string::npos)
      << result.error().message();
}

}  // namespace
}  // namespace klamm::client
