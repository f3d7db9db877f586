#include "handlers/handler.h"

#include <gtest/gtest.h>

#include "image/features.h"
#include "node/node.h"
#include "protocol/12_heartbeat.h"
#include "server/api_versions.h"
#include "support/fakes/inline_executor.h"
#include "support/fakes/memory_disk.h"
#include "support/fakes/virtual_loop.h"

namespace klamm::broker::handlers {
namespace {

/// Records the outcome of one request.
class RecordingTarget final : public server::ResponseTarget {
 public:
  void respond(protocol::ConstMessage, std::int16_t version) override {
    ++responses_;
    version_ = version;
  }
  void skipResponse() override { ++skips_; }
  void close(Error reason) override {
    ++closes_;
    reason_ = std::move(reason);
  }
  int responses_ = 0, skips_ = 0, closes_ = 0;
  std::int16_t version_ = -1;
  Error reason_;
};

struct ImmediateHeartbeat {
  using Request = protocol::HeartbeatRequest;
  static Request::Response handle(Context& context, const Request& request) {
    Request::Response response;
    response.errorCode =
        context.version() == 3 && request.groupId == "g" ? ErrorCode::None : ErrorCode::UnknownServerError;
    last = response.errorCode;
    return response;
  }
  static inline ErrorCode last = ErrorCode::UnknownServerError;
};

struct AsyncHeartbeat {
  using Request = protocol::HeartbeatRequest;
  static void handle(Context&, Request, Reply<Request::Response> reply) { parked.push_back(std::move(reply)); }
  static inline std::vector<Reply<Request::Response>> parked;
};

static_assert(ImmediateHandler<ImmediateHeartbeat> && !AsyncHandler<ImmediateHeartbeat>);
static_assert(AsyncHandler<AsyncHeartbeat> && !ImmediateHandler<AsyncHeartbeat>);
static_assert(!std::is_copy_constructible_v<Reply<protocol::HeartbeatResponse>>);

class HandlerTest : public testing::Test {
 protected:
  ~HandlerTest() override { AsyncHeartbeat::parked.clear(); }
  template <class H>
  Status run(const Buffer& body) {
    request_.apiVersion = 3;
    server::ResponseSlot slot(target_);
    return serve<H>(node_->context(), request_, body, slot);
  }
  static Buffer body() {
    protocol::HeartbeatRequest request;
    request.groupId = "g";
    return protocol::encodeToBuffer(request, /*version=*/3).value();
  }
  std::shared_ptr<RecordingTarget> target_ = std::make_shared<RecordingTarget>();
  server::RequestContext request_;
  test::VirtualLoop loop_;
  test::MemoryDisk disk_;
  test::LoopExecutor worker_{loop_};
  config::BrokerConfig config_ = config::BrokerConfig::make({{"log.dirs", "/data"}}).value();
  std::unique_ptr<Random> random_ = seededRandom(1);
  std::unique_ptr<Node> node_ =
      Node::start({.config = config_, .disk = disk_, .worker = worker_, .loop = loop_, .random = *random_}).value();
};

TEST_F(HandlerTest, DecodesAndRespondsInTheRequestsVersion) {
  ASSERT_TRUE(run<ImmediateHeartbeat>(body()));
  EXPECT_EQ(ImmediateHeartbeat::last, ErrorCode::None);
  EXPECT_EQ(target_->responses_, 1);
  EXPECT_EQ(target_->version_, 3);
  EXPECT_EQ(target_->closes_, 0);
}

TEST_F(HandlerTest, RejectsEveryTruncatedBodyWithoutCallingTheHandler) {
  const Buffer whole = body();
  for (std::size_t length = 0; length < whole.size(); ++length) {
    target_ = std::make_shared<RecordingTarget>();
    const Status status = run<ImmediateHeartbeat>(whole.slice(0, length));
    ASSERT_FALSE(status) << length;
    EXPECT_NE(status.error().context().find("Heartbeat"), std::string::npos) << status.error().context();
    EXPECT_EQ(target_->responses_, 0);
  }
}

TEST_F(HandlerTest, AMalformedBodyClosesTheConnectionWithTheDecodersError) {
  const server::HandlerEntry* heartbeat = handlerTable().find(protocol::ApiKey::Heartbeat);
  heartbeat->run(node_->context(), request_, body().slice(0, 1), target_);
  EXPECT_EQ(target_->closes_, 1);
  EXPECT_EQ(target_->reason_.code(), ErrorCode::InvalidRequest);
}

TEST_F(HandlerTest, KeepsAParkedReplyUntilItIsUsed) {
  ASSERT_TRUE(run<AsyncHeartbeat>(body()));
  EXPECT_EQ(target_->responses_ + target_->closes_, 0);
  AsyncHeartbeat::parked.front()({});
  EXPECT_FALSE(AsyncHeartbeat::parked.front().pending());
  AsyncHeartbeat::parked.clear();
  EXPECT_EQ(target_->responses_, 1);
  EXPECT_EQ(target_->closes_, 0);
}

TEST_F(HandlerTest, DroppingAReplyClosesItsConnection) {
  ASSERT_TRUE(run<AsyncHeartbeat>(body()));
  AsyncHeartbeat::parked.clear();
  EXPECT_EQ(target_->closes_, 1);
  EXPECT_EQ(target_->reason_.code(), ErrorCode::BrokerNotAvailable);
}

TEST_F(HandlerTest, OverwritingAReplyClosesItsConnection) {
  ASSERT_TRUE(run<AsyncHeartbeat>(body()));
  const auto first = target_;
  target_ = std::make_shared<RecordingTarget>();
  ASSERT_TRUE(run<AsyncHeartbeat>(body()));
  AsyncHeartbeat::parked.front() = std::move(AsyncHeartbeat::parked.back());
  EXPECT_EQ(first->closes_, 1);
  AsyncHeartbeat::parked.pop_back();
  EXPECT_EQ(target_->closes_, 0);
}

TEST(HandlerTable, IsSortedByKeyWithEachApiOnce) {
  const auto entries = handlerTable().entries;
  ASSERT_GE(entries.size(), 24U);
  for (std::size_t i = 1; i < entries.size(); ++i) EXPECT_LT(entries[i - 1]->api, entries[i]->api);
  EXPECT_EQ(handlerTable().find(protocol::ApiKey::Vote), nullptr) << "only controllers should serve Vote";
}

TEST(HandlerTable, MatchesTheApiVersionsResponse) {
  const auto response = server::apiVersions(handlerTable(), image::ClusterImage(), /*version=*/4);
  ASSERT_EQ(response.apiKeys.size(), handlerTable().entries.size());
  for (const auto& key : response.apiKeys) {
    const protocol::Versions versions =
        protocol::apiInfo(static_cast<protocol::ApiKey>(key.apiKey)).announcedVersions();
    EXPECT_EQ(key.minVersion, versions.first);
    EXPECT_EQ(key.maxVersion, versions.last);
  }
}

TEST(HandlerTable, ReportsFeaturesWithAMinimumOfZeroToNewClientsOnly) {
  const image::ClusterImage image;
  EXPECT_EQ(server::apiVersions(handlerTable(), image, /*version=*/3).supportedFeatures.size(), 1U);
  EXPECT_EQ(server::apiVersions(handlerTable(), image, /*version=*/4).supportedFeatures.size(),
            image::kSupportedFeatures.size());
}

}  // namespace
}  // namespace klamm::broker::handlers
