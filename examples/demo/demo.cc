// Sends a text through three replicated nodes, kills the leader halfway, and checks that every record arrived once and
// in order. Run it with `./dev demo [--ui] [FILE]`.

#include <klamm/broker/embedded.h>
#include <klamm/consumer.h>
#include <klamm/producer.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <future>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>

#include "shop.h"

namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;
using klamm::broker::Embedded;
using klamm::broker::Faults;

constexpr const char* kUsage = R"(usage: klamm-demo [--ui] [FILE]

Sends each line of FILE as a record through three replicated nodes, kills the
leader halfway, and checks that every record arrived once and in order.
Without FILE, sends copies of ARCHITECTURE.md from the current folder.
With --ui, the cluster then keeps running under a light load, with a web console.

example: ./dev demo /etc/services
)";
constexpr const char* kTopic = "demo";
#ifdef __OPTIMIZE__
constexpr bool kIsOptimized = true;
#else
constexpr bool kIsOptimized = false;  // its rates would say nothing about Klamm
#endif
constexpr std::size_t kDefaultBytes = kIsOptimized ? 100'000'000 : 5'000'000;
constexpr std::size_t kMaxBytes = 1'000'000'000;  // the text stays in memory for the comparison
constexpr std::size_t kMaxRecordBytes = 65'536;   // a binary file may have no line breaks

// The report.

const bool isTerminal = isatty(STDOUT_FILENO) != 0;
const bool hasColor = isTerminal && std::getenv("NO_COLOR") == nullptr;
const char* const clearLine = isTerminal ? "\r\033[K" : "";
enum Color { Red = 31, Green = 32, Cyan = 36 };

void report(Color color, const char* verb, const std::string& text, char end = '\n') {
  if (hasColor)
    std::printf("%s\033[1;%dm%9s\033[0m  %s%c", clearLine, color, verb, text.c_str(), end);
  else
    std::printf("%s%9s  %s%c", clearLine, verb, text.c_str(), end);
  std::fflush(stdout);
}

std::string number(std::int64_t value) {
  std::string digits = std::to_string(value);
  for (auto at = std::ssize(digits) - 3; at > 0; at -= 3) digits.insert(digits.begin() + at, ',');
  return digits;
}

std::string megabytes(std::uint64_t bytes) { return number(static_cast<std::int64_t>(bytes / 1'000'000)) + " MB"; }
std::string milliseconds(Clock::duration time) { return number((time + 500us) / 1ms) + " ms"; }

std::atomic<int> caughtSignal = 0;

