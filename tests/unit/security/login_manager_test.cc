#include "security/login/login_manager.h"

#include <gtest/gtest.h>

#include <future>
#include <thread>

#include "support/fakes/virtual_loop.h"

namespace klamm::security {
namespace {

using namespace std::chrono_literals;

class NumberedClient final : public SaslClient {
 public:
  explicit NumberedClient(int number) : number_(number) {}
  std::string firstMessage() override { return "token " + std::to_string(number_); }
  Result<std::optional<std::string>> respond(std::string_view) override { return std::optional<std::string>(); }

 private:
  int number_;
};

struct NumberedToken final : Credential {
  NumberedToken(int given, std::int64_t until) : number(given), expiry(until) {}
  Result<std::unique_ptr<SaslClient>> begin(std::string_view) const override {
    return std::make_unique<NumberedClient>(number);
  }
  std::optional<std::int64_t> expiresAt() const noexcept override { return expiry; }
  int number;
  std::int64_t expiry;
};

/// `provide` returns when the next token expires.
struct ScriptedSource final : CredentialSource {
  Result<std::shared_ptr<const Credential>> obtain(const std::atomic<bool>& cancelled) const override {
    const int number = ++calls;
    KLAMM_TRY_ASSIGN(const std::int64_t expiry, provide(cancelled));
    return std::make_shared<NumberedToken>(number, expiry);
  }
  Blocking obtainBlocks() const noexcept override { return blocking; }
  std::function<Result<std::int64_t>(const std::atomic<bool>&)> provide;
  Blocking blocking = Blocking::No;
  mutable std::atomic<int> calls = 0;
};

class LoginManagerTest : public ::testing::Test {
 protected:
  LoginManagerTest() { provideFor(1h); }

  void provideFor(Millis lifetime) {
    source_->provide = [this, lifetime](const auto&) { return loop_.clock().wallMillis() + lifetime.count(); };
  }
  std::string logIn() {
    outcome_ = "waiting";
    logins_.begin(this, "host", [this](Result<std::unique_ptr<SaslClient>> client) {
      outcome_ = client ? (*client)->firstMessage() : client.error().context();
    });
    return outcome_;
  }

  test::VirtualLoop loop_{test::VirtualLoop::Realistic};
  std::unique_ptr<Random> random_ = seededRandom(1);
  std::shared_ptr<ScriptedSource> source_ = std::make_shared<ScriptedSource>();
  LoginManager logins_{std::make_shared<SaslSettings>(SaslSettings{"OAUTHBEARER", source_}), loop_, *random_, {}};
  std::string outcome_;
};

TEST(RefreshDelay, KeepsTheBufferAndTheMinimumIfTheLifetimeAllowsIt) {
  const RefreshPolicy policy;
  EXPECT_EQ(refreshDelay(policy, 100min, 0), 80min);
  EXPECT_EQ(refreshDelay(policy, 10min, 0), 5min);
  EXPECT_EQ(refreshDelay(policy, 10s, 0), 8s);
  EXPECT_EQ(refreshDelay({.windowFactor = 0.5, .minPeriod = 8s, .buffer = 0s}, 10s, 0), 8s);
  EXPECT_EQ(refreshDelay({.windowFactor = 1, .windowJitter = 0.25}, 10s, 0.9), 10s);
}

TEST_F(LoginManagerTest, RefreshesBeforeTheTokenExpires) {
  EXPECT_EQ(source_->calls, 0);
  EXPECT_EQ(logIn(), "token 1");
  loop_.advance(47min);
  EXPECT_EQ(logIn(), "token 1");
  loop_.advance(5min);
  EXPECT_EQ(source_->calls, 2);
  EXPECT_EQ(logIn(), "token 2");
}

TEST_F(LoginManagerTest, ARefusedTokenIsReplacedEarlyButNotOften) {
  logIn();
  loop_.advance(1min);
  for (int refusal = 0; refusal < 3; ++refusal) logins_.onRefused();
  EXPECT_EQ(logIn(), "token 2");
}

TEST_F(LoginManagerTest, ProviderDownKeepsTheOldTokenAndRetriesWithBackoff) {
  logIn();
  source_->provide = [](const auto&) { return fail(ErrorCode::NetworkException, "down"); };
  loop_.advance(59min);
  EXPECT_EQ(logIn(), "token 1");
  loop_.advance(2min);
  const int calls = source_->calls;
  EXPECT_EQ(logIn(), "down");
  EXPECT_EQ(source_->calls, calls) << "a login must not cut the backoff short";
  EXPECT_LT(calls, 110);
  provideFor(1h);
  loop_.advance(12s);
  EXPECT_TRUE(logIn().starts_with("token"));
}

TEST_F(LoginManagerTest, AProviderThatRepeatsItsTokenCausesNoBusyLoop) {
  source_->provide = [expiry = loop_.clock().wallMillis() + 10'000](const auto&) { return expiry; };
  logIn();
  loop_.advance(60s);
  EXPECT_TRUE(logIn().starts_with("token")) << "the broker decides whether it has expired";
  EXPECT_LT(source_->calls, 20);
}

TEST_F(LoginManagerTest, ProviderDownDelaysNeitherLoginsNorShutdown) {
  logIn();
  source_->blocking = Blocking::Awaited;
  source_->provide = [](const std::atomic<bool>& cancelled) {
    while (!cancelled) std::this_thread::yield();
    return 0;
  };
  loop_.advance(55min);
  EXPECT_EQ(logIn(), "token 1");
  loop_.advance(10min);
  EXPECT_EQ(logIn(), "waiting");
  logins_.shutDown();
  EXPECT_EQ(source_->calls, 2);
}

TEST_F(LoginManagerTest, ShutdownLeavesACallBehindThatCannotBeInterrupted) {
  std::promise<void> release;
  source_->blocking = Blocking::Abandoned;
  source_->provide = [released = release.get_future().share()](const auto&) {
    released.wait();
    return 0;
  };
  EXPECT_EQ(logIn(), "waiting");
  logins_.shutDown();
  release.set_value();
}

}  // namespace
}  // namespace klamm::security
