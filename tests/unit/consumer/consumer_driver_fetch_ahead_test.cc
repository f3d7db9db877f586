// Tests a complete consumer whose responses arrive in pieces.

#include "consumer_fixture.h"
#include "fetch_frame.h"

namespace klamm::consumer {
namespace {

using Offsets = std::vector<std::int64_t>;

constexpr std::int16_t kWithNames = 12;  // the last Fetch version that uses topic names

/// A consumer of partition 0. The test decides when the broker responds. Threading: the test's thread.
class FetchAhead : public ::testing::Test {
 protected:
  FetchAhead() {
    fixture_.broker.silent = true;
    EXPECT_TRUE(fixture_.backend->assign({kT0}));
    EXPECT_TRUE(fixture_.backend->seek(kT0, {.offset = 0}));
    EXPECT_TRUE(fixture_.poll().empty());
    respond(0);  // opens the session
    EXPECT_EQ(fixture_.poll(), (Offsets{0, 1}));
  }
  ~FetchAhead() override {
    while (auto call = fixture_.network.find<protocol::FetchRequest>()) call.fail(ErrorCode::Closed);
  }
  static protocol::FetchResponse response(std::int64_t offset) {
    protocol::FetchResponse response;
    response.sessionId = 1;
    auto& topic = response.responses.emplace_back();
    topic.topic = "t";
    auto& data = topic.partitions.emplace_back();
    data.highWatermark = 100;
    data.records = BufferChain(makeBatch({.baseOffset = offset, .count = 2}));
    return response;
  }
  void respond(std::int64_t offset) { fixture_.network.take<protocol::FetchRequest>().respond(response(offset)); }
  /// Delivers the response to the oldest request, except for its last `missing` bytes.
  void arrive(std::int64_t offset, std::size_t missing) {
    const Buffer frame = frameOf(response(offset), kWithNames);
    fixture_.network.pending().front().call->onResponseBegun(frame.view().first(frame.size() - missing), kWithNames);
  }
  std::size_t pendingCount() { return fixture_.network.pending().size(); }

  ConsumerFixture fixture_{ConsumerSettings(), /*group=*/false};
};

TEST_F(FetchAhead, SendsNextFetchBeforeResponseIsComplete) {
  ASSERT_EQ(pendingCount(), 1U);
  arrive(2, 120);
  EXPECT_EQ(pendingCount(), 1U) << "should wait for the batch header";
  arrive(2, 10);
  ASSERT_EQ(pendingCount(), 2U);
  arrive(2, 0);
  EXPECT_EQ(pendingCount(), 2U) << "should send the next fetch only once";
  EXPECT_TRUE(fixture_.poll().empty()) << "no complete batch has arrived";
  respond(2);
  EXPECT_EQ(pendingCount(), 1U);
  EXPECT_EQ(fixture_.poll(), (Offsets{2, 3}));
  respond(4);
  EXPECT_EQ(fixture_.poll(), (Offsets{4, 5}));
}

TEST_F(FetchAhead, SeekDiscardsInFlightFetches) {
  arrive(2, 10);
  ASSERT_EQ(pendingCount(), 2U);
  ASSERT_TRUE(fixture_.backend->seek(kT0, {.offset = 8}));
  respond(2);
  respond(4);
  EXPECT_TRUE(fixture_.poll().empty());
  respond(8);
  EXPECT_EQ(fixture_.poll(), (Offsets{8, 9}));
}

TEST_F(FetchAhead, PauseBuffersInFlightFetchesUntilResume) {
  arrive(2, 10);
  ASSERT_TRUE(fixture_.backend->pause({kT0}));
  respond(2);
  respond(4);
  EXPECT_TRUE(fixture_.poll().empty());
  ASSERT_TRUE(fixture_.backend->resume({kT0}));
  EXPECT_EQ(fixture_.poll(), (Offsets{2, 3, 4, 5}));
}

TEST_F(FetchAhead, NewAssignmentDiscardsInFlightFetches) {
  arrive(2, 10);
  ASSERT_TRUE(fixture_.backend->assign({{"t", 1}}));
  ASSERT_TRUE(fixture_.backend->seek({"t", 1}, {.offset = 0}));
  respond(2);
  respond(4);
  EXPECT_TRUE(fixture_.poll().empty());
}

TEST_F(FetchAhead, ASeekDoesNotWaitForTheFetchThatTheBrokerHolds) {
  auto held = fixture_.network.take<protocol::FetchRequest>();
  ASSERT_TRUE(fixture_.backend->seek(kT0, {.offset = 0}));
  EXPECT_TRUE(fixture_.poll().empty());
  fixture_.advance(Millis(10));
  auto catchUp = fixture_.network.find<protocol::FetchRequest>();
  ASSERT_TRUE(catchUp);
  EXPECT_EQ(catchUp.channel, client::Channel::General);
  EXPECT_EQ(catchUp.request.maxWaitMs, 0);
  protocol::FetchResponse withoutSession = response(0);
  withoutSession.sessionId = 0;
  catchUp.respond(withoutSession);
  EXPECT_EQ(fixture_.poll(), (Offsets{0, 1}));
  fixture_.network.take<protocol::FetchRequest>().respond({});
  EXPECT_EQ(pendingCount(), 0U) << "should stop once there are no more records";
  held.respond(response(2));
  respond(2);
  EXPECT_EQ(fixture_.poll(), (Offsets{2, 3}));
}

TEST_F(FetchAhead, PollReportsALeaderWithABadCertificate) {
  fixture_.network.take<protocol::FetchRequest>().fail(ErrorCode::TlsFailed);
  EXPECT_EQ(fixture_.pollError().code(), ErrorCode::TlsFailed);
  ASSERT_TRUE(fixture_.backend->seekToEnd({kT0}));
  EXPECT_FALSE(fixture_.pollError());
  fixture_.network.take<protocol::ListOffsetsRequest>().fail(ErrorCode::TlsFailed);
  EXPECT_EQ(fixture_.pollError().code(), ErrorCode::TlsFailed);
}

}  // namespace
}  // namespace klamm::consumer
