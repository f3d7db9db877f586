#pragma once
// Runs a test once for each fault at each write or commit. docs/guide/explore.md explains the faults and the report.

#include <klamm/detail/cxx23.h>

#include <klamm/broker/embedded.h>

#include <chrono>
#include <cstdio>
#include <functional>
#include <optional>
#include <stdexcept>
#include <stop_token>
#include <string>
#include <vector>

namespace klamm::broker {

/// One run of an explored test.
struct TestRun {
  Embedded& kafka;       ///< new in each run
  std::string fault;     ///< such as "evict Produce#2 client=billing", or "none"
  std::stop_token stop;  ///< requested when ExploreOptions::timeout expires; every loop must check it

  /// Fails the run, by throwing std::runtime_error, unless `condition` is true.
  void require(bool condition, const std::string& message) const {
    if (!condition) throw std::runtime_error(message);
  }
};

/// A test for explore(). Each of its three functions fails by throwing. explore() does not see a failed EXPECT_EQ.
struct ExploreOptions {
  /// Prepares the cluster, and resets any state of the previous run. It gets no faults.
  std::function<void(const TestRun&)> setup = {};
  /// The code under test. It is required, and must have closed its clients when it returns.
  std::function<void(const TestRun&)> program = {};
  /// Checks the result. It gets no faults. If it is set, explore() also rejects requests, and calls a `program` that
  /// throws after the fault up to three more times.
  std::function<void(const TestRun&)> check = {};
  /// The cluster of each run. It always has a fault port, and `dataDirectory` must be empty. Losing a write
  /// with acks=1 needs several nodes.
  EmbeddedOptions cluster = {};
  /// A function that takes longer fails as a hang. explore() requests TestRun::stop, and waits for it to return.
  /// The program gets 6 s more for a long fault.
  std::chrono::milliseconds timeout = std::chrono::seconds(60);
  /// Tries every request, instead of the first two and the last one of each API, client and topic.
  bool all = false;
  /// Tries only these faults: "lose-request", "lose-response", "kill-node", "kill-leader", "reject", "reject-long" or
  /// "evict".
  std::vector<std::string> faults = {};
  /// Tries these requests, instead of "Produce", "OffsetCommit", "TxnOffsetCommit", "EndTxn" and "ShareAcknowledge".
  std::vector<std::string> apis = {};
  /// Tries only the requests with these values of `client.id`.
  std::vector<std::string> clients = {};
  /// Tries only this fault from a report. The default is the environment variable KLAMM_REPLAY.
  std::optional<std::string> replay = {};
  /// How often to run each distinct failure (3 by default), or a replay (1 by default).
  std::optional<int> repeat = {};
  /// Gets a line for each run. A hang is announced at once, from another thread. May be null.
  std::FILE* progress = stderr;
};

/// The result of explore().
struct ExploreReport {
  bool passed = false;                ///< at least one fault was reached, and nothing has failed
  std::vector<std::string> findings;  ///< the fault of each distinct failure, as ExploreOptions::replay takes it
  std::string text;                   ///< what `klamm explore` prints
  std::string json;                   ///< what it prints with --json
  std::vector<std::string> untried;   ///< what was not tried, line by line; after a pass, `text` shows it too
};

/// Runs a test twice without a fault, and then once for each fault at each write or commit. Each run has a new cluster.
///
///     const auto report = klamm::broker::explore({.setup = fill, .program = bill, .check = verify});
///     EXPECT_TRUE(report.passed) << report.text;
///
/// Blocks until the last run has ended, and calls the functions on this thread. A function cannot be killed, so crashes
/// of the program need `klamm explore`. Throws InvalidConfigurationException for a bad option, and the exceptions of
/// Embedded::start(). Java's clients have no counterpart.
///
/// ExploreReport::json has `result` ("passed", "failed" or "unexplored"), `runs`, `failed`, `unreached`, `untried`,
/// `notes`, `error` and `findings`. A finding has `fault`, `summary`, `failure`, `output`, `timeline`, `hint`,
/// `replay`, `failures`, `attempts` and `similar`.
[[nodiscard]] KLAMM_EXPORT ExploreReport explore(const ExploreOptions& options);

}  // namespace klamm::broker
