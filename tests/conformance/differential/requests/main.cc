// klamm-differential: sends random request sequences to klamm-broker and Apache Kafka, and checks that the responses
// match.

#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <stdexcept>

#include "base/clock.h"
#include "base/format.h"
#include "base/platform/system.h"
#include "conformance/differential/requests/runner.h"
#include "support/process/broker_process.h"

namespace {

using namespace klamm::differential;
using klamm::systemClock;

constexpr auto kProgressEvery = std::chrono::seconds(5);

struct Arguments {
  std::string what = {};  ///< empty: all
  std::uint64_t runs = 300;
  std::uint64_t seed = 1;
  std::int64_t seconds = 0;  ///< 0: no limit
  std::size_t most = 10;
  std::string broker = {};
  std::string kafkaHome = {};
  std::vector<std::string> settings = {};  ///< KEY=VALUE settings for klamm-broker
  bool verbose = false;
  bool skipsShrinking = false;
  bool kafkaTwice = false;
};

void say(const std::string& line) { std::cout << line << std::endl; }

/// Finds the Apache Kafka node that run.py started.
Broker findKafka(const std::string& home) {
  std::ifstream file(home + "/bootstrap");
  std::string address;
  std::getline(file, address);
  const std::size_t colon = address.rfind(':');
  if (colon == std::string::npos) throw std::runtime_error("no Apache Kafka runs in " + home);
  const auto control = [home](const std::string& verb) {
    const std::string command =
        klamm::formatted("PYTHONPATH='{}/tests/support/python' python3 -B -m klammtest.kafka {} 1 --home '{}'",
                         KLAMM_SOURCE_DIR, verb, home);
    if (std::system(command.c_str()) != 0) throw std::runtime_error("failed: " + command);
  };
  return {.name = "Apache Kafka",
          .port = static_cast<std::uint16_t>(std::stoi(address.substr(colon + 1))),
          .directory = home + "/data1",
          .kill = [control] { control("kill"); },
          .start = [control] { control("start"); }};
}

/// klamm-broker's data and log, removed at exit.
struct Directory {
  const std::string path =
      (std::filesystem::temp_directory_path() / klamm::formatted("klamm-differential-{}", ::getpid())).string();
  Directory() = default;
  Directory(const Directory&) = delete;
  Directory& operator=(const Directory&) = delete;
  ~Directory() {
    std::error_code ignored;
    std::filesystem::remove_all(path, ignored);
    std::filesystem::remove(path + ".log", ignored);
  }
};

/// klamm-broker's configuration. run.py has Apache Kafka's.
std::vector<std::pair<std::string, std::string>> configOf(const Suite& suite, const Arguments& arguments) {
  std::vector<std::pair<std::string, std::string>> config{
      {"max.incremental.fetch.session.cache.slots", "1000000"}, {"group.consumer.assignors", "range,uniform"},
      {"group.consumer.assignment.interval.ms", "0"},           {"group.consumer.heartbeat.interval.ms", "5000"},
      {"group.consumer.session.timeout.ms", "300000"},          {"group.consumer.max.session.timeout.ms", "300000"}};
  config.insert(config.end(), suite.config.begin(), suite.config.end());
  for (const std::string& setting : arguments.settings) {
    const std::size_t end = setting.find('=');
    if (end == std::string::npos) throw std::runtime_error("--set takes KEY=VALUE, not '" + setting + "'");
    config.emplace_back(setting.substr(0, end), setting.substr(end + 1));
  }
  return config;
}

void reportDifference(const Suite& suite, const std::vector<Step>& steps, const Difference& difference,
                      std::uint64_t seed) {
  say(klamm::formatted("\nDIFFERENCE in {}, seed {}:", suite.name, seed));
  for (std::size_t i = 0; i <= difference.during; ++i) say(klamm::formatted("  {:2}. {}", i + 1, steps[i].text));
  say(klamm::formatted(
      "responses to step {}{}:", difference.step + 1,
      difference.step == difference.during ? "" : klamm::formatted(", after step {}", difference.during + 1)));
  say("  klamm-broker: " + difference.ours);
  say("  Apache Kafka: " + difference.kafkas);
  say(klamm::formatted("again: ./dev stress conformance.differential.requests {} --runs 1 --seed {}\n", suite.name,
                       seed));
}

/// Returns how many runs found a difference.
std::size_t runSuite(const Suite& suite, const Arguments& arguments, const Broker& ours, const Broker& kafka) {
  {
    Peer our(ours, "");
    Peer their(kafka, "");
    suite.prepare(our, their);
  }
  const auto start = systemClock().now();
  auto lastReport = start;
  std::size_t steps = 0;
  std::size_t responses = 0;
  std::size_t differences = 0;
  std::uint64_t run = 0;
  const auto figures = [&] {
    return klamm::formatted(
        "differential {}: {} of {} sequences from seed {}, {} steps, {} responses compared, {} differences", suite.name,
        run, arguments.runs, arguments.seed, steps, responses, differences);
  };
  while (run < arguments.runs && differences < arguments.most) {
    if (arguments.seconds > 0 && systemClock().now() - start >= std::chrono::seconds(arguments.seconds)) break;
    const std::uint64_t seed = arguments.seed + run;
    ++run;
    const auto random = klamm::seededRandom(seed);
    const std::vector<Step> sequence = suite.makeSteps(*random);
    if (arguments.verbose)
      for (const Step& step : sequence) say("  " + step.text);
    Runner runner(ours, kafka, klamm::formatted("{}-{}-{}", suite.name, ::getpid(), seed));
    const Outcome outcome = runner.run(suite, sequence);
    steps += outcome.steps;
    responses += outcome.responses;
    if (outcome.difference) {
      ++differences;
      const auto [shortest, difference] = arguments.skipsShrinking
                                              ? std::pair(sequence, *outcome.difference)
                                              : runner.shrink(suite, sequence, *outcome.difference);
      reportDifference(suite, shortest, difference, seed);
    }
    if (const auto now = systemClock().now(); now - lastReport >= kProgressEvery) {
      lastReport = now;
      say(figures());
    }
  }
  const std::chrono::duration<double> took = systemClock().now() - start;
  say(klamm::formatted("{}, {:.0f} s", figures(), took.count()));
  return differences;
}

/// Runs a suite on a fresh klamm-broker. Returns how many runs found a difference.
std::size_t compare(const Suite& suite, const Arguments& arguments) {
  const Broker kafka = findKafka(arguments.kafkaHome);
  if (arguments.kafkaTwice) return runSuite(suite, arguments, kafka, kafka);
  const Directory directory;
  klamm::test::BrokerProcess process(
      {.program = arguments.broker, .directory = directory.path, .config = configOf(suite, arguments)});
  process.start();
  const Broker ours{.name = "klamm-broker",
                    .port = process.port(),
                    .directory = directory.path,
                    .kill = [&] { process.kill(); },
                    .start = [&] { process.start(); }};
  return runSuite(suite, arguments, ours, kafka);
}

}  // namespace

