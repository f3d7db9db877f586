// klamm producer-perf-test: measures producer throughput and latency.

#include <klamm/producer.h>
#include <unistd.h>

#include <algorithm>
#include <random>
#include <utility>

#include "base/clock.h"
#include "base/format.h"
#include "base/read_file.h"
#include "base/read_text.h"
#include "common/client_config.h"
#include "common/line_reader.h"
#include "common/name_pattern.h"
#include "common/terminal.h"
#include "kafka/perf/latency_histogram.h"
#include "kafka/perf/print_metrics.h"
#include "kafka/perf/throughput_throttler.h"

namespace klamm::tools {
namespace {

constexpr Option kProducerPerfOptions[] = {
    kBootstrapServer,
    {"topic", Takes::Value, "TOPIC", "The topic to send to. Required."},
    {"num-records", Takes::Value, "N", "How many records to send. Required."},
    {"throughput", Takes::Value, "N", "Records per second, approximately; -1: no limit. Required."},
    {"record-size", Takes::Value, "BYTES", "Each value has this many random capital letters."},
    {"payload-file", Takes::Value, "FILE", "Values picked at random from the lines of a text file."},
    {"payload-delimiter", Takes::Value, "REGEX", "What separates the values in the payload file (default \\r?\\n)."},
    {"payload-monotonic", Takes::Nothing, "", "The values are the numbers 0, 1, 2, ..."},
    {"command-property", Takes::Value, "KEY=VALUE ...", "Producer settings."},
    {"command-config", Takes::Value, "FILE", "A .properties file with producer settings."},
    {"warmup-records", Takes::Value, "N", "Also print a summary that leaves out the first N records."},
    {"reporting-interval", Takes::Value, "MS", "Time between progress lines (default 5000)."},
    {"print-metrics", Takes::Nothing, "", "Print the metrics of the producer."},
    {"producer-props", Takes::Value, "", ""},
    {"producer.config", Takes::Value, "", ""},
    {"transactional-id", Takes::Value, "ID", "Send in transactions, with this transactional id."},
    {"transaction-duration-ms", Takes::Value, "MS",
     "Send in transactions, and commit each after this time (default 3000)."},
};

/// Generates record values. Threading: one thread.
class PayloadGenerator {
 public:
  explicit PayloadGenerator(const Arguments& arguments) {
    const auto size = arguments.int32("record-size");
    const int given =
        (size ? 1 : 0) + (arguments.has("payload-file") ? 1 : 0) + (arguments.has("payload-monotonic") ? 1 : 0);
    if (given != 1)
      throw UsageError("Exactly one of --record-size, --payload-file and --payload-monotonic is required.");
    if (size) fillWithLetters(*size);
    if (arguments.has("payload-file"))
      readLines(arguments.required("payload-file"), arguments.textOr("payload-delimiter", "\\r?\\n"));
  }

  /// Returns the value of record `n`, which is valid until the next call.
  std::string_view next(std::uint64_t n) {
    if (!lines_.empty()) return nextLine();
    if (size_ >= 0) return nextLetters(static_cast<std::size_t>(size_));
    number_ = std::to_string(n);
    return number_;
  }

 private:
  /// Values are consecutive slices of one pool of letters. Generating new letters would take longer than sending them.
  /// So would random slices, which the CPU cannot prefetch.
  static constexpr std::size_t kLetters = 1 << 20;

  /// Chooses lines two records in advance. Prefetches the next line's bytes and the location of the line after it, so
  /// that they load while the current record is being sent.
  std::string_view nextLine() {
    const std::string_view line = std::exchange(line_, *picked_);
    picked_ = &lines_[((random_() >> 32) * lines_.size()) >> 32];
    __builtin_prefetch(picked_);
    constexpr std::size_t cacheLine = 64;
    for (std::size_t at = 0; at < std::min(line_.size(), 4 * cacheLine); at += cacheLine)
      __builtin_prefetch(line_.data() + at);
    return line;
  }
  std::string_view nextLetters(std::size_t size) {
    if (at_ + size > letters_.size()) at_ = (random_() >> 32) % size;  // avoid repeating the same values
    return {letters_.data() + std::exchange(at_, at_ + size), size};
  }
  void fillWithLetters(std::int32_t size) {
    if (size <= 0) throw UsageError("--record-size must be greater than 0");
    if (std::cmp_greater(size, kMaxLineBytes))
      throw UsageError(formatted("--record-size must be at most {}", kMaxLineBytes));
    size_ = size;
    std::uniform_int_distribution<int> letter('A', 'Z');
    letters_.resize(kLetters + 2 * static_cast<std::size_t>(size));
    for (char& c : letters_) c = static_cast<char>(letter(random_));
  }
  void readLines(const std::string& path, const std::string& regex) {
    const NamePattern delimiter(regex);
    if (!delimiter.error().empty() || delimiter.matches(""))
      throw UsageError(
          "--payload-delimiter must be a regular expression that matches some text, such as \\| for a bar");
    auto text = readFile(path, ErrorCode::IoFailed, /*maxMiB=*/2048);
    if (!text) throw UsageError(text.error().context());
    letters_ = *std::move(text);
    lines_ = delimiter.split(withoutByteOrderMark(letters_));
    if (letters_.empty() || lines_.empty()) throw UsageError("File does not contain any data: " + path);
    say(formatted("Number of records read: {}", lines_.size()));
    picked_ = lines_.data();
    static_cast<void>(nextLine());
    static_cast<void>(nextLine());
  }

