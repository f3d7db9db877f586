#include "client/network/tls_reloader.h"

#include <gtest/gtest.h>

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <thread>

#include "net/tls/context.h"
#include "network_client_fixture.h"

namespace klamm::client {
namespace {

/// Keeps the result of a read until the test asks for it.
class LoopWithReader final : public VirtualLoop {
 public:
  LoopWithReader() : VirtualLoop(Realistic) {}
  bool post(net::Task task) override {
    if (std::this_thread::get_id() == home_) return VirtualLoop::post(std::move(task));
    const std::lock_guard lock(mutex_);
    result_ = std::move(task);
    posted_.notify_one();
    return true;
  }
  void finishRead() {
    std::unique_lock lock(mutex_);
    ASSERT_TRUE(posted_.wait_for(lock, std::chrono::seconds(30), [this] { return static_cast<bool>(result_); }));
    VirtualLoop::post(std::exchange(result_, {}));
    lock.unlock();
    runPosted();
  }

 private:
  const std::thread::id home_ = std::this_thread::get_id();
  net::Task result_;
  std::mutex mutex_;
  std::condition_variable posted_;
};

class TlsReloading : public ::testing::Test {
 protected:
  enum class Disk { Same, Renewed, Broken };

  TlsReloading() {
    const auto reload = [this](std::string&) -> Result<std::shared_ptr<const net::TlsContext>> {
      ++reads_;
      if (disk_ == Disk::Broken) return fail(ErrorCode::InvalidClientConfig, "half a file");
      return disk_ == Disk::Renewed ? renewed_ : nullptr;
    };
    settings_.bootstrap = {{"boot", 9092}};
    settings_.tls = context({"", reload});
    client_.emplace(settings_, transport_, *random_,
                    Log([this](LogLevel, std::string_view line) { warnings_ += line.starts_with("cannot reload"); }));
    loop_.advance(TlsReloader::kInterval);
  }
  ~TlsReloading() override {
    client_->shutDown();
    loop_.runPosted();
  }

  static std::shared_ptr<const net::TlsContext> context(net::TlsSource source) {
    return net::TlsContext::make({}, net::TlsRole::Client, ErrorCode::InvalidClientConfig, std::move(source)).value();
  }
  void send() {
    client_->send(-1, Channel::General, MetadataRequest(), {.timeout = std::chrono::seconds(30)},
                  [this](const Result<MetadataResponse>& response) { failure_ = response.error(); });
    loop_.runPosted();
  }

  LoopWithReader loop_;
  FakeTransport transport_{loop_};
  std::unique_ptr<Random> random_ = seededRandom(3);
  const std::shared_ptr<const net::TlsContext> renewed_ = context({});
  std::atomic<Disk> disk_ = Disk::Same;
  std::atomic<int> reads_ = 0;
  int warnings_ = 0;
  Error failure_;
  ClientSettings settings_;
  std::optional<SocketNetworkClient> client_;
};

TEST_F(TlsReloading, ReadsTheFilesBeforeConnectingAtMostOnceASecond) {
  disk_ = Disk::Renewed;
  send();
  EXPECT_EQ(transport_.connections.size(), 0U);
  loop_.finishRead();
  EXPECT_EQ(net::TlsContext::current(settings_.tls), renewed_);
  transport_.last().drop({ErrorCode::NetworkException, "connection refused"});
  send();
  loop_.advance(Millis(500));
  EXPECT_EQ(transport_.connections.size(), 2U);
  EXPECT_EQ(reads_, 1);
}

TEST_F(TlsReloading, ARefusalFailsCallsOnlyIfTheFilesAreUnchanged) {
  send();
  loop_.finishRead();
  disk_ = Disk::Renewed;
  transport_.last().drop(ErrorCode::TlsFailed);
  loop_.finishRead();
  loop_.advance(Millis(500));
  EXPECT_FALSE(failure_);
  ASSERT_EQ(transport_.connections.size(), 2U);
  disk_ = Disk::Same;
  transport_.last().drop(ErrorCode::TlsFailed);
  loop_.finishRead();
  EXPECT_EQ(failure_.code(), ErrorCode::TlsFailed);
}

TEST_F(TlsReloading, AHangingOrFailingReadKeepsTheContextAndWarnsOnce) {
  disk_ = Disk::Broken;
  send();
  loop_.advance(TlsReloader::kInterval + Millis(100));
  ASSERT_EQ(transport_.connections.size(), 1U);
  EXPECT_EQ(warnings_, 1);
  loop_.finishRead();
  transport_.last().drop({ErrorCode::NetworkException, "connection refused"});
  loop_.advance(2 * TlsReloader::kInterval);
  send();
  loop_.finishRead();
  EXPECT_EQ(transport_.connections.size(), 2U);
  EXPECT_EQ(warnings_, 1);
  EXPECT_EQ(net::TlsContext::current(settings_.tls), settings_.tls);
}

}  // namespace
}  // namespace klamm::client
