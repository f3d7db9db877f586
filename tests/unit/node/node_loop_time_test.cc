// Measures how long one request can block the loop, with each list of each API at its maximum length.

#include <gtest/gtest.h>

#include <algorithm>
#include <ctime>
#include <iostream>
#include <utility>

#include "handlers/handler.h"
#include "node/node.h"
#include "protocol/19_create_topics.h"
#include "protocol/decode_limits.h"
#include "support/fakes/memory_disk.h"
#include "support/fakes/virtual_loop.h"
#include "support/fixtures/filler.h"
#include "support/fixtures/random_message.h"
#include "work/executor.h"

namespace klamm::broker {
namespace {

using klamm::test::MemoryDisk;
using protocol::test::AnyMessage;

/// Measures a loop's longest busy period. The clock is this thread's CPU time, so slices are as long as on an idle
/// machine. Worker jobs run immediately and are not counted. Threading: one thread.
class LoopMeter final : public Clock, public Executor {
 public:
  [[nodiscard]] TimePoint now() const noexcept override {
    timespec spent{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &spent);
    return TimePoint(std::chrono::seconds(spent.tv_sec) + std::chrono::nanoseconds(spent.tv_nsec) - inJobs_);
  }
  [[nodiscard]] std::int64_t wallMillis() const noexcept override {
    return 1'700'000'000'000 + std::chrono::duration_cast<Millis>(now().time_since_epoch()).count();
  }
  void run(Job job, Done done) override {
    const TimePoint begin = now();
    auto finished = std::make_unique<std::pair<Done, Status>>(std::move(done), job());
    job = {};
    inJobs_ += now() - begin;
    (void)loop.post([finished = std::move(finished)] { finished->first(std::move(finished->second)); });
  }

  template <class Task>
  void measure(const Task& task) {
    const TimePoint begin = now();
    task();
    longest_ = std::max(longest_, now() - begin);
  }
  /// Runs posted tasks until none are left. Timers run when they are due.
  void runPosted() {
    for (bool ran = true; ran;) {
      measure([&] { ran = loop.runOne(); });
      for (bool due = ran; due;) measure([&] { due = loop.runTimer(now()); });
    }
  }
  /// Returns the longest busy period since the last call.
  [[nodiscard]] Duration takeLongest() noexcept { return std::exchange(longest_, {}); }

  klamm::test::VirtualLoop loop{*this};

 private:
  Duration inJobs_ = {};
  Duration longest_ = {};
};

/// Fills a new message. Its `target`-th list gets `length` entries. Enclosing and nested lists get one.
/// Threading: one thread.
class LongListFiller final : public protocol::test::Filler {
 public:
  LongListFiller(std::int16_t version, std::size_t target, std::size_t length, bool sameNames)
      : Filler(version), target_(target), length_(length), sameNames_(sameNames) {}

  [[nodiscard]] const std::string& path() const noexcept { return path_; }

 protected:
  std::int64_t number(const protocol::Field& f, protocol::NumberKind, std::int64_t current) override {
    if (f.name.empty() || f.name == "partitionIndex" || f.name == "partition")
      return static_cast<std::int64_t>(at_ % 3);
    if (f.name == "resourceType") return 2;
    if (f.name == "sessionTimeoutMs" || f.name == "timeoutMs") return 30'000;
    if (f.name == "generationId" || f.name == "generationIdOrMemberEpoch") return -1;
    return current;
  }
  void float64(const protocol::Field&, double&) override {}
  void uuid(const protocol::Field&, Uuid& value) override {
    if (!sameNames_) value = {1, at_};
  }
  void text(const protocol::Field& f, std::string& value) override {
    if (carried(f)) value = name();
  }
  void nullableText(const protocol::Field& f, std::optional<std::string>& value) override {
    if (carried(f) && f.name != "groupInstanceId" && f.name != "transactionalId") value = name();
  }
  void bytes(const protocol::Field&, Buffer&) override {}
  void nullableBytes(const protocol::Field&, std::optional<Buffer>&) override {}
  void records(const protocol::Field& f, std::optional<BufferChain>& value) override {
    if (carried(f)) value = BufferChain();
  }
  Presence array(const protocol::Field& f, protocol::MutableArray value, bool) override {
    if (!carried(f)) return Presence::Absent;
    const bool isTarget = !inside_ && seen_ == target_;
    if (!inside_) ++seen_;
    if (isTarget) {
      inside_ = true;
      path_ = std::string(f.name);
    }
    const std::size_t count = isTarget ? length_ : 1;
    value.assign(count);
    for (std::size_t i = 0; i < count; ++i) {
      if (isTarget) at_ = i;
      value.visit(i, *this);
    }
    if (isTarget) inside_ = false;
    return Presence::Present;
  }
  bool leavesNull(const protocol::Field&) override { return true; }

