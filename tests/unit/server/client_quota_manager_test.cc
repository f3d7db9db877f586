#include "server/client_quota_manager.h"

#include <gtest/gtest.h>

namespace klamm::broker::server {
namespace {

using namespace std::chrono_literals;
using image::QuotaEntity;

class ClientQuotaManagerTest : public testing::Test {
 protected:
  void set(const QuotaEntity& entity, double rate, std::string_view key = image::kProducerByteRate) {
    quotas_.entities[entity][std::string(key)] = rate;
    manager_.update(std::make_shared<image::ClientQuotas>(quotas_));
  }
  Millis use(const std::string& user, const std::string& clientId, double amount, QuotaType type = QuotaType::Produce) {
    return manager_.record(type, {.principal = {.name = user}, .clientId = clientId}, amount, now_);
  }

  ClientQuotaManager manager_{config::BrokerConfig::make({}).value()};
  image::ClientQuotas quotas_;
  TimePoint now_ = {};
};

TEST_F(ClientQuotaManagerTest, TheMostSpecificEntityWinsAndDecidesWhoSharesTheQuota) {
  constexpr auto kDefault = std::nullopt;
  const QuotaEntity fromLastToFirst[] = {
      {{"client-id", kDefault}},
      {{"client-id", "c"}},
      {{"user", kDefault}},
      {{"user", kDefault}, {"client-id", kDefault}},
      {{"user", kDefault}, {"client-id", "c"}},
      {{"user", "u"}},
      {{"user", "u"}, {"client-id", kDefault}},
      {{"user", "u"}, {"client-id", "c"}},
  };
  EXPECT_FALSE(manager_.isEnabled(QuotaType::Produce));
  for (double rate = 0; const QuotaEntity& entity : fromLastToFirst) {
    rate += 1000;
    SCOPED_TRACE(rate);
    now_ += 1h;
    set(entity, rate);
    EXPECT_EQ(use("u", "c", 12 * rate), 2s);
    EXPECT_EQ(use("other", "c", 0), entity.contains("user") ? 0s : 2s);
    EXPECT_EQ(use("u", "other", 0), entity.contains("client-id") ? 0s : 2s);
  }
}

TEST_F(ClientQuotaManagerTest, EachTypeFindsItsOwnEntity) {
  set({{"user", "u"}, {"client-id", "c"}}, 1000);
  set({{"client-id", std::nullopt}}, 10, image::kConsumerByteRate);
  EXPECT_EQ(use("u", "c", 110, QuotaType::Fetch), 1s);
  EXPECT_EQ(use("u", "c", 110), 0s);
  EXPECT_EQ(use("u", "", 1e9, QuotaType::Fetch), 0s) << "no default applies to an empty client id";
}

TEST_F(ClientQuotaManagerTest, AChangeAppliesAtOnceAndLeavesOtherQuotasAlone) {
  set({{"user", "u"}}, 1);
  set({{"user", "other"}}, 1);
  EXPECT_GT(use("u", "c", 1e30), 24 * 24h);
  EXPECT_EQ(use("u", "c", 1e30), Millis(INT32_MAX));
  EXPECT_EQ(use("other", "c", 15), 5s);
  set({{"user", "u"}}, 100);
  EXPECT_EQ(use("u", "c", 1100), 1s);
  EXPECT_EQ(use("other", "c", 0), 5s);
  manager_.update(nullptr);
  EXPECT_EQ(use("u", "c", 1e9), 0s);
  EXPECT_EQ(manager_.bucketCount(), 0U);
}

TEST_F(ClientQuotaManagerTest, TheWindowKeysSetTheBurstWhichIdleTimeDoesNotEnlarge) {
  manager_ = ClientQuotaManager(config::BrokerConfig::make({{"quota.window.num", "3"},
                                                            {"quota.window.size.seconds", "2"},
                                                            {"controller.quota.window.num", "5"},
                                                            {"controller.quota.window.size.seconds", "3"}})
                                    .value());
  for (const auto key : {image::kProducerByteRate, image::kControllerMutationRate, image::kRequestPercentage})
    set({{"user", "u"}}, 1, key);
  for (int round = 0; round < 2; ++round, now_ += 1h) {
    EXPECT_EQ(use("u", "c", 100), 96s);
    EXPECT_EQ(use("u", "c", 100, QuotaType::ControllerMutation), 85s);
    EXPECT_EQ(use("u", "c", 100, QuotaType::Request), 2s);
  }
}

TEST_F(ClientQuotaManagerTest, ARequestQuotaForgetsADebtWithinTheBurstTime) {
  set({{"user", "u"}}, 1, image::kRequestPercentage);
  EXPECT_EQ(use("u", "c", 1e6, QuotaType::Request), 1s);
  now_ += 10s;
  EXPECT_EQ(use("u", "c", 0, QuotaType::Request), 0s);
}

TEST_F(ClientQuotaManagerTest, ManyClientIdsUseBoundedMemoryAndDoNotFreeAnActiveClient) {
  set({{"client-id", std::nullopt}}, 1);
  EXPECT_EQ(use("u", "busy", 20), 10s);
  const std::string padding(30'000, 'x');
  for (int i = 0; i < 1000; ++i) {
    use("u", std::to_string(i) + padding, 1);
    EXPECT_EQ(use("u", "busy", 0), 10s);
  }
  EXPECT_LE(manager_.bucketCount(), ClientQuotaManager::kMaxBytes / padding.size() + 1);
  now_ += 20s;
  use("u", "new", 1);
  EXPECT_EQ(manager_.bucketCount(), 1U);
}

TEST_F(ClientQuotaManagerTest, AFloodNeitherClearsAUsersDebtNorPilesUpAnothers) {
  set({{"client-id", std::nullopt}}, 1);
  set({{"user", "mallory"}}, 1);
  EXPECT_EQ(use("mallory", "c", 20), 10s);
  for (int i = 0; i < 1000; ++i) {
    use("u", std::to_string(i) + std::string(30'000, 'x'), 1);
    use("u", "victim", 100);
  }
  EXPECT_EQ(use("mallory", "c", 0), 10s);
  EXPECT_EQ(use("u", "victim", 0), 400s);
}

TEST_F(ClientQuotaManagerTest, RefusedConnectionsAreNotCounted) {
  set({{"ip", "2001:DB8:0::1"}}, 2, image::kConnectionCreationRate);
  for (int i = 0; i < 20; ++i) EXPECT_EQ(manager_.admitConnection("2001:db8::1", now_), 0s);
  for (int i = 0; i < 20; ++i) EXPECT_EQ(manager_.admitConnection("2001:db8::1", now_), 500ms);
  EXPECT_EQ(manager_.admitConnection("2001:db8::2", now_), 0s);
  EXPECT_EQ(manager_.admitConnection("2001:db8::1", now_ + 500ms), 0s);
}

}  // namespace
}  // namespace klamm::broker::server