int main(int argc, char** argv) {
  Arguments arguments;
  arguments.broker = (std::filesystem::path(klamm::platform::programPath()).parent_path() / "klamm-broker").string();
  CLI::App app("Sends random sequences of requests to klamm-broker and to Apache Kafka and compares the responses.",
               "klamm-differential");
  app.add_option("what", arguments.what,
                 "groups: members and tools of classic groups\n"
                 "consumers: consumer groups (KIP-848) and migration\n"
                 "sessions: incremental fetches\n"
                 "settings: changes to the settings of topics, groups and brokers\n"
                 "share-fetches: share sessions, deliveries and acknowledgements\n"
                 "share-groups: members and tools of share groups\n"
                 "share-states: the share coordinator\n"
                 "times: offsets by time\n"
                 "default: all")
      ->check(CLI::IsMember(
          {"groups", "consumers", "sessions", "settings", "share-fetches", "share-groups", "share-states", "times"}));
  app.add_option("--runs", arguments.runs, "sequences of each kind (300)");
  app.add_option("--seconds", arguments.seconds, "start no sequence of a kind after this long (no limit)");
  app.add_option("--seed", arguments.seed, "seed of the first sequence (1)");
  app.add_option("--jobs", "must be 1")->check([](const std::string& jobs) {
    return std::string(jobs == "1" ? "" : "must be 1, because all sequences share the two brokers");
  });
  app.add_option("--most", arguments.most, "stop after this many differences of one kind (10)");
  app.add_option("--set", arguments.settings, "KEY=VALUE in klamm-broker's configuration, to see what it changes");
  app.add_option("--broker", arguments.broker, "path of klamm-broker");
  app.add_option("--kafka-home", arguments.kafkaHome, "directory of a node that run.py has started")->required();
  app.add_flag("--verbose", arguments.verbose, "print each sequence before it runs");
  app.add_flag("--kafka-twice", arguments.kafkaTwice, "compare Apache Kafka with itself, to find races in share-*");
  app.add_flag("--no-shrink", arguments.skipsShrinking, "report a difference at once, with all its steps");
  CLI11_PARSE(app, argc, argv);
  try {
    std::size_t differences = 0;
    for (const Suite& suite : {sessionsSuite(), timesSuite(), groupsSuite(), consumersSuite(), shareFetchesSuite(),
                               shareGroupsSuite(), shareStatesSuite(), settingsSuite()})
      if (arguments.what.empty() || arguments.what == suite.name) differences += compare(suite, arguments);
    return differences == 0 ? 0 : 1;
  } catch (const std::exception& error) {
    std::cerr << "klamm-differential: " << error.what() << std::endl;
    return 2;
  }
}