 private:
  [[nodiscard]] std::string name() const { return sameNames_ || !inside_ ? "t" : "n" + std::to_string(at_); }

  std::size_t target_;
  std::size_t length_;
  bool sameNames_;
  std::size_t seen_ = 0;
  std::size_t at_ = 0;
  bool inside_ = false;
  std::string path_;
};

class ResponseCounter final : public server::ResponseTarget {
 public:
  void respond(protocol::ConstMessage body, std::int16_t version) override {
    bytes = protocol::test::encodeAny(body, version)->size();
    ++responses;
  }
  void skipResponse() override { ++responses; }
  void close(Error reason) override { closed = std::move(reason); }
  std::size_t bytes = 0;
  int responses = 0;
  Error closed = {};
};

class LoopTime : public testing::Test {
 protected:
  LoopTime() {
    config_ = config::BrokerConfig::make({{"log.dirs", "/data"}, {"auto.create.topics.enable", "false"}}).value();
    request_.listener = "PLAINTEXT";
    request_.local = {"10.0.0.7", 9092};
    auto started =
        Node::start({.config = config_,
                     .disk = disk_,
                     .worker = meter_,
                     .loop = meter_.loop,
                     .random = *random_,
                     .endpoints = {{.listener = "PLAINTEXT", .host = "", .port = 9092, .securityProtocol = 0}}});
    EXPECT_TRUE(started) << started.error().message();
    node_ = *std::move(started);
  }
  ~LoopTime() override { node_->close(); }

  std::shared_ptr<ResponseCounter> serve(const server::HandlerEntry& handler, std::int16_t version,
                                         const Buffer& body) {
    const auto counter = std::make_shared<ResponseCounter>();
    request_.api = handler.api;
    request_.apiVersion = version;
    meter_.measure([&] {
      server::ResponseSlot slot(counter);
      const Status served = handler.serve(node_->context(), request_, body, slot);
      if (!served) slot.close(served.error());
    });
    meter_.runPosted();
    return counter;
  }
  template <class Request>
  std::shared_ptr<ResponseCounter> serve(const Request& request, std::int16_t version) {
    return serve(*handlers::handlerTable().find(Request::kApiKey), version,
                 protocol::encodeToBuffer(request, version).value());
  }

  config::BrokerConfig config_;
  MemoryDisk disk_;
  LoopMeter meter_;
  std::unique_ptr<Random> random_ = seededRandom(11);
  server::RequestContext request_;
  std::unique_ptr<Node> node_;
};

/// Run it manually with --gtest_also_run_disabled_tests; it takes minutes. Prints how long the loop was blocked.
/// KLAMM_API selects a single API.
TEST_F(LoopTime, DISABLED_EachListOfEachRequest) {
  protocol::CreateTopicsRequest create;
  create.timeoutMs = 60'000;
  for (const char* name : {"t", "__consumer_offsets", "__transaction_state"})
    create.topics.push_back({.name = name, .numPartitions = 3, .replicationFactor = 1});
  ASSERT_EQ(serve(create, /*version=*/7)->responses, 1);
  for (const server::HandlerEntry* handler : handlers::handlerTable().entries) {
    const protocol::ApiInfo& api = protocol::apiInfo(handler->api);
    if (const char* only = std::getenv("KLAMM_API"); only != nullptr && api.name != only) continue;
    for (const std::int16_t version : {api.stableVersions.first, api.stableVersions.last}) {
      for (std::size_t target = 0; target < 8; ++target) {
        for (const bool sameNames : {true, false}) {
          Buffer body;
          std::string path;
          std::size_t length = protocol::kMaxRequestEntries;
          for (; length > 1000; length /= 2) {
            AnyMessage message(*api.request);
            LongListFiller filler(version, target, length, sameNames);
            filler.fill({message.get().object, api.request->ops});
            path = filler.path();
            if (path.empty()) break;
            body = protocol::test::encodeAny(std::as_const(message).get(), version).value();
            AnyMessage decoded(*api.request);
            if (protocol::decodeInto(decoded.get(), body, version)) break;
          }
          if (path.empty()) break;
          (void)meter_.takeLongest();
          const auto counter = serve(*handler, version, body);
          const double longest = std::chrono::duration<double, std::milli>(meter_.takeLongest()).count();
          std::cout << formatted("{:9.2f} ms  {} v{} {} x {} {}  ({} bytes, response {} {})\n", longest, api.name,
                                 version, path, length, sameNames ? "same" : "unique", body.size(), counter->bytes,
                                 counter->closed ? counter->closed.message() : "");
        }
      }
    }
  }
}

}  // namespace
}  // namespace klamm::broker
