// klamm share-consumer-perf-test: measures the throughput of a share group.

#include <klamm/share_consumer.h>

#include <atomic>
#include <future>

#include "base/format.h"
#include "common/close_consumer.h"
#include "common/styled_text.h"
#include "kafka/perf/print_metrics.h"
#include "kafka/perf/reading.h"

namespace klamm::tools {
namespace {

constexpr Option kSharePerfOwnOptions[] = {
    {"group", Takes::Value, "GROUP",
     "The share group (default perf-share-consumer). It starts at the latest record unless its share.auto.offset.reset "
     "is earliest."},
    {"fetch-size", Takes::Value, "BYTES", "fetch.max.bytes (default 1048576)."},
    {"threads", Takes::Value, "N", "The number of consumers, each with its own thread (default 1)."},
    {"show-consumer-stats", Takes::Nothing, "", "Print a line for each consumer."},
};
constexpr auto kSharePerfOptions = joinOptions(kReadingPerfOptions, kSharePerfOwnOptions);

/// Threading: one thread, which starts another for each consumer.
class SharePerfTest {
 public:
  explicit SharePerfTest(const Arguments& arguments) : arguments_(arguments), settings_(arguments) {
    const std::string topic = arguments.required("topic");
    const std::int32_t threads = arguments.int32("threads").value_or(1);
    if (threads < 1 || threads > kMaxThreads)
      throw UsageError(formatted("--threads must be from 1 to {}", kMaxThreads));
    PropertyMap properties = readingPerfProperties(arguments, "perf-share-consumer-client");
    properties["group.id"] = arguments.text("group").value_or("perf-share-consumer");  // never a service's own group
    mergeOption(properties, arguments, "fetch-size", "fetch.max.bytes", "1048576");
    properties.try_emplace("check.crcs", "false");  // as in Kafka's tool
    const std::string clientId = properties.at("client.id");
    for (std::int32_t number = 1; number <= threads; ++number) {
      if (threads > 1) properties["client.id"] = formatted("{}-{}", clientId, number);
      members_.push_back({number, properties.at("client.id"),
                          ShareConsumer<BytesView, BytesView>(clientConfig(properties, ClientKind::Consumer))});
      members_.back().consumer.subscribe({topic});
    }
  }

  int run() {
    if (!arguments_.has("hide-header"))
      print("start.time, end.time, data.consumed.in.MB, MB.sec, nMsg.sec, data.consumed.in.nMsg, fetch.time.ms\n");
    const ReadTotals start{std::chrono::system_clock::now()};
    inParallel(&SharePerfTest::read);
    report(start);
    inParallel(&SharePerfTest::finish);
    if (stop_.stopped() != 0) return stop_.exitCode();
    return hasFailed_ ? 1 : 0;
  }

 private:
  static constexpr std::int32_t kMaxThreads = 1000;

  struct Member {
    std::int32_t number;
    std::string clientId;
    ShareConsumer<BytesView, BytesView> consumer;
    ReadTotals totals = {};
  };

  /// Waits for all members. One member's exception stops the others, and is rethrown.
  void inParallel(void (SharePerfTest::*step)(Member&)) {
    std::vector<std::future<void>> threads;
    for (Member& member : members_) {
      threads.push_back(std::async(std::launch::async, [this, step, &member] {
        try {
          (this->*step)(member);
        } catch (...) {
          hasFailed_ = true;
          throw;
        }
      }));
    }
    for (auto& thread : threads) thread.get();
  }

  void read(Member& member) {
    ReadTotals& now = member.totals;
    now.at = std::chrono::system_clock::now();
    ReadTotals window = now;
    SystemTime last = now.at;
    while (records_ < settings_.wanted && millisBetween(last, now.at) <= settings_.timeout && stop_.stopped() == 0 &&
           !hasFailed_) {
      const auto records = member.consumer.poll(Millis(100));
      now.at = std::chrono::system_clock::now();
      if (records.isEmpty()) continue;
      last = now.at;
      now.add(records);
      records_ += records.count();
      if (settings_.detailed && millisBetween(window.at, now.at) >= settings_.interval)
        print(formatted("{} for share consumer {}\n", line(std::exchange(window, now), now), member.number));
    }
  }

  /// Commits first, because closing would release the records of the last poll.
  void finish(Member& member) {
    for (const auto& [partition, error] : member.consumer.commitSync(kTimeoutAfterSignal))
      if (error)
        say(formatted("Warning: cannot accept the last records of {}: {}", partition.toString(),
                      printable(error.message())));
    if (!closeConsumer(member.consumer, stop_)) hasFailed_ = true;
  }

  void report(const ReadTotals& start) {
    ReadTotals all{std::chrono::system_clock::now(), records_};
    for (Member& member : members_) {
      all.bytes += member.totals.bytes;
      member.totals.at = all.at;
      if (arguments_.has("show-consumer-stats"))
        print(formatted("Share consumer {} having client id {} consumption metrics- {}\n", member.number,
                        member.clientId, line(start, member.totals)));
    }
    if (all.records < settings_.wanted && stop_.stopped() == 0) settings_.warnOfTimeout();
    print(line(start, all) + "\n");
    if (arguments_.has("print-metrics"))
      for (const Member& member : members_) print(metricsTable(member.consumer.metrics()));
  }

  /// Rates cover the interval, and counts cover the whole run.
  [[nodiscard]] std::string line(const ReadTotals& from, const ReadTotals& to) const {
    const double seconds = secondsBetween(from.at, to.at);
    return formatted("{}, {}, {:.4f}, {}, {}, {}, {}", settings_.dates.format(from.at), settings_.dates.format(to.at),
                     to.megabytes(), quotient((to.megabytes() - from.megabytes()) / seconds),
                     quotient(static_cast<double>(to.records - from.records) / seconds), to.records,
                     millisBetween(from.at, to.at));
  }

  const Arguments& arguments_;
  const ConsumerPerfSettings settings_;
  const StopSignal stop_;
  std::vector<Member> members_;
  std::atomic<std::uint64_t> records_ = 0;
  std::atomic<bool> hasFailed_ = false;
};

}  // namespace

extern const Command kShareConsumerPerfTestCommand = {
    .summary = "Reads and accepts records in a share group, and reports the throughput.",
    .usage = "--bootstrap-server HOST:PORT --topic TOPIC --num-records N [options]",
    .examples =
        "  klamm share-consumer-perf-test --bootstrap-server localhost:9092 --topic speed --num-records 1000000 \\\n"
        "      --threads 4 --show-consumer-stats\n",
    .options = kSharePerfOptions,
    .run = [](const Arguments& arguments) { return SharePerfTest(arguments).run(); }};

}  // namespace klamm::tools