/// Shows the progress on a terminal. Throws after Ctrl-C, so that the cluster's destructor removes its data.
void progress(const char* verb, std::int64_t done, std::int64_t total) {
  if (caughtSignal != 0) throw std::runtime_error("interrupted");
  if (isTerminal && done % 10'000 == 0) report(Cyan, verb, std::to_string(100 * done / total) + " %", '\r');
}

// The input.

struct Input {
  std::string text;
  std::int64_t records = 0;
};

/// Removes the next line from `text` and returns it.
std::string_view takeRecord(std::string_view& text) {
  std::string_view record = text.substr(0, kMaxRecordBytes);
  if (const std::size_t end = record.find('\n'); end != std::string_view::npos) record = record.substr(0, end + 1);
  text.remove_prefix(record.size());
  return record;
}

std::string readFile(const std::string& path) {
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rb"), std::fclose);
  std::string text;
  char block[65'536];
  while (file && text.size() < kMaxBytes) {
    const std::size_t size = std::fread(block, 1, std::min(sizeof block, kMaxBytes - text.size()), file.get());
    if (size == 0) break;
    text.append(block, size);
  }
  if (!file || std::ferror(file.get()) != 0)
    throw std::runtime_error("cannot read " + path + ": " + std::strerror(errno) + "; pass a readable FILE");
  if (text.empty()) throw std::runtime_error("cannot send " + path + ": it is empty; pass a FILE with some text");
  return text;
}

/// Reads a file and repeats it until it has `minBytes`, and a record for each side of the kill.
Input load(const std::string& path, std::size_t minBytes) {
  Input input{readFile(path)};
  std::string source = input.text.size() == kMaxBytes ? "the start of " + path : path;
  if (input.text.size() < kMaxBytes && input.text.back() != '\n') input.text += '\n';
  std::string_view rest = input.text;
  while (!rest.empty()) {
    takeRecord(rest);
    ++input.records;
  }

  const std::size_t size = input.text.size();
  std::int64_t copies = 1;
  while (input.text.size() < minBytes || input.records * copies < 2) {
    input.text.append(input.text, 0, size);
    ++copies;
  }
  input.records *= copies;
  if (copies > 1) source = number(copies) + " copies of " + source;
  if (input.text.size() >= 1'000'000) source += " (" + megabytes(input.text.size()) + ")";
  report(Green, "Loaded", number(input.records) + " records from " + source);
  return input;
}

void requireDiskSpace(const std::string& directory, const Input& input) {
  constexpr std::uint64_t kRecordOverhead = 20;  // bytes for the key and the record's header
  const std::uint64_t needed = 3 * (input.text.size() + kRecordOverhead * static_cast<std::uint64_t>(input.records));
  struct statvfs disk = {};
  if (statvfs(directory.c_str(), &disk) != 0 || disk.f_bavail * disk.f_frsize >= needed) return;
  throw std::runtime_error("three replicas need " + megabytes(needed) + " in " + directory +
                           ": pass a smaller FILE, or set TMPDIR to a disk with more space");
}

// The demo.

klamm::Config clientConfig(const std::string& servers, klamm::Config config) {
  config.set("bootstrap.servers", servers);
  config.setLogger([](klamm::LogLevel, std::string_view) {});  // the clients would warn about the dead node
  return config;
}

/// Sends the records in order, each with its number as the key.
class Sender {
 public:
  Sender(const std::string& servers, const Input& input)
      : rest_(input.text),
        total_(input.records),
        producer_(clientConfig(servers, {{"acks", "all"}, {"batch.size", "262144"}})) {}

  /// Sends the records before number `end` and waits for their acknowledgements. Returns the longest gap between two
  /// acknowledgements, starting with the last one of the previous call.
  Clock::duration sendUpTo(std::int64_t end) {
    longestGap_ = {};
    while (next_ < end && !hasFailed_) {
      const std::string_view line = takeRecord(rest_);
      producer_.send({.topic = kTopic, .key = next_, .value = line},
                     [this](const klamm::RecordMetadata&, const klamm::Error& error) { onAcknowledged(error); });
      progress("Sending", next_, total_);
      ++next_;
    }
    producer_.flush();
    if (hasFailed_) throw std::runtime_error("cannot send a record: " + firstError_);
    return longestGap_;
  }

 private:
  void onAcknowledged(const klamm::Error& error) {
    if (error) {
      if (!hasFailed_.exchange(true)) firstError_ = error.message();
      return;
    }
    const auto now = Clock::now();
    longestGap_ = std::max(longestGap_, now - lastAcknowledged_);
    lastAcknowledged_ = now;
  }

  std::string_view rest_;
  std::int64_t total_;
  std::int64_t next_ = 0;
  Clock::time_point lastAcknowledged_ = Clock::now();
  Clock::duration longestGap_ = {};
  std::atomic<bool> hasFailed_ = false;
  std::string firstError_;
  klamm::Producer<std::int64_t, std::string_view> producer_;  // last, because its callbacks use the other members
};

/// Waits until the leader has replicated a write, and kills it before it can respond. Returns its id.
int killLeader(Faults& cluster) {
  const int leader = cluster.awaitHeld("Produce");
  cluster.kill(leader);
  report(Red, "Killed", "node " + number(leader) + ", the leader, between a write and its acknowledgement");
  report(Red, "",
         dynamic_cast<Embedded*>(&cluster) != nullptr
             ? "(a simulated crash: its threads stop without a flush or a handover)"
             : "(with kill -9)");
  return leader;
}

/// Returns the node that was killed.
int produce(Faults& cluster, const std::string& servers, const Input& input) {
  Sender sender(servers, input);
  const auto start = Clock::now();
  const std::int64_t half = input.records / 2;
  sender.sendUpTo(half);
  const Clock::duration time = Clock::now() - start;
  const std::string rate = half >= 100'000 ? " (" + number(half * 1s / time) + " records/s)" : "";
  report(Green, "Sent", "the first half with acks=all" + (kIsOptimized ? " in " + milliseconds(time) + rate : ""));

  cluster.holdResponses("Produce");
  auto killed = std::async(std::launch::async, [&cluster] { return killLeader(cluster); });
  const Clock::duration pause = sender.sendUpTo(input.records);
  const int oldLeader = killed.get();
  const int leader = cluster.leader(kTopic, 0);
  report(Green, "Resumed",
         "on node " + number(leader) + " after a pause of " + milliseconds(pause) + ", and sent the rest");
  return oldLeader;
}

/// Reads the whole partition and compares each record with the one that was sent.
void verify(const std::string& servers, const Input& input) {
  klamm::Consumer<std::int64_t, std::string_view> consumer(clientConfig(servers, {}));
  const klamm::TopicPartition partition{kTopic, 0};
  consumer.assign({partition});
  consumer.seek(partition, 0);
  const std::int64_t end = consumer.endOffsets({partition}).at(partition);
  std::string_view rest = input.text;
  std::int64_t received = 0;
  auto deadline = Clock::now() + 30s;
  while (consumer.position(partition) < end && caughtSignal == 0) {
    if (Clock::now() > deadline) throw std::runtime_error("record " + number(received) + " did not arrive within 30 s");
    const std::int64_t before = received;
    for (const auto& record : consumer.poll(100ms)) {
      if (record.key != received)
        throw std::runtime_error("expected record " + number(received) + ", got " + number(record.key.value_or(-1)));
      const std::string_view sent = takeRecord(rest);
      if (record.value != sent) throw std::runtime_error("record " + number(received) + " has changed");
      progress("Reading", received, input.records);
      ++received;
    }
    if (received > before) deadline = Clock::now() + 30s;
  }
  if (received != input.records)
    throw std::runtime_error("sent " + number(input.records) + " records, but received " + number(received));
  report(Green, "Verified", "all " + number(received) + " records arrived once and in order");
}

void demo(const Input& input) {
  const auto start = Clock::now();
  auto cluster =
      Embedded::start({.nodes = 3, .config = {{"default.replication.factor", "3"}, {"min.insync.replicas", "2"}}});
  report(Green, "Started", "3 nodes inside this process in " + milliseconds(Clock::now() - start));
  report(Green, "", "(one partition, 3 replicas, min.insync.replicas=2)");
  requireDiskSpace(cluster.dataDirectory(), input);
  produce(cluster, cluster.bootstrapServers(), input);
  verify(cluster.bootstrapServers(), input);
  std::printf("\nNext, watch a failover in your browser, write your own program, or run the tests:\n\n");
  report(Cyan, "Console", "./dev demo --ui");
  report(Cyan, "Install", "./dev install ~/klamm-sdk  (then follow docs/tutorial.md)");
  report(Cyan, "Tests", "./dev test");
  if (!kIsOptimized) report(Cyan, "Speed", "./dev demo --preset release  (this build is not optimized)");
}

std::string clusterVariable(const char* name) {
  const char* const value = std::getenv(name);
  if (value != nullptr && *value != 0) return value;
  throw std::runtime_error("--ui must run under 'klamm cluster run --ui-port 0 --fault-port 0': use ./dev demo --ui");
}

/// Runs on the nodes of `klamm cluster run`, which also serves the console. `tool` is the path of that program.
void demoWithConsole(const Input& input, const std::string& tool) {
  const std::string link = clusterVariable("KLAMM_UI");
  const std::string servers = clusterVariable("KLAMM_BOOTSTRAP");
  klamm::broker::RemoteFaults cluster(clusterVariable("KLAMM_FAULTS"));
  requireDiskSpace(clusterVariable("KLAMM_CLUSTER_DIR"), input);
  const int killed = produce(cluster, servers, input);
  verify(servers, input);
  cluster.restart(killed);
  report(Green, "Restarted", "node " + number(killed));
  const auto announce = [&] {
    std::printf(
        "\nA small shop is now using the cluster. Open the topic 'orders' and kill its leader. Ctrl-C stops.\n\n");
    report(Cyan, "Console", link);
    report(Cyan, "Terminal", tool + " top -b " + servers);
  };
  runShop(clientConfig(servers, {{"request.timeout.ms", "3000"}}), announce, [] { return caughtSignal != 0; });
}

}  // namespace

int main(int argc, char** argv) {
  char** const end = std::remove(argv + 1, argv + argc, std::string_view("--ui"));
  const bool hasConsole = end != argv + argc;
  argc = static_cast<int>(end - argv);
  const std::string_view argument = argc > 1 ? argv[1] : "";
  if (argc > 2 || argument.starts_with('-')) {
    const bool isHelp = argument == "--help" || argument == "-h";
    std::fputs(kUsage, isHelp ? stdout : stderr);
    return isHelp ? 0 : 2;
  }
  try {
    const Input input = argc > 1 ? load(argv[1], 0) : load("ARCHITECTURE.md", kDefaultBytes);
    for (const int signal : {SIGINT, SIGTERM, SIGHUP}) std::signal(signal, [](int caught) { caughtSignal = caught; });
    std::signal(SIGPIPE, SIG_IGN);  // a closed pipe must not skip the cleanup either
    if (hasConsole)
      demoWithConsole(input, std::filesystem::path(argv[0]).replace_filename("klamm"));
    else
      demo(input);
  } catch (const std::exception& failure) {
    std::fputs(clearLine, stdout);
    std::fflush(stdout);
    std::fprintf(stderr, "klamm-demo: %s\n", caughtSignal != 0 ? "interrupted" : failure.what());
    return caughtSignal != 0 ? 128 + caughtSignal : 1;
  }
  return 0;
}
