// Tests the clients against a lying broker. Every call must end in time, with a value or a typed error.
//
// KLAMM_HOSTILE_ALL=1 tries every lie and extreme value. Otherwise each length and number gets one, in rotation.
// KLAMM_HOSTILE_TRACE=1 prints each case before it runs, and KLAMM_HOSTILE_CASES=REGEX selects cases by name. A case
// that fails in parallel is retried alone with long timeouts, in case the machine stalled.

#include <gtest/gtest.h>
#include <klamm/broker/embedded.h>
#include <klamm/exceptions.h>

#include <atomic>
#include <condition_variable>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>
#include <regex>

#include "base/bytes.h"
#include "fuzz/hostile/claims.h"
#include "fuzz/hostile/client_steps.h"
#include "fuzz/hostile/proxy.h"
#include "protocol/01_fetch.h"
#include "protocol/18_api_versions.h"
#include "protocol/78_share_fetch.h"
#include "support/fixtures/random_message.h"

namespace klamm::hostile {
namespace {

using namespace protocol;
using namespace std::chrono_literals;
using protocol::test::AnyMessage;
using Clock = std::chrono::steady_clock;

/// Extra time beyond a step's timeouts, for connecting, closing and a busy machine.
constexpr auto kTimeoutSlack = 10s;
/// A step that overruns by this much is considered hung, and the program exits.
constexpr auto kHangs = 30s;
constexpr std::size_t kWorkers = 12;
constexpr int kParallelRuns = 1;
constexpr int kAlone = 10;  ///< timeout factor for a case that runs alone

[[nodiscard]] bool isEnvSet(const char* variable) { return std::getenv(variable) != nullptr; }

/// Returns the APIs that the client can send, judging by the schemas that its sources include.
[[nodiscard]] std::set<ApiKey> apisOfTheSources() {
  static const std::regex kInclude("#include \"protocol/([0-9]+)_");
  std::set<ApiKey> apis;
  for (const char* layer : {"client", "producer", "consumer", "admin"}) {
    for (const auto& entry :
         std::filesystem::recursive_directory_iterator(std::string(KLAMM_SOURCE_DIR) + "/libclient/src/" + layer)) {
      std::ifstream file(entry.path());
      for (std::string line; std::getline(file, line);) {
        if (std::smatch match; std::regex_search(line, match, kInclude))
          apis.insert(static_cast<ApiKey>(std::stoi(match[1])));
      }
    }
  }
  return apis;
}

enum class Fault {
  WrongCorrelationId,
  UnrequestedResponse,
  DuplicateResponse,
  Swapped,
  ByteByByte,
  Stall,
  CloseMidFrame,
  HugeLength,
  NegativeLength,
  Truncated,
  SurplusBytes,
};
constexpr std::pair<Fault, const char*> kFaults[] = {
    {Fault::WrongCorrelationId, "wrong correlation id"},
    {Fault::UnrequestedResponse, "unrequested response"},
    {Fault::DuplicateResponse, "duplicate response"},
    {Fault::Swapped, "swapped responses"},
    {Fault::ByteByByte, "byte by byte"},
    {Fault::Stall, "no response"},
    {Fault::CloseMidFrame, "closed within the frame"},
    {Fault::HugeLength, "a frame of 2^31-1 bytes"},
    {Fault::NegativeLength, "a frame of -1 bytes"},
    {Fault::Truncated, "a body cut short"},
    {Fault::SurplusBytes, "surplus bytes"},
};

/// Forwards responses and injects one fault. Threading: many connections at once.
class FaultyResponses {
 public:
  explicit FaultyResponses(Fault fault) : fault_(fault) {}

