#include "quick/topic_check.h"

#include <mutex>
#include <set>
#include <thread>

#include "base/format.h"
#include "client/logging/stderr_log.h"
#include "common/client_log.h"
#include "common/lists.h"
#include "common/styled_text.h"
#include "common/terminal.h"
#include "inspect/topic_reader.h"

namespace klamm::tools {
namespace {

void sayWarning(LogLevel level, std::string_view line) {
  if (level < client::requestedLogLevel().value_or(LogLevel::Warn)) return;
  static std::mutex mutex;
  static client::RepeatFilter filter;
  const std::lock_guard lock(mutex);
  if (const std::string text = filter.pass(line, systemClock().now()); !text.empty())
    say("warning: " + printable(text));
}

/// A consumer that wakes up when all of its addresses have refused a connection or seem to need a login. A client
/// retries until its timeout, and only its log tells a refusal from a slow cluster. Threading: one thread.
class RefusalProbe {
 public:
  explicit RefusalProbe(const Config& config)
      : addresses_(bootstrapAddresses(config).size()),
        consumer(withWarnings(config, [this](LogLevel level, auto line) { log(level, line); })) {}
  ~RefusalProbe() {
    const std::lock_guard lock(mutex_);
    isClosing_ = true;
  }

  /// Returns the client's advice to log in, or an empty string.
  [[nodiscard]] std::string loginAdvice() {
    const std::lock_guard lock(mutex_);
    return loginAdvice_;
  }

 private:
  void log(LogLevel level, std::string_view line) {
    const auto has = [text = lowerCase(line)](std::string_view part) { return text.find(part) != std::string::npos; };
    // Starting a broker does not help if the refusal comes from another address than the one that the user gave.
    const bool isElsewhere = has(" advertises ") || has(": proxy ") || has(": mapped to ");
    const bool isRefused = has("connection refused") && !isElsewhere;
    const bool needsLogin = has("if the broker requires a login");
    if (!line.starts_with("cannot reach") || !(isRefused || needsLogin)) {
      sayWarning(level, line);
      return;
    }
    const std::lock_guard lock(mutex_);
    if (needsLogin) loginAdvice_ = line;
    refusals_.emplace(line.substr(0, line.find(": ")));
    if (refusals_.size() == addresses_ && !isClosing_) consumer.wakeup();
  }

  const std::size_t addresses_;
  std::mutex mutex_;
  std::set<std::string> refusals_;
  std::string loginAdvice_;
  bool isClosing_ = false;

 public:
  inspect::ViewConsumer consumer;  ///< last, because its thread uses the other members
};

auto retryWhileUnknown(Millis timeout, const auto& describe) {
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  for (;; std::this_thread::sleep_for(Millis(100))) {
    try {
      return describe();
    } catch (const UnknownTopicOrPartitionException&) {
      if (std::chrono::steady_clock::now() > deadline) throw;
    }
  }
}

}  // namespace

std::optional<std::string> keySeparator(const Arguments& arguments) {
  const auto separator = arguments.text("key-separator");
  if (separator == "") throw UsageError("--key-separator must not be empty");
  return separator == "\\t" ? "\t" : separator;
}

TopicCheck checkTopic(const PropertyMap& properties, const std::string& topic, Millis timeout) {
  const Config config = configWithTimeout(properties, ClientKind::Consumer, timeout);
  // A SASL listener only closes the connection, as a broker that is stopping does too. So once is not enough.
  constexpr int kLoginAttempts = 3;
  for (int attempt = 1;; ++attempt) {
    RefusalProbe probe(inspect::readerConfig(config, /*isReadCommitted=*/false));
    try {
      if (const std::size_t count = probe.consumer.partitionsFor(topic, timeout).size(); count > 0)
        return {static_cast<std::int32_t>(count)};
      const std::vector<std::string> topics = keyList(probe.consumer.listTopics(timeout));
      return {0, didYouMean(topic, std::vector<std::string_view>(topics.begin(), topics.end()))};
    } catch (const WakeupException&) {
      if (const std::string advice = probe.loginAdvice(); !advice.empty()) {
        if (attempt < kLoginAttempts) continue;
        throw std::runtime_error(advice);
      }
      throw std::runtime_error(
          formatted("cannot reach {}: connection refused. Start a broker there, or name one with -b",
                    properties.at("bootstrap.servers")));
    } catch (const TimeoutException&) {  // the warnings have given the cause
      if (const std::string advice = probe.loginAdvice(); !advice.empty()) throw std::runtime_error(advice);
      throw std::runtime_error(formatted("no response from {} within {:g} s", properties.at("bootstrap.servers"),
                                         std::chrono::duration<double>(timeout).count()));
    }
  }
}

TopicDescription awaitTopic(Admin& admin, const std::string& topic, Millis timeout) {
  return retryWhileUnknown(timeout,
                           [&] { return admin.describeTopics({topic}, {.timeout = timeout}).values.at(topic).get(); });
}

std::vector<ConfigEntry> awaitTopicConfigs(Admin& admin, const std::string& topic, Millis timeout) {
  const ConfigResource resource{ConfigResource::Type::Topic, topic};
  return retryWhileUnknown(
      timeout, [&] { return admin.describeConfigs({resource}, {.timeout = timeout}).values.at(resource).get(); });
}

Config configWithTimeout(const PropertyMap& properties, ClientKind kind, Millis timeout) {
  return withWarnings(Config{{"request.timeout.ms", timeout / 4}, {"socket.connection.setup.timeout.ms", 1000}}.merge(
                          clientConfig(properties, kind)),
                      sayWarning);
}

}  // namespace klamm::tools
