// If the leader no longer has a follower's next record, the follower fetches a snapshot first.

#include <gmock/gmock.h>

#include "raft/raft_driver.h"
#include "record/batch_builder.h"
#include "record/control_record.h"
#include "support/fakes/inline_executor.h"
#include "support/fakes/memory_disk.h"
#include "support/fakes/virtual_loop.h"

namespace klamm::broker::raft {
namespace {

using klamm::test::InlineExecutor;
using klamm::test::MemoryDisk;
using klamm::test::VirtualLoop;
using testing::ElementsAre;

constexpr const char* kReplicaDirectory = "/data/__cluster_metadata-0";
constexpr LogEnd kSnapshot{10, 2};
constexpr Millis kFetchTimeout{2000};

std::string snapshotWith(const char* value) {
  const auto control = [](record::ControlRecordType type) {
    return std::string(
        asText(record::controlBatch(type, Buffer::copyOf(asBytes("v")), 1000, {.control = true}).view()));
  };
  record::BatchBuilder builder;
  EXPECT_TRUE(builder.append(1000, std::nullopt, asBytes(std::string_view(value))));
  return control(record::ControlRecordType::SnapshotHeader) + std::string(asText(builder.close({})->view())) +
         control(record::ControlRecordType::SnapshotFooter);
}

/// Node 2 follows node 1. The test supplies node 1's responses.
class SnapshotTransfer : public testing::Test, protected QuorumNetwork {
 protected:
  SnapshotTransfer() {
    log_ = MetadataLog::open({.disk = &disk_,
                              .directory = kReplicaDirectory,
                              .voters = {{.id = 1}, {.id = 2}, {.id = 3}},
                              .clock = &loop_.clock(),
                              .worker = &worker_})
               .value();
    RaftDriver::Options options;
    options.core.self.id = 2;
    options.core.fetchTimeout = kFetchTimeout;
    options.loop = &loop_;
    options.worker = &worker_;
    options.random = random_.get();
    options.network = this;
    driver_ = RaftDriver::open(options, *log_).value();
    driver_->listen({.committed = [this](std::int64_t end) { committed_ = end; },
                     .failed = [](const Error& error) { ADD_FAILURE() << error.message(); }});
    EXPECT_TRUE(driver_->start());
    driver_->serve(BeginEpochRequest{{1, 5}}, [](const EpochResponse&) {});
  }
  void send(std::int32_t to, const Request& request, Done done) override {
    if (to == 1) requests_.emplace_back(request, std::move(done));
  }
  /// Returns the newest request if it has this type.
  template <class R>
  [[nodiscard]] const R* last() const {
    return requests_.empty() ? nullptr : std::get_if<R>(&requests_.back().first);
  }
  void respond(Outcome response) {
    const Done done = requests_.back().second;
    done(std::move(response));
  }
  void nameSnapshot() {
    ASSERT_NE(last<FetchRequest>(), nullptr);
    respond(FetchResponse{.known = {1, 5}, .highWatermark = 12, .snapshot = kSnapshot});
  }
  void sendSnapshot(const std::string& file, std::size_t pieceSize, Millis delay = {}) {
    for (std::size_t at = 0; at < file.size(); at += pieceSize) {
      loop_.advance(delay);
      const auto* pending = last<SnapshotRequest>();
      ASSERT_NE(pending, nullptr);
      EXPECT_EQ(pending->snapshot, kSnapshot);
      ASSERT_EQ(pending->position, static_cast<std::int64_t>(at));
      respond(SnapshotResponse{.known = {1, 5},
                               .size = static_cast<std::int64_t>(file.size()),
                               .position = pending->position,
                               .bytes = Buffer::copyOf(std::string_view(file).substr(at, pieceSize))});
    }
  }
  std::vector<std::string> replayed(MetadataLog& log) {
    std::vector<std::string> values;
    EXPECT_TRUE(log.replay([&](const Buffer& value, std::int64_t, std::int32_t) -> Status {
      values.emplace_back(asText(value.view()));
      return {};
    }));
    return values;
  }