  bool operator()(const ProxiedResponse& response) {
    Socket& client = *response.client;
    const Buffer honest = response.frame();
    switch (fault_) {
      case Fault::WrongCorrelationId:
        return client.send(withId(honest, 1'000'000));
      case Fault::UnrequestedResponse:
        return client.send(withId(honest, 1'000'000)) && client.send(honest);
      case Fault::DuplicateResponse:
        return client.send(honest) && client.send(honest);
      case Fault::Swapped:
        return swapped(client, honest);
      case Fault::ByteByByte:
        return client.sendByteByByte(honest);
      case Fault::Stall:
        return true;
      case Fault::CloseMidFrame:
        return client.send(honest.slice(0, honest.size() - 1)) && false;
      case Fault::HugeLength:
        return client.send(withPrefix(honest, INT32_MAX));
      case Fault::NegativeLength:
        return client.send(withPrefix(honest, -1));
      case Fault::Truncated:
        return client.send(response.frameWith(response.body.view().first(response.body.size() / 2)));
      case Fault::SurplusBytes:
        return client.send(surplus(response));
    }
    return false;
  }

 private:
  static Buffer changed(const Buffer& frame, std::size_t at, std::int32_t number) {
    std::vector<std::byte> bytes(frame.view().begin(), frame.view().end());
    storeBigEndian(bytes.data() + at, number);
    return Buffer::adopt(std::move(bytes));
  }
  static Buffer withPrefix(const Buffer& frame, std::int32_t length) { return changed(frame, 0, length); }
  static Buffer withId(const Buffer& frame, std::int32_t id) { return changed(frame, 4, id); }
  static Buffer surplus(const ProxiedResponse& response) {
    std::vector<std::byte> body(response.body.view().begin(), response.body.view().end());
    body.insert(body.end(), 7, std::byte{0x55});
    return response.frameWith(body);
  }
  /// Holds a connection's first response and sends it after the second.
  bool swapped(Socket& client, const Buffer& frame) {
    const std::lock_guard lock(mutex_);
    Buffer& held = held_[&client];
    if (held.empty()) {
      held = frame;
      return true;
    }
    return client.send(frame) && client.send(std::exchange(held, Buffer()));
  }

  Fault fault_;
  std::mutex mutex_;
  std::map<Socket*, Buffer> held_;
};

/// Returns the first occurrence of each path, ignoring array indexes.
[[nodiscard]] std::vector<std::size_t> firstOfEach(const std::vector<std::string>& paths) {
  static const std::regex kIndex("\\[[0-9]+\\]");
  std::set<std::string> seen;
  std::vector<std::size_t> places;
  for (std::size_t i = 0; i < paths.size(); ++i) {
    if (seen.insert(std::regex_replace(paths[i], kIndex, "")).second) places.push_back(i);
  }
  return places;
}

/// Returns whether a step may succeed even if every response for this API is corrupt.
[[nodiscard]] bool isOptionalApi(ApiKey api) {
  switch (api) {
    case ApiKey::Heartbeat:
      return true;  // runs in the background with retries; a call may succeed between two attempts
    case ApiKey::LeaveGroup:
      return true;  // as in Java, close() succeeds even if leaving the group fails
    default:
      return false;
  }
}

struct Case {
  std::string name;
  ApiKey api;
  const Step* step;
  Tamper tamper;
  bool mustSucceed = false;
  bool mustFail = false;
  bool mustBeNamed = false;  ///< any error must name the corrupted message
};

/// The result of one case.
struct Outcome {
  std::string wrong = {};  ///< empty when all is well
  bool succeeded = false;
};

/// Prints the name of a hung case and ends the program. Threading: any thread; it checks on its own thread.
class Watchdog {
 public:
  Watchdog() : thread_([this] { run(); }) {}
  ~Watchdog() {
    {
      const std::lock_guard lock(mutex_);
      ended_ = true;
    }
    wake_.notify_all();
    thread_.join();
  }
  Watchdog(const Watchdog&) = delete;
  Watchdog& operator=(const Watchdog&) = delete;

  void starts(const Case& testCase, Clock::duration limit) {
    const std::lock_guard lock(mutex_);
    deadlines_[&testCase] = Clock::now() + limit;
  }
  void ends(const Case& testCase) {
    const std::lock_guard lock(mutex_);
    deadlines_.erase(&testCase);
  }

 private:
  void run() {
    std::unique_lock lock(mutex_);
    while (!wake_.wait_for(lock, 100ms, [this] { return ended_; })) {
      for (const auto& [testCase, deadline] : deadlines_) {
        if (Clock::now() < deadline) continue;
        std::cerr << "HANGS: " << testCase->name << " (" << testCase->step->name << ")\n";
        std::_Exit(1);
      }
    }
  }