  /// Costs only one multiplication and one addition; the upper half of the bits is random enough to pick lines.
  std::linear_congruential_engine<std::uint64_t, 6364136223846793005U, 1442695040888963407U, 0> random_{1};
  std::int32_t size_ = -1;
  std::string letters_;  ///< the pool of letters, or the payload file's contents
  std::size_t at_ = 0;
  std::vector<std::string_view> lines_;
  std::string_view line_ = {};                ///< the next line
  const std::string_view* picked_ = nullptr;  ///< the line after line_
  std::string number_;
};

/// Accumulates records, bytes and latencies over an interval. Threading: one thread at a time.
class IntervalStatistics {
 public:
  explicit IntervalStatistics(TimePoint start) : start_(start) {}
  void add(std::uint64_t records, std::uint64_t bytes, Micros delay) noexcept {
    bytes_ += bytes;
    delays_.add(delay, records);
  }
  void add(const IntervalStatistics& others) noexcept {
    bytes_ += others.bytes_;
    delays_.add(others.delays_);
  }
  void restart(TimePoint now) {
    start_ = now;
    bytes_ = 0;
    delays_.clear();
  }
  [[nodiscard]] TimePoint start() const noexcept { return start_; }

  void printWindow(TimePoint now) const {
    print(formatted(
        "{} records sent, {:.1f} records/sec ({:.2f} MB/sec), {:.1f} ms avg latency, {:.1f} ms max latency.\n",
        delays_.count(), perSecond(static_cast<double>(delays_.count()), now), perSecond(mebibytes(), now),
        delays_.averageMillis(), maxMillis()));
  }
  void printTotal(std::string_view kind, TimePoint now) const {
    const auto millis = [&](double share) { return delays_.percentile(share).count() / 1000; };
    print(formatted(
        "{} {}records sent, {:.6f} records/sec ({:.2f} MB/sec), {:.2f} ms avg latency, {:.2f} ms max latency, {} ms "
        "50th, {} ms 95th, {} ms 99th, {} ms 99.9th.\n",
        delays_.count(), kind, perSecond(static_cast<double>(delays_.count()), now), perSecond(mebibytes(), now),
        delays_.averageMillis(), maxMillis(), millis(0.5), millis(0.95), millis(0.99), millis(0.999)));
  }

 private:
  [[nodiscard]] double perSecond(double amount, TimePoint now) const noexcept {
    return amount / std::max(1e-3, std::chrono::duration<double>(now - start_).count());
  }
  [[nodiscard]] double mebibytes() const noexcept { return static_cast<double>(bytes_) / (1024.0 * 1024.0); }
  [[nodiscard]] double maxMillis() const noexcept { return static_cast<double>(delays_.max().count()) / 1000.0; }

  TimePoint start_;
  std::uint64_t bytes_ = 0;
  LatencyHistogram delays_;
};

/// Collects the callbacks' results. Threading: onAcknowledged() and onFailed() on the producer's I/O thread, the rest
/// after the producer is closed.
class Statistics {
 public:
  Statistics(TimePoint start, Millis interval, std::uint64_t warmup)
      : interval_(interval), warmupLeft_(warmup), hasWarmup_(warmup > 0), all_(start), window_(start), steady_(start) {}

