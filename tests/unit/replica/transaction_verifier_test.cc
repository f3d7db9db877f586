#include "replica/transaction_verifier.h"

#include <deque>

#include "protocol/decode_limits.h"
#include "unit/replica/replica_manager_fixture.h"

namespace klamm::broker {
namespace {

using protocol::AddPartitionsToTxnRequest;
using protocol::AddPartitionsToTxnResponse;

/// Broker 2 coordinates all transactions, and responds when the test says so. Threading: one thread.
struct RemoteCoordinator final : TransactionPeers {
  std::int32_t coordinatorOf(std::string_view) const override {
    ++lookups;
    return 2;
  }
  std::optional<std::int32_t> leaderOf(const TopicPartition&) const override { return 1; }
  void send(std::int32_t, AddPartitionsToTxnRequest request, Done<AddPartitionsToTxnResponse> done) override {
    requests.emplace_back(std::move(request), std::move(done));
  }
  void send(std::int32_t, protocol::WriteTxnMarkersRequest, Done<protocol::WriteTxnMarkersResponse>) override {}

  /// Responds to the oldest request.
  void respond(ErrorCode error) {
    const auto [request, done] = std::move(requests.front());
    requests.pop_front();
    AddPartitionsToTxnResponse response;
    for (const auto& transaction : request.transactions) {
      response.resultsByTransaction.push_back(
          {.transactionalId = transaction.transactionalId,
           .topicResults = {{.name = kOrders.topic, .resultsByPartition = {{.partitionErrorCode = error}}}}});
    }
    done(std::move(response));
  }

  mutable int lookups = 0;
  std::deque<std::pair<AddPartitionsToTxnRequest, Done<AddPartitionsToTxnResponse>>> requests;
};

class TransactionGateTest : public ReplicaManagerTest {
 protected:
  TransactionGateTest() { lead(); }

  void verify(const std::string& transactionalId, std::int64_t producerId, std::int16_t epoch = 0) {
    verifier_.verify(transactionalId, {.producerId = producerId, .producerEpoch = epoch, .isV2 = true}, kOrders, 0,
                     [this](ErrorCode error, std::uint64_t) { outcomes_.push_back(error); });
  }
  void respond(ErrorCode error) {
    coordinator_.respond(error);
    loop_.runPosted();
  }

  RemoteCoordinator coordinator_;
  TransactionVerifier verifier_{{.brokerId = 1}, *manager_, coordinator_, loop_};
  std::vector<ErrorCode> outcomes_;
};

/// A lookup hashes the transactional id, which may be long.
TEST_F(TransactionGateTest, LooksUpTheCoordinatorOnceForEachRequestHoweverManyWritesWait) {
  constexpr std::size_t kWrites = 10'000;
  for (std::size_t i = 0; i < kWrites; ++i) verify("id", 7);
  loop_.runPosted();
  int requests = 0;
  for (; !coordinator_.requests.empty(); ++requests) respond(ErrorCode::TransactionAbortable);
  EXPECT_EQ(outcomes_, std::vector(kWrites, ErrorCode::TransactionAbortable));
  EXPECT_EQ(coordinator_.lookups, requests);
}

TEST_F(TransactionGateTest, ARequestStaysWithinThePeersEntryLimit) {
  for (std::size_t i = 0; i < protocol::kMaxRequestEntries; ++i) verify(std::to_string(i / 200), 7);
  loop_.runPosted();
  while (!coordinator_.requests.empty()) {
    EXPECT_LT(coordinator_.requests[0].first.transactions.size() * 200, protocol::kMaxRequestEntries);
    respond(ErrorCode::None);
  }
  EXPECT_EQ(outcomes_.size(), protocol::kMaxRequestEntries);
}

TEST_F(TransactionGateTest, ARetryDelaysOnlyItsOwnTransaction) {
  verify("ending", 7);
  loop_.runPosted();
  verify("ending", 7, 1);
  verify("other", 8);
  respond(ErrorCode::ConcurrentTransactions);
  ASSERT_EQ(coordinator_.requests.size(), 1U);
  EXPECT_EQ(coordinator_.requests[0].first.transactions.back().transactionalId, "other");
  respond(ErrorCode::None);
  EXPECT_THAT(outcomes_, ElementsAre(ErrorCode::None));

  loop_.advance(Millis(1));
  for (const int epoch : {0, 1}) {
    ASSERT_EQ(coordinator_.requests.size(), 1U);
    EXPECT_EQ(coordinator_.requests[0].first.transactions.at(0).producerEpoch, epoch);
    respond(ErrorCode::None);
  }
  EXPECT_EQ(outcomes_, std::vector(3, ErrorCode::None));
}

}  // namespace
}  // namespace klamm::broker