  std::mutex mutex_;
  std::condition_variable wake_;
  std::map<const Case*, Clock::time_point> deadlines_;
  bool ended_ = false;
  std::thread thread_;
};

/// A response captured in a run without lies.
struct Sample {
  const ApiInfo* api = nullptr;
  std::int16_t version = 0;
  Buffer body = {};
  const Step* step = nullptr;
  std::vector<Length> lengths = {};
  std::vector<std::string> numbers = {};
};

[[nodiscard]] std::vector<std::string> pathsOf(const std::vector<Length>& lengths) {
  std::vector<std::string> paths;
  for (const Length& length : lengths) paths.push_back(length.path);
  return paths;
}

/// Returns the index of the path in a response, or a fallback index if it is absent.
[[nodiscard]] std::size_t placeOf(const std::string& path, std::size_t otherwise,
                                  const std::vector<std::string>& paths) {
  const auto found = std::find(paths.begin(), paths.end(), path);
  return found != paths.end() ? static_cast<std::size_t>(found - paths.begin()) : otherwise % paths.size();
}

class HostileBroker : public testing::Test {
 protected:
  static void SetUpTestSuite() {
    broker = std::make_unique<broker::Embedded>(
        broker::Embedded::start({.config = {{"group.initial.rebalance.delay.ms", "0"},
                                            {"offsets.topic.num.partitions", "1"},
                                            {"share.coordinator.state.topic.num.partitions", "1"},
                                            {"transaction.state.log.num.partitions", "1"}}}));
    prepare(broker->bootstrapServers(), kAlone);
    learn();
  }
  static void TearDownTestSuite() {
    broker.reset();
    if (const char* only = std::getenv("KLAMM_HOSTILE_CASES"); only != nullptr && matching == 0) {
      ADD_FAILURE() << "no case name matches KLAMM_HOSTILE_CASES='" << only << "'";
    }
  }

  static std::string freshName() {
    static std::atomic<int> count = 0;
    return "made-" + std::to_string(++count);
  }

  /// Runs every step without lies, and keeps the most detailed response of each API.
  static void learn() {
    const std::set<ApiKey> sendable = apisOfTheSources();
    std::mutex mutex;
    for (const ApiKey api : sendable) forged.insert(api);
    {
      Proxy counting(broker->port(), {}, [&](const ProxiedResponse& response) {
        if (response.api->key == ApiKey::ApiVersions) {
          const auto body = decode<ApiVersionsResponse>(response.body, response.version);
          const std::lock_guard lock(mutex);
          for (const auto& served : body->apiKeys) forged.erase(static_cast<ApiKey>(served.apiKey));
        }
        return response.client->send(response.frame());
      });
      const std::string name = freshName();
      clientSteps().front().run({.bootstrap = counting.bootstrap(),
                                 .direct = broker->bootstrapServers(),
                                 .fresh = name,
                                 .timeoutFactor = kAlone});
    }
    for (const Step& step : clientSteps()) {
      learnFrom(step, {}, kAlone, mutex);
      learnFrom(step, forged, kParallelRuns, mutex);
    }
    const auto isKnown = [](ApiKey api) { return samples.contains(api); };
    if (std::all_of(sendable.begin(), sendable.end(), isKnown)) return;
    for (const Step& step : clientSteps()) learnFrom(step, forged, kAlone, mutex);
  }

  static void learnFrom(const Step& step, const std::set<ApiKey>& forging, int timeoutFactor, std::mutex& mutex) {
    Proxy proxy(broker->port(), forging, [&](const ProxiedResponse& response) {
      note(response, step, mutex);
      return response.client->send(response.frame());
    });
    try {
      step.run({.bootstrap = proxy.bootstrap(),
                .direct = broker->bootstrapServers(),
                .fresh = freshName(),
                .timeoutFactor = timeoutFactor});
    } catch (const UnsupportedVersionException&) {  // the broker does not serve it
    } catch (const KafkaException& error) {
      // Forged responses may contain errors. All other responses come from the real broker.
      if (forging.empty()) ADD_FAILURE() << step.name << " fails without any lie: " << error.what();
    }
  }