  MemoryDisk disk_;
  VirtualLoop loop_;
  InlineExecutor worker_;
  std::unique_ptr<Random> random_ = seededRandom(1);
  std::vector<std::pair<Request, Done>> requests_;
  std::unique_ptr<MetadataLog> log_;
  std::unique_ptr<RaftDriver> driver_;
  std::int64_t committed_ = 0;
};

TEST_F(SnapshotTransfer, ReplacesTheLogAndFetchingResumesAfterIt) {
  nameSnapshot();
  sendSnapshot(snapshotWith("all that was"), 50);
  ASSERT_NE(last<FetchRequest>(), nullptr) << "should fetch the records after the snapshot";
  EXPECT_EQ(last<FetchRequest>()->end, kSnapshot);
  EXPECT_EQ(committed_, kSnapshot.offset);
  EXPECT_THAT(replayed(*log_), ElementsAre("all that was"));
  const auto chunk = log_->readSnapshot(kSnapshot, 0, 1000);
  ASSERT_TRUE(chunk) << "should be able to serve the snapshot";
  EXPECT_EQ(chunk->bytes.text(), snapshotWith("all that was"));
}

TEST_F(SnapshotTransfer, MayExceedTheFetchTimeoutWhileChunksKeepArriving) {
  nameSnapshot();
  sendSnapshot(snapshotWith("all that was"), 20, kFetchTimeout * 3 / 4);
  EXPECT_EQ(log_->start(), kSnapshot);
}

TEST_F(SnapshotTransfer, StartsAnElectionWhenNoChunkArrives) {
  nameSnapshot();
  loop_.advance(kFetchTimeout + Millis(1));
  EXPECT_NE(last<VoteRequest>(), nullptr);
}

TEST_F(SnapshotTransfer, TheSnapshotSurvivesARestart) {
  nameSnapshot();
  sendSnapshot(snapshotWith("all that was"), 1000);
  driver_.reset();
  log_.reset();
  log_ = MetadataLog::open({.disk = &disk_,
                            .directory = kReplicaDirectory,
                            .voters = {{.id = 1}, {.id = 2}, {.id = 3}},
                            .clock = &loop_.clock(),
                            .worker = &worker_})
             .value();
  EXPECT_EQ(log_->start(), kSnapshot);
  EXPECT_EQ(log_->end(), kSnapshot);
  EXPECT_THAT(replayed(*log_), ElementsAre("all that was"));
}

TEST_F(SnapshotTransfer, ARestartReplacesADamagedSnapshotWithAnEarlierOneAsAdvised) {
  nameSnapshot();
  sendSnapshot(snapshotWith("all that was"), 1000);
  driver_.reset();
  log_->onSynced({});
  ASSERT_TRUE(log_->append({Buffer::copyOf(asBytes(std::string_view("later")))}, 5));
  log_->takeSnapshot(11, []() -> Result<std::vector<Buffer>> { return std::vector<Buffer>(); });
  disk_.flipBit(snapshotPath(kReplicaDirectory, {11, 5}), 400);
  EXPECT_THAT(log_->readSnapshot({11, 5}, 0, 1000).error().context(), testing::HasSubstr("restart this node"));
  log_ =
      MetadataLog::open({.disk = &disk_, .directory = kReplicaDirectory, .clock = &loop_.clock(), .worker = &worker_})
          .value();
  EXPECT_TRUE(log_->readSnapshot(log_->snapshot(), 0, 1000));
  EXPECT_THAT(replayed(*log_), ElementsAre("all that was", "later"));
}

TEST_F(SnapshotTransfer, RestartsWhenAResponseIsLost) {
  nameSnapshot();
  ASSERT_NE(last<SnapshotRequest>(), nullptr);
  respond(NoResponse{});
  loop_.advance(std::chrono::milliseconds(100));
  ASSERT_NE(last<FetchRequest>(), nullptr) << "should retry long before an election";
  nameSnapshot();
  sendSnapshot(snapshotWith("all that was"), 1000);
  EXPECT_EQ(log_->start(), kSnapshot);
}

TEST_F(SnapshotTransfer, LeavesTheLogAloneWhenTheSnapshotIsDamaged) {
  nameSnapshot();
  std::string file = snapshotWith("all that was");
  file[100] ^= 1;
  sendSnapshot(file, 1000);
  EXPECT_EQ(log_->start().offset, 0);
  loop_.advance(std::chrono::seconds(1));
  ASSERT_NE(last<FetchRequest>(), nullptr) << "should fetch again";
  EXPECT_EQ(last<FetchRequest>()->end.offset, 0);
}

}  // namespace
}  // namespace klamm::broker::raft