  /// `sent` is when send() was called. Records with the same send time all use the first one's latency, which saves
  /// clock reads.
  void onAcknowledged(TimePoint sent, std::size_t bytes) {
    if (sent != burst_.sent || hasWarmup_) beginBurst(sent);
    ++burst_.records;
    burst_.bytes += bytes;
  }
  void onFailed(const Error& error) {
    ++failures_;
    if (error.code() != ErrorCode::Closed && failures_ <= kMaxErrorsShown) reportError(error.message());
  }
  void printTotal(TimePoint now) {
    endBurst();
    endWindow();
    all_.printTotal("", now);
    if (hasWarmup_ && warmupLeft_ == 0) steady_.printTotal("steady state ", now);
  }
  [[nodiscard]] std::uint64_t failures() const noexcept { return failures_; }

 private:
  static constexpr std::uint64_t kMaxErrorsShown = 10;
  /// Records that were sent at one moment.
  struct Burst {
    TimePoint sent = {};
    Micros delay = {};
    std::uint64_t records = 0;
    std::uint64_t bytes = 0;
  };
  void beginBurst(TimePoint sent) {
    endBurst();
    if (sent != burst_.sent) {
      now_ = ThroughputThrottler::Clock::now();
      if (now_ - window_.start() >= interval_) {
        window_.printWindow(now_);
        endWindow();
      }
    }
    burst_ = {.sent = sent, .delay = std::chrono::duration_cast<Micros>(now_ - sent)};
  }
  void endBurst() {
    if (burst_.records == 0) return;
    window_.add(burst_.records, burst_.bytes, burst_.delay);
    if (hasWarmup_ && warmupLeft_ == 0) {
      steady_.add(burst_.records, burst_.bytes, burst_.delay);
    } else if (hasWarmup_) {
      --warmupLeft_;  // with a warmup, each burst is one record
      if (warmupLeft_ == 0) {
        print("In steady state.\n");
        steady_.restart(now_);
      }
    }
    burst_.records = 0;
  }
  void endWindow() {
    all_.add(window_);
    window_.restart(now_);
  }

  Millis interval_;
  std::uint64_t warmupLeft_;
  bool hasWarmup_;
  IntervalStatistics all_;  ///< excludes the current window
  IntervalStatistics window_;
  IntervalStatistics steady_;
  Burst burst_;
  TimePoint now_{};
  std::uint64_t failures_ = 0;
};

PropertyMap perfProducerProperties(const Arguments& arguments) {
  PropertyMap properties = readProperties(arguments, {.file = "command-config",
                                                      .deprecatedFile = "producer.config",
                                                      .properties = "command-property",
                                                      .deprecatedProperties = "producer-props"});
  for (auto& [key, value] : parsePairs(arguments.words()))
    properties[key] = std::move(value);  // --command-property a=1 b=2
  mergeBootstrap(properties, arguments);
  if (const auto id = arguments.text("transactional-id")) properties["transactional.id"] = *id;
  if (arguments.has("transaction-duration-ms"))
    properties.try_emplace("transactional.id", formatted("performance-producer-{}-{}", ::getpid(),
                                                         std::chrono::system_clock::now().time_since_epoch().count()));
  properties.try_emplace("client.id", "perf-producer-client");
  return properties;
}

using PerfProducer = Producer<std::string_view, std::string_view>;

/// Groups the records into transactions of a fixed duration. Does nothing if no duration is set. Threading: one thread.
class TimedTransactions {
 public:
  TimedTransactions(PerfProducer& producer, std::optional<Millis> duration) : producer_(producer), duration_(duration) {
    if (duration_) producer_.initTransactions();
  }
  void beforeSend() {
    if (!duration_ || std::exchange(isOpen_, true)) return;
    producer_.beginTransaction();
    start_ = ThroughputThrottler::Clock::now();
  }
  /// Commits the transaction if it is due, and then updates `now`.
  void afterSend(TimePoint& now) {
    if (!isOpen_ || std::chrono::duration_cast<Millis>(now - start_) < duration_) return;
    commit();
    now = ThroughputThrottler::Clock::now();
  }
  void commit() {
    if (std::exchange(isOpen_, false)) producer_.commitTransaction();
  }