  static void note(const ProxiedResponse& response, const Step& step, std::mutex& mutex) {
    AnyMessage message(*response.api->response);
    if (!decodeInto(message.get(), response.body, response.version)) return;
    const ConstMessage honest = std::as_const(message).get();
    Sample sample{.api = response.api,
                  .version = response.version,
                  .body = response.body,
                  .step = &step,
                  .lengths = lengthsOf(honest, response.version),
                  .numbers = numbersOf(honest, response.version)};
    const std::lock_guard lock(mutex);
    Sample& best = samples[response.api->key];
    const auto richness = [](const Sample& candidate) {
      return firstOfEach(pathsOf(candidate.lengths)).size() + firstOfEach(candidate.numbers).size();
    };
    if (best.api == nullptr || richness(sample) > richness(best)) best = std::move(sample);
  }

  /// Re-encodes a response with the changes that `choose` picks for its lengths and numbers.
  static Buffer lie(
      const ProxiedResponse& response,
      const std::function<Changes(const std::vector<Length>&, const std::vector<std::string>& numbers)>& choose) {
    AnyMessage message(*response.api->response);
    if (!decodeInto(message.get(), response.body, response.version)) return response.frame();
    const ConstMessage honest = std::as_const(message).get();
    const Changes changes = choose(lengthsOf(honest, response.version), numbersOf(honest, response.version));
    return response.frameWith(encodeWith(honest, response.version, changes));
  }

  static Case lieAbout(const Sample& sample, std::size_t place, std::size_t which) {
    const std::string& path = sample.lengths[place].path;
    const auto tamper = [path, place, which](const ProxiedResponse& response) {
      return response.client->send(
          lie(response, [&](const std::vector<Length>& lengths, const std::vector<std::string>&) {
            if (lengths.empty()) return Changes{};
            const std::size_t at = placeOf(path, place, pathsOf(lengths));
            const auto all = liesAbout(lengths[at], at);
            return Changes{.claim = all[which % all.size()]};
          }));
    };
    const ApiKey api = sample.api->key;
    return {.name = std::string(sample.api->name) + ": the length of " + path + ", lie " + std::to_string(which),
            .api = api,
            .step = sample.step,
            .tamper = tamper,
            .mustFail = !isOptionalApi(api),
            .mustBeNamed = !isOptionalApi(api)};
  }

  /// Unless KLAMM_HOSTILE_ALL is set, uses one lie per position and rotates through the kinds.
  static std::vector<Case> lies() {
    std::vector<Case> cases;
    for (const auto& [api, sample] : samples) {
      for (const std::size_t place : firstOfEach(pathsOf(sample.lengths))) {
        const std::size_t kinds = liesAbout(sample.lengths[place], place).size();
        if (!isEnvSet("KLAMM_HOSTILE_ALL"))
          cases.push_back(lieAbout(sample, place, cases.size() % kinds));
        else
          for (std::size_t kind = 0; kind < kinds; ++kind) cases.push_back(lieAbout(sample, place, kind));
      }
    }
    return cases;
  }

  static Case extreme(const Sample& sample, std::size_t place, std::int64_t value) {
    const std::string& path = sample.numbers[place];
    const auto tamper = [path, place, value](const ProxiedResponse& response) {
      return response.client->send(
          lie(response, [&](const std::vector<Length>&, const std::vector<std::string>& numbers) {
            if (numbers.empty()) return Changes{};
            return Changes{.number = NumberChange{placeOf(path, place, numbers), value}};
          }));
    };
    return {.name = std::string(sample.api->name) + ": " + path + " = " + std::to_string(value),
            .api = sample.api->key,
            .step = sample.step,
            .tamper = tamper};
  }

  static std::vector<Case> extremes() {
    static constexpr std::int64_t kExtremes[] = {INT64_MAX, -1, INT64_MIN, 0};
    std::vector<Case> cases;
    for (const auto& [api, sample] : samples) {
      for (const std::size_t place : firstOfEach(sample.numbers)) {
        if (!isEnvSet("KLAMM_HOSTILE_ALL"))
          cases.push_back(extreme(sample, place, kExtremes[cases.size() % std::size(kExtremes)]));
        else
          for (const std::int64_t value : kExtremes) cases.push_back(extreme(sample, place, value));
      }
    }
    return cases;
  }

  static std::vector<Case> faults() {
    std::vector<Case> cases;
    for (const auto& [api, sample] : samples) {
      for (const auto& [fault, name] : kFaults) {
        const auto faulty = std::make_shared<FaultyResponses>(fault);
        const bool harmless = fault == Fault::ByteByByte || fault == Fault::SurplusBytes;
        // With these faults, the correct response still arrives sooner or later.
        const bool isRetriableFailure = harmless || fault == Fault::DuplicateResponse || fault == Fault::Swapped;
        cases.push_back({.name = std::string(sample.api->name) + ": " + name,
                         .api = api,
                         .step = sample.step,
                         .tamper = [faulty](const ProxiedResponse& response) { return (*faulty)(response); },
                         .mustSucceed = harmless && !forged.contains(api),
                         .mustFail = !isRetriableFailure && !isOptionalApi(api)});
      }
    }
    return cases;
  }

  /// Flips each byte of the first batch header, and some record bytes, in every response.
  template <class Request>
  static std::vector<Case> brokenBatches() {
    constexpr std::size_t kBytes = 96;
    std::vector<Case> cases;
    const Sample& sample = samples.at(Request::kApiKey);
    for (std::size_t at = 0; at < kBytes; ++at) {
      cases.push_back({std::string(sample.api->name) + ": byte " + std::to_string(at) + " of the records",
                       Request::kApiKey, sample.step, [at](const ProxiedResponse& response) {
                         const auto message = decode<typename Request::Response>(response.body, response.version);
                         std::vector<std::byte> body(response.body.view().begin(), response.body.view().end());
                         for (const auto& topic : message->responses) {
                           for (const auto& partition : topic.partitions) {
                             const Buffer records = partition.records ? partition.records->buffer() : Buffer();
                             if (records.size() > at)
                               body[static_cast<std::size_t>(records.data() - response.body.data()) + at] ^=
                                   std::byte{0xFF};
                           }
                         }
                         return response.client->send(response.frameWith(body));
                       }});
    }
    return cases;
  }

  static Outcome outcomeOf(const Case& testCase, int timeoutFactor) {
    std::atomic<int> tampered = 0;
    Proxy proxy(broker->port(), forged.contains(testCase.api) ? forged : std::set<ApiKey>(),
                [&](const ProxiedResponse& response) {
                  if (response.api->key != testCase.api) return response.client->send(response.frame());
                  ++tampered;
                  return testCase.tamper(response);
                });
    Outcome outcome;
    std::string& wrong = outcome.wrong;
    const auto start = Clock::now();
    try {
      testCase.step->run({.bootstrap = proxy.bootstrap(),
                          .direct = broker->bootstrapServers(),
                          .fresh = freshName(),
                          .timeoutFactor = timeoutFactor});
      outcome.succeeded = true;
      if (testCase.mustFail) wrong = "succeeded although every response was corrupt";
    } catch (const KafkaException& error) {
      if (testCase.mustSucceed) wrong = error.what();
      if (testCase.mustBeNamed && std::string(error.what()).find("Response v") == std::string::npos)
        wrong = std::string("the error does not name the response: ") + error.what();
      if (isEnvSet("KLAMM_HOSTILE_TRACE")) std::cerr << testCase.name + " -> " + error.what() + "\n";
    } catch (const std::exception& error) {
      wrong = std::string("threw something other than KafkaException: ") + error.what();
    }
    const auto took = Clock::now() - start;
    const double seconds = std::chrono::duration<double>(took).count();
    if (took > limitOf(testCase, timeoutFactor)) wrong = "took " + std::to_string(seconds) + " s; " + wrong;
    if (tampered == 0) wrong = "the proxy saw no response for this API; " + wrong;
    // A connection that worked and then broke may be reopened after reconnect.backoff.ms (50 ms, minus 20 %).
    const int mayConnect = 10 + static_cast<int>(seconds / 0.04);
    if (proxy.connections() > mayConnect)
      wrong = std::to_string(proxy.connections()) + " connections in " + std::to_string(seconds) + " s; " + wrong;
    return outcome;
  }