 private:
  PerfProducer& producer_;
  std::optional<Millis> duration_;
  bool isOpen_ = false;
  TimePoint start_{};
};

std::optional<Millis> transactionDuration(const Arguments& arguments, const PropertyMap& properties) {
  const Millis duration(arguments.int64("transaction-duration-ms").value_or(3000));
  if (duration <= Millis(0)) throw UsageError("--transaction-duration-ms must be greater than zero");
  return properties.contains("transactional.id") ? std::optional(duration) : std::nullopt;
}

void sendAll(PerfProducer& producer, const std::string& topic, std::uint64_t count, PayloadGenerator& payloads,
             const ThroughputThrottler& throttler, TimedTransactions& transactions, Statistics& statistics,
             const StopSignal& stop) {
  // Reading the clock costs as much as a send. At full speed, 16 records take less than 10 us.
  constexpr std::uint64_t kRecordsPerClockRead = 16;
  TimePoint now{};
  for (std::uint64_t n = 0; n < count && stop.stopped() == 0; ++n) {
    if (throttler.limited() || n % kRecordsPerClockRead == 0) {
      throttler.await(n, [&stop] { return stop.stopped() != 0; });
      now = ThroughputThrottler::Clock::now();
    }
    const std::string_view value = payloads.next(n);
    if (stop.stopped() != 0) return;  // the producer may be closed
    transactions.beforeSend();
    producer.send({.topic = topic, .value = value},
                  [&statistics, now, bytes = value.size()](const RecordMetadata&, const Error& error) {
                    if (error)
                      statistics.onFailed(error);
                    else
                      statistics.onAcknowledged(now, bytes);
                  });
    transactions.afterSend(now);
  }
  if (stop.stopped() == 0) transactions.commit();  // otherwise close() aborts it
}

int runProducerPerfTest(const Arguments& arguments) {
  const std::string topic = arguments.required("topic");
  static_cast<void>(arguments.required("num-records"));
  static_cast<void>(arguments.required("throughput"));
  const std::int64_t count = *arguments.int64("num-records");
  const std::int64_t warmup = arguments.int64("warmup-records").value_or(0);
  const std::int64_t interval = arguments.int64("reporting-interval").value_or(5000);
  if (count <= 0) throw UsageError("--num-records must be greater than zero");
  if (interval <= 0) throw UsageError("--reporting-interval must be greater than zero");
  if (warmup < 0 || warmup >= count)
    throw UsageError(
        "The value for --warmup-records must be strictly fewer than the number of records in the test, --num-records.");
  if (warmup > 0)
    print(formatted("Warmup first {} records. Steady state results will print after the complete test summary.\n",
                    warmup));

  PayloadGenerator payloads(arguments);
  const PropertyMap properties = perfProducerProperties(arguments);
  const std::optional<Millis> duration = transactionDuration(arguments, properties);
  const StopSignal stop;
  const TimePoint start = ThroughputThrottler::Clock::now();
  Statistics statistics(start, Millis(interval), static_cast<std::uint64_t>(warmup));
  PerfProducer producer(clientConfig(properties, ClientKind::Producer));
  const ThroughputThrottler throttler(static_cast<double>(*arguments.int64("throughput")), start);
  runUntilStopped(
      stop,
      [&] {
        try {
          TimedTransactions transactions(producer, duration);
          sendAll(producer, topic, static_cast<std::uint64_t>(count), payloads, throttler, transactions, statistics,
                  stop);
          producer.flush();
        } catch (const IllegalStateException&) {
          if (stop.stopped() == 0) throw;  // a signal closes the producer, even during a commit
        }
      },
      [&] { producer.close(kTimeoutAfterSignal); });
  const TimePoint end = ThroughputThrottler::Clock::now();
  const Metrics metrics = arguments.has("print-metrics") ? producer.metrics() : Metrics();
  producer.close();
  statistics.printTotal(end);
  print(metricsTable(metrics));
  if (statistics.failures() > 0) reportError(formatted("{} records could not be sent", statistics.failures()));
  if (stop.stopped() != 0) return stop.exitCode();
  return statistics.failures() > 0 ? 1 : 0;
}

}  // namespace

extern const Command kProducerPerfTestCommand = {
    .summary = "Sends records and reports the throughput and latency.",
    .usage = "--bootstrap-server HOST:PORT --topic TOPIC --num-records N --throughput N --record-size BYTES [options]",
    .examples =
        "  klamm producer-perf-test --bootstrap-server localhost:9092 --topic speed --num-records 10000000 "
        "--throughput -1 "
        "\\\n"
        "      --record-size 100 --command-property batch.size=1000000 linger.ms=5\n"
        "  klamm producer-perf-test --bootstrap-server localhost:9092 --topic delay --num-records 100000 --throughput "
        "10000 \\\n"
        "      --record-size 100 --command-property linger.ms=0\n",
    .options = kProducerPerfOptions,
    .takesWords = true,
    .run = runProducerPerfTest};

}  // namespace klamm::tools