  static Clock::duration limitOf(const Case& testCase, int timeoutFactor) {
    return timeoutFactor * testCase.step->limit + kTimeoutSlack;
  }

  static Outcome watched(const Case& testCase, int timeoutFactor, Watchdog& watchdog) {
    if (isEnvSet("KLAMM_HOSTILE_TRACE")) std::cerr << testCase.name + "\n";
    watchdog.starts(testCase, limitOf(testCase, timeoutFactor) + kHangs);
    Outcome outcome = outcomeOf(testCase, timeoutFactor);
    watchdog.ends(testCase);
    return outcome;
  }

  /// Runs many cases in parallel, because they mostly wait.
  static std::vector<Outcome> runInParallel(const std::vector<Case>& cases, Watchdog& watchdog) {
    std::vector<Outcome> outcomes(cases.size());
    std::atomic<std::size_t> next = 0;
    std::vector<std::thread> workers;
    for (std::size_t i = 0; i < kWorkers; ++i) {
      workers.emplace_back([&] {
        for (std::size_t at = next++; at < cases.size(); at = next++)
          outcomes[at] = watched(cases[at], kParallelRuns, watchdog);
      });
    }
    for (std::thread& worker : workers) worker.join();
    return outcomes;
  }

  static void runAll(std::vector<Case> cases) {
    EXPECT_FALSE(cases.empty());
    if (const char* only = std::getenv("KLAMM_HOSTILE_CASES")) {
      std::erase_if(cases, [pattern = std::regex(only)](const Case& testCase) {
        return !std::regex_search(testCase.name, pattern);
      });
    }
    matching += cases.size();
    Watchdog watchdog;
    const std::vector<Outcome> outcomes = runInParallel(cases, watchdog);
    std::size_t again = 0;
    std::size_t problems = 0;
    for (std::size_t at = 0; at < cases.size(); ++at) {
      if (outcomes[at].wrong.empty()) continue;
      ++again;
      const std::string wrong = watched(cases[at], kAlone, watchdog).wrong;
      if (wrong.empty()) {
        std::cout << "failed only when run in parallel: " << cases[at].name << ": " << outcomes[at].wrong << "\n";
        continue;
      }
      ++problems;
      ADD_FAILURE() << cases[at].name << " (" << cases[at].step->name << "): " << wrong;
    }
    const auto succeeded =
        std::count_if(outcomes.begin(), outcomes.end(), [](const Outcome& outcome) { return outcome.succeeded; });
    std::cout << cases.size() << " cases over " << samples.size() << " APIs, " << succeeded << " got over it, " << again
              << " tried again alone, " << problems << " problems\n";
  }

  static inline std::unique_ptr<broker::Embedded> broker;
  static inline std::set<ApiKey> forged;  ///< APIs that the client can send but the broker lacks
  static inline std::map<ApiKey, Sample> samples;
  static inline std::size_t matching = 0;  ///< cases that match KLAMM_HOSTILE_CASES, across all tests
};

TEST_F(HostileBroker, SeesEveryApiThatTheClientsCanSend) {
  const std::set<ApiKey> sendable = apisOfTheSources();
  EXPECT_GT(sendable.size(), 20U);
  for (const ApiKey api : sendable)
    EXPECT_TRUE(samples.contains(api)) << apiInfo(api).name << " is never sent by the steps of client_steps.cc";
}

TEST_F(HostileBroker, CannotHarmWithWrongLengths) { runAll(lies()); }
TEST_F(HostileBroker, CannotHarmWithExtremeNumbers) { runAll(extremes()); }
TEST_F(HostileBroker, CannotHarmWithReorderedResponses) { runAll(faults()); }
TEST_F(HostileBroker, CannotHarmWithCorruptBatches) { runAll(brokenBatches<FetchRequest>()); }
TEST_F(HostileBroker, CannotHarmWithCorruptAcquiredBatches) { runAll(brokenBatches<ShareFetchRequest>()); }

}  // namespace
}  // namespace klamm::hostile
